/* SPDX-License-Identifier: Apache-2.0 */
/* Texts, flags, numbers, and the words that the options of TLS take. */
#include "base/config/basic_rules.h"

#include <string.h>

bool value_is_one_of(const char *text, const char *const *words)
{
    while (*words && strcmp(*words, text) != 0)
        words++;
    return *words != NULL;
}

WORDS_RULE(flag, "true or false", "true", "false", "on", "off");
WORDS_RULE(nothing, "none, or be followed by options", "none", "[]");
WORDS_RULE(verify, "verify_peer or verify_none", "verify_peer", "verify_none");
WORDS_RULE(tls_version, "tlsv1.3, tlsv1.2, tlsv1.1 or tlsv1", "tlsv1.3", "tlsv1.2", "tlsv1.1",
           "tlsv1", "sslv3" /* which is never offered; tls_options.c demands another one */);
WORDS_RULE(crl_check, "true, false, peer or best_effort", "true", "false", "peer", "best_effort");
WORDS_RULE(crl_source, "dir or http", "dir", "http");

static bool is_count(const char *text)
{
    size_t len = strspn(text, "0123456789");
    return len > 0 && len <= 15 && text[len] == '\0';
}
const struct value_rule rule_count = {"a number", is_count};

static bool is_text(const char *text)
{
    return text[0] != '\0';
}
const struct value_rule rule_text = {"a text", is_text};

static bool is_any(const char *text)
{
    (void)text;
    return true;
}
const struct value_rule rule_any = {"a text", is_any};
