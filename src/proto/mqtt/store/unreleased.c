/* SPDX-License-Identifier: Apache-2.0 */
/* Each message is remembered by a hash of its topic and payload. */
#include "proto/mqtt/store/unreleased.h"

#include "base/mem.h"

/* This limits the memory of a session whose client never releases its ids. */
#define MESSAGES_MAX 1024U

struct unreleased_message {
    uint64_t hash;
    bool is_confirmed;
};

static uint64_t hash_of(const struct mqtt_message *message)
{
    return str_hash_pair(message->payload, str_hash(message->topic, 0));
}

bool unreleased_remove(struct unreleased *unreleased, uint16_t id)
{
    struct unreleased_message *message = id_map_remove(&unreleased->messages, id);
    bool was_there = message != NULL;

    mem_free(message);
    return was_there;
}

void unreleased_add(struct unreleased *unreleased, const struct mqtt_publish *publish)
{
    struct unreleased_message *message;

    unreleased_remove(unreleased, publish->id);
    if (unreleased->messages.count == MESSAGES_MAX)
        return;
    message = mem_alloc(sizeof *message);
    *message = (struct unreleased_message){.hash = hash_of(&publish->message)};
    id_map_add(&unreleased->messages, publish->id, message);
}

static bool confirm_if_taken(void *taken, struct id_slot slot)
{
    struct unreleased_message *message = slot.value;

    message->is_confirmed |= id_set_has(taken, (uint16_t)slot.id);
    if (message->is_confirmed)
        return true;
    mem_free(message);
    return false;
}

void unreleased_confirm(struct unreleased *unreleased, const struct id_set *taken)
{
    struct id_set context = *taken;

    id_map_filter(&unreleased->messages, confirm_if_taken, &context);
}

bool unreleased_recognise(struct unreleased *unreleased, const struct mqtt_publish *publish)
{
    const struct unreleased_message *message = id_map_find(&unreleased->messages, publish->id);

    if (!message)
        return false;
    if (message->is_confirmed && publish->is_duplicate &&
        message->hash == hash_of(&publish->message))
        return true;
    unreleased_remove(unreleased, publish->id);
    return false;
}

void unreleased_clear(struct unreleased *unreleased)
{
    id_map_free_values(&unreleased->messages);
}
