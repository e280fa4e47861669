/* SPDX-License-Identifier: Apache-2.0 */
/* A large message or transaction enters the broker only if the disk has room for all of it. */
#ifndef TOKKI_BROKER_DISK_BUDGET_H
#define TOKKI_BROKER_DISK_BUDGET_H

#include "broker/session/session.h"

/* The store writes in order, so a record without room would also hold up the acknowledgements and purges that free
 * room. For writes up to this size, the disk alarm and the store's reserve prevent that. */
#define DISK_BUDGET_SMALL_BYTES (256U * 1024U)
#define DISK_BUDGET_UNLIMITED UINT64_MAX

/* What a message or a transaction will store. It begins as zeros. */
struct disk_need {
    uint64_t bytes;
    bool is_remote; /* other nodes store some of it */
};

enum disk_verdict {
    DISK_GRANTED,
    DISK_LATER,   /* recent writes are in the way, so a client waits */
    DISK_ALARMED, /* it does not fit during a disk alarm: a client waits, others get the refusal */
    DISK_REFUSED, /* it would not fit by itself; the refusal says so */
};

/* Adds the message that the session has just routed. */
void disk_need_add(struct disk_need *need, const struct session *session,
                   const struct message *message);
/* Adds a message for these queues of `vhost`, which may be NULL. */
void disk_need_add_for(struct disk_need *need, const struct node *node, const struct vhost *vhost,
                       const struct message *message, const struct queue_ref *targets,
                       uint32_t count);
/* Call it before anything is staged. A grant is not given back: it expires when measurements include the write.
 * `what` names the write in the refusal. Any thread. */
MUST_CHECK enum disk_verdict disk_budget_take(struct node *node, struct disk_need need,
                                              const char *what, struct refusal *refusal);

/* Returns true if the free space was close to disk_free_limit, or below it, at the last measurement. Any thread. */
bool disk_budget_is_tight(const struct node *node);
/* This also counts what the store and the spill have taken since, and the next segments. Any thread. */
bool disk_budget_is_nearly_tight(const struct node *node);
/* Returns true if another node has reported that it is close to its disk alarm. Any thread. */
bool disk_budget_is_remote_tight(const struct node *node);
/* Returns how many bytes the fullest message store of the cluster can still take. Any thread. */
uint64_t disk_budget_least_room(const struct node *node);

/* Small writes need no grant, but they can together fill a small disk before its alarm acts: those of hundreds of connections,
 * of broadcasts, and of other nodes. So connections count what they publish, and wait while
 * a burst has taken half of the room. A burst ends within two measurements, unless the store is outrun. Any thread. */
void disk_budget_count_input(struct node *node, uint64_t bytes);
bool disk_budget_has_burst(const struct node *node);
/* Counts the shard's copied_bytes likewise, and clears them. Call this after a parse. */
void disk_budget_count_copies(struct broker_shard *here);
/* Returns true if the store has too much left to write for its remaining room. Acknowledgements are written behind those
 * messages, so nothing could free the disk if the messages did not fit. Any thread. */
bool disk_budget_is_outrun(const struct node *node);
/* Deferred writes, and what the shards read in one turn, count as unwritten only when they reach the store all at once.
 * Returns true if they could take its remaining room, or that of another node. Any thread. */
bool disk_budget_is_nearly_used_up(const struct node *node);

/* The free space was measured, or is DISK_BUDGET_UNLIMITED. Thread: the disk watch's. */
void disk_budget_renew(struct node *node, uint64_t free_bytes);
/* Updates only the room, between two such measurements. Grants and bursts do not age by it. */
void disk_budget_measure(struct node *node, uint64_t free_bytes);
/* The room that this node reports to others, in MiB. 0 stands for plenty, and is what older versions send. */
uint32_t disk_budget_report(const struct node *node);
/* Returns true if the other nodes are to be told that this disk is nearly tight. */
bool disk_budget_reports_tight(const struct node *node);
/* Records the least disk room that another node has reported, and whether any of them is close to its disk alarm.
 * Thread: the link shard's. */
void disk_budget_set_remote(struct node *node, uint32_t mebibytes, bool is_tight);

void disk_budget_node_init(struct node *node);

#endif
