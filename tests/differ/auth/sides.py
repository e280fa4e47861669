# SPDX-License-Identifier: Apache-2.0
"""The two brokers, each with the settings of one setup and the same objects."""
import contextlib
import os
import tempfile

import broker
from configured import Configured
from management import Api
from wire import connect

BACKENDS = [f"rabbitmq_auth_backend_{name}" for name in ("cache", "http", "ldap", "oauth2")]
PLUGINS = [*BACKENDS, "rabbitmq_auth_mechanism_ssl"]
PORT_KEYS = {
    "MQTT": "mqtt.listeners.tcp.1",
    "STOMP": "stomp.listeners.tcp.1",
    "STREAM": "stream.listeners.tcp.1",
    "TLS": "listeners.ssl.1",
}
ALL = {"configure": ".*", "write": ".*", "read": ".*"}
INTERNAL_PASSWORD = "internal"

# RabbitMQ's backends read their settings for each request, so one node serves all setups.
# RabbitMQ's own code translates the files.
RECONFIGURE = """
    Context = rabbit_prelaunch:get_context(),
    Config = rabbit_prelaunch_conf:generate_config_from_cuttlefish_files(Context, ["CONF"], "TERMS"),
    Settings = fun(App) -> proplists:get_value(App, Config, []) end,
    Defaults = fun(App) ->
        {ok, [{application, _, Keys}]} = file:consult(code:where_is_file(atom_to_list(App) ++ ".app")),
        proplists:get_value(env, Keys, [])
    end,
    [begin
        [application:unset_env(App, Key, [{persistent, true}]) || {Key, _} <- application:get_all_env(App)],
        [application:set_env(App, Key, Value) || {Key, Value} <- Defaults(App) ++ Settings(App)]
     end || App <- [BACKENDS]],
    Wanted = [auth_backends, auth_mechanisms, ssl_cert_login_from, ssl_options],
    [application:set_env(rabbit, Key, Value) || {Key, Value} <- Settings(rabbit), lists:member(Key, Wanted)],
    rabbit_auth_backend_cache:clear_cache(),
    IsFirst andalso
        (ok = rabbit_networking:start_ssl_listener({"127.0.0.1", TLS_PORT}, rabbit_networking:ensure_ssl(), 1)).
""".replace(
    "BACKENDS", ",".join(BACKENDS)
)


def whole_conf(backends, setup):
    certificate, key = backends.certificate
    return f"""{setup.conf}
        auth_mechanisms.1 = PLAIN
        auth_mechanisms.2 = EXTERNAL
        ssl_cert_login_from = common_name
        ssl_options.cacertfile = {backends.authority.file}
        ssl_options.certfile = {certificate}
        ssl_options.keyfile = {key}
        ssl_options.verify = verify_peer
        ssl_options.fail_if_no_peer_cert = true
    """.replace(
        "    ", ""
    )


class Side:
    """One broker. Every setup lets the internal user guest in, who makes the objects and watches the queue of wills."""

    def __init__(self, backends, ports):
        self.backends, self.ports, self.api = backends, ports, Api(ports["HTTP"])
        self.api.put("/vhosts/shop")
        self.api.put("/users/anna", {"password": INTERNAL_PASSWORD, "tags": "management,auditor"})
        self.api.put("/permissions/shop/guest", ALL)
        for vhost, name in ("%2F", "/"), ("shop", "shop"):
            self.api.put(f"/permissions/{vhost}/anna", ALL | {"read": "^(amq|open|mqtt|stomp)"})
            channel = connect(port=ports["AMQP"], vhost=name).channel()
            for queue in "open", "secret", "wills":
                channel.queue(queue, exclusive=False, durable=True)
            for stream in "open-stream", "secret-stream":
                channel.queue(stream, exclusive=False, durable=True, arguments={"x-queue-type": "stream"})
            channel.bind("wills", "amq.topic", "*.will")
            channel.c.end()
        self.watcher = connect(port=ports["AMQP"]).channel()
        self.watcher.drain("wills")


@contextlib.contextmanager
def tokkimq(backends, setup):
    ports = {listener: broker.free_port() for listener in PORT_KEYS}
    conf = whole_conf(backends, setup) + "".join(f"{PORT_KEYS[name]} = {port}\n" for name, port in ports.items())
    plugins = ",".join([*PLUGINS, *(f"rabbitmq_{name}" for name in ("management", "mqtt", "stomp", "stream"))])
    with Configured(conf, setup.terms, plugins=f"[{plugins}].") as node:
        yield Side(backends, {**ports, "AMQP": node.port, "HTTP": node.http_port()})


class RabbitMQ:
    def __init__(self, backends):
        os.environ["ORACLE_PLUGINS"] = ",".join(PLUGINS)
        listeners = "HTTP", "MQTT", "STOMP", "STREAM"
        self.backends, self.oracle, self.side = backends, broker.Oracle("rabbitmq4", listeners), None
        self.ports = {name: int(os.environ[f"ORACLE_{name}_PORT"]) for name in ("AMQP", *listeners)}
        self.ports["TLS"] = broker.free_port()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.oracle.stop()

    def configured(self, setup):
        with tempfile.TemporaryDirectory() as folder:
            term = RECONFIGURE.replace("TLS_PORT", str(self.ports["TLS"])).replace(
                "IsFirst", str(not self.side).lower()
            )
            for word, text in ("CONF", whole_conf(self.backends, setup)), ("TERMS", setup.terms):
                path = os.path.join(folder, word.lower())
                with open(path, "w") as file:
                    file.write(text + "\n")
                term = term.replace(f'"{word}"', f'"{path}"')
            assert self.oracle.call("ctl", "eval", term, quiet=True) == 0, f"RabbitMQ refuses the setup {setup.name}"
        self.side = self.side or Side(self.backends, self.ports)
        return self.side
