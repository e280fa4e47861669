# SPDX-License-Identifier: Apache-2.0
"""The differences that are meant. Each pattern matches "METHOD route kind | what differs", and only the case that its
row in docs/differences.md or ../differences.md names. A pattern that lets RabbitMQ's 401 pass must name its routes."""
import os
import re

USER = r"( as \w+)?"
EXPORT = r"^GET /(definitions|all-configuration)\S*"
LISTS_OF_QUEUES = r"^GET /(queues|definitions|all-configuration)\S*"
OF_STREAM = r".* with a client of stream \|"
KNOWN = [
    # RabbitMQ fails. Only an import and an export may succeed then.
    r" status 500 against 40[0145]\b",
    r"^(GET|POST) /(definitions|all-configuration)\S* status 500 against 20[04] \|",
    # The method is wrong, or RabbitMQ names one that it cannot serve.
    rf" status 405 against 40[014]{USER} by a wrong method",
    r"^(DELETE /federation-links(/:vhost)?(/state/down/?)?|GET /\S+/(restart|deletion/protection))"
    r" status 40[14] against 405\b",
    r"^POST /login status 401 against 400\b.*The body needs",
    # The request has two mistakes, or the brokers have two statuses for an object that is absent.
    rf" status 400 against 404{USER} without its (vhost|node)",
    rf"^(PUT|POST) \S+ status 404 against 400{USER} without its vhost",
    r"^POST /queues/\S+/(get|actions) status 404 against 400\b.*'(ackmode|action|count|truncate)' must be",
    r"^POST /queues/\S+/get status 404 against 400\b.*(key_missing|not_integer|Unsupported encoding)",
    r"^POST /exchanges/\S+/publish status 404 against 400\b.*exchange_not_found",
    r"^(POST|DELETE) \S+/replicas/(add|delete) status 400 against 404\b.*(is not a cluster member|key_missing)",
    r"^PUT /user-limits/\S+ status 400 against 404 \|.*no_such_user",
    r"^DELETE /exchanges/\S+ status 401 against 404( as \w+)? without its vhost \|.*Access refused",
    rf"^DELETE /exchanges/\S+ status 401 against 404{USER} of amq\.default \|.*Access refused",
    rf"^GET /stream/connections/\S+/(consumers|publishers) status 401 against 404{USER} without its vhost",
    # It is a part of RabbitMQ's own UI.
    r" page /js/oidc-oauth/bootstrap\.js status 200 text/javascript against 404 ",
    # Only one of the brokers looks at the virtual host, the user or the queue.
    r"^GET /(\S+/bindings\S*|bindings/\S+|health/checks/quorum\S+|(stream|consumers|vhost-limits)/\S+)"
    rf" status 200 against (404{USER} without its vhost|401 as )",
    r"^GET /queues/\S+/bindings : other rows \| only RabbitMQ has \[.*, , (.+), queue, \1\]$",
    r"^GET /shovels/:vhost status 200 against 401 as monitoring .*not authorised to access virtual host",
    r"^(PUT|POST|DELETE) /(queues|exchanges|bindings)/\S+ status 40[04] against 401 as outsider ",
    r"^PUT /stream/super-streams/\S+ status (204|400) against 401 as outsider ",
    r"^GET /user-limits\S* status (200|404) against 401 as ",
    r"^GET /stream/\S+ status 404 against 401 as .*not authorised to access virtual host",
    r"^GET /(vhosts/:vhost|operator-policies/\S+) status 401 against (200|404) as .*Not administrator user",
    r"^GET /stream/publishers/:vhost/:queue status 404 against 200\b.* against \[\]$",
    r"^DELETE /auth/attempts/\S+ status 204 against 401 as monitoring ",
    r"^DELETE /shovels/\S+ status (401 against (204|404) as policymaker|(204|404) against 401 as monitoring)",
    r"^DELETE /federation-links/\S+/restart status (404 against 401 as monitoring|401 against 404 as policymaker)",
    r"/(queues/quorum/:vhost|stream/:vhost/:queue/tracking)\S* status 503 against 40[014]\b",
    r"^POST \S+/get status 404 against 200\b.* with a count of 0 ",
    r"^POST \S+/actions status 400 against 204\b.*'unknown', '(cancel_)?sync'",
    r"^((PUT|DELETE) /vhost-limits/:vhost status 405 against 204"
    r"|DELETE /vhosts/:vhost/connections status 405 against 200) ",
    r"/(cluster-name|grow) status 204 against 400 .*(A cluster name|'strategy') must be",
    r"^DELETE /connections/username/\S+ status 204 against 200\b",
    r"/shrink status (202 against (204|503)|404 against 400 without its node) |/grow status 400 against 204 ",
    rf"{EXPORT} \.\w+: other order",
    rf"{EXPORT} \.global_parameters: other rows \| only RabbitMQ has \[internal_cluster_id\]$",
    r"/protocol-listener/\S+ \.(missing: list against text|protocols: (missing|other order))",
    r"\.(value|limits): list against object \|.* \[\] against \{\}$",
    r"^(GET|DELETE) /parameters/\S+ status 404 against 20[04] of vhost-limits ",
    r"^PUT /stream/super-streams/\S+ status 400 against 204\b.*already",
    r"\.properties_key: other value \|.* '(\S*)~[\w-]+' against '\1~[0-9a-f]{8}'$",
    # Clients: a stream connection has a channel here, and a list has only what its user may see.
    rf"(channels\S* (: other rows|status 404 against 200)|\.channels: other value){OF_STREAM}",
    rf"/consumers\S* \[\]\.(ack_required|arguments|channel_details\.\w+|prefetch_count): other value{OF_STREAM}",
    rf"/stream/connections/\S+/(consumers|publishers) : other rows{OF_STREAM} only RabbitMQ",
    r"^GET /(stream/)?connections/\S+ status 401 against 200 as (management|policymaker)\b.* against \[\]$",
    r"^GET /(vhosts/:vhost/)?connections\S* : other rows \| only RabbitMQ has \[.*<NODE\.[\d.]+>",
    r"/sessions status 400 against 200\b.* against \[\]$",
    r"/connections/\S+ \.(peer_cert|ssl)_\w+: text against null",
    r"/channels/:channel \.(deliveries|publishes): other rows.*\| only TokkiMQ",
    r"\.cached_segments: missing",
    # Traces: their queues have other names and fewer members, and RabbitMQ lists those of all virtual hosts.
    r"^GET /traces\S* \S*\.queue\.\w+: missing",
    r"^GET /(traces/(node/:node/)?:vhost|trace-files\S*) : other rows \| only RabbitMQ",
    r"^GET /traces(/node/:node)? : other order",
    r"^PUT /traces/\S+ status (201 against 400 .*invalid trace name|400 against 204 .*trying to start the trace)",
    r"^GET /queues\S* \[\]\.(exclusive|arguments): other value \| in \[.*\bTRACE\b",
    r"^GET /(top|process)/\S+ status (200|401) against 404\b",
    # RabbitMQ 4 has added these members.
    rf"{LISTS_OF_QUEUES} \S*\.arguments: other value \|.* x-queue-leader-locator: 'balanced' against None$",
    r"/feature-flags \[\]\.callbacks: missing",
    rf"{EXPORT} \.vhosts\[\]\.(description|tags|metadata\.default_queue_type): missing",
    r"^GET /definitions/:vhost \.metadata\.default_queue_type: missing",
    r"/queues\S* \S*\.(open_files|publishers): missing",
    # There is no Raft log.
    r"/queues/quorum/\S+/status \[\]\.[\w ]+: number against text \|.* against 'undefined'$",
    # RabbitMQ has a link to each of its tools while that runs.
    r"/nodes\S* \S*\.cluster_links: other rows.*\| .*only RabbitMQ",
    # These describe the program, its machine or its installation.
    r"^GET /(nodes|overview|health/checks/\w+-listener)\S* \S*\.(applications|auth_mechanisms|config_files|log_files"
    r"|contexts|enabled_plugins|exchange_types|ports|protocols)(: other rows|\[\]\.description)",
    r"^GET /extensions : other (rows|order)",
    r"^GET /deprecated-features\S* : other order",
    r"^GET /global-parameters \[\]\.value: other value \| in \[internal_cluster_id\] ",
    r"\.ets_tables_memory\.",
    # RabbitMQ's totals lose the counts of a deleted vhost.
    r"^GET /overview \.message_stats\.confirm: other value",
    # RabbitMQ keeps counters by name, so a new object may show those of the last program's. It also counts a confirm
    # for a publish over HTTP. The programs with a client compare the counters.
    r"^GET /(vhosts|queues|exchanges)\S* \S*\.message_stats(: missing|\.confirm: other value) \|",
    # If such an old counter is that of empty gets, RabbitMQ shows the other counters of deliveries beside it.
    r"^GET /(vhosts|overview|queues)\S* \S*\.message_stats\.get_empty(_details)?: missing \|",
    r"^GET /(vhosts|overview|queues)\S* \S*\.message_stats\.(ack|(re)?deliver|get)\w*: missing"
    r" \| (in \[.*\] )?(0|\{'rate': 0\.0\})$",
    # The overview of a user who is no monitor sums the counters of that user's vhosts, including such old ones.
    r"^GET /overview \.message_stats\.\w+: missing in a sum of vhosts \|",
    # RabbitMQ takes a queue's policy from its statistics, which follow a change only after collect_statistics_interval.
    r"^GET /queues/detailed \[\]\.policy: null against text \|",
    # A trace has a channel and a consumer in RabbitMQ. Without a client there are no others.
    r"^GET /(consumers\S*|(vhosts/:vhost/)?channels) : other rows \| only RabbitMQ has",
    r"^GET /overview \.object_totals\.channels: other value \| \d+ against 0$",
]
# Faults that no pattern may hide.
FAULTS = [
    "GET /overview .message_stats.publish: missing | 1",
    "GET /overview .message_stats.publish: missing in a sum of vhosts with a client of amqp | 1",
    "PUT /users/:user status 401 against 400 as management | ",
    "GET /users/:user status 401 against 404 as monitoring | ",
    "DELETE /queues/:vhost/:queue status 401 against 404 as management without its vhost | ",
    "GET /definitions .queues: other rows | only RabbitMQ has [v, q]",
    "GET /definitions .users[].tags: missing | in [u] []",
    "GET /queues [].arguments: other value | in [v, q] x-max-length: 100 against None",
    "GET /queues [].exclusive: other value | in [v, q] True against False",
    "GET /global-parameters [].value: other value | in [n] 1 against 2",
    "GET /feature-flags : other rows | only RabbitMQ has [quorum_queue]",
    "POST /queues/:vhost/:queue/get status 404 against 200 | {} against []",
]


def members_left_out():
    """Returns the members that tests/management/shapes.txt names as RabbitMQ's own."""
    with open(os.path.join(os.path.dirname(__file__), "..", "..", "management", "shapes.txt")) as lines:
        return [line.split()[1] for line in lines if line.startswith(("~ ", "? "))]


def is_known(signature):
    missing = rf"\.({'|'.join(members_left_out())})(_details)?: missing"
    return any(re.search(pattern, signature) for pattern in [*KNOWN, missing])


assert not any(map(is_known, FAULTS)), list(filter(is_known, FAULTS))
