/* SPDX-License-Identifier: Apache-2.0 */
/* Links wait only while another one of their vhost has the turn, and a turn expires. So each wait ends. */
#include "links/run/admission.h"

#include "broker/state/memory_use.h"

/* Forwarding a large message allocates this many more copies of it. The node's memory use does not show them yet when
 * the message begins to arrive, so has_room adds them. */
#define COPIES 2U
#define EXPIRY_MS 2000U

/* The other shards are assumed to have admitted as much as this one. */
static bool has_room(const struct end_site *site, uint64_t bytes)
{
    const struct node *node = site->broker->node;
    uint64_t of_node = site->admitted_bytes * site->broker->shard->count + bytes;

    return node_memory_used(node) + COPIES * of_node <= node_limits(node)->memory_bytes;
}

static bool take_turn(struct admission *self)
{
    LIST_FOR_EACH (link, &self->site->turns)
        if (CONTAINER_OF(link, struct admission, turn)->vhost == self->vhost)
            return false;
    list_push_back(&self->site->turns, &self->turn);
    return true;
}

static void count(struct admission *self, uint64_t bytes)
{
    struct shard *shard = self->site->broker->shard;

    self->counted_bytes += bytes;
    self->site->admitted_bytes += bytes;
    if (!timer_is_running(&self->expiry))
        timer_start(&shard->timers, &self->expiry, shard->now_ms + EXPIRY_MS);
}

static bool admit(struct admission *self)
{
    if (!has_room(self->site, self->next_bytes) && !take_turn(self))
        return false;
    count(self, self->next_bytes);
    return true;
}

static void admit_waiting(struct end_site *site)
{
    struct shard *shard = site->broker->shard;

    LIST_FOR_EACH_SAFE (link, &site->waiting_links) {
        struct admission *each = CONTAINER_OF(link, struct admission, link);

        if (!admit(each))
            continue;
        list_remove(link);
        timer_start(&shard->timers, &each->wake, shard->now_ms);
    }
}

static void count_at_most(struct admission *self, uint64_t bytes)
{
    if (bytes >= self->counted_bytes)
        return;
    self->site->admitted_bytes -= self->counted_bytes - bytes;
    self->counted_bytes = bytes;
    list_remove(&self->turn);
    if (bytes == 0)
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
    list_init(&admission->turn);
    timer_init(&admission->wake, on_wake);
    timer_init(&admission->expiry, on_expiry);
}

void admission_fini(struct admission *admission)
{
    admission_note_arrival(admission);
    count_at_most(admission, 0);
    timer_stop(&admission->site->broker->shard->timers, &admission->wake);
}

void admission_request(struct admission *admission, const struct vhost *vhost, uint64_t bytes)
{
    uint64_t known_bytes = admission->next_bytes;

    if (bytes <= known_bytes)
        return;
    admission->vhost = vhost;
    admission->next_bytes = bytes;
    if (known_bytes == 0 && !admit(admission))
        list_push_back(&admission->site->waiting_links, &admission->link);
    else if (known_bytes > 0 && !admission_waits(admission) && admission->counted_bytes > 0)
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
