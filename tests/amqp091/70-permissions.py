# SPDX-License-Identifier: Apache-2.0
# Each operation needs its permissions: which, in which order, and with which text it is refused. timeout: 120
from admin import admin, log_in, new_user, opening
from harness import *


def refused(what, name, user, how="configure"):
    return f"ACCESS_REFUSED - {how} access to {what} '{name}' in vhost '/' refused for user '{user}'"


@check
def without_a_permission_no_vhost_opens():
    user = new_user()
    opening(user, "/").closes(530, f"NOT_ALLOWED - access to vhost '/' refused for user '{user}'", "connection.open")


@check
def each_operation_has_its_permissions():
    boss = log_in().channel()
    for queue in "q", "write-q", "read-q":
        boss.rpc("queue.declare", queue=queue)
    for exchange in "x", "write-x", "read-x":
        boss.rpc("exchange.declare", exchange=exchange, type="direct")
    user = new_user("^conf", "^write", "^read")
    ch = log_in(user).channel()

    def no(what, name, how, method, **args):
        ch.refused(403, refused(what, name, user, how), method, **args)

    no("queue", "q", "configure", "queue.declare", queue="q")
    no("queue", "q", "configure", "queue.declare", queue="q", durable=True)
    no("queue", "none", "configure", "queue.delete", queue="none")
    no("queue", "q", "read", "queue.purge", queue="q")
    no("queue", "none", "read", "basic.get", queue="none")
    no("queue", "write-q", "read", "basic.consume", queue="write-q", consumer_tag="t")
    no("exchange", "x", "configure", "exchange.declare", exchange="x", type="fanout")
    no("exchange", "amq.new", "configure", "exchange.declare", exchange="amq.new", type="fanout")
    no("exchange", "none", "configure", "exchange.delete", exchange="none")
    for method in "queue.bind", "queue.unbind":
        no("queue", "q", "write", method, queue="q", exchange="x", routing_key="k")
        no("exchange", "x", "read", method, queue="write-q", exchange="x", routing_key="k")
    for method in "exchange.bind", "exchange.unbind":
        no("exchange", "x", "write", method, destination="x", source="read-x", routing_key="k")
        no("exchange", "x", "read", method, destination="write-x", source="x", routing_key="k")
    alternate = {"alternate-exchange": "x"}
    no("exchange", "conf-x", "read", "exchange.declare", exchange="conf-x", type="fanout", arguments=alternate)

    ch.rpc("queue.declare", queue="conf-q")
    ch.rpc("queue.declare", queue="q", passive=True)
    ch.rpc("exchange.declare", exchange="x", type="direct", passive=True)
    ch.rpc("queue.bind", queue="write-q", exchange="read-x", routing_key="k")
    ch.rpc("exchange.bind", destination="write-x", source="read-x", routing_key="k")
    ch.rpc("basic.get", queue="read-q")


@check
def publishing_needs_write():
    user = new_user("", "^write", "")
    boss = log_in().channel()
    boss.rpc("exchange.declare", exchange="write-here", type="direct")
    for exchange, shown in ("amq.direct", "amq.direct"), ("", "amq.default"), ("none", "none"):
        ch = log_in(user).channel()
        ch.publish(exchange, "k")
        ch.closed(403, refused("exchange", shown, user, "write"), "basic.publish")
    ch = log_in(user).channel()
    ch.rpc("confirm.select")
    ch.publish("write-here", "k")
    ch.wait("basic.ack")


@check
def a_direct_reply_needs_the_default_exchange():
    user, requester = new_user("", "^write", ""), log_in().channel()
    requester.consume("amq.rabbitmq.reply-to", no_ack=True)
    requester.publish("", queue := requester.queue(), "?", {"reply_to": "amq.rabbitmq.reply-to"})
    ch = log_in(user).channel()
    ch.publish("", until(lambda: requester.get(queue)).props["reply_to"])
    ch.closed(403, refused("exchange", "amq.default", user, "write"), "basic.publish")


@only("tokkimq")
def a_change_refuses_the_next_publish():
    """RabbitMQ goes on with the answers that the channel has; here a route is kept for one version of the permissions."""
    user = new_user("", ".*", "")
    boss = log_in().channel()
    queue = boss.rpc("queue.declare").queue
    ch = log_in(user).channel()
    ch.rpc("confirm.select")
    for _ in range(3):
        ch.publish("", queue)
        ch.wait("basic.ack")
    admin.permit("/", user, "", "^amq\\.direct$", "")
    ch.publish("", queue)
    ch.closed(403, refused("exchange", "amq.default", user, "write"), "basic.publish")
    eq(boss.rpc("queue.declare", queue=queue, passive=True).message_count, 3)


@check
def an_impersonator_may_set_any_user_id():
    tagged = new_user(".*", ".*", ".*", tag="impersonator")
    ch = log_in(tagged).channel()
    ch.rpc("confirm.select")
    ch.publish("amq.direct", "k", props={"user_id": "somebody"})
    ch.wait("basic.ack")
    user = new_user(".*", ".*", ".*")
    ch = log_in(user).channel()
    ch.publish("amq.direct", "k", props={"user_id": "somebody"})
    ch.closed(
        406,
        f"PRECONDITION_FAILED - user_id property set to 'somebody' but authenticated user was '{user}'",
        "basic.publish",
    )


@check
def topics_have_permissions_of_their_own():
    user = new_user(".*", ".*", ".*")
    admin.permit_topic("/", user, "amq.topic", "^{username}\\.", "^b")
    text = "ACCESS_REFUSED - {} access to topic '{}' in exchange 'amq.topic' in vhost '/' refused for user '{}'"
    ch = log_in(user).channel()
    queue = ch.rpc("queue.declare", exclusive=True).queue
    for method in "queue.bind", "queue.unbind":
        ch.refused(
            403, text.format("read", "a.x", user), method, queue=queue, exchange="amq.topic", routing_key="a.x"
        )
    ch.rpc("queue.bind", queue=queue, exchange="amq.topic", routing_key="b.x")
    ch.rpc("confirm.select")
    ch.publish("amq.topic", f"{user}.x")
    ch.wait("basic.ack")
    ch.publish("amq.topic", "other.x")
    ch.closed(403, text.format("write", "other.x", user), "basic.publish")


main()
