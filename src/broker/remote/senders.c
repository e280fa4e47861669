/* SPDX-License-Identifier: Apache-2.0 */
/* A sender is a session of the broker's own. One *attempt* sends all that it keeps to one leader, in order.
 *
 *              a publish fails, or the leader is gone
 *     SENDING ---------------------------------------> WAITING: new publishes are only kept
 *        ^---------------------------------------------'
 *              a new leader, or after a pause: the next attempt
 *
 * Answers to an earlier attempt are ignored, since the next one gets its own. */
#include "broker/remote/senders.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "broker/remote/failover.h"
#include "broker/session/far.h"
#include "broker/remote/publish_numbered.h"
#include "broker/remote/replicas_internal.h"
#include "broker/session/deliver.h"
#include "broker/session/overflow.h"
#include "broker/session/publish_part.h"
#include "broker/state/closed_queues.h"
#include "broker/state/names.h"
#include "broker/state/peers.h"
#include "core/queue/paging/load.h"

/* When a shard keeps more than the first limit, the publishers of queues with a share above the second must wait.
 * So one queue without a leader does not stop those of the others. Above the third limit all of them wait. */
#define KEPT_BYTES_SOFT (16U * 1024U * 1024U)
#define KEPT_BYTES_SHARE (1024U * 1024U)
#define KEPT_BYTES_MAX (64U * 1024U * 1024U)
/* What a kept publish counts for beside its bytes. */
#define KEPT_OVERHEAD 256U

/* Senders look for a new leader so often, while they wait and while they send. */
#define WAITING_LOOK_MS 10U
#define SENDING_LOOK_MS 100U
/* The pause between attempts at the same leader doubles up to this. */
#define PAUSE_MAX_MS 640U
/* A sender that has kept nothing for so long ends. */
#define IDLE_MS 10000U

enum kept_state {
    KEPT_UNSENT,
    KEPT_SENT,
    KEPT_REFUSING, /* the queue has refused it, and the answer follows */
    KEPT_FAILED,   /* the queue may have it or not */
    KEPT_ANSWERED, /* its publisher knows, and the message is gone */
};

struct kept_publish {
    struct message message;
    struct session_ref session;
    enum kept_state state;
    uint64_t seq; /* 0: its publisher has no confirms */
    uint64_t number;
    struct session_ref commit; /* of its transaction (replicas_await_publish) ... */
    uint64_t commit_seq;       /* ... or 0 */
};

/* Owner: senders->by_queue. Freed by: sender_free. */
struct sender {
    struct list link; /* on senders->busy or senders->idle */
    struct senders *senders;
    struct session session;
    const struct vhost *vhost;
    uint64_t queue;
    struct sender_id id;
    uint64_t last_number;
    struct ring kept; /* of struct kept_publish; the first one is not answered */
    uint64_t kept_bytes;
    uint64_t idle_ms; /* since when it keeps nothing */

    /* Of the last attempt. */
    uint64_t version; /* of the view in which it last looked for the leader ... */
    bool has_leader;  /* ... and whether it found one */
    struct queue_ref leader;
    uint32_t epoch;
    uint64_t first_seq; /* in the confirms of `session`: that of the first kept publish */
    uint64_t told_seq;  /* all up to this one have had their answer */
    bool is_waiting;
    uint64_t failed_ms; /* when it first had to wait since the last answer of a leader; or 0 */
    uint64_t retry_ms;
    uint32_t pause_ms;
};

struct senders {
    struct broker_shard *here;
    struct id_map by_queue;
    struct list busy;
    struct list idle; /* the one that has been idle longest is first */
    uint64_t kept_bytes;
    struct timer timer;
};

static struct kept_publish *kept_at(const struct sender *sender, uint32_t i)
{
    return RING_AT(&sender->kept, struct kept_publish, i);
}

static uint64_t now_ms(const struct sender *sender)
{
    return sender->senders->here->shard->now_ms;
}

static bool is_stopping(const struct sender *sender)
{
    return atomic_load(&sender->senders->here->shard->stop_requested);
}

static void look_in(struct senders *senders, uint64_t ms)
{
    struct shard *shard = senders->here->shard;

    if (!timer_is_running(&senders->timer) || senders->timer.due_ms > shard->now_ms + ms)
        timer_start(&shard->timers, &senders->timer, shard->now_ms + ms);
}

/* ---- answering publishers ---- */

static uint64_t bytes_of(const struct message *message)
{
    return queue_out_bytes(message) + KEPT_OVERHEAD;
}

static void tell(struct broker_shard *here, struct session_ref ref, uint64_t seq, bool is_refused)
{
    publish_part_answer(here, &(struct publish_part){.session = ref, .seq = seq}, is_refused);
}

/* A refusal fails the transaction only if its client has no confirm that says so. */
static void answer(struct sender *sender, struct kept_publish *publish, bool is_refused)
{
    struct broker_shard *here = sender->senders->here;
    uint64_t bytes = bytes_of(&publish->message);

    sender->kept_bytes -= bytes;
    sender->senders->kept_bytes -= bytes;
    message_unref(here->shard, &here->queues.descriptors, &publish->message);
    publish->state = KEPT_ANSWERED;
    tell(here, publish->session, publish->seq, is_refused);
    tell(here, publish->commit, publish->commit_seq, is_refused && publish->seq == 0);
}

static void drop_answered(struct sender *sender)
{
    if (sender->kept.count == 0)
        return;
    for (; sender->kept.count > 0 && kept_at(sender, 0)->state == KEPT_ANSWERED;
         sender->first_seq++)
        ring_pop(&sender->kept);
    if (sender->kept.count > 0)
        return;
    sender->is_waiting = false;
    sender->failed_ms = 0;
    sender->idle_ms = now_ms(sender);
    list_remove(&sender->link);
    list_push_back(&sender->senders->idle, &sender->link);
}

static void refuse_kept(struct sender *sender, bool spares_unsent)
{
    for (uint32_t i = 0; i < sender->kept.count; i++) {
        struct kept_publish *publish = kept_at(sender, i);
        if (publish->state != KEPT_ANSWERED && !(spares_unsent && publish->state == KEPT_UNSENT))
            answer(sender, publish, true);
    }
    drop_answered(sender);
}

/* ---- attempts ---- */

static void begin_waiting(struct sender *sender)
{
    if (sender->is_waiting)
        return;
    sender->is_waiting = true;
    if (sender->failed_ms == 0) {
        sender->failed_ms = now_ms(sender);
        sender->pause_ms = WAITING_LOOK_MS;
    }
    sender->retry_ms = now_ms(sender) + sender->pause_ms;
    sender->pause_ms = MIN(2 * sender->pause_ms, PAUSE_MAX_MS);
    look_in(sender->senders, WAITING_LOOK_MS);
}

/* Send the kept publish `i`, whose message is `message`. Takes that reference. */
static void send_one(struct sender *sender, uint32_t i, const struct message *message)
{
    struct broker_shard *here = sender->senders->here;
    struct kept_publish *kept = kept_at(sender, i);
    struct session *publisher = session_find(here, kept->session.slot, kept->session.generation);
    struct numbered_publish publish = {
        .leader = sender->leader,
        .message = *message,
        .tag = {.sender = sender->id,
                .number = kept->number,
                .previous = i > 0 ? kept_at(sender, i - 1)->number : 0,
                .floor = kept_at(sender, 0)->number,
                .epoch = sender->epoch},
        .session = sender->session.ref,
        .seq = confirms_add(&sender->session.confirms, 1),
    };

    if (i == 0)
        sender->first_seq = publish.seq;
    if (publisher && sender->leader.shard != here->shard->id)
        session_note_target(publisher, &sender->leader);
    kept->state = KEPT_SENT;
    publish_numbered(here, &publish);
}

/* Answers find their publish by its place in the ring, so those that are answered leave it first. */
static void send_all(struct sender *sender)
{
    struct broker_shard *here = sender->senders->here;
    uint32_t count = 0;

    for (uint32_t i = 0; i < sender->kept.count; i++)
        if (kept_at(sender, i)->state != KEPT_ANSWERED)
            *kept_at(sender, count++) = *kept_at(sender, i);
    sender->kept.count = count;
    sender->is_waiting = false;
    for (uint32_t i = 0; i < count; i++) {
        struct message message = message_reference(here->shard, &kept_at(sender, i)->message);
        /* The log may have freed the records that were written for its first attempt. */
        message_separate(here->shard, &here->queues.descriptors, &message);
        send_one(sender, i, &message);
    }
}

static bool must_give_up(const struct sender *sender, const struct replicated_queue *queue)
{
    return !queue || is_stopping(sender) ||
           now_ms(sender) >= sender->failed_ms + REPLICA_PATIENCE_MS ||
           failover_is_hopeless(sender->senders->here->node, &queue->group);
}

/* Follow the queue to its present leader, or try the same one again when that is due. */
static void look_for_leader(struct sender *sender)
{
    const struct vhost_view *view = catalog_view(sender->vhost);
    const struct replicated_queue *queue = view_find_replicated(view, sender->queue);
    bool has_leader = queue && queue->placement.leader.slot != LEADERLESS_SLOT;
    bool has_moved = has_leader && (queue->group.epoch != sender->epoch ||
                                    !queue_ref_equals(queue->placement.leader, sender->leader));

    sender->version = view->version;
    sender->has_leader = has_leader;
    if (has_moved) {
        if (queue->placement.unsynced_epoch > sender->epoch)
            refuse_kept(sender, true);
        sender->leader = queue->placement.leader;
        sender->epoch = queue->group.epoch;
    }
    if (sender->kept.count == 0)
        return;
    if (has_moved || (queue && !has_leader))
        begin_waiting(sender);
    if (!sender->is_waiting)
        return;
    if (has_moved ? is_stopping(sender) : must_give_up(sender, queue))
        refuse_kept(sender, false);
    else if (has_moved || (has_leader && now_ms(sender) >= sender->retry_ms))
        send_all(sender);
}

/* ---- answers of leaders ---- */

/* NULL: `seq` belongs to an earlier attempt, or its publish has had an answer. */
static struct kept_publish *find_sent(const struct sender *sender, uint64_t seq)
{
    struct kept_publish *publish;

    if (seq < sender->first_seq || seq - sender->first_seq >= sender->kept.count)
        return NULL;
    publish = kept_at(sender, (uint32_t)(seq - sender->first_seq));
    return publish->state == KEPT_SENT || publish->state == KEPT_REFUSING ? publish : NULL;
}

static void on_refusing(struct session *session, uint64_t seq, struct str full_queue)
{
    struct kept_publish *publish = find_sent(CONTAINER_OF(session, struct sender, session), seq);

    if (!publish)
        return;
    publish->state = KEPT_REFUSING;
    if (full_queue.len > 0)
        overflow_tell(session->broker, publish->session, publish->seq, full_queue);
}

static void on_confirm(struct session *session, uint64_t last, enum confirm_answer how)
{
    struct sender *sender = CONTAINER_OF(session, struct sender, session);
    uint64_t seq = last;

    if (how == CONFIRM_ALL_UP_TO) {
        seq = MAX(sender->first_seq, sender->told_seq + 1);
        sender->told_seq = last;
    }
    for (; seq <= last; seq++) {
        struct kept_publish *publish = find_sent(sender, seq);
        if (publish && how == CONFIRM_REFUSED && publish->state == KEPT_SENT) {
            publish->state = KEPT_FAILED;
            begin_waiting(sender);
        } else if (publish) {
            answer(sender, publish, how == CONFIRM_REFUSED);
            sender->failed_ms = sender->is_waiting ? now_ms(sender) : 0;
        }
    }
    drop_answered(sender);
    if (UNLIKELY(sender->is_waiting) && is_stopping(sender))
        refuse_kept(sender, false);
}

/* ---- life of a sender ---- */

static struct sender *sender_new(struct senders *senders, const struct vhost *vhost, uint64_t queue)
{
    static const struct session_events events = {.confirm = on_confirm, .overflowed = on_refusing};
    struct broker_shard *here = senders->here;
    struct sender *sender = mem_alloc_zero(sizeof *sender);

    sender->senders = senders;
    sender->vhost = vhost;
    sender->queue = queue;
    sender->id = (struct sender_id){
        (uint64_t)here->node->home << SOURCE_NODE_SHIFT | here->shard->id, token_generate()};
    session_open(&sender->session, here, NULL, NULL, NULL, &events);
    list_init(&sender->link);
    id_map_add(&senders->by_queue, queue, sender);
    return sender;
}

static void sender_free(struct sender *sender)
{
    struct broker_shard *here = sender->senders->here;

    for (uint32_t i = 0; i < sender->kept.count; i++)
        if (kept_at(sender, i)->state != KEPT_ANSWERED)
            message_unref(here->shard, &here->queues.descriptors, &kept_at(sender, i)->message);
    (void)id_map_remove(&sender->senders->by_queue, sender->queue);
    list_remove(&sender->link);
    session_end(&sender->session);
    mem_free(sender->kept.items);
    mem_free(sender);
}

static void on_timer(struct timer *timer)
{
    struct senders *senders = CONTAINER_OF(timer, struct senders, timer);

    LIST_FOR_EACH_SAFE (link, &senders->busy) {
        struct sender *sender = CONTAINER_OF(link, struct sender, link);
        look_for_leader(sender);
        look_in(senders, sender->is_waiting ? WAITING_LOOK_MS : SENDING_LOOK_MS);
    }
    LIST_FOR_EACH_SAFE (link, &senders->idle) {
        struct sender *sender = CONTAINER_OF(link, struct sender, link);
        if (now_ms(sender) < sender->idle_ms + IDLE_MS) {
            look_in(senders, IDLE_MS);
            return;
        }
        sender_free(sender);
    }
}

/* ---- what sessions do ---- */

bool senders_are_in_use(const struct broker_shard *here)
{
    return !peers_have_older(here->node, PEER_VERSION_0_8);
}

static bool has_looked(const struct sender *sender)
{
    return sender->version == catalog_view(sender->vhost)->version;
}

static HOT bool keep_and_send(struct broker_shard *here, const struct vhost *vhost, uint64_t queue,
                              const struct kept_publish *publish)
{
    struct senders *senders = replicas_here(here)->senders;
    struct sender *sender = id_map_find(&senders->by_queue, queue);
    struct kept_publish *kept;

    if (UNLIKELY(!sender || !has_looked(sender))) {
        if (!view_find_replicated(catalog_view(vhost), queue))
            return false;
        sender = sender ? sender : sender_new(senders, vhost, queue);
        look_for_leader(sender);
    }
    if (sender->kept.count == 0) {
        list_remove(&sender->link);
        list_push_back(&senders->busy, &sender->link);
        look_in(senders, SENDING_LOOK_MS);
    }
    kept = RING_PUSH(&sender->kept, struct kept_publish);
    *kept = *publish;
    kept->number = ++sender->last_number;
    sender->kept_bytes += bytes_of(&kept->message);
    senders->kept_bytes += bytes_of(&kept->message);
    if (UNLIKELY(!sender->has_leader))
        begin_waiting(sender);
    if (LIKELY(!sender->is_waiting)) {
        const struct message copy = message_reference(here->shard, &kept->message);
        send_one(sender, sender->kept.count - 1, &copy);
    } else if (is_stopping(sender)) {
        refuse_kept(sender, false);
    }
    return true;
}

/* Other replicas cannot undo a transaction, so the message goes outside of it, and the commit waits for the answer. A queue
 * with one member has no other leader, and keeps its part in the transaction. */
static COLD bool send_in_transaction(struct broker_shard *here, const struct vhost *vhost,
                                     uint64_t queue, struct kept_publish *publish)
{
    const struct replicated_queue *replicated = view_find_replicated(catalog_view(vhost), queue);
    uint64_t transaction = here->stage.transaction;

    if (!replicated || replicated->group.count == 1)
        return false;
    publish->commit_seq = replicas_await_publish(here, &publish->commit);
    here->stage.transaction = 0;
    if (!keep_and_send(here, vhost, queue, publish)) { /* it was deleted this instant */
        bool is_refused = closed_queues_refuse(here->node, queue, &publish->message);

        message_unref(here->shard, &here->queues.descriptors, &publish->message);
        tell(here, publish->session, publish->seq, is_refused);
        tell(here, publish->commit, publish->commit_seq, is_refused && publish->seq == 0);
    }
    here->stage.transaction = transaction;
    return true;
}

HOT bool senders_publish(struct broker_shard *here, const struct vhost *vhost, uint64_t queue,
                         struct message *message, struct session_ref session, uint64_t seq)
{
    struct kept_publish publish = {.message = *message, .session = session, .seq = seq};

    if (UNLIKELY(here->stage.transaction != 0))
        return send_in_transaction(here, vhost, queue, &publish);
    return keep_and_send(here, vhost, queue, &publish);
}

void senders_catch_up(struct broker_shard *here, uint64_t queue)
{
    struct sender *sender = id_map_find(&replicas_here(here)->senders->by_queue, queue);

    if (sender && sender->kept.count > 0 && !has_looked(sender) && here->stage.transaction == 0)
        look_for_leader(sender);
}

bool senders_keep_much(const struct broker_shard *here)
{
    return replicas_here(here)->senders->kept_bytes > KEPT_BYTES_SOFT;
}

bool sender_is_behind(const struct broker_shard *here, uint64_t queue)
{
    const struct senders *senders = replicas_here(here)->senders;
    const struct sender *sender = id_map_find(&senders->by_queue, queue);

    return sender &&
           (sender->kept_bytes > KEPT_BYTES_SHARE || senders->kept_bytes > KEPT_BYTES_MAX);
}

bool senders_are_behind(const struct session *session)
{
    const struct route_cache *route = session->route;

    if (LIKELY(!senders_keep_much(session->broker)))
        return false;
    for (uint32_t i = 0; i < route->count; i++)
        if (sender_is_behind(session->broker, route->targets[i].incarnation))
            return true;
    return false;
}

/* ---- life ---- */

struct senders *senders_new(struct broker_shard *here)
{
    struct senders *senders = mem_alloc_zero(sizeof *senders);

    senders->here = here;
    list_init(&senders->busy);
    list_init(&senders->idle);
    timer_init(&senders->timer, on_timer);
    return senders;
}

void senders_stop(struct broker_shard *here)
{
    LIST_FOR_EACH_SAFE (link, &replicas_here(here)->senders->busy) {
        struct sender *sender = CONTAINER_OF(link, struct sender, link);
        if (sender->is_waiting)
            refuse_kept(sender, false);
    }
}

void senders_free(struct broker_shard *here)
{
    struct senders *senders = replicas_here(here)->senders;

    LIST_FOR_EACH_SAFE (link, &senders->busy)
        sender_free(CONTAINER_OF(link, struct sender, link));
    LIST_FOR_EACH_SAFE (link, &senders->idle)
        sender_free(CONTAINER_OF(link, struct sender, link));
    timer_stop(&here->shard->timers, &senders->timer);
    mem_free(senders->by_queue.slots);
    mem_free(senders);
    replicas_here(here)->senders = NULL;
}
