/* SPDX-License-Identifier: Apache-2.0 */
/* Each node counts by user and vhost. The node that was asked adds up what its caller may see. */
#include "admin/totals/object_totals.h"

#include "admin/request/reach.h"
#include "broker/stats/listing.h"
#include "core/catalog/catalog.h"
#include "core/stream/stream.h"

#define ANSWER_MS 60000U

/* Connections of one user, or consumers in one vhost. A name may have several rows. */
struct count_row {
    bool is_of_user;
    struct str name;
    uint64_t connections;
    uint64_t channels;
    uint64_t consumers;
};

/* Most brokers have few users and vhosts, so one of the last rows has the name. */
#define ROWS_SEARCHED 16U

static struct count_row *row_of(struct listing *listing, bool is_of_user, struct str name)
{
    struct count_row *row;

    for (size_t i = 1; i <= ROWS_SEARCHED && i <= listing->count; i++) {
        row = (struct count_row *)listing->rows + (listing->count - i);
        if (row->is_of_user == is_of_user && str_equals(row->name, name))
            return row;
    }
    row = listing_add(listing);
    row->is_of_user = is_of_user;
    row->name = listing_keep(listing, name);
    return row;
}

static void count_connection(struct listing *listing, struct connection *connection)
{
    struct count_row *row = row_of(listing, true, identity_name(&connection->identity));

    row->connections++;
    row->channels += connection->channel_count;
}

static void count_queue(struct listing *listing, const struct queue *queue)
{
    if (queue->consumer_count > 0 &&
        (queue->state == QUEUE_LIVE || queue->ref.type == QUEUE_STREAM))
        row_of(listing, false, queue->vhost)->consumers += queue_listed_consumers(queue);
}

json_t *object_totals_own_rows(struct request *request)
{
    static const struct collector collector = {.row_bytes = sizeof(struct count_row),
                                               .connection = count_connection,
                                               .queue = count_queue,
                                               .takes_followers = true};
    struct listing *listing;
    json_t *rows;
    int rc = listing_collect(request->node, &collector, NULL, ANSWER_MS, &listing);

    if (rc != 0) {
        request_end(request, rc);
        return NULL;
    }
    rows = json_array();
    for (size_t i = 0; i < listing->count; i++) {
        const struct count_row *row = (const struct count_row *)listing->rows + i;
        json_array_append_new(
            rows, json_pack("{s:o, s:I, s:I, s:I}", row->is_of_user ? "user" : "vhost",
                            json_of_text(row->name), "connections", (json_int_t)row->connections,
                            "channels", (json_int_t)row->channels, "consumers",
                            (json_int_t)row->consumers));
    }
    listing_free(listing);
    return rows;
}

/* ---- adding up, under a pin of the catalog ---- */

static bool is_seen(const struct request *request, const json_t *row)
{
    const json_t *user = json_object_get(row, "user");
    const struct vhost *vhost;

    if (caller_is_monitor(&request->caller))
        return true;
    if (user)
        return str_equals(json_text(user), identity_name(&request->caller.identity));
    vhost = catalog_find_vhost(request->node->catalog, json_text(json_object_get(row, "vhost")));
    return vhost && caller_sees_vhost(&request->caller, vhost);
}

static json_int_t sum_of(const struct request *request, const json_t *rows, const char *column)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < json_array_size(rows); i++)
        if (is_seen(request, json_array_get(rows, i)))
            sum += json_count(json_array_get(rows, i), column);
    return (json_int_t)sum;
}

static json_t *add_up(const struct request *request, const json_t *rows)
{
    const struct vhost *vhost;
    struct hamt_iter iter;
    json_int_t exchanges = 0;
    json_int_t queues = 0;

    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        if (caller_is_monitor(&request->caller) || caller_sees_vhost(&request->caller, vhost)) {
            exchanges += (json_int_t)catalog_view(vhost)->exchanges.count;
            queues += (json_int_t)view_queue_count(catalog_view(vhost));
        }
    return json_pack("{s:I, s:I, s:I, s:I, s:I}", "channels", sum_of(request, rows, "channels"),
                     "connections", sum_of(request, rows, "connections"), "consumers",
                     sum_of(request, rows, "consumers"), "exchanges", exchanges, "queues", queues);
}

json_t *object_totals(struct request *request)
{
    json_t *rows = object_totals_own_rows(request);
    struct reclaim_pin pin;
    json_t *others;
    json_t *totals;

    if (!rows)
        return NULL;
    others = reach_collect(request, "/api/cluster/totals");
    json_array_extend(rows, others);
    reclaim_pin(request->node->reclaim, &pin);
    totals = add_up(request, rows);
    reclaim_unpin(request->node->reclaim, &pin);
    json_decref(others);
    json_decref(rows);
    return totals;
}
