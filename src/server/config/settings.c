/* SPDX-License-Identifier: Apache-2.0 */
/* From "key = value" to fields, by the table of keys. */
#include "server/settings/settings.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/machine.h"
#include "base/size.h"
#include "base/text.h"
#include "broker/state/memory_use.h"
#include "links/run/static_shovels.h"
#include "server/config/odd_values.h"
#include "server/settings/cluster_settings.h"
#include "server/settings/http_listeners.h"
#include "server/settings/key_spelling.h"
#include "server/settings/oauth2_settings.h"
#include "server/settings/partition_rules.h"
#include "server/settings/server_properties.h"
#include "server/settings/settings_keys.h"
#include "server/settings/sign_on_settings.h"
#include "server/settings/statistics_settings.h"
#include "server/settings/tls_options.h"
#include "server/settings/user_settings.h"
#include "server/settings/vhost_defaults.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#define OTHER_BACKENDS                                                                             \
    "; Erlang plugins do not run here, so move its checks to a service for the backend http, "     \
    "or limit addresses with a user's source ranges"

/* ---- values ---- */

/* A number that does not fit into 64 bits counts as the largest that does. */
static bool read_number(const char *text, const struct setting_key *key, uint64_t *value)
{
    char *end;

    text += text[0] == '+';
    /* strtoull would also take blanks and a minus sign, and turn -1 into a large number. */
    if (text[0] < '0' || text[0] > '9')
        return false;
    *value = strtoull(text, &end, 10);
    return *end == '\0' || (key->type == SETTING_BYTES32 && binary_size_parse(text, value) == 0);
}

/* People write a huge time or limit to mean "none", and RabbitMQ takes it. Such a number counts as the key's maximum.
 * Ports, indexes and sizes of groups are not among these keys, and RabbitMQ itself refuses a larger max_message_size. */
static bool is_capped(const struct setting_key *key)
{
    return key->name && strcmp(key->name, "max_message_size") != 0 &&
           fnmatch("*@(heartbeat|timeout|_ttl|interval|_after|_max|max_|limit|prefetch|credits|"
                   "batch_size)*",
                   key->name, FNM_EXTMATCH) == 0 &&
           !strstr(key->name, "port");
}

static bool take_number(const char *text, const struct setting_key *key, uint64_t *value)
{
    if (!read_number(text, key, value))
        return false;
    if (*value > key->most && is_capped(key))
        *value = key->most;
    return *value >= key->least && *value <= key->most;
}

/* "undefined", say, where the key has such a word. */
static bool take_word(const char *text, const struct setting_key *key, uint64_t *value)
{
    for (const struct value_word *one = key->words; one && one->word; one++)
        if (strcmp(one->word, text) == 0) {
            *value = one->number;
            return true;
        }
    return false;
}

static bool take_bool(const char *text, bool *value)
{
    *value = strcmp(text, "true") == 0 || strcmp(text, "on") == 0;
    return *value || strcmp(text, "false") == 0 || strcmp(text, "off") == 0;
}

static bool add_word(const char **words, const char *word, struct arena *arena)
{
    *words = *words ? arena_print(arena, "%s %s", *words, word).data : word;
    return word[0] != '\0';
}

/* ---- listeners ---- */

/* Where an item comes from: a file, the environment ("$NAME") or the command line ("--name"). */
static char source_of(const struct config_item *item)
{
    return item->file[0] == '$' || item->file[0] == '-' ? item->file[0] : '/';
}

static bool is_erlang_term(const struct config_item *item)
{
    char text[SETTING_NAME_MAX];

    return !str_equals(setting_name(item->key, text), item->key);
}

/* The first listener of a source takes the place of those that came before: files of the default
 * one, the command line of all. A list in Erlang terms is a source of its own, as in RabbitMQ. */
static bool begins_source(const struct config_items *items, const struct config_item *item,
                          const struct setting_key *list)
{
    for (const struct config_item *before = item; before > items->all; before--) {
        const struct setting_key *key = setting_key_find(before[-1].key);
        if (key && key->type == SETTING_LISTENER && setting_keys_share_field(key, list))
            return source_of(&before[-1]) != source_of(item) ||
                   (is_erlang_term(item) && strcmp(before[-1].file, item->file) != 0);
    }
    return true;
}

static struct listener_setting *listener_slot(struct listener_list *list, struct str key)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (str_equals(list->all[i].key, key))
            return &list->all[i];
    return list->count < LISTENERS_MAX ? &list->all[list->count++] : NULL;
}

/* PORT, IP:PORT or [IPv6]:PORT; "none" (an empty list of terms) takes all away. */
static bool take_listener(struct listener_list *list, const struct config_item *item,
                          struct arena *arena)
{
    const struct setting_key range = {.least = 0, .most = UINT16_MAX};
    const char *text = item->value.data;
    const char *colon = strrchr(text, ':');
    struct listener_setting *listener;
    uint64_t port;

    if (strcmp(text, "none") == 0 || strcmp(text, "[]") == 0) {
        list->count = 0;
        return true;
    }
    if (!take_number(colon ? colon + 1 : text, &range, &port))
        return false;
    listener = listener_slot(list, item->key);
    if (!listener)
        return false;
    *listener = (struct listener_setting){.key = item->key, .port = (uint16_t)port};
    if (colon) {
        struct str address = str_of(text, (size_t)(colon - text));
        if (address.len > 2 && address.data[0] == '[')
            address = str_of(address.data + 1, address.len - 2);
        listener->address = arena_copy(arena, address).data;
    }
    return true;
}

/* ---- who may connect from this machine only ---- */

static bool set_loopback(struct settings *settings, struct str user, bool is_local)
{
    uint32_t i = 0;

    while (i < settings->loopback_user_count && !str_equals(settings->loopback_users[i], user))
        i++;
    if (is_local && i == LOOPBACK_USERS_MAX)
        return false;
    if (is_local && i == settings->loopback_user_count)
        settings->loopback_users[settings->loopback_user_count++] = user;
    else if (!is_local && i < settings->loopback_user_count)
        settings->loopback_users[i] = settings->loopback_users[--settings->loopback_user_count];
    return true;
}

/* "loopback_users.guest = false", "loopback_users = none", or from a list of terms "loopback_users.1 = guest": a list
 * takes the place of what was there. */
static bool take_loopback(struct settings *settings, const struct config_item *item)
{
    static const char begin[] = "loopback_users.";
    const char *part = strstr(item->key.data, begin);
    const char *text = item->value.data;
    bool is_none = strcmp(text, "none") == 0 || strcmp(text, "[]") == 0;
    bool is_local;

    if (part)
        part += sizeof begin - 1;
    if (is_none || (part && strcmp(part, "1") == 0))
        settings->loopback_user_count = 0;
    if (is_none || !part)
        return is_none;
    if (take_bool(text, &is_local))
        return set_loopback(settings, config_key_name(&settings->items.arena, str_from_c(part)),
                            is_local);
    return part[0] >= '0' && part[0] <= '9' && set_loopback(settings, item->value, true);
}

/* ---- shovels ---- */

static int take_static_shovels(struct settings *settings, struct lines *errors)
{
    const struct config_item *item =
        config_items_find(&settings->items, STR("rabbitmq_shovel.shovels"));
    struct refusal refusal;

    if (!item || static_shovels_read(&settings->items.arena, item->value,
                                     &settings->links.static_shovels, &refusal) == 0)
        return 0;
    config_complain(errors, item->file, item->line, "%s", refusal.text);
    return ERR_USAGE;
}

/* ---- definitions ---- */

static int take_definitions_source(struct settings *settings, struct lines *errors)
{
    if (!settings->downloads_definitions &&
        setting_item_find(&settings->items, STR("definitions.import_backend")))
        settings->definitions_url = NULL;
    if (!settings->downloads_definitions != !settings->definitions_url) {
        lines_add(
            errors,
            "'definitions.import_backend = https' and 'definitions.https.url' need each other");
        return ERR_USAGE;
    }
    if (settings->downloads_definitions)
        settings->definitions[1] = NULL;
    return 0;
}

/* ---- fields ---- */

static const char *choices_of(const struct setting_key *key, char *text, size_t cap)
{
    size_t len = 0;

    for (const struct value_word *one = key->words; one->word && len < cap; one++)
        len += (size_t)snprintf(text + len, cap - len, "%s%s", len ? " or " : "", one->word);
    return text;
}

/* What a value must be, as words behind "must be". */
static const char *expected(const struct setting_key *key, char *text, size_t cap)
{
    switch (key->type) {
    case SETTING_BOOL:
        return "true or false";
    case SETTING_ENUM:
        return choices_of(key, text, cap);
    case SETTING_LIMIT:
        snprintf(text, cap, "infinity, or a number of at least %llu",
                 (unsigned long long)key->least);
        return text;
    case SETTING_NUMBER:
    case SETTING_NUMBER32:
    case SETTING_BYTES32:
        snprintf(text, cap, "a number from %llu to %llu", (unsigned long long)key->least,
                 (unsigned long long)key->most);
        return text;
    case SETTING_SIZE:
        if (key->most <= 1ULL << 60)
            snprintf(text, cap, "a size from %lluMiB to %lluMiB",
                     (unsigned long long)key->least >> 20, (unsigned long long)key->most >> 20);
        else if (key->least > 0)
            snprintf(text, cap, "a size of at least %lluMiB", (unsigned long long)key->least >> 20);
        else
            return "a size, such as 512MiB or 2GB";
        return text;
    case SETTING_PART:
        return "a fraction of the memory, such as 0.4";
    case SETTING_LOG:
    case SETTING_ITEM:
        return key->rule->expected;
    case SETTING_LOOPBACK:
        return "true or false, or none for all users; sixteen at most";
    case SETTING_LISTENER:
        return "a port from 0 to 65535, or ADDRESS:PORT; eight at most";
    default:
        return key->rule ? key->rule->expected : "a text";
    }
}

/* "1" is all of the memory for our own keys and options, and one byte for RabbitMQ's keys. */
static bool take_size(const struct config_item *item, const struct setting_key *key,
                      uint64_t total_bytes, uint64_t *value)
{
    const char *text = item->value.data;
    bool is_one_byte =
        strcmp(text, "1") == 0 && strstr(key->name, ".absolute") && source_of(item) != '-';

    return ((!is_one_byte && memory_size_parse(text, total_bytes, value) == 0) ||
            size_parse(text, value) == 0) &&
           *value >= key->least && *value <= key->most;
}

/* Not above 1 for memory, but a disk may have several times as much free. */
static bool take_part(const char *text, uint64_t total_bytes, uint64_t *value)
{
    char *end;
    double part = strtod(text, &end);

    if (end == text || *end != '\0' || !(part >= 0 && part <= 1000))
        return false;
    *value = (uint64_t)(part * (double)total_bytes);
    return true;
}

static bool is_good_text(const struct setting_key *key, struct str value)
{
    return (key->rule ? key->rule->is_good(value.data) : value.data[0] != '\0') &&
           (key->most == 0 || value.len <= key->most);
}

static bool take_value(struct settings *settings, const struct setting_key *key,
                       const struct config_item *item, uint64_t total_bytes)
{
    void *field = setting_field(settings, key);
    const char *text = item->value.data;
    uint64_t number;

    switch (key->type) {
    case SETTING_TEXT:
        *(const char **)field = text;
        return is_good_text(key, item->value);
    case SETTING_STR:
        *(struct str *)field = str_from_c(text);
        return is_good_text(key, item->value);
    case SETTING_WORDS:
        return add_word(field, text, &settings->items.arena);
    case SETTING_BOOL:
        return take_bool(text, field);
    case SETTING_NUMBER:
        return take_word(text, key, field) || take_number(text, key, field);
    case SETTING_LIMIT:
        *(uint64_t *)field = NO_LIMIT;
        return strcmp(text, "infinity") == 0 || take_number(text, key, field);
    case SETTING_ENUM:
    case SETTING_NUMBER32:
    case SETTING_BYTES32:
        if (!take_word(text, key, &number) && !take_number(text, key, &number))
            return false;
        *(uint32_t *)field = (uint32_t)number;
        return true;
    case SETTING_SIZE:
        return take_word(text, key, field) || take_size(item, key, total_bytes, field);
    case SETTING_PART:
        return take_part(text, total_bytes, field);
    case SETTING_LOG:
    case SETTING_ITEM:
        return key->rule->is_good(text);
    case SETTING_LISTENER:
        return take_listener(field, item, &settings->items.arena);
    case SETTING_LOOPBACK:
        return take_loopback(settings, item);
    case SETTING_NONE:
        break;
    }
    return true;
}

/* ---- defaults ---- */

static void set_defaults_of_protocols(struct settings *settings)
{
    struct arena *arena = &settings->items.arena;
    size_t count = 0;

    while (protocol_modules[count])
        count++;
    settings->of_protocols = arena_take(arena, count * sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        const struct key_group *keys = &protocol_modules[i]->keys;
        settings->of_protocols[i] =
            memcpy(arena_take(arena, keys->bytes), keys->defaults, keys->bytes);
    }
}

static void set_defaults_of_rows(struct settings *settings, uint64_t total_bytes)
{
    struct key_walk walk = {0};

    for (const struct setting_key *key; (key = setting_key_next(&walk));)
        if (key->initial) {
            const struct config_item item = {.key = str_from_c(key->name),
                                             .value = str_from_c(key->initial)};
            bool is_good = take_value(settings, key, &item, total_bytes);
            BUG_ON(!is_good, "the key %s refuses its own default", key->name);
        }
}

/* Only the items stay. */
static void set_defaults(struct settings *settings, uint64_t total_bytes)
{
    struct config_items items = settings->items;

    *settings = (struct settings){
        .node = {.default_queue_type = STR("")},
        .cores = machine_cores(),
        .management = HTTP_SETTING_DEFAULT(15672, 15671),
        .metrics = HTTP_SETTING_DEFAULT(15692, 15691),
        .amqp = TCP_PORTS_DEFAULT(5672),
        .loopback_users = {STR("guest")},
        .loopback_user_count = 1,
        .backends = AUTH_SETTINGS_DEFAULT,
        .formation = formation_defaults,
        .limits = LIMITS_DEFAULT,
        .replicas = REPLICAS_SETTINGS_DEFAULT,
        .items = items,
    };
    settings->limits.queue_memory_bytes = QUEUE_MEMORY_DEFAULT_BYTES;
    set_defaults_of_protocols(settings);
    set_defaults_of_rows(settings, total_bytes);
}

bool setting_is_usable(const struct config_item *item)
{
    const struct setting_key *key = setting_key_find(item->key);
    struct settings scratch = {0};
    bool is_usable;

    set_defaults_of_protocols(&scratch);
    is_usable =
        key && !setting_missing_feature(item) && key_spelling_judge(item) != KEY_SPELLING_STOP &&
        (key->effect != KEY_WORKS || take_value(&scratch, key, item, machine_memory_bytes()));
    settings_fini(&scratch);
    return is_usable;
}

/* ---- all of it ---- */

/* Names a mistake that is hard to see in a key or a value, as the end of a complaint. */
static const char *hidden_mistake(struct str text)
{
    if (memmem(text.data, text.len, "\xc2\xa0", 2))
        return "; it has a no-break space, as text from a web page may";
    if (str_starts_with(text, STR("\"")))
        return "; double quotes are part of the text, so remove them";
    return "";
}

static int refuse_unknown(const struct config_item *item, struct lines *errors)
{
    struct spelling spelling;

    config_complain(errors, item->file, item->line, "there is no setting '%.*s'%s%s",
                    STR_ARG(item->key), hidden_mistake(item->key),
                    key_spelling_hint(item->key, &spelling));
    return ERR_USAGE;
}

static int refuse_later(const struct config_item *item, struct value_feature needs,
                        struct lines *errors)
{
    config_complain(
        errors, item->file, item->line, "'%.*s' needs %s, which this version does not have; %s",
        STR_ARG(item->key), needs.feature,
        needs.effect == KEY_GUARD
            ? "it may restrict access or turn on encryption, so --lenient does not pass over it"
            : "remove the line, or start with --lenient");
    return ERR_USAGE;
}

static int refuse_value(const struct config_item *item, const struct setting_key *key,
                        struct lines *errors)
{
    struct str shown = setting_is_secret(item) ? STR("(hidden)") : item->value;
    char text[160];

    config_complain(errors, item->file, item->line, "'%.*s' must be %s, not '%.*s'%s",
                    STR_ARG(item->key), expected(key, text, sizeof text), STR_ARG(shown),
                    key->rule == &rule_backend ? OTHER_BACKENDS : hidden_mistake(shown));
    return ERR_USAGE;
}

static void warn_of_cap(struct settings *settings, const struct config_item *item,
                        const struct setting_key *key)
{
    uint64_t number;

    if (key->most > 0 && key->type != SETTING_SIZE && read_number(item->value.data, key, &number) &&
        number > key->most && is_capped(key))
        config_warn(&settings->items, "%s: '%s' counts as %llu, the most that this version takes",
                    item->file, item->key.data, (unsigned long long)key->most);
}

static int take_item(struct settings *settings, const struct config_item *item,
                     uint64_t total_bytes, bool is_lenient, struct lines *errors)
{
    const struct setting_key *key = setting_key_find(item->key);
    struct value_feature needs = setting_needs(item);
    enum key_spelling verdict = key ? key_spelling_judge(item) : KEY_SPELLING_STOP;

    if (verdict == KEY_SPELLING_STOP)
        return refuse_unknown(item, errors);
    if (needs.feature && (!is_lenient || needs.effect == KEY_GUARD))
        return verdict == KEY_SPELLING_WARN && key_spelling_is_near_a_key(item->key)
                   ? refuse_unknown(item, errors)
                   : refuse_later(item, needs, errors);
    if (needs.feature || key->effect != KEY_WORKS)
        return 0;
    warn_of_cap(settings, item, key);
    if (key->type == SETTING_LISTENER && begins_source(&settings->items, item, key))
        *(struct listener_list *)setting_field(settings, key) =
            (struct listener_list){.is_configured = true};
    return take_value(settings, key, item, total_bytes) ? 0 : refuse_value(item, key, errors);
}

/* Relative limits depend on the override wherever it stands in the file. take_item refuses a bad value later. */
static uint64_t total_memory(const struct config_items *items, uint64_t machine_bytes)
{
    const struct config_item *item =
        setting_item_find(items, STR("total_memory_available_override_value"));
    uint64_t bytes;

    if (item && memory_size_parse(item->value.data, machine_bytes, &bytes) == 0 && bytes > 0)
        return bytes;
    return machine_bytes;
}

/* In a term, "undefined" says that a setting is not set, unless its key gives that word a meaning. So does an empty
 * list in the place of a family of keys. */
static bool says_nothing(const struct config_item *item)
{
    const struct setting_key *key = setting_key_find(item->key);
    uint64_t number;

    if (!key)
        return item->is_undefined || (item->is_term && str_equals(item->value, STR("[]")));
    return item->is_undefined && !key->initial && !take_word(item->value.data, key, &number);
}

static bool warn_if_odd(struct config_items *items, const struct config_item *item)
{
    const struct setting_key *key = setting_key_find(item->key);

    if (!key || !odd_value_is_ignored(item, key))
        return false;
    config_warn(items, "%s:%u: '%s' is ignored, because it cannot be %s", item->file, item->line,
                item->key.data,
                item->value.len == 0         ? "empty"
                : item->value.data[0] == '-' ? "negative"
                                             : "0");
    return true;
}

/* Only the schema of rabbitmq.conf refuses a larger max_message_size. As a term, RabbitMQ caps it. */
static void cap_message_size(struct config_items *items, struct config_item *item)
{
    const struct setting_key *key;
    uint64_t number;

    if (!str_equals(item->key, STR("rabbit.max_message_size")))
        return;
    key = setting_key_find(item->key);
    if (!read_number(item->value.data, key, &number) || number <= key->most)
        return;
    item->value = arena_print(&items->arena, "%llu", (unsigned long long)key->most);
    config_warn(items, "%s: '%s' counts as %s, the most that this version takes", item->file,
                item->key.data, item->value.data);
}

/* Erlang may know more terms than we do, so only one that looks like a mistyped restriction of access is refused. */
static bool is_ignored_term(const struct config_item *item)
{
    return setting_is_unknown_term(item) &&
           (setting_key_find(item->key) || !key_spelling_is_near_access(item->key));
}

/* Afterwards each item that is a term has a row or stops the start, so no later reader has to ask. */
static void drop_idle_terms(struct settings *settings)
{
    struct config_items *items = &settings->items;
    size_t kept = 0;

    settings->unknown_terms = arena_take(&items->arena, (items->count + 1) * sizeof *items->all);
    for (size_t i = 0; i < items->count; i++) {
        cap_message_size(items, &items->all[i]);
        if (says_nothing(&items->all[i]) || warn_if_odd(items, &items->all[i]))
            continue;
        if (is_ignored_term(&items->all[i]))
            settings->unknown_terms[settings->unknown_term_count++] = items->all[i];
        else
            items->all[kept++] = items->all[i];
    }
    items->count = kept;
}

/* A term names a queue type by its Erlang module. */
static void name_queue_type(struct str *type)
{
    if (str_has_word(STR("rabbit_classic_queue rabbit_quorum_queue rabbit_stream_queue"), *type))
        *type = str_from_c(strstr(type->data, "classic")  ? "classic"
                           : strstr(type->data, "quorum") ? "quorum"
                                                          : "stream");
}

static void follow_level(struct settings *settings)
{
    static const struct {
        const char *key;
        enum limit_of_level limit;
    } keys[] = {
        {"max_message_size", LIMIT_MESSAGE_SIZE},
        {"initial_frame_max", LIMIT_INITIAL_FRAME},
        {"vm_memory_high_watermark.relative", LIMIT_MEMORY},
        {"vm_memory_high_watermark.absolute", LIMIT_MEMORY},
    };
    unsigned unset = LIMIT_MESSAGE_SIZE | LIMIT_INITIAL_FRAME | LIMIT_MEMORY;

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        if (setting_item_find(&settings->items, str_from_c(keys[i].key)))
            unset &= ~(unsigned)keys[i].limit;
    settings->limits.follow_level = unset;
    limits_set_level(&settings->limits, settings->node.level);
}

int settings_take_items(struct settings *settings, uint64_t machine_bytes, bool is_lenient,
                        struct lines *errors)
{
    uint64_t total_bytes = total_memory(&settings->items, machine_bytes);
    int rc = 0;

    set_defaults(settings, total_bytes);
    drop_idle_terms(settings);
    for (size_t i = 0; i < settings->items.count; i++)
        if (take_item(settings, &settings->items.all[i], total_bytes, is_lenient, errors) != 0)
            rc = ERR_USAGE;
    settings->limits.memory_total_bytes = total_bytes;
    follow_level(settings);
    if (user_settings_take(settings, errors) != 0)
        rc = ERR_USAGE;
    if (tls_options_take(settings, errors) != 0)
        rc = ERR_USAGE;
    if (oauth2_settings_take(settings, errors) != 0)
        rc = ERR_USAGE;
    if (sign_on_settings_take(settings, is_lenient, errors) != 0)
        rc = ERR_USAGE;
    http_listeners_take(settings);
    statistics_settings_take(settings);
    if (partition_rules_check(&settings->items, errors) != 0)
        rc = ERR_USAGE;
    if (vhost_defaults_take(settings, errors) != 0)
        rc = ERR_USAGE;
    if (take_static_shovels(settings, errors) != 0)
        rc = ERR_USAGE;
    if (take_definitions_source(settings, errors) != 0)
        rc = ERR_USAGE;
    if (server_properties_take(settings, errors) != 0)
        rc = ERR_USAGE;
    if (cluster_settings_take(settings, errors) != 0)
        rc = ERR_USAGE;
    name_queue_type(&settings->node.default_queue_type);
    for (size_t i = 0; protocol_modules[i]; i++)
        if (protocol_modules[i]->complete)
            protocol_modules[i]->complete(settings->of_protocols[i]);
    settings->segment_bytes = settings->segment_bytes / 4096 * 4096;
    return rc;
}

/* All limits can change, and the log. */
bool setting_key_is_fixed(const struct setting_key *key)
{
    return key->effect == KEY_WORKS &&
           (key->group || key->field < offsetof(struct settings, limits)) &&
           key->type != SETTING_LOG;
}

static struct str value_in_effect(const struct settings *settings, struct str key)
{
    const struct config_item *item = config_items_find(&settings->items, key);
    return item ? item->value : STR("");
}

/* Adds those of `from` that differ in `to`; with `only_missing`, those that `to` does not have. */
static struct str add_changes(const struct settings *from, const struct settings *to,
                              bool only_missing, struct str names, struct arena *arena)
{
    for (size_t i = 0; i < from->items.count; i++) {
        const struct config_item *item = &from->items.all[i];
        if (!setting_key_is_fixed(setting_key_find(item->key)) ||
            item != config_items_find(&from->items, item->key) ||
            (only_missing && config_items_find(&to->items, item->key)) ||
            str_equals(item->value, value_in_effect(to, item->key)))
            continue;
        names = arena_print(arena, "%.*s%s%.*s", STR_ARG(names), names.len ? "," : "",
                            STR_ARG(item->key));
    }
    return names;
}

struct str settings_fixed_changes(const struct settings *before, const struct settings *now,
                                  struct arena *arena)
{
    struct str names = add_changes(now, before, false, STR(""), arena);
    return add_changes(before, now, true, names, arena);
}

/* "names=a,b" of keys with this effect that are set; empty when none is. */
static struct str names_of(const struct settings *settings, struct arena *arena,
                           enum key_effect effect)
{
    struct str names = STR("");

    for (size_t i = 0; i < settings->items.count; i++) {
        const struct config_item *item = &settings->items.all[i];
        struct str name = item->key;
        bool is_missing = setting_missing_feature(item) != NULL;
        enum key_effect of_key = setting_key_find(name)->effect;
        if (effect == KEY_LATER
                ? is_missing
                : of_key == effect && key_spelling_judge(item) == KEY_SPELLING_KNOWN)
            names = arena_print(arena, "%.*s%s%.*s", STR_ARG(names),
                                names.len ? "," : "names=", STR_ARG(name));
    }
    return names;
}

void settings_name_missing(const struct settings *settings, struct lines *out)
{
    for (size_t i = 0; i < settings->items.count; i++) {
        const struct config_item *item = &settings->items.all[i];
        const char *missing = setting_missing_feature(item);
        if (missing)
            config_complain(out, item->file, item->line, "'%.*s' needs %s", STR_ARG(item->key),
                            missing);
    }
}

void settings_report(const struct settings *settings)
{
    struct arena arena = {0};
    struct str later = names_of(settings, &arena, KEY_LATER);
    struct str tuning = names_of(settings, &arena, KEY_TUNING);

    if (later.len > 0)
        log_warn("unsupported settings have no effect; remove them from the configuration", "%.*s",
                 STR_ARG(later));
    if (tuning.len > 0)
        log_info("settings that tune RabbitMQ's internals have no effect here", "%.*s",
                 STR_ARG(tuning));
    arena_fini(&arena);
}

void settings_fini(struct settings *settings)
{
    config_items_fini(&settings->items);
    *settings = (struct settings){0};
}
