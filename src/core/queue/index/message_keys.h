/* SPDX-License-Identifier: Apache-2.0 */
/* Which messages of a queue have which key: a queue with x-message-deduplication takes none twice. */
#ifndef TOKKI_CORE_QUEUE_MESSAGE_KEYS_H
#define TOKKI_CORE_QUEUE_MESSAGE_KEYS_H

#include "core/message_key.h"

#include <stddef.h>

struct keyed_chunk {
    uint64_t number;          /* position / ENTRIES_PER_CHUNK */
    struct message_key *keys; /* heap: one for each position of the chunk */
};

struct keyed_position {
    uint64_t start;    /* of the key: word[0] */
    uint64_t position; /* and one more; 0: the place is free */
};

/* The keys stand beside the entries, by chunk, as return counts do: it does not matter to them whether a
 * chunk is in memory or a page. The index leads from a key to the last position that got it; who asks
 * looks whether that message is still there, so the end of a message costs nothing here.
 *
 * NULL is an empty table. Owner: the entries, or the model of a queue that is recovered. Freed by: the end
 * of its last chunk, or message_keys_free. */
struct message_keys {
    struct keyed_chunk *chunks; /* heap: [first, first + count), sorted by number */
    uint32_t first;
    uint32_t count;
    uint32_t capacity;
    uint32_t index_used;
    uint32_t index_size;          /* a power of two, above twice index_used */
    struct keyed_position *index; /* heap: a hash table with linear probing */
};

/* Where the key was set last. False: nowhere. */
bool message_keys_find(const struct message_keys *keys, const struct message_key *key,
                       uint64_t *position);
/* Returns the table, which may be new. */
struct message_keys *message_keys_set(struct message_keys *keys, uint64_t position,
                                      const struct message_key *key);
/* The key at `position`, all zero when that has none. NULL: its chunk is not there. */
const struct message_key *message_keys_at(const struct message_keys *keys, uint64_t position);
/* The message at `position` does not count any more. */
void message_keys_forget(struct message_keys *keys, uint64_t position);
/* Chunk `number` is gone. Returns the table, NULL when it is empty now. */
struct message_keys *message_keys_drop(struct message_keys *keys, uint64_t number);
/* Forgets the keys of chunk `number` that have expired by `wall_ms`, drops the chunk if no key is left, and lowers
 * `*earliest_ms` to the first expiry of the others. Returns the table, NULL when it is empty now. */
struct message_keys *message_keys_expire(struct message_keys *keys, uint64_t number,
                                         uint64_t wall_ms, uint64_t *earliest_ms);
/* The first chunk with this number or a higher one; NULL: there is none. */
const struct keyed_chunk *message_keys_next(const struct message_keys *keys, uint64_t number);
/* Memory that the table takes. */
size_t message_keys_bytes(const struct message_keys *keys);
void message_keys_free(struct message_keys *keys);

#endif
