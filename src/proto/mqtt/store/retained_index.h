/* SPDX-License-Identifier: Apache-2.0 */
/* The topics that have a retained message, as a tree: a wildcard visits only what it can match. */
#ifndef TOKKI_MQTT_RETAINED_INDEX_H
#define TOKKI_MQTT_RETAINED_INDEX_H

#include "base/hamt.h"
#include "base/list.h"
#include "base/ring.h"

#include <stdatomic.h>

struct level;
struct vhost;

/* What the index knows of one message. All 0: there is none. */
struct retained_facts {
    uint64_t size_bytes;
    uint64_t version;    /* names its pieces (retained.c) */
    uint64_t expires_ms; /* since 1970; 0: never */
};

/* Owner: the service. Thread: the catalog shard; any thread reads the atomics. Freed by: retained_index_fini. */
struct retained_index {
    struct hamt levels; /* by parent and name */
    struct edit edit;
    struct list roots; /* one for each vhost */
    uint64_t seed;
    _Atomic uint64_t next_sweep_ms; /* for expired messages */
    _Atomic uint64_t count;
    _Atomic uint64_t bytes; /* of the messages and the tree */
};

/* A search in parts, between which the index may change. The caller sets the first two fields. */
struct retained_cursor {
    const struct vhost *vhost;
    struct str pattern;
    struct level *next;
    uint32_t depth;
};

/* Must not change the index. */
typedef void retained_visit(void *context, struct str key, const struct retained_facts *facts);

void retained_index_init(struct retained_index *index, uint64_t seed);
void retained_index_fini(struct retained_index *index);

/* Returns what the key had before. A long key is added whole, but is visited, and may be removed, in its short form. */
struct retained_facts retained_index_set(struct retained_index *index, const struct vhost *vhost,
                                         struct str key, const struct retained_facts *facts);
/* Visit the keys that match the pattern, for at most `steps` levels. A leading '$' is not special here.
 * True: more is left, and the caller must call again. */
bool retained_index_continue(struct retained_index *index, struct retained_cursor *cursor,
                             uint64_t steps, retained_visit *visit, void *context);
/* Push a pointer to each vhost that has keys, also if it was deleted. */
void retained_index_list_vhosts(const struct retained_index *index, struct ring *vhosts);

#endif
