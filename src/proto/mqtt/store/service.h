/* SPDX-License-Identifier: Apache-2.0 */
/* What all MQTT connections of a node share. */
#ifndef TOKKI_MQTT_SERVICE_H
#define TOKKI_MQTT_SERVICE_H

#include "broker/node/clock_watch.h"
#include "broker/ops/operation_setting.h"
#include "proto/mqtt/store/retained_index.h"
#include "proto/mqtt/store/settings.h"

struct mqtt_usage;

/* Owner: the service. Thread: its shard. Freed by: mqtt_service_fini. */
struct mqtt_shard {
    struct mqtt_service *service;
    struct broker_shard *broker;
    const struct mqtt_settings *settings;
    struct str exchange;
    struct hamt sessions; /* struct mqtt_session by client id and vhost */
    struct edit edit;     /* of that map, which has no other reader */
    uint64_t last_token;  /* mqtt_marks.qos2_token */
    struct clock_follower clock;
    uint32_t late_wills;                /* how many of its sessions have one (conn/late_wills.h) */
    uint8_t details[1024 + UINT16_MAX]; /* of the connection that was described last */
};

/* Owner: the node. Thread: `retained` is the catalog shard's, the rest is immutable or atomic. Freed by: mqtt_service_fini. */
struct mqtt_service {
    struct settings_watcher watcher;
    struct node *node;
    struct timer sweep_timer; /* It runs on the catalog shard, for expired retained messages. */
    uint64_t sweep_due_ms;
    struct timer
        pending_timer; /* This and the next are the catalog shard's, too (retained_pending.c). */
    uint32_t pending_proposals;
    _Atomic uint64_t
        unsettled_until_ms; /* Until then another node may still propose pending changes. */
    struct retained_index retained;
    _Atomic(struct mqtt_usage *) usages; /* quota.h */
    _Atomic uint64_t session_bytes;      /* of all usages */
    _Atomic uint64_t late_will_bytes;    /* likewise */
    bool has_loaded; /* The start has read the catalog. Thread: the catalog shard. */
    uint16_t shard_count;
    struct mqtt_shard *shards[SHARDS_MAX];
};

static inline struct mqtt_service *mqtt_service_of(const struct node *node)
{
    return CONTAINER_OF(node->settings_watcher, struct mqtt_service, watcher);
}

static inline bool mqtt_is_in_cluster(const struct mqtt_shard *shard)
{
    return atomic_load(&shard->broker->node->catalog_place) != 0;
}

/* The one shard that serves a client id. */
static inline uint16_t mqtt_shard_for(const struct mqtt_service *service, struct str session_key)
{
    return (uint16_t)(str_hash(session_key, service->node->token_secret) % service->shard_count);
}

#endif
