/* SPDX-License-Identifier: Apache-2.0 */
/* Ends the queues that cannot outlive their node's connections, once a majority of the nodes has lost that node for long. Until then
 * they make publishes fail, and their names are taken.
 *
 * 1. A node finds another one absent after ABSENT_REFUSED_MS without a link if it refuses connections, or else after
 *    ABSENT_SILENT_MS. Only time counts in which this node is linked with a majority. It reports that on its links once a second.
 * 2. A node that finds the same, and has fresh reports of enough others for a majority, proposes the deletions. So neither a node
 *    that is cut off nor a single broken link ends a queue.
 * 3. The deletions name incarnations and go through the agreement. A node that was only cut off applies them when it is back, as any
 *    deletion by another node, which cancels the consumers.
 * 4. Nodes also report each refused connection at once. Such an early report counts only for a client that declares a
 *    queue's name again (broker/ops/absent_queue.h), and for the queues of clean MQTT sessions: MQTT 3 has no nack,
 *    so these would disconnect all who publish to their topics.
 * 5. If the node has announced its stop, its transient queues are certainly lost, so early reports count for all of them.
 * 6. Without etcd nothing can be deleted. Publishes then skip the exclusive queues of a node that refuses connections (skipped_queues.h).
 *    Those of a silent node go on failing, because its consumers would never learn what they have missed. */
#ifndef TOKKI_PROTO_PEER_ABSENCE_H
#define TOKKI_PROTO_PEER_ABSENCE_H

#include "base/ring.h"
#include "broker/ops/operation_queue.h"
#include "broker/session/far.h"

#include <stdint.h>

#define ABSENT_REFUSED_MS 15000U
#define ABSENT_SILENT_MS 60000U

struct peer_client;
struct peer_links;

/* In the struct peer_client of the node that may be absent. Thread: the link shard's. Freed by: absence_fini. */
struct absence {
    uint64_t since_ms;    /* the start of the time that counts; 0: it has not been looked at yet */
    uint64_t next_end_ms; /* its queues are not looked for again before */
    uint64_t next_early_ms; /* The same holds for those that end after early reports. */
    struct ring reports;    /* the latest of each other node */
    bool is_refusing;       /* The latest failure was a refusal. */
    bool has_stopped;       /* The node has announced its stop on its last link. */
    bool
        is_dead; /* A majority has found its process gone since that link, so the queues of `dead_scope` end. */
    enum absent_scope dead_scope;
};

/* At least once a second. */
void absences_look(struct peer_links *links);
/* A dial or a link has just failed. A refusal comes from the node's host, or from its program after stop_app. */
void absence_on_failure(struct peer_client *client, bool is_refusal);
/* The node with the home `reporter` finds the one with the home `absent` absent. */
void absence_take_report(struct peer_links *links, uint32_t reporter, uint32_t absent,
                         bool is_early);
/* This is far_ops.absence. */
enum far_absence absence_of(struct broker_shard *here, uint32_t peer);
void absence_fini(struct absence *absence);

#endif
