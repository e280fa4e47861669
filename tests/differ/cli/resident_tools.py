# SPDX-License-Identifier: Apache-2.0
"""RabbitMQ's own tools, in one Erlang process that stays.

A tool spends three CPU seconds on finding its commands, and next to nothing on running one. So `rabbitmqctl exec` runs
a loop that hands each command line to the tools' main function.
"""
import base64
import os
import re
import signal
import socket
import subprocess
import threading

from side import PATIENCE_S, Answer

# Each tool has its own list of commands, which the loop keeps. A NUL ends the output and the errors of a command.
LOOP = r"""
{:ok, socket} = :gen_tcp.connect({127, 0, 0, 1}, PORT, [:binary, packet: :line, active: false, buffer: 65536])
lists = [:commands, :commands_core]
for {:ok, line} <- Stream.take_while(Stream.repeatedly(fn -> :gen_tcp.recv(socket, 0) end), &match?({:ok, _}, &1)) do
  [folder, tool | words] = line |> String.trim() |> Base.decode64!() |> String.split(<<0>>)
  File.cd!(folder)
  for list <- lists, do: Application.put_env(:rabbitmqctl, list, Process.get({tool, list}))
  {_, watch} = spawn_monitor(fn ->
    try do RabbitMQCtl.main1(["--script-name", tool | words]) rescue _ -> exit({:shutdown, 1}) end
  end)
  code = receive do
    {:DOWN, ^watch, _, _, {:shutdown, code}} -> code
    {:DOWN, ^watch, _, _, _} -> 1
  end
  for list <- lists, do: Process.put({tool, list}, Application.get_env(:rabbitmqctl, list))
  IO.write(:stdio, "#{<<0>>}#{code}\n")
  IO.write(:stderr, "#{<<0>>}#{code}\n")
end
System.halt()
"""
# The process logs in the background, so a line may land in the output of any later command.
LOG_LINE = re.compile(r"\n?^\d\d:\d\d:\d\d\.\d+ \[error\] .*\n", re.MULTILINE)


def read_part(stream):
    """Returns the text up to the next NUL, and the exit code behind it."""
    data = b""
    while b"\0" not in data:
        line = stream.readline()
        assert line, f"RabbitMQ's tools have ended: {data!r}"
        data += line
    text, _, code = data.partition(b"\0")
    return LOG_LINE.sub("", text.decode(errors="replace")), int(code)


class ResidentTools:
    """`script` is the beginning of a command of tools/rabbitmq."""

    def __init__(self, script):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(PATIENCE_S)
            loop = LOOP.replace("PORT", str(listener.getsockname()[1]))
            self.process = subprocess.Popen([*script, "ctl", "exec", "--offline", loop], stdin=subprocess.DEVNULL,
                                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
            self.requests = listener.accept()[0]

    def run(self, program, words, folder):
        watch = threading.Timer(PATIENCE_S, self.kill)
        watch.start()
        try:
            self.requests.sendall(base64.b64encode("\0".join([folder, program, *words]).encode()) + b"\n")
            output, code = read_part(self.process.stdout)
            return Answer(code, output, read_part(self.process.stderr)[0].replace(f"--script-name {program} ", ""))
        finally:
            watch.cancel()

    def kill(self):
        os.killpg(self.process.pid, signal.SIGKILL)

    def close(self):
        self.kill()
        self.process.communicate()
        self.requests.close()
