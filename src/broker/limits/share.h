/* SPDX-License-Identifier: Apache-2.0 */
/* A vhost's share of a node: the bytes that it makes the node keep, and their limit, max-bytes. */
#ifndef TOKKI_BROKER_SHARE_H
#define TOKKI_BROKER_SHARE_H

#include "broker/limits/share_output.h"
#include "broker/state/node.h"
#include "core/refusal.h"

#define LIMIT_BYTES "max-bytes"
#define SHARE_NO_LIMIT UINT64_MAX

/* Whoever keeps messages for a vhost adds their bytes to its share, and takes them off again; meter.h does that for queues.
 * Nothing is stored: a start counts what it has restored. Two things follow from the sum:
 *
 *     all bytes reach the limit                 purges and deleted queues are not kept for undo any more
 *     all but those kept for undo reach it      the vhost has ALARM_SHARE, which blocks its publishers like any alarm
 *
 * The kinds that cannot be paged out have a second limit, a part of the memory watermark, with the same alarm.
 *
 * The limit never drops a message. What the broker has already goes on: a replica, a dead letter, a due message. Only what
 * multiplies has a bound there (share_growth.h).
 * A publisher on any node may feed this node's queues, so the other nodes raise ALARM_FAR_SHARE (proto/peer/full_shares.h). */
enum share_kind {
    SHARE_QUEUES,
    SHARE_STREAMS,
    SHARE_DELAYED,  /* in delayed exchanges */
    SHARE_RETAINED, /* by MQTT */
    SHARE_HISTORIES,
    SHARE_UNDO,
    SHARE_EXCHANGES, /* recent messages, and keys for deduplication */
    SHARE_TRANSACTIONS,
    SHARE_INCOMING,    /* input of connections that no queue has taken yet (share_buffers.h) */
    SHARE_OUTGOING,    /* output that clients do not read */
    SHARE_DEFINITIONS, /* queues, exchanges, bindings, policies and parameters, beyond a free amount */
    SHARE_KINDS,
};

/* This memory has bounds of its own, and does not count for the limit (share_overhead.h). */
enum share_overhead {
    OVERHEAD_ANNOTATIONS,    /* what consumers have attached to messages */
    OVERHEAD_DELETED_QUEUES, /* their declarations and bindings, which are kept for undo */
    OVERHEAD_CONSUMERS,
    OVERHEAD_SENDERS,      /* the links on which clients of AMQP 1.0 publish */
    OVERHEAD_LOOK_AHEAD,   /* of queues that deliver by the value of a header */
    OVERHEAD_STREAM_NAMES, /* of stored offsets and of publishers */
    OVERHEAD_KINDS,
};

struct share_bytes {
    uint64_t of[SHARE_KINDS];
    uint64_t key_bytes; /* the part of SHARE_QUEUES that cannot be paged out */
};

/* Owner: the node, in a list that only grows, like that of the vhosts' handles. Thread: any. Freed by: shares_free. */
struct share {
    struct share *next;
    struct node *node;
    struct vhost *vhost;
    _Atomic uint64_t limit_bytes; /* written by the catalog's shard */
    _Atomic uint64_t bytes[SHARE_KINDS];
    _Atomic uint64_t firm_bytes;   /* the sum of all kinds but SHARE_UNDO and SHARE_INCOMING */
    _Atomic uint64_t memory_bytes; /* those of them that cannot be paged out */
    _Atomic uint64_t passed_bytes; /* by share_lets_pass, since the vhost had no alarm */
    _Atomic uint64_t
        shards_behind;        /* bit i: its queues on shard i are behind with their dead letters */
    _Atomic uint64_t periods; /* how often one of the vhost's alarms was set */
    _Atomic bool forbids_undo;
    _Atomic bool is_full; /* even without SHARE_INCOMING; the other nodes are told of this */
    /* A full vhost would still be full without so many bytes of its queues, here and on the fullest other node. */
    _Atomic uint64_t excess_bytes;
    _Atomic uint64_t remote_excess_bytes;
    _Atomic bool is_turn_taken[2]; /* share_buffers.h */
    struct share_output output;

    _Atomic uint64_t overhead_bytes[OVERHEAD_KINDS];
    _Atomic uint64_t spooled_bytes; /* Stalled links hold this much (frame_spool.h). */
    _Atomic uint32_t kept_queues;   /* deleted queues that can be brought back */

    /* The link shard's. */
    uint32_t full_peers; /* other nodes on which the vhost is at its limit */
    uint64_t told_excess_bytes;
    uint8_t told_state; /* what the other nodes have heard of this one */
};

/* "queues", as the API and the metrics name it. */
const char *share_kind_name(enum share_kind kind);

/* The vhost's share, which is made if it has none yet. */
struct share *share_of(struct node *node, const struct vhost *vhost);
/* The same for a vhost that has the limit. Else NULL. */
struct share *share_if_limited(const struct vhost *vhost);
/* The newest of all shares; `next` leads to the others. */
struct share *shares_first(const struct node *node);

/* Something that has counted `old` counts `now`. */
void share_recount(struct share *share, const struct share_bytes *old,
                   const struct share_bytes *now);
/* The same for one kind. */
void share_recount_kind(struct share *share, enum share_kind kind, uint64_t old_bytes,
                        uint64_t new_bytes);

/* The vhost's limits may have changed. Thread: the catalog's writer, after its commit. */
void share_follow_limit(struct node *node, const struct vhost *vhost);
/* What may go beyond the limit, in each of the few ways that there are: the lower of both limits, and at least 1 MiB. */
uint64_t share_allowance(const struct share *share);
/* Returns how many bytes of retained messages a subscriber may have copied now. Half of the room that those messages leave
 * is kept for publishers, so that even dozens of stalled subscribers do not block them. Thread: any. */
uint64_t share_room_for_copies(const struct share *share);
/* The memory watermark has changed. Thread: any. */
void shares_follow_watermark(const struct node *node);
/* May max-bytes get this value? ERR_REFUSED: the cluster has an older node, which would not keep to it. */
MUST_CHECK int share_check_limit(const struct node *node, int64_t limit_bytes,
                                 struct refusal *refusal);

/* Another node has reached the limit, or is below it again. Thread: the link shard. */
void share_count_peer(struct share *share, bool is_full);
/* This number rises whenever an alarm of a vhost is set or cleared. */
uint64_t shares_changes(const struct node *node);
/* Updates the vhost's alarm and wakes all shards. Call this after its delivery pause has changed (share_output.h). */
void share_note_output_change(struct share *share);
/* This number rises with each call of share_note_output_change. */
uint64_t shares_output_changes(const struct node *node);
/* vhost_alarms for a thread that is no shard. */
uint32_t vhost_alarms_by_name(struct node *node, struct str vhost);
/* Returns how many bytes such a thread may publish before it looks at the alarms again. That is never more than a small part
 * of the limit, because the queues may be on a node that has less room. */
uint64_t share_room_for_batch(struct node *node, struct str vhost);
/* Returns whether one more such batch could make the vhost discard the messages that it keeps for undo. */
bool share_is_about_to_end_undo(struct node *node, struct str vhost);

/* ---- definitions ---- */

/* Thread: the catalog's writer, after its commit. */
void shares_count_definitions(const struct node *node);
/* May the vhost, which has this view, get a definition whose names and arguments take `bytes`? Definitions take at most
 * half of the limit, because consumers cannot free them. Thread: any. */
MUST_CHECK int share_check_definition(const struct vhost *vhost, const struct vhost_view *view,
                                      uint64_t bytes, struct refusal *refusal);

/* ---- open transactions ---- */

/* What one transaction has taken. {0}: nothing. Owner: the transaction. */
struct share_claim {
    struct share *share;
    uint64_t bytes;
};

/* The transaction is to keep a message of so many bytes. ERR_REFUSED: it does not fit, and the transaction must end. */
MUST_CHECK int share_take_for_transaction(struct share_claim *claim, const struct vhost *vhost,
                                          uint64_t bytes, struct refusal *refusal);
/* The transaction has handed over or dropped its messages. */
void share_give_back(struct share_claim *claim);

/* ---- for node/services.c ---- */

void shares_init(struct node *node);
void shares_stop(struct broker_shard *here);
void shares_free(struct node *node);

#endif
