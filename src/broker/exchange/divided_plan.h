/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the queues and bindings of a sharded exchange with its policy, and lists the next changes. */
#ifndef TOKKI_BROKER_DIVIDED_PLAN_H
#define TOKKI_BROKER_DIVIDED_PLAN_H

#include "base/arena.h"
#include "broker/exchange/divided.h"

/* A plan has at most this many changes. The caller makes them, and plans again. */
#define DIVIDED_PLAN_MAX 64U

enum divided_action {
    DIVIDED_DECLARE,         /* The queue's locator chooses its node. */
    DIVIDED_DECLARE_AT_HOME, /* The queue belongs on the node `home`. */
    DIVIDED_BIND,
    DIVIDED_UNBIND,
};

struct divided_change {
    enum divided_action action;
    struct str queue;
    struct str routing_key;
    uint32_t home;
};

/* A plan owns its strings, because each change that is made alters the catalog.
 * Owner: the caller. Thread: the catalog shard. Freed by: divided_plan_fini. */
struct divided_plan {
    struct arena arena;
    bool is_durable; /* New queues are as durable as their exchange. */
    uint32_t count;
    struct divided_change changes[DIVIDED_PLAN_MAX];
};

/* Fills `plan`, which is empty when nothing is left to do. `progress` is kept from one plan to the next. */
void divided_plan_make(struct broker_shard *here, const struct vhost *vhost, struct str exchange,
                       struct divided_progress *progress, struct divided_plan *plan);
void divided_plan_fini(struct divided_plan *plan);

#endif
