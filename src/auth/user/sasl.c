/* SPDX-License-Identifier: Apache-2.0 */
/* Reading SASL responses. */
#include "auth/user/sasl.h"

#include "base/err.h"
#include "base/text.h"
#include "core/table.h"

#include <stdio.h>

static const char *const names[] = {
    [SASL_PLAIN] = "PLAIN",         [SASL_AMQPLAIN] = "AMQPLAIN",      [SASL_EXTERNAL] = "EXTERNAL",
    [SASL_ANONYMOUS] = "ANONYMOUS", [SASL_CR_DEMO] = "RABBIT-CR-DEMO",
};

bool sasl_is_offered(const struct sasl_settings *settings, enum sasl_mechanism mechanism)
{
    uint32_t offered =
        settings->offered ? settings->offered : 1U << SASL_PLAIN | 1U << SASL_AMQPLAIN;
    return (offered & (1U << mechanism)) != 0;
}

struct str sasl_offer(const struct sasl_settings *settings, bool has_tls, char text[SASL_OFFER_MAX])
{
    size_t len = 0;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (sasl_is_offered(settings, (enum sasl_mechanism)i) && (has_tls || i != SASL_EXTERNAL))
            len += (size_t)snprintf(text + len, SASL_OFFER_MAX - len, "%s%s", len ? " " : "",
                                    names[i]);
    return str_of(text, len);
}

enum sasl_mechanism sasl_mechanism_find(struct str name)
{
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (str_equals(name, str_from_c(names[i])))
            return (enum sasl_mechanism)i;
    return SASL_UNKNOWN;
}

const char *sasl_mechanism_name(enum sasl_mechanism mechanism)
{
    return names[mechanism];
}

static int plain(struct str response, struct str *name, struct str *password)
{
    const char *end = response.data + response.len;
    const char *first = response.len ? memchr(response.data, '\0', response.len) : NULL;
    const char *second =
        first && first + 1 < end ? memchr(first + 1, '\0', (size_t)(end - first - 1)) : NULL;

    if (!second)
        return ERR_CORRUPT;
    *name = str_of(first + 1, (size_t)(second - first - 1));
    *password = str_of(second + 1, (size_t)(end - second - 1));
    return memchr(password->data, '\0', password->len) ? ERR_CORRUPT : 0;
}

static int amqplain(struct str response, struct str *name, struct str *password)
{
    if (table_validate(response) != 0 || !table_find_longstr(response, STR("LOGIN"), name) ||
        !table_find_longstr(response, STR("PASSWORD"), password))
        return ERR_CORRUPT;
    return 0;
}

int sasl_credentials(const struct sasl_settings *settings, enum sasl_mechanism mechanism,
                     struct str response, struct str *name, struct str *password)
{
    if (mechanism == SASL_ANONYMOUS) { /* the response may say who it is; nobody can check that */
        *name = settings->anonymous_user;
        *password = settings->anonymous_password;
        return 0;
    }
    if (mechanism == SASL_CR_DEMO) {
        *password = response;
        return text_skip(password, STR("My password is ")) ? 0 : ERR_CORRUPT;
    }
    return mechanism == SASL_PLAIN ? plain(response, name, password)
                                   : amqplain(response, name, password);
}
