/* SPDX-License-Identifier: Apache-2.0 */
/* A hash table of sums. Only what a sample finds changed is looked up, never what a message does. */
#include "broker/stats/tally.h"

#include "base/mem.h"
#include "broker/state/broker_shard.h"
#include "broker/stats/sampler.h"

#define CLEANED_AT_ONCE 8U
#define WALKS_PER_MINUTE (60000U / TICK_MS)
#define EXCHANGE_COUNTERS (COUNTER_PUBLISH_OUT + 1U)
/* Another service may know any number of users, and never says when one is gone. A shard keeps only the most recent ones. */
#define EXTERNAL_USERS_MAX 1024U

void tally_table_init(struct tally_table *table)
{
    *table = (struct tally_table){0};
    list_init(&table->changed);
    list_init(&table->external_users);
}

static void tally_free(struct tally *tally)
{
    history_free(tally->history);
    list_remove(&tally->changed);
    mem_free((void *)(uintptr_t)tally->key.name.data);
    mem_free(tally);
}

void tally_table_fini(struct tally_table *table)
{
    for (uint32_t i = 0; i < table->by_slot.capacity; i++) {
        struct tally *tally = slot_table_get(&table->by_slot, i);
        if (tally)
            tally_free(tally);
    }
    slot_table_fini(&table->by_slot);
    hash_table_fini(&table->by_key);
}

/* ---- the table ---- */

static uint32_t width_of(enum tally_kind kind)
{
    if (kind == TALLY_OF_USER)
        return 0;
    return kind == TALLY_OF_EXCHANGE ? EXCHANGE_COUNTERS : COUNTER_COUNT;
}

static struct tally *tally_new(struct tally_table *table, const struct tally_key *key,
                               uint64_t hash)
{
    uint32_t width = width_of(key->kind);
    struct tally *tally = mem_alloc_zero(sizeof *tally + width * sizeof tally->values[0]);

    tally->slot = slot_table_add(&table->by_slot, tally);
    tally->key = *key;
    tally->key.name = str_dup(key->name);
    tally->width = width;
    list_init(&tally->changed);
    list_init(&tally->external);
    hash_table_add(&table->by_key, &tally->link, hash);
    return tally;
}

static void drop(struct tally_table *table, uint32_t slot)
{
    struct tally *tally = slot_table_get(&table->by_slot, slot);

    hash_table_remove(&table->by_key, &tally->link);
    slot_table_remove(&table->by_slot, slot);
    tally_free(tally);
}

static bool exchange_lives(const struct tally_key *key)
{
    const struct vhost_view *view = catalog_view(key->vhost);
    const struct exchange *exchange = view->deleted ? NULL : view_find_exchange(view, key->name);

    return exchange && exchange->incarnation == key->incarnation;
}

/* Clients can use and delete exchanges faster than the sampler's walk forgets them, and that walk rests during an alarm.
 * So each new exchange pays for a look at a few slots, which keeps the table in proportion to the live ones. */
static void drop_deleted_exchanges(struct tally_table *table)
{
    for (uint32_t i = 0; i < MIN(CLEANED_AT_ONCE, table->by_slot.capacity); i++) {
        uint32_t slot = table->exchange_slot++ % table->by_slot.capacity;
        const struct tally *tally = slot_table_get(&table->by_slot, slot);

        if (tally && tally->key.kind == TALLY_OF_EXCHANGE && !exchange_lives(&tally->key))
            drop(table, slot);
    }
}

struct tally *tally_of(struct tally_table *table, const struct tally_key *key)
{
    uint64_t hash = str_hash(key->name, key->incarnation << 2 | key->kind);
    struct hash_link *link = NULL;

    while ((link = hash_table_find(&table->by_key, hash, link))) {
        struct tally *tally = CONTAINER_OF(link, struct tally, link);
        if (tally->key.kind == key->kind && tally->key.incarnation == key->incarnation &&
            str_equals(tally->key.name, key->name))
            return tally;
    }
    if (key->kind == TALLY_OF_EXCHANGE)
        drop_deleted_exchanges(table);
    return tally_new(table, key, hash);
}

/* ---- sums ---- */

void tally_add(struct tally_table *table, struct tally *tally, enum counter counter, uint64_t more)
{
    tally->values[counter] += more;
    if (!list_is_linked(&tally->changed))
        list_push_back(&table->changed, &tally->changed);
}

void tally_read(const struct tally *tally, struct counters *out)
{
    *out = (struct counters){0};
    memcpy(out->values, tally->values, tally->width * sizeof tally->values[0]);
}

/* ---- users ---- */

static bool is_in_catalog(const struct node *node, struct str user)
{
    return settings_find(catalog_settings(node->catalog), SETTING_USER, user, str_of(NULL, 0));
}

void tally_count_short_connection(struct broker_shard *here, struct str user)
{
    struct tally_table *table = &sampler_of(here)->tallies;
    struct tally *tally = tally_of(table, &(struct tally_key){.kind = TALLY_OF_USER, .name = user});

    tally->short_connections++;
    table->external_count -= list_is_linked(&tally->external);
    list_remove(&tally->external);
    if (is_in_catalog(here->node, user))
        return;
    list_push_back(&table->external_users, &tally->external);
    if (table->external_count < EXTERNAL_USERS_MAX)
        table->external_count++;
    else
        drop(table,
             CONTAINER_OF(list_pop_front(&table->external_users), struct tally, external)->slot);
}

/* ---- cleaning ---- */

static bool lives(const struct node *node, const struct tally *tally)
{
    switch (tally->key.kind) {
    case TALLY_OF_VHOST:
        /* Its queues end after it, one by one, and leave the sum. */
        return tally->values[COUNTER_READY] + tally->values[COUNTER_UNACKED] != 0 ||
               tally->values[COUNTER_WITHHELD] != 0 ||
               catalog_find_vhost(node->catalog, tally->key.name) != NULL;
    case TALLY_OF_USER:
        return list_is_linked(&tally->external) || is_in_catalog(node, tally->key.name);
    case TALLY_OF_EXCHANGE:
        return exchange_lives(&tally->key);
    case TALLY_OF_NODE:
        break;
    }
    return true;
}

void tally_end_vhost(struct broker_shard *here, struct str vhost)
{
    struct tally *tally = tally_of(&sampler_of(here)->tallies,
                                   &(struct tally_key){.kind = TALLY_OF_VHOST, .name = vhost});

    for (uint32_t counter = 0; counter < tally->width; counter++)
        if (!(COUNTER_LEVELS & COUNTER_BIT(counter)))
            tally->values[counter] = 0;
    history_free(tally->history);
    tally->history = NULL;
}

void tallies_begin_clean(struct tally_table *table)
{
    table->clean_count = (table->by_slot.capacity + WALKS_PER_MINUTE - 1) / WALKS_PER_MINUTE;
}

bool tallies_clean(struct broker_shard *here)
{
    struct tally_table *table = &sampler_of(here)->tallies;

    for (uint32_t i = 0; i < CLEANED_AT_ONCE && table->clean_count > 0; i++) {
        uint32_t slot = table->clean_slot++ % table->by_slot.capacity;
        const struct tally *tally = slot_table_get(&table->by_slot, slot);
        if (tally && !list_is_linked(&tally->changed) && !lives(here->node, tally))
            drop(table, slot);
        table->clean_count--;
    }
    return table->clean_count > 0;
}
