/* SPDX-License-Identifier: Apache-2.0 */
/* End: one side of a bridge, where messages come from or go to: this broker, another one, or an HTTP server. */
#ifndef TOKKI_LINKS_END_H
#define TOKKI_LINKS_END_H

#include "broker/control/messages.h"
#include "broker/state/broker_shard.h"
#include "core/queue/model/queue.h"
#include "links/client/frame_spool.h"
#include "links/client/settings.h"
#include "proto/amqp091/codec.h"

#define END_ERROR_MAX 400U
/* Percent-encoding can triple the length of a queue's name. */
#define END_AMQP10_DEFINITION_MAX 800U
/* An end holds about this many bytes of messages before it stops taking more. */
#define END_BUFFER_BYTES (1024U * 1024U)

struct address;
struct end;
struct end_owner;
struct intake_router;
struct retry_target;

/* A message of a stream, by which a shovel knows that stream again (run/stream_offset.h). */
struct stream_mark {
    int64_t offset;      /* -1: not known */
    int64_t fingerprint; /* of the message at that offset */
    int64_t written_ms;  /* A local stream stored the message at this time. 0: not known */
};

/* A message on its way over a bridge. All of it is borrowed for one call. */
struct parcel {
    struct message_draft message;
    struct stream_mark mark;            /* set by a shovel */
    const struct intake_router *router; /* If set, it finds the queues of a local destination. */
    struct retry_target *target;        /* of a late message's copy (run/forwarding_retries.c) */
    struct str witnesses;               /* run/witnesses.h */
    uint64_t promised_ms; /* Its publisher gets no confirm from the outbox before this time. */
    uint64_t gate; /* It and all later messages wait until mover_open_gate has reached this. */
    uint32_t failed_deliveries; /* from the header of AMQP 1.0 */
    bool is_redelivered;
    bool is_late;      /* It goes to its queues by name. */
    bool is_fence;     /* run/unbindings.h */
    bool keeps_deaths; /* A local destination continues the counts in x-death. */
    bool is_moved;     /* It is no new publish for a local destination (image_mark_moved). */
    bool is_backlog;   /* It comes from the same queue of another broker (image_mark_migrated). */
    bool needs_amqp10; /* AMQP 0-9-1 cannot carry all of its fields. */
    bool is_exotic;    /* amqp10_fields_are_exotic */
    bool is_raw_entry; /* Its body is a whole entry of a stream (core/stream/raw_entry.h). */
    bool is_mandatory; /* the destination fails if no queue takes it, unless it `reports_returns` */
    bool is_unroutable; /* The mover does not publish it, but hands it over as returned. */
    struct str
        queue; /* not empty, for a local destination: only this queue gets it, whatever its address says */
};

/* The reply to a request. */
struct end_reply {
    int code; /* 0, or the AMQP reply code that refuses an end_try */
    struct str text;
    struct str queue; /* of queue.declare, like the count */
    uint32_t message_count;
    uint32_t consumer_count;
    bool is_sharded; /* A local end has counted only one queue of a sharded exchange. */
};
typedef void end_replied(void *context, const struct end_reply *reply);

/* What an end tells its owner; a source has no `confirmed`, a destination no `delivered`.
 * Each may call any function of any end, end_close included. */
struct end_events {
    void (*delivered)(void *context, struct parcel *parcel, uint64_t tag);
    /* Publishes count from 1. `how` is ACK, REQUEUE (try it again) or REJECT (give it up). */
    void (*confirmed)(void *context, uint64_t number, bool multiple, enum queue_settle_how how);
    /* `is_full` has changed. */
    void (*flow)(void *context);
    /* The end is of no more use: close it. */
    void (*failed)(void *context, struct end *end, const char *reason);
    /* A source has met a message that it can never deliver. It delivers no more, but still settles. */
    void (*stuck)(void *context, const char *reason);
    /* No queue has taken this message; its confirm follows. Only an end with `reports_returns` calls this. */
    void (*returned)(void *context, const struct message_draft *message);
    /* The next delivery has at least this size, and the owner may pause the end before it. May be NULL. */
    void (*large_message)(void *context, uint64_t body_bytes);
    /* A local destination asks during a memory alarm how much its link holds for it (broker/limits/deadlock.h). */
    uint64_t (*held_bytes)(void *context);
    /* Those bytes keep the alarm on, so the link must give its messages back to the source. */
    void (*holds_too_much)(void *context, const char *reason);
};

/* An implementation. One that cannot be a source has neither `settle` nor `pause`. */
struct end_ops {
    /* Carry out one request, and call end_answer now or later. */
    void (*request)(struct end *end, uint32_t method, const union amqp_args *args);
    /* It is a destination from here on, so it must say when it is full. May be NULL. */
    void (*begin_publishing)(struct end *end);
    /* False: the parcel is too large, so `publish` would fail the end. May be NULL. */
    bool (*can_carry)(struct end *end, const struct parcel *parcel);
    void (*publish)(struct end *end, const struct parcel *parcel);
    /* Returns the size of a remote end's unsent output, or of the deliveries that wait in a local one. May be NULL. */
    uint64_t (*buffered_bytes)(struct end *end);
    /* Returns the size of a remote source's spool (client_reader.h). May be NULL. */
    uint64_t (*spooled_bytes)(struct end *end);
    void (*settle)(struct end *end, uint64_t tag, bool multiple, enum queue_settle_how how);
    /* Asks for something that the server answers only after it has read all acks. May be NULL. */
    void (*flush_acks)(struct end *end);
    /* Ends the deliveries of a source that has no basic.cancel, and sets `owes_deliveries`. May be NULL. */
    void (*drain)(struct end *end);
    /* `is_paused` has changed. Deliveries that were read already may still come. */
    void (*pause)(struct end *end);
    /* Returns a new end on the same connection (end_open_heir). Only an end that can have an `own_queue` has this. */
    struct end *(*open_heir)(struct end *end, const struct end_owner *owner);
    /* Leave in good order and free the end, but not before this turn ends. */
    void (*close)(struct end *end);
};

/* What the ends of one shard share. Owner: the bridge host. Thread: that shard. */
struct end_site {
    struct broker_shard *broker;
    const struct link_settings *settings;
    struct spool_site spools;
    struct workers *http_workers;   /* NULL until the first HTTP end */
    struct list local_connections;  /* those that further ends may share */
    struct list remote_connections; /* the same, to other brokers */
    struct list stream_connections; /* the same, to their stream ports */
    struct list waiting_links;      /* These three belong to run/admission.h. */
    struct list turns;
    uint64_t admitted_bytes;
    uint32_t outside_ends; /* with a socket or a thread: the node waits for them before it stops */
};

struct end_owner {
    struct end_site *site;
    const struct end_events *events;
    void *context;
    struct share *share; /* It is that of the link's vhost, or NULL. */
};

/* A stalled AMQP 0-9-1 source spools what its server sends. This says which failures it reports at once, which drops
 * the spool. The others wait behind the spooled deliveries. A link whose queue collects the messages of an exchange
 * wants all at once, because it misses messages until it has declared that queue again. */
enum end_urgency { END_URGENT_NOTHING, END_URGENT_CHANNEL_CLOSE, END_URGENT_ALL };

/* First member of every implementation.
 * Owner: a bridge; after end_close, itself. Thread: its shard. Freed by: its implementation. */
struct end {
    const struct end_ops *ops;
    struct end_owner owner;
    struct list requests; /* oldest first */
    uint64_t answers;
    uint64_t partial_bytes; /* A remote source has received so much that it has not handed over. */
    bool is_local;          /* it is this broker */
    bool is_amqp10;
    bool is_open;   /* it takes requests */
    bool is_asking; /* the first request is under way */
    bool is_starting_requests;
    bool is_closed; /* the owner hears nothing more */
    bool has_failed;
    bool is_paused;
    bool is_stuck;
    bool has_no_acks;     /* A source consumes without acknowledgements. */
    bool owes_deliveries; /* More may come, even after a cancel or a drain. */
    bool reports_returns; /* The owner of a remote AMQP 0-9-1 end may set this. */
    bool is_full;         /* publish no more than is at hand */
    bool is_blocked;      /* by a resource alarm */
    const char *trouble;  /* what it retries by itself; NULL: nothing */
    /* The owner of a local source may set this before it consumes (divided_balance_adopt). */
    bool follows_sharding;
    bool gives_no_credit; /* Its owner sets this for a placeholder (run/source_keeper.h). */
    /* The owner of a source may set these three. */
    char own_queue[256]; /* An heir can take this exclusive queue over. "": there is none. */
    enum end_urgency urgency;
    bool owns_queue; /* The queue and its messages go when the end is closed. */
    bool
        has_lost_queue; /* It fails because its consumer was cancelled, or a mandatory message has found no queue. */
    /* Known from the first reply on. */
    char cluster_name[CLUSTER_NAME_MAX + 1];
    char vhost[256];
    bool is_rabbitmq; /* The other broker calls itself RabbitMQ, as TokkiMQ does too. */
    bool is_tokkimq;
    bool refuses_queue_offsets; /* Only its streams accept a consumer with x-stream-offset. */
    bool ignores_queue_offsets; /* Only its streams look at x-stream-offset. */
    bool reports_streams;       /* `is_stream` is known once a consumer has started. */
    bool is_stream;
    bool stores_amqp10; /* The other broker keeps messages of AMQP 1.0 in their own format. */
};

/* ---- for the owner ---- */

/* `title` names the connection in listings. No event comes before these return. NULL: `why` says what is wrong. */
MUST_CHECK struct end *end_open_local(const struct end_owner *owner, const struct address *address,
                                      struct str title, char why[END_ERROR_MAX]);
MUST_CHECK struct end *end_open_remote(const struct end_owner *owner, const struct address *address,
                                       struct str title, char why[END_ERROR_MAX]);
/* `definition` is a shovel's, and stays until end_close. */
MUST_CHECK struct end *end_open_amqp10(const struct end_owner *owner, const struct address *address,
                                       struct str title, struct str definition,
                                       char why[END_ERROR_MAX]);
/* Returns the definition for an end at this queue of RabbitMQ 4 or TokkiMQ. It lies in `room`. */
struct str end_amqp10_definition(struct str queue, bool is_source,
                                 char room[END_AMQP10_DEFINITION_MAX]);
/* This end can only be a source. */
MUST_CHECK struct end *end_open_stream(const struct end_owner *owner, const struct address *address,
                                       char why[END_ERROR_MAX]);
MUST_CHECK struct end *end_open_http(const struct end_owner *owner, struct str vhost,
                                     struct str url, struct str definition,
                                     char why[END_ERROR_MAX]);

/* Returns a new end that takes over the connection and the `own_queue` of `end`, which must not have failed. The caller closes
 * `end` in this turn, which returns its unsettled deliveries to the queue. No event comes before this returns. */
MUST_CHECK struct end *end_open_heir(struct end *end, const struct end_owner *owner);

/* Tells how listings name the connection of an end of end_open_local. Returns the number of its channel. */
struct connection_names;
uint16_t end_local_names(const struct end *end, struct connection_names *out);

/* Returns the catalog of the end's vhost, or NULL if the end is remote or the vhost is gone. */
const struct vhost_view *end_local_view(const struct end *end);

/* Returns the threads for HTTP requests, or NULL if none can start. */
struct workers *end_site_http_workers(struct end_site *site);

/* Requests are AMQP 0-9-1 methods, whatever the end speaks. They are copied and run one after the other. `then` may be
 * NULL, and may run before this returns. A refusal fails the end. */
void end_ask(struct end *end, uint32_t method, const void *args, end_replied *then);
/* The same, but `then` gets a refusal, too. It resets the channel, so try before basic.qos and confirm.select. A silent
 * one (silent_refusal.h) also deletes the end's exclusive queues. */
void end_try(struct end *end, uint32_t method, const void *args, end_replied *then);
/* Returns false if a refusal that names this queue may crash RabbitMQ's connection, as it does for names outside ASCII. */
bool end_can_refuse(const struct end *end, struct str queue);
/* Declare a queue or an exchange, unless one of this name exists, with whatever arguments. As early as end_try. */
void end_ensure(struct end *end, uint32_t method, const void *args, end_replied *then);
/* Ask for the numbers of ready messages and of consumers of a queue, which must exist. */
void end_count(struct end *end, struct str queue, end_replied *then);
/* Call `then` when a source's server has answered, and all that it sent before has arrived. The source must be consuming
 * from `queue`. Over AMQP 1.0 it may get one message beyond its prefetch. */
void end_ping(struct end *end, struct str queue, end_replied *then);
/* Call `then` when the end is open and all earlier requests are done. */
void end_then(struct end *end, end_replied *then);
/* The same, but a source's server has also read all acks, which a close could lose. An end of AMQP 1.0 fails instead
 * of calling `then`, because it detaches its link for this. */
void end_flush_acks(struct end *end, end_replied *then);

static inline void end_pause(struct end *end, bool is_paused)
{
    if (end->is_paused == is_paused)
        return;
    end->is_paused = is_paused;
    end->ops->pause(end);
}

/* Unsettled deliveries go back to their queue. Until the turn ends, requests to the end are ignored. */
void end_close(struct end *end);

/* ---- for implementations ---- */

void end_init(struct end *end, const struct end_ops *ops, const struct end_owner *owner);
void end_fini(struct end *end);
void end_set_open(struct end *end);
void end_answer(struct end *end, const struct end_reply *reply);
void end_set_full(struct end *end, bool is_full);
void end_set_stuck(struct end *end, const char *reason);
/* A no-ack link drops this message, because it cannot carry it. `parcel` is NULL if its address is not known. */
void end_log_drop(const struct parcel *parcel, const char *reason);
/* The link cannot carry a message of this source. With acknowledgements the source is stuck, and keeps the message. Without
 * them it has given up those behind it too, so only this one is dropped. `parcel` as for end_log_drop. */
void end_refuse(struct end *end, const struct parcel *parcel, const char *reason);
/* Returns whether a source may take in a message of this size. Otherwise it is stuck, or has refused the message. */
MUST_CHECK bool end_admits(struct end *end, const struct parcel *parcel, uint64_t body_bytes);
PRINTF_LIKE(2, 3) void end_fail(struct end *end, const char *format, ...);

static inline struct shard *end_shard(const struct end *end)
{
    return end->owner.site->broker->shard;
}

static inline struct spool_account end_spool_account(const struct end *end)
{
    return (struct spool_account){&end->owner.site->spools, end->owner.share};
}

static inline void end_confirm(struct end *end, uint64_t number, bool multiple,
                               enum queue_settle_how how)
{
    if (!end->is_closed && end->owner.events->confirmed)
        end->owner.events->confirmed(end->owner.context, number, multiple, how);
}

/* A source calls this as soon as it knows that its next delivery has at least this size. */
static inline void end_announce(struct end *end, uint64_t body_bytes)
{
    if (UNLIKELY(body_bytes > END_BUFFER_BYTES) && !end->is_closed &&
        end->owner.events->large_message)
        end->owner.events->large_message(end->owner.context, body_bytes);
}

static inline uint64_t end_buffered_bytes(struct end *end)
{
    return !end->is_closed && end->ops->buffered_bytes ? end->ops->buffered_bytes(end) : 0;
}

static inline uint64_t end_spooled_bytes(struct end *end)
{
    return !end->is_closed && end->ops->spooled_bytes ? end->ops->spooled_bytes(end) : 0;
}

#endif
