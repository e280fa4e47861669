/* SPDX-License-Identifier: Apache-2.0 */
/* x-recent-history exchanges: the last messages, for queues that are bound later. */
#include "broker/exchange/sharing.h"

#include "base/log.h"
#include "base/mem.h"
#include "core/table.h"

#include <string.h>

#define LENGTH_DEFAULT 20
/* An x-lvc exchange keeps so many messages in the node's own history while its memory queue cannot be reached. */
#define LAST_VALUES_ALONE 4096U

static struct past_message *past_at(const struct recent *recent, uint32_t i)
{
    return RING_AT(&recent->messages, struct past_message, i);
}

static void drop_first(struct broker_shard *here, struct recent *recent)
{
    recent->bytes -= entry_bytes(&past_at(recent, 0)->message);
    message_unref(here->shard, &here->queues.descriptors, &past_at(recent, 0)->message);
    ring_pop(&recent->messages);
    recent->dropped++;
}

void recent_free(struct broker_shard *here, struct recent *recent)
{
    while (recent->messages.count > 0)
        drop_first(here, recent);
    mem_free(recent->messages.items);
}

/* A queue that logs a large body notes the records in its descriptor. They are freed with that queue's copy, so no copy that
 * is made at another time may know them. */
static struct message separate_reference(struct broker_shard *here, struct message *message)
{
    struct message copy = message_reference(here->shard, message);

    message_separate(here->shard, &here->queues.descriptors, &copy);
    return copy;
}

/* In memory of its own, since it may stay for ever: else a small message would keep a large block. */
static struct message copy_message(struct broker_shard *here, struct message *message)
{
    struct message copy = *message;

    if (message->flags & MESSAGE_CHAINED)
        return separate_reference(here, message);
    copy.block = block_copy_of(here->shard, str_of(message_image(message), message->length));
    copy.offset = 0;
    copy.spare = 0;
    copy.flags &= (uint8_t) ~(MESSAGE_SHARED | MESSAGE_IN_RECEIVE);
    return copy;
}

bool recent_keeps(const struct message *message)
{
    struct content_props props;

    return content_props_parse(message_properties(message), &props) != 0 ||
           !table_says_true(props.headers, STR("x-recent-history-no-store"));
}

uint64_t recent_length(const struct exchange *exchange)
{
    int64_t length = LENGTH_DEFAULT;

    (void)table_find_integer(exchange->arguments, STR("x-recent-history-length"), &length);
    return (uint64_t)length;
}

uint64_t recent_ttl_ms(const struct broker_shard *here, const struct message *message)
{
    uint64_t now = here->shard->now_ms;

    return message->expires_ms ? MAX(message->expires_ms, now + 1) - now : 0;
}

void recent_add(struct broker_shard *here, struct exchange_memory *memory,
                const struct exchange *exchange, struct message *message)
{
    struct recent *recent = &memory->recent;
    uint64_t length = memory->has_last_values ? LAST_VALUES_ALONE : recent_length(exchange);

    while (recent->messages.count > 0 && recent->messages.count >= length)
        drop_first(here, recent);
    *RING_PUSH(&recent->messages, struct past_message) =
        (struct past_message){.message = copy_message(here, message),
                              .generation = exchange->generation,
                              .ttl_ms = recent_ttl_ms(here, message),
                              .arrived_ms = memory_wall_ms(here)};
    itinerary_take(here, &past_at(recent, recent->messages.count - 1)->message, NULL);
    recent->bytes += entry_bytes(&past_at(recent, recent->messages.count - 1)->message);
    while (recent->messages.count > memory->most)
        drop_first(here, recent);
    memory_count_share(here, memory);
}

bool recent_take_first(struct broker_shard *here, struct exchange_memory *memory,
                       struct past_message *out)
{
    if (memory->recent.messages.count == 0)
        return false;
    *out = *past_at(&memory->recent, 0);
    out->message = separate_reference(here, &past_at(&memory->recent, 0)->message);
    drop_first(here, &memory->recent);
    memory_count_share(here, memory);
    return true;
}

struct past_message *recent_find(const struct recent *recent, struct str routing_key)
{
    for (uint32_t i = recent->messages.count; i-- > 0;)
        if (str_equals(message_routing_key(&past_at(recent, i)->message), routing_key))
            return past_at(recent, i);
    return NULL;
}

/* A time to live begins when the delay is over. In a recent history it begins anew for each binding, as in RabbitMQ. */
bool recent_age(struct broker_shard *here, const struct history_replay *replay, uint64_t arrived_ms,
                struct message *message)
{
    const uint64_t now_ms = here->shard->now_ms;
    uint64_t age_ms = MAX(memory_wall_ms(here), arrived_ms) - arrived_ms;

    if (arrived_ms == 0)
        return true;
    if ((message->flags & MESSAGE_DELAYED) && message->expires_ms <= now_ms + age_ms) {
        struct publication publication;

        publication_read_again(message, &publication);
        age_ms -= message->expires_ms - now_ms;
        message->flags &= (uint8_t)~MESSAGE_DELAYED;
        message->expires_ms = publication.ttl_ms == UINT64_MAX ? 0 : now_ms + publication.ttl_ms;
    }
    if (message->expires_ms == 0 ||
        !(replay->value.is_wanted || (message->flags & MESSAGE_DELAYED)))
        return true;
    if (message->expires_ms <= now_ms + age_ms) {
        message_unref(here->shard, &here->queues.descriptors, message);
        return false;
    }
    message->expires_ms -= age_ms;
    return true;
}

bool recent_copy(struct broker_shard *here, const struct history_replay *replay,
                 struct past_message *past, struct message *out)
{
    *out = separate_reference(here, &past->message);
    out->expires_ms = past->ttl_ms ? here->shard->now_ms + past->ttl_ms : 0;
    return recent_age(here, replay, past->arrived_ms, out);
}

/* Each binding makes new copies, so a client that never publishes could grow its vhost without an end. The binding itself
 * is made, since its consumer may be the one that frees the bytes. */
bool recent_has_room(const struct history_replay *replay)
{
    if (!(replay->vhost->alarms & ALARMS_OF_VHOST))
        return true;
    log_warn_rarely("a new binding does not get the recent history, because its vhost has reached "
                    "max-bytes. Free some bytes, and bind again",
                    "exchange='%.*s' vhost='%.*s'", STR_ARG(replay->source),
                    STR_ARG(replay->vhost->name));
    return false;
}

void recent_send(struct broker_shard *here, const struct history_replay *replay,
                 const struct vhost_view *view, const struct exchange *exchange,
                 const struct queue_ref *queue, struct message *message)
{
    const struct relayed one = {.incarnation = replay->exchange, .position = NO_POSITION};

    if (!exchange) {
        memory_publish(here, replay->vhost, queue, 1, &one, message);
    } else if (exchange->ops->has_memory) {
        const struct queue_ref memory = route_memory_target(&here->route, exchange->incarnation);

        memory_publish(here, replay->vhost, &memory, 1, &one, message);
    } else {
        memory_relay(here, replay->vhost, view, exchange, one, message);
    }
}

bool memory_replay(struct broker_shard *here, struct history_replay *replay,
                   const struct vhost_view *view, const struct exchange *exchange,
                   const struct queue_ref *queue)
{
    struct exchange_memory *memory = memory_find(here, replay->exchange);
    const struct recent *recent = memory ? &memory->recent : NULL;

    if (replay->copy.incarnation != 0)
        return shared_history_replay(here, replay, view, exchange, queue);
    if (!recent)
        return true;
    for (replay->next = MAX(replay->next, recent->dropped);
         replay->next < recent->dropped + recent->messages.count; replay->next++) {
        struct past_message *past = past_at(recent, (uint32_t)(replay->next - recent->dropped));
        struct message copy;
        if (past->generation >= replay->generation || !recent_has_room(replay))
            break;
        if (memory_turn_is_over(here))
            return false;
        if (recent_copy(here, replay, past, &copy))
            recent_send(here, replay, view, exchange, queue, &copy);
    }
    return true;
}
