/* SPDX-License-Identifier: Apache-2.0 */
/* Threads exist only while keys wait. They are never joined, since a silent server must not hold up a shard. */
#include "io/lookups.h"

#include "base/clock.h"
#include "base/id_map.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/thread.h"

#define THREADS_MAX 8U
#define PRUNE_AT_MIN 256U
/* An entry may be dropped when it has been outdated for so long. */
#define UNUSED_MS 600000U

struct lookup {
    struct list waiting;
    void *answer;
    uint64_t fetched_ms;
    uint64_t due_ms;
    bool is_pending;
    bool has_failed;
    char key[];
};

struct lookups {
    struct lookup_rules rules;
    _Atomic bool stops;
    pthread_mutex_t mutex; /* It guards all that follows. */
    pthread_cond_t answered;
    struct id_map entries; /* by the hash of the key, or by the next free number */
    struct list waiting;
    uint32_t prune_at;
    uint32_t threads;
};

static void set_answer(const struct lookups *self, struct lookup *entry, void *answer)
{
    if (entry->answer)
        self->rules.free(entry->answer);
    entry->answer = answer;
}

static void unlock_and_leave(struct lookups *self)
{
    bool is_last = self->stops && self->threads == 0;

    pthread_mutex_unlock(&self->mutex);
    if (!is_last)
        return;
    for (uint32_t i = 0; i < self->entries.capacity; i++)
        if (self->entries.slots[i].value)
            set_answer(self, self->entries.slots[i].value, NULL);
    id_map_free_values(&self->entries);
    pthread_cond_destroy(&self->answered);
    pthread_mutex_destroy(&self->mutex);
    mem_free(self);
}

/* ---- fetching ---- */

static void *fetch_waiting(void *context)
{
    struct lookups *self = context;
    struct list *link;

    pthread_mutex_lock(&self->mutex);
    while (!self->stops && (link = list_pop_front(&self->waiting))) {
        struct lookup *entry = CONTAINER_OF(link, struct lookup, waiting);
        struct lookup_task task = {entry->key, self->rules.timeout_ms, &self->stops, 0};
        void *answer;

        pthread_mutex_unlock(&self->mutex);
        answer = self->rules.fetch(&task);
        pthread_mutex_lock(&self->mutex);
        if (answer)
            set_answer(self, entry, answer);
        entry->has_failed = !answer;
        entry->is_pending = false;
        entry->fetched_ms = clock_mono_ms();
        entry->due_ms = entry->fetched_ms + task.keep_ms;
        pthread_cond_broadcast(&self->answered);
    }
    self->threads--;
    unlock_and_leave(self);
    return NULL;
}

/* Without any thread the entry stays as it is, and the next caller tries again. */
static void start_fetch(struct lookups *self, struct lookup *entry)
{
    if (self->threads < THREADS_MAX &&
        thread_start_detached(self->rules.thread_name, fetch_waiting, self) == 0)
        self->threads++;
    entry->is_pending = self->threads > 0;
    if (entry->is_pending)
        list_push_back(&self->waiting, &entry->waiting);
}

/* ---- asking ---- */

static bool keep_if_used(void *self, struct id_slot slot)
{
    struct lookup *entry = slot.value;

    if (entry->is_pending || clock_mono_ms() < entry->due_ms + UNUSED_MS)
        return true;
    set_answer(self, entry, NULL);
    mem_free(entry);
    return false;
}

static struct lookup *entry_of(struct lookups *self, const char *key)
{
    size_t size = strlen(key) + 1;
    uint64_t id = str_hash(str_from_c(key), 0);
    struct lookup *entry;

    for (; (entry = id_map_find(&self->entries, id)); id++)
        if (strcmp(entry->key, key) == 0)
            return entry;
    if (self->entries.count >= MAX(self->prune_at, PRUNE_AT_MIN)) {
        id_map_filter(&self->entries, keep_if_used, self);
        self->prune_at = 2 * self->entries.count;
    }
    entry = mem_alloc_zero(sizeof *entry + size);
    memcpy(entry->key, key, size);
    list_init(&entry->waiting);
    id_map_add(&self->entries, id, entry);
    return entry;
}

static bool is_awaited(const struct lookup *entry, uint64_t since_ms)
{
    return entry->is_pending && entry->fetched_ms < since_ms &&
           !(entry->has_failed && entry->answer);
}

bool lookups_get(struct lookups *self, const char *key, struct lookup_wait wait, void **out)
{
    struct lookup *entry;
    bool is_answered;

    pthread_mutex_lock(&self->mutex);
    entry = entry_of(self, key);
    if (!entry->is_pending && entry->due_ms < wait.since_ms)
        start_fetch(self, entry);
    while (is_awaited(entry, wait.since_ms) && clock_mono_ms() < wait.until_ms)
        (void)thread_wait_until(&self->answered, &self->mutex, wait.until_ms * 1000000U);
    is_answered = !is_awaited(entry, wait.since_ms);
    *out = entry->answer ? self->rules.copy(entry->answer) : NULL;
    pthread_mutex_unlock(&self->mutex);
    return is_answered;
}

/* ---- life ---- */

struct lookups *lookups_new(const struct lookup_rules *rules)
{
    struct lookups *self = mem_alloc_zero(sizeof *self);

    self->rules = *rules;
    pthread_mutex_init(&self->mutex, NULL);
    pthread_cond_init(&self->answered, NULL);
    list_init(&self->waiting);
    return self;
}

void lookups_end(struct lookups *self)
{
    if (!self)
        return;
    pthread_mutex_lock(&self->mutex);
    self->stops = true;
    unlock_and_leave(self);
}
