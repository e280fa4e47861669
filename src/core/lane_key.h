/* SPDX-License-Identifier: Apache-2.0 */
/* A key that a lane stores for one of its positions, and its bytes in records. */
#ifndef TOKKI_CORE_LANE_KEY_H
#define TOKKI_CORE_LANE_KEY_H

#include "base/cursor.h"

/* The numbers of both enums are stored, and sent to other nodes. */
enum lane_key_kind {
    LANE_KEY_ID,         /* x-deduplication-window. The key outlives its message. */
    LANE_KEY_LAST_VALUE, /* x-last-value-key. The key counts while its message is in the lane. */
    LANE_KEY_KINDS,
};

enum lane_key_flag {
    LANE_KEY_PERSISTENT = 1 << 0, /* The message was persistent, so the key is stored. */
    LANE_KEY_REPLACES = 1 << 1,   /* The message replaces older ones with this last-value key. */
    LANE_KEY_CONVERTED = 1 << 2,  /* The id was transient until a conversion stored it. */
    LANE_KEY_OUTDATED = 1 << 3,   /* The value was replaced or removed while a consumer held it. */
};

struct lane_key {
    uint64_t word[2]; /* as in struct message_key */
    uint64_t position;
    /* For an id, this is the time of arrival: by the wall clock in records, and otherwise by the shard's clock, which may
     * have begun later. For a last value it is the rank, which orders the messages of all lanes by arrival. */
    int64_t order;
    uint8_t kind;  /* enum lane_key_kind */
    uint8_t flags; /* enum lane_key_flag */

    bool is_uncommitted : 1; /* During a replay, no committed record has named the key yet. */
    bool
        is_dead : 1; /* The message is a dead letter, which nothing replaces. This is not stored. */
    /* These two belong to the key's table. */
    bool is_removed;
    uint32_t older;
};

#define LANE_KEY_BYTES 34U

/* `wall_offset_ms` is the wall clock minus the shard's clock. */
void lane_key_write(struct writer *w, const struct lane_key *key, uint64_t wall_offset_ms);
/* Sets in->failed if the bytes are not a key. */
struct lane_key lane_key_read(struct cursor *in);

#endif
