/* SPDX-License-Identifier: Apache-2.0 */
/* Other nodes are asked for their list of queues, which every release has. */
#include "admin/views/queue_lengths.h"

#include "admin/request/live.h"
#include "admin/request/reach.h"
#include "base/percent.h"
#include "core/queue/model/total.h"

#include <stdlib.h>

#define QUERY                                                                                      \
    "?" REACH_ARGUMENT "=tool&columns=name,consumers,messages_ready,messages_unacknowledged,"      \
    "messages,messages_delayed,message_bytes_ready"

static void add_own(struct listing *listing, const struct queue *queue)
{
    const struct connection_filter *filter = listing->context;
    struct queue_length *row;

    if (!str_equals(queue->vhost, filter->vhost->name))
        return;
    row = listing_add(listing);
    *row = (struct queue_length){listing_keep(listing, queue->name), queue_count(queue),
                                 queue->consumer_count, 0};
    row->messages = queue_total(queue, &row->counts);
}

static void add_those_of_others(const struct request *request, struct str vhost,
                                struct listing *listing)
{
    char path[sizeof "/api/queues/" QUERY + (size_t)3 * UINT8_MAX];
    struct writer w = writer_of(path, sizeof path);
    json_t *rows;

    writer_str(&w, STR("/api/queues/"));
    percent_encode(&w, vhost);
    writer_bytes(&w, QUERY, sizeof QUERY);
    rows = w.failed ? NULL : reach_read_rows(request, path);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        struct queue_length *length = listing_add(listing);

        length->name = listing_keep(listing, json_text(json_object_get(row, "name")));
        length->consumers = (uint32_t)json_count(row, "consumers");
        length->messages = json_count(row, "messages");
        length->counts.ready = json_count(row, "messages_ready");
        length->counts.unacked = json_count(row, "messages_unacknowledged");
        length->counts.delayed = json_count(row, "messages_delayed");
        length->counts.ready_bytes = json_count(row, "message_bytes_ready");
    }
    json_decref(rows);
}

static int compare_names(const void *a, const void *b)
{
    return str_compare(((const struct queue_length *)a)->name,
                       ((const struct queue_length *)b)->name);
}

struct listing *queue_lengths_list(struct request *request, struct str vhost)
{
    static const struct collector collector = {.row_bytes = sizeof(struct queue_length),
                                               .queue = add_own};
    struct connection_filter filter = {0};
    struct listing *listing;

    if (!live_in_vhost(request, vhost, &filter))
        return NULL;
    if (!filter.vhost) { /* It was created between the two looks. */
        request_refuse(request, REQUEST_NOT_FOUND, "Not Found");
        return NULL;
    }
    listing = live_list(request, &collector, &filter);
    if (!listing)
        return NULL;
    add_those_of_others(request, vhost, listing);
    if (listing->count > 0)
        qsort(listing->rows, listing->count, sizeof(struct queue_length), compare_names);
    return listing;
}

const struct queue_length *queue_lengths_find(const struct listing *lengths, struct str name)
{
    const struct queue_length key = {.name = name};

    return lengths->count > 0
               ? bsearch(&key, lengths->rows, lengths->count, sizeof key, compare_names)
               : NULL;
}
