# SPDX-License-Identifier: Apache-2.0
"""Fetches the page's library for single sign-on, which Debian does not have, from the npm registry."""
import base64
import hashlib
import io
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile

NAME = "oidc-client-ts"
VERSION = "3.5.0"
# As `npm view NAME@VERSION dist.integrity` prints it.
INTEGRITY = "sha512-l2q8l9CTCTOlbX+AnK4p3M+4CEpKpyQhle6blQkdFhm0IsBqsxm15bYaSa11G7pWdsYr6epdsRZxJpCyCRbT8A=="
# This file includes the library's one dependency, and defines the variable `oidc`.
BUNDLE = "package/dist/browser/oidc-client-ts.js"
PATIENCE_SECONDS = 60
REASON_LINES = 4


def module_path(build_dir: str) -> str:
    return os.path.abspath(os.path.join(build_dir, f"{NAME}-{VERSION}", f"{NAME}.js"))


def pack(folder: str, *options: str) -> None:
    subprocess.run(
        ["npm", "pack", "--ignore-scripts", "--prefer-offline", "--fetch-retries=0", *options, f"{NAME}@{VERSION}"],
        cwd=folder, check=True, capture_output=True, text=True, errors="replace", timeout=PATIENCE_SECONDS)


def download() -> bytes:
    """Asks npm, so that its mirror, proxy and cache count. No script of the package runs."""
    with tempfile.TemporaryDirectory() as folder:
        try:
            pack(folder)
        except subprocess.CalledProcessError:
            # npm gives up when it cannot write its cache: the user has no home, or sudo has left root's files there.
            pack(folder, f"--cache={folder}/cache")
        with open(os.path.join(folder, f"{NAME}-{VERSION}.tgz"), "rb") as file:
            return file.read()


def do_without(reason: str) -> bool:
    if os.environ.get("TOKKI_NEEDS_SIGN_ON"):
        sys.exit(f"error: an installation or a package must have single sign-on, but {reason}")
    print(f"note: the management UI is built without single sign-on, because {reason}")
    return False


def fetch(path: str) -> bool:
    """Makes sure that the module is at `path`. Returns False if npm cannot get it; a wrong checksum ends the build."""
    if os.path.exists(path):
        return True
    if not shutil.which("npm"):
        return do_without("npm is not installed; `tools/install-deps sign-on` installs it")
    try:
        package = download()
    except (OSError, subprocess.SubprocessError) as error:
        said = error.stderr if isinstance(error, subprocess.CalledProcessError) else str(error)
        return do_without("\n".join([f"`npm pack {NAME}@{VERSION}` failed:", *said.splitlines()[:REASON_LINES]]))
    found = "sha512-" + base64.b64encode(hashlib.sha512(package).digest()).decode()
    if found != INTEGRITY:
        sys.exit(f"{NAME} {VERSION} from npm has the checksum {found}, and not {INTEGRITY}")
    with tarfile.open(fileobj=io.BytesIO(package)) as archive:
        bundle = archive.extractfile(BUNDLE)
        assert bundle, f"{BUNDLE} is not a file"
        source = bundle.read()
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(f"{path}.new", "wb") as file:
        file.write(source + b"\nexport default oidc;\n")
    os.replace(f"{path}.new", path)
    return True
