/* SPDX-License-Identifier: Apache-2.0 */
/* Bridge: a shovel or a federation link at run time. Two ends and a mover, connected again after a failure. */
#ifndef TOKKI_LINKS_BRIDGE_H
#define TOKKI_LINKS_BRIDGE_H

#include "base/log.h"
#include "links/client/address.h"
#include "links/endpoint/definition.h"
#include "links/endpoint/rewrite.h"
#include "links/run/mover.h"
#include "links/run/redelivery.h"
#include "links/run/source_keeper.h"
#include "links/run/wind_down.h"

#define BRIDGE_PREFETCH 1000
#define BRIDGE_TITLE_MAX 900U
/* Of a row of the status, and of what a bridge says about itself in a header. */
#define BRIDGE_TABLE_MAX 6144U

struct bridge;
struct bridge_host;

/* What differs between shovels, links of exchanges and links of queues. */
struct bridge_kind {
    const char *title; /* "Shovel" */
    enum log_category log;
    size_t size;                 /* of its struct, which begins with the bridge */
    const char *source_key;      /* of the URIs in the definition */
    const char *destination_key; /* NULL: the bridge's own vhost */
    const char *shared_title;    /* If set, its ends share connections of this name. */
    bool isolates_source;        /* Its source shares no connection with other kinds. */
    bool starts_reversed;
    /* The bridge skips PROBING, and runs with an idle source (redelivery.h). */
    bool runs_while_probing;
    bool
        drains_patiently; /* It stops as a matter of routine, so a slow broker must cause no duplicate. */
    bool
        drops_copies; /* After a failure it starts afresh, since its source has no delivery limit. */
    void (*check)(struct str definition, struct mistakes *mistakes);
    /* The source is new, and the destination is set up: ask the source for what is needed, and call bridge_run at last. */
    void (*prepare)(struct bridge *bridge);
    /* Give a delivery to the mover. */
    void (*forward)(struct bridge *bridge, struct parcel *parcel, uint64_t tag);
    /* Add to its row of the status. */
    void (*describe)(const struct bridge *bridge, struct writer *row);
    /* The rest may be NULL. */
    void (*prepare_destination)(struct bridge *bridge); /* ask a new one for declarations */
    void (*confirmed)(struct bridge *bridge);           /* the mover's counts have changed */
    void (*tick)(struct bridge *bridge);                /* bridge_tick_in */
    void (*catalog_changed)(struct bridge *bridge);     /* while it runs */
    void (*clean_up)(
        struct bridge *bridge); /* ask the ends to delete what was made for this bridge */
    void (*stopping)(struct bridge *bridge); /* it has drained, and its ends are closed next */
    void (*failed)(struct bridge *bridge);   /* an end has failed, and is closed */
    void (*finished)(struct bridge *bridge); /* after BRIDGE_FINISHES */
    /* The source has failed. If this returns true, the bridge restarts at once and reports nothing. */
    bool (*expects_failure)(struct bridge *bridge, const char *reason);
    /* This end has failed, and is still open. */
    void (*failing)(struct bridge *bridge, const struct end *end, const char *reason);
    /* The bridge is about to connect. Unless this returns 0, it waits so much longer and asks again. */
    uint32_t (*wait_ms)(struct bridge *bridge);
    void (*fini)(struct bridge *bridge);
};

extern const struct bridge_kind shovel_kind;
extern const struct bridge_kind exchange_link_kind;
extern const struct bridge_kind queue_link_kind;

/* A bridge that should exist. */
struct bridge_plan {
    const struct bridge_kind *kind;
    struct vhost *vhost; /* NULL: a static shovel */
    struct str name;     /* of the shovel, the exchange or the queue */
    struct str upstream; /* its name; "" for a shovel */
    struct str definition;
    struct str author;     /* of the parameter that has its URIs (component.h); "": none */
    const char *objection; /* a constant text that says why it must not run; NULL: it may */
    uint64_t incarnation;  /* of the exchange or queue; of a shovel's vhost */
};

/*          timer           destination is set up          probe is confirmed           bridge_run          bridge_stop
 * WAITING ------> OPENING ----------------------> PROBING ------------------> STARTING ---------> RUNNING -----------> DRAINING
 *                    '-------------------------------- it still has its source ---------------------^
 *
 * A failure leads to WAITING; when the destination of a running bridge fails, the source stays. Mostly there is no probe
 * (mover.h). DRAINING ends when the confirms are in, or by a timeout. A bridge that has given up or finished is WAITING
 * without a timer. After a stall, the probe is sent while STARTING (redelivery.h). */
enum bridge_state {
    BRIDGE_WAITING,
    BRIDGE_OPENING,
    BRIDGE_PROBING,
    BRIDGE_STARTING,
    BRIDGE_RUNNING,
    BRIDGE_DRAINING,
    BRIDGE_GONE
};

/* Of two reasons the later one counts. */
enum bridge_stop {
    BRIDGE_STAYS,
    BRIDGE_GIVES_UP, /* until an operator restarts it */
    BRIDGE_SWITCHES, /* its kind needs other ends, at once */
    BRIDGE_RESTARTS,
    BRIDGE_FINISHES,   /* it has moved all that it should */
    BRIDGE_LEAVES,     /* it goes on later, on another node or with another definition */
    BRIDGE_IS_DELETED, /* for good */
};

/* It is the context of its ends.
 * Owner: its host. Thread: the host's shard. Freed by: itself, at the end of the turn in which it is BRIDGE_GONE. */
struct bridge {
    struct list link; /* in a bucket of the host */
    struct bridge_host *host;
    struct bridge_plan plan; /* with copies of the texts */
    uint64_t id;
    uint64_t scan; /* the last one that wanted it */
    enum bridge_state state;
    enum bridge_stop stop;
    struct mover mover;
    struct wind_down wind_down;
    struct redelivery redelivery;
    struct source_keeper keeper;
    struct rewrite rewrite;
    struct timer timer; /* the next attempt, the kind's tick, or a timeout */
    struct deferred end;
    uint32_t turns[2];            /* choose among several URIs: of the destination, of the source */
    uint32_t failures;            /* in a row */
    uint64_t local_source_key;    /* A local source and its keeper share a connection by this. */
    uint64_t declares_source_ms;  /* not before this time */
    uint64_t patience_ms;         /* with the end that is being set up ... */
    uint64_t answers;             /* ... and its count at the last look */
    bool has_switched;            /* Its last stop was BRIDGE_SWITCHES. */
    bool has_drained;             /* While DRAINING, it only waits for its last requests. */
    bool needs_clean_up;          /* If the kind sets this, `clean_up` is worth a new connection. */
    bool is_reversed;             /* The definition's source is the destination. */
    struct str amqp10_definition; /* If the kind sets this, a remote end is opened with AMQP 1.0. */
    uint16_t
        stream_port;  /* If the kind sets this, a remote source is read over the stream protocol. */
    bool reads_alone; /* If the kind sets this, the source has a connection of its own. */
    uint64_t since_s; /* in this state; since 1970 */
    uint64_t since_ms; /* the same by the shard's clock */
    char error[ADDRESS_SHOWN_MAX + END_ERROR_MAX +
               20]; /* why it does not run; "": it does, or never has */
    char source_uri[ADDRESS_SHOWN_MAX];
    char destination_uri[ADDRESS_SHOWN_MAX];
};

/* It connects after `delay_ms`. */
MUST_CHECK struct bridge *bridge_new(struct bridge_host *host, const struct bridge_plan *plan,
                                     uint64_t id, uint32_t delay_ms);
/* It takes no more messages, and first waits for the confirms of those it has: a stop makes no duplicates. */
void bridge_stop(struct bridge *bridge, enum bridge_stop why);
/* Its row of the status, in RabbitMQ's words. */
void bridge_describe(const struct bridge *bridge, struct writer *row);

/* ---- for kinds ---- */

struct broker_shard *bridge_broker(const struct bridge *bridge);
/* Why it does not move messages; NULL: it does, or is starting for the first time. */
const char *bridge_trouble(const struct bridge *bridge);
/* Returns whether the last failure was a crash of RabbitMQ's connection, as after a failed conversion. */
bool bridge_has_remote_crashed(const struct bridge *bridge);
/* Replaces the error of a bridge that waits. */
void bridge_explain_wait(struct bridge *bridge, bool at_source, const char *reason);
/* Returns false for a few seconds after the source of a running bridge has failed. */
bool bridge_may_declare_source(const struct bridge *bridge);
void bridge_set_prefetch(struct bridge *bridge, uint16_t prefetch, end_replied *then);
/* An end_replied: all is set up. */
void bridge_run(void *bridge, const struct end_reply *reply);
/* This is the end_replied of the request that lets a source deliver. It calls bridge_run if that is still due. */
void bridge_activate(void *bridge, const struct end_reply *reply);
/* While it runs, have `tick` called within `ms`. Bridges with the same period wake the shard together. */
void bridge_tick_in(struct bridge *bridge, uint32_t ms);
/* The kind has settled a delivery, for which a stop may have waited. */
void bridge_stop_if_drained(struct bridge *bridge);
/* These two serve all kinds that a shovel parameter defines. */
void shovel_describe(const struct bridge *bridge, struct writer *row);
void shovel_delete_parameter(struct bridge *bridge);
/* rewrite_begin for a delivery. False: the bridge gives up. */
MUST_CHECK bool bridge_begin_rewrite(struct bridge *bridge, const struct parcel *parcel,
                                     size_t more_bytes);

#endif
