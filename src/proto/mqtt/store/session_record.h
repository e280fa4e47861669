/* SPDX-License-Identifier: Apache-2.0 */
/* What the catalog stores of a session (SETTING_MQTT_SESSION, named by its key).
 *
 * Without a majority, the home of a session keeps its changed record as pending, on its own disk. On that node
 * it counts until the cluster has a later record, or one of another home.
 *
 * The cluster has no record yet of a clean session that begins without a majority. If that session has a will, its pending record
 * is marked as *unagreed*. Such a record only serves to publish the will after a crash. */
#ifndef TOKKI_MQTT_SESSION_RECORD_H
#define TOKKI_MQTT_SESSION_RECORD_H

#include "broker/commit/operation.h"
#include "proto/mqtt/store/session_key.h"

/* Subscriptions are bindings and messages are in queues; this is the rest. */
struct session_record {
    uint32_t home; /* the node that is responsible for it */
    uint32_t expiry_s;
    uint32_t variant; /* of its queue names (queues.h) */
    uint32_t queues;  /* a bit for each durable queue of subscriptions that it has had (queues.h) */
    /* Since Session Present 0, its client has not subscribed or published with QoS 1 or 2, and neither the client nor
     * an operator has closed a connection. */
    bool is_unused;
    /* None of its filters has had a dot, so its bindings tell their spelling. */
    bool has_only_slashes;
    bool is_pending; /* session_record_read sets this: the cluster has only an earlier record. */

    uint64_t
        began_ms; /* when its connection began, since 1970; only clean sessions of a cluster store it */
    uint64_t ended_ms; /* when its connection ended, since 1970; 0: it has one */
    struct str user;   /* of the last connection */
    bool
        has_internal_user; /* the catalog has that user's permissions; releases before 0.12 did not store this */
    struct str will;      /* packed (message.h); empty: none */
    struct str will_id;   /* the will's client id; empty if it equals the key */
    struct str will_rest; /* what a late will has not reached (will.h); or empty */
    struct str shares;    /* table: "$share/group/filter" -> options (filters.h) */
};

/* In `queues`: the record is from a release that did not store them. */
#define SESSION_QUEUES_UNKNOWN 0x80U

/* The second name of the setting with which session_record_ask asks. */
#define SESSION_WANTED "wanted"

/* With these limits a record fits into a setting. The first is for `will` and `will_id` together. */
#define SESSION_WILL_MAX (100U * 1024U)
#define SESSION_WILL_REST_MAX (3U * 1024U)
#define SESSION_SHARES_MAX (24U * 1024U)

/* False: there is none. `out` borrows from the view. */
bool session_record_read(const struct vhost_view *view, struct str session_key,
                         struct session_record *out);
/* `record` NULL deletes it. `operation` as for any request.
 * Nothing changes if the session gets another home first. `is_own`: the caller has seen this node as its home. */
void session_record_write(struct broker_shard *here, const struct vhost *vhost,
                          struct str session_key, const struct session_record *record, bool is_own,
                          const struct operation *operation);
/* Writes the record on this node alone, which must be its home. */
void session_record_write_pending(struct broker_shard *here, const struct vhost *vhost,
                                  struct str session_key, const struct session_record *record,
                                  const struct operation *operation);
/* Returns false if there is no unagreed record, or the cluster has a record of the same home by now. `out` borrows from the view. */
bool session_record_read_unagreed(const struct vhost_view *view, struct str session_key,
                                  struct session_record *out);
/* `record` NULL deletes it. */
void session_record_write_unagreed(struct broker_shard *here, const struct vhost *vhost,
                                   struct str session_key, const struct session_record *record,
                                   const struct operation *operation);
/* Deletes the pending record unless it is unagreed, or later than the cluster's record and of the same home. Thread: the session's shard,
 * so that the deletion cannot overtake a newer pending record. */
void session_record_drop_outdated(struct broker_shard *here, const struct vhost *vhost,
                                  struct str session_key);
/* Is the node in a cluster whose nodes all know guards (session_guard.h)? */
bool session_record_has_guards(const struct node *node);
/* Returns the second name that lets a retained message pass only while this node has the session (session_guard.h). It is
 * empty if the node is in no cluster or an older node could not read it, and else borrows `text`. */
#define SESSION_GUARD_BYTES (16U + SESSION_KEY_MAX)
struct str session_record_guard(const struct node *node, struct str session_key,
                                char text[SESSION_GUARD_BYTES]);
/* Ask the other nodes to close their connection of this client id. The request is a setting with a second name, which
 * is deleted at once. It is not part of the record, since the home may be writing that. */
void session_record_ask(struct broker_shard *here, const struct vhost *vhost,
                        struct str session_key, const struct operation *operation);

#endif
