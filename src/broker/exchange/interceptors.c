/* SPDX-License-Identifier: Apache-2.0 */
/* The times of arrival and of sending, and the name of the node, under RabbitMQ's names. */
#include "broker/exchange/interceptors.h"

#include "base/clock.h"
#include "base/mem.h"
#include "core/amqp10/convert.h"
#include "core/image.h"
#include "core/table.h"

/* This is enough for both headers without the node's name, for the length of a new table, and for the timestamp. */
#define MORE_BYTES 64U

static bool is_to_be_set(uint32_t mode, bool is_there)
{
    return mode == INTERCEPTOR_OVERWRITES || (mode == INTERCEPTOR_ADDS && !is_there);
}

static bool sets_header(uint32_t mode, struct str headers, struct str name)
{
    struct table_value value;

    return is_to_be_set(mode, mode == INTERCEPTOR_ADDS && table_find(headers, name, &value));
}

static void copy_others(struct writer *w, struct str headers, bool sets_time, bool sets_node)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;

    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &value))
        if (!(sets_time && str_equals(name, HEADER_RECEIVED_TIME)) &&
            !(sets_node && str_equals(name, HEADER_ROUTED_BY)))
            table_put(w, name, &value);
}

void interceptors_apply(struct broker_shard *here, struct publication *publication,
                        struct message *message)
{
    const struct node_settings *settings = &here->node->settings;
    struct content_props props = publication->props;
    bool sets_time =
        sets_header(settings->interceptors.timestamp, props.headers, HEADER_RECEIVED_TIME);
    bool sets_node =
        sets_header(settings->interceptors.routing_node, props.headers, HEADER_ROUTED_BY);
    bool sets_property =
        is_to_be_set(settings->interceptors.timestamp, props.flags & CONTENT_HAS_TIMESTAMP);
    uint32_t more_bytes = MORE_BYTES + (uint32_t)settings->name.len;
    uint64_t now_ms = clock_wall_ms();
    struct writer w;

    if (!sets_time && !sets_node && !sets_property)
        return;
    w = writer_of(mem_alloc(props.headers.len + more_bytes), props.headers.len + more_bytes);
    copy_others(&w, props.headers, sets_time, sets_node);
    if (sets_time)
        table_put_i64(&w, HEADER_RECEIVED_TIME, (int64_t)now_ms);
    if (sets_node)
        table_put_longstr(&w, HEADER_ROUTED_BY, settings->name);
    if (sets_property) {
        props.flags |= CONTENT_HAS_TIMESTAMP;
        props.timestamp = now_ms / 1000;
    }
    props.flags |= CONTENT_HAS_HEADERS;
    props.headers = writer_text(&w);
    image_replace_properties(here->shard, &here->queues.descriptors, message, &props, more_bytes);
    mem_free(w.start);
    publication_follow(publication, message);
}

void interceptors_stamp(struct broker_shard *here, struct message *message)
{
    struct content_props props;
    struct writer w;

    message_separate(here->shard, &here->queues.descriptors, message);
    if (content_props_parse(message_properties(message), &props) != 0)
        return;
    w = writer_of(mem_alloc(props.headers.len + MORE_BYTES), props.headers.len + MORE_BYTES);
    table_copy_without(&w, props.headers, &HEADER_SENT_TIME, 1);
    table_put_i64(&w, HEADER_SENT_TIME, (int64_t)clock_wall_ms());
    props.flags |= CONTENT_HAS_HEADERS;
    props.headers = writer_text(&w);
    image_replace_properties(here->shard, &here->queues.descriptors, message, &props, MORE_BYTES);
    mem_free(w.start);
}

void interceptors_deliver(struct subscription *subscription, struct message *message, uint64_t tag,
                          void (*deliver)(struct subscription *subscription,
                                          struct message *message, uint64_t tag))
{
    struct broker_shard *here = subscription->session->broker;
    struct message copy = message_reference(here->shard, message);

    interceptors_stamp(here, &copy);
    deliver(subscription, &copy, tag);
    message_unref(here->shard, &here->queues.descriptors, &copy);
}
