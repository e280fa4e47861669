# SPDX-License-Identifier: Apache-2.0
# A queue gets at most 16 members by itself, and an operator can add more. timeout: 600
from cluster import Node
from harness import check, eq, main, until
from replicated import QUORUM, bodies, empty, fill, in_sync, numbers, tool

LETTERS = "abcdefghijklmnopq"
first, *others = (Node(letter, options=["--shards=1", "--management-port=0"]) for letter in LETTERS)


@check
def a_seventeenth_member_gets_the_messages():
    for node in others:
        node.join(first)
    first.declare("wide", {**QUORUM, "x-quorum-initial-group-size": len(LETTERS)})
    fill(first, "wide", numbers(0, 10))
    until(lambda: len(in_sync(first, "wide")) == 16, "16 replicas")
    members = in_sync(first, "wide")
    [last] = [node for node in others if node.name[0] not in members]
    tool(first, "queues", "add_member", "wide", last.name)
    until(lambda: in_sync(first, "wide") == LETTERS, "17 replicas")
    tool(first, "queues", "delete_member", "wide", first.name)
    eq(bodies(empty(last, "wide")), numbers(0, 10))


main()
