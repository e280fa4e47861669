/* SPDX-License-Identifier: Apache-2.0 */
/* One message is published by a session of its own, which lives until the message is confirmed. */
#include "base/err.h"
#include "base/mem.h"
#include "broker/control/draft.h"
#include "broker/control/stream_declaration.h"
#include "broker/exchange/intake.h"
#include "broker/limits/share.h"
#include "broker/stats/sampler.h"
#include "io/call.h"

#include <errno.h>

#define TIMEOUT_MS 30000U
/* When the log has failed no confirm comes: look for that. */
#define WATCH_MS 200U

/* Owner: who asked, or when he has given up the call. Freed by: its owner. */
struct publish_call {
    struct call call;
    bool is_broker;
    struct identity identity;
    struct str vhost;
    struct str stream; /* "": the message is routed */
    struct message_draft draft;
    struct draft_parts parts;
    struct session session;
    struct timer watch;
    enum publish_outcome outcome;
    struct refusal refusal;
    char text[];
};

static void free_call(struct publish_call *ask)
{
    identity_fini(&ask->identity);
    mem_free(ask);
}

static void on_given_up(struct call *call)
{
    free_call(CONTAINER_OF(call, struct publish_call, call));
}

/* ---- the end ---- */

static void count_publish(struct publish_call *ask)
{
    struct session *session = &ask->session;

    session->vhost = catalog_find_vhost(session->broker->node->catalog, ask->vhost);
    if (!session->vhost || !session->route || ask->stream.len > 0)
        return;
    session_count_route(session);
    session->counts.returned =
        session->counts.unrouted; /* The answer says that it was not routed. */
    sampler_add_request_session(session);
}

static void end(struct publish_call *ask, int status)
{
    timer_stop(&ask->session.broker->shard->timers, &ask->watch);
    count_publish(ask);
    session_end(&ask->session);
    call_end(&ask->call, status);
}

static void on_told(struct call *call, struct shard *shard)
{
    (void)shard;
    end(CONTAINER_OF(call, struct publish_call, call), 0);
}

/* The session is still in use, so it ends in the next turn. */
static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    struct publish_call *ask = CONTAINER_OF(session, struct publish_call, session);

    (void)tag;
    timer_stop(&session->broker->shard->timers, &ask->watch);
    ask->outcome = answer == CONFIRM_REFUSED ? PUBLISH_REJECTED : PUBLISH_SAFE;
    call_go_on(&ask->call, session->broker->shard, on_told);
}

static void on_watch(struct timer *timer)
{
    struct publish_call *ask = CONTAINER_OF(timer, struct publish_call, watch);
    struct shard *shard = ask->session.broker->shard;

    if (shard->stopping || node_has_failed(ask->session.broker->node))
        end(ask, ERR_STOPPED);
    else
        timer_start(&shard->timers, timer, shard->now_ms + WATCH_MS);
}

/* ---- on its way ---- */

/* False: no confirm will come. */
static bool send_message(struct publish_call *ask, struct message *message)
{
    struct session *session = &ask->session;
    struct broker_shard *here = session->broker;
    struct intake intake;

    intake_init(&intake, ORIGIN_API, true);
    if (intake_check(session, &intake, message, &ask->refusal) != INTAKE_ADMITTED) {
        message_unref(here->shard, &here->queues.descriptors, message);
        return false;
    }
    session->is_confirming = !intake.result.is_unroutable; /* traces show such a message, too */
    (void)intake_publish(session, &intake, message);
    return session->is_confirming;
}

static bool send_to_stream(struct publish_call *ask, struct message *message)
{
    struct broker_shard *here = ask->session.broker;
    const struct queue_record *stream =
        view_find_stream(broker_route_view(here, ask->session.vhost), ask->stream);

    if (stream)
        session_publish_to(&ask->session, &stream->ref, 1, message);
    else
        message_unref(here->shard, &here->queues.descriptors, message);
    return stream != NULL;
}

static void publish(struct publish_call *ask, struct broker_shard *here, struct vhost *vhost)
{
    static const struct session_events events = {.confirm = on_confirm};
    struct message message = draft_finish(&ask->draft, &ask->parts, here);

    session_open(&ask->session, here, NULL, vhost, ask->is_broker ? NULL : &ask->identity, &events);
    ask->session.is_confirming = true;
    timer_init(&ask->watch, on_watch);
    if (!(ask->stream.len > 0 ? send_to_stream(ask, &message) : send_message(ask, &message))) {
        end(ask, ask->refusal.code == 0 ? 0 : ERR_REFUSED);
        return;
    }
    ask->session.vhost = NULL; /* it may be deleted before the confirm comes */
    timer_start(&here->shard->timers, &ask->watch, here->shard->now_ms + WATCH_MS);
}

static void start(struct call *call, struct shard *shard)
{
    struct publish_call *ask = CONTAINER_OF(call, struct publish_call, call);
    struct broker_shard *here = broker_of(shard);
    struct vhost *vhost;

    if (!draft_copy_body(&ask->draft, &ask->parts, shard)) {
        call_go_on(call, shard, start);
        return;
    }
    vhost = catalog_find_vhost(here->node->catalog, ask->vhost);
    if (vhost) {
        publish(ask, here, vhost);
        return;
    }
    draft_drop(&ask->parts, shard);
    call_end(call, ERR_NOT_FOUND);
}

/* ---- asking ---- */

static struct publish_call *make_call(const struct identity *by, struct str vhost,
                                      struct str stream, const struct message_draft *draft)
{
    size_t len = vhost.len + stream.len + draft_bytes(draft);
    struct publish_call *ask = mem_alloc(sizeof *ask + len);
    char *at = ask->text;

    memset(ask, 0, sizeof *ask);
    ask->call.ended = on_given_up;
    ask->is_broker = !by;
    if (by)
        ask->identity = identity_copy(by);
    ask->vhost = str_place(vhost, &at);
    ask->stream = str_place(stream, &at);
    ask->draft = draft_place(draft, &at);
    return ask;
}

static int run(struct node *node, struct publish_call *ask, enum publish_outcome *outcome,
               struct refusal *refusal)
{
    int rc = call_wait(&ask->call, node->shards->shards[CATALOG_SHARD], start, TIMEOUT_MS);

    if (rc == -ETIMEDOUT)
        return rc; /* and `ask` is the call's */
    *outcome = ask->outcome;
    *refusal = ask->refusal;
    free_call(ask);
    return rc;
}

int messages_publish(struct node *node, const struct identity *by, struct str vhost,
                     const struct message_draft *draft, enum publish_outcome *outcome,
                     struct refusal *refusal)
{
    if (node_alarms(node) != 0)
        return ERR_AGAIN;
    if (vhost_alarms_by_name(node, vhost) & ALARMS_OF_VHOST)
        return refuse(refusal, REFUSAL_RESOURCE_LOCKED,
                      "max-bytes of vhost '%.*s' is reached: try again later", STR_ARG(vhost));
    if (draft->body.len > node_limits(node)->message_max_bytes)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "message size %zu is larger than configured max size %llu", draft->body.len,
                      (unsigned long long)node_limits(node)->message_max_bytes);
    return run(node, make_call(by, vhost, STR(""), draft), outcome, refusal);
}

int messages_tell_stream(struct node *node, struct str vhost, struct str stream,
                         const struct message_draft *draft, enum publish_outcome *outcome,
                         struct refusal *refusal)
{
    return run(node, make_call(NULL, vhost, stream, draft), outcome, refusal);
}
