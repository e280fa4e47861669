/* SPDX-License-Identifier: Apache-2.0 */
/* Layout and handling of the broker's mail. */
#include "broker/session/mail.h"

#include "base/bug.h"
#include "base/mem.h"
#include "broker/session/far.h"
#include "broker/session/deliver.h"
#include "broker/session/places.h"
#include "broker/session/publish_internal.h"
#include "broker/state/service.h"
#include "core/queue/lane/unconfirmed.h"
#include "core/queue/model/consumer.h"

/* A mark follows so many bytes of publishes to a shard, which sends it back when it has taken them. */
#define MARK_BYTES ((uint64_t)256 << 10)
/* A shard that has yet to send back the marks of more than this is behind. */
#define IN_TRANSIT_BYTES_MAX ((uint64_t)1 << 20)

enum mail_kind {
    MAIL_PUBLISH = MAIL_USER, /* its entry is full, so the kind tells the enum ticket_offer */
    MAIL_PUBLISH_OFFERED = MAIL_PUBLISH + TICKET_OFFERED,
    MAIL_PUBLISH_DEFERRABLE = MAIL_PUBLISH + TICKET_DEFERRABLE,
    MAIL_FANOUT,
    MAIL_DELIVER,
    MAIL_SETTLE,
    MAIL_CONFIRM,
    MAIL_CREDIT,
    MAIL_ASK,
    MAIL_RECALL,
    MAIL_RETURN,
    MAIL_ACTIVITY,
    MAIL_CANCELLED,
    MAIL_REPLY,
    MAIL_MOVE,
    MAIL_TRANSACTION,
    MAIL_HOME_CHANGED,
    MAIL_DECLINE,
    MAIL_ACKNOWLEDGE,
    MAIL_FENCE,
    MAIL_FENCED,
    MAIL_MARK,
    MAIL_MARK_BACK,
    MAIL_PING,
    MAIL_PING_ANSWER,
};

struct publish_mail {
    struct mail_header header;
    uint32_t queue_slot;
    uint64_t incarnation;
    struct message message;
    uint32_t session_slot;
    uint32_t session_generation;
    uint64_t seq; /* 0: no confirm asked */
};

struct fanout_mail {
    struct mail_header header;
    uint32_t count;
    struct queue_ref *targets;
    struct message message;
    uint32_t session_slot;
    uint32_t session_generation;
    uint64_t seq;
};

struct deliver_mail {
    struct mail_header header;
    uint32_t name_epoch; /* the parts of a struct message_name, whose padding has no room here */
    uint64_t name_sequence;
    struct subscription *subscription;
    uint64_t position;
    struct message message;
};

struct settle_mail {
    struct mail_header header;
    uint32_t how; /* enum queue_settle_how; of MAIL_ACKNOWLEDGE, enum ack_step */
    struct ledger_run run;
};

struct fence_mail {
    struct mail_header header;
    bool writes_deferred;
};

struct mark_mail {
    struct mail_header header;
    uint64_t bytes;
};

struct confirm_mail {
    struct mail_header header;
    uint32_t session_slot;
    uint32_t session_generation;
    uint64_t first;
    uint64_t count;
    bool is_refused;
};

struct credit_mail {
    struct mail_header header;
    uint32_t window;
    struct consumer_ref consumer;
    bool keeps_turn;
};

/* MAIL_ASK, MAIL_RETURN, MAIL_ACTIVITY. The subscription is alive, as for a delivery. */
struct places_mail {
    struct mail_header header;
    uint32_t count;
    struct subscription *subscription;
};

struct ping_mail {
    struct mail_header header;
    struct subscription *subscription;
    struct byte_ping ping;
};

struct ping_answer_mail {
    struct mail_header header;
    struct consumer_ref consumer;
    uint32_t steps;
    uint32_t shared_steps;
};

struct cancelled_mail {
    struct mail_header header;
    uint32_t session_slot;
    uint32_t session_generation;
    uint32_t subscription;
    uint64_t next_offset;
};

struct reply_mail {
    struct mail_header header;
    uint32_t session_slot;
    uint32_t session_generation;
    uint32_t home;
    uint64_t token;
    struct message message;
    uint32_t sender_vhost;
    uint16_t session_shard;
};

struct move_mail {
    struct mail_header header;
    void *moving;
    void (*run)(struct broker_shard *there, void *moving);
};

struct transaction_mail {
    struct mail_header header;
    uint64_t transaction;
};

struct home_mail {
    struct mail_header header;
    enum home_state state;
    struct queue_ref queue;
};

static_assert(sizeof(struct publish_mail) <= MAIL_BYTES, "one entry");
static_assert(sizeof(struct fanout_mail) <= MAIL_BYTES, "one entry");
static_assert(sizeof(struct deliver_mail) <= MAIL_BYTES, "one entry");
static_assert(sizeof(struct settle_mail) <= MAIL_BYTES, "one entry");
static_assert(sizeof(struct reply_mail) <= MAIL_BYTES, "one entry");

/* Owner: the broker_shard. Thread: its shard. */
struct mail_state {
    struct confirm_run confirm_run;
    uint64_t touching; /* bit i: shard i was told of the transaction that works here now */
    uint64_t far_transaction[SHARDS_MAX]; /* that the mail of shard i belongs to; 0: none */
    /* The bytes of publishes to shard i that no mark has followed yet, and those whose mark is not back. */
    uint64_t unmarked_bytes[SHARDS_MAX];
    uint64_t marked_bytes[SHARDS_MAX];
    /* The last message that may come again for another queue. It holds a reference to its descriptor until the end
     * of the turn, and `shared` is NULL if there is none. */
    struct message last_broadcast;
};

static struct mail_state *state_of(const struct broker_shard *here)
{
    return here->services[SERVICE_MAIL];
}

void mail_init(struct broker_shard *here)
{
    shard_service_new(here, SERVICE_MAIL, sizeof(struct mail_state));
}

static void *put(struct broker_shard *from, uint16_t to, enum mail_kind kind)
{
    struct mail_header *header = shard_post(from->shard, to);
    header->kind = (uint32_t)kind;
    return header;
}

/* ---- moves ---- */

void broker_move(struct broker_shard *from, uint16_t to, void *moving,
                 void (*run)(struct broker_shard *there, void *moving))
{
    struct move_mail *mail = put(from, to, MAIL_MOVE);
    mail->moving = moving;
    mail->run = run;
}

/* ---- transactions ---- */

static void mail_transaction(struct broker_shard *from, uint16_t to, uint64_t transaction)
{
    struct transaction_mail *mail = put(from, to, MAIL_TRANSACTION);
    mail->transaction = transaction;
}

void mail_begin_transaction(struct broker_shard *from)
{
    state_of(from)->touching = 0;
}

uint64_t mail_end_transaction(struct broker_shard *from)
{
    uint64_t reached = state_of(from)->touching;

    for (uint64_t rest = reached; rest != 0; rest &= rest - 1)
        mail_transaction(from, (uint16_t)__builtin_ctzll(rest), 0);
    state_of(from)->touching = 0;
    return reached;
}

/* Work of the transaction that runs here goes to shard `to`: that shard is told before. */
static void transaction_reaches(struct broker_shard *here, uint16_t to)
{
    if (LIKELY(here->stage.transaction == 0) || (state_of(here)->touching >> to & 1))
        return;
    state_of(here)->touching |= 1ULL << to;
    mail_transaction(here, to, here->stage.transaction);
}

/* It came: what `from` sends belongs to the transaction (0: to none again). */
static void transaction_from(struct broker_shard *here, uint16_t from, uint64_t transaction)
{
    state_of(here)->far_transaction[from] = transaction;
}

/* Around handling one mail of `from`. */
static void transaction_enter(struct broker_shard *here, uint16_t from)
{
    here->stage.transaction = state_of(here)->far_transaction[from];
}

static void transaction_leave(struct broker_shard *here)
{
    here->stage.transaction = 0;
}

/* ---- publishes in transit ---- */

static void mail_mark(struct broker_shard *from, uint16_t to, enum mail_kind kind, uint64_t bytes)
{
    struct mark_mail *mail = put(from, to, kind);
    mail->bytes = bytes;
}

static COLD void mark_publishes(struct broker_shard *from, uint16_t to)
{
    struct mail_state *state = state_of(from);

    mail_mark(from, to, MAIL_MARK, state->unmarked_bytes[to]);
    state->marked_bytes[to] += state->unmarked_bytes[to];
    state->unmarked_bytes[to] = 0;
}

static inline void count_in_transit(struct broker_shard *from, uint16_t to,
                                    const struct message *message)
{
    uint64_t *unmarked_bytes = &state_of(from)->unmarked_bytes[to];

    *unmarked_bytes += MAX(message->length, message->body_bytes);
    if (UNLIKELY(*unmarked_bytes >= MARK_BYTES))
        mark_publishes(from, to);
}

bool mail_is_behind(const struct broker_shard *from, uint64_t shards)
{
    for (uint64_t rest = shards; rest != 0; rest &= rest - 1)
        if (state_of(from)->marked_bytes[__builtin_ctzll(rest)] > IN_TRANSIT_BYTES_MAX)
            return true;
    return false;
}

/* ---- publishes and confirms ---- */

void mail_publish(struct broker_shard *broker, const struct publish_part *part,
                  const struct queue_ref *queue, struct message *message)
{
    struct publish_mail *mail;

    message_export(broker->shard, &broker->queues.descriptors, message);
    transaction_reaches(broker, queue->shard);
    mail = put(broker, queue->shard, (enum mail_kind)(MAIL_PUBLISH + (int)part->offer));
    mail->queue_slot = queue->slot;
    mail->incarnation = queue->incarnation;
    mail->message = *message;
    mail->session_slot = part->session.slot;
    mail->session_generation = part->session.generation;
    mail->seq = part->seq;
    count_in_transit(broker, queue->shard, message);
}

void mail_fanout(struct broker_shard *broker, const struct publish_part *part,
                 const struct remote_fanout *fanout)
{
    uint16_t to = node_link_shard(broker->node);
    struct fanout_mail *mail;

    transaction_reaches(broker, to);
    mail = put(broker, to, MAIL_FANOUT);
    mail->count = fanout->count;
    mail->targets = fanout->targets;
    mail->message = fanout->message;
    mail->session_slot = part->session.slot;
    mail->session_generation = part->session.generation;
    mail->seq = part->seq;
    count_in_transit(broker, to, &fanout->message);
}

static void on_fanout(struct broker_shard *broker, uint16_t from, const struct fanout_mail *mail)
{
    const struct publish_part part = {
        .session = {from, mail->session_slot, mail->session_generation}, .seq = mail->seq};
    struct message message = mail->message;

    message_import(&broker->queues.descriptors, &message);
    if (far_is_here(broker)) {
        transaction_enter(broker, from);
        broker->far->ops->publish_to_all(broker, mail->targets, mail->count, &message,
                                         &part.session, part.seq);
        transaction_leave(broker);
    } else {
        for (uint32_t i = 0; i < mail->count; i++)
            publish_part_answer(broker, &part, true);
        message_unref(broker->shard, &broker->queues.descriptors, &message);
    }
    mem_free(mail->targets);
}

static void forget_broadcast(struct broker_shard *here)
{
    struct message *last = &state_of(here)->last_broadcast;

    if (!last->shared)
        return;
    message_unref(here->shard, &here->queues.descriptors, last);
    last->shared = NULL;
}

/* Both descriptors keep their blocks, so equal addresses mean the same bytes. */
static bool is_same_content(const struct message_shared *a, const struct message_shared *b)
{
    return a->place.block == b->place.block && a->place.offset == b->place.offset &&
           a->body_id == b->body_id && a->chunk_count == b->chunk_count &&
           (a->chunk_count == 0 || a->chunks[0].block == b->chunks[0].block);
}

/* A message for several queues here comes in one mail for each. The queues that do not store it get one descriptor,
 * so that it is relocated and paged once for all of them. */
static void join_broadcast(struct broker_shard *here, const struct queue_ref *target,
                           struct message *message)
{
    const struct queue *queue = queue_find(&here->queues, *target);
    struct message *last = &state_of(here)->last_broadcast;

    if (!queue_is_live(queue) || target_keeps(&queue->ref, message))
        return;
    message_share(message, &here->queues.descriptors);
    if (last->shared && is_same_content(last->shared, message->shared)) {
        message_unref(here->shard, &here->queues.descriptors, message);
        message->shared = last->shared;
    } else {
        forget_broadcast(here);
        *last = *message;
    }
    message_ref(message, 1);
}

static void on_publish(struct broker_shard *broker, uint16_t from, const struct publish_mail *mail)
{
    const struct queue_ref ref = {.incarnation = mail->incarnation, .slot = mail->queue_slot};
    const struct publish_part part = {
        .session = {from, mail->session_slot, mail->session_generation},
        .offer = (enum ticket_offer)(mail->header.kind - MAIL_PUBLISH),
        .seq = mail->seq,
    };
    struct message message = mail->message;

    message_import(&broker->queues.descriptors, &message);
    /* A message that had a descriptor at its sender comes without spare references. */
    if (message.spare == 0)
        join_broadcast(broker, &ref, &message);
    publish_part_arrive(broker, &part, &ref, &message);
}

void mail_confirm(struct broker_shard *from, const struct confirm_run *run)
{
    struct confirm_mail *mail = put(from, run->shard, MAIL_CONFIRM);

    mail->session_slot = run->slot;
    mail->session_generation = run->generation;
    mail->first = run->first;
    mail->count = run->count;
    mail->is_refused = run->is_refused;
}

void mail_flush_confirms(struct broker_shard *from)
{
    struct confirm_run *run = &state_of(from)->confirm_run;

    if (run->count == 0)
        return;
    mail_confirm(from, run);
    run->count = 0;
}

void mail_turn(struct broker_shard *here)
{
    forget_broadcast(here);
    mail_flush_confirms(here);
}

bool mail_has_work(const struct broker_shard *here)
{
    return state_of(here)->confirm_run.count > 0 || state_of(here)->last_broadcast.shared;
}

void mail_confirm_later(struct broker_shard *from, struct session_ref to, uint64_t seq,
                        bool is_refused)
{
    struct confirm_run *run = &state_of(from)->confirm_run;

    if (run->count > 0 && run->shard == to.shard && run->slot == to.slot &&
        run->generation == to.generation && run->first + run->count == seq &&
        run->is_refused == is_refused) {
        run->count++;
        return;
    }
    mail_flush_confirms(from);
    *run = (struct confirm_run){to.shard, to.slot, to.generation, seq, 1, is_refused};
}

static void on_confirm(struct broker_shard *broker, const struct confirm_mail *mail)
{
    struct session *session = session_find(broker, mail->session_slot, mail->session_generation);
    if (session)
        session_answered(session, mail->first, mail->count, mail->is_refused);
}

/* ---- deliveries and what comes back ---- */

void mail_deliver(struct broker_shard *from, const struct consumer_owner *owner,
                  struct message *message, uint64_t position, struct message_name name)
{
    struct message copy = message_reference(from->shard, message);
    struct deliver_mail *mail;

    message_export(from->shard, &from->queues.descriptors, &copy);
    mail = put(from, owner->shard, MAIL_DELIVER);
    mail->subscription = owner->context;
    mail->position = position;
    mail->name_epoch = name.epoch;
    mail->name_sequence = name.sequence;
    mail->message = copy;
}

static void on_deliver(struct broker_shard *broker, const struct deliver_mail *mail)
{
    struct message message = mail->message;

    message_import(&broker->queues.descriptors, &message);
    receive_delivery(mail->subscription, &message, mail->position,
                     (struct message_name){mail->name_sequence, mail->name_epoch});
    message_unref(broker->shard, &broker->queues.descriptors, &message);
}

void mail_settle(struct broker_shard *from, const struct ledger_run *run, enum queue_settle_how how)
{
    struct settle_mail *mail;

    transaction_reaches(from, run->queue.shard);
    mail = put(from, run->queue.shard, MAIL_SETTLE);
    mail->how = (uint32_t)how;
    mail->run = *run;
}

void mail_acknowledge(struct broker_shard *from, const struct ledger_run *run, enum ack_step step)
{
    struct settle_mail *mail = put(from, run->queue.shard, MAIL_ACKNOWLEDGE);

    mail->how = (uint32_t)step;
    mail->run = *run;
}

void mail_fence(struct broker_shard *from, uint16_t to, bool writes_deferred)
{
    struct fence_mail *mail = put(from, to, MAIL_FENCE);
    mail->writes_deferred = writes_deferred;
}

static void on_fence(struct broker_shard *broker, uint16_t from, const struct fence_mail *mail)
{
    if (mail->writes_deferred)
        queue_host_write_deferred(&broker->queues);
    (void)put(broker, from, MAIL_FENCED);
}

void mail_credit(struct broker_shard *from, uint16_t to, struct consumer_ref consumer,
                 uint32_t window, bool keeps_turn)
{
    struct credit_mail *mail = put(from, to, MAIL_CREDIT);
    mail->consumer = consumer;
    mail->window = window;
    mail->keeps_turn = keeps_turn;
}

static void on_credit(struct broker_shard *broker, const struct credit_mail *mail)
{
    struct consumer *consumer = consumer_find(&broker->queues, mail->consumer);
    if (consumer) {
        consumer->keeps_turn = mail->keeps_turn;
        consumer_let_in(consumer, mail->window);
    } else if (far_is_here(broker)) {
        broker->far->ops->lend(broker, mail->consumer, mail->window, mail->keeps_turn);
    }
}

void mail_recall(struct broker_shard *from, uint16_t to, struct consumer_ref consumer)
{
    struct credit_mail *mail = put(from, to, MAIL_RECALL);
    mail->consumer = consumer;
}

void mail_decline(struct broker_shard *from, uint16_t to, struct consumer_ref consumer)
{
    struct credit_mail *mail = put(from, to, MAIL_DECLINE);
    mail->consumer = consumer;
}

static void on_decline(struct broker_shard *broker, const struct credit_mail *mail)
{
    struct consumer *consumer = consumer_find(&broker->queues, mail->consumer);
    if (consumer)
        consumer_decline(consumer);
    else if (far_is_here(broker))
        broker->far->ops->decline(broker, mail->consumer);
}

static void mail_places(struct broker_shard *from, const struct consumer_owner *owner,
                        enum mail_kind kind, uint32_t count)
{
    struct places_mail *mail = put(from, owner->shard, kind);
    mail->subscription = owner->context;
    mail->count = count;
}

void mail_ask(struct broker_shard *from, const struct consumer_owner *owner, bool is_awaited)
{
    mail_places(from, owner, MAIL_ASK, is_awaited);
}

void mail_return(struct broker_shard *from, const struct consumer_owner *owner, uint32_t places)
{
    mail_places(from, owner, MAIL_RETURN, places);
}

void mail_activity(struct broker_shard *from, const struct consumer_owner *owner, bool is_active)
{
    mail_places(from, owner, MAIL_ACTIVITY, is_active);
}

void mail_ping(struct broker_shard *from, const struct consumer_owner *owner, struct byte_ping ping)
{
    struct ping_mail *mail = put(from, owner->shard, MAIL_PING);
    mail->subscription = owner->context;
    mail->ping = ping;
}

void mail_ping_answer(struct broker_shard *from, uint16_t to, struct consumer_ref consumer,
                      uint32_t steps, uint32_t shared_steps)
{
    struct ping_answer_mail *mail = put(from, to, MAIL_PING_ANSWER);
    mail->consumer = consumer;
    mail->steps = steps;
    mail->shared_steps = shared_steps;
}

static void on_ping_answer(struct broker_shard *broker, const struct ping_answer_mail *mail)
{
    struct consumer *consumer = consumer_find(&broker->queues, mail->consumer);
    if (consumer)
        byte_window_take_answer(consumer, mail->steps, mail->shared_steps);
    else if (far_is_here(broker))
        broker->far->ops->answer_ping(broker, mail->consumer, mail->steps);
}

/* What is ready uses its places first: they may have come with the mail before. A cancelled consumer does
 * not answer, its subscription may be gone. */
static void on_recall(struct broker_shard *broker, const struct credit_mail *mail)
{
    struct consumer *consumer = consumer_find(&broker->queues, mail->consumer);
    uint32_t window;

    if (!consumer && far_is_here(broker))
        broker->far->ops->recall(broker, mail->consumer);
    if (!consumer || !consumer->queue)
        return;
    if (consumer->window > 0)
        consumer->queue->ops->dispatch(consumer->queue);
    window = consumer->window;
    consumer->window = 0;
    mail_return(broker, &consumer->owner, window);
}

void mail_cancelled(struct broker_shard *from, const struct consumer_owner *owner,
                    uint64_t next_offset)
{
    struct cancelled_mail *mail = put(from, owner->shard, MAIL_CANCELLED);
    mail->session_slot = owner->session_slot;
    mail->session_generation = owner->session_generation;
    mail->subscription = owner->subscription_id;
    mail->next_offset = next_offset;
}

static void on_cancelled(struct broker_shard *broker, const struct cancelled_mail *mail)
{
    receive_cancel(broker, mail->session_slot, mail->session_generation, mail->subscription,
                   mail->next_offset);
}

void mail_reply(struct broker_shard *from, uint16_t shard, const struct reply_address *to,
                struct message *message)
{
    struct reply_mail *mail;

    message_export(from->shard, &from->queues.descriptors, message);
    mail = put(from, shard, MAIL_REPLY);
    mail->session_shard = to->session.shard;
    mail->session_slot = to->session.slot;
    mail->session_generation = to->session.generation;
    mail->home = to->home;
    mail->sender_vhost = to->sender_vhost;
    mail->token = to->token;
    mail->message = *message;
}

static void on_reply(struct broker_shard *broker, const struct reply_mail *mail)
{
    struct message message = mail->message;
    struct reply_address to = {
        .session = {mail->session_shard, mail->session_slot, mail->session_generation},
        .home = mail->home,
        .sender_vhost = mail->sender_vhost,
        .token = mail->token,
    };

    message_import(&broker->queues.descriptors, &message);
    deliver_reply(broker, &to, &message);
}

void mail_home_changed(struct broker_shard *from, uint16_t to, const struct queue_ref *queue,
                       enum home_state state)
{
    struct home_mail *mail = put(from, to, MAIL_HOME_CHANGED);
    mail->queue = *queue;
    mail->state = state;
}

static void on_home_changed(struct broker_shard *broker, const struct home_mail *mail)
{
    if (far_is_here(broker))
        broker->far->ops->home_changed(broker, &mail->queue, mail->state);
}

void mail_receive(struct shard *shard, uint16_t from, const void *entry)
{
    struct broker_shard *broker = broker_of(shard);
    const struct mail_header *header = entry;

    switch ((enum mail_kind)header->kind) {
    case MAIL_PUBLISH:
    case MAIL_PUBLISH_OFFERED:
    case MAIL_PUBLISH_DEFERRABLE:
        transaction_enter(broker, from);
        on_publish(broker, from, entry);
        transaction_leave(broker);
        return;
    case MAIL_FANOUT:
        on_fanout(broker, from, entry);
        return;
    case MAIL_TRANSACTION:
        transaction_from(broker, from, ((const struct transaction_mail *)entry)->transaction);
        return;
    case MAIL_DELIVER:
        on_deliver(broker, entry);
        return;
    case MAIL_SETTLE: {
        const struct settle_mail *mail = entry;
        transaction_enter(broker, from);
        settle_here(broker, &mail->run, (enum queue_settle_how)mail->how);
        transaction_leave(broker);
        return;
    }
    case MAIL_ACKNOWLEDGE: {
        const struct settle_mail *mail = entry;
        acknowledge_here(broker, &mail->run, (enum ack_step)mail->how);
        return;
    }
    case MAIL_FENCE:
        on_fence(broker, from, entry);
        return;
    case MAIL_FENCED:
        client_acks_fenced(broker, from);
        return;
    case MAIL_MARK:
        mail_mark(broker, from, MAIL_MARK_BACK, ((const struct mark_mail *)entry)->bytes);
        return;
    case MAIL_MARK_BACK:
        state_of(broker)->marked_bytes[from] -= ((const struct mark_mail *)entry)->bytes;
        return;
    case MAIL_CONFIRM:
        on_confirm(broker, entry);
        return;
    case MAIL_CREDIT:
        on_credit(broker, entry);
        return;
    case MAIL_ASK: {
        const struct places_mail *mail = entry;
        places_ask(mail->subscription, mail->count != 0);
        return;
    }
    case MAIL_DECLINE:
        on_decline(broker, entry);
        return;
    case MAIL_RECALL:
        on_recall(broker, entry);
        return;
    case MAIL_RETURN: {
        const struct places_mail *mail = entry;
        places_returned(mail->subscription, mail->count);
        return;
    }
    case MAIL_PING: {
        const struct ping_mail *mail = entry;
        byte_window_take_ping(mail->subscription, mail->ping);
        return;
    }
    case MAIL_PING_ANSWER:
        on_ping_answer(broker, entry);
        return;
    case MAIL_ACTIVITY: {
        const struct places_mail *mail = entry;
        receive_activity(mail->subscription, mail->count != 0);
        return;
    }
    case MAIL_CANCELLED:
        on_cancelled(broker, entry);
        return;
    case MAIL_REPLY:
        on_reply(broker, entry);
        return;
    case MAIL_HOME_CHANGED:
        on_home_changed(broker, entry);
        return;
    case MAIL_MOVE: {
        const struct move_mail *mail = entry;
        mail->run(broker, mail->moving);
        return;
    }
    }
    BUG_ON(true, "mail of kind %u from shard %u", header->kind, from);
}
