# SPDX-License-Identifier: Apache-2.0
# A health check that only connects to the ports leaves no warning or error in the log.
import contextlib
import re
import socket
import struct

from broker import free_port
from certificates import Authority
from configured import Configured
from harness import PATIENCE, TOKKI, check, eq, main, skip, until

if not TOKKI:
    skip("starts TokkiMQ brokers")

authority = Authority()
CERTIFICATE, KEY = authority.sign("server")
LISTENERS = [f"{protocol}listeners.{kind}.1" for protocol in ("mqtt.", "stomp.", "stream.") for kind in ("tcp", "ssl")]
LISTENERS += [f"{plugin}.tcp.port" for plugin in ("management", "web_mqtt", "web_stomp")]
LISTENERS += ["listeners.ssl.1", "management.ssl.port"]
PLUGINS = "[rabbitmq_management, rabbitmq_prometheus, rabbitmq_web_mqtt, rabbitmq_web_stomp, rabbitmq_stream]."


@check
def all_kinds_of_listeners():
    conf = "".join(f"{key} = {free_port()}\n" for key in LISTENERS)
    for begin in "ssl_options", "management.ssl":
        conf += f"{begin}.certfile = {CERTIFICATE}\n{begin}.keyfile = {KEY}\n"
    with Configured(conf, plugins=PLUGINS, environment={"TOKKI_MANAGEMENT_PORT": None}) as broker:
        ports = re.search(r"to ports (.*) on", broker.diagnostics("check_port_connectivity"))[1].split(", ")
        assert len(ports) > len(LISTENERS) + 1, ports
        for port in ports:
            with socket.create_connection(("127.0.0.1", int(port)), PATIENCE) as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # It ends with a reset.
            # Unlike the command, this waits until the broker has seen the end.
            with socket.create_connection(("127.0.0.1", int(port)), PATIENCE) as probe:
                probe.shutdown(socket.SHUT_WR)
                with contextlib.suppress(ConnectionResetError):
                    probe.makefile("rb").read()
        with socket.create_connection(("127.0.0.1", broker.port + 20000)) as stranger:
            stranger.sendall(b"GET / HTTP/1.0\r\n\r\n")
            until(lambda: b"does not speak TLS" in broker.log(), "the warning about a client that does speak")
        eq(broker.halt(), [])
        said = re.findall(r".*\[(?:warning|error)\].*", broker.log().decode())
        eq([line for line in said if re.search("connection|peer=|TLS", line) and "does not speak TLS" not in line], [])


main()
