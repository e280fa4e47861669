# SPDX-License-Identifier: Apache-2.0
# An image in place of rabbitmq:3-management: docker build -t tokkimq .
# It needs BuildKit, which is Docker's default from version 23 on (before: DOCKER_BUILDKIT=1), or Buildah or Podman.
# The compiler runs on this machine's own processor also when the image is for another one: emulation is slow.
FROM --platform=$BUILDPLATFORM debian:bookworm-slim AS build
ARG TARGETARCH
COPY . /source
RUN apt-get update && apt-get install -y --no-install-recommends make && make -C /source deb ARCHITECTURE=$TARGETARCH

FROM scratch AS package
COPY --from=build /source/build/package /

FROM debian:bookworm-slim
# etcd runs only in a cluster, where the node starts it. It comes second, so that its user does not change the ID of "rabbitmq".
RUN --mount=type=bind,from=package,target=/package \
    apt-get update && \
    apt-get install -y --no-install-recommends /package/*_$(dpkg --print-architecture).deb && \
    apt-get install -y --no-install-recommends ca-certificates etcd-server && \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/*.log /var/log/apt /usr/share/doc/* /usr/share/man/*
COPY packaging/container.conf /etc/rabbitmq/conf.d/10-defaults.conf
# Derived images name RabbitMQ's entry point, which has nothing to do here: rabbitmq-server itself leaves root.
# They also copy the files of plugins to its directories, where they do no harm: the common plugins are built in.
RUN ln -s /usr/bin/env /usr/local/bin/docker-entrypoint.sh && \
    install -d -o rabbitmq -g rabbitmq /opt/rabbitmq /opt/rabbitmq/plugins /opt/rabbitmq/sbin /opt/rabbitmq/etc && \
    ln -s /usr/sbin/rabbitmq* /opt/rabbitmq/sbin/ && \
    ln -s /etc/rabbitmq /opt/rabbitmq/etc/ && \
    ln -s /opt/rabbitmq/plugins /plugins
# Any user ID can run the broker, as OpenShift demands. It has to replace enabled_plugins, which may be root's, so that
# directory is not sticky. Such a user has no home of his own for the cookie.
RUN chmod 1777 /var/lib/rabbitmq /var/log/rabbitmq /etc/rabbitmq/conf.d && chmod 777 /etc/rabbitmq
ENV HOME=/var/lib/rabbitmq RABBITMQ_HOME=/opt/rabbitmq
VOLUME /var/lib/rabbitmq
EXPOSE 4369 5551 5552 5671 5672 15671 15672 15691 15692 25672
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["rabbitmq-server"]
