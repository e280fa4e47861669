/* SPDX-License-Identifier: Apache-2.0 */
/* An entry stays behind its time, since it says that this answer is a costly one. */
#include "admin/server/shared_answers.h"

#include "admin/http/statistics_switch.h"
#include "admin/json/json_meter.h"
#include "base/clock.h"
#include "base/mem.h"
#include "broker/state/node.h"

#include <pthread.h>
#include <stdio.h>

#define ENTRIES 16U
#define BYTES_MAX (32U << 20)
/* CPU time of the thread that made it. */
#define COSTLY_NS 2000000U
#define TIMES_AS_LONG 100U
#define NS_PER_MS 1000000U
#define SHARED_MS_MAX 1000U
#define KEY_MAX 2000U

struct entry {
    char *key;             /* user and address; NULL: free */
    char *text;            /* NULL: nobody has made it */
    uint64_t version;      /* of the catalog, before it was made */
    uint64_t until_ms;     /* it may be given */
    json_t *missing_nodes; /* whose figures the text lacks */
    bool is_being_made;
};

struct shared_answers {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct entry entries[ENTRIES];
};

struct shared_answers *shared_answers_new(void)
{
    struct shared_answers *self = mem_alloc_zero(sizeof *self);

    pthread_mutex_init(&self->mutex, NULL);
    pthread_cond_init(&self->changed, NULL);
    return self;
}

static void clear(struct entry *entry)
{
    mem_free(entry->key);
    mem_free(entry->text);
    json_decref(entry->missing_nodes);
    *entry = (struct entry){0};
}

void shared_answers_free(struct shared_answers *self)
{
    for (uint32_t i = 0; i < ENTRIES; i++)
        clear(&self->entries[i]);
    pthread_cond_destroy(&self->changed);
    pthread_mutex_destroy(&self->mutex);
    mem_free(self);
}

/* ---- entries; under the mutex ---- */

static struct entry *find(struct shared_answers *self, const char *key)
{
    for (uint32_t i = 0; i < ENTRIES; i++)
        if (self->entries[i].key && strcmp(self->entries[i].key, key) == 0)
            return &self->entries[i];
    return NULL;
}

/* Texts that may not be given any more: an idle node keeps those of its last second at most. */
static void drop_old(struct shared_answers *self)
{
    uint64_t now_ms = clock_mono_ms();

    for (uint32_t i = 0; i < ENTRIES; i++)
        if (self->entries[i].text && self->entries[i].until_ms <= now_ms) {
            mem_free(self->entries[i].text);
            self->entries[i].text = NULL;
        }
}

/* The one that nobody has asked for for longest. NULL: all are being made. */
static struct entry *find_room(struct shared_answers *self)
{
    struct entry *oldest = NULL;

    for (uint32_t i = 0; i < ENTRIES; i++) {
        struct entry *entry = &self->entries[i];
        if (!entry->is_being_made && (!oldest || entry->until_ms < oldest->until_ms))
            oldest = entry;
    }
    if (oldest)
        clear(oldest);
    return oldest;
}

static char *copy_text(const char *text)
{
    size_t bytes = strlen(text) + 1;
    return memcpy(mem_alloc(bytes), text, bytes);
}

/* The text, for mem_free. NULL: the caller makes the answer, for others too when `*is_maker`. */
static char *take_or_claim(struct shared_answers *self, const char *key, uint64_t version,
                           json_t *missing_nodes, bool *is_maker)
{
    struct entry *entry;

    *is_maker = false;
    while ((entry = find(self, key)) && entry->is_being_made && entry->version == version)
        pthread_cond_wait(&self->changed, &self->mutex);
    if (!entry || entry->is_being_made)
        return NULL;
    drop_old(self);
    if (entry->text && entry->version == version) {
        json_object_update(missing_nodes, entry->missing_nodes);
        return copy_text(entry->text);
    }
    mem_free(entry->text);
    entry->text = NULL;
    entry->version = version;
    entry->is_being_made = *is_maker = true;
    return NULL;
}

/* Takes `text`; NULL: it is not to be shared. */
static void keep(struct shared_answers *self, const char *key, uint64_t version, char *text,
                 const json_t *missing_nodes, uint64_t cost_ns, bool is_maker)
{
    struct entry *entry = find(self, key);

    if (entry && !is_maker) { /* somebody was faster */
        mem_free(text);
        return;
    }
    if (!text) {
        if (entry)
            clear(entry);
        return;
    }
    if (!entry)
        entry = find_room(self);
    if (!entry) {
        mem_free(text);
        return;
    }
    if (!entry->key)
        entry->key = copy_text(key);
    entry->text = text;
    json_decref(entry->missing_nodes);
    entry->missing_nodes = json_deep_copy(missing_nodes);
    entry->version = version;
    entry->until_ms = clock_mono_ms() + MIN(cost_ns / NS_PER_MS * TIMES_AS_LONG, SHARED_MS_MAX);
    entry->is_being_made = false;
}

/* ---- requests ---- */

static bool is_worth_it(const struct request *request, uint64_t cost_ns)
{
    return cost_ns >= COSTLY_NS && request->status == 200 && request->text &&
           !json_meter_is_spent() && strlen(request->text) < BYTES_MAX;
}

void shared_answers_serve(struct shared_answers *self, struct request *request,
                          void (*make)(void *context, struct request *request), void *context)
{
    struct str user = identity_name(&request->caller.identity);
    /* Another node, after a restart, has another secret. */
    uint64_t version = atomic_load(&request->node->catalog_commits) + request->node->token_secret;
    char key[KEY_MAX];
    bool is_maker;
    uint64_t cost_ns;
    char *text;

    if (snprintf(key, sizeof key, "%.*s\n%x %d%s", STR_ARG(user), request->caller.tags,
                 statistics_are_off(request), request->address) >= (int)sizeof key) {
        make(context, request);
        return;
    }
    pthread_mutex_lock(&self->mutex);
    text = take_or_claim(self, key, version, request->missing_nodes, &is_maker);
    pthread_mutex_unlock(&self->mutex);
    if (text) {
        request_answer_text(request, "application/json", text);
        return;
    }
    cost_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
    make(context, request);
    cost_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - cost_ns;
    text = is_worth_it(request, cost_ns) ? copy_text(request->text) : NULL;
    if (!text && !is_maker)
        return;
    pthread_mutex_lock(&self->mutex);
    keep(self, key, version, text, request->missing_nodes, cost_ns, is_maker);
    pthread_cond_broadcast(&self->changed);
    pthread_mutex_unlock(&self->mutex);
}
