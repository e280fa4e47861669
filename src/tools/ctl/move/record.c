/* SPDX-License-Identifier: Apache-2.0 */
/* An entry never leaves its page, so a run that is killed between two pages loses no earlier entry. A page has one
 * vhost, so runs for different vhosts may overlap. */
#include "tools/ctl/move/record.h"

#include "admin/definitions/definitions.h"
#include "tools/ctl/move/move.h"

#include <stdlib.h>

#define PARAMETERS "/api/global-parameters"
/* A page of this size takes no more entries. A parameter may have 128 KiB. */
#define PAGE_BYTES 32000

struct entry_key {
    char text[17];
};

static struct entry_key key_of(const char *kind, const char *vhost, const char *name)
{
    uint64_t seed = str_hash(str_from_c(vhost), str_hash(str_from_c(kind), 0));
    struct entry_key key;

    snprintf(key.text, sizeof key.text, "%016llx",
             (unsigned long long)str_hash(str_from_c(name), seed));
    return key;
}

static json_t *entries_of(const json_t *page)
{
    return json_object_get(json_object_get(page, "value"), "entries");
}

static const char *vhost_of(const json_t *page)
{
    return json_string_in(json_object_get(page, "value"), "vhost");
}

static bool is_of_this_command(const struct move *move, const json_t *page)
{
    return object_says(json_object_get(page, "value"), "command", move->options.command);
}

static bool is_in_scope(void *context, json_t *page)
{
    const char *vhost = ((struct move *)context)->options.vhost;

    return entries_of(page) && (!vhost || strcmp(vhost_of(page), vhost) == 0);
}

static void count_entry(json_t *page, const json_t *value)
{
    size_t bytes = sizeof(struct entry_key) + json_dumpb(value, NULL, 0, JSON_ENCODE_ANY);

    json_object_set_new(page, "bytes",
                        json_integer(object_number(page, "bytes") + (long long)bytes));
}

static bool has_room(const json_t *page)
{
    return page && object_number(page, "bytes") < PAGE_BYTES;
}

int record_load(struct move *move)
{
    struct move_record *record = &move->record;
    struct side *node = move_own_side(move);
    const char *key;
    json_t *value;

    record->page_of_key = json_object();
    record->opposite = json_object();
    record->last_page_of_vhost = json_object();
    record->pages = node->overview ? side_call(node, "GET", PARAMETERS "?move_record=true", NULL)
                                   : json_array();
    if (!record->pages)
        return side_complain(node, "read the record of earlier runs from");
    objects_filter(record->pages, is_in_scope, move);
    FOR_EACH_OBJECT (page, record->pages) {
        if (!is_of_this_command(move, page)) {
            json_object_update(record->opposite, entries_of(page));
            continue;
        }
        json_object_foreach(entries_of(page), key, value)
        {
            json_object_set(record->page_of_key, key, page);
            count_entry(page, value);
        }
        if (has_room(page))
            json_object_set(record->last_page_of_vhost, vhost_of(page), page);
    }
    return EXIT_SUCCESS;
}

static int send_page(struct move *move, const json_t *page, bool deletes)
{
    struct side *node = move_own_side(move);
    json_t *answer =
        side_call(node, deletes ? "DELETE" : "PUT",
                  side_path(node, PARAMETERS, json_string_in(page, "name")), deletes ? NULL : page);
    int code = answer ? EXIT_SUCCESS : side_complain(node, "write the record of this run to");

    json_decref(answer);
    return code;
}

int record_save(struct move *move)
{
    int code = EXIT_SUCCESS;

    FOR_EACH_OBJECT (page, move->record.pages)
        if (code == EXIT_SUCCESS && json_object_del(page, "has_changed") == 0)
            code = send_page(move, page, false);
    return code;
}

int record_delete_opposite(struct move *move)
{
    int code = EXIT_SUCCESS;

    FOR_EACH_OBJECT (page, move->record.pages)
        if (code == EXIT_SUCCESS && !is_of_this_command(move, page))
            code = send_page(move, page, true);
    return code;
}

void record_fini(struct move_record *record)
{
    json_decref(record->pages);
    json_decref(record->page_of_key);
    json_decref(record->opposite);
    json_decref(record->last_page_of_vhost);
}

const json_t *record_get(const struct move *move, const char *kind, const char *vhost,
                         const char *name)
{
    struct entry_key key = key_of(kind, vhost, name);

    return json_object_get(entries_of(json_object_get(move->record.page_of_key, key.text)),
                           key.text);
}

const json_t *record_get_opposite(const struct move *move, const char *kind, const char *vhost,
                                  const char *name)
{
    return json_object_get(move->record.opposite, key_of(kind, vhost, name).text);
}

/* A new page is named after its first entry. */
static json_t *page_with_room(struct move *move, const char *vhost, const char *key)
{
    json_t *page = json_object_get(move->record.last_page_of_vhost, vhost);
    const char *command = move->options.command;

    if (has_room(page))
        return page;
    page = json_pack("{s:o, s:{s:s, s:s, s:{}}}", "name",
                     json_sprintf(MOVE_RECORD_PREFIX "%s %s", command, key), "value", "command",
                     command, "vhost", vhost, "entries");
    json_object_set(move->record.last_page_of_vhost, vhost, page);
    json_array_append_new(move->record.pages, page);
    return page;
}

void record_set(struct move *move, const char *kind, const char *vhost, const char *name,
                json_t *value)
{
    struct entry_key key = key_of(kind, vhost, name);
    json_t *page = json_object_get(move->record.page_of_key, key.text);

    if (!page) {
        page = page_with_room(move, vhost, key.text);
        json_object_set(move->record.page_of_key, key.text, page);
        count_entry(page, value);
    }
    if (!json_equal(json_object_get(entries_of(page), key.text), value))
        json_object_set_new(page, "has_changed", json_true());
    json_object_set_new(entries_of(page), key.text, value);
}

json_t *record_collect(const struct move *move, const char *member)
{
    json_t *lists = json_object();
    const char *key;
    json_t *page;

    json_object_foreach(move->record.page_of_key, key, page)
    {
        json_t *found = json_object_get(json_object_get(entries_of(page), key), member);
        if (found && !json_object_get(lists, vhost_of(page)))
            json_object_set_new(lists, vhost_of(page), json_array());
        if (found)
            json_array_append(json_object_get(lists, vhost_of(page)), found);
    }
    return lists;
}
