# SPDX-License-Identifier: Apache-2.0
"""Plays programs on both brokers, and compares after each step."""
import re
import secrets
import time
from concurrent.futures import ThreadPoolExecutor

from program import RESTART

LOOKS = 10  # A difference counts after this many comparisons, whose pauses add up to about two seconds.


class Absent:
    def __repr__(self):
        return "absent"


def differing(path, theirs, ours):
    """Yields a line for each place in which two nested values differ."""
    if isinstance(theirs, list) and isinstance(ours, list):
        theirs, ours = dict(enumerate(theirs)), dict(enumerate(ours))
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key in {**theirs, **ours}:
            yield from differing(f"{path}/{key}", theirs.get(key, Absent()), ours.get(key, Absent()))
    elif theirs != ours:
        yield f"{path}: {theirs!r} | {ours!r}"


class Difference:
    def __init__(self, lines):
        self.lines = lines

    def signature(self):
        """Equal for differences that look like the same bug."""
        return re.sub(r"\d+", "", self.lines[0].split(": ")[0])

    def __str__(self):
        return "\n".join(f"    ! {line[:700]}" for line in self.lines[:8])


class Match:
    """One program on both brokers. `done` has the steps played, and `difference` what the last of them showed.
    `excused` has an example of each known difference that was seen."""

    def __init__(self, sides, profile, steps, verbose=False):
        name = f"p{secrets.token_hex(4)}"
        self.players = [profile.Player(side, name) for side in sides]
        self.known, self.level, self.verbose = profile.KNOWN, sides[0].level, verbose
        self.left, self.done, self.difference, self.excused = list(steps), [], None, {}

    def advance(self):
        """Plays up to the next restart or to the end."""
        while self.left:
            self.done.append(self.left.pop(0))
            self.compare(self.done[-1])
            if self.left and self.left[0] is RESTART:
                for player in self.players:
                    player.drop_clients()
                return self
        for player in self.players:
            player.end()
        return self

    @staticmethod
    def observe(player, step, seen):
        try:
            if "answer" not in seen or step.name.startswith("list_"):
                seen["answer"] = None
                seen["answer"] = getattr(player, step.name)(*step.arguments, **step.options)
            for source, arrived in player.poll().items():
                if arrived:
                    seen.setdefault(source, []).extend(arrived)
        except (OSError, EOFError, AssertionError) as error:
            seen["failure"] = f"{player.side.name}: {error!r}"

    def compare(self, step):
        seen = [{}, {}]
        for look in range(LOOKS):
            for player, so_far in zip(self.players, seen):
                self.observe(player, step, so_far)
            lines = list(differing(step.name, *seen))
            excuses = [next((k for k in self.known if k.explains(line, self.level)), None) for line in lines]
            ends = any(excuse and excuse.ends for excuse in excuses)
            if ends or all(excuses) or any("failure" in so_far for so_far in seen):
                break
            time.sleep(0.002 * 2**look)
        self.excused |= {excuse: line for line, excuse in zip(lines, excuses) if excuse}
        if self.verbose:
            print(f"{step!r}\n      {seen[0]}", *lines, sep="\n    ~ ", flush=True)
        if not ends and not all(excuses):
            self.difference = Difference([line for line, excuse in zip(lines, excuses) if not excuse])
        if ends or self.difference:
            self.left = []


def play_batch(sides, profile, programs, jobs=1, verbose=False):
    """Returns a finished Match for each program. The programs share their restarts."""
    with ThreadPoolExecutor(jobs) as pool:
        matches = list(pool.map(lambda steps: Match(sides, profile, steps, verbose).advance(), programs))
        while waiting := [match for match in matches if match.left]:
            for side in sides:
                side.restart()
            list(pool.map(Match.advance, waiting))
    return matches
