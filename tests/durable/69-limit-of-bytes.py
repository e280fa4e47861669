# SPDX-License-Identifier: Apache-2.0
# x-max-length-bytes drops no more than it must from a paged queue whose messages differ in size.
from durable import Publisher, after
from harness import eq, main, only, until

only("tokkimq")

LARGE, SMALL = [bytes(15_000)] * 10, [b"small"]
BEFORE, BEHIND = 5120, 12_000


@after("restart", options=["--queue-memory=1MiB"])
def small_messages_stay_when_the_large_ones_before_them_have_made_room(node):
    limit = 5 * (BEFORE + BEHIND) + 150_000
    p = Publisher(node)
    p.ch.queue("q", exclusive=False, durable=True, arguments={"x-max-length-bytes": limit})
    p.put("q", *SMALL * BEFORE, *LARGE, *SMALL * BEHIND)
    ch = node.again()
    Publisher(node).put("q", bytes(5 * BEFORE + 150_000))
    until(lambda: ch.count("q") <= BEHIND + 1, "the drop of the oldest messages")
    eq(ch.count("q"), BEHIND + 1)


main()
