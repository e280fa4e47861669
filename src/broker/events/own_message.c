/* SPDX-License-Identifier: Apache-2.0 */
/* A ring of messages for each shard, emptied once a turn. */
#include "broker/events/own_message.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/ring.h"
#include "broker/session/session.h"
#include "broker/state/drops.h"
#include "broker/state/service.h"

/* Of a turn. */
#define SLICE_NS 1000000U
#define MESSAGES_PER_LOOK 16U

/* So many may wait. What a shard delivers in a turn to clients that are traced is less. */
#define WAITING_MAX 65536U

/* Flags, lengths and numbers of all properties. */
#define PROPERTIES_FIXED 64U

struct waiting_message {
    struct vhost *vhost;
    struct message message;
};

/* Owner: the shard. Thread: the shard's. Freed by: own_messages_free. */
struct own_messages {
    struct session session; /* publishes them */
    struct ring waiting;    /* of struct waiting_message */
    uint64_t lost;
};

static void drop(struct broker_shard *here, const struct message *message)
{
    message_unref(here->shard, &here->queues.descriptors, message);
}

/* ---- where it goes ---- */

bool own_exchange_is_bound(struct broker_shard *here, const struct vhost *vhost, struct str name)
{
    const struct exchange *exchange = view_find_exchange(broker_view(here, vhost), name);
    return exchange && exchange->bindings_from.count > 0;
}

static void find_queues(struct session *session, const struct vhost *vhost,
                        const struct publication *publication)
{
    struct broker_shard *here = session->broker;
    const struct vhost_view *view = broker_route_view(here, vhost);
    const struct exchange *found = view_find_exchange(view, publication->exchange);

    here->route.count = 0;
    if (found && !publication_route(here, view, found, publication))
        drops_note(here->node, DROP_TOO_COSTLY, vhost->name, publication->exchange);
    session_set_route(session, NULL, here->route.queues, here->route.count);
}

/* ---- waiting ---- */

static struct own_messages *messages_of(struct broker_shard *here)
{
    static const struct session_events events = {0}; /* it has no confirms and no consumers */
    struct own_messages *own = here->services[SERVICE_OWN_MESSAGES];

    if (!own) {
        own = shard_service_new(here, SERVICE_OWN_MESSAGES, sizeof *own);
        session_open(&own->session, here, NULL, NULL, NULL, &events);
    }
    return own;
}

void own_message_add(struct broker_shard *here, struct vhost *vhost, const struct message *message)
{
    struct own_messages *own;

    /* A stopping node publishes events until its last connection has closed. Then its threads may end at any time. */
    if (here->shard->stopping && atomic_load(&here->node->open_connections) == 0) {
        drop(here, message);
        return;
    }
    own = messages_of(here);
    if (own->waiting.count == WAITING_MAX) {
        own->lost++;
        drop(here, message);
        return;
    }
    *RING_PUSH(&own->waiting, struct waiting_message) = (struct waiting_message){vhost, *message};
}

/* ---- a new one ---- */

static void write_body(struct writer *w, struct str body)
{
    if (body.len == 0)
        return;
    writer_u8(w, 3); /* message.h draws it */
    writer_u16(w, 0);
    writer_u32(w, (uint32_t)body.len);
    writer_str(w, body);
    writer_u8(w, 0xCE);
}

static void write_header(struct writer *w, const struct own_message *own)
{
    size_t start = writer_len(w);

    writer_u8(w, 2);
    writer_u16(w, 0);
    writer_u32(w, 0); /* the size, below */
    writer_u32(w, 60U << 16);
    writer_u64(w, own->body.len);
    content_props_write(w, &own->props);
    BUG_ON(w->failed, "a message of the broker's own outgrew its block");
    store_u32(w->start + start + 3, (uint32_t)(writer_len(w) - start - MESSAGE_FRAME_HEADER));
    writer_u8(w, 0xCE);
}

void own_message_send(struct broker_shard *here, struct vhost *vhost, const struct own_message *own)
{
    size_t size = own->exchange.len + own->routing_key.len + 2 + MESSAGE_NAMES_TAIL +
                  2 * MESSAGE_FRAME_OVERHEAD + MESSAGE_HEADER_FIXED + PROPERTIES_FIXED +
                  own->props.headers.len + own->props.content_type.len + own->body.len;
    struct block *block = block_new(here->shard, (uint32_t)size);
    struct writer w = writer_of(block->data, block->capacity);
    struct message message = {
        .block = block, .flags = MESSAGE_ONE_FRAME, .body_bytes = (uint32_t)own->body.len};

    writer_shortstr(&w, own->exchange);
    writer_shortstr(&w, own->routing_key);
    message.names_len = (uint16_t)writer_len(&w);
    writer_u8(&w, 0);
    writer_u8(&w, 0xCE);
    write_header(&w, own);
    write_body(&w, own->body);
    BUG_ON(w.failed, "a message of the broker's own outgrew its block");
    message.length = block->used = (uint32_t)writer_len(&w);
    if (content_is_persistent(&own->props))
        message.flags |= MESSAGE_PERSISTENT;
    own_message_add(here, vhost, &message);
}

/* ---- the turn ---- */

bool own_messages_are_due(const struct broker_shard *here)
{
    const struct own_messages *own = here->services[SERVICE_OWN_MESSAGES];

    return UNLIKELY(own != NULL) && own->waiting.count > 0;
}

static void publish(struct own_messages *own, const struct waiting_message *waiting)
{
    struct broker_shard *here = own->session.broker;
    struct message message = waiting->message;
    struct publication publication = {.exchange = message_exchange(&message),
                                      .routing_key = message_routing_key(&message),
                                      .ttl_ms = UINT64_MAX};

    /* What a client has nested as deep as it may is now one table deeper. */
    if (content_props_parse(message_properties(&message), &publication.props) != 0) {
        own->lost++;
        drop(here, &message);
        return;
    }
    find_queues(&own->session, waiting->vhost, &publication);
    publication_send(&own->session, &publication, &message);
}

/* A line for each loss would make the next one: it may go to an exchange itself. */
static void tell_lost(const struct node *node, struct own_messages *own)
{
    uint64_t lost = own->lost;

    if (LIKELY(lost == 0) || own->waiting.count > WAITING_MAX / 2)
        return;
    own->lost = 0;
    drops_count(node, DROP_INTERNAL_OVERFLOW, lost);
    log_warn("events, traces or log messages were dropped because they arrived faster than they "
             "could be published; trace or log less",
             "count=%llu", (unsigned long long)lost);
}

void own_messages_publish(struct broker_shard *here)
{
    struct own_messages *own = here->services[SERVICE_OWN_MESSAGES];
    uint64_t until_ns;

    if (LIKELY(!own_messages_are_due(here)))
        return;
    until_ns = clock_mono_ns() + SLICE_NS;
    for (uint32_t done = 1; own->waiting.count > 0; done++) {
        struct waiting_message waiting = *RING_AT(&own->waiting, struct waiting_message, 0);
        ring_pop(&own->waiting);
        publish(own, &waiting);
        if ((done % MESSAGES_PER_LOOK == 0 || here->route.steps > ROUTE_STEPS_PER_MS) &&
            !here->shard->stopping && clock_mono_ns() >= until_ns)
            break;
    }
    tell_lost(here->node, own);
}

void own_messages_release(struct broker_shard *here)
{
    struct own_messages *own = here->services[SERVICE_OWN_MESSAGES];

    for (; own && own->waiting.count > 0; ring_pop(&own->waiting))
        drop(here, &RING_AT(&own->waiting, struct waiting_message, 0)->message);
}

void own_messages_free(struct broker_shard *here)
{
    struct own_messages *own = here->services[SERVICE_OWN_MESSAGES];

    if (!own)
        return;
    session_end(&own->session);
    mem_free(own->waiting.items);
}
