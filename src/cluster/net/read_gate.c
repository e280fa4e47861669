/* SPDX-License-Identifier: Apache-2.0 */
/* Only the first waiter is woken, and it wakes the next one when it stops waiting. */
#include "cluster/net/read_gate.h"

#include "base/clock.h"

/* A node that has shown no sign of life for PROBE_AFTER_MS gets a probe, and hangs if it is still silent at HUNG_MS. */
#define PROBE_AFTER_MS 150U
#define PROBE_MIN_MS 700U
#define HUNG_MS 1800U
/* If no request ends for WIDEN_STEP_MS, one more may run at once. Each further increase takes a step longer, up to
 * WIDEN_MAX_MS, because requests are also slow when the CPU is overloaded, and more of them would make that worse. */
#define WIDEN_STEP_MS 100U
#define WIDEN_MAX_MS 500U

struct waiter {
    struct list link;
    pthread_cond_t woken;
};

void read_gate_init(struct read_gate *gate)
{
    *gate = (struct read_gate){.width = READ_GATE_WIDTH};
    pthread_mutex_init(&gate->mutex, NULL);
    pthread_cond_init(&gate->probed, NULL);
    list_init(&gate->waiters);
}

void read_gate_fini(struct read_gate *gate)
{
    pthread_cond_destroy(&gate->probed);
    pthread_mutex_destroy(&gate->mutex);
}

static bool has_met_hang(const struct gated_read *read)
{
    return read->gate->hangs != read->earlier_hangs;
}

static void wake_first(struct read_gate *gate)
{
    if (!list_is_empty(&gate->waiters))
        pthread_cond_signal(&CONTAINER_OF(gate->waiters.next, struct waiter, link)->woken);
}

static void await_turn(const struct gated_read *read, struct waiter *waiter)
{
    struct read_gate *gate = read->gate;

    while (gate->waiters.next != &waiter->link)
        pthread_cond_wait(&waiter->woken, &gate->mutex);
    while (gate->running >= gate->width && !has_met_hang(read)) {
        uint32_t wait_ms = MIN((gate->width - READ_GATE_WIDTH + 1) * WIDEN_STEP_MS, WIDEN_MAX_MS);

        if (!thread_wait_until(&waiter->woken, &gate->mutex,
                               (gate->started_ms + wait_ms) * 1000000U))
            gate->width = MAX(gate->width, gate->running + 1);
    }
}

bool read_gate_enter(struct read_gate *gate, struct gated_read *read)
{
    struct waiter waiter;
    bool enters;

    pthread_cond_init(&waiter.woken, NULL);
    pthread_mutex_lock(&gate->mutex);
    *read = (struct gated_read){.gate = gate, .earlier_hangs = gate->hangs, .is_counted = true};
    list_push_back(&gate->waiters, &waiter.link);
    await_turn(read, &waiter);
    list_remove(&waiter.link);
    enters = !has_met_hang(read);
    if (enters) {
        gate->running++;
        gate->started_ms = read->started_ms = clock_mono_ms();
    }
    wake_first(gate);
    pthread_mutex_unlock(&gate->mutex);
    pthread_cond_destroy(&waiter.woken);
    return enters;
}

void read_gate_bypass(struct read_gate *gate, struct gated_read *read)
{
    pthread_mutex_lock(&gate->mutex);
    *read = (struct gated_read){
        .gate = gate, .earlier_hangs = gate->hangs, .started_ms = clock_mono_ms()};
    pthread_mutex_unlock(&gate->mutex);
}

static uint64_t silent_ms(const struct gated_read *read)
{
    return clock_mono_ms() - MAX(read->started_ms, read->gate->answered_ms);
}

/* The mutex is released during the probe. A node that answers another read meanwhile is only busy. */
static void run_probe(const struct gated_read *read, read_gate_probe *probe, void *context)
{
    struct read_gate *gate = read->gate;
    uint64_t spent_ms = silent_ms(read);
    uint64_t answered_ms = gate->answered_ms;
    bool is_answered;

    gate->is_probing = true;
    pthread_mutex_unlock(&gate->mutex);
    is_answered =
        probe(context, HUNG_MS - (uint32_t)MIN(spent_ms, (uint64_t)HUNG_MS - PROBE_MIN_MS));
    pthread_mutex_lock(&gate->mutex);
    gate->is_probing = false;
    if (is_answered || gate->answered_ms != answered_ms)
        gate->answered_ms = clock_mono_ms();
    else
        gate->hangs++;
    pthread_cond_broadcast(&gate->probed);
}

bool read_gate_is_node_alive(struct gated_read *read, read_gate_probe *probe, void *context)
{
    struct read_gate *gate = read->gate;
    bool is_alive;

    pthread_mutex_lock(&gate->mutex);
    if (!has_met_hang(read) && silent_ms(read) >= PROBE_AFTER_MS) {
        if (gate->is_probing)
            pthread_cond_wait(&gate->probed, &gate->mutex);
        else
            run_probe(read, probe, context);
    }
    is_alive = !has_met_hang(read);
    pthread_mutex_unlock(&gate->mutex);
    return is_alive;
}

void read_gate_leave(struct gated_read *read, bool is_answered)
{
    struct read_gate *gate = read->gate;

    pthread_mutex_lock(&gate->mutex);
    if (list_is_empty(&gate->waiters))
        gate->width = MAX(gate->running, READ_GATE_WIDTH);
    gate->running -= read->is_counted;
    if (is_answered)
        gate->answered_ms = clock_mono_ms();
    wake_first(gate);
    pthread_mutex_unlock(&gate->mutex);
}
