/* SPDX-License-Identifier: Apache-2.0 */
/* What each vhost uses of the node's limits for MQTT. */
#ifndef TOKKI_MQTT_QUOTA_H
#define TOKKI_MQTT_QUOTA_H

#include "proto/mqtt/store/service.h"

/* Owner: mqtt_service.usages, a list that only grows. Thread: any. Freed by: mqtt_usages_free. */
struct mqtt_usage {
    struct mqtt_usage *next;
    const struct vhost *vhost;
    _Atomic uint64_t session_bytes;
    _Atomic uint64_t retained_bytes;
    _Atomic uint64_t copied_in_alarm; /* bytes of retained messages, for lasting sessions */
    _Atomic uint64_t wills_in_alarm;  /* bytes of wills whose clients have come back */
    _Atomic uint64_t alarm_period;    /* alarm_periods when that sum began */
};

struct mqtt_usage *mqtt_usage_of(struct mqtt_service *service, const struct vhost *vhost);
void mqtt_usages_free(struct mqtt_service *service);

/* May a vhost have `own_bytes`, when all vhosts together then have `total_bytes`? */
bool mqtt_quota_allows(const struct node *node, uint64_t own_bytes, uint64_t total_bytes,
                       uint64_t limit_bytes);

#endif
