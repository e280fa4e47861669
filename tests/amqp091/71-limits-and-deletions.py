# SPDX-License-Identifier: Apache-2.0
# Limits of users and vhosts; a deleted user or vhost takes its connections and queues along. timeout: 120
import re

from admin import admin, log_in, new_user, opening
from harness import *


def new_vhost():
    name = unique("vhost")
    admin.add_vhost(name)
    return name


@check
def a_vhost_has_its_own_names():
    vhost = new_vhost()
    user = new_user(".*", ".*", ".*", vhost=vhost)
    log_in(user, vhost).channel().rpc("queue.declare", queue="only-there")
    log_in().channel().refused(
        404, "NOT_FOUND - no queue 'only-there' in vhost '/'", "queue.declare", queue="only-there", passive=True
    )


@check
def connections_of_a_vhost():
    vhost = new_vhost()
    user = new_user(".*", ".*", ".*", vhost=vhost)
    admin.limit_vhost(vhost, "max-connections", 1)
    first = log_in(user, vhost)
    text = f"NOT_ALLOWED - access to vhost '{vhost}' refused for user '{user}': connection limit (1) is reached"
    opening(user, vhost).closes(530, text, "connection.open")
    first.end()
    until(lambda: not refuses(user, vhost), "room for a connection")


def refuses(user, vhost):
    """RabbitMQ notices the end of a connection a moment later."""
    try:
        log_in(user, vhost).end()
    except Closed:
        return True


@check
def queues_of_a_vhost():
    vhost = new_vhost()
    user = new_user(".*", ".*", ".*", vhost=vhost)
    admin.limit_vhost(vhost, "max-queues", 1)
    ch = log_in(user, vhost).channel()
    ch.rpc("queue.declare", queue="a")
    text = f"PRECONDITION_FAILED - cannot declare queue 'b': queue limit in vhost '{vhost}' (1) is reached"
    ch.refused(406, text, "queue.declare", queue="b")
    ch.rpc("queue.declare", queue="a")
    ch.rpc("queue.delete", queue="a")
    ch.rpc("queue.declare", queue="b")


@check
def connections_of_a_user():
    user = new_user(".*", ".*", ".*")
    admin.limit_user(user, "max-connections", 0)
    text = f"NOT_ALLOWED - connection refused for user '{user}': user connection limit (0) is reached"
    opening(user, "/").closes(530, text, "connection.open")
    admin.limit_user(user, "max-connections", -1)
    log_in(user).end()


@check
def channels_of_a_user():
    user = new_user(".*", ".*", ".*")
    admin.limit_user(user, "max-channels", 1)
    c = log_in(user)
    c.channel(1)
    c.send("channel.open", 2)
    named = os.environ["ORACLE_NODE"] if TARGET == "rabbitmq4" else user
    text = (
        f"NOT_ALLOWED - number of channels opened for user '{named}' has reached the maximum allowed user limit of (1)"
    )
    c.closes(530, text, ...)


@check
def a_deleted_user_is_disconnected():
    user = new_user(".*", ".*", ".*")
    connections = [log_in(user) for _ in range(4)]
    stays = log_in()
    admin.delete_user(user)
    for c in connections:
        c.closes(320, f"CONNECTION_FORCED - user '{user}' is deleted")
    stays.channel()


@check
def a_deleted_vhost_is_empty_when_it_comes_back():
    vhost = new_vhost()
    user = new_user(".*", ".*", ".*", vhost=vhost)
    connections = [log_in(user, vhost) for _ in range(4)]
    for i, c in enumerate(connections):
        ch = c.channel()
        ch.rpc("queue.declare", queue=f"q{i}", durable=True)
        ch.rpc("queue.declare", queue=f"own{i}", exclusive=True)
        ch.rpc("exchange.declare", exchange="x", type="fanout")
        ch.rpc("queue.bind", queue=f"q{i}", exchange="x")
        ch.publish("x", "k", b"here")
    admin.delete_vhost(vhost)
    for c in connections:
        # RabbitMQ says one or the other, and may not wait for the answer.
        close = c.wait(0, "connection.close")
        assert re.fullmatch(f"CONNECTION_FORCED - vhost '{vhost}' is (down|deleted)", close.reply_text), close
        c.close()
    opening(user, vhost).closes(530, f"NOT_ALLOWED - vhost {vhost} not found", "connection.open")
    admin.add_vhost(vhost)
    admin.permit(vhost, user, ".*", ".*", ".*")
    ch = log_in(user, vhost).channel()
    ch.refused(
        404, f"NOT_FOUND - no exchange 'x' in vhost '{vhost}'", "exchange.declare", exchange="x", type="", passive=True
    )
    for i in range(4):
        eq(ch.rpc("queue.declare", queue=f"q{i}", durable=True).message_count, 0)


main()
