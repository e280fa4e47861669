/* SPDX-License-Identifier: Apache-2.0 */
/* A setting with a field is written from that field, so its default shows. All others are rebuilt from their items. */
#include "server/config/settings_terms.h"

#include "base/text.h"
#include "base/url_secrets.h"
#include "server/config/settings_list.h"
#include "server/settings/settings_keys.h"

#include <fnmatch.h>
#include <stdio.h>

#define NO_TERM str_of(NULL, 0)

/* These settings have no field that would hold their default. */
static const struct {
    const char *path;
    const char *term;
} defaults[] = {
    {"rabbit.auth_backends", "[rabbit_auth_backend_internal]"},
    {"rabbit.auth_mechanisms", "['PLAIN','AMQPLAIN','ANONYMOUS']"},
    {"rabbit.cluster_partition_handling", "ignore"},
    {"rabbit.collect_statistics_interval", "5000"},
    {"rabbit.default_user_tags", "[administrator]"},
    {"rabbit.password_hashing_module", "rabbit_password_hashing_sha256"},
    {"rabbit.ssl_options", "[]"},
    {"rabbit.vm_memory_calculation_strategy", "rss"},
};

/* ---- names ---- */

/* Returns what the keys below a path begin with in rabbitmq.conf, with the dot. */
static struct str family_of(struct str path, struct arena *arena)
{
    char text[SETTING_NAME_MAX];
    struct str member = arena_print(arena, "%.*s.$", STR_ARG(path));
    struct str name = setting_name(member, text);

    /* Many unrelated terms share the row "erlang.$". */
    if (name.data[name.len - 1] != '$' || str_equals(name, STR("erlang.$")))
        name = member;
    return arena_copy(arena, str_of(name.data, name.len - 1));
}

/* Returns the item's name in rabbitmq.conf, unless that name loses a part of the item's own. */
static struct str full_name(struct str key, struct arena *arena)
{
    char text[SETTING_NAME_MAX];
    struct str name = setting_name(key, text);

    return arena_copy(arena, memchr(name.data, '$', name.len) ? key : name);
}

bool settings_path_covers(struct str path, const struct config_item *item)
{
    struct arena arena = {0};
    struct str name = full_name(item->key, &arena);
    bool covers = str_equals(name, full_name(path, &arena)) ||
                  str_starts_with(name, family_of(path, &arena)) ||
                  str_starts_with(item->key, arena_print(&arena, "%.*s.", STR_ARG(path)));

    arena_fini(&arena);
    return covers;
}

/* ---- single values ---- */

static bool matches(const char *pattern, const char *text)
{
    return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

static struct str append(struct arena *arena, struct str members, struct str member)
{
    return arena_print(arena, "%.*s%s%.*s", STR_ARG(members), members.len > 0 ? "," : "",
                       STR_ARG(member));
}

static bool is_made_of(const char *characters, const char *text)
{
    return text[0] != '\0' && text[strspn(text, characters)] == '\0';
}

static bool is_bare_atom(const char *text)
{
    return text[0] >= 'a' && is_made_of("abcdefghijklmnopqrstuvwxyz0123456789_@", text);
}

static struct str atom_of(struct arena *arena, struct str text)
{
    text = arena_copy(arena, text);
    return is_bare_atom(text.data) ? text : config_quote(arena, text, '\'');
}

/* rabbitmq.conf has no types, so the key's name and the look of the value decide. */
static struct str term_of_text(struct arena *arena, const char *name, const char *value)
{
    struct str text = arena_copy(arena, str_from_c(value));
    bool is_number = is_made_of("0123456789.", value) && strchr(value, '.') == strrchr(value, '.');

    if (matches("?(*.)@(default_@(user|pass|vhost|permissions.*)|cluster_name|vhost|exchange|"
                "anonymous_login_*|resource_server_id)",
                name))
        return arena_print(arena, "<<%.*s>>", STR_ARG(config_quote(arena, text, '"')));
    if (matches("auth_backends.*", name) && is_bare_atom(value) && !strchr(value, '_'))
        return arena_print(arena, "rabbit_auth_backend_%s", value);
    if (matches("@(auth_mechanisms|*.versions|*.nodes).*", name))
        return atom_of(arena, text);
    return is_number || is_bare_atom(value) || strcmp(value, "[]") == 0
               ? text
               : config_quote(arena, text, '"');
}

static struct str term_of_item(struct arena *arena, const struct config_item *item)
{
    struct setting_row row;

    (void)snprintf(row.value, sizeof row.value, "%s",
                   setting_is_secret(item) ? "(hidden)" : item->value.data);
    url_secrets_hide_in(row.value, sizeof row.value);
    return term_of_text(arena, full_name(item->key, arena).data, row.value);
}

/* ---- fields ---- */

static struct str term_of_listeners(struct arena *arena, const struct listener_list *list)
{
    struct str members = STR("");

    for (const struct listener_setting *one = list->all; one < list->all + list->count; one++)
        members = append(arena, members,
                         one->address ? arena_print(arena, "{\"%s\",%u}", one->address, one->port)
                                      : arena_print(arena, "%u", one->port));
    return arena_print(arena, "[%.*s]", STR_ARG(members));
}

static struct str term_of_watermark(struct arena *arena, const struct settings *settings)
{
    const struct limits *limits = &settings->limits;

    if (setting_item_find(&settings->items, STR("vm_memory_high_watermark.absolute")))
        return arena_print(arena, "{absolute,%llu}", (unsigned long long)limits->memory_bytes);
    return arena_print(arena, "%.4g",
                       (double)limits->memory_bytes / (double)limits->memory_total_bytes);
}

static struct str term_of_field(struct arena *arena, const struct settings *settings,
                                const struct setting_key *key)
{
    struct setting_row row;
    uint64_t number;

    settings_list_value(settings, key, &row);
    if (strcmp(row.value, "(hidden)") == 0)
        return term_of_text(arena, key->name, row.value);
    if (key->type == SETTING_LISTENER)
        return term_of_listeners(arena, setting_field(settings, key));
    if (key->type == SETTING_PART)
        return term_of_watermark(arena, settings);
    if (text_to_number(str_from_c(row.value), UINT64_MAX, &number))
        for (const struct value_word *one = key->words; one && one->word; one++)
            if (one->number == number && is_bare_atom(one->word))
                return str_from_c(one->word);
    return row.value[0] ? term_of_text(arena, key->name, row.value) : NO_TERM;
}

/* ---- families of keys ---- */

/* The names of all items, in their order, as full_name gives them. */
struct named_items {
    const struct config_items *items;
    struct str *names;
    struct arena *arena;
};

/* Returns the part of an item's name that follows `family`; it is empty for an item of another family. */
static struct str part_below(struct str name, struct str family)
{
    return text_skip(&name, family) ? config_key_cut(&name) : STR("");
}

static bool is_first_with_part(const struct named_items *all, size_t index, struct str family)
{
    struct str part = part_below(all->names[index], family);

    for (size_t i = 0; i < index && part.len > 0; i++)
        if (str_equals(part_below(all->names[i], family), part))
            return false;
    return part.len > 0;
}

/* A numbered key is a member of a list, and any other is a pair. */
static struct str term_of_items(const struct named_items *all, struct str name, struct str family)
{
    struct arena *arena = all->arena;
    struct str members = STR("");
    struct str own = NO_TERM;

    for (size_t i = 0; i < all->items->count; i++) {
        struct str part = part_below(all->names[i], family);
        struct str below;
        struct str term;
        uint64_t number;
        if (str_equals(all->names[i], name))
            own = term_of_item(arena, &all->items->all[i]);
        if (!is_first_with_part(all, i, family))
            continue;
        below = arena_print(arena, "%.*s%.*s.", STR_ARG(family), STR_ARG(part));
        term = term_of_items(all, str_of(below.data, below.len - 1), below);
        if (!text_to_number(part, UINT64_MAX, &number))
            term = arena_print(arena, "{%.*s,%.*s}", STR_ARG(atom_of(arena, part)), STR_ARG(term));
        members = append(arena, members, term);
    }
    return members.len > 0 ? arena_print(arena, "[%.*s]", STR_ARG(members)) : own;
}

static struct str term_of_path(const struct settings *settings, const struct named_items *all,
                               struct str path)
{
    const struct setting_key *key = setting_key_find(path);
    struct str term;

    if (key && key->effect == KEY_WORKS && !setting_key_is_item(key))
        return term_of_field(all->arena, settings, key);
    term = term_of_items(all, full_name(path, all->arena), family_of(path, all->arena));
    for (size_t i = 0; i < ARRAY_LEN(defaults) && !term.data; i++)
        if (str_equals(path, str_from_c(defaults[i].path)))
            term = str_from_c(defaults[i].term);
    return term;
}

/* ---- whole applications ---- */

/* Returns the name that a key has among the settings of an application, or an empty text. */
static struct str name_in(struct str application, const struct setting_key *key)
{
    struct str name = str_from_c(key->term ? key->term : key->name);
    bool is_of_plugin = !key->term && text_skip(&application, STR("rabbitmq_"));

    if (key->term || is_of_plugin) {
        if (!str_equals(config_key_cut(&name), application))
            return STR("");
    } else if (!str_equals(application, STR("rabbit"))) {
        return STR("");
    }
    /* The node's loopback users can differ from the configured ones, so the tools ask for them separately. */
    return name.len == 0 || strpbrk(name.data, ".$*") || key->type == SETTING_LOOPBACK ? STR("")
                                                                                       : name;
}

static struct str term_of_application(const struct settings *settings,
                                      const struct named_items *all, struct str application)
{
    struct arena *arena = all->arena;
    struct str members = STR("");
    struct key_walk walk = {0};

    for (const struct setting_key *key; (key = setting_key_next(&walk));) {
        struct str name = name_in(application, key);
        struct str term;
        if (name.len == 0)
            continue;
        term = term_of_path(settings, all,
                            arena_print(arena, "%.*s.%.*s", STR_ARG(application), STR_ARG(name)));
        if (term.data) /* Scripts grep for one setting, so each has a line. */
            members = append(arena, members,
                             arena_print(arena, "%s{%.*s,%.*s}", members.len > 0 ? "\n " : "",
                                         STR_ARG(name), STR_ARG(term)));
    }
    return arena_print(arena, "[%.*s]", STR_ARG(members));
}

struct str settings_term(const struct settings *settings, struct str path, struct arena *arena)
{
    const struct config_items *items = &settings->items;
    const struct named_items all = {
        items, arena_take(arena, (items->count + 1) * sizeof(struct str)), arena};

    for (size_t i = 0; i < items->count; i++)
        all.names[i] = full_name(items->all[i].key, arena);
    return memchr(path.data, '.', path.len) ? term_of_path(settings, &all, path)
                                            : term_of_application(settings, &all, path);
}
