/* SPDX-License-Identifier: Apache-2.0 */
/* What this node adds to the figures of its cluster; and the reset of statistics, which forgets their past. */
#include "admin/api/routes.h"
#include "admin/totals/object_totals.h"
#include "admin/totals/sums.h"
#include "admin/totals/sums_json.h"
#include "admin/views/replica_readers.h"
#include "base/mem.h"
#include "broker/stats/sampler.h"
#include "io/call.h"

#include <errno.h>

#define ANSWER_MS 60000U

/* It visits the shards one after the other. */
struct forgetting {
    struct call call;
    struct node *node;
    uint16_t shard;
};

static void on_ended(struct call *call)
{
    mem_free(CONTAINER_OF(call, struct forgetting, call));
}

static void forget(struct call *call, struct shard *here)
{
    struct forgetting *self = CONTAINER_OF(call, struct forgetting, call);
    const struct shard_set *shards = self->node->shards;

    while (history_store_expire(&sampler_of(broker_of(here))->histories, UINT64_MAX))
        if (!call_has_time(here)) {
            call_go_on(call, here, forget);
            return;
        }
    if (++self->shard < shards->count)
        call_go_on(call, shards->shards[self->shard], forget);
    else
        call_end(call, 0);
}

static void reset_statistics(struct request *request)
{
    struct forgetting *self = mem_alloc_zero(sizeof *self);
    int rc;

    self->call.ended = on_ended;
    self->node = request->node;
    rc = call_wait(&self->call, request->node->shards->shards[0], forget, ANSWER_MS);
    if (rc != -ETIMEDOUT) /* else it is the call's */
        mem_free(self);
    request_end(request, rc);
}

static void get_own_sums(struct request *request)
{
    struct sample_ranges ranges;
    enum tally_kind kind;
    json_t *rows;

    if (!sums_path_read(request, &kind, &ranges)) {
        request_refuse(request, REQUEST_BAD, "This node has no such statistics");
        return;
    }
    rows = sums_own_rows(request, kind, &ranges);
    if (rows)
        request_answer(request, rows);
}

static void get_own_totals(struct request *request)
{
    json_t *rows = object_totals_own_rows(request);

    if (rows)
        request_answer(request, rows);
}

/* ---- routes ---- */

static const struct admin_operation statistics_operations[] = {
    ROUTE("DELETE", "/api/reset", reset_statistics, FOR_ADMINISTRATORS, .reach = REACH_ALL,
          .help = "reset the statistics", .is_parallel = true),
    ROUTE("DELETE", "/api/reset/*", reset_statistics, FOR_ADMINISTRATORS,
          .help = "reset the statistics of one node", .is_parallel = true, .is_of_node = true),
    ROUTE("GET", "/api/cluster/sums", get_own_sums, FOR_TOOLS),
    ROUTE("GET", "/api/cluster/totals", get_own_totals, FOR_TOOLS),
    ROUTE("GET", REPLICA_READERS_PATH, replica_readers_answer, FOR_TOOLS),
};
const struct route_table statistics_routes = ROUTE_TABLE(statistics_operations);
