# SPDX-License-Identifier: Apache-2.0
# At level 4.2 the consumer timeout concerns neither MQTT nor AMQP 1.0.
from amqp10_client import session_at
from harness import check, eq, main
from mqtt_brokers import MqttNode
from mqtt_wire import PUBLISH
from wire import connect

b = MqttNode("tokkimq.compatibility = 4.2\nconsumer_timeout = 100", options=["--shards=1"])


@check
def they_outlast_a_channel_that_got_its_message_later():
    device, session = b.client().subscribe("work"), session_at(b)
    b.client().publish("work", "job")
    device.wait(PUBLISH)
    session.sender(address := session.queue()).put(b"job")
    session.receiver(address).get()
    ch = connect(port=b.port).channel()
    ch.publish("", queue := ch.queue(), "job")
    ch.consume(queue)
    eq(ch.wait("channel.close").reply_code, 406)
    device.ping()
    eq(session.count(address), 0)


with b:
    main()
