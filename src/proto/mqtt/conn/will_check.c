/* SPDX-License-Identifier: Apache-2.0 */
/* Asks for the permissions of a publish, in the name of a user whose connection is gone. */
#include "proto/mqtt/conn/will_check.h"

#include "base/mem.h"
#include "broker/session/access.h"
#include "broker/state/broker_shard.h"
#include "broker/state/drops.h"
#include "proto/mqtt/codec/topic.h"
#include "proto/mqtt/store/message.h"

/* A node that stops waits for its wills, but for a backend only one or two of these intervals. */
#define STOP_POLL_MS 2000U

/* A check that waits for a backend. The session takes no step meanwhile, and so it stays.
 * Owner: its inquiry. Thread: the session's shard. Freed by: end_wait. */
struct will_wait {
    struct mqtt_session *session;
    struct inquiry *inquiry;
    struct timer timer;
    bool has_seen_stop;
};

/* Returns 0 if the will may be published. The refusal's code is REFUSAL_LATER if a backend must be asked first. */
static int check(const struct mqtt_session *session, struct refusal *refusal)
{
    const struct mqtt_shard *shard = session->shard;
    const struct exchange *exchange =
        view_find_exchange(broker_view(shard->broker, session->vhost), shard->exchange);
    struct identity user = {.client_id = mqtt_will_client_id(session),
                            .rights = rights_ref(session->will_rights)};
    const struct requester by = {.identity = &user};
    struct mqtt_message will;
    struct mqtt_name key;
    int rc;

    identity_set_name(&user, session->record.user);
    rc = check_permission(by, session->vhost, PERMISSION_WRITE, "exchange", shard->exchange,
                          refusal);
    if (rc == 0 && exchange && mqtt_message_unpack(session->record.will, &will)) {
        struct str long_key;

        mqtt_topic_to_key(will.topic, shard->settings->sparkplug, &key);
        long_key = mqtt_long_key(will.topic, mqtt_name_str(&key));
        rc = check_topic(by, session->vhost, PERMISSION_WRITE, exchange,
                         long_key.data ? long_key : mqtt_name_str(&key), refusal);
        str_free(long_key);
    }
    identity_fini(&user);
    return rc;
}

static void drop(struct mqtt_session *session, const char *why)
{
    drops_note(session->shard->broker->node, DROP_MQTT_WILL, session->vhost->name, str_from_c(why));
    mqtt_session_drop_will(session);
}

bool mqtt_will_check_internal(struct mqtt_session *session)
{
    struct refusal refusal;

    if (!session->record.has_internal_user || check(session, &refusal) == 0)
        return true;
    drop(session, refusal.text);
    return false;
}

/* ---- external users ---- */

/* Returns false if the backend must be asked first. */
static bool decide(struct mqtt_session *session)
{
    struct refusal refusal;

    if (check(session, &refusal) == 0) {
        rights_unref(session->will_rights);
        session->will_rights = NULL;
    } else if (refusal.code != REFUSAL_LATER) {
        drop(session, refusal.text);
    }
    return !session->will_rights;
}

static void end_wait(struct will_wait *wait)
{
    struct mqtt_session *session = wait->session;

    timer_stop(&session->shard->broker->shard->timers, &wait->timer);
    mem_free(wait);
    (void)mqtt_session_go_on(&(struct operation){.context = session});
}

static void on_answered(void *context);

static void ask_backend(struct will_wait *wait)
{
    const struct mqtt_session *session = wait->session;

    wait->inquiry =
        inquiry_start(session->will_rights, session->shard->broker->shard, on_answered, wait);
}

static void on_answered(void *context)
{
    struct will_wait *wait = context;

    if (decide(wait->session))
        end_wait(wait);
    else
        ask_backend(wait);
}

static void on_poll(struct timer *timer)
{
    struct will_wait *wait = CONTAINER_OF(timer, struct will_wait, timer);
    struct shard *shard = wait->session->shard->broker->shard;

    if (wait->has_seen_stop) {
        inquiry_forget(wait->inquiry);
        drop(wait->session, "the node stops, and the authorization backend has not answered");
        end_wait(wait);
        return;
    }
    wait->has_seen_stop = shard->stopping;
    timer_start(&shard->timers, timer, shard->now_ms + STOP_POLL_MS);
}

bool mqtt_will_check_external(struct mqtt_session *session)
{
    struct shard *shard = session->shard->broker->shard;
    struct will_wait *wait;

    if (!session->will_rights)
        return false;
    rights_doubt(session->will_rights);
    if (decide(session))
        return false;
    wait = mem_alloc_zero(sizeof *wait);
    wait->session = session;
    timer_init(&wait->timer, on_poll);
    timer_start(&shard->timers, &wait->timer, shard->now_ms + STOP_POLL_MS);
    ask_backend(wait);
    return true;
}
