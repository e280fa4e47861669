/* SPDX-License-Identifier: Apache-2.0 */
/* A session's record as a table. Most fields are left out when they are 0 or empty. */
#include "proto/mqtt/store/session_record.h"

#include "base/clock.h"
#include "base/mem.h"
#include "broker/ops/operation_setting.h"
#include "broker/state/peers.h"
#include "core/catalog/session_guard.h"
#include "core/table.h"

#include <stdio.h>

#define GUARD_BYTES 16U
#define FIELDS_BYTES 256U
static_assert(FIELDS_BYTES + UINT8_MAX + SESSION_WILL_MAX + SESSION_WILL_REST_MAX +
                      SESSION_SHARES_MAX <=
                  SETTING_VALUE_MAX,
              "a record is one setting");

/* ---- reading ---- */

static const struct setting *find_agreed(const struct vhost_view *view, struct str session_key)
{
    return settings_find(view->settings, SETTING_MQTT_SESSION, session_key, STR(""));
}

static const struct setting *find_pending(const struct vhost_view *view, struct str session_key)
{
    return settings_find(view->settings, SETTING_MQTT_PENDING_SESSION, session_key, STR(""));
}

static uint64_t time_of(const struct setting *record)
{
    return record ? table_number(record->value, STR("time")) : 0;
}

static bool have_same_home(const struct setting *pending, const struct setting *agreed)
{
    return pending && agreed &&
           table_number(pending->value, STR("home")) == table_number(agreed->value, STR("home"));
}

static bool supersedes(const struct setting *pending, const struct setting *agreed)
{
    return have_same_home(pending, agreed) && time_of(pending) > time_of(agreed);
}

static bool stands_alone(const struct setting *pending, const struct setting *agreed)
{
    return pending && table_number(pending->value, STR("unagreed")) != 0 &&
           !have_same_home(pending, agreed);
}

static void decode(const struct setting *setting, struct session_record *out)
{
    int64_t queues = SESSION_QUEUES_UNKNOWN;

    out->home = (uint32_t)table_number(setting->value, STR("home"));
    out->expiry_s = (uint32_t)table_number(setting->value, STR("expiry"));
    out->variant = (uint32_t)table_number(setting->value, STR("variant"));
    table_find_integer(setting->value, STR("queues"), &queues);
    out->queues = (uint32_t)queues;
    out->is_unused = table_number(setting->value, STR("unused")) != 0;
    out->has_only_slashes = table_number(setting->value, STR("slashes")) != 0;
    out->began_ms = table_number(setting->value, STR("began"));
    out->ended_ms = table_number(setting->value, STR("ended"));
    table_find_longstr(setting->value, STR("user"), &out->user);
    out->has_internal_user = table_number(setting->value, STR("internal")) != 0;
    table_find_longstr(setting->value, STR("will"), &out->will);
    table_find_longstr(setting->value, STR("will-id"), &out->will_id);
    table_find_longstr(setting->value, STR("will-rest"), &out->will_rest);
    table_find_longstr(setting->value, STR("shares"), &out->shares);
}

bool session_record_read(const struct vhost_view *view, struct str session_key,
                         struct session_record *out)
{
    const struct setting *agreed = find_agreed(view, session_key);
    const struct setting *pending = find_pending(view, session_key);

    *out = (struct session_record){.is_pending = supersedes(pending, agreed)};
    if (!agreed)
        return false;
    decode(out->is_pending ? pending : agreed, out);
    return true;
}

bool session_record_read_unagreed(const struct vhost_view *view, struct str session_key,
                                  struct session_record *out)
{
    const struct setting *pending = find_pending(view, session_key);

    *out = (struct session_record){0};
    if (!pending || !stands_alone(pending, find_agreed(view, session_key)))
        return false;
    decode(pending, out);
    return true;
}

/* ---- writing ---- */

/* Returns a time after those of both records, whatever the clock says. A single node needs none. */
static uint64_t next_time(struct broker_shard *here, const struct vhost *vhost,
                          struct str session_key)
{
    const struct vhost_view *view = broker_view(here, vhost);
    uint64_t pending_ms = time_of(find_pending(view, session_key));
    uint64_t last_ms = MAX(pending_ms, time_of(find_agreed(view, session_key)));

    return here->node->agreed || pending_ms != 0 ? MAX(last_ms + 1, clock_wall_ms()) : 0;
}

static void put_number(struct writer *w, struct str name, uint64_t number)
{
    if (number != 0)
        table_put_i64(w, name, (int64_t)number);
}

static struct str encode(const struct session_record *record, uint64_t time_ms, bool is_unagreed)
{
    size_t room = FIELDS_BYTES + record->user.len + record->will.len + record->will_id.len +
                  record->will_rest.len + record->shares.len;
    struct writer w = writer_of(mem_alloc(room), room);

    put_number(&w, STR("home"), record->home);
    put_number(&w, STR("expiry"), record->expiry_s);
    put_number(&w, STR("variant"), record->variant);
    table_put_i64(&w, STR("queues"), record->queues);
    put_number(&w, STR("unused"), record->is_unused);
    put_number(&w, STR("slashes"), record->has_only_slashes);
    put_number(&w, STR("began"), record->began_ms);
    put_number(&w, STR("ended"), record->ended_ms);
    put_number(&w, STR("time"), time_ms);
    put_number(&w, STR("unagreed"), is_unagreed);
    put_number(&w, STR("internal"), record->has_internal_user);
    if (record->user.len > 0)
        table_put_longstr(&w, STR("user"), record->user);
    if (record->will.len > 0)
        table_put_longstr(&w, STR("will"), record->will);
    if (record->will_id.len > 0)
        table_put_longstr(&w, STR("will-id"), record->will_id);
    /* Without its rest, the next home sends the will to all queues again. */
    if (record->will_rest.len > 0 && record->will_rest.len <= SESSION_WILL_REST_MAX)
        table_put_longstr(&w, STR("will-rest"), record->will_rest);
    if (record->shares.len > 0)
        table_put_longstr(&w, STR("shares"), record->shares);
    return str_of(w.start, writer_len(&w));
}

bool session_record_has_guards(const struct node *node)
{
    return node->agreed && !peers_have_older(node, PEER_VERSION_0_12);
}

/* A client id has no NUL character. */
struct str session_record_guard(const struct node *node, struct str session_key,
                                char text[SESSION_GUARD_BYTES])
{
    if (!session_record_has_guards(node))
        return STR("");
    (void)snprintf(text, SESSION_GUARD_BYTES, SESSION_GUARD_PREFIX "%u %.*s", node->home,
                   STR_ARG(session_key));
    return str_from_c(text);
}

/* `setting` borrows `text`. */
static void add_guard(struct broker_shard *here, const struct vhost *vhost, bool is_own,
                      struct catalog_setting *setting, char text[GUARD_BYTES])
{
    struct session_record seen = {.home = here->node->home};

    if (is_own || session_record_read(broker_view(here, vhost), setting->name, &seen)) {
        (void)snprintf(text, GUARD_BYTES, SESSION_GUARD_PREFIX "%u", seen.home);
        setting->second = str_from_c(text);
    } else {
        setting->condition = SETTING_MUST_BE_NEW;
    }
}

void session_record_write(struct broker_shard *here, const struct vhost *vhost,
                          struct str session_key, const struct session_record *record, bool is_own,
                          const struct operation *operation)
{
    char guard[GUARD_BYTES];
    struct setting_change change = {
        .operation = *operation,
        .vhost = vhost->name,
        .setting = {.kind = SETTING_MQTT_SESSION,
                    .name = session_key,
                    .value = record ? encode(record, next_time(here, vhost, session_key), false)
                                    : str_of(NULL, 0)},
        .is_deletion = !record,
    };

    if (session_record_has_guards(here->node))
        add_guard(here, vhost, is_own, &change.setting, guard);
    setting_change_start(here, &change);
    str_free(change.setting.value);
}

static void write_locally(struct broker_shard *here, const struct vhost *vhost,
                          struct str session_key, const struct session_record *record,
                          bool is_unagreed, const struct operation *operation)
{
    const struct setting_change change = {
        .operation = *operation,
        .vhost = vhost->name,
        .setting = {.kind = SETTING_MQTT_PENDING_SESSION,
                    .name = session_key,
                    .value = record
                                 ? encode(record, next_time(here, vhost, session_key), is_unagreed)
                                 : str_of(NULL, 0)},
        .is_deletion = !record,
    };

    setting_change_start(here, &change);
    str_free(change.setting.value);
}

void session_record_write_pending(struct broker_shard *here, const struct vhost *vhost,
                                  struct str session_key, const struct session_record *record,
                                  const struct operation *operation)
{
    write_locally(here, vhost, session_key, record, false, operation);
}

void session_record_write_unagreed(struct broker_shard *here, const struct vhost *vhost,
                                   struct str session_key, const struct session_record *record,
                                   const struct operation *operation)
{
    write_locally(here, vhost, session_key, record, true, operation);
}

void session_record_drop_outdated(struct broker_shard *here, const struct vhost *vhost,
                                  struct str session_key)
{
    const struct vhost_view *view = broker_view(here, vhost);
    const struct setting *pending = find_pending(view, session_key);
    const struct setting *agreed = pending ? find_agreed(view, session_key) : NULL;

    if (pending && !supersedes(pending, agreed) && !stands_alone(pending, agreed))
        write_locally(here, vhost, session_key, NULL, false, &(struct operation){0});
}

void session_record_ask(struct broker_shard *here, const struct vhost *vhost,
                        struct str session_key, const struct operation *operation)
{
    struct setting_change change = {.vhost = vhost->name,
                                    .setting = {.kind = SETTING_MQTT_SESSION,
                                                .name = session_key,
                                                .second = STR(SESSION_WANTED)}};

    setting_change_start(here, &change);
    change.operation = *operation;
    change.is_deletion = true;
    setting_change_start(here, &change);
}
