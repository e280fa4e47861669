# SPDX-License-Identifier: Apache-2.0
# What guide.py puts in the place of apt-get, systemd and scp. The suite "package" tests the real package and service.
# shellcheck shell=bash

# As the package's postinst, it makes the directories and starts the service.
apt-get() {
    [[ $* == "install -y ./tokkimq_*.deb"* ]]
    install -d -o rabbitmq -g rabbitmq /etc/rabbitmq /var/lib/rabbitmq /var/log/rabbitmq /run/tokkimq
    systemctl start rabbitmq-server
}

# The test does not reap the broker, so it has ended when only a zombie without other threads is left.
service_runs() {
    local state
    [ -s /run/service.pid ] && state=$(ps -o state=,nlwp= -p "$(cat /run/service.pid)") && [ "${state// /}" != Z1 ]
}

systemctl() {
    case $* in
    "disable --now etcd") ;;
    "show --property MainPID --value rabbitmq-server") cat /run/service.pid ;;
    "start rabbitmq-server")
        if service_runs; then return; fi
        local user
        user=$(sed -n 's/^User=//p' /run/rabbitmq-server.service.in)
        env --chdir=/var/lib/rabbitmq HOME=/var/lib/rabbitmq setpriv --reuid="$user" --regid="$user" --clear-groups \
            tokkimq >>/var/log/service.out 2>&1 &
        echo $! >/run/service.pid
        until rabbitmqctl await_startup >/dev/null 2>&1; do
            service_runs || { cat /var/log/service.out; return 1; }
            sleep 0.05
        done
        ;;
    "restart rabbitmq-server")
        kill "$(cat /run/service.pid)"
        while service_runs; do sleep 0.05; done
        systemctl start rabbitmq-server
        ;;
    *) echo "there is no stand-in for: systemctl $*" && return 1 ;;
    esac
}

# The variable ROOT_OF_host names the root directory of another machine.
scp() {
    local root=ROOT_OF_${1%%:*}
    cp "${!root}${1#*:}" "$2"
}
