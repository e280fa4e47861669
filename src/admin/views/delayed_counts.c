/* SPDX-License-Identifier: Apache-2.0 */
/* An exchange keeps its messages in a hidden queue. A replica's count stands in when the leader gives none. */
#include "admin/views/delayed_counts.h"

#include "admin/request/reach.h"
#include "broker/exchange/delayed.h"
#include "core/catalog/catalog.h"

#define ANSWER_MS 60000U

struct delayed_row {
    uint64_t queue; /* incarnation */
    uint64_t messages;
    bool is_leader;
};

static void count_delayed(struct listing *listing, const struct queue *queue)
{
    struct queue_counts counts;
    struct delayed_row *row;

    if (!queue->is_hidden || queue->is_memory)
        return;
    counts = queue_count(queue);
    row = listing_add(listing);
    *row = (struct delayed_row){queue->ref.incarnation, counts.delayed + counts.ready + counts.dead,
                                queue->state == QUEUE_LIVE};
}

static bool has_delayed(const struct request *request)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    size_t hidden = 0;

    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        hidden += catalog_view(vhost)->hidden_queues;
    reclaim_unpin(request->node->reclaim, &pin);
    return hidden > 0;
}

static struct listing *list_own(const struct request *request)
{
    static const struct collector collector = {
        .row_bytes = sizeof(struct delayed_row), .queue = count_delayed, .takes_followers = true};
    struct listing *counts;

    return has_delayed(request) &&
                   listing_collect(request->node, &collector, NULL, ANSWER_MS, &counts) == 0
               ? counts
               : NULL;
}

void delayed_counts_answer_own(struct request *request)
{
    struct listing *counts = list_own(request);
    json_t *rows = json_array();

    for (size_t i = 0; counts && i < counts->count; i++) {
        const struct delayed_row *row = (const struct delayed_row *)counts->rows + i;

        if (row->is_leader)
            json_array_append_new(rows, json_pack("{s:I, s:I}", "queue", (json_int_t)row->queue,
                                                  "messages", (json_int_t)row->messages));
    }
    listing_free(counts);
    request_answer(request, rows);
}

struct listing *delayed_counts_list(const struct request *request)
{
    struct listing *counts = list_own(request);
    json_t *others;

    if (!counts)
        return NULL;
    others = reach_read_rows(request, DELAYED_COUNTS_PATH);
    for (size_t i = 0; i < json_array_size(others); i++) {
        const json_t *other = json_array_get(others, i);
        struct delayed_row *row = listing_add(counts);

        *row =
            (struct delayed_row){json_count(other, "queue"), json_count(other, "messages"), true};
    }
    json_decref(others);
    return counts;
}

bool delayed_counts_find(const struct listing *counts, const struct vhost_view *view,
                         const struct exchange *exchange, uint64_t *messages)
{
    const struct queue_record *queue = delayed_queue_find(view, exchange);
    bool is_found = false;

    *messages = 0;
    if (!queue)
        return true;
    for (size_t i = 0; counts && i < counts->count; i++) {
        const struct delayed_row *row = (const struct delayed_row *)counts->rows + i;

        if (row->queue == queue->ref.incarnation && (!is_found || row->is_leader)) {
            *messages = row->messages;
            is_found = true;
        }
    }
    return is_found;
}
