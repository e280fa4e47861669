# SPDX-License-Identifier: Apache-2.0
# rabbitmqadmin 2 reads answers into typed structures, and fails on a member that is missing or has another type.
from urllib.parse import quote

import stream_client
from broker import free_port
from configured import Configured
from harness import TOKKI, check, connect, eq, main, skip, until
from management import Api
from stomp_client import dial

if not TOKKI:
    skip("needs a private TokkiMQ")


def unsigned(bits):
    return lambda value: type(value) is int and 0 <= value < 1 << bits


def one_of(words):
    return lambda value: value in words.split()


def of(kind, names):
    """A name may end with '?' if it may be missing or null, and with '=' if it may only be missing."""
    return dict.fromkeys(names.split(), kind)


U16, U32, U64 = unsigned(16), unsigned(32), unsigned(64)
RATE = {"rate": (int, float)}
PLACE = of(str, "name vhost")
PEER = {**of(str, "name peer_host"), "peer_port": U32}
USER = {**of(str, "name password_hash"), "tags": [str]}
VHOST = {"name": str, "tags?": [str], **of(str, "description? default_queue_type?"), "metadata?": {"tags?": [str]}}
PERMISSION = of(str, "user vhost configure read write")
POLICY = {**of(str, "name pattern apply-to"), "priority": int, "definition": dict}
PARAMETER = {**of(str, "name component"), "value": dict}
DECLARED = {"name": str, **of(bool, "durable auto_delete"), "arguments": dict}
EXCHANGE = {**DECLARED, "type": str}
BINDING = {**of(str, "source destination routing_key"), "destination_type": one_of("queue exchange"), "arguments": dict}
OF_VHOST = {
    "parameters": [PARAMETER],
    "policies": [POLICY],
    "queues": [DECLARED],
    "exchanges": [EXCHANGE],
    "bindings": [BINDING],
}
QUEUE = {
    **EXCHANGE,
    **of(str, "vhost node= state= leader? policy? operator_policy? exclusive_consumer_tag?"),
    **of([str], "members? online?"),
    "exclusive": bool,
    "consumers=": U16,
    "consumer_utilisation=": (int, float),
    **of(U64, "memory= messages= messages_ram= messages_persistent= messages_unacknowledged= message_bytes="),
    **of(U64, "message_bytes_ram= message_bytes_ready= message_bytes_persistent= message_bytes_unacknowledged="),
    "effective_policy_definition?": dict,
}
CONNECTION = {
    **of(str, "name node protocol user state? host? peer_host?"),
    "connected_at": U64,
    **of(U32, "port? peer_port?"),
    **of(U16, "channel_max? channels="),
    "client_properties": {"product=": str, "capabilities?": dict},
}
CHANNEL = {
    **of(str, "name vhost state"),
    "confirm": bool,
    "connection_details": PEER,
    **of(U32, "number consumer_count prefetch_count messages_unacknowledged messages_unconfirmed"),
}
CONSUMER = {
    "consumer_tag": str,
    **of(bool, "active ack_required exclusive"),
    "prefetch_count": U32,
    "arguments": dict,
    "consumer_timeout": U64,
    "queue": PLACE,
    "channel_details": lambda value: value == {}
    or fits(value, {**PEER, "number": U32, **of(str, "connection_name node user")}),
}
NODE = {
    **of(str, "name rates_mode"),
    **of(U32, "uptime run_queue processors fd_total proc_total"),
    "os_pid": str.isdigit,
    **of(U64, "mem_limit disk_free_limit"),
    **of(bool, "mem_alarm disk_free_alarm being_drained"),
    "enabled_plugins": [str],
    "applications=": [of(str, "name description version")],
}
MEMORY = {
    **of(
        U64,
        """connection_readers connection_writers connection_channels connection_other queue_procs quorum_queue_procs
        stream_queue_procs stream_queue_replica_reader_procs stream_queue_coordinator_procs plugins metadata_store
        other_proc metrics mgmt_db mnesia quorum_ets metadata_store_ets other_ets binary msg_index code atom
        other_system allocated_unused reserved_unallocated""",
    ),
    "strategy": str,
    "total": of(U64, "rss allocated erlang"),
}
OVERVIEW = {
    **of(
        str, "cluster_name= node= erlang_version= erlang_full_version= rabbitmq_version= product_name= product_version="
    ),
    **of(dict, "cluster_tags? node_tags?"),
    "churn_rates=": of(U32, "connection_created= queue_declared= channel_closed="),
    "queue_totals=": {"messages=": U64, "messages_details=": RATE},
    "object_totals=": of(U64, "queues= consumers="),
    "message_stats=": of(RATE, "publish_details? deliver_get_details? ack_details?"),
    "listeners=": [{**of(str, "node protocol ip_address"), "port": U32}],
}
FLAG = {
    **of(str, "name desc doc_url provided_by"),
    "state": one_of("enabled disabled state_changing unavailable"),
    "stability": one_of("required stable experimental"),
}
SHOVEL = {
    **of(str, "node name vhost? src_uri? dest_uri? src_queue? dest_queue? src_protocol? dest_protocol?"),
    "type": one_of("dynamic static"),
    "state": one_of("starting running terminated unknown"),
}
LINK = {**of(str, "node vhost id uri status upstream consumer_tag?"), "type": one_of("exchange queue")}
STREAM_CLIENT = {"connection_details": PEER, "queue": PLACE}
PUBLISHER = {**STREAM_CLIENT, "reference": str, **of(U64, "publisher_id published confirmed errored")}
SUBSCRIPTION = {**STREAM_CLIENT, "properties": dict, **of(U64, "subscription_id credits consumed offset offset_lag")}


def page_of(row):
    return {"items": [row], **of(U64, "filtered_count item_count page page_count page_size total_count")}


# A list in this table must have a row.
ANSWERS = {
    "/overview": OVERVIEW,
    "/nodes": [NODE],
    "/nodes/NODE": NODE,
    "/nodes/NODE/memory": {"memory": MEMORY},
    "/auth/attempts/NODE": [{"protocol": str, **of(U64, "auth_attempts auth_attempts_failed auth_attempts_succeeded")}],
    "/cluster-name": {"name": str},
    "/whoami": {"name": str, "tags": [str]},
    "/feature-flags": [FLAG],
    "/vhosts": [VHOST],
    "/users": [USER],
    "/users?page=1&page_size=100": page_of(USER),
    "/permissions": [PERMISSION],
    "/user-limits": [{"user": str, "value": dict}],
    "/vhost-limits/%2F": [{"vhost": str, "value": dict}],
    "/policies": [{**POLICY, **PLACE}],
    "/operator-policies": [{**POLICY, **PLACE}],
    "/parameters": [{**PARAMETER, **PLACE}],
    "/global-parameters": [{"name": str, "value": object}],
    "/queues/%2F": [QUEUE],
    "/queues/%2F?page=1&page_size=100": page_of(QUEUE),
    "/queues/%2F/quorum": QUEUE,
    "/queues/%2F/stream": QUEUE,
    "/queues/%2F/idle": QUEUE,
    "/queues/detailed": [QUEUE],
    "/exchanges/%2F": [{**EXCHANGE, **PLACE}],
    "/exchanges/%2F?page=1&page_size=100": page_of(EXCHANGE),
    "/bindings": [{**BINDING, "vhost": str, "properties_key?": str}],
    "/connections": [CONNECTION],
    "/connections?page=1&page_size=100": page_of(CONNECTION),
    "/connections/username/guest": [of(str, "name node user vhost")],
    "/channels": [CHANNEL],
    "/channels?page=1&page_size=100": page_of(CHANNEL),
    "/consumers": [CONSUMER],
    "/stream/connections": [CONNECTION],
    "/stream/publishers": [PUBLISHER],
    "/stream/consumers": [SUBSCRIPTION],
    "/shovels": [SHOVEL],
    "/federation-links": [LINK],
    "/definitions": {**OF_VHOST, "users": [USER], "vhosts": [VHOST], "permissions": [PERMISSION]},
    "/definitions/%2F": {**OF_VHOST, "metadata?": dict},
}


def misfits(value, shape, place=""):
    if isinstance(shape, dict) and isinstance(value, dict):
        for key, part in shape.items():
            name = key.rstrip("?=")
            if name not in value:
                yield from [f"{place}.{name} is missing"] if key == name else []
            elif value[name] is not None or not key.endswith("?"):
                yield from misfits(value[name], part, f"{place}.{name}")
    elif isinstance(shape, list) and isinstance(value, list):
        for row in value:
            yield from misfits(row, shape[0], place + "[]")
    elif isinstance(shape, (dict, list)) or not (
        isinstance(value, shape) if isinstance(shape, (type, tuple)) else shape(value)
    ):
        yield f"{place} is {value!r}"


def fits(value, shape):
    return not list(misfits(value, shape))


def furnish(api, broker):
    closed = f"amqp://127.0.0.1:{free_port()}"
    for name, kind in ("quorum", "quorum"), ("idle", "classic"):
        api.put(f"/queues/%2F/{name}", {"durable": True, "arguments": {"x-queue-type": kind}})
    for name, uri in ("works", "amqp://"), ("fails", closed):
        api.put(
            f"/parameters/shovel/%2F/{name}",
            {"value": {"src-uri": uri, "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}},
        )
    api.put("/parameters/federation-upstream/%2F/up", {"value": {"uri": closed}})
    api.put("/exchanges/%2F/x", {"type": "topic", "durable": True})
    api.post("/bindings/%2F/e/x/q/idle", {"routing_key": "#"})
    api.put("/policies/%2F/p", {"pattern": "^x$", "definition": {"federation-upstream": "up"}})
    api.put("/operator-policies/%2F/p", {"pattern": "^idle$", "definition": {"max-length": 9}})
    api.put("/vhost-limits/%2F/max-queues", {"value": 99})
    api.put("/user-limits/guest/max-channels", {"value": 99})
    api.put("/global-parameters/g", {"value": [1]})
    channel = connect(port=broker.port).channel()
    channel.queue("busy")
    channel.consume("busy")
    channel.publish("", "busy")
    channel.delivery()
    return channel


@check
def each_answer_fits_its_structure():
    port = free_port()
    plugins = "[rabbitmq_shovel_management, rabbitmq_federation_management, rabbitmq_stream_management]."
    with Configured(f"stream.listeners.tcp.1 = {port}", plugins=plugins) as broker:
        api = Api(broker.http_port())
        channel = furnish(api, broker)
        streams = stream_client.Client(dial(port)).greet().authenticate().open()
        streams.subscribe(streams.declare(streams.create("stream")))
        node = quote(api.get("/overview")["node"])
        found = set()
        for path, shape in ANSWERS.items():
            answer = until(lambda: api.get(path.replace("NODE", node)), f"a row in {path}")
            found.update(misfits(answer, shape, path + " "))
        eq(sorted(found), [])

        api.post(
            "/exchanges/%2F/x/publish",
            {"routing_key": "k", "properties": {}, "payload": "1", "payload_encoding": "string"},
        )
        (message,) = api.post("/queues/%2F/idle/get", {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"})
        shape = {**of(str, "exchange routing_key payload payload_encoding"), **of(U32, "payload_bytes message_count")}
        eq(list(misfits(message, {**shape, "redelivered": bool, "properties": (dict, list)})), [])
        channel.close()


@check
def what_it_writes_is_taken_twice():
    """Its bodies repeat the names that are in the path, and a request without a body has none at all."""
    everything = {"user": "u", "vhost": "v", "read": ".*", "write": ".*"}
    policy = {"vhost": "v", "name": "p", "pattern": "^q", "apply-to": "queues", "priority": 0}
    upstream = {"name": "up", "vhost": "v", "component": "federation-upstream", "value": {"uri": "amqp://127.0.0.1:1"}}
    durable = {"durable": True, "auto_delete": False}
    objects = {
        "/vhosts/v": {"name": "v", "tags": ["a"], "default_queue_type": "classic", "tracing": False},
        "/vhost-limits/v/max-queues": {"value": 9},
        "/users/u": {"name": "u", "password_hash": "", "tags": "management"},
        "/user-limits/u/max-channels": {"value": 9},
        "/permissions/v/u": {**everything, "configure": ".*"},
        "/exchanges/v/x": {**durable, "type": "topic"},
        "/topic-permissions/v/u": {**everything, "exchange": "x"},
        "/queues/v/q": {**durable, "name": "q", "exclusive": False, "arguments": {"x-queue-type": "quorum"}},
        "/policies/v/p": {**policy, "definition": {"max-length": 9}},
        "/operator-policies/v/p": {**policy, "definition": {"max-length": 8}},
        "/parameters/federation-upstream/v/up": upstream,
        "/global-parameters/g": {"name": "g", "value": {"a": 1}},
    }
    with Configured(plugins="[rabbitmq_federation_management].") as broker:
        api, exports = Api(broker.http_port()), []
        for _ in range(2):
            for path, body in objects.items():
                api.put(path, body)
            api.post("/bindings/v/e/x/q/q", {"routing_key": "a/#"})
            api.post("/rebalance/queues", {})
            api.call("POST", "/vhosts/v/deletion/protection")
            exports.append(api.get("/definitions"))
        eq(exports[1], exports[0])
        eq([len(exports[0][kind]) for kind in ("queues", "bindings", "policies", "topic_permissions")], [1] * 4)
        api.delete("/vhosts/v", 412)
        api.delete("/vhosts/v/deletion/protection")
        api.delete("/queues/v/q/contents")
        for path in reversed(objects):
            api.delete(path, 204)


@check
def each_failed_check_fits_its_structure():
    failures = {
        "alarms": {"reason": str, "alarms": [of(str, "node resource")]},
        "local-alarms": {"reason": str, "alarms": [of(str, "node resource")]},
        "port-listener/1": {**of(str, "status reason"), "missing": U16},
        "protocol-listener/mqtt": {**of(str, "status reason"), "protocols": [str], "missing": (str, list)},
    }
    with Configured() as broker:
        broker.ctl("eval", "rabbit_alarm:set_alarm({{resource_limit, disk, node()}, []}).")
        for name, shape in failures.items():
            eq(list(misfits(Api(broker.http_port()).get(f"/health/checks/{name}", 503), shape, name)), [])


main()
