# SPDX-License-Identifier: Apache-2.0
# The command lines of guides for RabbitMQ, in their order, as somebody types them into a shell.
import subprocess

from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")

# The exit code before the line; what a later part brings has today's answer.
SCRIPT = r"""
0 rabbitmq-plugins enable rabbitmq_management
0 rabbitmq-server -detached --port $PORT
0 rabbitmqctl await_startup
0 rabbitmqctl status
0 rabbitmqctl add_user rabbitmq password
0 rabbitmqctl set_user_tags rabbitmq administrator
0 rabbitmqctl set_permissions -p / rabbitmq ".*" ".*" ".*"
0 rabbitmqctl list_users
0 rabbitmqctl list_queues
0 rabbitmqctl list_queues name messages_ready messages_unacknowledged
0 rabbitmqctl list_exchanges
0 rabbitmqctl list_bindings
0 rabbitmq-plugins list
0 rabbitmq-diagnostics ping
0 rabbitmq-diagnostics -q check_running
0 rabbitmq-diagnostics -q check_local_alarms
0 rabbitmq-diagnostics -q check_port_connectivity
0 rabbitmq-diagnostics environment
0 rabbitmqctl cluster_status
69 rabbitmqctl sync_queue name
69 rabbitmqctl cancel_sync_queue name
0 rabbitmq-upgrade await_online_quorum_plus_one
0 rabbitmq-queues check_if_node_is_quorum_critical
0 rabbitmqctl enable_feature_flag all
0 rabbitmqctl set_cluster_name guide
0 rabbitmqctl report
0 rabbitmqctl stop_app
0 rabbitmqctl reset
69 rabbitmqctl join_cluster nowhere@nohost
0 rabbitmqctl start_app
0 rabbitmqctl stop
"""


@check
def in_their_order():
    own = TokkiMQ(starts=False)
    programs = os.path.dirname(own.binary)
    environment = {
        **os.environ,
        "PATH": f"{programs}:{os.environ['PATH']}",
        "PORT": str(own.port),
        "TOKKI_DATA_DIR": own.data,
        "RABBITMQ_ENABLED_PLUGINS_FILE": os.path.join(own.directory, "enabled_plugins"),
    }
    wrong = []
    for line in SCRIPT.strip().splitlines():
        code, command = line.split(" ", 1)
        done = subprocess.run(command, shell=True, env=environment, capture_output=True, text=True, timeout=60)
        if done.returncode != int(code):
            wrong.append(f"{command}: {done.returncode} {done.stdout[-300:]}{done.stderr[-300:]}")
    own.remove()
    assert not wrong, "\n".join(wrong)


@check
def secrets():
    own = TokkiMQ(starts=False)

    def ctl(*arguments, code=0):
        command = [os.path.join(os.path.dirname(own.binary), "rabbitmqctl"), "-q", *arguments]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60)
        eq(done.returncode, code, done.stderr)
        return done.stdout.strip()

    # What RabbitMQ 3.10 has encrypted.
    old = '{encrypted,<<"d42mRQLIwBV7Qhb6+bIKAeEIK+6jVoul/V/06keUw8N2FGk0S8wE4DRrQdjoLk64">>}'
    eq(ctl("decode", old, "secret"), "hello")
    ctl("decode", old, "other", code=69)
    for options in [], ["--cipher", "aes_128_ctr", "--hash", "sha3_256", "--iterations", "10"]:
        eq(ctl("decode", ctl("encode", '<<"a word">>', "secret", *options), "secret", *options), "a word")
    ctl("encode", "a", "b", "--cipher", "rot13", code=65)
    own.remove()


main()
