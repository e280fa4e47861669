/* SPDX-License-Identifier: Apache-2.0 */
/* What each vhost uses of the node's limits for MQTT, and its counts for $SYS. */
#ifndef TOKKI_MQTT_QUOTA_H
#define TOKKI_MQTT_QUOTA_H

#include "proto/mqtt/store/service.h"

enum mqtt_count { MQTT_CONNECTED, MQTT_SESSIONS, MQTT_RECEIVED, MQTT_SENT, MQTT_COUNTS };

/* The counts of one vhost on one shard. Owner: its mqtt_usage. Thread: that shard; any thread reads them. */
struct mqtt_counts {
    uint8_t gap[64]; /* It keeps the counts of different shards in different cache lines. */
    _Atomic uint64_t of[MQTT_COUNTS];
};

/* Owner: mqtt_service.usages, a list that only grows. Thread: any. Freed by: mqtt_usages_free. */
struct mqtt_usage {
    struct mqtt_usage *next;
    const struct vhost *vhost;
    _Atomic uint64_t session_bytes;
    _Atomic uint64_t late_will_bytes;
    _Atomic uint64_t retained_bytes;
    _Atomic uint64_t retained_count;
    _Atomic uint64_t copied_in_alarm; /* bytes of retained messages, for lasting sessions */
    _Atomic uint64_t wills_in_alarm;  /* bytes of wills whose clients have come back */
    _Atomic uint64_t alarm_period;    /* alarm_periods when that sum began */
    struct mqtt_counts counts[];      /* by shard */
};

struct mqtt_usage *mqtt_usage_of(struct mqtt_service *service, const struct vhost *vhost);
void mqtt_usages_free(struct mqtt_service *service);

struct mqtt_counts *mqtt_counts_of(const struct mqtt_shard *shard, const struct vhost *vhost);

/* Each count has one writer, so it needs no atomic addition. */
static inline void mqtt_count(struct mqtt_counts *counts, enum mqtt_count what, int64_t more)
{
    uint64_t count = atomic_load_explicit(&counts->of[what], memory_order_relaxed);

    atomic_store_explicit(&counts->of[what], count + (uint64_t)more, memory_order_relaxed);
}

/* May a vhost have `own_bytes`, when all vhosts together then have `total_bytes`? */
bool mqtt_quota_allows(const struct node *node, uint64_t own_bytes, uint64_t total_bytes,
                       uint64_t limit_bytes);

#endif
