/* SPDX-License-Identifier: Apache-2.0 */
/* A count of users, and a condition for all who wait. */
#include "admin/request/node_gate.h"

#include "base/clock.h"
#include "base/thread.h"

/* A start reads what the data directory holds, which is a matter of seconds. */
#define START_WAIT_S 60
/* A start that takes longer probably waits for other nodes, and its monitoring must learn that it is not ready. */
#define PROBE_WAIT_S 10

void node_gate_init(struct node_gate *gate)
{
    *gate = (struct node_gate){.state = NODE_STARTS, .began_ns = clock_mono_ns()};
    pthread_mutex_init(&gate->mutex, NULL);
    pthread_cond_init(&gate->changed, NULL);
}

void node_gate_fini(struct node_gate *gate)
{
    pthread_cond_destroy(&gate->changed);
    pthread_mutex_destroy(&gate->mutex);
}

void node_gate_set(struct node_gate *gate, struct node *node, enum node_state state)
{
    pthread_mutex_lock(&gate->mutex);
    gate->node = node;
    gate->state = state;
    pthread_cond_broadcast(&gate->changed);
    while (!node && gate->users > 0)
        pthread_cond_wait(&gate->changed, &gate->mutex);
    pthread_mutex_unlock(&gate->mutex);
}

static struct node *enter(struct node_gate *gate, bool waits, uint64_t until_ns,
                          enum node_state *state)
{
    struct node *node;
    bool has_time = true;

    pthread_mutex_lock(&gate->mutex);
    while (waits && gate->state == NODE_STARTS && has_time)
        has_time = thread_wait_until(&gate->changed, &gate->mutex, until_ns);
    node = gate->node;
    *state = gate->state;
    gate->users++;
    pthread_mutex_unlock(&gate->mutex);
    return node;
}

struct node *node_gate_enter(struct node_gate *gate, bool waits, enum node_state *state)
{
    return enter(gate, waits, clock_mono_ns() + START_WAIT_S * 1000000000ULL, state);
}

struct node *node_gate_enter_as_probe(struct node_gate *gate, bool waits, enum node_state *state)
{
    return enter(gate, waits, gate->began_ns + PROBE_WAIT_S * 1000000000ULL, state);
}

void node_gate_leave(struct node_gate *gate)
{
    pthread_mutex_lock(&gate->mutex);
    gate->users--;
    pthread_cond_broadcast(&gate->changed);
    pthread_mutex_unlock(&gate->mutex);
}
