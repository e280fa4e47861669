/* SPDX-License-Identifier: Apache-2.0 */
/* One more listing, which reads only the queues that are chosen. */
#include "admin/views/queue_samples.h"

#include "base/compare.h"
#include "base/mem.h"
#include "broker/stats/listing.h"
#include "core/queue/model/queue.h"

#include <stdlib.h>

#define ANSWER_MS 60000U

/* The listing's context: incarnations, the lowest first. */
struct choice {
    size_t count;
    uint64_t incarnations[];
};

struct sampled_row {
    size_t place; /* in the choice */
    const struct reading *counted;
};

static void add_if_chosen(struct listing *listing, const struct queue *queue)
{
    const struct choice *choice = listing->context;
    const uint64_t *found = bsearch(&queue->ref.incarnation, choice->incarnations, choice->count,
                                    sizeof *choice->incarnations, compare_u64);
    struct sampled_row *row;

    if (!found)
        return;
    row = listing_add(listing);
    row->place = (size_t)(found - choice->incarnations);
    row->counted = queue_reading(listing, queue);
}

static int compare_chosen(const void *a, const void *b)
{
    return compare_u64(&((const struct chosen_queue *)a)->incarnation,
                       &((const struct chosen_queue *)b)->incarnation);
}

struct listing *queue_samples_take(struct request *request, const struct sample_ranges *ranges,
                                   struct chosen_queue *queues, size_t count)
{
    static const struct collector collector = {.row_bytes = sizeof(struct sampled_row),
                                               .queue = add_if_chosen};
    struct choice *choice = mem_alloc(sizeof *choice + (count + 1) * sizeof *choice->incarnations);
    const struct sampled_row *rows;
    struct listing *listing;
    int rc;

    qsort(queues, count, sizeof *queues, compare_chosen);
    choice->count = count;
    for (size_t i = 0; i < count; i++) {
        choice->incarnations[i] = queues[i].incarnation;
        *queues[i].counted = NULL;
    }
    rc = listing_collect_samples(request->node, &collector, choice, ranges, ANSWER_MS, &listing);
    if (rc != 0) {
        request_end(request, rc);
        return NULL;
    }
    rows = listing->rows;
    for (size_t i = 0; i < listing->count; i++)
        *queues[rows[i].place].counted = rows[i].counted;
    return listing;
}
