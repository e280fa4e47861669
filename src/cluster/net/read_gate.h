/* SPDX-License-Identifier: Apache-2.0 */
/* The read gate limits the concurrent API reads from one other node, and finds out for all of them whether it hangs.
 *
 * Each concurrent request needs a TLS connection. Without a limit, the handshakes for many API clients take so much
 * CPU time that healthy nodes seem to hang. */
#ifndef TOKKI_CLUSTER_NET_READ_GATE_H
#define TOKKI_CLUSTER_NET_READ_GATE_H

#include "base/list.h"
#include "base/thread.h"

/* This many reads run at once, and further ones wait for them. The gate widens slowly while none ends, so that a few long
 * reads do not hold up the others. */
#define READ_GATE_WIDTH 4U

/* Owner: struct neighbours. Thread: any. */
struct read_gate {
    pthread_mutex_t mutex; /* It protects all that follows. */
    pthread_cond_t probed;
    struct list waiters; /* The oldest is first. */
    uint32_t running;
    uint32_t width;
    uint64_t started_ms;  /* The newest read started at this time. */
    uint64_t answered_ms; /* The node last answered a read or a probe at this time. */
    uint64_t hangs;       /* The node was found to hang this often. */
    bool is_probing;
};

/* This is one read's state. Thread: the one that makes the request. */
struct gated_read {
    struct read_gate *gate;
    uint64_t earlier_hangs;
    uint64_t started_ms;
    bool is_counted; /* It is one of `running`. */
};

/* Sends the node a request that costs it nothing, and returns whether it answers in time. */
typedef bool read_gate_probe(void *context, uint32_t timeout_ms);

void read_gate_init(struct read_gate *gate);
void read_gate_fini(struct read_gate *gate);

/* Waits until the read may start. Returns false if the node is found to hang meanwhile; the read has then not entered. */
MUST_CHECK bool read_gate_enter(struct read_gate *gate, struct gated_read *read);
/* Starts the read at once, without taking a place. */
void read_gate_bypass(struct read_gate *gate, struct gated_read *read);
/* Call this repeatedly while the read waits for its answer. If the node is silent, it probes, or waits for the probe of
 * another read. Returns false if the node hangs. */
bool read_gate_is_node_alive(struct gated_read *read, read_gate_probe *probe, void *context);
void read_gate_leave(struct gated_read *read, bool is_answered);

#endif
