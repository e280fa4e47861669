/* SPDX-License-Identifier: Apache-2.0 */
/* The TLS options of a connection that the broker opens, as rows for a table of keys. */
#ifndef TOKKI_SERVER_CLIENT_TLS_KEYS_H
#define TOKKI_SERVER_CLIENT_TLS_KEYS_H

#include "proto/port_keys.h"
#include "server/settings/value_rules.h"

/* Each server that the broker connects to has these options. tls_options.c reads them.
 * Only servers use DH parameters. RabbitMQ drops "key.TYPE", and cannot use "psk_identity" without Erlang code. */
#define CLIENT_TLS(begin)                                                                          \
    ITEM(begin, rule_nothing), ITEM(begin ".cacertfile", rule_text),                               \
        ITEM(begin ".certfile", rule_text), ITEM(begin ".keyfile", rule_text),                     \
        ITEM(begin ".password", rule_any), ITEM(begin ".verify", rule_verify),                     \
        ITEM(begin ".versions.$", rule_any), ITEM(begin ".depth", rule_count),                     \
        ITEM(begin ".server_name_indication", rule_text), ITEM(begin ".sni", rule_text),           \
        TUNING(begin ".fail_if_no_peer_cert"),                                                     \
        WARNED(begin ".hostname_verification",                                                     \
               "the server's name is checked with its certificate, and wildcards match",           \
               .agrees = "wildcard"),                                                              \
        DER_OPTIONS(begin), REVOCATION_SOURCES(begin),                                             \
        TUNING(begin ".honor_*", .members = "cipher_order ecc_order"),                             \
        TUNING(begin ".client_renegotiation"), TUNING(begin ".secure_renegotiate"),                \
        TUNING(begin ".reuse_sessions"), ITEM(begin ".ciphers.$", rule_text),                      \
        ITEM(begin ".crl_check", rule_crl_check), ITEM(begin ".crl_file", rule_text),              \
        TUNING(begin ".reuse_session"), TUNING(begin ".dh"), TUNING(begin ".dhfile"),              \
        TUNING(begin ".psk_identity"),                                                             \
        TUNING(begin ".key.$",                                                                     \
               .members = "RSAPrivateKey DSAPrivateKey ECPrivateKey PrivateKeyInfo"),              \
        TUNING(begin ".log_*", .members = "alert level"),                                          \
        GUARD(begin ".*", "this option of TLS for clients")

#endif
