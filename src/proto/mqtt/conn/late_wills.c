/* SPDX-License-Identifier: Apache-2.0 */
/* A late will is independent of its session, so that the session can end or get its next connection. */
#include "proto/mqtt/conn/late_wills.h"

#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/state/drops.h"
#include "io/call.h"
#include "proto/mqtt/store/quota.h"

#define LOOK_MS 250U
#define ATTEMPTS_PER_LOOK 128U
/* The vhosts of a node share this limit (quota.h). */
#define LATE_BYTES_MAX (UINT64_C(16) * 1024 * 1024)
#define OVERHEAD_BYTES 512U

/* Owner: mqtt_shard.late_wills, or the attempt that is under way. Thread: that shard. */
struct late_will {
    struct list link;
    struct mqtt_shard *shard;
    struct vhost *vhost;
    struct str session_key;
    struct str client_id;
    struct str packed;
    struct will_rest rest;
    size_t bytes;
    char text[];
};

static void free_will(struct late_will *will)
{
    will->shard->service->late_will_bytes -= will->bytes;
    mqtt_usage_of(will->shard->service, will->vhost)->late_will_bytes -= will->bytes;
    mem_free(will->rest.queues);
    mem_free(will);
}

static void note_loss(const struct mqtt_shard *shard, const struct vhost *vhost, const char *why)
{
    drops_note(shard->broker->node, DROP_MQTT_WILL, vhost->name, str_from_c(why));
}

static void wait_in_list(struct late_will *will)
{
    struct late_wills *all = &will->shard->late_wills;
    struct shard *here = will->shard->broker->shard;

    if (list_is_empty(&all->waiting))
        timer_start(&here->timers, &all->timer, here->now_ms + LOOK_MS);
    list_push_back(&all->waiting, &will->link);
}

static void on_attempted(struct operation *operation, struct broker_shard *here)
{
    struct late_will *will = operation->context;

    mem_free(will->rest.queues);
    will->rest = mqtt_will_take_rest(operation);
    if (will_rest_is_empty(&will->rest))
        free_will(will);
    else
        wait_in_list(will);
    calls_release(here->shard);
}

/* Once the client has reconnected, its will would be false, and could arrive after the client's newer messages. */
static bool is_client_back(const struct late_will *will)
{
    struct broker_shard *here = will->shard->broker;
    struct session_record record;

    return mqtt_session_is_connected(will->shard, will->vhost, will->session_key) ||
           (session_record_read(broker_view(here, will->vhost), will->session_key, &record) &&
            record.home != here->node->home && record.ended_ms == 0);
}

/* A node that was cut off must first learn whether the client has connected to another one. */
static void attempt(struct late_will *will)
{
    const struct will_attempt next = {.vhost = will->vhost,
                                      .client_id = will->client_id,
                                      .packed = will->packed,
                                      .only = will->rest};
    struct broker_shard *here = will->shard->broker;

    if (broker_view(here, will->vhost)->deleted) {
        free_will(will);
    } else if (is_client_back(will)) {
        note_loss(will->shard, will->vhost, "its client came back while a node was down");
        free_will(will);
    } else if (agreed_may_be_outdated(here) || !calls_try_hold(here->shard)) {
        wait_in_list(will);
    } else {
        mqtt_will_publish(will->shard, &next,
                          &(struct operation){.done = on_attempted, .context = will});
    }
}

static void on_look(struct timer *timer)
{
    struct mqtt_shard *shard = CONTAINER_OF(timer, struct mqtt_shard, late_wills.timer);
    struct list *waiting = &shard->late_wills.waiting;
    struct shard *here = shard->broker->shard;
    const struct list *last = waiting->prev;
    bool was_last = list_is_empty(waiting);

    for (uint32_t i = 0; i < ATTEMPTS_PER_LOOK && !was_last; i++) {
        struct list *link = waiting->next;

        was_last = link == last;
        list_remove(link);
        attempt(CONTAINER_OF(link, struct late_will, link));
    }
    if (!list_is_empty(waiting))
        timer_start(&here->timers, timer, here->now_ms + LOOK_MS);
}

void mqtt_late_wills_init(struct mqtt_shard *shard)
{
    list_init(&shard->late_wills.waiting);
    timer_init(&shard->late_wills.timer, on_look);
}

void mqtt_late_wills_free(struct mqtt_shard *shard)
{
    timer_stop(&shard->broker->shard->timers, &shard->late_wills.timer);
    LIST_FOR_EACH_SAFE (link, &shard->late_wills.waiting) {
        struct late_will *will = CONTAINER_OF(link, struct late_will, link);

        note_loss(shard, will->vhost, "this node stopped while another one was down");
        free_will(will);
    }
}

void mqtt_late_wills_add(const struct mqtt_session *session, struct will_rest rest)
{
    struct mqtt_shard *shard = session->shard;
    struct mqtt_service *service = shard->service;
    struct mqtt_usage *usage = mqtt_usage_of(service, session->vhost);
    struct str client_id = mqtt_will_client_id(session);
    size_t text_bytes = session->item.key.len + client_id.len + session->record.will.len;
    size_t bytes = OVERHEAD_BYTES + text_bytes + rest.count * sizeof *rest.queues;
    struct late_will *will;
    char *text;

    if (will_rest_is_empty(&rest))
        return;
    if (!mqtt_quota_allows(service->node, usage->late_will_bytes + bytes,
                           service->late_will_bytes + bytes, LATE_BYTES_MAX)) {
        note_loss(shard, session->vhost, "too many wills wait for nodes that are down");
        mem_free(rest.queues);
        return;
    }
    will = mem_alloc(sizeof *will + text_bytes);
    *will =
        (struct late_will){.shard = shard, .vhost = session->vhost, .rest = rest, .bytes = bytes};
    text = will->text;
    will->session_key = str_place(session->item.key, &text);
    will->client_id = str_place(client_id, &text);
    will->packed = str_place(session->record.will, &text);
    service->late_will_bytes += bytes;
    usage->late_will_bytes += bytes;
    wait_in_list(will);
}
