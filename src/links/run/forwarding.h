/* SPDX-License-Identifier: Apache-2.0 */
/* Forwarding serves subscribers and callers of both brokers while applications migrate. */
#ifndef TOKKI_LINKS_RUN_FORWARDING_H
#define TOKKI_LINKS_RUN_FORWARDING_H

#include "broker/session/outbox.h"
#include "links/run/bridge.h"
#include "links/run/component.h"
#include "links/run/forwarding_names.h"
#include "links/run/tap_strays.h"
#include "links/run/topology.h"
#include "links/run/topology_route.h"
#include "links/run/unbindings.h"
#include "links/run/witnesses.h"

/* README.md has the design. A forwarding is three bridges on one shard: one keeps the bindings of
 * both brokers current, and the other two carry messages. */
extern const struct bridge_kind forwarding_kind;
extern const struct bridge_kind inbound_kind;
extern const struct bridge_kind outbound_kind;
#define FORWARDING_INBOUND MIGRATION_NAME ".in"
#define FORWARDING_OUTBOUND MIGRATION_NAME ".out"

/* All kinds of a migration begin with these members. */
#define MIGRATION_KIND                                                                             \
    .title = "Shovel", .log = LOG_DEFAULT, .source_key = "src-uri", .destination_key = "dest-uri", \
    .shared_title = "TokkiMQ migration", .drains_patiently = true, .check = shovel_check

#define FORWARDING_RECENT_CALLERS 4096U
/* An answer is judged by the snapshots from before and after it (forwarding_retries.c). */
#define FORWARDING_SNAPSHOTS 8U

enum forwarding_stage {
    FORWARDING_STARTS,
    FORWARDING_RUNS,
    FORWARDING_DRAINS_OUTBOX,
    FORWARDING_DRAINS_TAP,
    FORWARDING_DELETES_QUEUES,
};

/* Its source is the other broker, and its destination is this one. Owner and thread: see struct bridge. */
struct forwarding {
    struct bridge bridge;
    enum forwarding_stage stage;
    struct topology_fetch *fetch;
    struct topology remote;
    struct topology earlier[FORWARDING_SNAPSHOTS - 1]; /* the newest first */
    struct binding_set mirrored;                       /* what the other broker was asked to bind */
    uint64_t mirrored_version;                         /* of the view that they were made from */
    struct binding_set recorded;                       /* what the outbox was last asked to bind */
    struct binding_set history; /* the bindings of both brokers, and recently deleted ones */
    struct unbindings unbindings;
    struct witnesses witnesses;
    struct tap_strays strays;
    bool has_local_detour;     /* Only this broker has some route to a common queue. */
    bool needs_unproven_queue; /* The next round declares it. */
    bool expects_crashes;      /* The other broker may end the connection instead of a refusal. */
    uint64_t round_began_ms;
    uint32_t rest_ms;           /* between two rounds */
    uint64_t wanted_ms;         /* A message waits for a round that begins at this time or later. */
    uint64_t earliest_round_ms; /* Even such a round does not begin before this time. */
    uint64_t applied_ms; /* The outbox has the bindings of a round that began at this time. */
    uint64_t
        departure_ms; /* when a snapshot last showed that a queue without a limit was deleted */
    uint64_t rounds;
    uint64_t bindings_changed;
    uint32_t remote_binds;   /* that have no answer yet */
    uint32_t new_callers;    /* in this round */
    struct end_reply outbox; /* Only the counts of these two are valid. */
    struct end_reply tap;
    struct ring awaiting_local; /* ids of the bridges that wait for requests to this broker */
    struct ring awaiting_remote;
    struct recent_caller {
        uint64_t hash;
        uint64_t round;
    } callers[FORWARDING_RECENT_CALLERS];
    char trouble[END_ERROR_MAX];
    uint64_t trouble_round;
};

static inline struct forwarding *forwarding_of(struct bridge *bridge)
{
    return CONTAINER_OF(bridge, struct forwarding, bridge);
}

/* The newest snapshot has the age 0. One that was never read is empty. */
static inline const struct topology *forwarding_snapshot(const struct forwarding *self,
                                                         unsigned age)
{
    return age == 0 ? &self->remote : &self->earlier[age - 1];
}

/* Shortens a long rest before the next snapshot. */
void forwarding_hurry(struct forwarding *self);
/* Asks for a snapshot that begins at `from_ms` or later, as soon as the other broker has had a short rest. */
void forwarding_want_snapshot(struct forwarding *self, uint64_t from_ms);

/* A queue's shovel has failed. If the other broker has deleted the queue, the tap needs its bindings soon. */
void forwarding_doubt_queue(const struct bridge *carrier, struct str queue);

/* Returns true if FORWARDING_UNPROVEN exists. Otherwise the next round declares it. */
MUST_CHECK bool forwarding_want_unproven_queue(struct forwarding *self);

/* Returns NULL unless the vhost has a forwarding that is ready for messages. */
struct forwarding *forwarding_find(const struct bridge_host *host, const struct vhost *vhost);

/* Returns the newest snapshot of the carrier's vhost, even while its forwarding reconnects, or NULL. */
const struct topology *forwarding_last_snapshot(const struct bridge *carrier);

/* Returns true if the outbox may have messages from before the last snapshots. */
bool forwarding_has_old_messages(const struct forwarding *self);
/* Returns true if a message from before the tap's last fence is not stored here yet. */
bool forwarding_has_fenced_messages(const struct forwarding *self);
/* A message may have waited for this news of a witness. */
void forwarding_wake_retries(const struct forwarding *self);
/* Returns false if the message is malformed. */
MUST_CHECK bool forwarding_read_address(const struct message_draft *message,
                                        struct publication *out);
/* Routes as this broker would without an outbox. */
void forwarding_route_here(const struct bridge *bridge, const struct publication *publication,
                           struct route_result *out);
bool forwarding_route_has(const struct route_result *route, const struct queue_record *queue);

/* Each of these three may hold back what `carrier` publishes, until a broker has answered. */

/* The other broker gets the bindings that were made here up to now. */
void forwarding_await_bindings(struct forwarding *self, struct bridge *carrier);
/* A request from the other broker names this queue, so a mandatory reply must not be returned. */
void forwarding_expect_remote_caller(struct forwarding *self, struct bridge *carrier,
                                     struct str queue);
/* A request to the other broker names this proxy, so it must exist there. */
void forwarding_declare_proxy(struct forwarding *self, struct bridge *carrier, struct str proxy);

/* ---- for forwarding_bindings.c ---- */

bool forwarding_knows_caller(const struct forwarding *self, struct str queue);
/* This end_replied shows a refusal in the status. */
void forwarding_note_reply(void *context, const struct end_reply *reply);

/* ---- forwarding_bindings.c ---- */

/* A queue that both brokers have gets its messages by its own shovel, and never by forwarding. An auto-delete queue
 * has no shovel, and either copy may vanish with its messages. So each copy is a subscriber. */
bool forwarding_is_common_queue(const struct forwarding *self, struct str name);
/* Returns the bindings of this broker's applications, in the form of the history. */
struct binding_set forwarding_collect_here(const struct forwarding *self);
/* Passes changes of this broker's bindings on to the other broker. */
void forwarding_mirror_changes(struct forwarding *self);
/* Makes the bindings of the tap and of the outbox agree with a new snapshot. */
void forwarding_reconcile(struct forwarding *self);
/* Returns each queue that the message reaches in `topology`, once. The caller frees the array. */
struct topology_targets forwarding_find_queues(const struct forwarding *forwarding,
                                               const struct topology *topology,
                                               const struct message_draft *draft,
                                               bool doubts_dead_ends);
/* This does the same for a message whose address has been read. */
struct topology_targets forwarding_route_in(const struct forwarding *forwarding,
                                            const struct topology *topology,
                                            const struct publication *publication,
                                            bool doubts_dead_ends);

/* ---- forwarding_history.c ---- */

/* RabbitMQ with Mnesia may not list the queues of a stopped node. This adds them to the newest snapshot. */
void forwarding_recall_down_queues(struct forwarding *self, const struct binding_set *bound);
/* Adds the records of this broker's subscribers and their bindings. */
void forwarding_record_subscribers(const struct forwarding *self, struct binding_set *records);
/* Takes `current`, the bindings of both brokers. `bound` are those of the outbox. Adds the records to `wanted`. */
void forwarding_update_history(struct forwarding *self, struct binding_set current,
                               const struct binding_set *bound, struct binding_set *wanted);

#endif
