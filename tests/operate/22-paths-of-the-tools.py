# SPDX-License-Identifier: Apache-2.0
# Each request that is written out in the code of the tools has a route. table/routes_test.c does that for their tables.
import glob
import re
import subprocess

from broker import TESTS
from configured import Configured
from harness import TOKKI, check, main, skip

if not TOKKI:
    skip("reads the source of TokkiMQ")

REQUEST = re.compile(r'"(GET|PUT|POST|DELETE)",\s+"(/api/[^"?]*)')


def methods_of(broker, path):
    """No route has the method LINK, so nothing is done, and the answer names the methods that there are."""
    command = ["curl", "-sSi", "-XLINK", "--unix-socket", f"{broker.data}/admin.sock", f"http://localhost{path}"]
    answer = subprocess.run(command, capture_output=True, check=True, text=True).stdout
    return "".join(re.findall(r"(?m)^Allow: (.*)", answer)).split(", ")


@check
def the_node_allows_each_of_them():
    requests = set()
    for path in glob.glob(f"{TESTS}/../src/tools/ctl/*/*.c"):
        with open(path) as file:
            requests.update(REQUEST.findall(file.read()))
    assert len(requests) > 15, requests
    with Configured() as broker:
        for method, path in sorted(requests):
            # The code appends one name or two to a path that ends with a slash.
            tails = ("name", "vhost/name") if path.endswith("/") else ("",)
            allowed = [methods_of(broker, re.sub(r"\$.", "name", path) + tail) for tail in tails]
            assert any(method in methods for methods in allowed), f"{method} {path}: {allowed}"


main()
