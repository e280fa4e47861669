/* SPDX-License-Identifier: Apache-2.0 */
/* A cache of answers that take long to get. Its own threads fetch them, so a caller decides how long it waits. */
#ifndef TOKKI_IO_LOOKUPS_H
#define TOKKI_IO_LOOKUPS_H

#include <stdatomic.h>
#include <stdint.h>

struct lookup_task {
    const char *key;
    uint32_t timeout_ms;
    const _Atomic bool *stops; /* It becomes true when nobody wants the answer any more. */
    uint64_t keep_ms;          /* `fetch` sets how long its answer, or its failure, counts. */
};

struct lookup_rules {
    const char *thread_name;
    /* Returns NULL after a failure. Then the key keeps its last answer. */
    void *(*fetch)(struct lookup_task *task);
    void *(*copy)(void *answer);
    void (*free)(void *answer);
    uint32_t timeout_ms;
};

/* Owner: its maker and its threads together. Thread: any. Freed by: the last of them, after lookups_end. */
struct lookups;

struct lookups *lookups_new(const struct lookup_rules *rules);
/* Does not wait for the threads. `lookups` may be NULL. */
void lookups_end(struct lookups *lookups);

/* Both times are those of clock_mono_ms. */
struct lookup_wait {
    uint64_t since_ms; /* An answer that has come since then is new enough. */
    uint64_t until_ms; /* A shard passes 0, and asks again later. */
};

/* Sets `out` to a copy of the last answer, or to NULL. Returns false if a new answer is still to come. Nobody waits for
 * a key that has an answer, and whose last fetch has failed. */
bool lookups_get(struct lookups *lookups, const char *key, struct lookup_wait wait, void **out);

#endif
