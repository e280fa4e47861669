# SPDX-License-Identifier: Apache-2.0
"""Plays one program on both brokers step by step, compares after each, and makes a program that differs short."""
import itertools
import os
import time

from steps import Call, Sleep

LOOKS = 9  # before a difference counts, with growing pauses: about a second
_runs = itertools.count(1)


class Difference:
    """What the two brokers did differently after the last step."""

    def __init__(self, kind, rabbitmq, tokkimq):
        self.kind, self.rabbitmq, self.tokkimq = kind, rabbitmq, tokkimq

    def signature(self):
        """Equal for differences that look like one bug: names and codes of what only one broker sent."""
        return self.kind, _names(self.rabbitmq), _names(self.tokkimq)

    def __str__(self):
        return (
            f"  {self.kind} differ\n    RabbitMQ: {str(self.rabbitmq)[:900]}\n    TokkiMQ:  {str(self.tokkimq)[:900]}"
        )


def _names(events):
    lists = [entry for entry in events.values() if isinstance(entry, list)] if isinstance(events, dict) else []
    return {name + str(args.get("reply_code", "")) for entry in lists for name, args, *_ in entry}


def _merge(total, events):
    for key, new in events.items():
        if isinstance(new, set):
            total[key] = total.get(key, set()) | new
        else:
            total[key] = total.get(key, []) + new


def _by_consumer(events):
    """Without the order between the consumers (and other replies) of one channel, and so without delivery tags."""
    result = {}
    for key, entries in events.items():
        if isinstance(entries, set):
            result[key] = entries
            continue
        for name, args, *content in entries:
            rest = {field: value for field, value in args.items() if field != "delivery_tag"}
            result.setdefault((key, name, args.get("consumer_tag")), []).append((rest, content))
    return result


def _before_the_answer(step, events):
    """What a single method's channel got before the answer to it. That is no chance: clients wait for the answer, and
    may act on what comes first. The deliveries of a commit do race with commit-ok."""
    if not isinstance(step, Call) or step.method == "tx.commit":
        return None
    names = [name for name, *_ in events.get((step.connection, step.channel), [])]
    return sorted(names[: names.index(step.method + "-ok")]) if step.method + "-ok" in names else None


def _content_of(events, must_return):
    """The deliveries in any order, when there are some and all of them come once more if they must; else None."""
    entries = [entry for channel in events.values() for entry in channel]
    deliveries = [entry for entry in entries if isinstance(entry, tuple) and entry[0] == "basic.deliver"]
    fits = deliveries and all(args["redelivered"] or not must_return for _, args, *_ in deliveries)
    return sorted(content for _, _, *content in deliveries) if fits else None


class NothingToCompare(Exception):
    """From here on the two cannot be compared, without a bug of TokkiMQ."""


def _compare(players, step):
    """Brings both to rest, again and again while they differ. Returns the difference and what came from RabbitMQ."""
    totals = [{}, {}]
    for look in range(LOOKS):
        lengths = []
        for player, total in zip(players, totals):
            lengths.append(player.rest())
            _merge(total, player.take())
        if totals[0] == totals[1] and lengths[0] == lengths[1]:
            return None, totals[0]
        time.sleep(0.01 * 1.7**look)
    only = [{k: v for k, v in a.items() if b.get(k) != v} for a, b in (totals, reversed(totals))]
    _excuse(players, step, only, lengths)
    return Difference("replies", *only) if only[0] or only[1] else Difference("queues", *lengths), totals[0]


def _excuse(players, step, events, lengths):
    """Raises NothingToCompare for what is chance or no bug of TokkiMQ (docs/differences.md)."""
    if any("541" in name for name in _names(events[0])):
        raise NothingToCompare("RabbitMQ has crashed")
    if _before_the_answer(step, events[0]) != _before_the_answer(step, events[1]):
        return
    if lengths[0] == lengths[1] and _by_consumer(events[0]) == _by_consumer(events[1]):
        raise NothingToCompare("the order between consumers is chance, but now the delivery tags differ")
    has_ended = any(client.ended for client in players[0].clients.values())
    has_several = any(len(tags) > 1 for tags in players[0].consumers.values())
    frees_several = has_several and getattr(step, "args", {}).get("multiple")
    contents = [_content_of(each, must_return=not frees_several) for each in events]
    if lengths[0] == lengths[1] and contents[0] and contents[0] == contents[1] and (has_several or has_ended):
        raise NothingToCompare("RabbitMQ settles messages channel by channel and consumer by consumer")
    if has_ended and events == [{}, {}] and all(lengths[0][queue] <= lengths[1].get(queue, ()) for queue in lengths[0]):
        raise NothingToCompare("RabbitMQ gives messages of a connection that ends to its other consumers")


def _is_race_of_queues(done, difference):
    """When a channel's shared prefetch has room again, RabbitMQ wakes all its queues, and the fastest one delivers."""
    sides = difference.rabbitmq, difference.tokkimq
    limited = {(step.connection, step.channel) for step in done if getattr(step, "args", {}).get("global_")}
    if difference.signature() != ("replies", {"basic.deliver"}, {"basic.deliver"}):
        return False
    counts = [{channel: len(entries) for channel, entries in side.items()} for side in sides]
    if counts[0] != counts[1] or not counts[0].keys() <= limited:
        return False
    queues = [sorted(args["routing_key"] for entries in side.values() for _, args, *_ in entries) for side in sides]
    return queues[0] != queues[1]


def play(players, steps, report=lambda step, events: None):
    """Plays the steps until they end or make a difference. Returns the steps done and the difference, None without one."""
    suffix = f"-{(next(_runs) * 7919 + os.getpid() * 104729) & 0xFFFFF:05x}"
    done = []
    for player in players:
        player.begin(suffix)
    try:
        for step in steps:
            done.append(step)
            for player in players:
                player.do(step)
            if isinstance(step, Sleep):
                time.sleep(step.ms / 1000)
            difference, events = _compare(players, step)
            report(step, events)
            if difference:
                return done, None if _is_race_of_queues(done, difference) else difference
    except NothingToCompare:
        return done, None
    except (TimeoutError, AssertionError) as error:
        return done, Difference("answers", "", repr(error))
    finally:
        for player in players:
            player.end()
    return done, None


def shorten(players, steps, difference, seconds, play=play):
    """Leaves steps out for as long as the same difference remains."""
    end, wanted = time.monotonic() + seconds, difference.signature()
    size = len(steps)
    while size > 1:
        size, at, before = (size + 1) // 2, 0, len(steps)
        while at < len(steps) and time.monotonic() < end:
            done, found = play(players, steps[:at] + steps[at + size :])
            if found and found.signature() == wanted:
                steps, difference = done, found
            else:
                at += size
        if time.monotonic() >= end:
            break
        if size == 1 and len(steps) < before:
            size = 2  # once more one by one
    return steps, difference
