/* SPDX-License-Identifier: Apache-2.0 */
/* What every publish is checked for, and what it is routed by. */
#include "broker/session/publication.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/clock.h"
#include "base/compare.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/policy/arguments.h"
#include "broker/session/deliver.h"
#include "broker/session/outbox.h"
#include "core/mqtt_names.h"
#include "core/queue/index/holds.h"
#include "core/routing/memory_chain.h"
#include "core/table.h"

#include <stdlib.h>

/* ---- reading ---- */

static int check_user(const struct identity *identity, const struct content_props *props,
                      struct refusal *refusal)
{
    if (!(props->flags & CONTENT_HAS_USER_ID) || !identity ||
        (identity->tags & USER_IMPERSONATOR) || str_equals(props->user_id, identity_name(identity)))
        return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "user_id property set to '%.*s' but authenticated user was '%.*s'",
                  STR_ARG(props->user_id), STR_ARG(identity_name(identity)));
}

/* From Unix time to the shard's clock; 0: it has come. By the wall clock of now, which may have been set since the
 * start. Equal times give equal results, so that their messages keep their order. */
static uint64_t due_at(int64_t unix_ms)
{
    int64_t now_ms = (int64_t)clock_wall_ms();

    if (unix_ms <= now_ms)
        return 0;
    return (uint64_t)(MIN(unix_ms, now_ms + (int64_t)HOLD_MAX_MS) - clock_wall_offset_ms());
}

/* A timestamp of AMQP 0-9-1 has seconds. */
static uint64_t read_due(const struct table_value *value)
{
    int64_t unix_ms;

    if (value->tag == 'T')
        return due_at((int64_t)MIN(value->timestamp, (uint64_t)INT64_MAX / 1000) * 1000);
    return table_value_to_integer(value, &unix_ms) ? due_at(unix_ms) : 0;
}

/* As with RabbitMQ's plugin, a delay that is out of range is none. */
static uint32_t read_delay(const struct table_value *value)
{
    int64_t ms;

    return table_value_to_integer(value, &ms) && ms > 0 && ms <= UINT32_MAX ? (uint32_t)ms : 0;
}

/* All that matters to the broker, in one pass. */
static void read_headers(struct publication *out)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;

    table_iter_init(&iter, out->props.headers);
    while (table_next(&iter, &name, &value)) {
        if (str_equals(name, STR("CC")))
            out->has_copies = true;
        else if (str_equals(name, STR("BCC")))
            out->has_copies = out->has_bcc = true;
        else if (str_equals(name, STR("x-opt-delivery-time")))
            out->due_ms = read_due(&value);
        else if (str_equals(name, STR("x-opt-delivery-delay")))
            out->has_delivery_delay = true;
        else if (str_equals(name, STR("x-delay")))
            out->delay_ms = read_delay(&value);
        else if (value.tag != 'S' && mqtt_names_private_header(name))
            out->has_mqtt_headers = true;
    }
}

static COLD bool finds_replies(const struct publication *publication)
{
    struct reply_address *addresses;
    uint32_t count = publication_replies(publication, &addresses);

    mem_free(addresses);
    return count > 0;
}

static inline bool has_replies(const struct publication *publication)
{
    struct reply_address address;

    return publication->exchange.len == 0 &&
           (reply_address_parse(publication->routing_key, &address) ||
            (publication->has_copies && finds_replies(publication)));
}

static int read_properties(const struct session *session, const struct identity *author,
                           struct publication *out, struct refusal *refusal)
{
    const struct content_props *props = &out->props;

    if (check_user(author, props, refusal) != 0)
        return ERR_REFUSED;
    if ((props->flags & CONTENT_HAS_EXPIRATION) &&
        arguments_expiration(props->expiration, &out->ttl_ms, refusal) != 0)
        return ERR_REFUSED;
    out->is_persistent = content_is_persistent(props);
    out->has_copies = false;
    out->has_bcc = false;
    out->has_delivery_delay = false;
    out->has_mqtt_headers = false;
    out->due_ms = 0;
    out->delay_ms = 0;
    if (props->flags & CONTENT_HAS_HEADERS)
        read_headers(out);
    out->has_replies = has_replies(out);
    out->wants_reply =
        (props->flags & CONTENT_HAS_REPLY_TO) && str_equals(props->reply_to, STR(REPLY_TO_NAME));
    /* A client that has left during an alarm has lost its consumers, but its messages still count. */
    if (out->wants_reply && !session->reply &&
        !(session->connection && session->connection->has_departed))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "fast reply consumer does not exist");
    return 0;
}

int publication_read(const struct session *session, const struct identity *author,
                     const struct message *message, struct publication *out,
                     struct refusal *refusal)
{
    out->exchange = message_exchange(message);
    out->routing_key = message_routing_key(message);
    out->ttl_ms = UINT64_MAX;
    if (content_props_parse(message_properties(message), &out->props) != 0)
        return ERR_CORRUPT;
    return read_properties(session, author, out, refusal);
}

void publication_read_again(const struct message *message, struct publication *out)
{
    struct refusal ignored;

    *out = (struct publication){
        .exchange = message_exchange(message),
        .routing_key = message_routing_key(message),
        .ttl_ms = UINT64_MAX,
    };
    BUG_ON(content_props_parse(message_properties(message), &out->props) != 0,
           "a queued message has broken properties");
    if ((out->props.flags & CONTENT_HAS_EXPIRATION) &&
        arguments_expiration(out->props.expiration, &out->ttl_ms, &ignored) != 0)
        out->ttl_ms = UINT64_MAX;
    if (out->props.flags & CONTENT_HAS_HEADERS)
        read_headers(out);
}

void publication_read_address(struct publication *publication, bool uses_copies)
{
    read_headers(publication);
    publication->due_ms = 0; /* the queue that it comes from has minded that time */
    publication->has_copies &= uses_copies;
    publication->has_replies = has_replies(publication);
}

void publication_follow(struct publication *publication, const struct message *message)
{
    publication->exchange = message_exchange(message);
    publication->routing_key = message_routing_key(message);
    BUG_ON(content_props_parse(message_properties(message), &publication->props) != 0,
           "a message on its way has broken properties");
}

/* ---- further routing keys ---- */

struct key_list {
    struct str *keys;
    uint32_t count;
    uint32_t capacity;
};

static void add_key(struct key_list *list, struct str key)
{
    ARRAY_RESERVE(list->keys, list->capacity, list->count + 1, 8);
    list->keys[list->count++] = key;
}

/* One of CC and BCC: an array of routing keys. RabbitMQ takes longstr members and ignores others. */
static int add_keys(struct key_list *list, struct str headers, struct str name,
                    struct refusal *refusal)
{
    struct table_value value;
    struct table_value key;
    struct table_iter iter;

    if (!table_find(headers, name, &value))
        return 0;
    if (value.tag != 'A')
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "invalid message: {unacceptable_type_in_header,\"%.*s\",%s}", STR_ARG(name),
                      table_type_name(value.tag));
    table_iter_init(&iter, value.bytes);
    while (array_next(&iter, &key))
        if (key.tag == 'S')
            add_key(list, key.bytes);
    return 0;
}

int publication_copies(const struct publication *publication, struct str **keys, uint32_t *count,
                       struct refusal *refusal)
{
    struct key_list list = {0};
    struct str headers = publication->props.headers;

    *keys = NULL;
    *count = 0;
    if (add_keys(&list, headers, STR("CC"), refusal) != 0 ||
        add_keys(&list, headers, STR("BCC"), refusal) != 0) {
        mem_free(list.keys);
        return ERR_REFUSED;
    }
    *keys = list.keys;
    *count = list.count;
    return 0;
}

/* An address has one spelling, so equal addresses are equal keys. */
uint32_t publication_replies(const struct publication *publication, struct reply_address **out)
{
    struct key_list list = {0};
    struct refusal refusal;
    uint32_t count = 0;

    if (publication->has_copies &&
        publication_copies(publication, &list.keys, &list.count, &refusal) == 0)
        list.capacity = list.count;
    add_key(&list, publication->routing_key);
    qsort(list.keys, list.count, sizeof *list.keys, compare_strs);
    *out = mem_alloc(list.count * sizeof **out);
    for (uint32_t i = 0; i < list.count; i++)
        if (i == 0 || !str_equals(list.keys[i], list.keys[i - 1]))
            count += reply_address_parse(list.keys[i], &(*out)[count]);
    mem_free(list.keys);
    return count;
}

/* ---- routing ---- */

int publication_input(const struct publication *publication, struct route_input *input,
                      struct refusal *refusal)
{
    struct str *copies;
    int rc;

    *input = (struct route_input){.routing_key = publication->routing_key,
                                  .headers = publication->props.headers,
                                  .properties = &publication->props,
                                  .has_delay = publication->delay_ms != 0};
    if (LIKELY(!publication->has_copies))
        return 0;
    rc = publication_copies(publication, &copies, &input->more_key_count, refusal);
    input->more_keys = copies;
    return rc;
}

#define ROUTE_STEPS_PER_WORK 4U

/* Applies a migration's forwarding to the route. Returns false, and leaves no target, if routing took too many steps. */
static bool finish_route(struct broker_shard *here, const struct vhost_view *view,
                         const struct exchange *exchange, const struct route_input *input)
{
    struct route_result *out = &here->route;

    if (UNLIKELY(view->has_outbox))
        outbox_divert(here->node, view, exchange, input, out);
    here->work += out->steps / ROUTE_STEPS_PER_WORK;
    if (LIKELY(!route_gave_up(out)))
        return true;
    out->count = 0;
    out->memories = 0;
    return false;
}

static bool route_within_limit(struct broker_shard *here, const struct vhost_view *view,
                               const struct exchange *exchange, const struct route_input *input)
{
    route(view, exchange, input, &here->route);
    return finish_route(here, view, exchange, input);
}

uint32_t route_count_copies(const struct node *node, const struct queue_ref *targets,
                            uint32_t count)
{
    uint32_t own = 0;

    for (uint32_t i = 0; i < count; i++)
        own += targets[i].type != QUEUE_CLASSIC || targets[i].shard == node_link_shard(node);
    return own + (own < count);
}

/* An exchange that remembers routes the message once more, when a publisher without confirms can no longer be told. So the
 * whole way is tried now. */
static COLD bool route_behind_memories(struct broker_shard *here, const struct vhost_view *view,
                                       const struct exchange *exchange,
                                       const struct route_input *input)
{
    bool has_branches = here->route.count > 1;
    bool is_within_limit;

    here->route.passes_memories = true;
    is_within_limit = route_within_limit(here, view, exchange, input);
    here->route.passes_memories = false;
    here->route.copies_behind_memories =
        route_count_copies(here->node, here->route.queues, here->route.count);
    if (!is_within_limit || !has_branches)
        return is_within_limit && route_within_limit(here, view, exchange, input);
    route_stop_at_memories(view, exchange, input, CHAIN_BEFORE_MEMORY, &here->route);
    return finish_route(here, view, exchange, input);
}

bool broker_route(struct broker_shard *here, const struct vhost_view *view,
                  const struct exchange *exchange, const struct route_input *input)
{
    here->route.copies_behind_memories = 0;
    return route_within_limit(here, view, exchange, input) &&
           (LIKELY(here->route.memories == 0) || here->route.passes_memories ||
            route_behind_memories(here, view, exchange, input));
}

/* The caller frees out->more_keys. Nobody could be told of invalid CC or BCC keys, so then the message's own key routes it. */
static void read_usable_input(const struct publication *publication, struct route_input *out)
{
    struct refusal refusal;

    if (publication_input(publication, out, &refusal) != 0)
        out->more_key_count = 0;
}

bool publication_route(struct broker_shard *here, const struct vhost_view *view,
                       const struct exchange *exchange, const struct publication *publication)
{
    struct route_input input;
    bool is_routed;

    read_usable_input(publication, &input);
    is_routed = broker_route(here, view, exchange, &input);
    mem_free((void *)(uintptr_t)input.more_keys);
    return is_routed;
}

bool publication_route_onward(struct broker_shard *here, const struct vhost_view *view,
                              const struct exchange *exchange,
                              const struct publication *publication, bool has_itinerary)
{
    struct route_input input;
    bool is_routed;

    read_usable_input(publication, &input);
    here->route.copies_behind_memories = 0;
    route_stop_at_memories(view, exchange, &input,
                           has_itinerary ? CHAIN_IN_ITINERARY : CHAIN_BEHIND_MEMORY, &here->route);
    is_routed = finish_route(here, view, exchange, &input);
    mem_free((void *)(uintptr_t)input.more_keys);
    return is_routed;
}
