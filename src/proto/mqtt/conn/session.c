/* SPDX-License-Identifier: Apache-2.0 */
/* The table of sessions, and what makes a session take its steps. */
#include "proto/mqtt/conn/session.h"

#include "base/mem.h"
#include "broker/limits/share_overhead.h"
#include "broker/ops/operation_exchange.h"
#include "broker/state/peers.h"
#include "proto/mqtt/conn/conn.h"
#include "proto/mqtt/conn/late_wills.h"
#include "proto/mqtt/conn/session_majority.h"
#include "proto/mqtt/conn/shared.h"
#include "proto/mqtt/store/quota.h"
#include "io/call.h"

#define RETRY_MS 5000U
/* What a lasting session counts at least. It covers a small will, so an ordinary client can always come back. */
#define SESSION_BYTES 1024U

static struct shard *shard_of(const struct mqtt_session *session)
{
    return session->shard->broker->shard;
}

static void free_session(const struct edit *edit, struct hamt_item *item)
{
    struct mqtt_session *session = CONTAINER_OF(item, struct mqtt_session, item);

    (void)edit;
    timer_stop(&shard_of(session)->timers, &session->timer);
    mqtt_count(mqtt_counts_of(session->shard, session->vhost), MQTT_SESSIONS, -1);
    str_free(session->record.user);
    str_free(session->record.will);
    str_free(session->record.will_id);
    str_free(session->record.will_rest);
    str_free(session->record.shares);
    mqtt_late_will_release(session);
    rights_unref(session->will_rights);
    unreleased_clear(&session->unreleased);
    mem_free(session);
}

void mqtt_sessions_free(struct mqtt_shard *shard)
{
    hamt_clear(&shard->sessions, &shard->edit, free_session);
}

/* ---- memory ---- */

/* The will and the shared subscriptions are both here and in the catalog. */
static uint64_t cost_of(size_t extra_bytes)
{
    return MAX((size_t)SESSION_BYTES, SESSION_BYTES / 2 + 2 * extra_bytes);
}

/* Sessions that do not last are bounded by the limits of connections. */
static void count_memory(struct mqtt_session *session)
{
    struct mqtt_service *service = session->shard->service;
    const struct session_record *record = &session->record;
    bool lasts = session->exists && record->expiry_s > 0;
    uint64_t bytes =
        lasts ? cost_of(record->will.len + record->will_id.len + record->shares.len) : 0;

    if (bytes == session->counted_bytes)
        return;
    service->session_bytes += bytes - session->counted_bytes;
    mqtt_usage_of(service, session->vhost)->session_bytes += bytes - session->counted_bytes;
    session->counted_bytes = bytes;
}

/* ---- working ----
 *
 * A working session keeps the shards from ending, so a node that stops still publishes wills and stores records.
 * A will that waits only in memory does the same until its session's next step, which sees the stop and publishes it. */

static void stop_working(struct mqtt_session *session)
{
    session->is_working = false;
    if (session->is_awaited)
        client_go_on(&session->conn->client);
    session->is_awaited = false;
    calls_release(shard_of(session));
}

static void on_step(struct deferred *work, struct shard *here)
{
    struct mqtt_session *session = CONTAINER_OF(work, struct mqtt_session, step);
    struct mqtt_shard *shard = session->shard;
    bool is_waiting;

    timer_stop(&here->timers, &session->timer);
    session->has_held_will = false;
    is_waiting = mqtt_session_step(session);
    count_memory(session);
    if (is_waiting)
        return;
    session->holds_stop = session->has_held_will;
    if (session->holds_stop)
        calls_hold(here);
    stop_working(session);
    if (!session->conn && !session->next && !session->exists && !session->has_late_write)
        free_session(NULL, hamt_remove(&shard->sessions, &shard->edit, session->item.hash,
                                       session->item.key));
}

static void wake(struct mqtt_session *session)
{
    if (session->is_working)
        return;
    if (session->holds_stop)
        session->holds_stop = false; /* The step takes that hold over. */
    else if (session->conn || session->next)
        calls_hold(shard_of(session));
    else if (!calls_try_hold(shard_of(session)))
        return;
    session->is_working = true;
    shard_defer(shard_of(session), &session->step, on_step);
}

static void on_timer(struct timer *timer)
{
    wake(CONTAINER_OF(timer, struct mqtt_session, timer));
}

void mqtt_session_wake_in(struct mqtt_session *session, uint64_t wait_ms)
{
    struct shard *shard = shard_of(session);

    timer_start(&shard->timers, &session->timer, shard->now_ms + wait_ms);
}

void mqtt_session_refuse_next(struct mqtt_session *session, const char *why)
{
    if (!session->next)
        return;
    mqtt_fail(session->next, MQTT_UNAVAILABLE, "%s", why);
    client_go_on(&session->next->client);
    session->next = NULL;
}

bool mqtt_session_go_on(const struct operation *operation)
{
    struct mqtt_session *session = operation->context;

    if (operation->refusal.code == 0) {
        shard_defer(shard_of(session), &session->step, on_step);
        return true;
    }
    /* A clean start that is refused leaves a session that is still whole. An expired one begins to end again. */
    session->is_ending &= session->has_lost_part;
    mqtt_session_refuse_next(session, operation->refusal.text);
    if (session->is_awaited)
        mqtt_fail(session->conn, MQTT_UNAVAILABLE, "%s", operation->refusal.text);
    mqtt_session_wake_in(session, RETRY_MS);
    stop_working(session);
    return false;
}

/* ---- the clock ---- */

uint64_t mqtt_session_now_ms(const struct mqtt_session *session)
{
    return stage_wall_ms(&session->shard->broker->stage, clock_mono_ms());
}

/* RabbitMQ measures a session's expiry with a timer, so no step shortens it, not even if the start has read its date. */
static void step_session(struct mqtt_session *session, int64_t step_ms)
{
    struct session_record *record = &session->record;
    int64_t ended_ms = (int64_t)record->ended_ms;

    if (!session->is_ours || !session->exists || record->ended_ms == 0 ||
        (record->expiry_s == MQTT_NEVER && record->will.len == 0))
        return;
    if (step_ms > 0 || !session->is_end_restored)
        ended_ms = MAX(ended_ms + step_ms, 1);
    record->ended_ms = MIN((uint64_t)ended_ms, mqtt_session_now_ms(session));
    session->is_dirty = true;
    wake(session);
}

void mqtt_sessions_step_clock(struct clock_follower *follower, int64_t step_ms)
{
    struct hamt_item *item;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &CONTAINER_OF(follower, struct mqtt_shard, clock)->sessions);
    while ((item = hamt_iter_next(&iter)))
        step_session(CONTAINER_OF(item, struct mqtt_session, item), step_ms);
}

/* ---- the table ---- */

/* Equal client ids of different vhosts never have equal hashes. */
static uint64_t hash_of(const struct vhost *vhost, struct str session_key)
{
    return view_hash(catalog_view(vhost), session_key) ^ hamt_hash_integer(vhost->incarnation);
}

static struct mqtt_session *find(const struct mqtt_shard *shard, const struct vhost *vhost,
                                 struct str session_key)
{
    return (struct mqtt_session *)hamt_find(&shard->sessions, hash_of(vhost, session_key),
                                            session_key);
}

static struct mqtt_session *find_or_add(struct mqtt_shard *shard, struct vhost *vhost,
                                        struct str session_key)
{
    struct mqtt_session *session = find(shard, vhost, session_key);
    char *text;

    if (session)
        return session;
    session = mem_alloc_zero(sizeof *session + session_key.len);
    text = session->session_key;
    session->item = (struct hamt_item){hash_of(vhost, session_key), str_place(session_key, &text)};
    session->shard = shard;
    session->vhost = vhost;
    timer_init(&session->timer, on_timer);
    hamt_put(&shard->sessions, &shard->edit, &session->item);
    mqtt_count(mqtt_counts_of(shard, vhost), MQTT_SESSIONS, 1);
    return session;
}

bool mqtt_session_is_local(const struct node *node, const struct session_record *record)
{
    struct peer_facts facts;

    return record->home == node->home || !peer_find(node, record->home, &facts);
}

void mqtt_session_check(struct mqtt_shard *shard, struct vhost *vhost, struct str session_key,
                        bool is_wanted)
{
    struct session_record record;
    bool is_local = session_record_read(broker_view(shard->broker, vhost), session_key, &record) &&
                    mqtt_session_is_local(shard->broker->node, &record);
    struct mqtt_session *session =
        is_local ? find_or_add(shard, vhost, session_key) : find(shard, vhost, session_key);

    if (!session)
        return;
    session->is_wanted |= is_wanted;
    wake(session);
}

void mqtt_session_check_pending(struct mqtt_shard *shard, struct vhost *vhost,
                                struct str session_key)
{
    struct session_record unagreed;
    struct mqtt_session *session;

    session_record_drop_outdated(shard->broker, vhost, session_key);
    if (find(shard, vhost, session_key) ||
        !session_record_read_unagreed(broker_view(shard->broker, vhost), session_key, &unagreed))
        return;
    session = find_or_add(shard, vhost, session_key);
    mqtt_majority_recover_will(session, &unagreed);
    wake(session);
}

/* A record without a user may be of an import that a restart has interrupted, and so lack some of its groups. */
static bool is_outside_group(const struct session_record *record, struct str filter)
{
    return record->user.len > 0 && !mqtt_shares_have(record, filter);
}

/* A binding does not tell the options of a shared subscription. With QoS 1 the member loses nothing. */
void mqtt_session_import_share(struct mqtt_shard *shard, const struct bind *bind)
{
    struct mqtt_session *session;
    struct session_record record;
    struct str session_key;
    struct str filter;
    bool has_record;

    if (!mqtt_share_read_member(bind, &session_key, &filter))
        return;
    session = find(shard, bind->vhost, session_key);
    has_record = session_record_read(broker_view(shard->broker, bind->vhost), session_key, &record);
    if (!session && !has_record) {
        session = find_or_add(shard, bind->vhost, session_key);
        mqtt_session_adopt(session, NULL);
        session->exists = session->is_imported = true;
    }
    if (session && session->is_imported && session->is_ours && !session->is_ending) {
        (void)mqtt_shares_set(session, filter, &(struct mqtt_options){.qos = 1});
        wake(session);
    } else if (is_outside_group(session && session->is_ours ? &session->record : &record, filter)) {
        mqtt_share_undo_import(shard->broker, bind);
    }
}

void mqtt_session_revoke(struct mqtt_session *session)
{
    mqtt_session_drop_will(session);
    str_free(session->record.user);
    session->record.user = str_of(NULL, 0);
    session->record.has_internal_user = false;
}

void mqtt_sessions_end_user(struct mqtt_shard *shard, struct str user)
{
    struct mqtt_session *session;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &shard->sessions);
    while ((session = (struct mqtt_session *)hamt_iter_next(&iter))) {
        if (!session->record.has_internal_user || !str_equals(session->record.user, user))
            continue;
        mqtt_session_revoke(session);
        wake(session);
    }
}

/* ---- for connections ---- */

bool mqtt_session_has_room(const struct mqtt_conn *conn, size_t extra_bytes)
{
    struct mqtt_service *service = conn->shard->service;
    const struct vhost *vhost = conn->client.base.vhost;
    const struct mqtt_session *session = find(conn->shard, vhost, conn->session_key);
    uint64_t before = session ? session->counted_bytes : 0;
    uint64_t more = MAX(cost_of(extra_bytes), before) - before;
    uint64_t own_bytes = mqtt_usage_of(service, vhost)->session_bytes + more;

    if (more == 0)
        return true;
    return own_bytes <= share_overhead_max(vhost->share) &&
           mqtt_quota_allows(service->node, own_bytes, service->session_bytes + more,
                             conn->shard->settings->sessions_max_bytes);
}

void mqtt_session_claim(struct mqtt_conn *conn)
{
    struct mqtt_session *session =
        find_or_add(conn->shard, conn->client.base.vhost, conn->session_key);

    mqtt_session_refuse_next(session, "a newer connection has the same client id");
    session->next = conn;
    session->has_probed = false;
    session->ask_again_ms = 0;
    session->claim_until_ms = shard_of(session)->now_ms + MQTT_CLAIM_MS;
    client_wait(&conn->client);
    wake(session);
}

void mqtt_session_release(struct mqtt_session *session)
{
    wake(session);
    session->conn->session = NULL;
    session->conn = NULL;
    session->record.ended_ms = mqtt_session_now_ms(session);
    session->is_end_restored = session->has_own_end = false;
    session->is_dirty = true;
}

void mqtt_session_save(struct mqtt_session *session)
{
    client_wait(&session->conn->client);
    session->is_awaited = true;
    wake(session);
}

void mqtt_session_note_change(struct mqtt_session *session)
{
    session->is_dirty = true;
    wake(session);
}

uint32_t mqtt_session_variant(const struct mqtt_conn *conn, const struct session_record *stored)
{
    const struct mqtt_session *session = find(conn->shard, conn->channel.vhost, conn->session_key);

    return session && session->conn && session->is_ours ? session->record.variant : stored->variant;
}

void mqtt_session_set_queues(struct mqtt_session *session, uint32_t queues)
{
    if (session->record.queues == queues)
        return;
    session->record.queues = queues;
    session->record.is_unused &= queues == 0;
    mqtt_session_note_change(session);
}

void mqtt_session_note_use(struct mqtt_session *session)
{
    if (!session || !session->record.is_unused)
        return;
    session->record.is_unused = false;
    session->is_dirty = true;
    wake(session);
}

void mqtt_session_drop_will(struct mqtt_session *session)
{
    str_free(session->record.will);
    str_free(session->record.will_id);
    str_free(session->record.will_rest);
    session->record.will = session->record.will_id = session->record.will_rest = str_of(NULL, 0);
    mqtt_late_will_release(session);
    rights_unref(session->will_rights);
    session->will_rights = NULL;
    session->links_until_ms = 0;
    session->is_dirty = true;
}
