# SPDX-License-Identifier: Apache-2.0
"""Every option that RabbitMQ's tools accept, in each spelling. Their help leaves many out, so their parser is asked."""
from side import Scene, program_of
from stages import empty

# Each line has a command, or "*" for all, an option, its type, and its aliases.
QUESTION = r"""
alias RabbitMQ.CLI.{CommandBehaviour, FormatterBehaviour, Core.CommandModules, Core.Config, Core.Parser}
tell = fn name, switches, aliases ->
  for {switch, type} <- switches do
    IO.puts(Enum.join([name, switch, hd(List.wrap(type)) | for({other, ^switch} <- aliases, do: other)], " "))
  end
end
tell.("*", Parser.default_switches(), Parser.default_aliases())
for {name, command} <- CommandModules.load_commands(:all, options) do
  switches = CommandBehaviour.switches(command) ++ FormatterBehaviour.switches(Config.get_formatter(command, %{}))
  tell.(name, switches -- Parser.default_switches(), CommandBehaviour.aliases(command))
end
:ok
"""
OPTIONS = Scene("options", empty, [["ctl", "exec", "--quiet", QUESTION]])
VALUES = {"formatter": "json", "printer": "stdio", "script_name": "rabbitmqctl"}


def spellings(switch, kind, aliases):
    name = switch.replace("_", "-")
    value = [] if kind == "boolean" else [VALUES.get(switch, "1")]
    yield [f"--{name}", *value]
    yield from ([f"-{alias}", *value] for alias in aliases if len(alias) == 1)
    if kind == "boolean":
        yield from ([f"--no-{name}"], [f"--{name}=true"], [f"--{name}=false"])


def check_options(recorder, side, listed):
    """Yields the first spelling of each option that TokkiMQ refuses. With --help, no command is run."""
    answer = recorder.answers(OPTIONS)[0]
    lines = [line.split() for line in answer.output.splitlines() if " " in line]
    assert len(lines) > 100, f"RabbitMQ has not listed its options: {answer}"
    tools = {name: tool for tool, names in reversed(listed.items()) for name in names}
    for name, switch, kind, *aliases in lines:
        command = "list_users" if name == "*" else name
        if command not in tools:
            continue
        for words in spellings(switch, kind, aliases):
            orders = [command, *words], [*words, command]
            refused = [order for order in orders[:1 + (name == "*")]
                       if side.run(program_of(tools[command]), [*order, "--help"]).code != 0]
            if refused:
                yield f"{name}: {words[0]} is refused", " ".join(refused[0])
                break
