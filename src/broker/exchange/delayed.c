/* SPDX-License-Identifier: Apache-2.0 */
/* Queues of x-delayed-message exchanges, and the way of their messages when the time has come. */
#include "broker/exchange/delayed.h"

#include "base/mem.h"
#include "broker/session/session.h"
#include "core/table.h"

/* The value of x-delay may become wider. */
#define HEADERS_MORE 8U

/* ---- the queue ---- */

/* Its exchange, as the catalog has it now; NULL: that is gone. */
static const struct exchange *exchange_of(const struct vhost_view *view, const struct queue *queue)
{
    const struct exchange *exchange =
        view_find_exchange(view, queue->settings.effective.dead_letter_exchange);
    char name[DELAYED_NAME_MAX];

    return exchange && str_equals(delayed_queue_name(exchange, name), queue->name) ? exchange
                                                                                   : NULL;
}

/* ---- the time has come ---- */

/* The delay becomes a negative number. So RabbitMQ's plugin tells what it was, and no further exchange delays the message. */
static struct str write_headers(struct writer *w, struct str headers, uint32_t delay_ms)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;
    bool has_delay = false;

    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &value)) {
        if (!str_equals(name, STR("x-delay"))) {
            table_put(w, name, &value);
        } else if (!has_delay) {
            table_put_i64(w, name, -(int64_t)delay_ms);
            has_delay = true;
        }
    }
    return str_of(w->start, writer_len(w));
}

/* By all keys that the message had. False: that takes too many steps. */
static bool find_targets(struct broker_shard *here, const struct queue *queue,
                         const struct publication *letter)
{
    struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    const struct vhost_view *view = vhost ? broker_route_view(here, vhost) : NULL;
    const struct exchange *exchange = view ? exchange_of(view, queue) : NULL;

    here->route.count = 0;
    return !exchange || publication_route(here, view, exchange, letter);
}

bool delayed_would_be_dropped(struct broker_shard *here, const struct vhost_view *view,
                              const struct exchange *exchange,
                              const struct publication *publication)
{
    struct publication due = *publication;
    bool is_routed;

    due.delay_ms = 0;
    here->route.passes_memories = true;
    is_routed = publication_route(here, view, exchange, &due);
    here->route.passes_memories = false;
    return is_routed && here->route.count == 0;
}

uint8_t *delayed_route(struct broker_shard *here, const struct queue *queue,
                       const struct message *message, struct publication *letter,
                       bool *is_too_costly)
{
    size_t size;
    uint8_t *table;
    struct writer w;

    publication_read_again(message, letter);
    size = letter->props.headers.len + HEADERS_MORE;
    table = mem_alloc(size);
    w = writer_of(table, size);
    letter->props.headers = write_headers(&w, letter->props.headers, letter->delay_ms);
    letter->delay_ms = 0;
    *is_too_costly = !find_targets(here, queue, letter);
    return table;
}
