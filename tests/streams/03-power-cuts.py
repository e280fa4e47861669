# SPDX-License-Identifier: Apache-2.0
# Power cuts at any write, and kill -9: confirmed entries are there, in order, once, and keep their offsets. timeout: 120
import random

from crash import Broker
from harness import *
from streams import *

if not TOKKI:
    skip("needs TokkiMQ's disk that forgets")

ROUNDS = int(os.environ.get("TOKKI_STREAM_ROUNDS", "12"))
SEED = int(os.environ.get("TOKKI_SEED", random.randrange(10**9)))
SIZES = {"all": (20, 300, 9000), "trimmed": (20, 50_000, 3000, 400_000, 100, 100, 700)}
dice = random.Random(SEED)
print("seed", SEED)


class Account:
    def __init__(self, name):
        self.name, self.next, self.confirmed, self.seen = name, 0, set(), {}

    def verify(self, ch, appender):
        self.next = appender.next + 1
        append(ch, self.name, [appender.body(appender.next)])
        self.confirmed |= appender.confirmed | {appender.next}
        subscribe(ch, self.name, "first")
        found = []
        while not found or found[-1][1] != appender.body(appender.next):
            found += receive(ch, 1)
            if self.name == "trimmed" and found[-1][0] != found[0][0] + len(found) - 1:
                found = found[-1:]  # retention has overtaken this reader
        numbers = appender.numbers_in(found)
        first = numbers[0] if self.name == "trimmed" else 0
        eq({n for n in self.confirmed if n >= first} - set(numbers), set(), "lost")
        assert found[0][0] == 0 or sum(len(body) for _, body in found) > 2_000_000, "retention took too much"
        for (offset, _), number in zip(found, numbers):
            eq(self.seen.setdefault(offset, number), number, f"offset {offset}")
        self.confirmed |= set(numbers)


def one_round(node, accounts):
    node.kill()
    node.begin((dice.randrange(10**9), int(10 ** dice.uniform(1, 2.8))))
    appenders = [Appender(node.port, account.name, account.next, SIZES[account.name]) for account in accounts]
    if not node.went_by_cut(dice.uniform(0.3, 0.8)):
        node.kill()
    for appender in appenders:
        appender.end()
    node.begin()
    for account, appender in zip(accounts, appenders):
        connection = connect(port=node.port)
        account.verify(connection.channel(), appender)
        connection.close()


@check
def nothing_confirmed_is_lost():
    total = 0
    for _ in range(ROUNDS // 6):
        node = Broker(["--shards=2", "--log-segment-size=1MiB"])
        node.begin()
        ch = connect(port=node.port).channel()
        declare(ch, "all", segment=20_000)
        declare(ch, "trimmed", segment=600_000, max_length_bytes=4_000_000)
        accounts = [Account(name) for name in SIZES]
        for _ in range(6):
            one_round(node, accounts)
        total += sum(len(account.confirmed) for account in accounts)
        eq(node.stop(), [])
    print(f"{ROUNDS} rounds, {total} entries")


main()
