/* SPDX-License-Identifier: Apache-2.0 */
/* Forecast: when memory or disk space will reach their limits, if it goes on as in the last minute. */
#ifndef TOKKI_BROKER_FORECAST_H
#define TOKKI_BROKER_FORECAST_H

#include "broker/state/node.h"

#define FORECAST_SAMPLES 13U

/* Samples of the last minute. The disk watch takes them, since it looks all the time: the samplers of shards rest while
 * their shard does. Owner: the disk watch. Thread: its own. */
struct forecast {
    uint64_t count; /* taken so far */
    struct forecast_sample {
        uint64_t at_ms;
        uint64_t memory_bytes;
        uint64_t disk_free_bytes;
    } samples[FORECAST_SAMPLES];
};

void forecast_init(struct node *node);

/* Take a sample if one is due, every 5 s, and tell the node how fast both change. */
void forecast_sample(struct forecast *forecast, struct node *node);

/* Seconds until this node's alarm. 0: it is on. Negative: it does not come nearer, or it is not known yet. Any thread. */
double forecast_memory_alarm(const struct node *node);
double forecast_disk_alarm(const struct node *node);

#endif
