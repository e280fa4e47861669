/* SPDX-License-Identifier: Apache-2.0 */
/* etcd as the nodes see it: one order of entries, which arrive late, or not while it is out of reach. */
#include "simulator.h"

#include "base/mem.h"

static void free_entries(struct ring *entries)
{
    for (uint32_t i = 0; i < entries->count; i++)
        mem_free((char *)RING_AT(entries, struct agreed_entry, i)->bytes.data);
    mem_free(entries->items);
}

void store_save(struct store *store, uint64_t place, struct str state)
{
    mem_free((char *)store->state.data);
    store->state = state;
    store->state_place = place;
}

void store_init(struct store *store, struct str state)
{
    *RING_PUSH(&store->entries, struct agreed_entry) = (struct agreed_entry){.place = 1};
    store_save(store, 1, state);
}

void store_fini(struct store *store)
{
    free_entries(&store->entries);
    mem_free((char *)store->state.data);
}

static uint64_t seat_add(struct agreement *agreement, struct str bytes)
{
    struct seat *seat = CONTAINER_OF(agreement, struct seat, agreement);

    *RING_PUSH(&seat->unsent, struct agreed_entry) = (struct agreed_entry){
        .author = seat->author, .number = ++seat->numbers, .bytes = str_dup(bytes)};
    return seat->numbers;
}

static void seat_withdraw(struct agreement *agreement, uint64_t number)
{
    struct ring *unsent = &CONTAINER_OF(agreement, struct seat, agreement)->unsent;

    for (uint32_t i = 0; i < unsent->count; i++)
        if (RING_AT(unsent, struct agreed_entry, i)->number == number)
            RING_AT(unsent, struct agreed_entry, i)->bytes.len = 0;
}

static void seat_save(struct agreement *agreement, uint64_t place, struct str state)
{
    store_save(CONTAINER_OF(agreement, struct seat, agreement)->store, place, str_dup(state));
}

static void seat_close(struct agreement *agreement)
{
    struct seat *seat = CONTAINER_OF(agreement, struct seat, agreement);

    free_entries(&seat->unsent);
    mem_free(seat);
}

struct seat *seat_open(struct store *store, uint64_t author, const struct agreement_events *events)
{
    static const struct agreement_ops ops = {
        .add = seat_add, .save = seat_save, .close = seat_close, .withdraw = seat_withdraw};
    struct seat *seat = mem_alloc(sizeof *seat);

    *seat = (struct seat){.agreement.ops = &ops,
                          .events = *events,
                          .store = store,
                          .author = author,
                          .place = store->state_place,
                          .has_contact = true};
    events->restored(events->context, store->state_place, store->state);
    return seat;
}

void seat_set_contact(struct seat *seat, bool has_contact)
{
    if (has_contact != seat->has_contact)
        seat->events.contact(seat->events.context, has_contact);
    seat->has_contact = has_contact;
}

void seat_carry(struct seat *seat, uint64_t sends, uint64_t receives)
{
    struct ring *entries = &seat->store->entries;

    if (!seat->has_contact)
        return;
    for (; sends > 0 && seat->unsent.count > 0; sends--) {
        struct agreed_entry entry = *RING_AT(&seat->unsent, struct agreed_entry, 0);
        ring_pop(&seat->unsent);
        entry.place = entries->count + 1;
        *RING_PUSH(entries, struct agreed_entry) = entry;
    }
    for (; receives > 0 && seat->place < entries->count; receives--, seat->place++)
        seat->events.agreed(seat->events.context,
                            RING_AT(entries, struct agreed_entry, (uint32_t)seat->place));
}
