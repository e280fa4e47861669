/* SPDX-License-Identifier: Apache-2.0 */
/* Links: incoming ones publish, outgoing ones consume. */
#ifndef TOKKI_SRC_PROTO_AMQP10_LINK_H
#define TOKKI_SRC_PROTO_AMQP10_LINK_H

#include "broker/ops/operation_delivery.h"
#include "proto/amqp10/address.h"
#include "proto/amqp10/conn.h"
#include "proto/amqp10/filter.h"
#include "proto/amqp10/partial.h"

/*                amqp10_on_attach            amqp10_link_fail            the client's detach
 *     ATTACHING ------------------> ATTACHED ----------------> DETACHED -------------------> freed */
enum link_state { LINK_ATTACHING, LINK_ATTACHED, LINK_DETACHED };

/* What the link's address stands for. */
enum link_node { NODE_FIXED, NODE_RELAY, NODE_MANAGEMENT, NODE_REPLIES };

struct incoming {
    bool is_arriving; /* a message has begun, with ... */
    uint32_t id;      /* ... this delivery-id */
    bool is_settled;
    bool is_declined;        /* it met an alarm while unsettled, so its frames are not kept */
    struct partial partial;  /* its frames so far, if it has several */
    uint32_t admitted_bytes; /* So much of the message has passed an alarm. */
    /* Messages up to this delivery-count may have been sent before an alarm took the credit back. */
    uint32_t credit_end;
    bool has_credit_end;
    uint32_t unconfirmed;
    struct share *share; /* where its memory is counted, or NULL */
    uint64_t overhead_bytes;
};

/* A message that waits for credit or for the session window. */
struct held {
    struct str sections; /* heap */
    uint64_t tag;
};

/* What a flow has asked for that only the queue can answer (outgoing_flow.c). */
struct review {
    struct amqp10_link **ticket; /* heap: the context of the probe under way; or NULL */
    struct timer timer;
    uint32_t pause_ms;
    uint32_t count; /* the link's delivery-count at the last probe */
    bool is_stale;  /* another flow has come since the probe began */
    bool drains;
    bool is_stopping; /* the drain has found the queue empty, and takes its credit back */
    bool echoes;
};

struct outgoing {
    struct subscription *subscription; /* NULL: none, or not any more */
    bool is_stream;
    bool has_flow;         /* the client has sent one */
    uint8_t told_activity; /* enum activity */
    struct filter filter;
    struct ring held;     /* of struct held */
    size_t sent_bytes;    /* of the first of them, which has taken its credit then */
    uint64_t progress_ms; /* The link last held a message, or sent a held frame, at this time. */
    uint32_t id;          /* the delivery-id of the last message that has begun */
    struct list holder;   /* on session->holders */
    struct ring acks;     /* of tags: what a stream has delivered and no client will settle */
    struct ring
        overdue; /* of tags that have timed out: no delivery until the client settles them */
    struct review review;
};

/* Owner: its session. Thread: its shard's. Freed by: amqp10_link_free. */
struct amqp10_link {
    struct amqp10_session *session;
    struct amqp10_conn *conn;
    struct list in_session;
    struct list chore;
    struct pn_link_t *in_engine;
    enum link_state state;
    enum link_node node;
    enum send_mode mode;
    bool is_outgoing;
    bool converts_like_plugin; /* compatibility.has_amqp10_plugin, at the attach */
    uint32_t handle;           /* the client's */
    uint32_t own_handle;
    uint32_t delivery_count;
    uint32_t credit;
    uint64_t message_max; /* of its receiver */
    struct str name;      /* these three: heap */
    struct str address_text;
    struct str own_queue; /* made for this link, and deleted with it */
    struct amqp10_address address;
    union {
        struct incoming in;
        struct outgoing out;
    };
};

#define LINK_OF(pointer, member) CONTAINER_OF(pointer, struct amqp10_link, member)

static inline bool amqp10_session_is_up(const struct amqp10_session *session)
{
    return session->state == SESSION_BEGUN && session->conn->client.state == CLIENT_OPEN;
}

static inline bool amqp10_link_is_up(const struct amqp10_link *link)
{
    return link->state == LINK_ATTACHED && amqp10_session_is_up(link->session);
}

/* Its queue has given each message away for good, for credit that the link had then. So the message counts as in flight:
 * it is sent even if that credit was taken back since (AMQP 1.0, 2.6.10). */
static inline bool outgoing_has_last_copy(const struct amqp10_link *link)
{
    return link->mode == SEND_SETTLED && link->node == NODE_FIXED && !link->out.is_stream;
}

/* ---- link.c ---- */

/* NULL: the engine has failed. */
struct amqp10_link *amqp10_link_new(struct amqp10_session *session, const struct frame *attach);
enum handled amqp10_link_fail(struct amqp10_link *link, const char *condition, const char *text);
enum handled amqp10_on_detach(struct amqp10_link *link, const struct frame *detach);
void amqp10_link_add_chore(struct amqp10_link *link);
void amqp10_link_do_chore(struct amqp10_link *link);
void amqp10_link_delete_queue(struct amqp10_link *link);
void amqp10_link_free(struct amqp10_link *link);

/* ---- send.c ---- */

void amqp10_send_begin(struct amqp10_session *session);
/* A flow. `link` and `probe` may be NULL. */
void amqp10_send_state(struct amqp10_session *session, const struct amqp10_link *link,
                       const struct probe *probe);
/* A flow that nobody has asked for, with the property rabbitmq:active. */
void amqp10_send_activity(const struct amqp10_link *link, bool is_active);
void amqp10_send_disposition(struct amqp10_session *session, const struct disposition *disposition);
/* One frame of the delivery `link->out.id`. The caller minds credit, window and frame size. */
/* Returns the socket, to which the caller writes the payload next; NULL: the client has gone. */
struct stream *amqp10_begin_transfer(struct amqp10_link *link, size_t payload_bytes, bool has_more);
void amqp10_send_transfer(struct amqp10_link *link, struct str payload, bool has_more);

/* ---- attach.c, attach_answer.c, attach_node.c ---- */

/* The capability of a dynamic source that asks for direct reply-to. */
#define VOLATILE_QUEUE "rabbitmq:volatile-queue"

enum handled amqp10_on_attach(struct amqp10_link *link, const struct frame *attach);
/* Accepts the link. `terminus` is the broker's end of it, as the client has asked for it. */
void amqp10_answer_attach(const struct amqp10_link *link, const struct frame *attach,
                          const struct fields *terminus);
/* Find or make what `terminus` names, and start the consumer. DONE: see progress.refusal. */
enum handled amqp10_prepare_node(struct amqp10_link *link, const struct frame *attach,
                                 const struct fields *terminus);
/* After a new token, which may allow less than the old one. False: the backend must be asked first, then call it again. */
MUST_CHECK bool amqp10_detach_forbidden_links(struct amqp10_conn *conn);

/* ---- incoming.c, incoming_credit.c ---- */

enum handled incoming_on_transfer(struct amqp10_link *link, const struct frame *transfer);
/* Detach the link when its queue is deleted, even if it sends nothing. */
void incoming_watch_target(struct amqp10_link *link);
void incoming_drop_partial(struct amqp10_link *link);
/* The message was published with the session's last confirm number. One that no queue got has its outcome already. */
void incoming_await_confirm(struct amqp10_link *link, bool is_routed);
void incoming_on_confirm(struct session *core, uint64_t number, enum confirm_answer answer);
void incoming_on_overflow(struct session *core, uint64_t number, struct str queue);
bool incoming_is_congested(const struct client *client);
void incoming_forget_confirms(struct amqp10_link *link);
void incoming_top_up(struct amqp10_link *link);
void incoming_on_flow(struct amqp10_link *link, const struct frame *flow);
/* A message has met an alarm, and `bytes` of it have arrived. Returns true if it goes on as a message in transit. */
bool incoming_passes_alarm(struct amqp10_link *link, size_t bytes);
/* Charges the alarm's allowance for the further copies of an admitted message that reached several queues. */
void incoming_count_copies(struct amqp10_link *link, uint32_t queues);
/* An unsettled message has met an alarm. Returns true if its frame is to stay in the input. */
bool incoming_hold(struct amqp10_conn *conn);
/* The parser calls this afterwards, with the input that begins at that frame. */
void incoming_review_wait(struct amqp10_conn *conn, struct str input);
void incoming_on_alarm(struct alarm_watcher *watcher);
void incoming_on_blockade_timer(struct timer *timer);

/* ---- outgoing.c, outgoing_flow.c, outgoing_settle.c ---- */

void outgoing_subscribe(struct amqp10_link *link, struct subscription *subscription);
void outgoing_deliver(struct subscription *subscription, struct message *message, uint64_t tag);
void outgoing_on_filter_pause_end(struct timer *timer);
void outgoing_on_activity(struct subscription *subscription);
void outgoing_on_cancelled(struct subscription *subscription);
enum late_answer outgoing_on_overdue(struct session *core, struct subscription *subscription,
                                     const struct ledger_run *delivery);
/* Send these sections (borrowed), now or later. */
void outgoing_send(struct amqp10_link *link, struct str sections, uint64_t tag);
/* The window or the credit may have grown. */
void outgoing_resume(struct amqp10_session *session);
/* Returns the bytes of unsent messages on the links that have made no progress for `for_ms`. */
uint64_t outgoing_stalled_bytes(struct client *client, uint64_t for_ms);
/* Held messages but for the first `kept` return to their queue. */
void outgoing_give_back(struct amqp10_link *link, uint32_t kept);

void outgoing_on_flow(struct amqp10_link *link, const struct frame *flow);
/* Tell the queue how many messages the link takes. */
void outgoing_pass_credit(struct amqp10_link *link);
/* Tell the client if it has become the single active consumer, or has ceased to be. */
void outgoing_tell_activity(struct amqp10_link *link);
void outgoing_on_review_timer(struct timer *timer);
void outgoing_end_review(struct amqp10_link *link);

enum handled outgoing_on_disposition(struct amqp10_session *session,
                                     const struct frame *disposition);
void outgoing_flush_acks(struct amqp10_link *link);
/* Its consumer has ended: what is not settled returns to the queue. */
void outgoing_release(struct amqp10_link *link);

#endif
