/* SPDX-License-Identifier: Apache-2.0 */
/* People write -1 or 0 to mean "no limit", and templates leave values empty. The key's default is the nearest meaning. */
#include "server/config/odd_values.h"

#include "base/text.h"

#include <fnmatch.h>

static bool matches(const char *pattern, const struct setting_key *key)
{
    return fnmatch(pattern, key->name, FNM_EXTMATCH) == 0;
}

static bool takes_number(const struct setting_key *key)
{
    return key->type == SETTING_NUMBER || key->type == SETTING_NUMBER32 ||
           key->type == SETTING_BYTES32 || key->type == SETTING_LIMIT ||
           key->type == SETTING_SIZE || key->rule == &rule_count;
}

static bool is_word_of(const struct setting_key *key, const char *text)
{
    for (const struct value_word *one = key->words; one && one->word; one++)
        if (strcmp(one->word, text) == 0)
            return true;
    return false;
}

/* RabbitMQ cannot listen on a negative port either. */
static bool is_too_low(const struct setting_key *key, struct str value)
{
    uint64_t number;

    if (!takes_number(key) || is_word_of(key, value.data))
        return false;
    if (text_skip(&value, STR("-")))
        return text_to_number(value, UINT64_MAX, &number) &&
               !matches("@(management|prometheus|web_*)*.port", key);
    return key->least > 0 && str_equals(value, STR("0"));
}

static bool needs_text(const struct setting_key *key)
{
    return key->rule ? key->rule == &rule_text
                     : key->type == SETTING_TEXT || key->type == SETTING_STR;
}

/* The default of such a key could let more clients in, or put them elsewhere, than an empty value does in RabbitMQ. */
static bool guards_access(const struct setting_key *key)
{
    return matches("@(auth_*|anonymous_*|*default_@(user|pass)*|*vhost*|*ssl*|*tls*|*.ip|"
                   "*.interface|config_entry_*|credential_*|trust_store.*|*definitions*|"
                   "cluster_formation.peer_discovery_backend|"
                   "cluster_formation.*.@(cluster_name|key_prefix|svc))",
                   key) &&
           !matches("*.@(sni|advertised_tls_host)", key);
}

bool odd_value_is_ignored(const struct config_item *item, const struct setting_key *key)
{
    /* Our own keys and options owe RabbitMQ nothing. */
    if (key->effect != KEY_WORKS || matches("@(tokkimq.*|undo_window)", key) ||
        (!item->is_of_conf && !item->is_term))
        return false;
    if (item->value.len == 0)
        return needs_text(key) && !guards_access(key);
    /* Who writes -1 there may mean that no login is to be remembered. */
    return is_too_low(key, item->value) && !matches("auth_cache.*", key);
}
