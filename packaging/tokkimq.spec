# SPDX-License-Identifier: Apache-2.0
# The RPM, of files that packaging/make-rpm has put in place. It brings its libraries, so it neither needs nor offers any.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w6.xzdio
%global _binary_filedigest_algorithm 8
%global tools rabbitmq-server rabbitmqctl rabbitmq-diagnostics rabbitmq-plugins rabbitmq-queues rabbitmq-streams rabbitmq-upgrade

Name: tokkimq
Version: %{version}
Release: 1
Summary: Message broker in place of RabbitMQ
License: Apache-2.0, and for its libraries see /usr/share/doc/tokkimq/licences
AutoReqProv: no
Requires(pre): /usr/sbin/useradd
Requires: coreutils, findutils, util-linux
Provides: rabbitmq-server = 3.13.7, user(rabbitmq), group(rabbitmq)
Conflicts: rabbitmq-server

%description
Programs, operators and tools that were made for RabbitMQ go on without a
change: the same protocol, commands, configuration and management API, by one
small native program.

%pre
getent group rabbitmq >/dev/null || groupadd --system rabbitmq
getent passwd rabbitmq >/dev/null || useradd --system --gid rabbitmq --home-dir /var/lib/rabbitmq --no-create-home \
    --shell /sbin/nologin --comment "RabbitMQ messaging server" rabbitmq

%post
# Scripts name RabbitMQ's tools by their places. The package cannot hold these links: in Fedora, /usr/sbin is /usr/bin.
for tool in %{tools}; do
    [ -e /usr/sbin/$tool ] || ln -sf ../bin/$tool /usr/sbin/$tool
done
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart rabbitmq-server.service || :
fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now rabbitmq-server.service || :
fi

%postun
for tool in %{tools}; do
    [ -e /usr/sbin/$tool ] || rm -f /usr/sbin/$tool
done
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi

%files
%defattr(-,root,root,-)
/usr/bin/*
/usr/lib/tokkimq
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
/usr/share/man/man8/*
%doc /usr/share/doc/tokkimq
%config(noreplace) /etc/logrotate.d/rabbitmq-server
%dir %attr(755,rabbitmq,rabbitmq) /etc/rabbitmq
%dir %attr(755,rabbitmq,rabbitmq) /etc/rabbitmq/conf.d
%dir %attr(755,rabbitmq,rabbitmq) /var/lib/rabbitmq
%dir %attr(755,rabbitmq,rabbitmq) /var/log/rabbitmq
