/* SPDX-License-Identifier: Apache-2.0 */
/* Bridge host: the bridges of one shard, kept equal to what the catalog and the configuration ask for. */
#ifndef TOKKI_LINKS_HOST_H
#define TOKKI_LINKS_HOST_H

#include "links/run/bridge.h"
#include "links/run/memory_survey.h"

#define HOST_BUCKETS 256U

/* Owner: struct bridges. Thread: its shard, but for host_wake. Freed by: bridges_free. */
struct bridge_host {
    struct end_site site;
    struct list buckets[HOST_BUCKETS]; /* struct bridge, by id */
    uint32_t count;
    struct list cleanups[HOST_BUCKETS]; /* queue_cleanup.h, by exchange */
    struct list backlogs;               /* kept_backlog.h */
    uint32_t
        storing; /* offsets and claims on their way to the catalog: a stop waits for them ... */
    uint32_t storing_last; /* ... and a scan for those of shovels that have stopped */
    uint32_t amqp10_moves; /* migrating queues that have an AMQP 1.0 connection */
    uint64_t probed_ms;    /* The last probe of queue_doubt.h began at this time. */
    uint32_t started;      /* by the scan at hand */
    uint64_t scan;
    uint64_t next_scan_ms; /* not before */
    struct timer timer;
    struct memory_survey survey;
    struct call wake;
    _Atomic bool is_woken; /* a scan is due, or none is wanted: nobody need start `wake` */
    bool is_stopping;
    uint64_t seal_key[4]; /* seal.h */
};

/* It scans from host_start on. */
void host_init(struct bridge_host *host, struct broker_shard *broker,
               const struct link_settings *settings, struct spool_space *spool_space);
void host_start(struct bridge_host *host);
/* All bridges leave, and no other starts. */
void host_stop(struct bridge_host *host);
/* Something may have changed: scan soon. Any thread, like host_start. */
void host_wake(struct bridge_host *host);

struct bridge *host_find(const struct bridge_host *host, uint64_t id);
void host_forget(struct bridge_host *host, struct bridge *bridge);

/* During a scan: this bridge should exist, on this host or on another. */
void host_want(struct bridge_host *host, const struct bridge_plan *plan, uint64_t id, bool is_here);

/* ---- plans.c ---- */

/* Call host_want for each bridge that should exist. */
void plans_walk(struct bridge_host *host);
typedef void plan_visitor(void *context, const struct bridge_plan *plan, uint64_t id);
/* Calls `visit` for each link that this exchange should have, on any node. */
void plans_visit_exchange(struct bridge_host *host, struct vhost *vhost, struct str name,
                          plan_visitor *visit, void *context);
/* Calls `visit` for the link that the exchange would have if its policy named this upstream, unless there is no such upstream. */
void plans_visit_upstream(struct bridge_host *host, struct vhost *vhost, struct str name,
                          struct str upstream, plan_visitor *visit, void *context);
/* `name` is the exchange or queue here, and `upstream_name` the one at the upstream. Claims are stored under this id. */
uint64_t federation_link_id(const struct bridge_kind *kind, struct str vhost, struct str name,
                            struct str upstream, struct str upstream_name);
/* The same on all nodes. The vhost of a static shovel is "". */
uint64_t shovel_id(struct str vhost, struct str name);

#endif
