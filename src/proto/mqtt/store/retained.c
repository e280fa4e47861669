/* SPDX-License-Identifier: Apache-2.0 */
/* Storing, reading and finding retained messages. */
#include "proto/mqtt/store/retained_internal.h"

#include "base/array.h"
#include "base/mem.h"
#include "broker/limits/share.h"
#include "broker/metadata/agreed.h"
#include "broker/state/names.h"
#include "broker/state/peers.h"
#include "core/catalog/session_guard.h"
#include "core/table.h"
#include "proto/mqtt/store/message.h"
#include "proto/mqtt/store/quota.h"
#include "proto/mqtt/store/session_record.h"

#include <stdio.h>

/* A setting is small, so a packed message is cut into pieces; most have one. The name of each is the routing key.
 * The first piece, the head, has no second name; the others have "VERSION-NUMBER". The head is written last and the
 * old pieces are deleted after it, so a crash leaves the old message or the new one. */
#define FIELDS_BYTES 192U
#define PIECE_NAME_MAX 48U
/* Levels of the index that a search visits in one turn. */
#define SEARCH_STEPS 1024U
/* After a step of its clock a node notes the new offset under this key, which no topic has, and under the number of its run.
 * The messages themselves are not written again, because that could undo what another node publishes meanwhile. */
#define CLOCK_KEY STR("#")

struct piece {
    struct retained_facts facts;
    uint32_t home;   /* of the node that wrote it */
    uint64_t run;    /* that node's run then ... */
    uint64_t due_ms; /* ... and when the message expires by its monotonic clock */
    uint64_t put_ms; /* when it was written, by that clock */
    uint64_t
        time_ms; /* It orders the changes of a topic in a cluster (retained_pending.c); 0: it has none. */
    struct str data;
};

/* ---- pieces ---- */

static uint64_t piece_count(const struct retained_facts *facts)
{
    return (facts->size_bytes + RETAINED_PIECE_BYTES - 1) / RETAINED_PIECE_BYTES;
}

static struct str piece_name(uint64_t version, uint64_t number, char text[PIECE_NAME_MAX])
{
    if (number == 0)
        return STR("");
    snprintf(text, PIECE_NAME_MAX, "%llx-%llu", (unsigned long long)version,
             (unsigned long long)number);
    return str_from_c(text);
}

/* All 0 when there is none. */
static struct piece piece_of(const struct setting *setting)
{
    struct piece piece = {0};

    if (!setting)
        return piece;
    piece.facts.size_bytes = table_number(setting->value, STR("size"));
    piece.facts.version = table_number(setting->value, STR("version"));
    piece.facts.expires_ms = table_number(setting->value, STR("expires"));
    piece.home = (uint32_t)table_number(setting->value, STR("home"));
    if (piece.facts.expires_ms != 0) {
        piece.run = table_number(setting->value, STR("run"));
        piece.due_ms = table_number(setting->value, STR("due"));
        piece.put_ms = table_number(setting->value, STR("put"));
    }
    piece.time_ms = table_number(setting->value, TIME_GUARD_FIELD);
    table_find_longstr(setting->value, STR("data"), &piece.data);
    return piece;
}

static struct piece read_piece(const struct vhost_view *view, struct str key, struct str name)
{
    return piece_of(settings_find(view->settings, SETTING_MQTT_RETAINED, key, name));
}

static const struct setting *find_pending(const struct vhost_view *view, struct str key)
{
    return settings_find(view->settings, SETTING_MQTT_PENDING_RETAINED, key, STR(""));
}

static const struct setting *find_deletion(const struct vhost_view *view, struct str key)
{
    return settings_find(view->settings, SETTING_MQTT_DELETED, key, STR(""));
}

/* Returns the head that counts on this node: the agreed one or the pending one, whichever is later. */
static struct piece read_head(const struct vhost_view *view, struct str key)
{
    const struct piece pending = piece_of(find_pending(view, key));
    struct piece agreed = read_piece(view, key, STR(""));

    agreed.time_ms = MAX(agreed.time_ms, piece_of(find_deletion(view, key)).time_ms);
    return pending.time_ms != 0 && pending.time_ms >= agreed.time_ms ? pending : agreed;
}

static struct setting_change deletion_of(const struct vhost *vhost, struct str key, struct str name)
{
    return (struct setting_change){
        .vhost = vhost->name,
        .setting = {.kind = SETTING_MQTT_RETAINED, .name = key, .second = name},
        .is_deletion = true};
}

static void delete_piece(struct broker_shard *here, const struct vhost *vhost, struct str key,
                         struct str name)
{
    const struct setting_change change = deletion_of(vhost, key, name);

    setting_change_start(here, &change);
}

/* It is never 0, and fits a signed field. */
static uint64_t stored_run(uint64_t run)
{
    return run >> 1 | 1;
}

static uint64_t run_of(const struct node *node)
{
    return stored_run(node->run);
}

/* Returns the value of the setting for one piece of a retained message. The caller frees it. */
static struct str value_of_piece(const struct piece *piece)
{
    const struct retained_facts *facts = &piece->facts;
    size_t room = piece->data.len + FIELDS_BYTES;
    struct writer w = writer_of(mem_alloc(room), room);

    table_put_i64(&w, STR("size"), (int64_t)facts->size_bytes);
    if (facts->expires_ms != 0) {
        table_put_i64(&w, STR("expires"), (int64_t)facts->expires_ms);
        table_put_i64(&w, STR("run"), (int64_t)piece->run);
        table_put_i64(&w, STR("due"), (int64_t)piece->due_ms);
        table_put_i64(&w, STR("put"), (int64_t)piece->put_ms);
    }
    if (piece_count(facts) > 1)
        table_put_i64(&w, STR("version"), (int64_t)facts->version);
    if (piece_count(facts) > 1 || facts->expires_ms != 0)
        table_put_i64(&w, STR("home"), piece->home);
    if (piece->time_ms != 0)
        table_put_i64(&w, TIME_GUARD_FIELD, (int64_t)piece->time_ms);
    table_put_longstr(&w, STR("data"), piece->data);
    return str_of(w.start, writer_len(&w));
}

/* Returns the value for a piece that this node writes now. The caller frees it. */
static struct str write_piece(struct broker_shard *here, const struct retained_facts *facts,
                              uint64_t time_ms, struct str data)
{
    return value_of_piece(&(struct piece){
        .facts = *facts,
        .home = here->node->home,
        .run = run_of(here->node),
        .due_ms = facts->expires_ms != 0 ? stage_mono_ms(&here->stage, facts->expires_ms) : 0,
        .put_ms = here->shard->now_ms,
        .time_ms = time_ms,
        .data = data});
}

/* ---- steps of the clock ---- */

static struct str run_name(uint64_t run, char text[PIECE_NAME_MAX])
{
    snprintf(text, PIECE_NAME_MAX, "run-%llx", (unsigned long long)run);
    return str_from_c(text);
}

void retained_step_clock(struct broker_shard *here)
{
    uint8_t fields[FIELDS_BYTES];
    struct writer w = writer_of(fields, sizeof fields);
    char text[PIECE_NAME_MAX];
    const struct vhost *vhost;
    struct hamt_iter iter;

    table_put_i64(&w, STR("offset"), (int64_t)here->stage.wall_offset_ms);
    table_put_i64(&w, STR("since"), (int64_t)clock_mono_ms());
    table_put_i64(&w, STR("home"), here->node->home);
    hamt_iter_init(&iter, catalog_vhosts(here->node->catalog));
    while ((vhost = catalog_next_vhost(&iter))) {
        struct setting_change change =
            deletion_of(vhost, CLOCK_KEY, run_name(run_of(here->node), text));

        change.is_deletion = false;
        change.setting.value = str_of(w.start, writer_len(&w));
        if (broker_view(here, vhost)->settings->kinds[SETTING_MQTT_RETAINED].entries.count > 0)
            setting_change_start(here, &change);
    }
}

/* When the message expires, by the clock of the node that wrote it, after the last step in that run. */
static uint64_t expiry_date_ms(const struct vhost_view *view, const struct piece *head)
{
    char text[PIECE_NAME_MAX];
    const struct setting *step =
        settings_find(view->settings, SETTING_MQTT_RETAINED, CLOCK_KEY, run_name(head->run, text));

    if (!step || table_number(step->value, STR("since")) < head->put_ms)
        return head->facts.expires_ms;
    return head->due_ms + table_number(step->value, STR("offset"));
}

/* Does a message still need this note of a step? */
static bool is_step_needed(const struct vhost_view *view, const struct setting *step)
{
    const struct setting *setting;
    char text[PIECE_NAME_MAX];
    struct hamt_iter iter;

    settings_iter_init(&iter, view->settings, SETTING_MQTT_RETAINED);
    while ((setting = setting_next(&iter)))
        if (str_equals(run_name(table_number(setting->value, STR("run")), text), step->second))
            return true;
    return false;
}

/* ---- messages ---- */

static struct str data_of_piece(struct str packed, uint64_t number)
{
    size_t from = number * RETAINED_PIECE_BYTES;

    return str_of(packed.data + from, MIN(packed.len - from, (size_t)RETAINED_PIECE_BYTES));
}

static void put_later_pieces(struct broker_shard *here, const struct vhost *vhost, struct str key,
                             const struct retained_facts *facts, struct str packed)
{
    char text[PIECE_NAME_MAX];

    for (uint64_t i = piece_count(facts); i-- > 1;) {
        struct setting_change change = deletion_of(vhost, key, piece_name(facts->version, i, text));

        change.is_deletion = false;
        change.skips_disk = true;
        change.setting.value = write_piece(here, facts, 0, data_of_piece(packed, i));
        setting_change_start(here, &change);
        str_free(change.setting.value);
    }
}

static struct retained_facts facts_of(struct broker_shard *here, const struct mqtt_message *message,
                                      struct str packed)
{
    struct retained_facts facts = {.size_bytes = packed.len};
    struct mqtt_property expiry;

    if (packed.len > RETAINED_PIECE_BYTES)
        facts.version = token_generate();
    if (packed.len > 0 && mqtt_property_find(message->properties, MQTT_MESSAGE_EXPIRY, &expiry))
        facts.expires_ms = stage_wall_ms(&here->stage, clock_mono_ms()) + expiry.number * 1000ULL;
    return facts;
}

/* A pending will replaces only what this node has seen, because its client may have retained more through another one. */
static uint64_t time_of_change(struct broker_shard *here, const struct vhost *vhost, struct str key,
                               bool is_pending_will)
{
    const struct vhost_view *view = broker_view(here, vhost);

    if (!here->node->agreed && !find_pending(view, key))
        return 0;
    return MAX(read_head(view, key).time_ms + 1, is_pending_will ? 0 : clock_wall_ms());
}

/* An agreed deletion does not always leave its time behind, so a pending change could undo it. It therefore replaces that change. */
void retained_put(struct broker_shard *here, const struct vhost *vhost, struct str key,
                  const struct mqtt_message *message, enum retained_origin origin,
                  struct str session_key, const struct operation *operation)
{
    char guard[SESSION_GUARD_BYTES];
    struct setting_change head = deletion_of(vhost, key, STR(""));
    struct str packed = message->payload.len > 0 ? mqtt_message_pack(message) : str_dup(STR(""));
    const struct retained_facts facts = facts_of(here, message, packed);
    bool is_pending = (agreed_lacks_majority(here->node) ||
                       (packed.len == 0 && find_pending(broker_view(here, vhost), key))) &&
                      retained_may_be_pending(here, vhost, key, packed.len);
    uint64_t time_ms = time_of_change(here, vhost, key, is_pending && origin == RETAINED_BY_WILL);

    head.operation = *operation;
    head.skips_disk = true;
    head.is_deletion = packed.len == 0;
    head.setting.value = write_piece(here, &facts, time_ms, data_of_piece(packed, 0));
    if (session_key.len > 0)
        head.setting.second = session_record_guard(here->node, session_key, guard);
    put_later_pieces(here, vhost, key, &facts, packed);
    if (head.is_deletion && !is_pending)
        retained_note_deletion(here, vhost, key, time_ms);
    if (is_pending)
        retained_keep_pending(here, vhost, &head);
    else
        setting_change_start(here, &head);
    str_free(head.setting.value);
    str_free(packed);
}

bool retained_was_overtaken(const struct operation *operation)
{
    const struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);

    return operation->refusal.code == 0 && change->status == CATALOG_MISSING &&
           !change->is_deletion && change->setting.kind == SETTING_MQTT_RETAINED;
}

/* For a message that has an expiry. Whoever knows the monotonic clock of the run that wrote it needs no date. A date would be
 * wrong for a moment after each step, because the note of the step and the writer's new time arrive by different ways. */
static uint64_t time_left_ms(const struct node *node, const struct vhost_view *view,
                             const struct piece *head)
{
    uint64_t run = node->run;
    uint64_t now_ms =
        head->run == run_of(node) ? clock_mono_ms() : peer_mono_ms(node, head->home, &run);
    uint64_t end_ms = head->due_ms;

    if (run == 0 || stored_run(run) != head->run) {
        now_ms = clock_wall_ms();
        end_ms = peer_date_ms(node, head->home, expiry_date_ms(view, head));
    }
    return end_ms - MIN(end_ms, now_ms);
}

uint64_t retained_size(struct broker_shard *here, const struct vhost *vhost, struct str key)
{
    return read_head(broker_view(here, vhost), key).facts.size_bytes;
}

/* Returns the packed message on the heap. It has no data if a piece is missing. */
static struct str join_pieces(const struct vhost_view *view, struct str key,
                              const struct piece *head)
{
    const struct retained_facts *facts = &head->facts;
    struct writer w = writer_of(mem_alloc(facts->size_bytes), facts->size_bytes);
    char text[PIECE_NAME_MAX];

    writer_str(&w, head->data);
    for (uint64_t i = 1; i < piece_count(facts); i++)
        writer_str(&w, read_piece(view, key, piece_name(facts->version, i, text)).data);
    if (writer_len(&w) == facts->size_bytes)
        return str_of(w.start, facts->size_bytes);
    mem_free(w.start);
    return str_of(NULL, 0);
}

struct str retained_get(struct broker_shard *here, const struct vhost *vhost, struct str key,
                        uint64_t *ttl_ms)
{
    const struct vhost_view *view = broker_view(here, vhost);
    const struct piece head = read_head(view, key);

    *ttl_ms = head.facts.expires_ms != 0 ? time_left_ms(here->node, view, &head) : 0;
    if (head.facts.size_bytes == 0 || (head.facts.expires_ms != 0 && *ttl_ms == 0))
        return str_of(NULL, 0);
    return join_pieces(view, key, &head);
}

/* ---- outside of a running node's catalog ---- */

/* Messages that a single node or an older release has written have no time, so their bytes are compared. */
static bool is_given_up(const struct piece *own, const struct piece *other)
{
    if (own->time_ms != other->time_ms)
        return own->time_ms > other->time_ms;
    return own->facts.size_bytes != other->facts.size_bytes || !str_equals(own->data, other->data);
}

bool retained_find_given_up(const struct vhost_view *own, const struct vhost_view *other,
                            struct str key, struct saved_retained *out)
{
    const struct piece head = read_piece(own, key, STR(""));
    const struct piece other_head = other ? read_head(other, key) : (struct piece){0};

    if (head.facts.size_bytes == 0 || !is_given_up(&head, &other_head))
        return false;
    *out = (struct saved_retained){.packed = join_pieces(own, key, &head),
                                   .time_ms = head.time_ms,
                                   .expires_ms =
                                       head.facts.expires_ms != 0 ? expiry_date_ms(own, &head) : 0};
    return out->packed.data != NULL;
}

/* The pieces name no run, so all nodes go by the date of the expiry. */
void retained_list_settings(const struct saved_retained *saved, uint32_t home,
                            retained_setting_fn *each, void *context)
{
    struct piece piece = {.facts = {.size_bytes = saved->packed.len,
                                    .version = token_generate(),
                                    .expires_ms = saved->expires_ms},
                          .home = home,
                          .time_ms = saved->time_ms};
    char guard[TIME_GUARD_BYTES];
    char text[PIECE_NAME_MAX];

    for (uint64_t i = piece_count(&piece.facts); i-- > 0;) {
        struct str value;

        piece.data = data_of_piece(saved->packed, i);
        value = value_of_piece(&piece);
        each(context,
             i > 0 ? piece_name(piece.facts.version, i, text) : retained_time_guard(value, guard),
             value);
        str_free(value);
    }
}

/* ---- the index ---- */

void retained_count_change(struct retained_index *index, struct node *node,
                           const struct vhost *vhost, uint64_t bytes_before)
{
    struct mqtt_service *service = CONTAINER_OF(index, struct mqtt_service, retained);

    if (index->bytes == bytes_before)
        return;
    mqtt_usage_of(service, vhost)->retained_bytes += index->bytes - bytes_before;
    share_recount_kind(share_of(node, vhost), SHARE_RETAINED, bytes_before, index->bytes);
}

/* The head has room for any topic and its properties. The result is that of mqtt_long_key. */
static struct str long_key_of(const struct piece *head, struct str key)
{
    struct mqtt_message message;

    return mqtt_message_unpack(head->data, &message) ? mqtt_long_key(message.topic, key)
                                                     : str_of(NULL, 0);
}

void retained_follow(struct retained_index *index, struct broker_shard *here,
                     const struct vhost *vhost, struct str key)
{
    const struct piece head = read_head(broker_view(here, vhost), key);
    uint64_t bytes_before = index->bytes;
    uint64_t count_before = index->count;
    struct str long_key = long_key_of(&head, key);
    const struct retained_facts old =
        retained_index_set(index, vhost, long_key.data ? long_key : key, &head.facts);
    char text[PIECE_NAME_MAX];

    str_free(long_key);
    retained_count_change(index, here->node, vhost, bytes_before);
    if (index->count != count_before)
        mqtt_usage_of(CONTAINER_OF(index, struct mqtt_service, retained), vhost)->retained_count +=
            index->count - count_before;
    if (find_pending(broker_view(here, vhost), key) || find_deletion(broker_view(here, vhost), key))
        retained_plan_pending(CONTAINER_OF(index, struct mqtt_service, retained), here);
    if (head.facts.expires_ms != 0)
        retained_sweep_in(index, here, time_left_ms(here->node, broker_view(here, vhost), &head));
    if (here->follows_others || old.version == head.facts.version)
        return;
    for (uint64_t i = 1; i < piece_count(&old); i++)
        delete_piece(here, vhost, key, piece_name(old.version, i, text));
}

/* Did a crash leave this piece behind, or is it the note of a step that is outdated? Pieces of other nodes may still wait for their head. */
static bool is_orphan(const struct node *node, const struct vhost_view *view,
                      const struct setting *setting)
{
    const struct piece piece = read_piece(view, setting->name, setting->second);

    if (piece.home != node->home)
        return false;
    if (str_equals(setting->name, CLOCK_KEY))
        return !is_step_needed(view, setting);
    return piece.facts.version != read_piece(view, setting->name, STR("")).facts.version;
}

void retained_load(struct retained_index *index, struct broker_shard *here,
                   const struct vhost *vhost)
{
    const struct vhost_view *view = catalog_view(vhost); /* deletions below do not change it */
    const struct setting *setting;
    struct hamt_iter iter;

    settings_iter_init(&iter, view->settings, SETTING_MQTT_RETAINED);
    while ((setting = setting_next(&iter))) {
        if (setting->second.len == 0)
            retained_follow(index, here, vhost, setting->name);
        else if (is_orphan(here->node, view, setting))
            delete_piece(here, vhost, setting->name, setting->second);
    }
    settings_iter_init(&iter, view->settings, SETTING_MQTT_PENDING_RETAINED);
    while ((setting = setting_next(&iter)))
        retained_follow(index, here, vhost, setting->name);
    if (view->settings->kinds[SETTING_MQTT_DELETED].entries.count > 0)
        retained_plan_pending(CONTAINER_OF(index, struct mqtt_service, retained), here);
}

/* ---- searching ---- */

void key_list_add(struct key_list *list, struct str key)
{
    ARRAY_RESERVE(list->data, list->capacity, list->len + 1 + key.len, 0);
    list->data[list->len] = (char)key.len;
    memcpy(list->data + list->len + 1, key.data, key.len);
    list->len += 1 + key.len;
}

void key_list_add_any(void *context, struct str key, const struct retained_facts *facts)
{
    (void)facts;
    key_list_add(context, key);
}

static void search_slice(struct deferred *work, struct shard *shard)
{
    struct retained_search *search = CONTAINER_OF(work, struct retained_search, slice);
    uint64_t bytes_before = search->index->bytes;
    bool has_more = retained_index_continue(search->index, &search->cursor, SEARCH_STEPS,
                                            key_list_add_any, &search->found);

    retained_count_change(search->index, broker_of(shard)->node, search->cursor.vhost,
                          bytes_before); /* it frees levels that it had pinned */
    if (has_more)
        shard_defer(shard, work, search_slice);
    else
        operation_return(&search->operation, broker_of(shard));
}

static void search_index(struct operation *operation, struct broker_shard *here)
{
    struct retained_search *search = CONTAINER_OF(operation, struct retained_search, operation);

    search_slice(&search->slice, here->shard);
}

void retained_search_start(struct broker_shard *here, const struct retained_search *request)
{
    struct retained_search *search =
        operation_new(here, request, sizeof *request, request->cursor.pattern.len);

    operation_keep(&search->operation, &search->cursor.pattern);
    operation_send(&search->operation, here, CATALOG_SHARD, search_index);
}

/* ---- expiry ---- */

/* In a cluster, another message may replace this one before the deletion is agreed. */
static void delete_expired(struct broker_shard *here, const struct vhost *vhost, struct str key,
                           const struct piece *head)
{
    char guard[PIECE_NAME_MAX];

    snprintf(guard, sizeof guard, EXPIRY_GUARD_PREFIX "%llu",
             (unsigned long long)head->facts.expires_ms);
    retained_note_deletion(here, vhost, key, head->time_ms);
    delete_piece(here, vhost, key,
                 peers_have_older(here->node, PEER_VERSION_0_12) ? STR("") : str_from_c(guard));
}

/* One node is enough to delete a message. A node that has only the date may have started with a clock that is ahead. */
static bool is_left_to_others(const struct node *node, const struct vhost_view *view,
                              const struct piece *head)
{
    if (head->home != node->home && peer_home_is_up(node, head->home))
        return true;
    return head->run != run_of(node) && peers_common_date_ms(node) < expiry_date_ms(view, head);
}

uint64_t retained_expire(struct broker_shard *here, const struct vhost *vhost, struct str key)
{
    const struct vhost_view *view = broker_view(here, vhost);
    const struct piece head = read_piece(view, key, STR(""));
    uint64_t left_ms =
        head.facts.expires_ms != 0 ? time_left_ms(here->node, view, &head) : UINT64_MAX;

    if (left_ms == 0 && !is_left_to_others(here->node, view, &head))
        delete_expired(here, vhost, key, &head);
    return left_ms;
}
