/* SPDX-License-Identifier: Apache-2.0 */
/* Sweeps delete expired retained messages, which would count for the limits of the node and of their vhost.
 * One timer waits for the first expiry, and each sweep finds the next. */
#include "proto/mqtt/store/retained_internal.h"

#include "base/mem.h"
#include "broker/state/peers.h"
#include "io/call.h"
#include "proto/mqtt/store/quota.h"

/* A sweep visits all messages, so the pause after it grows with their number. */
#define PAUSE_MIN_MS 1000U
#define MESSAGES_PER_MS 20U
#define UPGRADE_POLL_MS 10000U
#define SWEEP_STEPS 128U
/* A step of the clock may bring an expiry nearer, so the timer waits no longer than this. */
#define SLEEP_MAX_MS 3600000U

static void add_expiring(void *context, struct str key, const struct retained_facts *facts)
{
    if (facts->expires_ms != 0)
        key_list_add(context, key);
}

/* Removes expired messages, and those of deleted vhosts, a slice in each turn. */
struct sweep {
    struct operation operation;
    struct retained_index *index;
    struct ring vhosts; /* still to do */
    struct retained_cursor cursor;
    struct deferred slice;
};

/* False: the vhost is done. */
static bool sweep_some(struct sweep *sweep, struct broker_shard *here, const struct vhost *vhost)
{
    bool is_deleted = catalog_view(vhost)->deleted;
    uint64_t bytes_before = sweep->index->bytes;
    struct key_list keys = {0};
    bool has_more;

    sweep->cursor.vhost = vhost;
    has_more = retained_index_continue(sweep->index, &sweep->cursor, SWEEP_STEPS,
                                       is_deleted ? key_list_add_any : add_expiring, &keys);
    retained_count_change(sweep->index, here->node, vhost, bytes_before);
    for (struct cursor in = cursor_of(keys.data, keys.len); cursor_left(&in) > 0;)
        if (is_deleted)
            retained_index_set(sweep->index, vhost, cursor_shortstr(&in),
                               &(struct retained_facts){0});
        else
            retained_sweep_in(sweep->index, here,
                              retained_expire(here, vhost, cursor_shortstr(&in)));
    mem_free(keys.data);
    return has_more;
}

static void sweep_slice(struct deferred *work, struct shard *shard)
{
    struct sweep *sweep = CONTAINER_OF(work, struct sweep, slice);

    if (sweep->vhosts.count == 0) {
        mem_free(sweep->vhosts.items);
        operation_return(&sweep->operation, broker_of(shard));
        calls_release(shard);
        return;
    }
    if (!sweep_some(sweep, broker_of(shard), *RING_AT(&sweep->vhosts, const struct vhost *, 0)))
        ring_pop(&sweep->vhosts);
    shard_defer(shard, work, sweep_slice);
}

static void begin_sweep(struct operation *operation, struct broker_shard *here)
{
    struct sweep *sweep = CONTAINER_OF(operation, struct sweep, operation);

    retained_index_list_vhosts(sweep->index, &sweep->vhosts);
    sweep_slice(&sweep->slice, here->shard);
}

static void sweep_if_due(struct retained_index *index, struct broker_shard *here)
{
    const struct sweep request = {.index = index, .cursor.pattern = STR("#")};

    if (here->shard->now_ms < index->next_sweep_ms || !calls_try_hold(here->shard))
        return;
    index->next_sweep_ms = here->shard->now_ms + PAUSE_MIN_MS + index->count / MESSAGES_PER_MS;
    operation_send(operation_new(here, &request, sizeof request, 0), here, CATALOG_SHARD,
                   begin_sweep);
}

static struct mqtt_service *service_of(struct retained_index *index)
{
    return CONTAINER_OF(index, struct mqtt_service, retained);
}

/* Beside a 0.11.0 node a deletion cannot be guarded, so expired messages then wait until their room is needed. */
static void on_timer(struct timer *timer)
{
    struct mqtt_service *service = CONTAINER_OF(timer, struct mqtt_service, sweep_timer);
    struct broker_shard *here = service->shards[CATALOG_SHARD]->broker;

    if (peers_have_older(here->node, PEER_VERSION_0_12))
        retained_sweep_in(&service->retained, here, UPGRADE_POLL_MS);
    else if (here->shard->now_ms < service->retained.next_sweep_ms)
        retained_sweep_in(&service->retained, here, 0);
    else
        sweep_if_due(&service->retained, here);
}

void retained_sweep_in(struct retained_index *index, struct broker_shard *here, uint64_t wait_ms)
{
    struct mqtt_service *service = service_of(index);
    uint64_t due_ms =
        MAX(here->shard->now_ms + MIN(wait_ms, (uint64_t)SLEEP_MAX_MS) + 1, index->next_sweep_ms);

    if (timer_is_running(&service->sweep_timer) && service->sweep_due_ms <= due_ms)
        return;
    timer_stop(&here->shard->timers, &service->sweep_timer);
    timer_init(&service->sweep_timer, on_timer);
    timer_start(&here->shard->timers, &service->sweep_timer, due_ms);
    service->sweep_due_ms = due_ms;
}

void retained_stop_timers(struct retained_index *index, struct broker_shard *here)
{
    timer_stop(&here->shard->timers, &service_of(index)->pending_timer);
    timer_stop(&here->shard->timers, &service_of(index)->sweep_timer);
}

bool retained_has_room(struct mqtt_shard *shard, const struct vhost *vhost, struct str key,
                       const struct mqtt_message *message)
{
    struct retained_index *index = &shard->service->retained;
    uint64_t limit = shard->settings->retained_max_bytes;
    uint64_t size = message->topic.len + message->properties.len + message->payload.len;
    uint64_t old_size = retained_size(shard->broker, vhost, key);
    uint64_t more = MAX(size, old_size) - old_size;
    uint64_t own_bytes = mqtt_usage_of(shard->service, vhost)->retained_bytes;

    if (index->bytes + size > limit - limit / 4)
        sweep_if_due(index, shard->broker);
    return message->payload.len == 0 || size < old_size ||
           mqtt_quota_allows(shard->broker->node, own_bytes + more, index->bytes + more, limit);
}
