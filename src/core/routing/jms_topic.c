/* SPDX-License-Identifier: Apache-2.0 */
/* The JMS topic exchange gives a message to every binding whose selector is true of its headers. */
#include "core/routing/exchange.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/routing/jms_selector.h"
#include "core/routing/route_internal.h"
#include "core/table.h"

#include <stdio.h>

#define SELECTOR_ARGUMENT STR("rjms_erlang_selector")

/* Immutable. Owner: the exchange's state. Freed by: drop_selector, by way of reclaim. */
struct selector {
    struct hamt_item item; /* the binding's */
    const struct binding *binding;
    struct sql_program *program;
    uint64_t stamp; /* the edit that made it */
};

/* As in JMS, a binding without a selector takes every message. */
static struct sql_program *compile_binding(struct str arguments, char error[JMS_SELECTOR_ERROR_MAX])
{
    struct table_value text = {.tag = 'S', .bytes = STR("true.")};

    if (!table_find(arguments, SELECTOR_ARGUMENT, &text) || text.tag == 'S')
        return jms_selector_compile(text.bytes, error);
    snprintf(error, JMS_SELECTOR_ERROR_MAX, "it is not a string");
    return NULL;
}

static int jms_check_binding(struct str key, struct str arguments, char *text, size_t cap)
{
    char error[JMS_SELECTOR_ERROR_MAX];
    struct sql_program *program = compile_binding(arguments, error);

    (void)key;
    if (!program) {
        snprintf(text, cap, "cannot parse selector in 'rjms_erlang_selector': %s", error);
        return ERR_USAGE;
    }
    mem_free(program);
    return 0;
}

static void jms_bind(struct exchange *exchange, const struct edit *edit,
                     const struct binding *binding)
{
    char error[JMS_SELECTOR_ERROR_MAX];
    struct sql_program *program = compile_binding(binding->arguments, error);
    struct selector *selector;

    if (!program) /* A later release may have accepted it. It matches nothing here. */
        return;
    selector = mem_alloc(sizeof *selector);
    *selector = (struct selector){binding->item, binding, program, edit->stamp};
    hamt_put(&exchange->state.selectors, edit, &selector->item);
}

static void drop_selector(const struct edit *edit, struct hamt_item *item)
{
    struct selector *selector = CONTAINER_OF(item, struct selector, item);

    edit_dispose(edit, selector->program, selector->stamp);
    edit_dispose(edit, selector, selector->stamp);
}

static void jms_unbind(struct exchange *exchange, const struct edit *edit,
                       const struct binding *binding)
{
    struct hamt_item *item =
        hamt_remove(&exchange->state.selectors, edit, binding->item.hash, binding->item.key);

    if (item)
        drop_selector(edit, item);
}

static void jms_route(const struct vhost_view *view, const struct exchange *exchange,
                      const struct route_input *input, struct route_result *out)
{
    const struct selector *selector;
    struct hamt_iter iter;

    (void)view;
    hamt_iter_init(&iter, &exchange->state.selectors);
    while (!route_gave_up(out) && (selector = (const struct selector *)hamt_iter_next(&iter))) {
        out->steps += input->headers.len / ROUTE_BYTES_PER_STEP;
        if (sql_matches_headers(selector->program, input->headers, &out->steps))
            route_add_inline(out, &selector->binding->target);
    }
}

static void jms_clear(struct exchange *exchange, const struct edit *edit)
{
    hamt_clear(&exchange->state.selectors, edit, drop_selector);
}

const struct exchange_ops jms_topic_exchange_ops = {
    .name = "x-jms-topic",
    .depends_on_message = true,
    .ignores_more_keys = true,
    .check_binding = jms_check_binding,
    .bind = jms_bind,
    .unbind = jms_unbind,
    .route = jms_route,
    .clear = jms_clear,
};
