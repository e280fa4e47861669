# SPDX-License-Identifier: Apache-2.0
"""A real Prometheus that scrapes brokers of this machine every second."""
import json
import os
import shutil
import subprocess
import tempfile
import urllib.parse
import urllib.request

from broker import SLOW, TESTS, free_port
from harness import skip, until

SHIPPED = os.path.join(os.path.dirname(TESTS), "packaging", "monitoring")


def need_prometheus():
    if not shutil.which("prometheus") or not shutil.which("promtool"):
        skip("prometheus or promtool is not installed: run tools/install-deps test")


class Prometheus:
    """Scrapes `path` on each of `ports`, and evaluates `rules`, the text of a rule file."""

    def __init__(self, ports, rules="groups: []", path="/metrics"):
        self.port = free_port()
        self.directory = tempfile.mkdtemp(prefix="tokkimq-prometheus-")
        targets = [{"targets": [f"127.0.0.1:{port}" for port in ports]}]
        configuration = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["rules.yml"],
            "scrape_configs": [{"job_name": "rabbitmq", "metrics_path": path, "static_configs": targets}],
        }
        for name, text in ("prometheus.yml", json.dumps(configuration)), ("rules.yml", rules):
            with open(f"{self.directory}/{name}", "w") as file:
                file.write(text)
        self.count = len(ports)

    def __enter__(self):
        options = ["--config.file=prometheus.yml", f"--web.listen-address=127.0.0.1:{self.port}"]
        with open(f"{self.directory}/log", "w") as log:
            self.process = subprocess.Popen(
                ["prometheus", "--storage.tsdb.path=data", *options], stdout=log, stderr=log, cwd=self.directory
            )
        try:
            until(self.has_scraped, "three scrapes of each broker", 4 * SLOW)
        except AssertionError:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory)

    def has_scraped(self):
        try:
            return len(self.values("count_over_time(rabbitmq_queues[5m]) > 2")) == self.count
        except OSError:  # It is starting.
            return False

    def rows(self, expression):
        """The labels and the value of each series in the result."""
        query = urllib.parse.urlencode({"query": expression})
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/api/v1/query?{query}", timeout=4 * SLOW) as answer:
            return [(row["metric"], float(row["value"][1])) for row in json.load(answer)["data"]["result"]]

    def values(self, expression):
        return [value for _, value in self.rows(expression)]

    def wait(self, expression):
        """Until the expression has a result."""
        until(lambda: self.rows(expression), expression, 4 * SLOW)
