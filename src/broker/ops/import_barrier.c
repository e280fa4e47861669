/* SPDX-License-Identifier: Apache-2.0 */
/* The pieces of an import are in every node's catalog until they are applied, so each node sees by itself that one runs. */
#include "broker/ops/import_barrier.h"

#include "broker/state/service.h"

/* The pieces of a node that has died in an import stay until it starts again. They hold up changes only for this long. */
#define STALL_MS 30000U

/* Owner: the broker_shard. Thread: its shard. */
struct import_barrier {
    struct timer stall; /* The barrier is closed while this runs. */
    struct broker_shard *here;
    struct operation *waiting;
};

static struct import_barrier *barrier_of(const struct broker_shard *here)
{
    return here->services[SERVICE_IMPORT_BARRIER];
}

bool import_barrier_is_closed(const struct broker_shard *here)
{
    return timer_is_running(&barrier_of(here)->stall);
}

void import_barrier_open(struct broker_shard *here)
{
    struct import_barrier *barrier = barrier_of(here);
    struct operation *waiting = barrier->waiting;

    timer_stop(&here->shard->timers, &barrier->stall);
    barrier->waiting = NULL;
    operation_run_all(waiting, here);
}

static void on_stall(struct timer *timer)
{
    import_barrier_open(CONTAINER_OF(timer, struct import_barrier, stall)->here);
}

void import_barrier_init(struct broker_shard *here)
{
    struct import_barrier *barrier =
        shard_service_new(here, SERVICE_IMPORT_BARRIER, sizeof *barrier);

    barrier->here = here;
    timer_init(&barrier->stall, on_stall);
}

static void open_if_complete(struct operation *operation, struct broker_shard *here)
{
    if (!settings_have_import(catalog_settings(here->node->catalog)))
        import_barrier_open(here);
    operation_return(operation, here);
}

/* The barrier closes before the commit, which may bring the first policies too. */
void import_barrier_note_piece(struct operation *operation, struct broker_shard *here)
{
    struct shard *shard = here->shard;

    if (!shard->stopping)
        timer_start(&shard->timers, &barrier_of(here)->stall, shard->now_ms + STALL_MS);
    operation_after_commit(operation, here, open_if_complete);
}

void import_barrier_pass(struct operation *operation, struct broker_shard *here,
                         operation_step step)
{
    struct import_barrier *barrier = barrier_of(here);

    if (!import_barrier_is_closed(here)) {
        step(operation, here);
        return;
    }
    operation->step = step;
    operation->next = barrier->waiting;
    barrier->waiting = operation;
}
