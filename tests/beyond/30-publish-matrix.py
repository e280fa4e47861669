# SPDX-License-Identifier: Apache-2.0
# Every origin of a message with every target and rule, on one node (docs/publishing.md).
# timeout: 120
import atexit
import threading

from broker import free_port
from configured import Configured
from harness import check, eq, main, until
from origins import ORIGINS
from publish_matrix import EXCHANGE_TYPES, TARGETS, WHOLE, Cell, Site, alarm, cells_of
from publish_matrix import first_delay_of_an_exchange, interceptors_and_firehose, quota, run

PORTS = {protocol: free_port() for protocol in ("mqtt", "stomp", "stream")}
LISTENERS = "".join(f"{protocol}.listeners.tcp.1 = {port}\n" for protocol, port in PORTS.items())
INTERCEPTORS = """
message_interceptors.incoming.set_header_timestamp.overwrite = true
message_interceptors.incoming.set_header_routing_node.overwrite = true
"""
PLUGINS = "management mqtt stomp stream shovel shovel_management federation".split()

broker = Configured(LISTENERS, plugins=f"[{','.join('rabbitmq_' + name for name in PLUGINS)}].")
atexit.register(broker.remove)
site = Site(broker, **{f"{protocol}_port": port for protocol, port in PORTS.items()})


def federate():
    """The topic exchange `federated` gets what is published to its namesake in the vhost `upstream`."""
    api = site.api
    api.put("/vhosts/upstream")
    api.put("/permissions/upstream/guest", dict.fromkeys(("configure", "write", "read"), ".*"))
    for vhost in "%2F", "upstream":
        api.put(f"/exchanges/{vhost}/federated", {"type": "topic", "durable": True})
    api.put("/parameters/federation-upstream/%2F/up", {"value": {"uri": "amqp:///upstream"}})
    api.put("/policies/%2F/federate", {"pattern": "^federated$", "definition": {"federation-upstream": "up"}})


federate()


@check
def all_targets():
    run(cells_of(site, ORIGINS, TARGETS), *WHOLE)


@check
def under_a_quota():
    cells = cells_of(site, ORIGINS, [quota])
    run(cells, Cell.declare, Cell.prepare)
    run(cells, Cell.finish, threads=len(cells))


@check
def during_an_alarm():
    """The first wills pass an alarm, which hostile/24 tests."""
    cells = [cell for cell in cells_of(site, ORIGINS, [alarm]) if cell.origin.name != "will"]
    run(cells, Cell.declare, Cell.prepare)
    broker.ctl("set_vm_memory_high_watermark", "0")
    until(lambda: broker.status()["alarms"] != "none", "the alarm")
    site.all_tried = threading.Barrier(len(cells), lambda: broker.ctl("set_vm_memory_high_watermark", "0.9"))
    run(cells, Cell.finish, threads=len(cells))


@check
def at_max_bytes():
    cells = cells_of(site, ORIGINS, [alarm])
    run(cells, Cell.declare, Cell.prepare)
    broker.ctl("set_vhost_limits", '{"max-bytes": 0}')
    site.all_tried = threading.Barrier(len(cells), lambda: broker.ctl("clear_vhost_limits"))
    run(cells, Cell.finish, threads=len(cells))


@check
def after_a_restart_with_interceptors():
    """With interceptors no message takes the fast path, so this also compares that path with the whole way."""
    cells = cells_of(site, ORIGINS, [*EXCHANGE_TYPES, first_delay_of_an_exchange])
    run(cells, Cell.declare, lambda cell: cell.exits.close())
    eq(broker.halt(), [])
    broker.write("rabbitmq.conf", LISTENERS + INTERCEPTORS)
    broker.start()
    site.find_api()
    run(cells, Cell.open, Cell.prepare, Cell.finish)
    broker.ctl("trace_on")
    run(cells_of(site, ORIGINS, [interceptors_and_firehose]), *WHOLE, threads=1)


@check
def the_broker_stops():
    eq(broker.stop(), [])


main()
