/* SPDX-License-Identifier: Apache-2.0 */
/* The listing behind a scrape: rows of objects, and sums that need no rows. */
#ifndef TOKKI_ADMIN_METRICS_GATHERING_H
#define TOKKI_ADMIN_METRICS_GATHERING_H

#include "admin/metrics/metrics_figures.h"
#include "admin/metrics/metrics_page.h"
#include "broker/stats/listing.h"
#include "broker/stats/sampler.h"
#include "core/queue/paging/measure.h"

/* The listing's context. */
struct gathering {
    struct collector collector; /* only what is wished for */
    uint64_t subjects;
    const struct pattern *not_in_sums;
    bool sums;
    bool parts_memory;
    struct queue_measure measure; /* of the queue at hand */
    struct queue_figures *queue;  /* its; NULL: it is hidden */
    struct node_figures node;
    struct kind_figures kinds[QUEUE_KINDS];
    struct protocol_figures protocols[PROTOCOL_LABELS];
    struct kind_figures deliveries[PROTOCOL_LABELS][QUEUE_TYPES];
    uint64_t stream_answers[STREAM_ANSWER_CODES];
    uint64_t last_sync_ns; /* set before the listing */
    struct histogram_counts sizes[PROTOCOL_LABELS];
    struct histogram_counts syncs;
    struct connection_figures connections; /* these: sums */
    struct channel_figures channels;
    struct exchange_figures exchanges;
    struct queue_figures queues;
    struct replica_figures replicas;
};

__attribute__((returns_nonnull)) struct gathering *gathering_new(const struct figures_wish *wish);

/* Valid until the next one. `numbers` stays as long as the listing. */
__attribute__((returns_nonnull)) struct figures_row *gathering_add_row(struct listing *listing,
                                                                       enum metric_subject subject,
                                                                       const void *numbers);

/* metrics_figures.c: the same with labels. */
void gathering_add_named(struct listing *listing, enum metric_subject subject, const void *numbers,
                         const struct labels *labels);

/* metrics_bridges.c, behind the listing: the rows of shovels and federation links. */
void gathering_add_bridges(struct node *node, struct listing *listing);

/* metrics_shares.c, likewise: the rows of vhosts with max-bytes. */
void gathering_add_shares(struct node *node, struct listing *listing);

/* metrics_findings.c, likewise: the counts of findings. */
void gathering_add_findings(const struct request *request, struct listing *listing);

/* metrics_pairs.c, likewise: the rows of pairs. False: the request is refused. */
MUST_CHECK bool gathering_add_pairs(struct request *request, const struct figures_wish *wish,
                                    struct listing *listing);

/* Behind the listing: what counts for the node. Levels are of what is there now, counters of all that ever was. */
void gathering_sum_up(struct gathering *all);

#endif
