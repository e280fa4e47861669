/* SPDX-License-Identifier: Apache-2.0 */
/* Mistakes name the entry as people know it. */
#include "admin/definitions/definitions_reader.h"

#include "admin/definitions/definitions_arguments.h"
#include "admin/json/json.h"

#include <stdio.h>

/* ---- the entry at hand ---- */

struct str reader_text(const struct reader *reader, const char *key)
{
    return json_text(json_object_get(reader->entry, key));
}

static struct str vhost_of(const struct reader *reader)
{
    return reader->vhost ? *reader->vhost : reader_text(reader, "vhost");
}

static void describe_entry(const struct reader *reader, char *out, size_t cap)
{
    struct str name = reader_text(reader, reader->section->name);
    struct str vhost = vhost_of(reader);
    int len;

    if (name.len > 0)
        len = snprintf(out, cap, "%s '%.*s'", reader->section->what, STR_ARG(name));
    else
        len = snprintf(out, cap, "%s number %zu", reader->section->what, reader->number);
    if (vhost.len > 0 && (size_t)len < cap)
        snprintf(out + len, cap - (size_t)len, " in vhost '%.*s'", STR_ARG(vhost));
}

void reader_complain(const struct reader *reader, const char *reason)
{
    char entry[600];

    describe_entry(reader, entry, sizeof entry);
    lines_add(&reader->out->errors, "%s: %s", entry, reason);
}

void reader_note(const struct reader *reader, const char *text)
{
    char entry[600];

    describe_entry(reader, entry, sizeof entry);
    lines_add(&reader->out->notes, "%s: %s", entry, text);
}

bool reader_take_text(const struct reader *reader, const char *key, size_t least, struct str *out)
{
    const json_t *value = json_object_get(reader->entry, key);
    char reason[100];

    *out = json_text(value);
    if (json_is_string(value) && out->len >= least && out->len <= UINT8_MAX)
        return true;
    snprintf(reason, sizeof reason, "'%s' must be a string of %zu to 255 bytes", key, least);
    reader_complain(reader, reason);
    return false;
}

bool reader_take_vhost(const struct reader *reader, struct str *out)
{
    if (reader->vhost) {
        *out = *reader->vhost;
        return true;
    }
    if (!json_object_get(reader->entry, "vhost")) {
        reader_complain(reader, "it names no vhost: these look like the definitions of a single "
                                "vhost, so name the vhost to import them into");
        return false;
    }
    return reader_take_text(reader, "vhost", 1, out);
}

bool reader_flag(const struct reader *reader, const char *key, bool usual)
{
    const json_t *value = json_object_get(reader->entry, key);
    char note[100];

    if (json_is_boolean(value))
        return json_is_true(value);
    if (str_has_word(STR("true false"), json_text(value))) /* Templates quote every value. */
        return str_equals(json_text(value), STR("true"));
    if (value && !json_is_null(value)) {
        (void)snprintf(note, sizeof note, "'%s' is neither true nor false, and counts as %s", key,
                       usual ? "true" : "false");
        reader_note(reader, note);
    }
    return usual;
}

/* ---- tables ---- */

json_t *json_object_of(const json_t *json)
{
    json_t *object;
    const json_t *pair;
    size_t i;

    if (json_is_object(json))
        return json_incref((json_t *)(uintptr_t)json);
    if (!json_is_array(json))
        return NULL;
    object = json_object();
    json_array_foreach(json, i, pair)
    {
        if (json_array_size(pair) == 2 && json_is_string(json_array_get(pair, 0))) {
            json_object_set(object, json_string_value(json_array_get(pair, 0)),
                            json_array_get(pair, 1));
            continue;
        }
        json_decref(object);
        return NULL;
    }
    return object;
}

bool reader_write_table(struct reader *reader, const json_t *object, struct str *out)
{
    uint8_t *start = reader->table.pos;

    if (json_write_table(object, &reader->table) == 0) {
        *out = str_of(start, (size_t)(reader->table.pos - start));
        return true;
    }
    reader_complain(reader, "a table is too large, too deep, or has a name above 255 bytes");
    return false;
}

json_t *reader_copy_arguments(const struct reader *reader)
{
    const json_t *value = definitions_arguments_of(reader->entry);
    json_t *object = value && !json_is_null(value) ? json_object_of(value) : json_object();
    json_t *copy = json_copy(object);

    if (!copy)
        reader_complain(reader, "'arguments' must be an object");
    json_decref(object);
    return copy;
}

bool reader_take_arguments(struct reader *reader, struct str *out)
{
    json_t *arguments = reader_copy_arguments(reader);
    bool is_good = arguments && reader_write_table(reader, arguments, out);

    json_decref(arguments);
    return is_good;
}

/* ---- commands ---- */

void reader_add(struct reader *reader, struct catalog_command *command)
{
    if (reader->table.failed || import_add(&reader->out->import, command) != 0)
        reader_complain(reader, "it is too large");
}

void reader_put(struct reader *reader, struct str vhost, enum setting_kind kind, struct str name,
                struct str second, struct str value)
{
    struct catalog_command command = {
        .kind = CATALOG_SETTING_PUT,
        .vhost = vhost,
        .setting = {.kind = kind, .name = name, .second = second, .value = value},
    };
    reader_add(reader, &command);
}

void reader_put_object(struct reader *reader, struct str vhost, enum setting_kind kind,
                       struct str name, struct str second, json_t *object)
{
    struct str value;

    if (reader_write_table(reader, object, &value))
        reader_put(reader, vhost, kind, name, second, value);
    json_decref(object);
}

json_t *definitions_stored_setting(const struct node *node, struct str vhost_name,
                                   enum setting_kind kind, struct str name)
{
    const struct setting *setting = NULL;
    const struct vhost *vhost;
    struct reclaim_pin pin;
    json_t *object;

    if (!node)
        return json_object();
    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, vhost_name);
    if (vhost_name.len == 0)
        setting = settings_find(catalog_settings(node->catalog), kind, name, STR(""));
    else if (vhost)
        setting = settings_find(catalog_view(vhost)->settings, kind, name, STR(""));
    object = json_of_table(setting ? setting->value : STR(""));
    reclaim_unpin(node->reclaim, &pin);
    return object;
}
