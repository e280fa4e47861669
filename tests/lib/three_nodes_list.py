# SPDX-License-Identifier: Apache-2.0
"""Reads tests/three-nodes.list, which says what cannot run against three nodes, and why."""
import collections
import os
import pathlib
import re

from broker import TESTS

LINE = re.compile(r"(?P<file>\S+)(?P<checks>(?: +\w+)*) +# (?P<reason>\S.*)")
WHOLE_FILE = ""


def has_check(test, name):
    """The check of a scenario has the kind of its queues in front of the function's name (beyond.py)."""
    test = pathlib.Path(test)
    scenarios = "".join(path.read_text() for path in test.parent.glob("scenarios/*.py"))
    scenario = name.partition("_")[2].removesuffix("_after_kill")
    return f"def {name}(" in test.read_text() or f"def {scenario}(" in scenarios


def read(has_moves, path=os.path.join(TESTS, "three-nodes.list")):
    """Returns the reasons by the file's path and then by the check's name, or WHOLE_FILE. A line without a reason, or
    one that names no file or check of today, raises ValueError."""
    reasons, applies = collections.defaultdict(dict), True
    with open(path) as file:
        lines = [(number, line.strip()) for number, line in enumerate(file, 1) if line.strip() and line[0] != "#"]
    for number, line in lines:
        if line == "[moving leaders]":
            applies = has_moves
            continue
        if not (entry := LINE.fullmatch(line)):
            raise ValueError(f"{path}:{number}: a line must be 'FILE [CHECK...] # REASON'")
        if not os.path.isfile(test := os.path.join(TESTS, entry["file"])):
            raise ValueError(f"{path}:{number}: there is no file {entry['file']}")
        for name in entry["checks"].split() or [WHOLE_FILE]:
            if name != WHOLE_FILE and not has_check(test, name):
                raise ValueError(f"{path}:{number}: {entry['file']} has no check {name}")
            if applies:
                reasons[test][name] = entry["reason"]
    return reasons
