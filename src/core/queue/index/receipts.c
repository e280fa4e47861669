/* SPDX-License-Identifier: Apache-2.0 */
/* Each sender has a ring of runs, in which both the numbers and the sequences rise. */
#include "core/queue/index/receipts.h"

#include "base/mem.h"
#include "base/ring.h"

struct receipt_run {
    uint64_t number;
    uint64_t first; /* sequence */
    uint64_t count;
};

struct sender_receipts {
    struct sender_id id;
    uint64_t floor;
    struct ring runs; /* of struct receipt_run */
};

static struct receipt_run *run_at(const struct sender_receipts *sender, uint32_t i)
{
    return RING_AT(&sender->runs, struct receipt_run, i);
}

/* NULL: it has none. */
static struct receipt_run *last_run(const struct sender_receipts *sender)
{
    return sender->runs.count > 0 ? run_at(sender, sender->runs.count - 1) : NULL;
}

static struct sender_receipts *find_source(const struct receipts *receipts, uint64_t source)
{
    for (uint32_t i = 0; i < receipts->count; i++)
        if (receipts->senders[i].id.source == source)
            return &receipts->senders[i];
    return NULL;
}

/* Do these receipts record how far a `restore --queue` has come? Each run of that command has a token other than 0. A purge
 * replaces its receipts by one with the token 0, so that the restore begins anew. */
static bool is_of_restore(const struct sender_receipts *sender)
{
    return sender_restores(sender->id) && sender->id.token != 0;
}

/* ---- changes ---- */

static struct sender_receipts *find_or_add(struct receipts *receipts, struct sender_id id)
{
    struct sender_receipts *sender = find_source(receipts, id.source);

    if (LIKELY(sender && sender->id.token == id.token))
        return sender;
    if (sender) {
        mem_free(sender->runs.items);
    } else {
        receipts->senders =
            mem_resize(receipts->senders, (receipts->count + 1) * sizeof *receipts->senders);
        sender = &receipts->senders[receipts->count++];
    }
    *sender = (struct sender_receipts){.id = id};
    return sender;
}

static void drop_below_floor(struct sender_receipts *sender)
{
    while (sender->runs.count > 0 && run_at(sender, 0)->number < sender->floor) {
        struct receipt_run *run = run_at(sender, 0);
        uint64_t passed = MIN(sender->floor - run->number, run->count);
        *run = (struct receipt_run){run->number + passed, run->first + passed, run->count - passed};
        if (run->count == 0)
            ring_pop(&sender->runs);
    }
}

/* Returns the last run that stays, or NULL. */
static struct receipt_run *forget_numbers_from(struct sender_receipts *sender, uint64_t number)
{
    struct receipt_run *last;

    while ((last = last_run(sender)) && last->number >= number)
        sender->runs.count--;
    if (last)
        last->count = MIN(last->count, number - last->number);
    return last;
}

void receipts_add(struct receipts *receipts, const struct receipt *receipt)
{
    struct sender_receipts *sender = find_or_add(receipts, receipt->sender);
    const struct receipt_run run = {receipt->number, receipt->first, receipt->end - receipt->first};
    struct receipt_run *last = last_run(sender);

    /* A leader that has lost a transient message in a restart takes its number again. The lower numbers stay taken. */
    if (last && UNLIKELY(run.number < last->number + last->count) && run.number >= sender->floor &&
        !sender_restores(sender->id))
        last = forget_numbers_from(sender, run.number);
    /* Else only a damaged log goes back, or a restore that begins anew. Searches need the order, so the older runs give way. */
    if (last && UNLIKELY(run.number < last->number + last->count ||
                         run.first < last->first + last->count)) {
        sender->runs.count = 0;
        sender->floor = 0;
        last = NULL;
    }
    if (last && run.number == last->number + last->count && run.first == last->first + last->count)
        last->count += run.count;
    else
        *RING_PUSH(&sender->runs, struct receipt_run) = run;
    sender->floor = MAX(sender->floor, receipt->floor);
    drop_below_floor(sender);
}

void receipts_cut(struct receipts *receipts, uint64_t sequence)
{
    for (uint32_t i = 0; i < receipts->count; i++) {
        struct sender_receipts *sender = &receipts->senders[i];
        struct receipt_run *last;
        while ((last = last_run(sender)) && last->first >= sequence)
            sender->runs.count--;
        if (last)
            last->count = MIN(last->count, sequence - last->first);
    }
}

void receipts_keep_nodes(struct receipts *receipts, bool (*has_node)(void *context, uint32_t node),
                         void *context)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < receipts->count; i++) {
        const struct sender_receipts sender = receipts->senders[i];
        if (sender_restores(sender.id) ||
            has_node(context, (uint32_t)(sender.id.source >> SOURCE_NODE_SHIFT)))
            receipts->senders[kept++] = sender;
        else
            mem_free(sender.runs.items);
    }
    receipts->count = kept;
}

/* A stored receipt cannot be empty, so this one has a number below its floor. */
bool receipts_end_a_restore(struct receipts *receipts, struct receipt *out)
{
    for (uint32_t i = 0; i < receipts->count; i++) {
        const struct sender_receipts *sender = &receipts->senders[i];
        if (!is_of_restore(sender) || sender->runs.count == 0)
            continue;
        *out = (struct receipt){.sender = {sender->id.source, 0}, .floor = 1, .end = 1};
        receipts_add(receipts, out);
        return true;
    }
    return false;
}

void receipts_clear(struct receipts *receipts)
{
    for (uint32_t i = 0; i < receipts->count; i++)
        mem_free(receipts->senders[i].runs.items);
    mem_free(receipts->senders);
    *receipts = (struct receipts){0};
}

/* ---- questions ---- */

/* The first run that ends after `value`, which is a number or else a sequence. NULL: there is none. */
static const struct receipt_run *first_run_after(const struct sender_receipts *sender,
                                                 uint64_t value, bool is_number)
{
    uint32_t low = 0;
    uint32_t high = sender->runs.count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        const struct receipt_run *run = run_at(sender, middle);
        if ((is_number ? run->number : run->first) + run->count <= value)
            low = middle + 1;
        else
            high = middle;
    }
    return low < sender->runs.count ? run_at(sender, low) : NULL;
}

enum number_state receipts_look_up(const struct receipts *receipts, struct sender_id sender,
                                   uint64_t number)
{
    const struct sender_receipts *known = find_source(receipts, sender.source);
    const struct receipt_run *run =
        known && known->id.token == sender.token ? first_run_after(known, number, true) : NULL;

    if (!run)
        return NUMBER_NEW;
    return run->number <= number || sender_restores(sender) ? NUMBER_TAKEN : NUMBER_REFUSED;
}

uint64_t receipts_end_of_restores(const struct receipts *receipts)
{
    uint64_t end = 0;

    for (uint32_t i = 0; i < receipts->count; i++) {
        const struct receipt_run *last = last_run(&receipts->senders[i]);
        if (last && is_of_restore(&receipts->senders[i]))
            end = MAX(end, last->first + last->count);
    }
    return end;
}

bool receipts_next(const struct receipts *receipts, uint64_t sequence, struct receipt *out)
{
    bool is_found = false;

    for (uint32_t i = 0; i < receipts->count; i++) {
        const struct sender_receipts *sender = &receipts->senders[i];
        const struct receipt_run *run = first_run_after(sender, sequence, false);
        if (!run || (is_found && run->first >= out->first))
            continue;
        *out = (struct receipt){sender->id, sender->floor, run->number, run->first,
                                run->first + run->count};
        is_found = true;
    }
    if (is_found)
        *out = receipt_part(out, sequence, UINT64_MAX);
    return is_found;
}

/* ---- one receipt ---- */

struct receipt receipt_part(const struct receipt *receipt, uint64_t first, uint64_t end)
{
    struct receipt part = *receipt;

    part.first = MAX(first, receipt->first);
    part.end = MIN(end, receipt->end);
    part.number += part.first - receipt->first;
    return part;
}
