/* SPDX-License-Identifier: Apache-2.0 */
/* Without a majority, a node keeps the changes of retained messages as pending: they are on its disk and its subscribers get
 * them, but the other nodes do not know them. When the majority is back, it proposes them to the cluster.
 *
 * Several nodes may have changed the same topic by then. Each change has a time, and the latest one wins. A time is never
 * before that of the message which the node has seen under that topic, so clocks decide only between concurrent changes. */
#include "proto/mqtt/store/retained_internal.h"

#include "broker/metadata/agreed.h"
#include "broker/state/peers.h"
#include "core/catalog/session_guard.h"
#include "core/table.h"

#include <stdio.h>

#define POLL_MS 250U
/* So many pending changes are proposed at a time. */
#define BATCH_CHANGES 256U
#define TIME_GUARD_BYTES 32U

static struct str time_guard(struct str value, char text[TIME_GUARD_BYTES])
{
    (void)snprintf(text, TIME_GUARD_BYTES, TIME_GUARD_PREFIX "%llu",
                   (unsigned long long)table_number(value, TIME_GUARD_FIELD));
    return str_from_c(text);
}

static bool is_deletion(struct str value)
{
    return table_number(value, STR("size")) == 0;
}

/* ---- keeping a change ---- */

/* Older nodes know no guard by time. Pieces are not kept apart by node, so neither message may have more than one. */
bool retained_may_be_pending(struct broker_shard *here, const struct vhost *vhost, struct str key,
                             uint64_t size_bytes)
{
    return !peers_have_older(here->node, PEER_VERSION_0_12) &&
           MAX(size_bytes, retained_size(here, vhost, key)) <= RETAINED_PIECE_BYTES;
}

/* A deletion counts for no limit, so an outage keeps only those that have a message to delete. */
void retained_keep_pending(struct broker_shard *here, const struct vhost *vhost,
                           const struct setting_change *head)
{
    struct setting_change change = *head;
    char guard[TIME_GUARD_BYTES];

    change.setting.kind = SETTING_MQTT_PENDING_RETAINED;
    change.setting.second = time_guard(head->setting.value, guard);
    change.is_deletion = head->is_deletion && agreed_lacks_majority(here->node) &&
                         !settings_find(broker_view(here, vhost)->settings, SETTING_MQTT_RETAINED,
                                        head->setting.name, STR(""));
    setting_change_start(here, &change);
}

bool retained_retry_as_pending(struct broker_shard *here, const struct operation *ended)
{
    const struct setting_change *old = CONTAINER_OF(ended, struct setting_change, operation);
    const struct setting_change head = {
        .operation = {.by = ended->by, .done = ended->done, .context = ended->context},
        .vhost = old->vhost,
        .setting = old->setting,
        .is_deletion = old->is_deletion,
        .skips_disk = true};
    const struct vhost *vhost;

    if (ended->refusal.code == 0 || !agreed_lacks_majority(here->node))
        return false;
    vhost = catalog_find_vhost(here->node->catalog, head.vhost);
    if (!vhost || !retained_may_be_pending(here, vhost, head.setting.name,
                                           table_number(head.setting.value, STR("size"))))
        return false;
    retained_keep_pending(here, vhost, &head);
    return true;
}

/* ---- proposing the changes ---- */

static void on_timer(struct timer *timer);

static void propose_in(struct mqtt_service *service, struct broker_shard *here, uint64_t wait_ms)
{
    if (service->pending_proposals > 0 || timer_is_running(&service->pending_timer))
        return;
    timer_init(&service->pending_timer, on_timer);
    timer_start(&here->shard->timers, &service->pending_timer, here->shard->now_ms + wait_ms);
}

void retained_plan_pending(struct mqtt_service *service, struct broker_shard *here)
{
    propose_in(service, here, POLL_MS);
}

/* The guard keeps a pending change that has replaced the proposed one. */
static void on_proposed(struct operation *operation, struct broker_shard *here)
{
    const struct setting_change *done = CONTAINER_OF(operation, struct setting_change, operation);
    struct mqtt_service *service = operation->context;
    bool is_agreed = operation->refusal.code == 0;

    if (is_agreed && !here->shard->stopping)
        setting_change_start(
            here, &(struct setting_change){.vhost = done->vhost,
                                           .setting = {.kind = SETTING_MQTT_PENDING_RETAINED,
                                                       .name = done->setting.name,
                                                       .second = done->setting.second},
                                           .is_deletion = true,
                                           .skips_disk = true});
    service->pending_proposals--;
    propose_in(service, here, is_agreed ? 1 : POLL_MS);
}

static void propose(struct mqtt_service *service, struct broker_shard *here,
                    const struct vhost *vhost, const struct setting *pending)
{
    char guard[TIME_GUARD_BYTES];
    const struct setting_change change = {.operation = {.done = on_proposed, .context = service},
                                          .vhost = vhost->name,
                                          .setting = {.kind = SETTING_MQTT_RETAINED,
                                                      .name = pending->name,
                                                      .second = time_guard(pending->value, guard),
                                                      .value = pending->value},
                                          .is_deletion = is_deletion(pending->value),
                                          .skips_disk = true};

    service->pending_proposals++;
    setting_change_start(here, &change);
}

static void propose_batch(struct mqtt_service *service, struct broker_shard *here)
{
    uint32_t left = BATCH_CHANGES;
    const struct setting *pending;
    const struct vhost *vhost;
    struct hamt_iter vhosts;
    struct hamt_iter iter;

    hamt_iter_init(&vhosts, catalog_vhosts(here->node->catalog));
    while (left > 0 && (vhost = catalog_next_vhost(&vhosts))) {
        settings_iter_init(&iter, catalog_view(vhost)->settings, SETTING_MQTT_PENDING_RETAINED);
        for (; left > 0 && (pending = setting_next(&iter)); left--)
            propose(service, here, vhost, pending);
    }
}

/* A node that has not caught up may not know that a vhost was deleted, and its name given to another tenant. */
static void on_timer(struct timer *timer)
{
    struct mqtt_service *service = CONTAINER_OF(timer, struct mqtt_service, pending_timer);
    struct broker_shard *here = service->shards[CATALOG_SHARD]->broker;

    if (here->shard->stopping)
        return;
    if (agreed_may_be_outdated(here) || peers_have_older(here->node, PEER_VERSION_0_12))
        propose_in(service, here, POLL_MS);
    else
        propose_batch(service, here);
}
