# SPDX-License-Identifier: Apache-2.0
# A first build needs no npm and says what it leaves out, while tests, installations and packages get single sign-on.
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import check, eq, main, skip

ROOT = Path(__file__).resolve().parents[2]
directory = tempfile.TemporaryDirectory()


def without_npm(*command, **variables):
    return subprocess.run(command, env={"PATH": directory.name, **variables}, capture_output=True, text=True)


def groups_of(*targets):
    """The groups of packages that make would install."""
    plan = subprocess.run(["make", "--dry-run", "-C", ROOT, *targets], env={"PATH": os.environ["PATH"]},
                          capture_output=True, text=True, check=True).stdout
    return " ".join(re.findall(r"^tools/install-deps (.*)", plan, re.M)).split()


@check
def only_a_plain_build_does_without_npm():
    for targets, has_npm in ("run", False), ("test", True), ("test test-full", True), ("install", True), ("deb", True):
        listed = without_npm(ROOT / "tools/install-deps", "--list", *groups_of(*targets.split()))
        eq((listed.returncode, "esbuild" in listed.stdout.split()), (0, True), listed.stderr)
        eq("npm" in listed.stdout.split(), has_npm, targets)


@check
def the_build_says_that_single_sign_on_is_missing():
    esbuild = shutil.which("esbuild") or skip("needs esbuild")
    output = Path(directory.name, "web_files.c")
    command = [sys.executable, ROOT / "ui/build.py", output, f"{output}.d", esbuild]
    refused = without_npm(*command, TOKKI_NEEDS_SIGN_ON="yes")
    assert refused.returncode != 0 and "must have single sign-on" in refused.stderr, refused
    built = without_npm(*command)
    assert built.returncode == 0 and "without single sign-on, because npm is not installed" in built.stdout, built
    assert "web_files_have_sign_on = 0" in output.read_text()


main()
