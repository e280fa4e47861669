# SPDX-License-Identifier: Apache-2.0
# Keys of RabbitMQ that change what the API, the metrics and the log show.
import socket
import tempfile

import metrics
from configured import Configured
from harness import connect, eq, main, only, until
from management import Api

PLUGINS = "[rabbitmq_management,rabbitmq_prometheus]."


@only("tokkimq")
def totals_leave_queues_out_and_rates_can_be_off():
    conf = """management_agent.filter_aggregated_queue_metrics_pattern = ^a
        prometheus.filter_aggregated_queue_metrics_pattern = ^b
        management.rates_mode = none"""
    with Configured(conf, plugins=PLUGINS) as broker:
        api, ch = Api(broker.http_port()), connect(port=broker.port).channel()
        ch.rpc("confirm.select")
        for queue in "aaabb":
            ch.publish("", ch.queue(queue))
        ch.confirms(5)
        assert "\nrabbitmq_queue_messages 3\n" in metrics.page("/metrics", broker.http_port("metrics"))[1]
        until(lambda: api.get("/overview")["queue_totals"]["messages"] == 2)
        eq((api.get("/overview")["message_stats"], api.get("/queues/%2F/a").get("message_stats")), ({}, None))


@only("tokkimq")
def names_of_the_product_and_of_hosts():
    with tempfile.NamedTemporaryFile("w") as motd:
        print("Ask the platform team.", file=motd, flush=True)
        conf = f"product.name = Bus\nproduct.version = 7\nmotd_file = {motd.name}\nreverse_dns_lookups = true"
        with Configured(conf, plugins=PLUGINS) as broker:
            api, client = Api(broker.http_port()), connect(port=broker.port)
            for shown in api.get("/overview"), api.get("/definitions"):
                eq((shown["product_name"], shown["product_version"]), ("Bus", "7"))
            until(lambda: b"Ask the platform team." in broker.log())
            name = socket.getnameinfo(("127.0.0.1", 0), 0)[0]
            until(lambda: [row["peer_host"] for row in api.get("/connections")] == [name])
            queue = client.channel().queue(exclusive=True)
            eq(api.get(f"/queues/%2F/{queue}")["owner_pid_details"]["peer_host"], name)
            client.close()


@only("tokkimq")
def a_retention_policy_replaces_the_default():
    terms = "[{rabbitmq_management, [{sample_retention_policies, [{basic, [{86460, 60}]}]}]}]."
    for files in ["management.sample_retention_policies.basic.day = 60"], ["", terms]:
        with Configured(*files, plugins=PLUGINS) as broker:
            eq(Api(broker.http_port()).get("/overview")["sample_retention_policies"]["basic"], [86400])


@only("tokkimq")
def long_headers_and_forbidden_features():
    conf = """management.tcp.max_header_value_length = 100000
        deprecated_features.permit.classic_queue_mirroring = false
        deprecated_features.permit.management_metrics_collection = false"""
    with Configured(conf, plugins=PLUGINS) as broker:
        api = Api(broker.http_port())
        eq(api.send("GET", "/whoami", headers={"X-Long": "x" * 100000})[0], 200)
        api.put("/policies/%2F/p", {"pattern": "", "definition": {"ha-mode": "all"}}, 400)
        eq(api.get("/overview")["disable_stats"], True)


@only("tokkimq")
def limits_of_a_head_can_be_low():
    limits = {"headers": 10, "header_name_length": 20, "header_value_length": 50, "request_line_length": 60}
    with Configured("".join(f"management.tcp.max_{key} = {value}\n" for key, value in limits.items())) as broker:
        api = Api(broker.http_port())
        heads = {"n" * 20: "v" * 50}, {"n" * 21: "v"}, {"n": "v" * 51}, dict.fromkeys("abcdefghij", "v")
        eq([api.send("GET", "/whoami", headers=head)[0] for head in heads], [200, 431, 431, 431])
        eq([api.send("GET", "/whoami?" + "x" * count)[0] for count in (35, 36)], [200, 414])


@only("tokkimq")
def what_the_api_publishes_and_gets_is_counted():
    with Configured() as broker:
        api = Api(broker.http_port())
        eq(api.get("/overview")["message_stats"]["disk_writes"], 0)
        api.put("/queues/%2F/q", {})
        for key in "q", "nowhere":
            message = {"routing_key": key, "payload": "", "payload_encoding": "string", "properties": {}}
            api.post("/exchanges/%2F/amq.default/publish", message)
        api.post("/queues/%2F/q/get", {"count": 2, "ackmode": "ack_requeue_false", "encoding": "auto"})
        sums = {"publish": 2, "return_unroutable": 1, "drop_unroutable": 0, "get_no_ack": 1, "get_empty": 1}
        exchange = "/exchanges/%2F/amq.default"
        for path, counts in ("/overview", sums), ("/vhosts/%2F", sums), (exchange, {"publish_in": 2}):
            until(lambda: api.get(path).get("message_stats", {}).items() >= counts.items(), path)


main()
