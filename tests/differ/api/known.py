# SPDX-License-Identifier: Apache-2.0
"""The differences that are meant. Each pattern matches "METHOD route kind". docs/differences.md has their rows."""
import os
import re

KNOWN = [
    # RabbitMQ fails, the method is wrong, or the request has two mistakes.
    r" status 500 against ",
    r" status 40[015] against 40[045]",
    r"(PUT|POST) .* status 404 against 400",
    r" status (404 against 405|405 against 401)",
    r"^(PUT|POST|DELETE) page /(cli|mgmt|stats|doc/stats\.html) status 200 text/html against 405$",
    # It is a part of RabbitMQ's own UI.
    r" page /js/oidc-oauth/bootstrap\.js status 200 text/javascript against 404$",
    # Only one of the brokers looks at the virtual host, or at the user.
    r"GET /(bindings|exchanges|queues)/.*/(bindings|:destination).* (status 200 against 404|: other rows)",
    r"GET /(health/checks/quorum|stream/|vhost-limits/|user-limits).* status 200 against 40[14]",
    r"GET /(vhosts/:vhost|operator-policies/\S+|connections/username/\S+) status 401 against 200",
    r"GET /stream/publishers/\S+ status 404 against 200",
    r"GET /(stream/|user-limits).* status 404 against 401",
    r"DELETE /shovels/\S+ status (204 against 404|404 against 401)",
    r"/(queues/quorum/|stream/:vhost/:queue/tracking).* status 503 against 40[014]",
    r"/actions status 400 against 204",
    r"/get status 404 against 200",
    r"/vhost-limits/:vhost status 405 against 204",
    r"/(cluster-name|grow) status 204 against 400",
    r"DELETE /connections/username/\S+ status 204 against 200",
    r"/shrink status 202 against 204",
    r"/auth/attempts/\S+ (\[\].protocol|: other rows)",
    r"/(definitions|all-configuration)\S* \S+: other (order|rows)",
    r"/shrink status (202 against 503|404 against 400)|/grow status 400 against 204",
    r"/protocol-listener/\S+ \.(missing|protocols): ",
    r"\.value: list against object|GET /vhost-limits\S* : other rows",
    r"DELETE /parameters/\S+ status 404 against 204",
    r"DELETE /federation-links/\S+ status 404 against 401 as monitoring",
    r"PUT /stream/super-streams/\S+ status 400 against 204",
    # Clients: a stream connection has a channel here, and a list has only what its user may see.
    r"(channels\S* (: other rows|status 404 against 200)|\.channels: other value).* with a client of stream",
    r"/consumers\S* \[\]\.(ack_required|arguments|channel_details\.\w+|prefetch_count): other value"
    r" with a client of stream",
    r"/stream/connections/\S+/(consumers|publishers) : other rows",
    r"/connections/\S+ status 401 against 200 as (management|policymaker) with a client",
    r"/sessions status 400 against 200",
    r"/connections/\S+ \.(peer_cert|ssl)_\w+: text against null",
    r"/channels/:channel \.(deliveries|publishes): other rows",
    r"\.cached_segments: missing",
    # Traces: their queues have other names and fewer members, and RabbitMQ lists those of all virtual hosts.
    r"/traces\S* \S*\.queue\.",
    r"GET /(traces/(node/:node/)?:vhost|trace-files\S*) : other rows",
    r"PUT /traces/\S+ status (201 against 400|400 against 204)",
    r"GET /queues\S* \[\]\.exclusive: other value",
    r"GET /top/\S+ status 200 against 404",
    # RabbitMQ 4 has added these members.
    r"/queues\S* \S*\.(internal|internal_owner|storage_version): missing",
    r"/(queues|definitions|all-configuration)\S* \S*\.arguments: other value",
    r"/feature-flags \[\]\.(callbacks|experiment_level|require_level): missing",
    r"/(definitions|all-configuration)\S* \S*\.(explanation|description|tags|limits|metadata\S*): missing",
    r"/queues\S* \S*\.(open_files|publishers): missing",
    # There is no Raft log.
    r"/queues/quorum/\S+/status \[\]\.(Last \w+( Index)?|Membership): missing",
    r"/queues/quorum/\S+/status \[\]\.[\w ]+: number against text",
    # RabbitMQ has a link to each of its tools while that runs.
    r"/nodes\S* \S*\.cluster_links: other rows",
    # These describe the program, its machine or its installation.
    r"\.(applications|auth_mechanisms|config_files|log_files|contexts|enabled_plugins|exchange_types|ports|protocols)"
    r"(: other rows|\[\].description)",
    r"/(extensions|feature-flags|deprecated-features\S*) : other (rows|order)",
    r"/global-parameters \[\].value",
    r"\.ets_tables_memory\.",
    # Statistics appear when the broker has taken a sample.
    r"\.message_stats\S*: (missing|other value)",
]


def members_left_out():
    """Returns the members that tests/management/shapes.txt names as RabbitMQ's own."""
    with open(os.path.join(os.path.dirname(__file__), "..", "..", "management", "shapes.txt")) as lines:
        return [line.split()[1] for line in lines if line.startswith(("~ ", "? "))]


def is_known(signature):
    missing = rf"\.({'|'.join(members_left_out())})(_details)?: missing"
    return any(re.search(pattern, signature) for pattern in [*KNOWN, missing])
