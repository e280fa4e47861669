/* SPDX-License-Identifier: Apache-2.0 */
/* What deleting a vhost would remove. Its statistics are old and omit delayed exchanges, so this counts anew. */
#include "admin/api/routes.h"
#include "admin/views/delayed_counts.h"
#include "admin/views/queue_lengths.h"
#include "core/catalog/catalog.h"

static json_t *describe(const struct vhost_view *view, const struct listing *lengths,
                        const struct listing *delayed)
{
    const struct queue_record *queue;
    const struct exchange *exchange;
    struct hamt_iter iter;
    uint64_t messages = 0;
    bool is_known = true;

    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter))) {
        const struct queue_length *length = queue_lengths_find(lengths, queue->name);

        is_known &= length != NULL;
        messages += length ? length->messages : 0;
    }
    hamt_iter_init(&iter, &view->exchanges);
    while ((exchange = view_next_exchange(&iter))) {
        uint64_t held = 0;

        if (exchange->type == EXCHANGE_DELAYED)
            is_known &= delayed_counts_find(delayed, view, exchange, &held);
        messages += held;
    }
    return json_pack("{s:I, s:o}", "queues", (json_int_t)view_queue_count(view), "messages",
                     is_known ? json_integer((json_int_t)messages) : json_null());
}

static void get_contents(struct request *request)
{
    struct listing *lengths = queue_lengths_list(request, request->names[0]);
    const struct vhost *vhost;
    struct listing *delayed;
    struct reclaim_pin pin;

    if (!lengths)
        return;
    delayed = delayed_counts_list(request);
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost)
        request_answer(request, describe(catalog_view(vhost), lengths, delayed));
    else
        request_refuse(request, REQUEST_NOT_FOUND, "Not Found");
    reclaim_unpin(request->node->reclaim, &pin);
    listing_free(delayed);
    listing_free(lengths);
}

static const struct admin_operation operations[] = {
    ROUTE("GET", "/api/vhosts/*/contents", get_contents, FOR_MONITORS, .vhost = 1,
          .help = "count the queues and messages that deleting a virtual host would remove"),
};
const struct route_table vhost_contents_routes = ROUTE_TABLE(operations);
