/* SPDX-License-Identifier: Apache-2.0 */
/* Counting by name. A lock is enough: it is taken when a connection or channel comes or goes. */
#include "broker/state/usage.h"

#include "base/bug.h"
#include "base/mem.h"
#include "io/shard.h"

/* What one other node counts. Owner: its usage. */
struct usage_share {
    struct usage_share *next;
    const void *source;
    uint32_t connections;
    uint32_t channels;
};

void usage_table_init(struct usage_table *table)
{
    *table = (struct usage_table){0};
    list_init(&table->changed);
    list_init(&table->postponed);
    pthread_mutex_init(&table->mutex, NULL);
}

static struct usage *find(struct usage_table *table, enum usage_kind kind, struct str name)
{
    uint64_t hash = str_hash(name, kind);
    struct hash_link *link = NULL;
    struct usage *usage;

    while ((link = hash_table_find(&table->by_name, hash, link))) {
        usage = CONTAINER_OF(link, struct usage, link);
        if (usage->own.kind == kind && str_equals(usage->own.name, name))
            return usage;
    }
    usage = mem_alloc_zero(sizeof *usage);
    usage->own = (struct usage_report){.kind = kind, .name = str_dup(name)};
    list_init(&usage->changed);
    hash_table_add(&table->by_name, &usage->link, hash);
    return usage;
}

static void drop_unused(struct usage_table *table, struct usage *usage)
{
    if (usage->own.connections > 0 || usage->shares || list_is_linked(&usage->changed))
        return;
    hash_table_remove(&table->by_name, &usage->link);
    mem_free((void *)(uintptr_t)usage->own.name.data);
    mem_free(usage);
}

void usage_table_fini(struct usage_table *table)
{
    struct list *link;

    while ((link = list_pop_front(&table->changed)) || (link = list_pop_front(&table->postponed)))
        drop_unused(table, CONTAINER_OF(link, struct usage, changed));
    BUG_ON(table->by_name.count > 0, "%u names are in use", table->by_name.count);
    pthread_mutex_destroy(&table->mutex);
    hash_table_fini(&table->by_name);
}

uint32_t usage_connections(struct usage_table *table, enum usage_kind kind, struct str name)
{
    struct usage *usage;
    uint32_t count;

    pthread_mutex_lock(&table->mutex);
    usage = find(table, kind, name);
    count = usage->all_connections - MIN(usage->all_connections, usage->departed);
    drop_unused(table, usage);
    pthread_mutex_unlock(&table->mutex);
    return count;
}

uint32_t usage_channels(struct usage_table *table, struct str user)
{
    struct usage *usage;
    uint32_t count;

    pthread_mutex_lock(&table->mutex);
    usage = find(table, USAGE_OF_USER, user);
    count = usage->all_channels;
    drop_unused(table, usage);
    pthread_mutex_unlock(&table->mutex);
    return count;
}

/* ---- clients of this node ---- */

static void note_change(struct usage_table *table, struct usage *usage)
{
    if (!table->reporter || list_is_linked(&usage->changed))
        return;
    list_push_back(&table->changed, &usage->changed);
    if (!atomic_exchange(&table->has_changes, true))
        shard_poke(table->reporter);
}

struct usage *usage_take(struct usage_table *table, enum usage_kind kind, struct str name,
                         uint64_t limit)
{
    struct usage *usage;

    pthread_mutex_lock(&table->mutex);
    usage = find(table, kind, name);
    if (usage->all_connections - usage->departed < limit) {
        usage->own.connections++;
        usage->all_connections++;
        note_change(table, usage);
    } else {
        drop_unused(table, usage);
        usage = NULL;
    }
    pthread_mutex_unlock(&table->mutex);
    return usage;
}

void usage_give(struct usage_table *table, struct usage *usage)
{
    pthread_mutex_lock(&table->mutex);
    usage->own.connections--;
    usage->all_connections--;
    note_change(table, usage);
    drop_unused(table, usage);
    pthread_mutex_unlock(&table->mutex);
}

void usage_count_departed(struct usage_table *table, struct usage *usage, bool is_added)
{
    pthread_mutex_lock(&table->mutex);
    usage->departed = is_added ? usage->departed + 1 : usage->departed - 1;
    note_change(table, usage);
    pthread_mutex_unlock(&table->mutex);
}

uint32_t usage_departed(struct usage_table *table, const struct usage *usage)
{
    uint32_t count;

    pthread_mutex_lock(&table->mutex);
    count = usage->departed;
    pthread_mutex_unlock(&table->mutex);
    return count;
}

void usage_count_channel(struct usage_table *table, struct usage *usage, uint32_t more)
{
    pthread_mutex_lock(&table->mutex);
    usage->own.channels += more;
    usage->all_channels += more;
    note_change(table, usage);
    pthread_mutex_unlock(&table->mutex);
}

void usage_report_all(struct usage_table *table, struct shard *reporter)
{
    struct hash_link *link = NULL;

    pthread_mutex_lock(&table->mutex);
    table->reporter = reporter;
    while ((link = hash_table_next(&table->by_name, link)))
        note_change(table, CONTAINER_OF(link, struct usage, link));
    pthread_mutex_unlock(&table->mutex);
}

void usage_report_changes(struct usage_table *table, bool takes_postponed,
                          bool (*send)(void *context, const struct usage_report *report),
                          void *context)
{
    struct list *link;

    if (!takes_postponed && !atomic_load(&table->has_changes))
        return;
    pthread_mutex_lock(&table->mutex);
    table->has_changes = false;
    while (takes_postponed && (link = list_pop_front(&table->postponed)))
        list_push_back(&table->changed, link);
    while ((link = list_pop_front(&table->changed))) {
        struct usage *usage = CONTAINER_OF(link, struct usage, changed);
        struct usage_report report = usage->own;

        report.connections -= usage->departed;
        if (send(context, &report))
            drop_unused(table, usage);
        else
            list_push_back(&table->postponed, link);
    }
    pthread_mutex_unlock(&table->mutex);
}

/* ---- clients of other nodes ---- */

static void remove_share(struct usage *usage, const void *source)
{
    struct usage_share **link = &usage->shares;
    struct usage_share *share;

    while (*link && (*link)->source != source)
        link = &(*link)->next;
    share = *link;
    if (!share)
        return;
    usage->all_connections -= share->connections;
    usage->all_channels -= share->channels;
    *link = share->next;
    mem_free(share);
}

static void add_share(struct usage *usage, const void *source, const struct usage_report *report)
{
    struct usage_share *share = mem_alloc(sizeof *share);

    *share = (struct usage_share){usage->shares, source, report->connections, report->channels};
    usage->shares = share;
    usage->all_connections += share->connections;
    usage->all_channels += share->channels;
}

void usage_learn(struct usage_table *table, const void *source, const struct usage_report *report)
{
    struct usage *usage;

    pthread_mutex_lock(&table->mutex);
    usage = find(table, report->kind, report->name);
    remove_share(usage, source);
    if (report->connections > 0)
        add_share(usage, source, report);
    drop_unused(table, usage);
    pthread_mutex_unlock(&table->mutex);
}

void usage_forget(struct usage_table *table, const void *source)
{
    pthread_mutex_lock(&table->mutex);
    for (struct hash_link *link = hash_table_next(&table->by_name, NULL), *next; link;
         link = next) {
        struct usage *usage = CONTAINER_OF(link, struct usage, link);
        next = hash_table_next(&table->by_name, link);
        remove_share(usage, source);
        drop_unused(table, usage);
    }
    pthread_mutex_unlock(&table->mutex);
}
