/* SPDX-License-Identifier: Apache-2.0 */
/* Lists of settings, as "NAME.1 = x" or "NAME.x = true". */
#include "server/settings/user_settings.h"

#include "auth/user/sasl.h"
#include "base/err.h"
#include "base/text.h"
#include "core/table.h"

#include <ctype.h>
#include <stdlib.h>

const struct config_item *settings_list_next(const struct settings *settings, struct str begin,
                                             size_t *i, struct str *part)
{
    char text[SETTING_NAME_MAX];

    while (*i < settings->items.count) {
        const struct config_item *item = &settings->items.all[(*i)++];
        struct str name = setting_name(item->key, text);
        if (!str_starts_with(name, begin) ||
            (name.len > begin.len && name.data[begin.len] != '.') ||
            setting_missing_feature(item) || config_items_find(&settings->items, item->key) != item)
            continue;
        /* The last part of the key itself: `text` does not last. */
        part->len = name.len > begin.len ? name.len - begin.len - 1 : 0;
        part->data = item->key.data + item->key.len - part->len;
        return item;
    }
    return NULL;
}

/* ---- tags of the first user ---- */

static bool is_number(struct str text)
{
    return text.len > 0 && isdigit((unsigned char)text.data[0]);
}

/* "default_user_tags.monitoring = true", or from a list of terms "default_user_tags.1 = monitoring". */
static int take_tags(struct settings *settings, struct lines *errors)
{
    const size_t cap = 2000;
    struct writer w = writer_of(arena_take(&settings->items.arena, cap), cap);
    const struct config_item *item;
    bool is_set = false;
    struct str part;
    size_t i = 0;

    while ((item = settings_list_next(settings, STR("default_user_tags"), &i, &part))) {
        bool is_true = str_equals(item->value, STR("true"));
        is_set = true;
        if (is_true || is_number(part))
            array_put_longstr(&w, is_true ? config_key_name(&settings->items.arena, part)
                                          : item->value);
        else if (part.len > 0 && !str_equals(item->value, STR("false"))) {
            config_complain(errors, item->file, item->line,
                            "'%.*s' must be true or false, not '%.*s'", STR_ARG(item->key),
                            STR_ARG(item->value));
            return ERR_USAGE;
        }
        if (w.failed) {
            config_complain(errors, item->file, item->line,
                            "the tags in 'default_user_tags' take more than %zu bytes", cap);
            return ERR_USAGE;
        }
    }
    if (is_set)
        settings->node.defaults.tags = str_of(w.start, writer_len(&w));
    return 0;
}

struct str tags_of_text(struct str text, struct arena *arena)
{
    size_t cap = text.len + 5 * (text.len + 1);
    struct writer w = writer_of(arena_take(arena, cap), cap);

    while (text.len > 0) {
        size_t len = 0;
        while (len < text.len && !strchr(", ", text.data[len]))
            len++;
        if (len > 0)
            array_put_longstr(&w, str_of(text.data, len));
        len += len < text.len;
        text = str_of(text.data + len, text.len - len);
    }
    return str_of(w.start, writer_len(&w));
}

/* ---- mechanisms ---- */

static void take_mechanisms(struct settings *settings)
{
    const struct config_item *item;
    struct str part;
    size_t i = 0;

    while ((item = settings_list_next(settings, STR("auth_mechanisms"), &i, &part)))
        settings->mechanisms |= 1U << sasl_mechanism_find(item->value);
}

/* ---- passwords ---- */

static int take_rules(struct settings *settings, struct lines *errors)
{
    struct password_rules *rules = &settings->node.passwords;
    const struct config_item *item;
    struct str part;
    size_t i = 0;

    while ((item = settings_list_next(settings, STR("password_hashing_module"), &i, &part)))
        (void)password_hashing_find(item->value, &rules->hashing);
    i = 0;
    while ((item = settings_list_next(settings, STR("credential_validator.validation_backend"), &i,
                                      &part))) {
        rules->check = strstr(item->value.data, "length")   ? PASSWORD_OF_LENGTH
                       : strstr(item->value.data, "regexp") ? PASSWORD_OF_PATTERN
                                                            : PASSWORD_ANY;
        if (rules->check != PASSWORD_OF_PATTERN || rules->pattern)
            continue;
        config_complain(errors, item->file, item->line,
                        "'%.*s' needs a regular expression in 'credential_validator.regexp'",
                        STR_ARG(item->value));
        return ERR_USAGE;
    }
    return 0;
}

/* ---- pages that may use the HTTP API ---- */

static int take_origins(struct settings *settings, struct lines *errors)
{
    struct http_policy *policy = &settings->http_policy;
    const struct config_item *item;
    struct str part;
    size_t i = 0;

    while ((item = settings_list_next(settings, STR("management.cors.allow_origins"), &i, &part))) {
        if (policy->origin_count == HTTP_ORIGINS_MAX) {
            config_complain(errors, item->file, item->line, "at most %u origins are allowed",
                            HTTP_ORIGINS_MAX);
            return ERR_USAGE;
        }
        policy->origins[policy->origin_count++] = item->value;
    }
    return 0;
}

/* ---- load balancers ---- */

static void take_balancers(struct settings *settings)
{
    size_t cap = settings->items.count;
    struct address_range *ranges = arena_take(&settings->items.arena, (cap + 1) * sizeof *ranges);
    const struct config_item *item;
    struct str part;
    size_t i = 0;

    settings->proxy.balancers = ranges;
    while ((item = settings_list_next(settings, STR("tokkimq.proxy_protocol_from"), &i, &part)))
        if (address_range_parse(item->value, &ranges[settings->proxy.balancer_count]) == 0)
            settings->proxy.balancer_count++;
}

/* ---- who says who users are ---- */

/* "http", also for "rabbit_auth_backend_http". */
static const char *backend_name(struct str text)
{
    struct str begin = STR("rabbit_auth_backend_");

    if (str_equals(text, STR("oauth")))
        return "oauth2";
    return text.data + (str_starts_with(text, begin) ? begin.len : 0);
}

/* The rules of one key, while they are read. */
struct rule_list {
    struct auth_rule_setting *rules;
    uint32_t rule_count;
};

/* The rule that `part` belongs to: "1", "1.authn" and "1.authz" are one. */
static struct auth_rule_setting *rule_of(struct rule_list *backends, struct str part,
                                         struct str numbers[AUTH_RULES_MAX])
{
    const char *dot = memchr(part.data, '.', part.len);
    struct str number = str_of(part.data, dot ? (size_t)(dot - part.data) : part.len);
    uint32_t i = 0;

    while (i < backends->rule_count && !str_equals(numbers[i], number))
        i++;
    if (i == AUTH_RULES_MAX)
        return NULL;
    if (i == backends->rule_count) {
        numbers[i] = number;
        backends->rules[backends->rule_count++] = (struct auth_rule_setting){0};
    }
    return &backends->rules[i];
}

/* `way` is what follows the rule: "authn", "authz" or nothing for both; a name in front of the value, as terms have it, is
 * the first. */
static void set_rule(struct auth_rule_setting *rule, struct str part, struct str value)
{
    const char *name = backend_name(value);

    if (str_starts_with(part, STR("rabbit_auth_backend_")))
        *rule = (struct auth_rule_setting){backend_name(part), name};
    else if (part.len >= 5 && memcmp(part.data + part.len - 5, "authn", 5) == 0)
        rule->authn = name;
    else if (part.len >= 5 && memcmp(part.data + part.len - 5, "authz", 5) == 0)
        rule->authz = name;
    else
        *rule = (struct auth_rule_setting){name, name};
}

/* Rules go by their numbers: files may have them in any order. */
static void sort_rules(struct rule_list *backends, struct str numbers[AUTH_RULES_MAX])
{
    for (uint32_t i = 1; i < backends->rule_count; i++)
        for (uint32_t j = i;
             j > 0 && is_number(numbers[j]) && is_number(numbers[j - 1]) &&
             strtoul(numbers[j].data, NULL, 10) < strtoul(numbers[j - 1].data, NULL, 10);
             j--) {
            struct auth_rule_setting rule = backends->rules[j];
            struct str number = numbers[j];
            backends->rules[j] = backends->rules[j - 1];
            backends->rules[j - 1] = rule;
            numbers[j] = numbers[j - 1];
            numbers[j - 1] = number;
        }
}

struct auth_pairs settings_list_pairs(struct settings *settings, struct str begin)
{
    size_t cap = settings->items.count;
    struct auth_pair *all = arena_take(&settings->items.arena, (cap + 1) * sizeof *all);
    const struct config_item *item;
    size_t count = 0;
    struct str part;
    size_t i = 0;

    while ((item = settings_list_next(settings, begin, &i, &part)))
        if (part.len > 0) /* else the value says that the list is empty */
            all[count++] = (struct auth_pair){part.data, item->value.data};
    return (struct auth_pairs){all, count};
}

static void take_ldap(struct settings *settings)
{
    struct ldap_backend_settings *ldap = &settings->backends.ldap;
    const char **optional[] = {&ldap->user_bind, &ldap->lookup_attribute, &ldap->lookup_base,
                               &ldap->groups_base};

    ldap->client.servers = settings_list_pairs(settings, STR("auth_ldap.servers"));
    for (size_t i = 0; i < ARRAY_LEN(optional); i++)
        if (str_equals(str_from_c(*optional[i]), STR("none")))
            *optional[i] = NULL;
    if (ldap->lookup.dn)
        ldap->lookup.kind = NULL;
    if (ldap->other.dn)
        ldap->other.kind = NULL;
}

/* Any other ending would pass for a whole rule, and so replace the backend that checks the password. */
static int check_way(const struct config_item *item, struct str way, struct lines *errors)
{
    if (item->is_term || way.len == 0 || str_has_word(STR("authn authz"), way))
        return 0;
    config_complain(errors, item->file, item->line,
                    "there is no setting '%s'; its last part can be 'authn' or 'authz'",
                    item->key.data);
    return ERR_USAGE;
}

static int take_rule_list(const struct settings *settings, struct str key, struct rule_list *list,
                          struct lines *errors)
{
    struct str numbers[AUTH_RULES_MAX];
    const struct config_item *item;
    struct str part;
    size_t i = 0;

    while ((item = settings_list_next(settings, key, &i, &part))) {
        struct auth_rule_setting *rule = rule_of(list, part, numbers);
        struct str way = part;
        (void)text_cut(&way, '.');
        if (check_way(item, way, errors) != 0)
            return ERR_USAGE;
        if (!rule) {
            config_complain(errors, item->file, item->line, "at most %u backends are allowed",
                            AUTH_RULES_MAX);
            return ERR_USAGE;
        }
        set_rule(rule, part, item->value);
    }
    sort_rules(list, numbers);
    return 0;
}

/* Returns the key without which the backend accepts nobody, if that key is missing; else NULL. */
static const char *missing_key(const struct settings *settings, const char *backend)
{
    struct str name = str_from_c(backend);
    struct str part;
    size_t i = 0;

    if (str_equals(name, STR("ldap")) && settings->backends.ldap.client.servers.count == 0)
        return "auth_ldap.servers.1";
    if (str_equals(name, STR("oauth2")) && !settings->oauth2.server.id &&
        !settings_list_next(settings, STR("auth_oauth2.resource_servers"), &i, &part))
        return "auth_oauth2.resource_server_id";
    return NULL;
}

/* RabbitMQ asks such a backend in vain, and goes on to the next rule. If no rule is left, all stay and the start fails,
 * because an empty list would stand for the internal backend. */
static void drop_idle_rules(struct settings *settings, struct rule_list *list)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < list->rule_count; i++) {
        const struct auth_rule_setting *rule = &list->rules[i];
        const char *key = missing_key(settings, rule->authn);
        if (!key)
            key = missing_key(settings, rule->authz);
        if (key)
            config_warn(&settings->items,
                        "an entry of auth_backends accepts nobody, because '%s' is not set", key);
        else
            list->rules[kept++] = *rule;
    }
    if (kept > 0)
        list->rule_count = kept;
}

static int take_backends(struct settings *settings, struct lines *errors)
{
    struct auth_settings *backends = &settings->backends;
    struct rule_list of_protocols = {backends->rules, 0};
    struct rule_list of_http = {backends->http_rules, 0};
    const struct config_item *item;
    struct str part;
    size_t i = 0;

    if (take_rule_list(settings, STR("auth_backends"), &of_protocols, errors) != 0 ||
        take_rule_list(settings, STR("http_dispatch.auth_backends"), &of_http, errors) != 0)
        return ERR_USAGE;
    drop_idle_rules(settings, &of_protocols);
    drop_idle_rules(settings, &of_http);
    backends->rule_count = of_protocols.rule_count;
    backends->http_rule_count = of_http.rule_count;
    while ((item = settings_list_next(settings, STR("auth_cache.cached_backend"), &i, &part))) {
        if (check_way(item, part, errors) != 0)
            return ERR_USAGE;
        set_rule(&backends->cached, part, item->value);
    }
    return 0;
}

int user_settings_take(struct settings *settings, struct lines *errors)
{
    int rc = take_tags(settings, errors);

    take_mechanisms(settings);
    take_balancers(settings);
    take_ldap(settings);
    if (take_origins(settings, errors) != 0 || take_backends(settings, errors) != 0)
        rc = ERR_USAGE;
    return take_rules(settings, errors) != 0 ? ERR_USAGE : rc;
}
