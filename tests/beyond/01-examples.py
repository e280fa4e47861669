# SPDX-License-Identifier: Apache-2.0
# Every example of docs/beyond.md runs, and prints the lines that it promises.
import subprocess

from cluster import Node
from harness import *

with open("../../docs/beyond.md") as page:
    sections = re.split(r"^## ", page.read(), flags=re.M)[1:]


def run(node, language, text):
    if language == "sh":
        tools = f'rabbitmqadmin() {{ command rabbitmqadmin -P {node.http_port()} "$@"; }}\n'
        command = ["bash", "-ec", tools + text]
    else:
        command = [sys.executable, "-c", f"import pika; pika.connection.Parameters.DEFAULT_PORT = {node.port}\n{text}"]
    path = os.path.dirname(node.binary) + ":" + os.environ["PATH"]
    env = {**os.environ, "PATH": path, "RABBITMQ_NODENAME": node.name}
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=2 * PATIENCE)
    assert done.returncode == 0, text + done.stdout + done.stderr
    return done.stdout


@check
def examples():
    with Node("a", options=["--management-port=0"]) as node:
        for section in sections:
            language, text = re.search(r"```(sh|python)\n(.*?)```", section, re.S).groups()
            output = run(node, language, text)
            lines = (line.split() for line in output.splitlines())
            for promised in re.findall(r"^#> (.*)", text, re.M):
                assert promised.split() in lines, f"{promised!r} is not in\n{output}"


main()
