# SPDX-License-Identifier: Apache-2.0
"""Makes lines of rabbitmq.conf that use a key. In each table the first pattern that matches the key's name counts."""

import re

URL = "https://127.0.0.1:1/x"

# What stands for the part of a name that the user chooses.
PARTS = [
    (r"^mqtt\.message_interceptors", "mqtt.message_interceptors.incoming.set_client_id_annotation.enabled"),
    (r"^message_interceptors", "message_interceptors.incoming.set_header_timestamp.overwrite"),
    (r"sample_retention", "management.sample_retention_policies.global.minute"),
    (r"^runtime_parameters", "runtime_parameters.limits.policy"),
    (r"^deprecated_features", "deprecated_features.permit.transient_nonexcl_queues"),
]

# The values of keys whose type does not say enough. {dir} holds the files that "run" makes.
VALUES = [
    (r"\.(cacertfile|certfile|cert_path)$|signing_keys", "{dir}/certificate.pem"),
    (r"\.keyfile$", "{dir}/key.pem"),
    (r"\.dhfile$|token_path$|namespace_path$|motd_file", "{dir}/empty"),
    (r"load_definitions$|definitions\.local\.path", "{dir}/definitions.json"),
    (r"(dir|directory)$|crl_sources.*path", "{dir}"),
    (r"\.versions\.", "tlsv1.2"),
    (r"\.ciphers\.", "ECDHE-RSA-AES256-GCM-SHA384"),
    (r"(url|uri|issuer|endpoint|_proxy)$|^auth_http\..*_path", URL),
    (r"\.(ip|interface)$", "127.0.0.1"),
    (r"\.(host|hostname)$", "localhost"),
    (r"\.listener$|endpoints\.", "127.0.0.1:4000"),
    (r"\.scheme$", "https"),
    (r"(auth_backends|cached_backend)", "internal"),
    (r"^auth_mechanisms", "PLAIN"),
    (r"^loopback_users\.|predeclared$", "true"),
    (r"import_backend", "local_filesystem"),
    (r"peer_discovery_backend", "classic_config"),
    (r"nodes\.|seed_node", "rabbit@localhost"),
    (r"password_hashing_module", "rabbit_password_hashing_sha512"),
    (r"validation_backend", "rabbit_credential_validator_min_password_length"),
    (r"retained_message_store$", "rabbit_mqtt_retained_msg_store_ets"),
    (r"trust_store\.providers", "file"),
    (r"obfuscation\.cipher", "aes_128_cbc"),
    (r"obfuscation\.hash", "sha256"),
    (r"^default_queue_type", "quorum"),
    (r"_locator$", "balanced"),
    (r"operating_mode", "standard"),
    (r"\.apply_to$", "queues"),
    (r"\.ha_mode$", "all"),
    (r"\.ha_sync_mode$", "automatic"),
    (r"\.(expires|message_ttl)$", "4s"),
    (r"_version$|\.depth$|san_index$|size_hint$|min_length$|\.priority$|\.tos$|ha_params|\.fd$|ordinal_start", "2"),
    (r"\.absolute$|override_value$", "2GB"),
    (r"frame_max$", "8192"),
    (r"time_format$", "rfc3339_T"),
    (r"rotation\.date$", "$D0"),
    (r"plaintext\.format$", "$time $msg"),
    (r"field_map$", "time:ts level msg"),
    (r"verbosity_map$", "debug:2 *:0"),
    (r"journald\.fields$", 'SYSLOG_IDENTIFIER="broker" mfa'),
    (r"ldap\.queries\.tags", "[{administrator, {constant, true}}]"),
    (r"ldap\.queries", "{constant, true}"),
    (r"algorithms\.", "RS256"),
    (r"svc_addr_nic", "lo"),
    (r"(path|path_prefix)$", "/sample"),
]
VALUES_OF_TYPES = [("integer", "4000"), ("bytesize", "4000"), ("duration", "4s"), ("float", "0.5"), ("flag", "on")]

# The lines that a key needs beside it. \1 is the first group of the pattern.
COMPANIONS = [
    (r"^trust_store\.url", ["trust_store.providers.1 = http"]),
    (r"^definitions\.https\.url", ["definitions.import_backend = https"]),
    (r"^log\.syslog\.ssl_options\..*",
     ["log.syslog.transport = tls", "log.syslog.ssl_options.keyfile = {dir}/key.pem"]),
    (r"^listeners\.ssl\..*", ["ssl_options.certfile = {dir}/certificate.pem", "ssl_options.keyfile = {dir}/key.pem"]),
    (r"^log\.syslog\.(ip|host)$", ["log.syslog = true"]),
    (r"^(log\.\w+\.formatter)\.json\..*", [r"\1 = json"]),
    (r"^(.*)\.fail_if_no_peer_cert$", [r"\1.verify = verify_peer"]),
    (r"^(.*)\.certfile$", [r"\1.keyfile = {dir}/key.pem"]),
    (r"^(.*\.crl_sources\.1)\.path$", [r"\1 = dir"]),
    (r"^(.*\.crl_sources\.1)\.timeout$", [r"\1 = http"]),
    (r"^(.*_bind)\.(user_dn|password)$", [r"\1.user_dn = cn=a", r"\1.password = b"]),
    (r"^(.*\.scope_aliases\.1)\.(alias|scope)$", [r"\1.alias = a", r"\1.scope = b"]),
    (r"^default_permissions\..*", [f"default_permissions.{kind} = .*" for kind in ("configure", "read", "write")]),
    (r"^(default_policies\.operator\.1)\.classic_queues\.ha_params",
     [r"\1.vhost_pattern = .*", r"\1.classic_queues.ha_mode = exactly"]),
    (r"^(default_policies\.operator\.1)\.classic_queues\.ha_sync_mode",
     [r"\1.vhost_pattern = .*", r"\1.classic_queues.ha_mode = all"]),
    (r"^(default_policies\.operator\.1)\..*", [r"\1.vhost_pattern = .*", r"\1.max_length = 5"]),
    (r"^(default_limits\.vhosts\.1)\..*", [r"\1.pattern = .*", r"\1.max_queues = 5"]),
    (r"^(default_users\.1)\..*", [r"\1.vhost_pattern = .*"]),
    (r"^(cluster_partition_handling)\..*", [r"\1 = pause_if_all_down", r"\1.pause_if_all_down.recover = ignore",
                                            r"\1.pause_if_all_down.nodes.1 = rabbit@localhost"]),
    (r"^cluster_formation\.node_type$", ["cluster_formation.peer_discovery_backend = classic_config"]),
]

# The terms of these lines cannot be compared with them: RabbitMQ's translation drops or swaps something, or it says the
# same in other words.
ODD_TRANSLATIONS = "|".join([
    r"^erlang\.K", r"^default_permissions\.(read|write)", r"^log\.(exchange|syslog)\.formatter\.time_format",
    r"ssl_opts\.key\.", r"crl_sources", r"sample_retention", r"(sni|ssl\.listener) = none",
    r"(interceptors|oauth_).* = false", r"^trust_store\.ssl_options\.key\.",
    r"^default_user_tags", r"verbosity_map", r"\.listener = 127", r"scope_aliases\.\$index", r"\.signing_keys\."])
# An empty value of these keys is refused, because their defaults would let more clients in.
NEVER_EMPTY = (r"^auth_|^anonymous|default_(user|pass)|vhost|ssl|tls|^credential_|^trust_store|definitions|"
               r"^cluster_formation\.\w+\.(cluster_name|svc|key_prefix)$|"
               r"time_format|\.scheme$|predeclared|absolute|override_value|max_throughput")  # RabbitMQ cannot use them.
# RabbitMQ cannot listen on a negative port.
NEVER_NEGATIVE = r"listeners\.|^(management|prometheus|web_).*\.port$"
# Only guest and none are taken: an anonymous client here is a user with a password.
ODD_VALUES = r"^amqp1_0\.default_user"
# These defaults belong to example plugins.
ODD_DEFAULTS = r"_examples,"


def first_match(table, name):
    """The match and the entry of the first pattern that is found in the name, or two times None."""
    return next(((match, entry) for pattern, entry in table if (match := re.search(pattern, name))), (None, None))


def name_of(key):
    return first_match(PARTS, key)[1] or re.sub(r"\$\w+", "1", key)


def values_of(name, types):
    """Each word that the key's type allows, and one sample of any other type. The first one uses the key's feature."""
    words = [word.strip("'") for listed in re.findall(r"\{(?:enum,\[|atom,)(.*?)\]?\}", types)
             for word in listed.split(",")]
    words = [word for word in words if word[0].isalpha()]  # Levels such as "<warning" stop RabbitMQ's own start.
    words.sort(key=lambda word: word in ("false", "none", "off"))
    if not re.sub(r"\{(enum|atom),.*?\}|[][,]", "", types):
        return words
    sample = first_match(VALUES, name)[1] or next((v for kind, v in VALUES_OF_TYPES if kind in types), "sample")
    return [sample, *words]


def lines_of(name, value, directory):
    """The key's own line is the last one."""
    match, companions = first_match(COMPANIONS, name)
    lines = [match.expand(line) for line in companions or []]
    lines = [line for line in lines if not line.startswith(name + " =")] + [f"{name} = {value}"]
    return [line.replace("{dir}", str(directory)) for line in lines]
