/* SPDX-License-Identifier: Apache-2.0 */
/* The table of all metrics: names, types, and which figure each shows. */
#ifndef TOKKI_ADMIN_METRICS_TABLE_H
#define TOKKI_ADMIN_METRICS_TABLE_H

#include "admin/metrics/metrics_figures.h"

enum metric_flag {
    METRIC_OURS = 1 << 0,         /* tokkimq_... */
    METRIC_OF_CLUSTER = 1 << 1,   /* rabbitmq_cluster_..., and only when its family is asked for */
    METRIC_ONLY_IN_SUMS = 1 << 2, /* nobody counts it for each object */
    METRIC_ONLY_IN_ROWS = 1 << 3, /* a sum says nothing */
    METRIC_NOT_0 = 1 << 4,        /* 0 says that there is none */
    METRIC_WALKS = 1 << 5,        /* found by a walk over messages */
    METRIC_IS_1 = 1 << 6,         /* the labels say it all */
    METRIC_TELLS_TYPE = 1 << 7,   /* with labels for the type of the queue */
    METRIC_ALWAYS = 1 << 8,       /* on every page, with the same name */
    METRIC_OF_MEMORY = 1 << 9,    /* only in /metrics/memory-breakdown */
    METRIC_NO_PREFIX = 1 << 10,   /* RabbitMQ has it from a library */
};

struct metric {
    const char *family; /* what /metrics/detailed?family= calls its group; NULL: it is not there */
    const char *other_families; /* separated by spaces; or NULL */
    const char *name;
    const char *type;
    enum metric_subject subject;
    uint32_t number; /* of the subject's figures: which one */
    /* With detailed rates, these take the place of the two above on pages of objects. 0: it has no pairs. */
    enum metric_subject pair_subject;
    enum counter pair_counter;
    uint32_t flags;
    uint64_t per_unit;                     /* see struct metric_name; 0: 1 */
    const struct histogram_ranges *ranges; /* of a histogram */
    const char *help;
};

extern const struct metric metrics[];
extern const size_t metric_count;

#endif
