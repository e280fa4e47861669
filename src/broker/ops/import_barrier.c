/* SPDX-License-Identifier: Apache-2.0 */
/* The pieces of an import are in every node's catalog until they are applied, so each node sees by itself that one runs. */
#include "broker/ops/import_barrier.h"

#include "base/text.h"
#include "broker/state/peers.h"
#include "broker/state/service.h"

/* The pieces of a node that has died in an import stay until it starts again. They hold up changes only for this long. */
#define STALL_MS 10000U
#define LINK_POLL_MS 50U

/* Owner: the broker_shard. Thread: its shard. */
struct import_barrier {
    struct timer stall; /* The barrier is closed while this runs. */
    struct timer link_poll;
    uint32_t importer; /* the home of the node whose piece came last */
    struct broker_shard *here;
    struct operation *waiting;
};

static struct import_barrier *barrier_of(const struct broker_shard *here)
{
    return here->services[SERVICE_IMPORT_BARRIER];
}

void import_barrier_open(struct broker_shard *here)
{
    struct import_barrier *barrier = barrier_of(here);
    struct operation *waiting = barrier->waiting;

    timer_stop(&here->shard->timers, &barrier->stall);
    timer_stop(&here->shard->timers, &barrier->link_poll);
    barrier->waiting = NULL;
    operation_run_all(waiting, here);
}

static void on_stall(struct timer *timer)
{
    import_barrier_open(CONTAINER_OF(timer, struct import_barrier, stall)->here);
}

/* A node that imports at its start is not linked yet, and the dead letters for its new queues would be dropped. */
static void open_if_complete(struct timer *timer)
{
    struct import_barrier *barrier = CONTAINER_OF(timer, struct import_barrier, link_poll);
    const struct node *node = barrier->here->node;
    struct shard *shard = barrier->here->shard;

    if (settings_have_import(catalog_settings(node->catalog)))
        return;
    if (!node->agreed || barrier->importer == node->home || !timer_is_running(&barrier->stall) ||
        peer_home_is_up(node, barrier->importer))
        import_barrier_open(barrier->here);
    else
        timer_start(&shard->timers, timer, shard->now_ms + LINK_POLL_MS);
}

void import_barrier_init(struct broker_shard *here)
{
    struct import_barrier *barrier =
        shard_service_new(here, SERVICE_IMPORT_BARRIER, sizeof *barrier);

    barrier->here = here;
    timer_init(&barrier->stall, on_stall);
    timer_init(&barrier->link_poll, open_if_complete);
}

static void on_piece_committed(struct operation *operation, struct broker_shard *here)
{
    open_if_complete(&barrier_of(here)->link_poll);
    operation_return(operation, here);
}

/* The barrier closes before the commit, which may bring the first policies too. */
void import_barrier_note_piece(struct operation *operation, struct broker_shard *here,
                               struct str name)
{
    struct shard *shard = here->shard;
    uint64_t home;

    (void)text_cut(&name, '@'); /* The name is NUMBER@HOME, or NUMBER for the home 0. */
    barrier_of(here)->importer = text_to_number(name, UINT32_MAX, &home) ? (uint32_t)home : 0;
    if (!shard->stopping)
        timer_start(&shard->timers, &barrier_of(here)->stall, shard->now_ms + STALL_MS);
    operation_after_commit(operation, here, on_piece_committed);
}

void import_barrier_pass(struct operation *operation, struct broker_shard *here,
                         operation_step step)
{
    struct import_barrier *barrier = barrier_of(here);

    if (!timer_is_running(&barrier->stall)) {
        step(operation, here);
        return;
    }
    operation->step = step;
    operation->next = barrier->waiting;
    barrier->waiting = operation;
}
