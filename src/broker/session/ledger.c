/* SPDX-License-Identifier: Apache-2.0 */
/* Unacknowledged deliveries as bits, 64 tags to a block; blocks in a ring. */
#include "broker/session/ledger.h"

#include "base/bug.h"
#include "base/mem.h"

#define CAPACITY_MIN 4U
/* An empty ledger gives a ring back that had more blocks than this: 65,536 deliveries. */
#define CAPACITY_KEPT 1024U

/* ---- the ring ---- */

static struct ledger_block *block_at(const struct ledger *ledger, uint32_t i)
{
    return &ledger->blocks[(ledger->first + i) & (ledger->capacity - 1)];
}

static bool is_needed(const struct ledger *ledger, const struct ledger_block *block)
{
    return block->open != 0 || ledger->remembers;
}

/* Move the blocks that are needed to a ring of twice their number. */
static COLD void rebuild(struct ledger *ledger)
{
    struct ledger old = *ledger;
    uint32_t needed = 0;

    old.first -= old.left;
    old.count += old.left;
    for (uint32_t i = 0; i < old.count; i++)
        needed += is_needed(&old, block_at(&old, i));
    ledger->capacity = CAPACITY_MIN;
    while (ledger->capacity < 2 * needed)
        ledger->capacity *= 2;
    ledger->blocks = mem_alloc(ledger->capacity * sizeof *ledger->blocks);
    ledger->first = ledger->left;
    ledger->count = needed - ledger->left;
    needed = 0;
    for (uint32_t i = 0; i < old.count; i++) {
        struct ledger_block *block = block_at(&old, i);
        if (is_needed(&old, block))
            ledger->blocks[needed++] = *block;
        else
            mem_free(block->mix);
    }
    mem_free(old.blocks);
}

/* The block has no open tag. */
static void free_mix(const struct ledger *ledger, struct ledger_block *block)
{
    if (ledger->remembers)
        return;
    mem_free(block->mix);
    block->mix = NULL;
}

static void drop_first(struct ledger *ledger)
{
    free_mix(ledger, block_at(ledger, 0));
    ledger->left += ledger->remembers;
    ledger->first++;
    ledger->count--;
}

/* The first block has an open tag, or is the only one: the next delivery may be in it. */
static void drop_settled(struct ledger *ledger)
{
    while (ledger->count > 1 && block_at(ledger, 0)->open == 0)
        drop_first(ledger);
    if (UNLIKELY(ledger->capacity > CAPACITY_KEPT && ledger->total == 0 && !ledger->remembers))
        rebuild(ledger);
}

static struct ledger_block *push_block(struct ledger *ledger, uint64_t number,
                                       const struct ledger_source *source)
{
    struct ledger_block *block;

    if (ledger->count > 0 && block_at(ledger, 0)->open == 0)
        drop_first(ledger);
    if (UNLIKELY(ledger->left + ledger->count == ledger->capacity))
        rebuild(ledger);
    block = block_at(ledger, ledger->count++);
    *block = (struct ledger_block){.number = number, .source = *source};
    return block;
}

/* The block of this number, or NULL. */
static struct ledger_block *find_block(const struct ledger *ledger, uint64_t number)
{
    uint32_t low = 0;
    uint32_t high = ledger->count;
    uint64_t distance;

    if (high == 0 || number < block_at(ledger, 0)->number)
        return NULL;
    /* Numbers rise by one or more, most of the time by one. */
    distance = number - block_at(ledger, 0)->number;
    high = (uint32_t)MIN(distance + 1, (uint64_t)high);
    if (LIKELY(block_at(ledger, high - 1)->number == number))
        return block_at(ledger, high - 1);
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        struct ledger_block *block = block_at(ledger, middle);
        if (block->number == number)
            return block;
        if (block->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

/* ---- adding ---- */

static bool is_same_consumer(const struct ledger_source *a, const struct ledger_source *b)
{
    return a->consumer.slot == b->consumer.slot &&
           a->consumer.generation == b->consumer.generation && queue_ref_equals(a->queue, b->queue);
}

static struct ledger_mix *resize_mix(struct ledger_mix *mix, uint32_t capacity)
{
    mix = mem_resize(mix, sizeof *mix + capacity * sizeof mix->sources[0]);
    mix->source_capacity = capacity;
    return mix;
}

static struct ledger_mix *mix_of(const struct ledger_source *source)
{
    struct ledger_mix *mix = resize_mix(NULL, 2);

    for (uint8_t i = 0; i < LEDGER_BLOCK_TAGS; i++) {
        mix->distance[i] = i;
        mix->source[i] = 0;
    }
    mix->sources[0] = *source;
    mix->source_count = 1;
    return mix;
}

/* The source of a delivery in the mix; its position is not farther than a distance can tell. */
static uint32_t find_source(struct ledger_mix **mix, const struct ledger_source *delivery)
{
    uint32_t i = (*mix)->source_count;

    while (i-- > 0) {
        const struct ledger_source *source = &(*mix)->sources[i];
        if (is_same_consumer(source, delivery) &&
            delivery->position - source->position <= UINT32_MAX)
            return i;
    }
    if ((*mix)->source_count == (*mix)->source_capacity)
        *mix = resize_mix(*mix, 2 * (*mix)->source_capacity);
    (*mix)->sources[(*mix)->source_count] = *delivery;
    return (*mix)->source_count++;
}

/* The delivery does not continue the block. */
static void mix_in(const struct ledger *ledger, struct ledger_block *block, uint32_t i,
                   const struct ledger_source *delivery)
{
    uint32_t source;

    if (block->open == 0 && !ledger->remembers) {
        free_mix(ledger, block);
        block->source = *delivery;
        block->source.position -= i;
        return;
    }
    if (!block->mix)
        block->mix = mix_of(&block->source);
    source = find_source(&block->mix, delivery);
    block->mix->source[i] = (uint8_t)source;
    block->mix->distance[i] = (uint32_t)(delivery->position - block->mix->sources[source].position);
}

HOT void ledger_add(struct ledger *ledger, uint64_t tag, struct queue_ref queue,
                    struct consumer_ref consumer, uint64_t position)
{
    struct ledger_source delivery = {queue, consumer, position};
    uint32_t i = tag % LEDGER_BLOCK_TAGS;
    struct ledger_block *block = ledger->count > 0 ? block_at(ledger, ledger->count - 1) : NULL;

    if (UNLIKELY(!block || block->number != tag / LEDGER_BLOCK_TAGS)) {
        delivery.position -= i;
        block = push_block(ledger, tag / LEDGER_BLOCK_TAGS, &delivery);
    } else if (UNLIKELY(block->mix || block->source.position + i != position ||
                        !is_same_consumer(&block->source, &delivery))) {
        mix_in(ledger, block, i, &delivery);
    }
    block->open |= 1ULL << i;
    ledger->total++;
}

void ledger_redirect(struct ledger *ledger, uint64_t tag, const struct ledger_source *delivery)
{
    struct ledger_block *block = find_block(ledger, tag / LEDGER_BLOCK_TAGS);

    BUG_ON(!block, "tag %llu is not open", (unsigned long long)tag);
    mix_in(ledger, block, tag % LEDGER_BLOCK_TAGS, delivery);
}

/* ---- taking out ---- */

bool ledger_has(const struct ledger *ledger, uint64_t tag)
{
    const struct ledger_block *block = find_block(ledger, tag / LEDGER_BLOCK_TAGS);
    return block && (block->open >> tag % LEDGER_BLOCK_TAGS & 1);
}

static struct ledger_run delivery_at(const struct ledger_block *block, uint32_t i)
{
    const struct ledger_source *source = &block->source;
    uint32_t distance = i;

    if (UNLIKELY(block->mix)) {
        source = &block->mix->sources[block->mix->source[i]];
        distance = block->mix->distance[i];
    }
    return (struct ledger_run){
        .tag = block->number * LEDGER_BLOCK_TAGS + i,
        .position = source->position + distance,
        .queue = source->queue,
        .consumer = source->consumer,
        .count = 1,
    };
}

bool ledger_next(const struct ledger *ledger, struct ledger_run *delivery)
{
    const struct ledger_block *block = find_block(ledger, delivery->tag / LEDGER_BLOCK_TAGS);
    uint32_t i;
    uint64_t open;

    BUG_ON(!block, "tag %llu is not open", (unsigned long long)delivery->tag);
    i = ((uint32_t)(block - ledger->blocks) - ledger->first) & (ledger->capacity - 1);
    for (open = block->open & (~1ULL << delivery->tag % LEDGER_BLOCK_TAGS); open == 0;
         open = block->open) {
        if (++i == ledger->count)
            return false;
        block = block_at(ledger, i);
    }
    *delivery = delivery_at(block, (uint32_t)__builtin_ctzll(open));
    return true;
}

bool ledger_find(const struct ledger *ledger, uint64_t tag, struct ledger_run *out)
{
    if (!ledger_has(ledger, tag))
        return false;
    *out = delivery_at(find_block(ledger, tag / LEDGER_BLOCK_TAGS), tag % LEDGER_BLOCK_TAGS);
    return true;
}

struct ledger_run ledger_lowest(const struct ledger *ledger)
{
    uint32_t i = 0;

    while (block_at(ledger, i)->open == 0)
        i++;
    return delivery_at(block_at(ledger, i), (uint32_t)__builtin_ctzll(block_at(ledger, i)->open));
}

static uint64_t take_one(struct ledger *ledger, uint64_t tag, ledger_fn fn, void *context)
{
    struct ledger_block *block = find_block(ledger, tag / LEDGER_BLOCK_TAGS);
    uint64_t bit = 1ULL << tag % LEDGER_BLOCK_TAGS;
    struct ledger_run run;

    if (!block || !(block->open & bit))
        return 0;
    run = delivery_at(block, tag % LEDGER_BLOCK_TAGS);
    block->open &= ~bit;
    ledger->total--;
    if (UNLIKELY(block->open == 0)) {
        free_mix(ledger, block);
        drop_settled(ledger);
    }
    fn(&run, context);
    return 1;
}

/* Bits [first, end), which are not none. */
static uint64_t bits_between(uint32_t first, uint32_t end)
{
    return UINT64_MAX >> (LEDGER_BLOCK_TAGS - (end - first)) << first;
}

/* Make `run` longer by the deliveries of the block that continue it. Returns which of `open` are left. */
static uint64_t extend(struct ledger_run *run, const struct ledger_block *block, uint64_t open)
{
    while (open != 0) {
        uint32_t i = (uint32_t)__builtin_ctzll(open);
        uint32_t end = i + 1;
        struct ledger_run next = delivery_at(block, i);
        if (next.tag != run->tag + run->count || next.position != run->position + run->count ||
            next.consumer.slot != run->consumer.slot ||
            next.consumer.generation != run->consumer.generation ||
            !queue_ref_equals(next.queue, run->queue) || run->count > UINT32_MAX / 2)
            break;
        if (!block->mix)
            end =
                ~(open >> i) == 0 ? LEDGER_BLOCK_TAGS : i + (uint32_t)__builtin_ctzll(~(open >> i));
        run->count += end - i;
        open &= ~bits_between(i, end);
    }
    return open;
}

/* Take the deliveries `open` out of the block, and call `fn` with those runs that have ended. */
static void take_bits(struct ledger *ledger, struct ledger_block *block, uint64_t open,
                      struct ledger_run *run, ledger_fn fn, void *context)
{
    block->open &= ~open;
    ledger->total -= (uint64_t)__builtin_popcountll(open);
    while ((open = extend(run, block, open)) != 0) {
        if (run->count > 0)
            fn(run, context);
        *run = delivery_at(block, (uint32_t)__builtin_ctzll(open));
        open &= open - 1;
    }
}

static uint64_t take_up_to(struct ledger *ledger, uint64_t tag, ledger_fn fn, void *context)
{
    uint64_t before = ledger->total;
    struct ledger_run run = {0};

    while (ledger->count > 0) {
        struct ledger_block *block = block_at(ledger, 0);
        uint64_t open = block->open;
        if (block->number == tag / LEDGER_BLOCK_TAGS)
            open &= bits_between(0, tag % LEDGER_BLOCK_TAGS + 1);
        if (block->number > tag / LEDGER_BLOCK_TAGS)
            break;
        take_bits(ledger, block, open, &run, fn, context);
        if (block->open != 0 || ledger->count == 1)
            break;
        drop_first(ledger);
    }
    drop_settled(ledger);
    if (run.count > 0)
        fn(&run, context);
    return before - ledger->total;
}

uint64_t ledger_take(struct ledger *ledger, uint64_t tag, bool multiple, ledger_fn fn,
                     void *context)
{
    if (!multiple)
        return take_one(ledger, tag, fn, context);
    if (tag != 0 && !ledger_has(ledger, tag))
        return 0;
    return take_up_to(ledger, tag == 0 ? UINT64_MAX : tag, fn, context);
}

void ledger_take_range(struct ledger *ledger, uint64_t tag, uint32_t count, ledger_fn fn,
                       void *context)
{
    struct ledger_run run = {0};
    uint64_t end = tag + count;

    /* Blocks that are not there are passed in one step each: nobody asks for more than he got. */
    while (tag < end && ledger->total > 0) {
        struct ledger_block *block = find_block(ledger, tag / LEDGER_BLOCK_TAGS);
        uint32_t i = tag % LEDGER_BLOCK_TAGS;
        uint32_t stop = (uint32_t)MIN(end - tag + i, (uint64_t)LEDGER_BLOCK_TAGS);
        if (block)
            take_bits(ledger, block, block->open & bits_between(i, stop), &run, fn, context);
        if (block && block->open == 0)
            free_mix(ledger, block);
        tag += stop - i;
    }
    drop_settled(ledger);
    if (run.count > 0)
        fn(&run, context);
}

/* ---- putting back ---- */

void ledger_remember(struct ledger *ledger)
{
    ledger->remembers = true;
}

void ledger_restore(struct ledger *ledger, const struct ledger_run *run)
{
    ledger->first -= ledger->left;
    ledger->count += ledger->left;
    ledger->left = 0;
    for (uint64_t tag = run->tag; tag < run->tag + run->count;) {
        struct ledger_block *block = find_block(ledger, tag / LEDGER_BLOCK_TAGS);
        uint32_t i = tag % LEDGER_BLOCK_TAGS;
        uint32_t end = (uint32_t)MIN(run->tag + run->count - tag + i, (uint64_t)LEDGER_BLOCK_TAGS);
        BUG_ON(!block, "delivery %llu was not remembered", (unsigned long long)tag);
        block->open |= bits_between(i, end);
        tag += end - i;
    }
    ledger->total += run->count;
}

void ledger_forget(struct ledger *ledger)
{
    for (; ledger->left > 0; ledger->left--)
        mem_free(block_at(ledger, 0U - ledger->left)->mix);
    ledger->remembers = false;
    drop_settled(ledger);
}

void ledger_visit_remembered(const struct ledger *ledger,
                             void (*fn)(const struct ledger_source *source, void *context),
                             void *context)
{
    for (uint32_t i = 0; ledger->remembers && i < ledger->left + ledger->count; i++) {
        const struct ledger_block *block = block_at(ledger, i - ledger->left);

        if (!block->mix)
            fn(&block->source, context);
        for (uint32_t k = 0; block->mix && k < block->mix->source_count; k++)
            fn(&block->mix->sources[k], context);
    }
}

void ledger_fini(struct ledger *ledger)
{
    BUG_ON(ledger->total > 0, "ledger freed with %llu deliveries",
           (unsigned long long)ledger->total);
    ledger_forget(ledger);
    for (uint32_t i = 0; i < ledger->count; i++)
        mem_free(block_at(ledger, i)->mix);
    mem_free(ledger->blocks);
    *ledger = (struct ledger){0};
}
