# SPDX-License-Identifier: Apache-2.0
# docs/secure.md: its settings start a broker, and its commands work.
import re
import shutil
import subprocess

from broker import TokkiMQ, free_port
from certificates import Authority
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs/secure.md")


def blocks(kind):
    with open(PAGE) as page:
        return re.findall(rf"^```{kind}\n(.*?)^```", page.read(), re.M | re.S)


@check
def every_setting_and_command():
    authority = Authority("ca")
    for name, made in zip(("server.pem", "server.key"), authority.sign("server")):
        if authority.path(name) != made:
            shutil.copy(made, authority.path(name))
    shutil.copy(authority.path("server.pem"), authority.path("issuer.pem"))
    settings = "\n".join(blocks("ini")).replace("/etc/rabbitmq", authority.directory)
    settings = settings.replace("listeners.tcp = none", "").replace("= 5671", f"= {free_port()}").replace("= 15671", f"= {free_port()}")
    # A build without the npm registry refuses this key, so 12-sign-on.py tries it.
    settings = settings.replace("management.oauth_enabled = true", "")
    path = authority.path("rabbitmq.conf")
    with open(path, "w") as file:
        file.write(settings)
    with TokkiMQ(options=["--config", path]) as own:
        environment = {**os.environ, "PATH": f"{os.path.dirname(own.binary)}:{os.environ['PATH']}", "TOKKI_DATA_DIR": own.data}
        commands = "".join(blocks("sh")).splitlines()
        assert len(commands) > 2, commands
        for command in commands:
            done = subprocess.run(command, shell=True, env=environment, capture_output=True, text=True, timeout=60)
            eq((done.returncode, done.stderr), (0, ""), command)


main()
