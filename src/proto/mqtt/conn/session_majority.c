/* SPDX-License-Identifier: Apache-2.0 */
/* To learn whether a majority answers, a session writes an empty entry to etcd, which does no harm if it arrives late. */
#include "proto/mqtt/conn/session_majority.h"

#include "broker/metadata/agreed.h"
#include "broker/state/peers.h"
#include "proto/mqtt/conn/conn.h"
#include "proto/mqtt/conn/queues.h"

/* A session that waits for the majority looks again at this interval. */
#define MAJORITY_POLL_MS 1000U

static const struct node *node_of(const struct mqtt_session *session)
{
    return session->shard->broker->node;
}

/* The wait for another node's connection begins only now, however long the probe took. */
static void on_probed(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_session *session = operation->context;

    session->claim_until_ms = here->shard->now_ms + MQTT_CLAIM_MS;
    mqtt_session_go_on(operation);
}

static void start_probe(struct mqtt_session *session)
{
    agreed_refresh_start(session->shard->broker,
                         &(struct operation){.done = on_probed, .context = session});
}

/* Older nodes know no guards (session_guard.h), so a late record could replace that of a persistent session there. */
static bool may_go_without_majority(const struct mqtt_session *session)
{
    const struct node *node = node_of(session);

    return session_record_has_guards(node) && agreed_is_alone(node->agreed) &&
           !mqtt_any_durable_queue(session);
}

bool mqtt_majority_lets_pass(const struct mqtt_session *session,
                             const struct session_record *stored)
{
    return session_record_is_clean(stored) && session->next->request->expiry_s == 0 &&
           may_go_without_majority(session);
}

void mqtt_majority_pass(struct mqtt_session *session, const struct session_record *stored)
{
    session->has_passed_record = true;
    session->passed_home = stored->home;
    session->passed_began_ms = stored->began_ms;
}

/* After an outage both nodes write their records, in any order. The older connection is usually the dead one. */
static bool has_newer_connection(const struct mqtt_session *session,
                                 const struct session_record *stored)
{
    return session->conn && session->is_ours && session->began_without_majority &&
           stored->began_ms != 0 && stored->began_ms < session->record.began_ms;
}

bool mqtt_majority_passes_over(struct mqtt_session *session, const struct session_record *stored)
{
    if (!stored || stored->home == node_of(session)->home || !session_record_is_clean(stored)) {
        session->has_passed_record = false;
    } else if (!session->has_passed_record || stored->home != session->passed_home ||
               stored->began_ms != session->passed_began_ms) {
        session->has_passed_record = has_newer_connection(session, stored);
        session->passed_home = stored->home;
        session->passed_began_ms = stored->began_ms;
        session->is_stored &= !session->has_passed_record;
        session->is_dirty |= session->has_passed_record;
    }
    return session->has_passed_record;
}

static bool is_persistent_at_home(const struct mqtt_session *session)
{
    return session->is_ours && session->exists && session->is_stored && !session->is_ending &&
           session->record.expiry_s > 0 && session_record_has_guards(node_of(session));
}

/* A session that has lost a queue would need changes of the metadata. */
static bool may_resume_without_majority(const struct mqtt_session *session)
{
    const struct node *node = node_of(session);
    struct session_record stored;

    return is_persistent_at_home(session) && agreed_lacks_majority(node) &&
           !session->next->clean_start && session->next->request->expiry_s > 0 &&
           session_record_read(broker_view(session->shard->broker, session->vhost),
                               session->item.key, &stored) &&
           stored.home == node->home && !mqtt_has_lost_subscriptions(session);
}

bool mqtt_majority_keeps_record_pending(struct mqtt_session *session)
{
    uint64_t poll_ms = session->shard->broker->shard->now_ms + MAJORITY_POLL_MS;

    if (!agreed_lacks_majority(node_of(session)) || !session->is_stored ||
        !session_record_has_guards(node_of(session)))
        return false;
    session->has_late_write |=
        !session->exists; /* The session stays until its record is deleted. */
    if (!timer_is_running(&session->timer) || session->timer.due_ms > poll_ms)
        mqtt_session_wake_in(session, MAJORITY_POLL_MS);
    return true;
}

/* A record that was passed over may have changed in the meantime, which this node must see before it replaces it. */
bool mqtt_majority_holds_record(struct mqtt_session *session)
{
    bool must_wait =
        session->exists && session_record_is_clean(&session->record) &&
        (may_go_without_majority(session) ||
         (session->has_passed_record && agreed_may_be_outdated(session->shard->broker)));

    if (must_wait && !timer_is_running(&session->timer))
        mqtt_session_wake_in(session, MAJORITY_POLL_MS);
    return must_wait;
}

static void on_will_kept(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    mqtt_session_go_on(operation);
}

/* This is a step's last part, so a record that is still dirty is being held. */
bool mqtt_majority_keep_will(struct mqtt_session *session)
{
    struct broker_shard *here = session->shard->broker;
    const struct session_record *record = &session->record;
    bool has_will = session->is_ours && !session->is_stored && record->will.len > 0;
    struct session_record kept;
    bool is_kept =
        session_record_read_unagreed(broker_view(here, session->vhost), session->item.key, &kept);
    bool is_current =
        is_kept && kept.began_ms == record->began_ms && str_equals(kept.will, record->will);
    bool must_write = has_will && session->is_dirty && !is_current;
    bool must_delete = !has_will && is_kept;

    if (!must_write && !must_delete)
        return false;
    session_record_write_unagreed(here, session->vhost, session->item.key,
                                  must_write ? record : NULL,
                                  &(struct operation){.done = on_will_kept, .context = session});
    return true;
}

/* The session has ended, so it does not write a record that would replace another node's. */
void mqtt_majority_recover_will(struct mqtt_session *session, const struct session_record *unagreed)
{
    struct session_record stored;
    bool has_record = session_record_read(broker_view(session->shard->broker, session->vhost),
                                          session->item.key, &stored);

    if (has_record && (!session_record_is_clean(&stored) || stored.began_ms >= unagreed->began_ms))
        return;
    mqtt_session_adopt(session, unagreed);
    session->is_stored = session->is_dirty = false;
    if (has_record)
        mqtt_majority_pass(session, &stored);
}

/* Would `next` close a connection on any node, or end a persistent session? */
static bool would_displace(const struct mqtt_session *session)
{
    const struct node *node = node_of(session);
    struct session_record stored;

    if (session->conn)
        return true;
    if (!session_record_read(broker_view(session->shard->broker, session->vhost), session->item.key,
                             &stored))
        return false;
    if (session->next->clean_start && !session_record_is_clean(&stored))
        return true;
    return stored.home != node->home && stored.ended_ms == 0 && peer_home_is_up(node, stored.home);
}

bool mqtt_majority_check_next(struct mqtt_session *session)
{
    const struct node *node = node_of(session);
    bool has_shares = session->is_ours && session->record.shares.len > 0;
    struct refusal refusal;

    if (!node->agreed || may_resume_without_majority(session))
        return false;
    if (agreed_check(node, &refusal) != 0) {
        if (session->next->request->expiry_s > 0 || has_shares || !may_go_without_majority(session))
            mqtt_session_refuse_next(session, refusal.text);
        return false;
    }
    if (!agreed_lacks_majority(node) && (session->has_probed || !would_displace(session)))
        return false;
    session->has_probed = true;
    start_probe(session);
    return true;
}

bool mqtt_majority_await_late_write(struct mqtt_session *session)
{
    if (!session->has_late_write || session->exists)
        return false;
    if (agreed_lacks_majority(node_of(session))) {
        /* This replaces the expiry timer, which is due at once for a session that has ended. */
        mqtt_session_wake_in(session, MAJORITY_POLL_MS);
        return false;
    }
    session->has_late_write = false;
    start_probe(session);
    return true;
}
