/* SPDX-License-Identifier: Apache-2.0 */
/* The fanout exchange: one set of destinations, whatever the routing key; and others that are fanouts with a
 * filter or a memory. */
#include "core/routing/exchange.h"

#include "core/routing/hops.h"
#include "core/routing/memory_chain.h"
#include "core/routing/route.h"
#include "core/table.h"

#include "base/err.h"

#include <stdio.h>

static void fanout_bind(struct exchange *exchange, const struct edit *edit,
                        const struct binding *binding)
{
    dest_set_add(&exchange->state.all, edit, &binding->target);
}

static void fanout_unbind(struct exchange *exchange, const struct edit *edit,
                          const struct binding *binding)
{
    dest_set_remove(&exchange->state.all, edit, binding->target.mark);
}

static HOT void fanout_route(const struct vhost_view *view, const struct exchange *exchange,
                             const struct route_input *input, struct route_result *out)
{
    (void)view;
    (void)input;
    dest_set_route(&exchange->state.all, out);
}

static void fanout_clear(struct exchange *exchange, const struct edit *edit)
{
    dest_set_clear(&exchange->state.all, edit);
}

const struct exchange_ops fanout_exchange_ops = {
    .name = "fanout",
    .ignores_more_keys = true,
    .bind = fanout_bind,
    .unbind = fanout_unbind,
    .route = fanout_route,
    .clear = fanout_clear,
};

/* ---- in front of a federation link: what the downstream would drop is not queued ---- */

static void upstream_route(const struct vhost_view *view, const struct exchange *exchange,
                           const struct route_input *input, struct route_result *out)
{
    struct hop_target downstream = {0};

    table_find_integer(exchange->arguments, STR("x-max-hops"), &downstream.max_hops);
    table_find_longstr(exchange->arguments, STR("x-downstream-name"), &downstream.cluster);
    table_find_longstr(exchange->arguments, STR("x-downstream-vhost"), &downstream.vhost);
    if (hops_allow(input->headers, STR(HOPS_OF_MESSAGE), &downstream))
        fanout_route(view, exchange, input, out);
}

static int upstream_check(struct str arguments, char *text, size_t cap)
{
    if (table_find_integer(arguments, STR("x-max-hops"), &(int64_t){0}))
        return 0;
    snprintf(text, cap, "Argument x-max-hops missing");
    return ERR_USAGE;
}

const struct exchange_ops federation_upstream_exchange_ops = {
    .name = "x-federation-upstream",
    .depends_on_message = true,
    .ignores_more_keys = true,
    .check_arguments = upstream_check,
    .bind = fanout_bind,
    .unbind = fanout_unbind,
    .route = upstream_route,
    .clear = fanout_clear,
};

/* ---- with a memory ---- */

static void memory_route(const struct vhost_view *view, const struct exchange *exchange,
                         const struct route_input *input, struct route_result *out)
{
    if (route_passes_memory(out, exchange))
        fanout_route(view, exchange, input, out);
    else
        route_add_memory(out, exchange);
}

/* A whole number above 0, also as text. */
static bool is_positive(const struct table_value *value)
{
    if (value->tag != 'S')
        return table_tag_is_integer(value->tag) && value->integer > 0;
    return value->bytes.len > 0 && value->bytes.data[0] > '0' && value->bytes.data[0] <= '9';
}

static int deduplication_check(struct str arguments, char *text, size_t cap)
{
    struct table_value value;
    const char *wrong = NULL;

    if (!table_find(arguments, STR("x-cache-size"), &value) || !is_positive(&value))
        wrong = "Missing or invalid argument, 'x-cache-size' must be an integer greater than 0";
    else if (table_find(arguments, STR("x-cache-ttl"), &value) && !is_positive(&value))
        wrong = "Invalid argument, 'x-cache-ttl' must be an integer greater than 0";
    else if (table_find(arguments, STR("x-cache-persistence"), &value) &&
             (value.tag != 'S' ||
              (!str_equals(value.bytes, STR("disk")) && !str_equals(value.bytes, STR("memory")))))
        wrong = "Invalid argument, 'x-cache-persistence' must be either 'disk' or 'memory'";
    if (!wrong)
        return 0;
    snprintf(text, cap, "%s", wrong);
    return ERR_USAGE;
}

static int recent_history_check(struct str arguments, char *text, size_t cap)
{
    struct table_value value;
    char shown[100];

    if (!table_find(arguments, STR("x-recent-history-length"), &value) ||
        (table_tag_is_integer(value.tag) && value.integer > 0))
        return 0;
    table_term_text(&value, shown, sizeof shown);
    snprintf(text, cap, "Invalid argument %s, 'x-recent-history-length' must be a positive integer",
             shown);
    return ERR_USAGE;
}

const struct exchange_ops deduplication_exchange_ops = {
    .name = "x-message-deduplication",
    .depends_on_message = true, /* a mandatory one is looked at more closely */
    .ignores_more_keys = true,
    .has_memory = true,
    .check_arguments = deduplication_check,
    .bind = fanout_bind,
    .unbind = fanout_unbind,
    .route = memory_route,
    .clear = fanout_clear,
};

const struct exchange_ops recent_history_exchange_ops = {
    .name = "x-recent-history",
    .depends_on_message = true,
    .ignores_more_keys = true,
    .has_memory = true,
    .check_arguments = recent_history_check,
    .bind = fanout_bind,
    .unbind = fanout_unbind,
    .route = memory_route,
    .clear = fanout_clear,
};
