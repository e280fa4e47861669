# SPDX-License-Identifier: Apache-2.0
# Three nodes as one cluster: "docker compose up -d" in this directory. AMQP is on 5672 to 5674, and the management page on
# 15672 to 15674, as admin with the password 1111. Change that and the cookie before others can reach the machine.
x-node: &node
  image: tokkimq # docker build -t tokkimq ../../..
  environment:
    RABBITMQ_DEFAULT_USER: admin
    RABBITMQ_DEFAULT_PASS: "1111"
    RABBITMQ_ERLANG_COOKIE: change-this-secret-of-the-cluster
  configs:
    - source: cluster
      target: /etc/rabbitmq/conf.d/20-cluster.conf
  healthcheck:
    test: rabbitmq-diagnostics -q check_port_connectivity
    interval: 10s
    start_period: 60s
  stop_grace_period: 60s
  restart: unless-stopped

# A host name names the node and with it its data. cluster.conf lists them.
services:
  mq1:
    <<: *node
    hostname: mq1
    ports: ["5672:5672", "15672:15672"]
    volumes: ["mq1:/var/lib/rabbitmq"]
  mq2:
    <<: *node
    hostname: mq2
    ports: ["5673:5672", "15673:15672"]
    volumes: ["mq2:/var/lib/rabbitmq"]
  mq3:
    <<: *node
    hostname: mq3
    ports: ["5674:5672", "15674:15672"]
    volumes: ["mq3:/var/lib/rabbitmq"]

configs:
  cluster:
    file: cluster.conf

volumes:
  mq1:
  mq2:
  mq3:
