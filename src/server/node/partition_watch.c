/* SPDX-License-Identifier: Apache-2.0 */
/* A paused node has no listeners and no clients. Its queues, links, tools and HTTP API go on.
 *
 *     serving ---- isolated ----> paused ---- not isolated ----> catching up ---- mark reached ----> serving
 *                                    ^----------- isolated -----------'                                        */
#include "server/node/partition_watch.h"

#include "base/chore.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/metadata/agreed.h"
#include "proto/peer/peers.h"
#include "server/settings/partition_rules.h"

#define LOOK_MS 200U
/* A link that breaks and is dialled again at once pauses nothing. */
#define GRACE_MS 1000U
/* With pause_if_all_down the listed nodes may be back without a majority. */
#define CATCH_UP_MS 10000U

struct partition_watch {
    struct node *node;
    struct config_items items;
    struct chore chore;

    /* The thread's. */
    uint64_t connected_ms; /* when it was last not isolated */
    uint64_t isolated_ms;  /* when it last was */
    uint64_t mark;         /* agreed_mark; 0: it is not catching up */
    bool has_closed_all;
    struct peer_status peers[PEERS_MAX];
};

/* As in RabbitMQ, listed nodes that are not in the cluster do not count. */
static bool are_listed_nodes_down(struct partition_watch *watch)
{
    uint32_t count = peers_status(watch->node, watch->peers, PEERS_MAX);
    bool is_any_listed = false;

    for (uint32_t i = 0; i < count; i++) {
        if (!partition_rules_list(&watch->items, str_from_c(watch->peers[i].name)))
            continue;
        if (watch->peers[i].is_up)
            return false;
        is_any_listed = true;
    }
    return is_any_listed && !partition_rules_list(&watch->items, watch->node->settings.name);
}

/* Why the node is isolated; NULL: it is not. */
static const char *find_isolation(struct partition_watch *watch)
{
    if (!watch->node->agreed)
        return NULL;
    if (partition_rules_mode(&watch->items) == PAUSE_MINORITY)
        return agreed_is_alone(watch->node->agreed)
                   ? "node is paused: it is in a minority of its cluster (pause_minority)"
                   : NULL;
    return are_listed_nodes_down(watch)
               ? "node is paused: it reaches none of the listed nodes (pause_if_all_down)"
               : NULL;
}

static bool has_paused(const struct partition_watch *watch)
{
    return (listeners_suspensions(watch->node) & SUSPENDED_BY_PARTITION) != 0;
}

/* Repeated while clients are left: one that was still logging in is closed by a later call. */
static void pause_node(struct partition_watch *watch, const char *reason)
{
    watch->mark = 0;
    if (!has_paused(watch))
        log_warn("closing listeners and connections until the partition ends; check the other "
                 "nodes and the network",
                 "reason='%s'", reason);
    else if (watch->has_closed_all)
        return;
    watch->has_closed_all = node_pause(watch->node, SUSPENDED_BY_PARTITION, reason);
}

static void resume_node(struct partition_watch *watch)
{
    struct agreed *agreed = watch->node->agreed;
    int rc;

    if (watch->mark == 0)
        watch->mark = agreed_mark(agreed);
    if (!agreed_has_reached(agreed, watch->mark) &&
        (!agreed_lacks_majority(watch->node) || clock_mono_ms() < watch->isolated_ms + CATCH_UP_MS))
        return;
    rc = listeners_resume(watch->node, SUSPENDED_BY_PARTITION);
    if (rc == 0)
        log_info("the partition has ended: node is no longer paused", "%s", "");
    else
        log_warn_rarely("cannot open the listeners after a partition: retrying", "error='%s'",
                        err_text(rc));
}

static uint32_t look(void *context)
{
    struct partition_watch *watch = context;
    const char *reason = find_isolation(watch);

    if (reason) {
        watch->isolated_ms = clock_mono_ms();
        if (watch->isolated_ms >= watch->connected_ms + GRACE_MS)
            pause_node(watch, reason);
    } else {
        watch->connected_ms = clock_mono_ms();
        if (has_paused(watch))
            resume_node(watch);
    }
    return LOOK_MS;
}

static void watch_free(struct partition_watch *watch)
{
    config_items_fini(&watch->items);
    mem_free(watch);
}

int partition_watch_start(struct node *node, const struct settings *settings,
                          struct partition_watch **out)
{
    struct partition_watch *watch;
    int rc;

    *out = NULL;
    if (partition_rules_mode(&settings->items) == PAUSE_NEVER)
        return 0;
    watch = mem_alloc_zero(sizeof *watch);
    watch->node = node;
    config_items_append(&watch->items, &settings->items);
    watch->chore = (struct chore){.name = "partition-watch", .run = look, .context = watch};
    rc = chore_start(&watch->chore);
    if (rc == 0)
        *out = watch;
    else
        watch_free(watch);
    return rc;
}

void partition_watch_stop(struct partition_watch *watch)
{
    if (!watch)
        return;
    chore_stop(&watch->chore);
    watch_free(watch);
}
