/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the last value for a new binding of an x-lvc exchange, in the node's own history or in its replica of the memory queue. */
#include "broker/exchange/last_values.h"

#include "base/mem.h"
#include "broker/exchange/sharing.h"
#include "core/queue/features/last_value.h"

uint32_t last_value_copy_keys(const struct message *message, struct str keys[LAST_VALUE_COPIES_MAX])
{
    struct publication publication;
    struct refusal refusal;
    struct str *all = NULL;
    uint32_t count = 0;
    uint32_t kept = 0;

    publication_read_again(message, &publication);
    if (!publication.has_copies || publication_copies(&publication, &all, &count, &refusal) != 0)
        return 0;
    for (uint32_t i = 0; i < count && kept < LAST_VALUE_COPIES_MAX; i++)
        if (all[i].len <= UINT8_MAX) /* No binding has a longer key. */
            keys[kept++] = all[i];
    mem_free(all);
    return kept;
}

void last_value_begin_replay(struct broker_shard *here, struct history_replay *replay)
{
    list_push_back(&memories_of(here)->value_replays, &replay->value.link);
}

void last_value_overtake(struct broker_shard *here, const struct exchange_memory *memory,
                         const struct message *message)
{
    struct str keys[LAST_VALUE_COPIES_MAX + 1];
    uint32_t count;

    if (list_is_empty(&memories_here(here)->value_replays))
        return;
    count = last_value_copy_keys(message, keys);
    keys[count++] = message_routing_key(message);
    LIST_FOR_EACH (link, &memories_here(here)->value_replays) {
        struct history_replay *replay = CONTAINER_OF(link, struct history_replay, value.link);

        for (uint32_t i = 0; i < count && replay->exchange == memory->incarnation; i++)
            replay->value.is_overtaken |= str_equals(keys[i], replay->value.routing_key);
    }
}

bool last_value_read(struct broker_shard *here, struct history_replay *replay)
{
    const struct message_key key = memory_value_key(replay->value.routing_key);
    struct queue *copy = replay->copy.incarnation ? queue_find(&here->queues, replay->copy) : NULL;
    const struct last_value found = copy ? last_value_find(copy, key.word) : (struct last_value){0};
    enum past_read read;

    if (!found.key)
        return true;
    replay->next = found.key->position;
    read = shared_history_read(here, replay, found.lane, &replay->value.message);
    replay->value.has_message = read == PAST_IS_READ;
    if (replay->value.has_message)
        message_export(here->shard, &here->queues.descriptors, &replay->value.message);
    return read != PAST_IS_LOADING;
}

/* The node's own history holds what the memory queue has not got yet, so its value is the newer one. */
void last_value_end_replay(struct broker_shard *here, struct history_replay *replay,
                           const struct vhost_view *view, const struct exchange *exchange,
                           const struct queue_ref *queue)
{
    struct value_replay *value = &replay->value;
    const struct exchange_memory *memory = memory_find(here, replay->exchange);
    struct past_message *own = memory ? recent_find(&memory->recent, value->routing_key) : NULL;
    bool is_due = (exchange || queue) && !value->is_overtaken && (own || value->has_message) &&
                  recent_has_room(replay);

    list_remove(&value->link);
    if (value->has_message) {
        message_import(&here->queues.descriptors, &value->message);
        if (is_due && !own)
            recent_send(here, replay, view, exchange, queue, &value->message);
        else
            message_unref(here->shard, &here->queues.descriptors, &value->message);
    }
    if (is_due && own && own->generation < replay->generation) {
        struct message copy;

        if (recent_copy(here, replay, own, &copy))
            recent_send(here, replay, view, exchange, queue, &copy);
    }
}
