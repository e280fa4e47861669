/* SPDX-License-Identifier: Apache-2.0 */
/* Routing by a snapshot is slow, so only samples become vouchers. A missing voucher risks only a duplicate. */
#include "links/run/vouchers.h"

#include "base/array.h"
#include "base/mem.h"
#include "broker/control/draft.h"

#define SAMPLES_MAX 256U

struct sampled_message {
    uint64_t tag;
    uint64_t transfer; /* its number in the mover */
    uint64_t sent_ms;
    uint64_t answered_ms; /* It had its answer by then; 0: not yet. */
    bool is_nacked;
    struct message_draft draft; /* without the body */
    char *bytes;                /* heap; those of the draft */
};

struct voucher {
    struct str queue; /* heap */
    uint64_t first_tag;
    uint64_t last_tag;
};

static struct sampled_message *sample_at(const struct vouchers *self, uint32_t index)
{
    return RING_AT(&self->samples, struct sampled_message, index);
}

static void drop_oldest_sample(struct vouchers *self)
{
    mem_free(sample_at(self, 0)->bytes);
    ring_pop(&self->samples);
}

static struct voucher *find(const struct vouchers *self, struct str queue)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (str_equals(self->all[i].queue, queue))
            return &self->all[i];
    return NULL;
}

static void add_voucher(struct vouchers *self, struct str queue, uint64_t tag)
{
    struct voucher *known = find(self, queue);

    if (known) {
        known->last_tag = tag;
        return;
    }
    ARRAY_RESERVE(self->all, self->capacity, self->count + 1, 8);
    self->all[self->count++] = (struct voucher){str_dup(queue), tag, tag};
}

static bool surely_has(const struct topology_targets *queues, struct str name)
{
    const struct topology_target *queue = topology_targets_find(queues, name);

    return queue && queue->is_certain;
}

/* A confirm counts for the queues that were bound both before the publish and after the confirm. */
static void credit_queues(struct vouchers *self, const struct forwarding *forwarding,
                          const struct sampled_message *sample)
{
    struct topology_targets before;
    struct topology_targets after;
    unsigned age = 0;

    while (forwarding_snapshot(forwarding, age)->ended_ms > sample->sent_ms)
        if (++age == FORWARDING_SNAPSHOTS)
            return;
    before = forwarding_find_queues(forwarding, forwarding_snapshot(forwarding, age),
                                    &sample->draft, false);
    after = forwarding_find_queues(forwarding, &forwarding->remote, &sample->draft, false);
    for (uint32_t i = 0; i < after.count; i++) {
        const struct topology_object *queue =
            topology_find(&forwarding->remote.queues, after.all[i].name);
        if (queue && !queue->is_classic && after.all[i].is_certain &&
            surely_has(&before, queue->name))
            add_voucher(self, queue->name, sample->tag);
    }
    mem_free(before.all);
    mem_free(after.all);
}

static void forget_deleted_queues(struct vouchers *self, const struct topology *remote)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < self->count; i++) {
        if (topology_find(&remote->queues, self->all[i].queue))
            self->all[kept++] = self->all[i];
        else
            str_free(self->all[i].queue);
    }
    self->count = kept;
}

void vouchers_update(struct vouchers *self, const struct forwarding *forwarding,
                     const struct mover *mover)
{
    if (self->snapshot_ms == forwarding->remote.began_ms)
        return;
    self->snapshot_ms = forwarding->remote.began_ms;
    self->sampled = 0;
    forget_deleted_queues(self, &forwarding->remote);
    for (uint32_t i = 0; i < self->samples.count; i++) {
        struct sampled_message *sample = sample_at(self, i);
        if (sample->answered_ms == 0 && sample->transfer < mover->finished)
            sample->answered_ms = bridge_broker(&forwarding->bridge)->shard->now_ms;
    }
    for (; self->samples.count > 0; drop_oldest_sample(self)) {
        const struct sampled_message *oldest = sample_at(self, 0);
        if (oldest->answered_ms == 0 || oldest->answered_ms > self->snapshot_ms)
            return;
        if (!oldest->is_nacked)
            credit_queues(self, forwarding, oldest);
    }
}

void vouchers_note_message(struct vouchers *self, const struct forwarding *forwarding,
                           const struct mover *mover, const struct message_draft *message,
                           uint64_t tag)
{
    uint64_t bit = 1ULL << (str_hash(message->routing_key, str_hash(message->exchange, 0)) % 64);
    struct sampled_message sample = {.tag = tag,
                                     .transfer = mover->finished + mover->transfers.count,
                                     .sent_ms = bridge_broker(&forwarding->bridge)->shard->now_ms,
                                     .draft = *message};
    char *at;

    if ((self->sampled & bit) != 0 || self->samples.count == SAMPLES_MAX)
        return;
    self->sampled |= bit;
    sample.draft.body = STR("");
    at = sample.bytes = mem_alloc(draft_bytes(&sample.draft));
    sample.draft = draft_place(&sample.draft, &at);
    *RING_PUSH(&self->samples, struct sampled_message) = sample;
}

void vouchers_note_nack(struct vouchers *self, uint64_t tag)
{
    self->sampled = 0;
    for (uint32_t i = 0; i < self->samples.count; i++)
        sample_at(self, i)->is_nacked |= sample_at(self, i)->tag == tag;
}

enum testimony vouchers_ask(const struct vouchers *self, struct str queue, uint64_t tag)
{
    const struct voucher *voucher = find(self, queue);

    if (voucher && voucher->first_tag < tag)
        return voucher->last_tag > tag ? TESTIMONY_UNBROKEN : TESTIMONY_PENDING;
    return self->samples.count > 0 && sample_at(self, 0)->tag < tag ? TESTIMONY_PENDING
                                                                    : TESTIMONY_NONE;
}

void vouchers_clear(struct vouchers *self)
{
    while (self->samples.count > 0)
        drop_oldest_sample(self);
    for (uint32_t i = 0; i < self->count; i++)
        str_free(self->all[i].queue);
    mem_free(self->samples.items);
    mem_free(self->all);
    *self = (struct vouchers){0};
}
