# SPDX-License-Identifier: Apache-2.0
# Replicated queues under load while nodes lose power, stop, freeze, are cut off or get a slow disk. timeout: 200
# Each fault comes once; TOKKI_FAULT_ROUNDS=100 makes so many rounds. TOKKI_SEED repeats their order.
import random
import subprocess

from harness import *
from history import Clients, Delivery, History
from hosts import Network
from replicated import QUORUM, empty, fill, mirror

network = Network()
os.environ["TOKKI_LOSSY_DISK"] = "1"  # test builds lose with kill -9 what a power cut would
hosts = network.cluster("abc", options=["--shards=2"])
seed = int(os.environ.get("TOKKI_SEED") or random.randrange(10**9))
dice = random.Random(seed)
print(f"TOKKI_SEED={seed}")

mirror(hosts[0], "synced", sync_mode="automatic", promote_on_failure="when-synced")
histories = [History(name) for name in ("quorum1", "synced", "quorum2")]
for host, history in zip(hosts, histories):
    host.declare(history.queue, QUORUM if "quorum" in history.queue else {})


def confirms_flow(clients, at, kind=""):
    """A mirrored queue may have had its only copy in sync on the victim, so only quorum queues must go on."""
    now = next(clients.numbers)
    wanted = [(history.queue, host) for history in histories for host in at if kind in history.queue]
    until(lambda: all(clients.newest[source] > now for source in wanted), "new confirms", 90)


def kill(victim, others):
    victim.kill()
    return victim.start


def stop(victim, others):
    eq(victim.halt(), [])
    return victim.start


def freeze(victim, others):
    victim.freeze()
    return victim.thaw


def cut(victim, others):
    network.cut([victim], others, both_ways=dice.random() < 0.7)
    return network.heal


def slow_disk(victim, others):
    threads = [t for t in os.listdir(f"/proc/{victim.pid}/task") if is_log_writer(victim, t)]
    delay = f"inject=fdatasync:delay_enter={dice.choice([50, 300, 4500])}ms"
    command = ["strace", "-o/dev/null", "-etrace=fdatasync", "-e", delay, "-p", threads[0]]
    tracer = subprocess.Popen(command, stderr=subprocess.PIPE)
    assert b"attached" in tracer.stderr.readline()
    return lambda: (tracer.kill(), tracer.wait())


def is_log_writer(host, thread):
    try:
        return "log-writer" in open(f"/proc/{host.pid}/task/{thread}/comm").read()
    except OSError:
        return False


@check
def the_checker_finds_each_kind_of_fault():
    history = History("q")
    history.attempted, history.confirmed, history.settled = {1, 2, 3}, {1, 2, 3}, {3: 5}
    history.deliveries = [Delivery(2, False, 0), Delivery(2, False, 0), Delivery(3, True, 6), Delivery(4, False, 0)]
    eq(list(history.verdict().values()), [[1], [4], [2], [3]])


def bytes_received(host):
    lines = open(f"/proc/{host.pid}/net/dev").readlines()[2:]
    return sum(int(line.split(":")[1].split()[0]) for line in lines if not line.strip().startswith("lo:"))


@check
def a_body_for_several_queues_travels_once_to_each_node():
    with hosts[0].visit() as channel:
        for i in range(8):
            channel.bind(channel.queue(f"fan{i}", durable=True, exclusive=False, arguments=QUORUM), "amq.fanout")
    before = bytes_received(hosts[1])
    for _ in range(10):
        fill(hosts[0], "", [bytes(200_000)], exchange="amq.fanout")
    # A beat between two shards' notes makes the body travel again.
    assert bytes_received(hosts[1]) - before < 3 * 10 * 200_000


@check
def all_that_was_confirmed_comes_out():
    kinds = [kill, stop, freeze, cut, slow_disk]
    clients = Clients(histories, hosts)
    for fault in kinds + dice.choices(kinds, k=int(os.environ.get("TOKKI_FAULT_ROUNDS", "5")) - len(kinds)):
        confirms_flow(clients, hosts)
        victim, *others = dice.sample(hosts, len(hosts))
        began = time.monotonic()
        repair = fault(victim, others)
        confirms_flow(clients, others, "quorum")
        print(time.strftime("%T"), fault.__name__, victim.name, f"{time.monotonic() - began:.2f} s", flush=True)
        repair()
    confirms_flow(clients, hosts)
    clients.end()
    for history in histories:
        until(lambda: drain(history), "the last unacknowledged messages")
        print(history.summary())
        eq({kind: found for kind, found in history.verdict().items() if found}, {}, history.queue)
    for host in hosts:
        eq(host.halt(), [])


def drain(history):
    """False: a session that has ended has not given its messages back yet."""
    now = time.monotonic()
    history.deliveries += [Delivery(int(d.body), d.redelivered, now) for d in empty(hosts[0], history.queue)]
    return f"{history.queue}\t0\n" in hosts[0].ctl("list_queues")


main()
