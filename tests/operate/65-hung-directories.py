# SPDX-License-Identifier: Apache-2.0
# Status and monitoring answer while the file system of the configuration or the log hangs, as a dead NFS server does.
import contextlib
import json
import os
import subprocess

from configured import Configured
from harness import PATIENCE, TOKKI, check, eq, lacks, main, skip
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")
if os.geteuid() != 0:
    lacks("needs root for a mount")
if not os.path.exists("/dev/fuse"):
    skip("needs FUSE")


@contextlib.contextmanager
def hanging(broker, directory):
    """Covers the directory, for the broker alone, with a FUSE file system that nobody serves."""
    with open("/dev/fuse", "r+b", buffering=0) as device:
        options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0"
        mount = ["mount", "-inc", "-t", "fuse", "-o", options, "none", directory]
        inside = ["nsenter", "--target", str(broker.process.pid), "--mount"]
        subprocess.run([*inside, *mount], pass_fds=[device.fileno()], check=True, timeout=PATIENCE)
        try:
            yield
        finally:
            device.close()
            subprocess.run([*inside, "umount", "-icl", directory], check=True, timeout=PATIENCE)


def files_of(broker):
    api = Api(broker.http_port())
    (row,) = api.get("/nodes")
    assert api.get("/feature-flags") and api.get("/overview")
    status = json.loads(broker.ctl("--timeout", str(int(PATIENCE)), "status", "--formatter", "json"))
    eq((status["config_files"], status["log_files"]), (row["config_files"], row["log_files"]))
    eq(status["active_plugins"], row["enabled_plugins"])
    return row["config_files"], row["log_files"], row["enabled_plugins"]


@check
def status_and_the_node_list_need_neither_directory():
    with Configured(starts=False) as broker:
        directory = os.path.realpath(f"{broker.directory}/shared")
        os.mkdir(directory)
        conf = broker.write("shared/rabbitmq.conf", f"log.console = true\nlog.file = {directory}/first.log\n")
        broker.environment["RABBITMQ_CONFIG_FILE"] = conf
        broker.environment["RABBITMQ_ENABLED_PLUGINS_FILE"] = broker.write("shared/plugins", "[rabbitmq_management].")
        broker.wrapper = ["unshare", "--mount", *broker.wrapper]
        broker.start()
        before = config_files, log_files, plugins = files_of(broker)
        assert f"{directory}/rabbitmq.conf" in config_files and f"{directory}/first.log" in log_files, before
        assert "rabbitmq_management" in plugins, plugins
        with hanging(broker, directory):
            eq(files_of(broker), before)
        broker.write("shared/rabbitmq.conf", f"log.console = true\nlog.file = {directory}/second.log\n")
        broker.ctl("reload")
        assert f"{directory}/second.log" in files_of(broker)[1]


main()
