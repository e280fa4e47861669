/* SPDX-License-Identifier: Apache-2.0 */
/* Each shard of each node has its part of a sum: the rows are sorted, so that the parts lie together. */
#include "admin/totals/sums.h"

#include "admin/request/message_stats.h"
#include "admin/request/reach.h"
#include "admin/totals/sums_json.h"
#include "base/mem.h"
#include "broker/stats/listing.h"

#include <errno.h>
#include <stdlib.h>

/* A request of another node may have been under way for so long. */
#define REQUEST_DELAY_S INT64_C(10)

#define ANSWER_MS 60000U

struct part {
    uint64_t incarnation;
    struct str name;
    const struct reading *reading;
};

struct sums {
    struct listing *listing;
    struct statistics total;
};

static void add_part(struct listing *listing, const struct broker_shard *here,
                     const struct tally *tally)
{
    const enum tally_kind *kind = listing->context;
    struct part *part;

    if (tally->key.kind != *kind)
        return;
    part = listing_add(listing);
    part->incarnation = tally->key.incarnation;
    part->name = listing_keep(listing, tally->key.name);
    part->reading = tally_reading(listing, here, tally);
}

static int compare(const void *a, const void *b)
{
    const struct part *one = a;
    const struct part *two = b;

    if (one->incarnation != two->incarnation)
        return one->incarnation < two->incarnation ? -1 : 1;
    return str_compare(one->name, two->name);
}

/* NULL: the request is refused. */
static struct listing *list_parts(struct request *request, enum tally_kind kind,
                                  const struct sample_ranges *ranges)
{
    static const struct collector collector = {.row_bytes = sizeof(struct part), .tally = add_part};
    enum tally_kind *context = mem_alloc(sizeof *context);
    struct listing *listing;
    int rc;

    *context = kind;
    rc = listing_collect_samples(request->node, &collector, context, ranges, ANSWER_MS, &listing);
    if (rc != 0)
        request_end(request, rc);
    return listing;
}

static void sort_parts(struct listing *listing)
{
    if (listing->count > 0)
        qsort(listing->rows, listing->count, sizeof(struct part), compare);
}

struct sums *sums_collect_own(struct request *request, enum tally_kind kind)
{
    struct sample_ranges ranges;
    struct listing *listing =
        stats_read_ranges(request, &ranges) ? list_parts(request, kind, &ranges) : NULL;
    struct sums *sums;

    if (!listing)
        return NULL;
    sort_parts(listing);
    sums = mem_alloc_zero(sizeof *sums);
    sums->listing = listing;
    statistics_init(&sums->total, &ranges);
    sums->total.complete_s = node_date_s(request->node, request->node->started_s);
    return sums;
}

/* The ranges of another node end just before the present of its clock. If that is not the present here, they are moved to
 * it. Returns by how many seconds. */
static int64_t move_to_own_clock(struct sample_ranges *ranges)
{
    int64_t now_s = (int64_t)clock_wall_s();
    int64_t moved_s = 0;

    for (size_t i = 0; i < SAMPLE_GROUPS; i++) {
        struct sample_range *range = &ranges->of[i];
        int64_t age_s = now_s - (int64_t)range->last_s;
        if (range->count == 0 || (age_s >= 0 && age_s <= range->step_s + REQUEST_DELAY_S))
            continue;
        moved_s = age_s - (now_s - 1) % MAX(range->step_s, 1U) - 1;
        range->last_s += (uint64_t)moved_s;
    }
    return moved_s;
}

json_t *sums_own_rows(struct request *request, enum tally_kind kind,
                      const struct sample_ranges *ranges)
{
    struct sample_ranges own = *ranges;
    int64_t moved_s = move_to_own_clock(&own);
    struct listing *listing = list_parts(request, kind, &own);
    json_t *rows = listing ? json_array() : NULL;

    for (size_t i = 0; listing && i < listing->count; i++) {
        const struct part *part = (const struct part *)listing->rows + i;
        if (part->reading)
            json_array_append_new(
                rows,
                json_pack("{s:o, s:I, s:o, s:I}", "name", json_of_text(part->name), "incarnation",
                          (json_int_t)part->incarnation, "reading",
                          sum_to_json(request->node, part->reading, ranges), "complete_s",
                          (json_int_t)(part->reading->complete_s
                                           ? MAX((int64_t)part->reading->complete_s - moved_s, 0)
                                           : 0)));
    }
    listing_free(listing);
    return rows;
}

static void add_parts_of_others(const struct request *request, enum tally_kind kind,
                                struct listing *listing)
{
    char path[SUMS_PATH_MAX];
    json_t *rows;

    sums_path_write(kind, &listing->ranges, path);
    rows = reach_collect(request, path);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        struct part *part = listing_add(listing);
        part->incarnation = json_count(row, "incarnation");
        part->name = listing_keep(listing, json_text(json_object_get(row, "name")));
        part->reading = reading_from_json(listing, json_object_get(row, "reading"),
                                          json_count(row, "complete_s"));
    }
    if (rows)
        sort_parts(listing);
    json_decref(rows);
}

struct sums *sums_collect(struct request *request, enum tally_kind kind)
{
    struct sums *sums = sums_collect_own(request, kind);

    if (!sums)
        return NULL;
    add_parts_of_others(request, kind, sums->listing);
    /* A node that stops takes its part of the past with it, and does not bring it back. */
    sums->total.complete_s =
        MAX(sums->total.complete_s,
            node_date_s(request->node, atomic_load(&request->node->peers.changed_s)));
    if (sums->listing->sample_count <= LISTED_SAMPLES_MAX)
        return sums;
    sums_free(sums);
    request_end(request, -E2BIG);
    return NULL;
}

void sums_free(struct sums *sums)
{
    if (!sums)
        return;
    listing_free(sums->listing);
    statistics_fini(&sums->total);
    mem_free(sums);
}

void sums_add(struct sums *sums, struct str name, uint64_t incarnation)
{
    const struct part key = {.incarnation = incarnation, .name = name};
    const struct part *parts = sums->listing->rows;
    size_t low = 0;
    size_t end = sums->listing->count;

    while (low < end) { /* the first part that is not below the key */
        size_t middle = low + (end - low) / 2;
        if (compare(&parts[middle], &key) < 0)
            low = middle + 1;
        else
            end = middle;
    }
    for (; low < sums->listing->count && compare(&parts[low], &key) == 0; low++)
        statistics_add(&sums->total, parts[low].reading);
}

const struct statistics *sums_total(const struct sums *sums)
{
    return &sums->total;
}

const struct statistics *sums_find(struct sums *sums, struct str name, uint64_t incarnation)
{
    uint64_t complete_s = sums->total.complete_s;

    statistics_clear(&sums->total);
    sums->total.complete_s = complete_s;
    sums_add(sums, name, incarnation);
    return &sums->total;
}
