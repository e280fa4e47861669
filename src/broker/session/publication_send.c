/* SPDX-License-Identifier: Apache-2.0 */
/* The last step of every publish: the message becomes what consumers get, and goes to its targets. */
#include "base/bug.h"
#include "base/mem.h"
#include "broker/session/deliver.h"
#include "broker/session/itinerary.h"
#include "broker/state/hidden_headers.h"
#include "core/image.h"
#include "core/mqtt_names.h"
#include "core/table.h"

/* ---- what consumers get ---- */

/* Appends a copy of `table` in which BCC has the value `bcc`, or is missing if that is NULL. Returns the copy. */
static struct str with_bcc(struct writer *w, struct str table, const struct table_value *bcc)
{
    const uint8_t *start = w->pos;

    table_copy_without(w, table, &STR("BCC"), 1);
    if (bcc)
        table_put(w, STR("BCC"), bcc);
    return str_of(start, (size_t)(w->pos - start));
}

static struct writer writer_for_tables(const struct content_props *props)
{
    size_t bytes = props->headers.len + props->hidden.len;

    return writer_of(mem_alloc(bytes + 1), bytes);
}

uint8_t *publication_restore_bcc(struct publication *publication, bool keeps_keys)
{
    struct content_props *props = &publication->props;
    struct table_value bcc;
    struct writer w;

    if (!table_find(props->hidden, STR("BCC"), &bcc))
        return NULL;
    w = writer_for_tables(props);
    props->headers = with_bcc(&w, props->headers, keeps_keys ? &bcc : NULL);
    props->hidden = with_bcc(&w, props->hidden, NULL);
    return w.start;
}

void publication_hide_bcc(struct broker_shard *here, struct message *message)
{
    struct content_props props;
    struct table_value bcc;
    struct writer w;

    message_separate(here->shard, &here->queues.descriptors, message);
    BUG_ON(content_props_parse(message_properties(message), &props) != 0,
           "a message on its way has broken properties");
    w = writer_for_tables(&props);
    if (table_find(props.headers, STR("BCC"), &bcc) && hidden_headers_allow(here->node))
        props.hidden = with_bcc(&w, props.hidden, &bcc);
    props.headers = with_bcc(&w, props.headers, NULL);
    image_replace_properties(here->shard, &here->queues.descriptors, message, &props,
                             CONTENT_HIDDEN_OVERHEAD);
    mem_free(w.start);
}

COLD void publication_drop_mqtt_headers(struct broker_shard *here, struct publication *publication,
                                        struct message *message)
{
    struct content_props props = publication->props;
    struct writer w = writer_of(mem_alloc(props.headers.len), props.headers.len);
    struct table_iter iter;
    struct table_value value;
    struct str name;

    table_iter_init(&iter, props.headers);
    while (table_next(&iter, &name, &value))
        if (value.tag == 'S' || !mqtt_names_private_header(name))
            table_put(&w, name, &value);
    props.headers = writer_text(&w);
    image_replace_properties(here->shard, &here->queues.descriptors, message, &props, 0);
    mem_free(w.start);
    publication_follow(publication, message);
}

static COLD void set_reply_address(const struct session *session,
                                   const struct publication *publication, struct message *message)
{
    struct broker_shard *broker = session->broker;
    struct content_props props = publication->props;
    char address[REPLY_TO_MAX];

    /* A client that left during an alarm has no consumer any more, so replies must lead nowhere. */
    props.reply_to = session->reply ? reply_address_format(session->reply, address)
                                    : STR(REPLY_TO_PREFIX "gone");
    image_replace_properties(broker->shard, &broker->queues.descriptors, message, &props,
                             sizeof address);
}

void publication_apply(const struct session *session, const struct publication *publication,
                       struct message *message)
{
    if (publication->wants_reply)
        set_reply_address(session, publication, message);
    if (publication->is_persistent)
        message->flags |= MESSAGE_PERSISTENT;
    if (publication->due_ms != 0) {
        message->flags |= MESSAGE_DELAYED;
        message->expires_ms = publication->due_ms;
    } else if (publication->ttl_ms != UINT64_MAX) {
        message->expires_ms = session->broker->shard->now_ms + publication->ttl_ms;
    }
}

/* ---- sending ---- */

static inline void return_if_unroutable(struct session *session,
                                        const struct publication *publication,
                                        struct message *message)
{
    if (UNLIKELY(publication->mandatory) && session->route->reaches_no_queue &&
        session->events->unroutable)
        session->events->unroutable(session, message);
}

/* Its targets may be more than queues, and those that route it again need the keys in BCC. */
static void send_in_parts(struct session *session, const struct publication *publication,
                          struct message *message, const struct itinerary *itinerary)
{
    struct broker_shard *here = session->broker;
    struct reply_address *replies = NULL;
    uint32_t reply_count =
        publication->has_replies ? publication_replies(publication, &replies) : 0;
    bool routes_again = route_is_routed_again(session->route);
    struct unrouted unrouted = {.delay_ms = publication->delay_ms, .itinerary = itinerary};

    publication_apply(session, publication, message);
    if (routes_again)
        unrouted.message = message_reference(here->shard, message);
    if (publication->has_bcc)
        publication_hide_bcc(here, message);
    for (uint32_t i = 0; i < reply_count; i++)
        publish_reply(here, session->vhost ? session->vhost : publication->letter_vhost, replies[i],
                      message);
    mem_free(replies);
    if (reply_count == 0)
        return_if_unroutable(session, publication, message);
    if (routes_again)
        session_publish_with(session, message, &unrouted);
    else if (reply_count > 0 && session->route->count == 0)
        session_publish_done(session, message);
    else
        session_publish(session, message);
}

void publication_send_step(struct session *session, const struct publication *publication,
                           struct message *message, const struct itinerary *itinerary)
{
    if (itinerary->needs_queue && session->route->count == 0)
        session_publish_refused(session, message);
    else
        send_in_parts(session, publication, message, itinerary);
}

/* A mandatory message that is not returned now cannot be returned by a memory, which may find no queue any more. */
static bool relies_on_memories(const struct route_cache *route,
                               const struct publication *publication)
{
    return publication->mandatory && !route->reaches_no_queue &&
           route->count == route->memory_count;
}

static COLD void begin_itinerary(struct session *session, const struct publication *publication,
                                 struct message *message)
{
    struct itinerary itinerary = {.needs_queue = relies_on_memories(session->route, publication),
                                  .must_arrive = publication->mandatory};

    itinerary_advance(&itinerary, session);
    publication_send_step(session, publication, message, &itinerary);
    itinerary_fini(&itinerary);
}

void publication_send_along(struct session *session, const struct publication *publication,
                            struct message *message, struct itinerary *itinerary)
{
    if (LIKELY(itinerary_is_empty(itinerary))) {
        publication_send(session, publication, message);
        return;
    }
    itinerary_advance(itinerary, session);
    publication_send_step(session, publication, message, itinerary);
}

void publication_send(struct session *session, const struct publication *publication,
                      struct message *message)
{
    if (UNLIKELY(session->route->memory_count > 0) &&
        (session->route->paths_meet || publication->mandatory)) {
        begin_itinerary(session, publication, message);
        return;
    }
    if (UNLIKELY(publication->has_bcc || publication->has_replies || publication->delay_ms != 0)) {
        send_in_parts(session, publication, message, NULL);
        return;
    }
    publication_apply(session, publication, message);
    return_if_unroutable(session, publication, message);
    session_publish(session, message);
}
