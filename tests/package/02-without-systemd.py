# SPDX-License-Identifier: Apache-2.0
# The package without systemd: the init script, updates that keep the data, RabbitMQ's package before and behind it.    timeout: 600
from debian import FILES, Debian
from harness import *

INSTALL = "dpkg -i /tokkimq_*.deb"
# What matters of Debian's rabbitmq-server: its files, and that its end takes the directories with it.
RABBITMQ = """mkdir -p old/DEBIAN old/etc/default old/usr/sbin && cd old && echo "# old" >etc/default/rabbitmq-server
echo /etc/default/rabbitmq-server >DEBIAN/conffiles && echo '#!/bin/sh' >usr/sbin/rabbitmq-server
printf 'Package: rabbitmq-server\\nVersion: 3.10.8\\nArchitecture: all\\nMaintainer: x <x@x>\\nDescription: x\\n' >DEBIAN/control
printf '#!/bin/sh\\n[ "$1" != purge ] || rm -rf /var/lib/rabbitmq /etc/rabbitmq\\n' >DEBIAN/postrm && chmod 755 DEBIAN/postrm
dpkg-deb -b . /old.deb"""


def has_queue(debian):
    return "kept" in debian.run("rabbitmqctl -q list_queues name")


@check
def a_life():
    with Debian(boots=False) as debian:
        debian.run(INSTALL)
        assert "Node name: rabbit@" in debian.run("service rabbitmq-server status")
        eq(debian.run("stat -c %U /proc/$(pidof tokkimq)"), "rabbitmq\n")
        debian.run("rabbitmqadmin declare queue name=kept durable=true")
        debian.run("service rabbitmq-server restart")
        assert has_queue(debian)
        debian.run(INSTALL)  # an update
        assert has_queue(debian)
        debian.run("service rabbitmq-server stop")
        debian.run("service rabbitmq-server status", code=3)
        debian.run("service rabbitmq-server start")
        assert f"limit: {FILES}\n" in debian.run("rabbitmqctl status")
        debian.run("apt-get remove -y tokkimq")
        debian.run("pidof tokkimq", code=1)
        debian.run(INSTALL)
        assert has_queue(debian)
        debian.run("dpkg --purge tokkimq")
        eq(debian.run("ls -d /var/lib/rabbitmq /var/log/rabbitmq /etc/rabbitmq /etc/init.d/rabbitmq-server 2>/dev/null", code=None), "")


@check
def in_the_place_of_rabbitmq():
    with Debian(boots=False) as debian:
        debian.run(RABBITMQ)
        debian.run("dpkg -i /old.deb")
        debian.run("mkdir -p /var/lib/rabbitmq/mnesia/rabbit@debian && touch /var/lib/rabbitmq/mnesia/rabbit@debian/schema.DAT")
        debian.run("apt-get install -y /tokkimq_*.deb")
        until(lambda: "which is kept but not read" in debian.run("cat /var/log/rabbitmq/rabbit@debian.log"))
        debian.run("rabbitmqadmin declare queue name=kept durable=true")
        debian.run("dpkg --purge rabbitmq-server")
        assert has_queue(debian)
        debian.run("service rabbitmq-server restart")
        assert has_queue(debian)
        debian.run("apt-get install -y /old.deb && mkdir -p /var/lib/rabbitmq && dpkg --purge tokkimq")
        debian.run("ls -d /var/lib/rabbitmq")


@check
def the_broker_by_hand():
    """As guides for RabbitMQ have it: root starts it, and a second one beside it."""
    with Debian(boots=False) as debian:
        debian.run(INSTALL)
        debian.run(
            "RABBITMQ_NODENAME=hare RABBITMQ_NODE_PORT=5673 RABBITMQ_SERVER_START_ARGS='-rabbitmq_management listener [{port,15673}]' "
            "TOKKI_METRICS_PORT=15693 rabbitmq-server -detached"
        )
        assert "hare@" in debian.run("rabbitmqctl -n hare status")
        debian.run("rabbitmqctl -n hare stop")
        debian.run("rabbitmqctl ping")


def without_any_init(debian):
    """As in a container: packages neither start nor stop services."""
    debian.run("printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d && chmod 755 /usr/sbin/policy-rc.d")
    debian.run(INSTALL)
    debian.run("pidof tokkimq", code=1)


@check
def a_purge_without_an_init_system_stops_all_nodes_first():
    with Debian(boots=False) as debian:
        without_any_init(debian)
        debian.run("rabbitmq-server -detached")
        debian.run("RABBITMQ_NODENAME=hare RABBITMQ_NODE_PORT=5673 rabbitmq-server -detached")
        debian.run("dpkg --purge tokkimq")
        debian.run("pidof tokkimq", code=1)
        debian.run("test -e /var/lib/rabbitmq", code=1)


@check
def a_purge_deletes_nothing_under_a_broker_that_is_not_the_package_s():
    with Debian(boots=False) as debian:
        without_any_init(debian)
        debian.run("cp /usr/bin/tokkimq /usr/bin/tokkictl . && dpkg --remove tokkimq")
        debian.run("./tokkimq --data-dir /var/lib/rabbitmq/mine -detached")
        assert "still uses /var/lib/rabbitmq/mine" in debian.run("dpkg --purge tokkimq", code=1)
        debian.run("./tokkictl --data-dir /var/lib/rabbitmq/mine stop && dpkg --purge tokkimq")
        debian.run("test -e /var/lib/rabbitmq", code=1)


@check
def an_ordinary_user_and_the_service():
    with Debian(boots=False) as debian:
        debian.run("useradd -m anna && echo 'anna ALL=NOPASSWD: ALL' >/etc/sudoers.d/anna")
        without_any_init(debian)
        debian.run("su - anna -c 'tokkimq --data-dir data --port 5673 --management-port 0 --metrics-port 0 -detached'")
        annas = debian.run("pidof tokkimq")
        assert f"OS PID: {annas}" in debian.run("su - anna -c 'sudo rabbitmqctl status'")
        debian.run("su - anna -c 'sudo /etc/init.d/rabbitmq-server restart'")
        eq(len(debian.run(f"kill -0 {annas.strip()} && pidof tokkimq").split()), 2, "the service leaves her broker alone")
        debian.run("useradd -m ben")
        for command in "rabbitmqctl list_queues", "rabbitmq-plugins enable rabbitmq_mqtt":
            assert "with sudo" in debian.run(f"su - ben -c '{command}'", code=69)


main()
