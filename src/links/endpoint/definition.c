/* SPDX-License-Identifier: Apache-2.0 */
/* Complaints never quote a value, which may hold a password. */
#include "links/endpoint/definition.h"

#include "core/validation.h"
#include "links/client/address.h"

#include <stdarg.h>
#include <stdio.h>

/* Before RabbitMQ 3.7. */
static const struct {
    const char *name;
    const char *old_name;
} renamed[] = {
    {"src-prefetch-count", "prefetch-count"},
    {"src-delete-after", "delete-after"},
    {"dest-publish-properties", "publish-properties"},
    {"dest-add-forward-headers", "add-forward-headers"},
};

static struct str old_name_of(const char *key)
{
    for (size_t i = 0; i < ARRAY_LEN(renamed); i++)
        if (strcmp(renamed[i].name, key) == 0)
            return str_from_c(renamed[i].old_name);
    return str_from_c(key);
}

bool definition_find(struct str definition, const char *key, struct table_value *out)
{
    return table_find(definition, str_from_c(key), out) ||
           table_find(definition, old_name_of(key), out);
}

struct str definition_text(struct str definition, const char *key, struct str otherwise)
{
    struct table_value value;

    return definition_find(definition, key, &value) && strchr("SFx", value.tag) ? value.bytes
                                                                                : otherwise;
}

struct str definition_bytes(struct str definition, const char *key)
{
    return definition_text(definition, key, str_of(NULL, 0));
}

int64_t definition_number(struct str definition, const char *key, int64_t otherwise)
{
    struct table_value value;

    return definition_find(definition, key, &value) && table_tag_is_integer(value.tag)
               ? value.integer
               : otherwise;
}

bool definition_flag(struct str definition, const char *key)
{
    struct table_value value;

    return definition_find(definition, key, &value) && value.tag == 't' && value.boolean;
}

bool definition_says(struct str definition, const char *key, const char *word)
{
    return str_equals(definition_bytes(definition, key), str_from_c(word));
}

/* Returns how many there are, and fills `out` with number `wanted`. */
static size_t walk_uris(struct str definition, const char *key, size_t wanted, struct str *out)
{
    struct table_value value;
    struct table_iter iter;
    size_t count = 0;

    *out = STR("");
    if (!definition_find(definition, key, &value) || !strchr("SA", value.tag))
        return 0;
    if (value.tag == 'S') {
        *out = value.bytes;
        return 1;
    }
    table_iter_init(&iter, value.bytes);
    while (array_next(&iter, &value))
        if (count++ == wanted && value.tag == 'S')
            *out = value.bytes;
    return count;
}

size_t definition_uri_count(struct str definition, const char *key)
{
    return walk_uris(definition, key, 0, &(struct str){0});
}

struct str definition_uri(struct str definition, const char *key, uint64_t turn)
{
    size_t count = definition_uri_count(definition, key);
    struct str uri;

    walk_uris(definition, key, count > 0 ? turn % count : 0, &uri);
    return uri;
}

/* ---- checking ---- */

void definition_complain(struct mistakes *mistakes, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    validation_vadd(&mistakes->refusal, format, args);
    va_end(args);
}

static void check_uris(struct str definition, const char *key, struct mistakes *mistakes)
{
    size_t count = definition_uri_count(definition, key);
    const char *protocol = strcmp(key, "dest-uri") == 0 ? "dest-protocol" : "src-protocol";
    bool is_http = definition_says(definition, protocol, "http");
    char why[URI_ERROR_MAX];
    struct address address = {0};

    if (count == 0)
        definition_complain(mistakes, "%s should be a URI or a list of URIs", key);
    for (size_t i = 0; i < count; i++) {
        struct str uri = definition_uri(definition, key, i);
        if (is_http && (!address_is_http(uri) || count > 1))
            definition_complain(mistakes, "%s should be one http:// or https:// URL", key);
        else if (!is_http && address_parse(uri, &address, why) != 0)
            definition_complain(mistakes, "%s: %s", key, why);
        else if (definition_says(definition, protocol, "local") && !address_is_local(&address))
            definition_complain(mistakes, "%s: with the protocol local a URI has no host", key);
        else if (definition_says(definition, protocol, "amqp10") && address_is_local(&address))
            definition_complain(mistakes, "%s: with the protocol amqp10 a URI needs a host", key);
    }
}

static void check_value(const struct definition_key *key, const struct table_value *value,
                        struct mistakes *mistakes)
{
    bool is_in_range = table_tag_is_integer(value->tag) && value->integer >= key->least &&
                       value->integer <= key->most;
    bool is_text = key->type == KEY_NAME || key->type == KEY_ADDRESS;
    unsigned most_bytes = key->type == KEY_ADDRESS ? DEFINITION_ADDRESS_MAX : UINT8_MAX;
    bool is_empty_list =
        value->tag == 'A' && value->bytes.len == 0; /* as RabbitMQ exports an empty table */

    if (key->words && value->tag == 'S' && str_has_word(str_from_c(key->words), value->bytes))
        return;
    if (is_text && (value->tag != 'S' || value->bytes.len > most_bytes))
        definition_complain(mistakes, "%s should be a string of at most %u bytes", key->name,
                            most_bytes);
    else if (key->type == KEY_WORD)
        definition_complain(mistakes, "%s should be one of: %s", key->name, key->words);
    else if (key->type == KEY_NUMBER && !is_in_range)
        definition_complain(mistakes, "%s should be a number from %lld to %lld%s%s", key->name,
                            (long long)key->least, (long long)key->most,
                            key->words ? " or one of: " : "", key->words ? key->words : "");
    else if (key->type == KEY_FLAG && value->tag != 't')
        definition_complain(mistakes, "%s should be true or false", key->name);
    else if (key->type == KEY_TABLE && value->tag != 'F' && !is_empty_list)
        definition_complain(mistakes, "%s should be a dictionary", key->name);
    else if (key->type == KEY_METHODS && value->tag != 'x')
        definition_complain(mistakes, "%s is for static shovels only", key->name);
}

static bool is_known(const struct definition_key *keys, struct str name)
{
    for (const struct definition_key *key = keys; key->name; key++)
        if (str_equals(name, str_from_c(key->name)) || str_equals(name, old_name_of(key->name)))
            return true;
    return false;
}

void definition_check(struct str definition, const struct definition_key *keys,
                      struct mistakes *mistakes)
{
    struct table_value value;
    struct table_iter iter;
    struct str name;

    for (const struct definition_key *key = keys; key->name; key++) {
        bool is_there = definition_find(definition, key->name, &value);
        if (!is_there && key->is_required)
            definition_complain(mistakes, "Key \"%s\" not found in %.*s", key->name,
                                STR_ARG(mistakes->name));
        else if (is_there && key->type == KEY_URIS)
            check_uris(definition, key->name, mistakes);
        else if (is_there)
            check_value(key, &value, mistakes);
    }
    table_iter_init(&iter, definition);
    while (table_next(&iter, &name, &value))
        if (!is_known(keys, name))
            definition_complain(mistakes, "Unrecognised key \"%.*s\" in %.*s", STR_ARG(name),
                                STR_ARG(mistakes->name));
}
