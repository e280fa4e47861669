/* SPDX-License-Identifier: Apache-2.0 */
/* Events of threads that are no shard. */
#include "broker/events/event.h"

#include "base/mem.h"
#include "broker/state/broker_shard.h"
#include "io/call.h"

/* Freed by: the end of its call. */
struct posted_event {
    struct call call;
    const char *key;
    struct str headers;
    char bytes[];
};

static void publish(struct call *call, struct shard *shard)
{
    const struct posted_event *posted = CONTAINER_OF(call, struct posted_event, call);
    struct table_value value;
    struct table_iter iter;
    struct event event;
    struct str name;

    if (event_begin(&event, broker_of(shard))) {
        table_iter_init(&iter, posted->headers);
        while (table_next(&iter, &name, &value))
            event_put_value(&event, name, &value);
        event_end(&event, posted->key);
    }
    call_end(call, 0);
}

static void free_posted(struct call *call)
{
    mem_free(CONTAINER_OF(call, struct posted_event, call));
}

void event_post(struct node *node, const char *key, struct str headers)
{
    struct posted_event *posted;
    char *bytes;

    if (!events_have_listeners(node))
        return;
    posted = mem_alloc_zero(sizeof *posted + headers.len);
    bytes = posted->bytes;
    posted->call.ended = free_posted;
    posted->key = key;
    posted->headers = str_place(headers, &bytes);
    call_start(&posted->call, node->shards->shards[CATALOG_SHARD], publish);
}
