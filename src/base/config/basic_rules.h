/* SPDX-License-Identifier: Apache-2.0 */
/* What the value of a key may be: the rules that keys of all layers use. */
#ifndef TOKKI_BASE_BASIC_RULES_H
#define TOKKI_BASE_BASIC_RULES_H

#include <stddef.h>

struct value_rule {
    const char *expected; /* It follows "must be" in an error. */
    bool (*is_good)(const char *text);
};

/* NULL ends `words`. */
bool value_is_one_of(const char *text, const char *const *words);

#define WORDS_CHECK(function, ...)                                                                 \
    static bool function(const char *value)                                                        \
    {                                                                                              \
        static const char *const words[] = {__VA_ARGS__, NULL};                                    \
        return value_is_one_of(value, words);                                                      \
    }
/* These define rule_NAME, which takes the given words. */
#define WORDS_RULE(name, text, ...)                                                                \
    WORDS_CHECK(is_##name, __VA_ARGS__) const struct value_rule rule_##name = {text, is_##name}
#define STATIC_WORDS_RULE(name, text, ...)                                                         \
    WORDS_CHECK(is_##name, __VA_ARGS__)                                                            \
    static const struct value_rule rule_##name = {text, is_##name}

extern const struct value_rule rule_any, rule_text, rule_flag, rule_count;
/* These are for the options of TLS. */
extern const struct value_rule rule_nothing, rule_verify, rule_tls_version, rule_crl_check,
    rule_crl_source;

#endif
