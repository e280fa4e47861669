# SPDX-License-Identifier: Apache-2.0
# A device reports over MQTT, an AMQP worker converts, a dashboard sees it over STOMP and WebSocket, and sends a command back.
import subprocess

import metrics
from broker import free_port
from harness import *
from stomp_client import Client, Server

MQTT_PORT = free_port()


def device(program, *words):
    command = [program, "-h", "127.0.0.1", "-p", str(MQTT_PORT), "-V", "mqttv5", "-q", "1", *words]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=PATIENCE, check=True).stdout


@check
def from_the_device_to_the_dashboard():
    dashboard, worker = Client(server.websocket()).login().subscribe("/topic/fahrenheit.*"), server.amqp()
    readings = worker.queue()
    worker.bind(readings, "amq.topic", "celsius.*")
    worker.consume(readings, no_ack=True)
    properties = "-D publish content-type text/plain -D publish user-property sensor 7".split()
    device("mosquitto_pub", "-t", "celsius/kitchen", "-m", "20", *properties)
    reading = worker.delivery()
    key = reading.routing_key.replace("celsius", "fahrenheit")
    worker.publish("amq.topic", key, b"%d" % (int(reading.body) * 9 // 5 + 32), reading.props)
    got = dashboard.message()
    eq((got["destination"], got.body), ("/topic/fahrenheit.kitchen", b"68"))
    eq((got["content-type"], got["sensor"], got["persistent"]), ("text/plain", "7", "true"))


@check
def from_the_dashboard_to_a_sleeping_device():
    heater = "mosquitto_sub", "-c", "-i", "heater", "-t", "heat/+", "-F", "%t %C %p"
    device(*heater, "-E")
    Client(server.websocket()).login().publish("/topic/heat.kitchen", b"on", persistent="true", content_type="a/b")
    eq(device(*heater, "-C", "1"), "heat/kitchen a/b on\n")


@check
def metrics_tell_the_protocols_apart():
    names = "rabbitmq_global_messages_received_total", "tokkimq_protocol_messages_delivered_total"
    wanted = {f'{name}{{protocol="{protocol}"}}': 1 for name in names for protocol in ("amqp091", "mqtt50", "stomp")}
    for protocol in "amqp091", "mqtt50", "stomp":
        wanted[f'rabbitmq_message_size_bytes_count{{protocol="{protocol}"}}'] = 1
        wanted[f'rabbitmq_global_messages_delivered_total{{protocol="{protocol}",queue_type="rabbit_classic_queue"}}'] = 1
    wanted['rabbitmq_auth_attempts_succeeded_total{protocol="mqtt"}'] = 3
    wanted['rabbitmq_auth_attempts_succeeded_total{protocol="stomp"}'] = 2
    until(lambda: wanted.items() <= metrics.read(port=server.broker.http_port("metrics")).items())


with Server(f"mqtt.listeners.tcp.1 = {MQTT_PORT}", plugins="rabbitmq_prometheus,rabbitmq_mqtt,rabbitmq_web_stomp") as server:
    main()
