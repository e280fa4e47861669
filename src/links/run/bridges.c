/* SPDX-License-Identifier: Apache-2.0 */
/* Other threads reach the hosts by calls, one shard after the other. */
#include "links/run/bridges.h"

#include "auth/backend/workers.h"
#include "base/err.h"
#include "base/mem.h"
#include "links/run/component.h"
#include "links/run/host.h"

#include <unistd.h>

#define STOP_POLL_US 2000U

/* Owner: the node, as its watcher. Thread: see struct bridge_host. Freed by: bridges_detach. */
struct bridges {
    struct node_watcher watcher;
    struct spool_space spool_space;
    uint16_t count;
    struct bridge_host hosts[];
};

static struct bridges *bridges_of(const struct node *node)
{
    return CONTAINER_OF(node->watcher, struct bridges, watcher);
}

/* A call to each host in turn. Owner: the thread that waits for it. */
struct visit {
    struct call call;
    struct bridge_host *host;
    uint32_t bucket; /* where a listing goes on */
    enum bridge_group group;
    uint64_t id;
    uint32_t found;
    char *rows;
    size_t len;
};

static int visit_hosts(struct node *node, struct visit *visit, call_step *step)
{
    struct bridges *bridges = bridges_of(node);
    int rc = 0;

    visit->found = 0;
    for (uint16_t i = 0; i < bridges->count && rc == 0; i++) {
        visit->host = &bridges->hosts[i];
        visit->bucket = 0;
        rc = call_wait(&visit->call, node->shards->shards[i], step, CALL_WAITS_ALWAYS);
    }
    return rc;
}

/* ---- administrators ---- */

static void add_row(struct visit *visit, const struct bridge *bridge)
{
    uint8_t row[BRIDGE_TABLE_MAX];
    struct writer w = writer_of(row, sizeof row);
    size_t mark = array_begin_nested(&w, 'F');

    bridge_describe(bridge, &w);
    table_end(&w, mark);
    if (w.failed) /* only a definition that was never checked has such long names */
        return;
    visit->rows = mem_resize(visit->rows, visit->len + writer_len(&w));
    memcpy(visit->rows + visit->len, row, writer_len(&w));
    visit->len += writer_len(&w);
}

static void list_here(struct call *call, struct shard *here)
{
    struct visit *visit = CONTAINER_OF(call, struct visit, call);

    do {
        LIST_FOR_EACH (link, &visit->host->buckets[visit->bucket]) {
            const struct bridge *bridge = CONTAINER_OF(link, struct bridge, link);
            if ((bridge->plan.kind->check == shovel_check) == (visit->group == BRIDGES_SHOVELS))
                add_row(visit, bridge);
        }
    } while (++visit->bucket < HOST_BUCKETS && call_has_time(here));
    if (visit->bucket < HOST_BUCKETS)
        call_go_on(call, here, list_here);
    else
        call_end(call, 0);
}

int bridges_list(struct node *node, enum bridge_group group, struct str *rows)
{
    struct visit visit = {.group = group};
    int rc = visit_hosts(node, &visit, list_here);

    *rows = str_of(visit.rows, visit.len);
    return rc;
}

static void restart_here(struct call *call, struct shard *here)
{
    struct visit *visit = CONTAINER_OF(call, struct visit, call);
    struct bridge *bridge = host_find(visit->host, visit->id);

    (void)here;
    if (bridge) {
        bridge_stop(bridge, BRIDGE_RESTARTS);
        visit->found++;
    }
    call_end(call, 0);
}

int bridges_restart(struct node *node, uint64_t id)
{
    struct visit visit = {.id = id};
    int rc = visit_hosts(node, &visit, restart_here);

    return rc == 0 && visit.found == 0 ? ERR_NOT_FOUND : rc;
}

/* ---- life ---- */

static void on_changed(struct node_watcher *watcher)
{
    struct bridges *bridges = CONTAINER_OF(watcher, struct bridges, watcher);

    for (uint16_t i = 0; i < bridges->count; i++)
        host_wake(&bridges->hosts[i]);
}

void bridges_attach(struct node *node, const struct link_settings *settings,
                    const char *spool_directory)
{
    struct bridges *bridges =
        mem_alloc_zero(sizeof *bridges + node->settings.shards * sizeof *bridges->hosts);

    bridges->watcher.changed = on_changed;
    bridges->count = node->settings.shards;
    bridges->spool_space.directory = spool_directory;
    for (uint16_t i = 0; i < bridges->count; i++)
        host_init(&bridges->hosts[i], node->brokers[i], settings, &bridges->spool_space);
    node->watcher = &bridges->watcher;
}

void bridges_start(struct node *node)
{
    for (uint16_t i = 0; i < bridges_of(node)->count; i++)
        host_start(&bridges_of(node)->hosts[i]);
}

/* Local ends are connections, for which node_stop waits. */
static void stop_here(struct call *call, struct shard *here)
{
    struct visit *visit = CONTAINER_OF(call, struct visit, call);

    (void)here;
    host_stop(visit->host);
    visit->found += visit->host->count + visit->host->storing + visit->host->site.outside_ends +
                    visit->host->site.spools.jobs;
    call_end(call, 0);
}

void bridges_stop(struct node *node)
{
    struct visit visit = {0};

    while (visit_hosts(node, &visit, stop_here) == 0 && visit.found > 0)
        usleep(STOP_POLL_US);
}

void bridges_detach(struct node *node)
{
    struct bridges *bridges = node && node->watcher ? bridges_of(node) : NULL;

    if (!bridges)
        return;
    node->watcher = NULL;
    for (uint16_t i = 0; i < bridges->count; i++) {
        struct workers *workers = bridges->hosts[i].site.http_workers;
        if (workers) {
            workers_stop(workers);
            workers_free(workers);
        }
        spool_site_fini(&bridges->hosts[i].site.spools);
    }
    mem_free(bridges);
}
