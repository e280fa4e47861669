# SPDX-License-Identifier: Apache-2.0
"""Brokers with settings for backups, and standbys."""
import json
import re
import time

from backups import SMALL_FILES
from broker import free_port
from harness import until
from management import Api
from mqtt_brokers import MqttNode


class Site(MqttNode):
    """`keys` are those of tokkimq.backup, with `s3_` for `s3.`."""

    def __init__(self, name="a", options=(), starts=True, **keys):
        lines = [f"tokkimq.backup.{key.replace('s3_', 's3.')} = {value}" for key, value in keys.items()]
        self.stream_port = free_port()
        lines.append(f"stream.listeners.tcp.1 = {self.stream_port}")
        super().__init__("\n".join(lines), name, [*SMALL_FILES, *options], starts=False)
        with open(self.plugins, "w") as file:
            file.write("[rabbitmq_management,rabbitmq_prometheus,rabbitmq_mqtt,rabbitmq_shovel,rabbitmq_stream].")
        if starts:
            self.start()

    def metric(self, name):
        page = Api(self.http_port("metrics"), None, prefix="").send("GET", "/metrics")[2].decode()
        return int(re.search(rf"^tokkimq_{name} (\d+)$", page, re.MULTILINE)[1])

    def schedule(self):
        return self.api.get("/backup")["schedule"]

    def await_backup(self):
        """Waits for a scheduled backup that begins after this call."""
        now = time.time()
        until(lambda: any(kept["time"] > now for kept in self.schedule()["backups"]), "a scheduled backup", 90)

    def findings(self):
        return self.api.send("GET", "/findings")[2].decode()


class Standby(Site):
    def __init__(self, follows, name="s", options=(), **more):
        super().__init__(name, options=[f"--standby={follows}", *options], **more)

    def wait_ready(self):
        self.await_log("started name=")

    def health(self):
        return json.loads(Api(self.http_port(), None).send("GET", "/health/checks/standby")[2])

    def await_newer(self, moment):
        try:
            until(lambda: self.health().get("backup_time_ms", 0) >= int(moment * 1000), "the standby's backup", 90)
        except AssertionError as error:
            raise AssertionError(f"{error}: {re.findall(rb'reason=.*', self.log())[-3:]}") from None
