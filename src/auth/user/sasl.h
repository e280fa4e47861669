/* SPDX-License-Identifier: Apache-2.0 */
/* SASL mechanisms: PLAIN and AMQPLAIN, with name and password in it, EXTERNAL, whose name is that of
 * the client's certificate, ANONYMOUS, and RABBIT-CR-DEMO, which asks for the password with a challenge. */
#ifndef TOKKI_AUTH_SASL_H
#define TOKKI_AUTH_SASL_H

#include "base/str.h"
#include "io/tls.h"

enum sasl_mechanism {
    SASL_PLAIN,
    SASL_AMQPLAIN,
    SASL_EXTERNAL,
    SASL_ANONYMOUS,
    SASL_CR_DEMO,
    SASL_UNKNOWN
};

/* The first response of SASL_CR_DEMO is the user's name. The connection keeps it, and answers with this. */
#define SASL_PASSWORD_CHALLENGE STR("Please tell me your password")

/* Owner: node_settings. */
struct sasl_settings {
    uint32_t offered; /* bit i: mechanism i; 0: PLAIN and AMQPLAIN, RabbitMQ's default */
    /* Who has no name logs in as this user. */
    struct str anonymous_user;
    struct str anonymous_password;
    /* Where the name of a user stands in his certificate. */
    enum tls_name_source name_source;
    uint32_t name_index;
};

/* What clients are offered: names with spaces between, in RabbitMQ's order. EXTERNAL only over TLS. */
#define SASL_OFFER_MAX 56U
struct str sasl_offer(const struct sasl_settings *settings, bool has_tls,
                      char text[SASL_OFFER_MAX]);

enum sasl_mechanism sasl_mechanism_find(struct str name);
const char *sasl_mechanism_name(enum sasl_mechanism mechanism);
bool sasl_is_offered(const struct sasl_settings *settings, enum sasl_mechanism mechanism);

/* Take the credentials (borrowed) out of a response, or for ANONYMOUS out of the settings; not for EXTERNAL. ERR_CORRUPT: malformed.
 * PLAIN: RFC 4616, the authorization identity is ignored. AMQPLAIN: a field table without its length,
 * keys LOGIN and PASSWORD. SASL_CR_DEMO: this is the second response, and `name` is left as it is. */
MUST_CHECK int sasl_credentials(const struct sasl_settings *settings, enum sasl_mechanism mechanism,
                                struct str response, struct str *name, struct str *password);

#endif
