/* SPDX-License-Identifier: Apache-2.0 */
/* A will is retained if it says so, then published by a session of the broker's own. */
#include "proto/mqtt/store/will.h"

#include "base/log.h"
#include "broker/exchange/intake.h"
#include "broker/state/drops.h"
#include "proto/mqtt/store/message.h"
#include "proto/mqtt/store/retained.h"

/* A stop of the node waits for its wills, and after a failure of the disk no confirm ever comes. */
#define CONFIRM_TIMEOUT_MS 5000U

struct will {
    struct operation operation;
    struct mqtt_shard *shard;
    struct session channel;
    struct timer end;
    struct mqtt_marks marks;
    struct str packed;
    struct mqtt_message message;
    struct mqtt_name key;
};

static void finish(struct timer *timer)
{
    struct will *will = CONTAINER_OF(timer, struct will, end);

    session_end(&will->channel);
    operation_return(&will->operation, will->shard->broker);
}

static void finish_in(struct will *will, uint64_t wait_ms)
{
    struct shard *shard = will->shard->broker->shard;

    timer_start(&shard->timers, &will->end, shard->now_ms + wait_ms);
}

/* A session must not end inside one of its callbacks. */
static void finish_soon(struct will *will, const char *failure)
{
    if (failure)
        drops_note(will->shard->broker->node, DROP_MQTT_WILL, will->channel.vhost->name,
                   str_from_c(failure));
    finish_in(will, 0);
}

static void on_confirm(struct session *channel, uint64_t tag, enum confirm_answer answer)
{
    (void)tag;
    finish_soon(CONTAINER_OF(channel, struct will, channel),
                answer == CONFIRM_REFUSED ? "a queue refused it" : NULL);
}

static void route_will(struct will *will)
{
    struct broker_shard *here = will->shard->broker;
    struct message image =
        mqtt_message_image(will->shard, &will->message, mqtt_name_str(&will->key), &will->marks);
    struct intake intake;
    struct refusal refusal;

    intake_init(&intake, ORIGIN_WILL, false);
    if (intake_check(&will->channel, &intake, &image, &refusal) != INTAKE_ADMITTED) {
        message_unref(here->shard, &here->queues.descriptors, &image);
        finish_soon(will, refusal.text);
        return;
    }
    finish_in(will, CONFIRM_TIMEOUT_MS);
    (void)intake_publish(&will->channel, &intake, &image);
}

static void on_retained(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    route_will(operation->context);
}

void mqtt_will_publish(struct mqtt_shard *shard, struct vhost *vhost, struct str client_id,
                       struct str packed, const struct operation *operation)
{
    static const struct session_events events = {.confirm = on_confirm};
    const struct will request = {.operation = *operation, .shard = shard, .packed = packed};
    struct will *will =
        operation_new(shard->broker, &request, sizeof request, packed.len + client_id.len);
    struct mqtt_message *message = &will->message;

    operation_keep(&will->operation, &will->packed);
    if (shard->settings->annotates_client_id) {
        will->marks.client_id = client_id;
        operation_keep(&will->operation, &will->marks.client_id);
    }
    timer_init(&will->end, finish);
    session_open(&will->channel, shard->broker, NULL, vhost, NULL, &events);
    will->channel.is_confirming = true;
    if (!mqtt_message_unpack(will->packed, message)) {
        finish_soon(will, "its topic is invalid");
        return;
    }
    mqtt_topic_to_key(message->topic, shard->settings->sparkplug, &will->key);
    if (message->retain && shard->settings->keeps_retained &&
        retained_has_room(shard, vhost, mqtt_name_str(&will->key), message))
        retained_put(shard->broker, vhost, mqtt_name_str(&will->key), message,
                     &(struct operation){.done = on_retained, .context = will});
    else
        route_will(will);
}
