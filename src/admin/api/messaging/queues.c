/* SPDX-License-Identifier: Apache-2.0 */
/* Queues: the shards tell what they hold, the catalog what was declared. */
#include "admin/api/routes.h"
#include "admin/views/consumers.h"
#include "admin/views/declared_queues.h"
#include "admin/request/message_stats.h"
#include "admin/request/page.h"
#include "admin/views/pair_rows.h"
#include "admin/views/pairs.h"
#include "admin/views/queue_details.h"
#include "admin/views/queue_samples.h"
#include "admin/views/queue_views.h"
#include "admin/views/reasons.h"
#include "admin/views/remote_consumers.h"
#include "admin/views/replica_readers.h"
#include "admin/request/row.h"
#include "admin/views/stream_copies.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/ops/undo.h"
#include "broker/stats/listing.h"
#include "core/catalog/catalog.h"
#include "core/queue/model/total.h"
#include "core/queue/paging/measure.h"
#include "broker/metadata/slots.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/queue/features/past.h"
#include "core/stream/stream.h"

#define ANSWER_MS 60000U

/* ---- on the shards ---- */

struct queue_row {
    struct str vhost;
    struct str name;
    uint64_t incarnation;
    uint64_t owner; /* connection of an exclusive queue, or 0 */
    struct queue_counts counts;
    uint64_t messages;
    uint64_t history; /* acknowledged messages that are kept */
    uint32_t consumers;
    uint32_t attached_s;
    double capacity;
    bool has_exclusive_consumer;
    enum queue_type type;
    enum compatibility_level level;
    uint64_t delivery_limit;
    enum retry_type retry_type;
    uint64_t retry_min_ms;
    uint64_t retry_max_ms;
    bool is_one_at_a_time; /* it has a single active consumer */
    struct queue_measure measure;
    struct queue_trend trend;
    const struct reading *counted;
    struct stream_figures *stream; /* NULL: it is none */
    const struct replica_readers *readers;
};

/* Which are meant: those of a vhost, or one. A NULL string: all. The listing's context. */
struct queue_filter {
    struct str vhost;
    struct str name;
    char text[];
};

static void add_row(struct listing *listing, const struct queue *queue)
{
    const struct queue_filter *filter = listing->context;
    struct queue_row *row;

    if ((filter->vhost.data && !str_equals(queue->vhost, filter->vhost)) ||
        (filter->name.data && !str_equals(queue->name, filter->name)))
        return;
    row = listing_add(listing);
    row->vhost = listing_keep(listing, queue->vhost);
    row->name = listing_keep(listing, queue->name);
    row->incarnation = queue->ref.incarnation;
    row->owner = queue->settings.owner;
    row->counts = queue_count(queue);
    row->messages = queue_total(queue, &row->counts);
    row->history = queue_past_totals(queue, PAST_ACKED).count;
    row->consumers = queue_listed_consumers(queue);
    row->capacity = queue_capacity(queue);
    row->has_exclusive_consumer = queue->exclusive_consumer != NULL;
    queue_trend_read(queue, &row->trend);
    row->type = queue->ref.type;
    row->level = queue->settings.level;
    row->delivery_limit = queue->settings.effective.delivery_limit;
    row->retry_type = queue->settings.effective.retry_type;
    row->retry_min_ms = queue->settings.effective.retry_min_ms;
    row->retry_max_ms = MAX(queue->settings.effective.retry_max_ms, row->retry_min_ms);
    if (queue_quorum_rules(&queue->settings)->priorities == PRIORITIES_STRICT) {
        size_t bytes = STRICT_PRIORITIES * sizeof *row->measure.by_priority;
        row->measure.by_priority = memset(listing_reserve(listing, bytes), 0, bytes);
    }
    row->is_one_at_a_time = queue->settings.single_active_consumer;
    row->counted = queue_reading(listing, queue);
    row->attached_s = queue->attached_s;
    if (row->type == QUEUE_STREAM) {
        row->stream = listing_reserve(listing, sizeof *row->stream);
        *row->stream = stream_figures_of(queue);
    }
}

static bool measure_row(struct listing *listing, const struct queue *queue)
{
    struct queue_row *row = (struct queue_row *)listing->rows + listing->count - 1;

    return listing->count > 0 && row->incarnation == queue->ref.incarnation &&
           queue_measure(queue, &row->measure);
}

/* ---- exclusive consumers ---- */

/* Those that are exclusive, or the single active one, by the incarnation of their queue. */
struct exclusive_consumers {
    struct listing *listing; /* or NULL */
    size_t count;
    json_t *remote_pids; /* or NULL */
};

static int compare_queues(const void *a, const void *b)
{
    uint64_t one = ((const struct consumer_row *)a)->incarnation;
    uint64_t two = ((const struct consumer_row *)b)->incarnation;

    return (one > two) - (one < two);
}

/* Only when they are asked for, and there are any. False: the request is refused. */
static bool find_exclusive_consumers(struct request *request, const struct listing *queues,
                                     struct exclusive_consumers *out)
{
    const struct queue_row *rows = queues->rows;
    const struct connection_filter everywhere = {0};
    struct consumer_row *consumers;
    size_t i = 0;

    *out = (struct exclusive_consumers){0};
    while (i < queues->count && !rows[i].has_exclusive_consumer &&
           !(rows[i].is_one_at_a_time && rows[i].consumers > 0))
        i++;
    if (i == queues->count || (!request_wants(request, "exclusive_consumer_pid") &&
                               !request_wants(request, "exclusive_consumer_tag") &&
                               !request_wants(request, "single_active_consumer_tag")))
        return true;
    out->listing = consumers_list(request, &everywhere);
    if (!out->listing)
        return false;
    if (request_wants(request, "exclusive_consumer_pid"))
        out->remote_pids = remote_exclusive_pids_read(request, out->listing);
    consumers = out->listing->rows;
    for (i = 0; i < out->listing->count; i++)
        if (consumers[i].is_exclusive || (consumers[i].is_one_at_a_time && consumers[i].is_active))
            consumers[out->count++] = consumers[i];
    if (out->count > 0)
        qsort(consumers, out->count, sizeof *consumers, compare_queues);
    return true;
}

static void describe_exclusive_consumer(const struct request *request, json_t *json,
                                        const struct queue_row *row,
                                        const struct exclusive_consumers *consumers)
{
    const struct consumer_row key = {.incarnation = row->incarnation};
    const struct consumer_row *consumer = NULL;
    const json_t *remote_pid;
    char pid[PID_TEXT_MAX];

    if (consumers->count > 0)
        consumer =
            bsearch(&key, consumers->listing->rows, consumers->count, sizeof key, compare_queues);
    row_add_text(request, json, "single_active_consumer_tag",
                 consumer && consumer->is_one_at_a_time ? consumer->tag : str_of(NULL, 0));
    if (consumer && !consumer->is_exclusive)
        consumer = NULL;
    row_add_text(request, json, "exclusive_consumer_tag",
                 consumer ? consumer->tag : str_of(NULL, 0));
    remote_pid = consumer ? remote_exclusive_pid(consumers->remote_pids, consumer) : NULL;
    if (remote_pid)
        row_add_text(request, json, "exclusive_consumer_pid", json_text(remote_pid));
    else
        row_add_text(
            request, json, "exclusive_consumer_pid",
            consumer && !consumer->is_relayed
                ? connection_pid(request->node, consumer->connection, consumer->channel, pid)
                : str_of(NULL, 0));
}

/* ---- as JSON ---- */

static const char *const measured[] = {
    "message_bytes",         "message_bytes_unacknowledged", "message_bytes_ram",
    "messages_persistent",   "message_bytes_persistent",     "messages_ram",
    "messages_ready_ram",    "messages_unacknowledged_ram",  "memory",
    "head_message_timestamp"};

static void describe_measure(const struct request *request, json_t *json,
                             const struct queue_measure *measure)
{
    const uint64_t values[] = {
        measure->ready_bytes + measure->unacked_bytes,
        measure->unacked_bytes,
        measure->bytes_in_memory,
        measure->persistent,
        measure->persistent_bytes,
        measure->ready_in_memory + measure->unacked_in_memory,
        measure->ready_in_memory,
        measure->unacked_in_memory,
        measure->memory,
        measure->head_timestamp,
    };
    static_assert(ARRAY_LEN(values) == ARRAY_LEN(measured), "a value for each column");

    for (size_t i = 0; i < ARRAY_LEN(values) - 1; i++)
        row_add_number(request, json, measured[i], values[i]);
    if (measure->head_timestamp != 0)
        row_add_number(request, json, "head_message_timestamp", measure->head_timestamp);
    else
        row_add_word(request, json, "head_message_timestamp", NULL);
}

static void describe_pids(const struct request *request, json_t *json, const struct queue_row *row)
{
    char pid[PID_TEXT_MAX];

    if (request_wants(request, "pid"))
        row_add_text(request, json, "pid", queue_pid(request->node, row->incarnation, pid));
    row_add_text(request, json, "owner_pid",
                 row->owner ? connection_pid(request->node, row->owner, 0, pid) : str_of(NULL, 0));
}

static void describe_counts(const struct request *request, json_t *json,
                            const struct queue_row *row)
{
    const struct {
        const char *name;
        uint64_t value;
    } numbers[] = {
        {"messages", row->messages},
        {"messages_ready", row->counts.ready},
        {"messages_unacknowledged", row->counts.unacked},
        {"messages_delayed", row->counts.delayed},
        {"messages_history", row->history},
        {"message_bytes_ready", row->counts.ready_bytes},
        {"consumers", row->consumers},
    };

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        row_add_number(request, json, numbers[i].name, numbers[i].value);
    row_add_share(request, json, "consumer_capacity", row->capacity);
    row_add_share(request, json, "consumer_utilisation", row->capacity);
}

static const char *const measured_of_quorum[] = {
    "message_bytes_dlx", "messages_ready_high", "messages_ready_normal", "messages_ready_returned"};

/* These are left out where they have no value. */
static const char *const measured_if_any[] = {"next_delayed_at", "last_delayed_at",
                                              "messages_by_priority", "messages_active_priorities"};

static void describe_retries(const struct request *request, json_t *json,
                             const struct queue_row *row)
{
    static const char *const types[] = {[RETRY_ALL_LATER] = "all",
                                        [RETRY_FAILED_LATER] = "failed",
                                        [RETRY_RETURNED_LATER] = "returned"};
    char text[96] = "disabled";

    if (row->retry_type != RETRY_AT_ONCE && row->retry_min_ms > 0)
        snprintf(text, sizeof text, "%s (min: %llums, max: %llums)", types[row->retry_type],
                 (unsigned long long)row->retry_min_ms, (unsigned long long)row->retry_max_ms);
    row_add_text(request, json, "delayed_retry", str_from_c(text));
    if (row->measure.next_due_ms == 0)
        return;
    row_add_number(request, json, "next_delayed_at", row->measure.next_due_ms);
    row_add_number(request, json, "last_delayed_at", row->measure.last_due_ms);
}

static void describe_priorities(const struct request *request, json_t *json, const uint64_t *counts)
{
    json_t *active = json_object();

    for (unsigned i = 0; i < STRICT_PRIORITIES; i++) {
        char name[12];

        snprintf(name, sizeof name, "%u", i);
        if (counts[i] > 0)
            json_object_set_new(active, name, json_integer((json_int_t)counts[i]));
    }
    row_add_number(request, json, "messages_active_priorities", json_object_size(active));
    if (request_wants(request, "messages_by_priority"))
        json_object_set(json, "messages_by_priority", active);
    json_decref(active);
}

static void describe_quorum(const struct request *request, json_t *json,
                            const struct queue_row *row, bool is_measured)
{
    const uint64_t values[] = {row->measure.dead_bytes, row->measure.ready_high,
                               row->measure.ready_normal, row->measure.ready_returned};
    static_assert(ARRAY_LEN(values) == ARRAY_LEN(measured_of_quorum), "a value for each column");

    /* A negative limit means none. */
    if (row->delivery_limit > INT64_MAX)
        row_add_word(request, json, "delivery_limit", "unlimited");
    else
        row_add_number(request, json, "delivery_limit", row->delivery_limit);
    row_add_word(request, json, "compatibility", compatibility_of(row->level)->name);
    row_add_number(request, json, "messages_dlx", row->counts.dead);
    for (size_t i = 0; is_measured && i < ARRAY_LEN(values); i++)
        row_add_number(request, json, measured_of_quorum[i], values[i]);
    describe_retries(request, json, row);
    if (is_measured && row->measure.by_priority)
        describe_priorities(request, json, row->measure.by_priority);
}

/* All that describing needs. */
struct queue_rows {
    struct reclaim_pin pin; /* of the catalog */
    struct queue_row *rows;
    struct sample_ranges ranges;
    struct listing
        *samples; /* of the rows that are the answer; NULL: not wanted, or all have theirs */
    struct exclusive_consumers consumers;
    struct listing *owners; /* or NULL */
    struct policy_cache policies;
    struct statistics statistics;
    counter_set
        sort_rate; /* rows are sorted by the rate of these (queue_rate_find); 0: by something else */
    bool is_measured;
    bool is_part;        /* of the list of a cluster */
    struct str declarer; /* Only this user's queues are listed; without data: everybody's. */
    struct queue_views views;
    const struct vhost *vhost; /* of the last row, and */
    bool is_seen;              /* whether the caller may see it */
};

static bool sees_vhost(const struct request *request, struct queue_rows *all, struct str name)
{
    if (all->vhost && str_equals(all->vhost->name, name))
        return all->is_seen;
    all->vhost = catalog_find_vhost(request->node->catalog, name);
    all->is_seen = all->vhost && caller_sees_vhost(&request->caller, all->vhost);
    return all->is_seen;
}

static bool is_listed(const struct request *request, struct queue_rows *all,
                      const struct queue_row *row)
{
    const struct queue_record *record;

    if (!sees_vhost(request, all, row->vhost))
        return false;
    if (!all->declarer.data)
        return true;
    record = view_find_queue(catalog_view(all->vhost), row->name);
    return record && str_equals(record->declarer, all->declarer);
}

/* What the tools have no columns for. */
static void describe_details(const struct request *request, json_t *json,
                             const struct queue_rows *all, const struct queue_row *row)
{
    const struct queue_pace pace = {.ready = row->counts.ready,
                                    .type = row->type,
                                    .measure = all->is_measured ? &row->measure : NULL,
                                    .statistics = &all->statistics};

    row_add_queue_pace(request, json, &pace);
    /* RabbitMQ marks queues that a plugin protects from deletion. No listed queue is such a one. */
    row_add_flag(request, json, "internal", false);
    row_add_flag(request, json, "internal_owner", false);
    if (row->owner && all->owners && request_wants(request, "owner_pid_details"))
        json_object_set_new(json, "owner_pid_details",
                            queue_owner(request, all->owners, row->owner));
}

static void add_replica_readers(json_t *json, const struct queue_row *row,
                                struct statistics *statistics)
{
    for (const struct replica_readers *one = row->readers; one; one = one->next) {
        statistics_add(statistics, one->deliveries);
        json_object_setn_new(json_object_get(json, "readers"), one->node.data, one->node.len,
                             json_integer(one->consumers));
    }
}

/* A queue that was deleted meanwhile is left out. */
static json_t *describe_row(const struct request *request, void *context, size_t i)
{
    struct queue_rows *all = context;
    const struct queue_row *row = &all->rows[i];
    const struct vhost_view *view;
    const struct queue_record *record;
    json_t *json;

    if (!is_listed(request, all, row))
        return NULL;
    view = catalog_view(all->vhost);
    record = view_find_queue(view, row->name);
    if (!record || record->ref.incarnation != row->incarnation)
        return NULL;
    json = declared_queue_describe(request, &all->policies, row->vhost, view, record);
    describe_pids(request, json, row);
    describe_counts(request, json, row);
    if (row->stream)
        row_add_stream(request, json, row->stream);
    describe_exclusive_consumer(request, json, row, &all->consumers);
    statistics_clear(&all->statistics);
    /* A queue that was never used has no samples, and may have been declared just now. */
    all->statistics.complete_s =
        row->counted ? node_date_s(request->node, request->node->started_s) : clock_wall_s();
    statistics_add(&all->statistics, row->counted);
    if (!row->counted)
        statistics_add_unused(&all->statistics, request->node, row->attached_s);
    add_replica_readers(json, row, &all->statistics);
    row_add_queue_stats(request, json, &all->statistics);
    row_add_queue_reasons(request, json, &row->trend, &row->counts, row->consumers);
    if (record->durable && undo_why_suspended(request->node, row->vhost, request->node->home))
        row_add_flag(request, json, "undo_suspended", true);
    if (request->is_part && all->views.is_wanted)
        queue_views_mark(json, &row->trend, &row->counts, row->consumers);
    if (all->is_measured)
        describe_measure(request, json, &row->measure);
    if (row->type == QUEUE_QUORUM)
        describe_quorum(request, json, row, all->is_measured);
    if (!request->caller.is_local)
        describe_details(request, json, all, row);
    if (all->is_part)
        json_object_set_new(json, QUEUE_ROW_ID, json_integer((json_int_t)row->incarnation));
    return json;
}

static struct page_value rate_of(const struct queue_rows *all, const struct reading *counted)
{
    struct page_value value = {.kind = PAGE_NUMBER};

    if (counted)
        COUNTERS_FOR_EACH (counter, counted->columns & all->sort_rate)
            value.number += counted->rates[counter_place(counted->columns, counter)];
    return value;
}

/* What tables of queues are sorted by most, told without JSON. */
static enum page_glance look_at_row(const struct request *request, void *context, size_t i,
                                    struct str *name, struct page_value *value)
{
    struct queue_rows *all = context;
    const struct queue_row *row = &all->rows[i];
    const struct {
        const char *path;
        uint64_t number;
    } numbers[] = {
        {"messages", row->messages},
        {"messages_ready", row->counts.ready},
        {"messages_unacknowledged", row->counts.unacked},
        {"message_bytes_ready", row->counts.ready_bytes},
        {"consumers", row->consumers},
    };
    const char *sort = request->sort ? request->sort : "name";

    if (!is_listed(request, all, row) ||
        !queue_views_take(&all->views, &row->trend, &row->counts, row->consumers))
        return PAGE_HIDDEN;
    *name = row->name;
    *value = (struct page_value){.kind = PAGE_TEXT, .text = row->name};
    if (strcmp(sort, "name") == 0)
        return PAGE_SEEN;
    value->text = row->vhost;
    if (strcmp(sort, "vhost") == 0)
        return PAGE_SEEN;
    if (all->sort_rate) {
        *value = rate_of(all, row->counted);
        return PAGE_SEEN;
    }
    value->kind = PAGE_NUMBER;
    for (size_t k = 0; k < ARRAY_LEN(numbers); k++)
        if (strcmp(sort, numbers[k].path) == 0) {
            value->number = (double)numbers[k].number;
            return PAGE_SEEN;
        }
    return PAGE_UNKNOWN;
}

static void add_views(json_t *page, void *context)
{
    const struct queue_rows *all = context;

    queue_views_add(&all->views, page);
}

static bool wants_measure(const struct request *request)
{
    for (size_t i = 0; i < ARRAY_LEN(measured_if_any); i++)
        if (request_wants(request, measured_if_any[i]))
            return true;
    for (size_t i = 0; i < ARRAY_LEN(measured_of_quorum); i++)
        if (request_wants(request, measured_of_quorum[i]))
            return true;
    for (size_t i = 0; i < ARRAY_LEN(measured); i++)
        if (request_wants(request, measured[i]))
            return true;
    return request_wants(request, "message_bytes_dlx");
}

static int compare_rows(const void *a, const void *b)
{
    const struct queue_row *one = a;
    const struct queue_row *two = b;
    int order = str_compare(one->vhost, two->vhost);

    return order ? order : str_compare(one->name, two->name);
}

/* When there are exclusive queues, and somebody wants to know whose. False: the request is refused. */
static bool find_owners(struct request *request, const struct listing *queues,
                        struct listing **owners)
{
    const struct queue_row *rows = queues->rows;
    size_t i = 0;

    *owners = NULL;
    while (i < queues->count && rows[i].owner == 0)
        i++;
    if (i == queues->count || request->caller.is_local ||
        !request_wants(request, "owner_pid_details"))
        return true;
    *owners = queue_owners_list(request);
    return *owners != NULL;
}

/* The readings that this adds have the samples of the answer, also if those of the rows come late. */
static void find_replica_readers(const struct request *request, struct listing *queues,
                                 const struct sample_ranges *ranges)
{
    struct queue_row *rows = queues->rows;
    json_t *answers = NULL;

    if (!request->node->agreed ||
        (!request_wants(request, "consumers") && !request_wants(request, "readers") &&
         !request_wants(request, "message_stats")))
        return;
    queues->ranges = *ranges;
    for (size_t i = 0; i < queues->count; i++) {
        if (!rows[i].stream)
            continue;
        if (!answers)
            answers =
                replica_readers_ask(request, ranges, queues->count == 1 ? rows[i].incarnation : 0);
        rows[i].readers = replica_readers_find(answers, rows[i].incarnation, queues);
        for (const struct replica_readers *one = rows[i].readers; one; one = one->next)
            rows[i].consumers += one->consumers;
    }
    json_decref(answers);
}

/* Returns all 0 unless one queue is named, and this node has it. */
static struct queue_ref find_slot(struct node *node, struct str vhost_name, struct str name)
{
    struct queue_ref slot = {0};
    const struct vhost *vhost;
    struct reclaim_pin pin;

    if (!name.data)
        return slot;
    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, vhost_name);
    if (vhost) {
        const struct vhost_view *view = catalog_view(vhost);
        const struct queue_record *record = view_find_queue(view, name);
        if (record && !slot_find(node, view, record, &slot))
            slot = (struct queue_ref){0};
    }
    reclaim_unpin(node->reclaim, &pin);
    return slot;
}

/* NULL: the request is refused. */
static struct listing *list_queues(struct request *request, struct str vhost, struct str name,
                                   const struct sample_ranges *ranges, bool is_measured)
{
    static const struct collector plain = {.row_bytes = sizeof(struct queue_row), .queue = add_row};
    static const struct collector measuring = {
        .row_bytes = sizeof(struct queue_row), .queue = add_row, .queue_goes_on = measure_row};
    struct queue_filter *filter;
    struct listing *listing;
    char *text;
    int rc;

    filter = mem_alloc_zero(sizeof *filter + vhost.len + name.len);
    text = filter->text;
    if (vhost.data)
        filter->vhost = str_place(vhost, &text);
    if (name.data)
        filter->name = str_place(name, &text);
    rc = listing_collect_queue(request->node, is_measured ? &measuring : &plain, filter, ranges,
                               find_slot(request->node, vhost, name), ANSWER_MS, &listing);
    if (rc != 0)
        request_end(request, rc);
    else if (!request->caller.is_local && listing->count > 0)
        qsort(listing->rows, listing->count, sizeof(struct queue_row), compare_rows);
    return listing;
}

static void answer_one(struct request *request, size_t count, struct queue_rows *all)
{
    json_t *queue =
        count > 0 ? describe_row(request, all, 0) : declared_queue_find(request, &all->policies);

    if (queue)
        request_answer(request, queue);
    else
        request_refuse(request, REQUEST_NOT_FOUND, "Not Found");
}

/* For the rows of the answer. The shards may take their time, so the catalog is let go. */
static bool take_samples(struct request *request, void *context, const size_t *places, size_t count)
{
    struct queue_rows *all = context;
    struct chosen_queue *chosen = mem_alloc(count * sizeof *chosen);

    for (size_t i = 0; i < count; i++) {
        struct queue_row *row = &all->rows[places[i]];
        chosen[i] = (struct chosen_queue){row->incarnation, &row->counted};
    }
    reclaim_unpin(request->node->reclaim, &all->pin);
    all->samples = queue_samples_take(request, &all->ranges, chosen, count);
    reclaim_pin(request->node->reclaim, &all->pin);
    mem_free(chosen);
    if (!all->samples)
        return false;
    statistics_fini(&all->statistics);
    statistics_init(&all->statistics, &all->samples->ranges);
    return true;
}

static bool has_ranges(const struct sample_ranges *ranges)
{
    for (size_t i = 0; i < SAMPLE_GROUPS; i++)
        if (ranges->of[i].count > 0)
            return true;
    return false;
}

/* Samples of 50,000 busy queues would take gigabytes, so they are taken when it is clear which rows are the answer. Unless
 * samples decide that. */
static bool samples_come_late(const struct request *request, const struct sample_ranges *ranges)
{
    return has_ranges(ranges) && !stats_sort_needs_samples(request);
}

/* `name` without data: all, as a page; else only that queue. */
static void answer(struct request *request, struct str vhost, struct str name, struct str declarer)
{
    struct queue_rows all = {.is_measured = wants_measure(request),
                             .declarer = declarer,
                             .is_part = request->is_part && !name.data};
    const struct sample_ranges none = {0};
    struct listing *listing;
    bool is_late;

    if (!name.data && request_skips_served_queues(request)) {
        request_answer(request, json_array());
        return;
    }
    if (!queue_views_read(&all.views, request) || !stats_read_ranges(request, &all.ranges))
        return;
    is_late = !name.data && samples_come_late(request, &all.ranges);
    listing = list_queues(request, vhost, name, is_late ? &none : &all.ranges, all.is_measured);
    if (listing && find_exclusive_consumers(request, listing, &all.consumers) &&
        find_owners(request, listing, &all.owners)) {
        all.rows = listing->rows;
        if (request->sort)
            all.sort_rate = queue_rate_find(request->sort);
        statistics_init(&all.statistics, &listing->ranges);
        find_replica_readers(request, listing, &all.ranges);
        reclaim_pin(request->node->reclaim, &all.pin);
        if (name.data)
            answer_one(request, listing->count, &all);
        else
            page_answer(request, &(struct page_rows){.count = listing->count,
                                                     .look = look_at_row,
                                                     .prepare = is_late ? take_samples : NULL,
                                                     .describe = describe_row,
                                                     .add = add_views,
                                                     .context = &all});
        reclaim_unpin(request->node->reclaim, &all.pin);
        policy_cache_fini(&all.policies);
        statistics_fini(&all.statistics);
    }
    listing_free(all.samples);
    listing_free(all.owners);
    listing_free(all.consumers.listing);
    json_decref(all.consumers.remote_pids);
    listing_free(listing);
}

static void get_queues(struct request *request)
{
    answer(request, str_of(NULL, 0), str_of(NULL, 0), str_of(NULL, 0));
}

static void get_queues_of_user(struct request *request)
{
    answer(request, str_of(NULL, 0), str_of(NULL, 0), request->names[0]);
}

static void get_queues_of_vhost(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]))
        answer(request, request->names[0], str_of(NULL, 0), str_of(NULL, 0));
}

/* What a listing has not. Nobody counts which exchanges the messages came from. */
static void add_consumers(struct request *request, json_t *queue)
{
    const struct connection_filter everywhere = {0};
    uint64_t incarnation = 0;
    const struct vhost *vhost;
    struct reclaim_pin pin;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost) {
        const struct queue_record *record = view_find_queue(catalog_view(vhost), request->names[1]);
        incarnation = record ? record->ref.incarnation : 0;
    }
    reclaim_unpin(request->node->reclaim, &pin);
    if (incarnation && row_add_consumers(request, queue, &everywhere, incarnation, 0) &&
        row_add_publishers(request, queue, incarnation))
        (void)!row_add_routed(request, queue, "incoming", incarnation);
}

static void get_queue(struct request *request)
{
    if (!request_finds_vhost(request, request->names[0]))
        return;
    answer(request, request->names[0], request->names[1], str_of(NULL, 0));
    if (request->status == 200 && !request->caller.is_local)
        add_consumers(request, request->answer);
}

/* ---- routes ---- */

static const struct admin_operation queue_operations[] = {
    ROUTE("GET", "/api/queues", get_queues, FOR_MANAGEMENT, .gathered = queue_views_choose_marked,
          .help = "queues, with messages, rates, and why they grow", .is_shared = true,
          .reach = REACH_ROWS, .merge = complete_queues),
    ROUTE("GET", "/api/queues/detailed", get_queues, FOR_MANAGEMENT,
          .gathered = queue_views_choose_marked,
          .help = "the same list, which has all details already", .is_shared = true,
          .reach = REACH_ROWS, .merge = complete_queues),
    ROUTE("GET", "/api/queues/*", get_queues_of_vhost, FOR_MANAGEMENT,
          .gathered = queue_views_choose_marked, .help = "list the queues in a virtual host",
          .vhost = 1, .is_shared = true, .reach = REACH_ROWS, .merge = complete_queues),
    ROUTE("GET", "/api/users/*/queues", get_queues_of_user, FOR_MANAGEMENT,
          .gathered = queue_views_choose_marked, .help = "list the queues that a user has declared",
          .reach = REACH_ROWS, .merge = complete_queues_of_user),
    ROUTE("GET", "/api/queues/*/*", get_queue, FOR_MANAGEMENT,
          .help = "one queue, with its consumers", .vhost = 1, .reach = REACH_HOME_OR_HERE),
};
const struct route_table queue_routes = ROUTE_TABLE(queue_operations);
