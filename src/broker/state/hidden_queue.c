/* SPDX-License-Identifier: Apache-2.0 */
/* An argument of a hidden queue names its exchange, and its own name tells whether that is still the same one. */
#include "broker/state/hidden_queue.h"

#include "broker/state/delayed_queue.h"
#include "core/table.h"

#include <stdio.h>

struct str memory_queue_name(uint64_t incarnation, char text[MEMORY_NAME_MAX])
{
    int length = snprintf(text, MEMORY_NAME_MAX, MEMORY_QUEUE_PREFIX "%llu",
                          (unsigned long long)incarnation);

    return str_of(text, (size_t)length);
}

const struct queue_record *memory_queue_of(const struct vhost_view *view, uint64_t incarnation)
{
    char text[MEMORY_NAME_MAX];

    return view->hidden_queues > 0 ? view_find_any_queue(view, memory_queue_name(incarnation, text))
                                   : NULL;
}

const struct exchange *hidden_queue_exchange(const struct vhost_view *view, struct str name,
                                             struct str arguments)
{
    bool is_memory = queue_name_is_memory(name);
    char text[MEMORY_NAME_MAX + DELAYED_NAME_MAX];
    const struct exchange *exchange;
    struct str exchange_name;

    if (!table_find_longstr(
            arguments, is_memory ? STR(MEMORY_EXCHANGE_ARGUMENT) : STR("x-dead-letter-exchange"),
            &exchange_name))
        return NULL;
    exchange = view_find_exchange(view, exchange_name);
    if (!exchange)
        return NULL;
    return str_equals(name, is_memory ? memory_queue_name(exchange->incarnation, text)
                                      : delayed_queue_name(exchange, text))
               ? exchange
               : NULL;
}
