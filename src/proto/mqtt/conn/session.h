/* SPDX-License-Identifier: Apache-2.0 */
/* The session of one client id: which connection has it, its will, its expiry. */
#ifndef TOKKI_MQTT_SESSION_H
#define TOKKI_MQTT_SESSION_H

#include "proto/mqtt/codec/codec.h"
#include "proto/mqtt/store/service.h"
#include "proto/mqtt/store/session_record.h"
#include "proto/mqtt/store/unreleased.h"

struct bind;
struct mqtt_conn;
struct rights;

/* How long another node may take to close its connection. */
#define MQTT_CLAIM_MS 5000U

/* All connections of a client id come to one shard, where this object gives the session to one at a time. Between the
 * nodes of a cluster its record decides (session_steps.c).
 *
 * Owner: mqtt_shard.sessions. Thread: that shard. Freed by: itself, when it has ended or another node has it. */
struct mqtt_session {
    struct hamt_item item; /* key: the client id; the hash includes the vhost */
    struct mqtt_shard *shard;
    struct vhost *vhost;
    struct mqtt_conn *conn;       /* has the session; or NULL */
    struct mqtt_conn *next;       /* waits for it; or NULL */
    struct session_record record; /* as it should be; the strs are on the heap */
    struct rights *will_rights;   /* of an external user, until the will is checked; or NULL */
    struct unreleased unreleased; /* It stands in for the queue of QoS 2 (qos2.h). */
    uint64_t counted_bytes;       /* towards mqtt.max_sessions_bytes */
    uint64_t late_will_bytes; /* towards the limit of late_wills.c; 0: the will is not counted */
    uint64_t will_retry_ms;   /* when a late will gets its next attempt */
    struct deferred step;
    struct timer timer;
    uint64_t claim_until_ms; /* `next` waits so long for another node */
    uint64_t ask_again_ms;   /* when `asked_home` is asked once more; 0: no node was asked yet */
    uint64_t links_until_ms; /* a will from before this node's start waits so long for its links */
    uint64_t
        takeover_ms; /* when `conn` is closed even if it still retains; 0: nobody has asked yet */
    /* The names of its connection's spare queues have this variant. With 0 there are none. */
    uint32_t spare_variant;
    uint32_t asked_home; /* the node that was last asked; the cluster's founder has number 0 */
    /* Without a majority, this node has passed over the record of a clean session at `passed_home`. */
    uint32_t passed_home;
    uint64_t passed_began_ms;
    bool has_passed_record;
    bool began_without_majority; /* That is about its connection. */
    bool is_wanted;              /* another node has asked for the end of `conn` */
    bool is_ours;                /* this node is responsible, and `record` is valid */
    bool exists;                 /* it has begun and not ended */
    bool is_ending;              /* its parts are being deleted */
    bool
        has_lost_part; /* A queue or subscription is gone, so the session's end cannot be cancelled. */
    bool has_probed;      /* This node has asked etcd for a majority since `next` arrived. */
    bool has_late_write;  /* A write of the record has failed, but may still take effect. */
    bool is_stored;       /* the catalog has a record with this node as home */
    bool is_dirty;        /* `record` has changed since then */
    bool is_pending;      /* The stored record is only on this node's disk (session_record.h). */
    bool is_working;      /* a step is due or under way */
    bool is_end_restored; /* record.ended_ms was read from the catalog */
    bool has_own_end;     /* This node has stored that end before its start. */
    bool is_imported;     /* An import has begun it, and no client has had it since. */
    bool is_awaited;      /* `conn` waits until the record is stored */
    bool has_held_will;   /* An alarm holds its will, which is only in memory. */
    bool holds_stop;      /* The node must not end before the next step. */
    char session_key[];
};

/* Returns the key if the catalog has the session with this node as its home, and else "". `session` may be NULL. */
static inline struct str mqtt_session_stored_key(const struct mqtt_session *session)
{
    return session && session->is_stored ? session->item.key : STR("");
}

/* ---- for connections ---- */

/* May the connection's session last, with a will and shared subscriptions of so many bytes? */
bool mqtt_session_has_room(const struct mqtt_conn *conn, size_t extra_bytes);
#define MQTT_SESSIONS_FULL                                                                         \
    "lasting sessions have reached mqtt.max_sessions_bytes, or their vhost's share of memory"
/* Take the session over, as conn->request says. The connection waits until it has the session or is closed. */
void mqtt_session_claim(struct mqtt_conn *conn);
/* The connection has no consumer and no exclusive queue any more. */
void mqtt_session_release(struct mqtt_session *session);
/* Its connection waits until the changed record is stored. */
void mqtt_session_save(struct mqtt_session *session);
/* The record has changed, and is stored without the connection waiting for that. */
void mqtt_session_note_change(struct mqtt_session *session);
/* Returns the variant of the queue names that this client id has now. Without a majority, `stored` may lack it. */
uint32_t mqtt_session_variant(const struct mqtt_conn *conn, const struct session_record *stored);
/* Changes record.queues. Nobody waits until that is stored. */
void mqtt_session_set_queues(struct mqtt_session *session, uint32_t queues);
/* Clears record.is_unused in the same way. `session` may be NULL. */
void mqtt_session_note_use(struct mqtt_session *session);
void mqtt_session_drop_will(struct mqtt_session *session);

/* ---- for the service ---- */

/* The catalog's record may be new to this node, or another node wants the session. */
void mqtt_session_check(struct mqtt_shard *shard, struct vhost *vhost, struct str session_key,
                        bool is_wanted);
/* The node starts, and has a pending record of this session. */
void mqtt_session_check_pending(struct mqtt_shard *shard, struct vhost *vhost,
                                struct str session_key);
/* An import has made the binding of this member. A session that the cluster has already keeps its own subscriptions, so
 * the binding is removed again if it is not one of them. */
void mqtt_session_import_share(struct mqtt_shard *shard, const struct bind *bind);
/* Revokes the sessions that this internal user had last. */
void mqtt_sessions_end_user(struct mqtt_shard *shard, struct str user);
/* No thread runs any more. */
void mqtt_sessions_free(struct mqtt_shard *shard);
/* `follower` is mqtt_shard.clock. */
void mqtt_sessions_step_clock(struct clock_follower *follower, int64_t step_ms);
/* The wall clock, with the steps that the sessions of this shard have followed. */
uint64_t mqtt_session_now_ms(const struct mqtt_session *session);

/* ---- between session.c, session_steps.c and session_majority.c ---- */

/* The session's user is deleted. It loses its will, and keeps its messages, as in RabbitMQ: the client may come back under
 * another name. Whoever resumes it counts as another user, and needs the permission for its topics. */
void mqtt_session_revoke(struct mqtt_session *session);
/* This node becomes the session's home. `stored` is NULL if it has no record. */
void mqtt_session_adopt(struct mqtt_session *session, const struct session_record *stored);
/* Take the next steps. True: a request is under way, whose `done` calls mqtt_session_go_on. */
MUST_CHECK bool mqtt_session_step(struct mqtt_session *session);
/* Returns whether the request has worked. If not, the waiting connection is closed and the step is retried later. */
bool mqtt_session_go_on(const struct operation *operation);
void mqtt_session_refuse_next(struct mqtt_session *session, const char *why);
void mqtt_session_wake_in(struct mqtt_session *session, uint64_t wait_ms);
/* Is this node the home of the record, or has the home left the cluster? */
bool mqtt_session_is_local(const struct node *node, const struct session_record *record);

static inline struct str mqtt_will_client_id(const struct mqtt_session *session)
{
    return session->record.will_id.len > 0 ? session->record.will_id : session->item.key;
}

#endif
