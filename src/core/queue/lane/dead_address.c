/* SPDX-License-Identifier: Apache-2.0 */
/* Dead messages are handed over in order, so a count says where a former address ends. */
#include "core/queue/lane/dead_address.h"

#include "base/mem.h"
#include "core/queue/lane/dead.h"
#include "core/queue/model/extension.h"

struct former_address {
    struct dead_address address; /* heap */
    uint64_t last;               /* dead_queue.handed_over with its last message */
};

/* Owner: the queue. Freed by: queue_free, or a change of its settings when none is left. */
struct former_addresses {
    struct queue_extension extension;
    struct ring ring; /* of struct former_address, oldest first */
};

static struct dead_address address_in(const struct queue_effective *effective)
{
    return (struct dead_address){effective->dead_letter_exchange, effective->dead_letter_key};
}

static bool is_same_name(struct str a, struct str b)
{
    return a.data && b.data ? str_equals(a, b) : a.data == b.data;
}

bool dead_address_equals(struct dead_address a, struct dead_address b)
{
    return is_same_name(a.exchange, b.exchange) && is_same_name(a.key, b.key);
}

static struct former_address *former_at(const struct former_addresses *formers, uint32_t i)
{
    return RING_AT(&formers->ring, struct former_address, i);
}

static void drop_oldest(struct former_addresses *formers)
{
    str_free(former_at(formers, 0)->address.exchange);
    str_free(former_at(formers, 0)->address.key);
    ring_pop(&formers->ring);
}

static void formers_free(struct queue *queue);

static struct former_addresses *formers_of(const struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, formers_free);

    return extension ? CONTAINER_OF(extension, struct former_addresses, extension) : NULL;
}

static void formers_free(struct queue *queue)
{
    struct former_addresses *formers = formers_of(queue);

    queue_remove_extension(queue, &formers->extension);
    while (formers->ring.count > 0)
        drop_oldest(formers);
    mem_free(formers->ring.items);
    mem_free(formers);
}

struct dead_address dead_address_of(const struct queue *queue)
{
    const struct former_addresses *formers = formers_of(queue);
    const struct dead_address present = address_in(&queue->settings.effective);

    if (LIKELY(!formers))
        return present;
    for (uint32_t i = 0; i < formers->ring.count; i++)
        if (queue->dead->handed_over <= former_at(formers, i)->last)
            return former_at(formers, i)->address;
    return present.exchange.data ? present : former_at(formers, formers->ring.count - 1)->address;
}

static void add_former(struct queue *queue, struct dead_address address, uint64_t last)
{
    struct former_addresses *formers = formers_of(queue);

    if (!formers) {
        formers = mem_alloc_zero(sizeof *formers);
        queue_add_extension(queue, &formers->extension, formers_free);
    } else if (former_at(formers, formers->ring.count - 1)->last >= last) {
        return; /* No message has died under this address. */
    }
    address.exchange = str_dup(address.exchange);
    if (address.key.data)
        address.key = str_dup(address.key);
    *RING_PUSH(&formers->ring, struct former_address) = (struct former_address){address, last};
}

/* Forgets the addresses whose messages are all handed over, or every address if `takes_all`. */
static void forget_formers(struct queue *queue, bool takes_all)
{
    struct former_addresses *formers = formers_of(queue);

    if (!formers)
        return;
    while (formers->ring.count > 0 &&
           (takes_all || former_at(formers, 0)->last <= queue->dead->handed_over))
        drop_oldest(formers);
    if (formers->ring.count == 0)
        formers_free(queue);
}

void dead_address_follow(struct queue *queue, const struct queue_effective *old)
{
    const struct dead_address before = address_in(old);
    const struct dead_address present = address_in(&queue->settings.effective);
    const struct dead_queue *dead = queue->dead;
    bool is_corrected;

    if (!dead || dead_address_equals(before, present))
        return;
    is_corrected = present.exchange.data && dead->is_put_off;
    forget_formers(queue, is_corrected);
    if (before.exchange.data && !is_corrected && queue_count(queue).dead > 0)
        add_former(queue, before, dead->handed_over + dead->waiting - dead->retries.count);
}
