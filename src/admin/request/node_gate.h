/* SPDX-License-Identifier: Apache-2.0 */
/* Between requests and a node that may stop: it goes when no request uses it any more. */
#ifndef TOKKI_ADMIN_NODE_GATE_H
#define TOKKI_ADMIN_NODE_GATE_H

#include "admin/request/program.h"
#include "broker/state/node.h"

#include <pthread.h>

/* Owner: the server. Thread: any. Freed by: node_gate_fini. */
struct node_gate {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct node *node; /* NULL unless it runs */
    enum node_state state;
    uint32_t users;
    uint64_t began_ns; /* The program's start began then. */
};

void node_gate_init(struct node_gate *gate);
void node_gate_fini(struct node_gate *gate);
/* `node` NULL: it is to stop; waits until no request uses it. */
void node_gate_set(struct node_gate *gate, struct node *node, enum node_state state);

/* Returns the node, or NULL with the reason in `state`. With `waits`, it first waits up to a minute for a start to finish. Call
 * node_gate_leave in any case. */
struct node *node_gate_enter(struct node_gate *gate, bool waits, enum node_state *state);
/* This is node_gate_enter for a health check or a scrape, which waits only during the first seconds of a start. */
struct node *node_gate_enter_as_probe(struct node_gate *gate, bool waits, enum node_state *state);
void node_gate_leave(struct node_gate *gate);

#endif
