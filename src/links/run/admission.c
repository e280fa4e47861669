/* SPDX-License-Identifier: Apache-2.0 */
/* A shard without admitted bytes admits a message of any size, and all admitted bytes expire. So each wait ends. */
#include "links/run/admission.h"

/* The admitted messages of all shards take at most this part of the watermark, before they are copied. */
#define WATERMARK_PART 12U
#define EXPIRY_MS 2000U

static bool has_room(const struct end_site *site, uint64_t bytes)
{
    uint64_t of_node = node_limits(site->broker->node)->memory_bytes / WATERMARK_PART;

    return site->admitted_bytes == 0 ||
           site->admitted_bytes + bytes <= of_node / site->broker->shard->count;
}

static void count(struct admission *self, uint64_t bytes)
{
    struct shard *shard = self->site->broker->shard;

    self->counted_bytes += bytes;
    self->site->admitted_bytes += bytes;
    if (!timer_is_running(&self->expiry))
        timer_start(&shard->timers, &self->expiry, shard->now_ms + EXPIRY_MS);
}

static void admit_waiting(struct end_site *site)
{
    struct shard *shard = site->broker->shard;

    while (!list_is_empty(&site->waiting_links)) {
        struct admission *first = CONTAINER_OF(site->waiting_links.next, struct admission, link);

        if (!has_room(site, first->next_bytes))
            return;
        list_remove(&first->link);
        count(first, first->next_bytes);
        timer_start(&shard->timers, &first->wake, shard->now_ms);
    }
}

static void count_at_most(struct admission *self, uint64_t bytes)
{
    if (bytes < self->counted_bytes) {
        self->site->admitted_bytes -= self->counted_bytes - bytes;
        self->counted_bytes = bytes;
    }
    if (self->counted_bytes == 0)
        timer_stop(&self->site->broker->shard->timers, &self->expiry);
    admit_waiting(self->site);
}

static void on_expiry(struct timer *timer)
{
    count_at_most(CONTAINER_OF(timer, struct admission, expiry), 0);
}

static void on_wake(struct timer *timer)
{
    struct admission *self = CONTAINER_OF(timer, struct admission, wake);

    self->admitted(self);
}

void admission_init(struct admission *admission, struct end_site *site,
                    void (*admitted)(struct admission *admission))
{
    *admission = (struct admission){.site = site, .admitted = admitted};
    list_init(&admission->link);
    timer_init(&admission->wake, on_wake);
    timer_init(&admission->expiry, on_expiry);
}

void admission_fini(struct admission *admission)
{
    admission_note_arrival(admission);
    count_at_most(admission, 0);
    timer_stop(&admission->site->broker->shard->timers, &admission->wake);
}

void admission_request(struct admission *admission, uint64_t bytes)
{
    struct end_site *site = admission->site;
    uint64_t known_bytes = admission->next_bytes;

    if (bytes <= known_bytes)
        return;
    admission->next_bytes = bytes;
    if (known_bytes == 0 && (!list_is_empty(&site->waiting_links) || !has_room(site, bytes)))
        list_push_back(&site->waiting_links, &admission->link);
    else if (known_bytes == 0 || (!admission_waits(admission) && admission->counted_bytes > 0))
        count(admission, bytes - known_bytes);
}

void admission_note_arrival(struct admission *admission)
{
    admission->next_bytes = 0;
    list_remove(&admission->link);
}

void admission_release(struct admission *admission, uint64_t held_bytes)
{
    count_at_most(admission, held_bytes + (admission_waits(admission) ? 0 : admission->next_bytes));
}
