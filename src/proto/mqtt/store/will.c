/* SPDX-License-Identifier: Apache-2.0 */
/* A will is retained if it says so, then published by a session of the broker's own. */
#include "proto/mqtt/store/will.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/exchange/intake.h"
#include "broker/metadata/agreed.h"
#include "broker/session/far.h"
#include "broker/state/drops.h"
#include "broker/state/peers.h"
#include "core/catalog/replicated.h"
#include "proto/mqtt/store/message.h"
#include "proto/mqtt/store/retained.h"

#include <stdlib.h>

/* A stop of the node waits for its wills, and after a failure of the disk no confirm ever comes. */
#define CONFIRM_TIMEOUT_MS 5000U
/* The link to a node that has fallen silent ends a little later than that. Only then do its queues count as down. */
#define SILENT_NODE_MS 10000U
#define SILENT_NODE_POLL_MS 250U

struct will {
    struct operation operation;
    struct mqtt_shard *shard;
    struct session channel;
    struct timer end;
    struct mqtt_marks marks;
    struct str packed;
    struct mqtt_message message;
    struct mqtt_name key;
    struct will_rest only; /* as in struct will_attempt */
    struct will_rest rest;
    uint64_t sent_ms;
    bool is_open; /* It was sent, and not all of its queues have taken it. */
    bool was_refused;
};

/* ---- the stored form of a rest: must_retain u8 | replaces u64 | a u64 for each queue ---- */

struct str will_rest_pack(const struct will_rest *rest)
{
    size_t bytes = 1 + (1 + (size_t)rest->count) * sizeof(uint64_t);
    struct writer w = writer_of(mem_alloc(bytes), bytes);

    writer_u8(&w, rest->must_retain);
    writer_u64(&w, rest->replaces);
    for (uint32_t i = 0; i < rest->count; i++)
        writer_u64(&w, rest->queues[i]);
    return str_of(w.start, bytes);
}

struct will_rest will_rest_unpack(struct str packed)
{
    struct cursor in = cursor_of_str(packed);
    struct will_rest rest = {.must_retain = cursor_u8(&in) != 0};

    rest.replaces = cursor_u64(&in);
    if (in.failed)
        return (struct will_rest){0};
    rest.count = (uint32_t)(cursor_left(&in) / sizeof(uint64_t));
    rest.queues = mem_alloc((rest.count + 1) * sizeof *rest.queues);
    for (uint32_t i = 0; i < rest.count; i++)
        rest.queues[i] = cursor_u64(&in);
    return rest;
}

/* ---- queues that are down ---- */

static bool is_first_attempt(const struct will *will)
{
    return will_rest_is_empty(&will->only);
}

static bool is_down(const struct will *will, struct queue_ref queue)
{
    struct broker_shard *here = will->shard->broker;
    const struct replicated_queue *replicated =
        view_find_replicated(broker_view(here, will->channel.vhost), queue.incarnation);
    uint32_t running = 0;

    if (!replicated)
        return far_is_unlinked(here->node, queue);
    if (replicated->placement.leader.slot == LEADERLESS_SLOT ||
        far_is_unlinked(here->node, replicated->placement.leader))
        return true;
    for (uint32_t i = 0; i < replicated->group.count; i++) {
        uint32_t home = replicated->group.members[i].node;

        running += home == here->node->home || peer_home_is_up(here->node, home);
    }
    return queue.type != QUEUE_CLASSIC && running < group_majority(&replicated->group);
}

static bool is_wanted(const struct will *will, struct queue_ref queue)
{
    return is_first_attempt(will) ||
           bsearch(&queue.incarnation, will->only.queues, will->only.count,
                   sizeof queue.incarnation, compare_u64);
}

/* Takes the queues that are down out of the will's route, and adds them to its rest. Returns whether there were any. */
static bool put_off_down_queues(struct will *will)
{
    const struct route_cache *route = will->channel.route;
    struct queue_ref *up = mem_alloc((route->count + 1) * sizeof *up);
    struct will_rest *rest = &will->rest;
    uint32_t before = rest->count;
    uint32_t count = 0;

    rest->queues = mem_resize(rest->queues, (before + route->count + 1) * sizeof *rest->queues);
    for (uint32_t i = 0; i < route->count; i++) {
        struct queue_ref queue = route->targets[i];

        if (!is_wanted(will, queue))
            continue;
        if (queue.slot != MEMORY_SLOT && is_down(will, queue))
            rest->queues[rest->count++] = queue.incarnation;
        else
            up[count++] = queue;
    }
    if (count < route->count)
        session_set_route(&will->channel, route->vhost, up, count);
    mem_free(up);
    return rest->count > before;
}

struct will_rest mqtt_will_take_rest(const struct operation *operation)
{
    struct will_rest rest = CONTAINER_OF(operation, struct will, operation)->rest;

    if (rest.count > 0) {
        qsort(rest.queues, rest.count, sizeof *rest.queues, compare_u64);
        rest.queues = mem_resize(rest.queues, rest.count * sizeof *rest.queues);
    } else {
        mem_free(rest.queues);
        rest.queues = NULL;
    }
    return rest;
}

/* ---- an attempt ---- */

static void finish_in(struct will *will, uint64_t wait_ms)
{
    struct shard *shard = will->shard->broker->shard;

    timer_start(&shard->timers, &will->end, shard->now_ms + wait_ms);
}

static bool may_await_silent_node(const struct will *will)
{
    const struct broker_shard *here = will->shard->broker;

    return here->node->agreed && !here->shard->stopping &&
           here->shard->now_ms < will->sent_ms + SILENT_NODE_MS;
}

/* A queue's node may have gone down while the will was on its way. */
static void finish(struct timer *timer)
{
    struct will *will = CONTAINER_OF(timer, struct will, end);
    bool is_unexplained = will->is_open && !put_off_down_queues(will);

    if (is_unexplained && !will->was_refused && may_await_silent_node(will)) {
        finish_in(will, SILENT_NODE_POLL_MS);
        return;
    }
    if (is_unexplained && will->was_refused)
        drops_note(will->shard->broker->node, DROP_MQTT_WILL, will->channel.vhost->name,
                   STR("a queue refused it"));
    session_end(&will->channel);
    mem_free(will->only.queues);
    operation_return(&will->operation, will->shard->broker);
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
    struct will *will = CONTAINER_OF(channel, struct will, channel);

    (void)tag;
    will->is_open = will->was_refused = answer == CONFIRM_REFUSED;
    finish_soon(will, NULL);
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
    if (here->node->agreed && (put_off_down_queues(will) || !is_first_attempt(will)) &&
        will->channel.route->count == 0) {
        message_unref(here->shard, &here->queues.descriptors, &image);
        finish_soon(will, NULL);
        return;
    }
    will->is_open = true;
    will->sent_ms = here->shard->now_ms;
    finish_in(will, CONFIRM_TIMEOUT_MS);
    (void)intake_publish(&will->channel, &intake, &image);
}

/* The node that has taken the session has found the will in its record, and has published it. */
static void on_retained(struct operation *operation, struct broker_shard *here)
{
    struct will *will = operation->context;

    if (retained_retry_as_pending(here, operation))
        return;
    will->rest.must_retain = operation->refusal.code != 0 && agreed_lacks_majority(here->node);
    if (retained_was_overtaken(operation))
        finish_soon(will, NULL);
    else
        route_will(will);
}

static uint64_t hash_retained(const struct will *will)
{
    uint64_t ttl_ms;
    struct str packed =
        retained_get(will->shard->broker, will->channel.vhost, mqtt_name_str(&will->key), &ttl_ms);
    uint64_t hash = packed.data ? str_hash(packed, 0) : 0;

    str_free(packed);
    return hash;
}

/* A late will must not replace what was retained after it. */
static bool must_retain(struct will *will)
{
    if (!will->message.retain || !will->shard->settings->keeps_retained ||
        (!is_first_attempt(will) && !will->only.must_retain))
        return false;
    will->rest.replaces = hash_retained(will);
    return (is_first_attempt(will) || will->only.replaces == will->rest.replaces) &&
           retained_has_room(will->shard, will->channel.vhost, mqtt_name_str(&will->key),
                             &will->message);
}

void mqtt_will_publish(struct mqtt_shard *shard, const struct will_attempt *attempt,
                       const struct operation *operation)
{
    static const struct session_events events = {.confirm = on_confirm};
    const struct will request = {
        .operation = *operation, .shard = shard, .packed = attempt->packed, .only = attempt->only};
    struct will *will = operation_new(shard->broker, &request, sizeof request,
                                      attempt->packed.len + attempt->client_id.len);
    struct mqtt_message *message = &will->message;
    struct vhost *vhost = attempt->vhost;

    operation_keep(&will->operation, &will->packed);
    will->only.queues = mem_alloc((will->only.count + 1) * sizeof *will->only.queues);
    for (uint32_t i = 0; i < will->only.count; i++)
        will->only.queues[i] = attempt->only.queues[i];
    if (shard->settings->annotates_client_id) {
        will->marks.client_id = attempt->client_id;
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
    if (must_retain(will))
        retained_put(shard->broker, vhost, mqtt_name_str(&will->key), message, RETAINED_BY_WILL,
                     attempt->session_key,
                     &(struct operation){.done = on_retained, .context = will});
    else
        route_will(will);
}
