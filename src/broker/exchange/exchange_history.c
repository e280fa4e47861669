/* SPDX-License-Identifier: Apache-2.0 */
/* x-recent-history exchanges: the last messages, for queues that are bound later. */
#include "broker/exchange/exchange_memory_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "core/table.h"

#include <string.h>

#define LENGTH_DEFAULT 20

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
    copy.block = block_new(here->shard, message->length);
    memcpy(copy.block->data, message_image(message), message->length);
    copy.block->used = message->length;
    copy.offset = 0;
    copy.spare = 0;
    copy.flags &= (uint8_t) ~(MESSAGE_SHARED | MESSAGE_IN_RECEIVE);
    return copy;
}

static bool is_to_be_kept(const struct message *message)
{
    struct content_props props;
    struct table_value value;

    if (content_props_parse(message_properties(message), &props) != 0 ||
        !table_find(props.headers, STR("x-recent-history-no-store"), &value))
        return true;
    if (value.tag == 'S') /* STOMP and MQTT have only text */
        return !str_equals(value.bytes, STR("true"));
    return value.tag != 't' || !value.boolean;
}

void recent_add(struct broker_shard *here, struct exchange_memory *memory,
                const struct exchange *exchange, struct message *message)
{
    struct recent *recent = &memory->recent;
    int64_t length = LENGTH_DEFAULT;
    uint64_t now = here->shard->now_ms;

    if (!is_to_be_kept(message))
        return;
    (void)table_find_integer(exchange->arguments, STR("x-recent-history-length"), &length);
    while (recent->messages.count > 0 && recent->messages.count >= length)
        drop_first(here, recent);
    *RING_PUSH(&recent->messages, struct past_message) = (struct past_message){
        .message = copy_message(here, message),
        .generation = exchange->generation,
        .ttl_ms = message->expires_ms ? MAX(message->expires_ms, now + 1) - now : 0};
    recent->bytes += entry_bytes(&past_at(recent, recent->messages.count - 1)->message);
    while (recent->messages.count > memory->most)
        drop_first(here, recent);
    memory_count_share(here, memory);
}

/* Each binding makes new copies, so a client that never publishes could grow its vhost without an end. The binding itself
 * is made, since its consumer may be the one that frees the bytes. */
static bool has_room_for_replay(const struct exchange_memory *memory)
{
    if (!(memory->vhost->alarms & ALARMS_OF_VHOST))
        return true;
    log_warn_rarely("a new binding does not get the recent history, because its vhost has reached "
                    "max-bytes. Free some bytes, and bind again",
                    "exchange='%.*s' vhost='%.*s'", STR_ARG(memory->name),
                    STR_ARG(memory->vhost->name));
    return false;
}

bool memory_replay(struct broker_shard *here, struct history_replay *replay,
                   const struct vhost_view *view, const struct exchange *exchange,
                   const struct queue_ref *queue)
{
    struct exchange_memory *memory = memory_find(here, replay->exchange);
    const struct relayed one = {.incarnation = replay->exchange, .position = NO_POSITION};
    const struct recent *recent = memory ? &memory->recent : NULL;

    if (!recent)
        return true;
    for (replay->next = MAX(replay->next, recent->dropped);
         replay->next < recent->dropped + recent->messages.count; replay->next++) {
        struct past_message *past = past_at(recent, (uint32_t)(replay->next - recent->dropped));
        struct message copy;
        if (past->generation >= replay->generation || !has_room_for_replay(memory))
            break;
        if (memory_turn_is_over(here))
            return false;
        copy = separate_reference(here, &past->message);
        copy.expires_ms = past->ttl_ms ? here->shard->now_ms + past->ttl_ms : 0;
        if (exchange)
            memory_relay(here, memory->vhost, view, exchange, NO_POSITION, &copy);
        else
            memory_publish(here, memory->vhost, queue, 1, &one, &copy);
    }
    return true;
}
