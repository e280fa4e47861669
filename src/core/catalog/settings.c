/* SPDX-License-Identifier: Apache-2.0 */
/* Catalog commands on settings: put, delete, and what goes with a user. */
#include "core/catalog/catalog_internal.h"

#include "base/bug.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "base/ring.h"
#include "base/text.h"
#include "core/catalog/session_guard.h"
#include "core/table.h"

/* Key of a setting: u8 length of the name, the name, the second name. */
#define KEY_MAX (1 + 2 * UINT8_MAX)

static struct hamt_item key_of(uint64_t hash_seed, struct str name, struct str second,
                               uint8_t *bytes)
{
    struct writer w = writer_of(bytes, KEY_MAX);
    writer_shortstr(&w, name);
    writer_str(&w, second);
    BUG_ON(w.failed, "names of a setting with %zu and %zu bytes", name.len, second.len);
    struct str key = str_of(bytes, writer_len(&w));
    return (struct hamt_item){str_hash(key, hash_seed), key};
}

const struct setting *settings_find(const struct setting_set *settings, enum setting_kind kind,
                                    struct str name, struct str second)
{
    uint8_t bytes[KEY_MAX];
    const struct hamt *entries = &settings->kinds[kind].entries;
    if (entries->count == 0 || name.len > UINT8_MAX || second.len > UINT8_MAX)
        return NULL;
    struct hamt_item key = key_of(settings->hash_seed, name, second, bytes);
    return (const struct setting *)hamt_find(entries, key.hash, key.key);
}

struct str queue_setting_name(uint64_t incarnation, uint8_t bytes[8])
{
    store_u64(bytes, incarnation);
    return str_of(bytes, 8);
}

/* --- The writer --- */

struct setting_set *settings_new(const struct catalog *catalog)
{
    struct setting_set *settings = mem_alloc_zero(sizeof *settings);
    settings->hash_seed = catalog->hash_seed;
    settings->stamp = catalog->edit.stamp;
    return settings;
}

void setting_drop(const struct edit *edit, struct hamt_item *item)
{
    struct setting *setting = (struct setting *)item;
    edit_dispose(edit, setting, setting->stamp);
}

void settings_drop(const struct edit *edit, struct setting_set *settings)
{
    struct setting_set copy = *settings; /* readers may still see the object's maps */
    for (size_t i = 0; i < ARRAY_LEN(copy.kinds); i++)
        hamt_clear(&copy.kinds[i].entries, edit, setting_drop);
    edit_dispose(edit, settings, settings->stamp);
}

/* Where the working ones of the vhost, or (NULL) of the node are. */
static struct setting_set *const *working_place(const struct catalog *catalog,
                                                const struct vhost *vhost)
{
    return vhost ? &vhost->working->settings : &catalog->working_table->settings;
}

/* All of the kind, the edit's own and about to be changed. */
static struct hamt *entries_own(struct catalog *catalog, struct vhost *vhost,
                                enum setting_kind kind)
{
    struct setting_set **place =
        vhost ? &vhost_own(catalog, vhost)->settings : &table_own(catalog)->settings;
    struct setting_set *old = *place;
    if (old->stamp != catalog->edit.stamp) {
        *place = mem_alloc(sizeof **place);
        **place = *old;
        (*place)->stamp = catalog->edit.stamp;
        edit_dispose(&catalog->edit, old, old->stamp);
    }
    (*place)->kinds[kind].generation = ++catalog->last_generation;
    return &(*place)->kinds[kind].entries;
}

static struct setting *setting_new(const struct catalog *catalog,
                                   const struct catalog_setting *command)
{
    uint8_t bytes[KEY_MAX];
    struct hamt_item key = key_of(catalog->hash_seed, command->name, command->second, bytes);
    struct setting *setting = mem_alloc(sizeof *setting + key.key.len + command->value.len);
    char *names = (char *)(setting + 1);
    char *value = names + key.key.len;
    memcpy(names, key.key.data, key.key.len);
    if (command->value.len)
        memcpy(value, command->value.data, command->value.len);
    *setting = (struct setting){
        .item = {key.hash, str_of(names, key.key.len)},
        .name = str_of(names + 1, command->name.len),
        .second = str_of(names + 1 + command->name.len, command->second.len),
        .value = str_of(value, command->value.len),
        .stamp = catalog->edit.stamp,
    };
    return setting;
}

/* Does it go with its user? */
static bool is_of_user(enum setting_kind kind)
{
    return kind == SETTING_USER_LIMITS || kind == SETTING_USER_ADDRESSES ||
           kind == SETTING_PERMISSION || kind == SETTING_TOPIC_PERMISSION;
}

/* Returns whether the queue of a SETTING_LAST_LETTERS exists. */
static bool has_its_queue(const struct vhost *vhost, const struct catalog_setting *command)
{
    struct cursor name = cursor_of_str(command->name);
    struct catalog_queue_id id = {.incarnation = cursor_u64(&name)};

    return vhost && table_find_longstr(command->value, STR("name"), &id.name) &&
           queue_find_id(vhost->working, &id);
}

static enum catalog_status check_put(const struct catalog *catalog, const struct vhost *vhost,
                                     const struct catalog_setting *command,
                                     const struct setting *present)
{
    const struct setting_set *of_node = catalog->working_table->settings;
    if (is_of_user(command->kind) &&
        !settings_find(of_node, SETTING_USER, command->name, str_of(NULL, 0)))
        return CATALOG_NO_USER;
    if (command->kind == SETTING_LAST_LETTERS && !catalog->replaying &&
        !has_its_queue(vhost, command) && !table_is_true(command->value, STR("late")))
        return CATALOG_MISSING;
    if (!present)
        return command->condition == SETTING_MUST_EXIST ? CATALOG_MISSING : CATALOG_DONE;
    if (command->condition == SETTING_MUST_BE_NEW || str_equals(present->value, command->value))
        return CATALOG_EXISTED;
    return CATALOG_DONE;
}

/* Of the kinds that a vhost's users can add at will. Either setting may be NULL. */
static void count_definition(struct catalog *catalog, struct vhost *vhost, enum setting_kind kind,
                             const struct setting *old, const struct setting *now)
{
    if (kind != SETTING_POLICY && kind != SETTING_PARAMETER)
        return;
    struct vhost_view *view = vhost_own(catalog, vhost);
    view->definition_bytes += now ? DEFINITION_BYTES + now->item.key.len + now->value.len : 0;
    view->definition_bytes -= old ? DEFINITION_BYTES + old->item.key.len + old->value.len : 0;
}

static bool read_guard_number(const struct catalog_setting *command, struct str prefix,
                              uint64_t *out)
{
    return text_to_number(
        str_of(command->second.data + prefix.len, command->second.len - prefix.len), INT64_MAX,
        out);
}

static bool still_expires(const struct setting_set *settings, const struct catalog_setting *command)
{
    const struct setting *message = settings_find(settings, command->kind, command->name, STR(""));
    uint64_t expires_ms;

    return message && read_guard_number(command, STR(EXPIRY_GUARD_PREFIX), &expires_ms) &&
           table_number(message->value, STR("expires")) == expires_ms;
}

static bool is_latest(const struct setting_set *settings, const struct catalog_setting *command)
{
    const struct setting *message = settings_find(settings, command->kind, command->name, STR(""));
    const struct setting *deletion =
        command->kind == SETTING_MQTT_RETAINED
            ? settings_find(settings, SETTING_MQTT_DELETED, command->name, STR(""))
            : NULL;
    uint64_t time_ms;

    return read_guard_number(command, STR(TIME_GUARD_PREFIX), &time_ms) &&
           (!deletion || table_number(deletion->value, TIME_GUARD_FIELD) <= time_ms) &&
           (!message || table_number(message->value, TIME_GUARD_FIELD) <= time_ms);
}

/* Returns the command without its guard, for which it may use `plain`; or NULL if the guard does not hold. */
static const struct catalog_setting *pass_guard(const struct setting_set *settings,
                                                const struct catalog_setting *command,
                                                struct catalog_setting *plain)
{
    const size_t prefix = sizeof SESSION_GUARD_PREFIX - 1;
    const struct setting *record;
    struct str rest;
    uint64_t home;

    if (!setting_has_guard(command))
        return command;
    *plain = *command;
    plain->second = STR("");
    if (setting_has_expiry_guard(command))
        return still_expires(settings, command) ? plain : NULL;
    if (setting_has_time_guard(command))
        return is_latest(settings, command) ? plain : NULL;
    rest = str_of(command->second.data + prefix, command->second.len - prefix);
    if (!text_to_number(text_cut(&rest, ' '), UINT32_MAX, &home))
        return NULL;
    record = settings_find(settings, SETTING_MQTT_SESSION,
                           plain->kind == SETTING_MQTT_SESSION ? plain->name : rest, STR(""));
    return record && table_number(record->value, STR("home")) == home ? plain : NULL;
}

void apply_setting_put(struct catalog *catalog, struct vhost *vhost,
                       const struct catalog_setting *command, struct catalog_result *out)
{
    const struct setting_set *settings = *working_place(catalog, vhost);
    struct catalog_setting plain;
    command = pass_guard(settings, command, &plain);
    if (!command) {
        out->status = CATALOG_MISSING;
        return;
    }
    BUG_ON(command->value.len > SETTING_VALUE_MAX, "setting of %zu bytes", command->value.len);
    out->setting = settings_find(settings, command->kind, command->name, command->second);
    out->status = check_put(catalog, vhost, command, out->setting);
    if (out->status != CATALOG_DONE)
        return;
    observe_setting(catalog, vhost, CATALOG_SETTING_PUT, command);
    struct setting *setting = setting_new(catalog, command);
    struct hamt_item *old =
        hamt_put(entries_own(catalog, vhost, command->kind), &catalog->edit, &setting->item);
    count_definition(catalog, vhost, command->kind, out->setting, setting);
    setting->birth = old ? out->setting->birth : catalog->last_generation;
    if (old)
        setting_drop(&catalog->edit, old);
    out->setting = setting;
    journal_setting_put(catalog, vhost, command->kind, setting);
}

static void setting_remove(struct catalog *catalog, struct vhost *vhost, enum setting_kind kind,
                           const struct setting *setting)
{
    struct hamt_item *old = hamt_remove(entries_own(catalog, vhost, kind), &catalog->edit,
                                        setting->item.hash, setting->item.key);
    BUG_ON(old != &setting->item, "setting to remove is missing");
    count_definition(catalog, vhost, kind, setting, NULL);
    setting_drop(&catalog->edit, old);
}

/* A user can have one for each exchange. They are collected first, because the map must not change under a walk. */
static void remove_topic_permissions(struct catalog *catalog, struct vhost *vhost, struct str user)
{
    const struct setting *setting;
    struct ring found = {0};
    struct hamt_iter iter;

    settings_iter_init(&iter, *working_place(catalog, vhost), SETTING_TOPIC_PERMISSION);
    while ((setting = setting_next(&iter)))
        if (str_equals(setting->name, user))
            *RING_PUSH(&found, const struct setting *) = setting;
    for (uint32_t i = 0; i < found.count; i++)
        setting_remove(catalog, vhost, SETTING_TOPIC_PERMISSION,
                       *RING_AT(&found, const struct setting *, i));
    mem_free(found.items);
}

static void remove_of_user(struct catalog *catalog, struct vhost *vhost, struct str user)
{
    const struct setting *setting;
    for (unsigned kind = 0; kind < SETTING_KINDS; kind++) {
        if (!is_of_user(kind) || setting_kind_is_of_vhost(kind) != (vhost != NULL))
            continue;
        if (kind == SETTING_TOPIC_PERMISSION)
            remove_topic_permissions(catalog, vhost, user);
        else if ((setting =
                      settings_find(*working_place(catalog, vhost), kind, user, str_of(NULL, 0))))
            setting_remove(catalog, vhost, kind, setting);
    }
}

static void remove_all_of_user(struct catalog *catalog, struct str user)
{
    struct hamt_iter iter;
    struct vhost *vhost;
    remove_of_user(catalog, NULL, user);
    hamt_iter_init(&iter, &catalog->working_table->vhosts);
    while ((vhost = catalog_next_vhost(&iter)))
        remove_of_user(catalog, vhost, user);
}

void apply_setting_delete(struct catalog *catalog, struct vhost *vhost,
                          const struct catalog_setting *command, struct catalog_result *out)
{
    const struct setting_set *settings = *working_place(catalog, vhost);
    struct catalog_setting plain;
    command = pass_guard(settings, command, &plain);
    const struct setting *setting =
        command ? settings_find(settings, command->kind, command->name, command->second) : NULL;
    if (!setting) {
        out->status = CATALOG_MISSING;
        return;
    }
    journal_setting_delete(catalog, vhost, command->kind, setting);
    observe_setting(catalog, vhost, CATALOG_SETTING_DELETE, command);
    if (command->kind == SETTING_USER)
        remove_all_of_user(catalog, setting->name);
    setting_remove(catalog, vhost, command->kind, setting);
}
