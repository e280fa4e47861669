# SPDX-License-Identifier: Apache-2.0
# timeout: 180
# Random lawful conversations keep the rules for windows, credit and ids, and lose nothing (TOKKI_SEED, TOKKI_ROUNDS).
from amqp10_client import *
from amqp10_model import Model
from harness import *
from stomp_client import Server

if not TOKKI:
    skip("starts TokkiMQ brokers")


@check
def every_frame_is_lawful_and_every_message_arrives():
    s = session_at(server.broker)
    for _ in range(int(os.environ.get("TOKKI_ROUNDS", 3))):
        queues = [s.queue(), s.queue(max_priority=3), s.queue(single_active_consumer=True), s.queue("quorum", delivery_limit=10**6)]
        Model(server.broker.port, queues, [s.queue("stream")]).run(3000).finish()
    s.peer.close()
    until(lambda: set(server.ctl("list_queues", "consumers", "messages_unacknowledged").split()) == {"0"})


with Server() as server:
    main()
