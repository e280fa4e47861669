/* SPDX-License-Identifier: Apache-2.0 */
/* An event is a table: the story of its message, what happened, and a table of details. */
#include "broker/events/biography.h"
#include "base/mem.h"
#include "base/text.h"
#include "broker/events/biography_log.h"
#include "broker/policy/queue_controls.h"
#include "broker/state/queue_names.h"
#include "broker/state/service.h"
#include "core/image.h"
#include "core/queue/features/stories.h"
#include "core/routing/explain.h"
#include "core/table.h"
#include <inttypes.h>
#include <stdio.h>

/* Of the queues, and of the bindings, of one publish. Further ones are left out. */
#define NAMES_MAX 16U
#define BINDING_TEXT_MAX 800U
/* Beside these an event has fewer than 16 names. */
#define EVENT_BYTES_MAX (STORY_BYTES_MAX + NAMES_MAX * (BINDING_TEXT_MAX + 300U) + 16U * 300U)
/* Explaining a route takes the shard's time for each binding of the exchange. */
#define EXPLAINED_BINDINGS_MAX 1000U
/* A mark must not make a content header too large for a frame. */
#define PROPERTIES_MAX (64U * 1024)
#define MARK_ROOM 80U

/* ---- events ---- */

uint64_t biography_vhost_id(const struct node *node, struct str name)
{
    const struct vhost *vhost = catalog_find_vhost(node->catalog, name);

    return vhost ? vhost->incarnation : 0;
}

struct event_draft {
    struct writer w;
    struct str vhost;
    size_t details;
    uint8_t bytes[EVENT_BYTES_MAX];
};

static void begin_event(struct event_draft *draft, const struct story *story, const char *what,
                        struct str vhost, struct str queue)
{
    draft->w = writer_of(draft->bytes, sizeof draft->bytes);
    draft->vhost = vhost;
    writer_str(&draft->w, str_of(story->table, story->len));
    table_put_longstr(&draft->w, STR("event"), str_from_c(what));
    table_put_longstr(&draft->w, STR("vhost"), vhost);
    table_put_longstr(&draft->w, STR("queue"), queue);
    draft->details = table_begin_nested(&draft->w, STR("details"), 'F');
}

static void end_event(struct event_draft *draft, const struct broker_shard *here)
{
    table_end(&draft->w, draft->details);
    table_put_i64(&draft->w, STR(BIOGRAPHY_VHOST_ID),
                  (int64_t)biography_vhost_id(here->node, draft->vhost));
    if (!draft->w.failed)
        biography_log_add(biographies_of(here->node), str_of(draft->bytes, writer_len(&draft->w)));
}

static void put_client(struct writer *w, const struct identity *identity, const char *connection)
{
    if (identity)
        table_put_longstr(w, STR("user"), identity_name(identity));
    table_put_longstr(w, STR("connection"), str_from_c(connection));
}

void biography_in_queue(struct queue *queue, const struct story_event *event)
{
    struct event_draft draft;

    begin_event(&draft, event->story, event->what, queue->vhost, queue->name);
    if (event->is_dead_letter)
        table_put_longstr(&draft.w, STR("dead_letter_exchange"),
                          queue->settings.effective.dead_letter_exchange);
    end_event(&draft, broker_of(queue->host->shard));
}

void biography_deliver(struct broker_shard *here, const struct biography_client *client,
                       struct str queue, const struct message *message)
{
    struct story *story =
        view_has_biographies(broker_view(here, client->vhost)) ? story_of(message) : NULL;
    struct event_draft draft;

    if (!story)
        return;
    begin_event(&draft, story, "delivered", client->vhost->name, queue);
    put_client(&draft.w, client->identity, client->connection);
    table_put_bool(&draft.w, STR("redelivered"), message->flags & MESSAGE_REDELIVERED);
    end_event(&draft, here);
    mem_free(story);
}

/* ---- the way of a publish ---- */

static void put_queues(struct writer *w, const struct session *session)
{
    size_t begin = table_begin_nested(w, STR("queues"), 'A');
    struct str name;

    for (uint32_t i = 0; i < MIN(session->route->count, NAMES_MAX); i++)
        if (queue_names_find(session->broker, session->vhost, session->route->targets[i], &name))
            array_put_longstr(w, name);
    table_end(w, begin);
}

/* An exchange that routes by chance may explain another way than the message took. */
static bool was_taken(const struct session *session, const struct vhost_view *view,
                      const struct route_hop *hop)
{
    const struct queue_record *queue = view_find_queue(view, hop->destination);

    for (uint32_t i = 0; queue && i < session->route->count; i++)
        if (session->route->targets[i].incarnation == queue->ref.incarnation)
            return true;
    return hop->kind == DESTINATION_EXCHANGE;
}

static void put_bindings(struct writer *w, const struct session *session,
                         const struct message *message)
{
    const struct vhost_view *view = broker_route_view(session->broker, session->vhost);
    const struct exchange *exchange = view_find_exchange(view, message_exchange(message));
    struct content_props props;
    struct route_input input = {.routing_key = message_routing_key(message), .properties = &props};
    struct route_hops hops = {0};
    char text[BINDING_TEXT_MAX];
    size_t begin;

    if (!exchange || exchange->name.len == 0 ||
        exchange->bindings_from.count > EXPLAINED_BINDINGS_MAX ||
        content_props_parse(message_properties(message), &props) != 0)
        return;
    input.headers = props.headers;
    route_explain(view, exchange, &input, &session->broker->route, &hops);
    begin = table_begin_nested(w, STR("bindings"), 'A');
    for (uint32_t i = 0; i < MIN(hops.count, NAMES_MAX); i++) {
        const struct route_hop *hop = &hops.all[i];
        struct str key = hop->binding ? hop->binding->routing_key : STR("alternate");
        snprintf(text, sizeof text, "%.*s (%.*s) %.*s", STR_ARG(hop->source->name), STR_ARG(key),
                 STR_ARG(hop->destination));
        if (was_taken(session, view, hop))
            array_put_longstr(w, str_from_c(text));
    }
    table_end(w, begin);
    route_hops_fini(&hops);
}

/* ---- marking ---- */

static uint64_t sample_of(const struct vhost_view *view, struct str scope, struct str name,
                          uint64_t so_far)
{
    const struct setting *rule = settings_find(view->settings, SETTING_BIOGRAPHY, scope, name);

    return rule ? MIN(table_number(rule->value, STR("sample")), so_far) : so_far;
}

/* The rule that wants most counts. */
static bool is_chosen(const struct session *session, const struct vhost_view *view, bool is_sampled)
{
    uint64_t sample = sample_of(view, STR("vhost"), session->vhost->name, UINT64_MAX);
    struct str name;

    if (session->identity)
        sample = sample_of(view, STR("user"), identity_name(session->identity), sample);
    for (uint32_t i = 0; i < session->route->count && sample > 1; i++)
        if (queue_names_find(session->broker, session->vhost, session->route->targets[i], &name))
            sample = sample_of(view, STR("queue"), name, sample);
    return sample != UINT64_MAX &&
           (is_sampled || sample <= 1 ||
            biography_log_random(biographies_of(session->broker->node)) % sample == 0);
}

/* From the header "00-TRACE-SPAN-FLAGS". */
struct trace_parent {
    char ids[MARK_LEN + 1]; /* "": there is none */
    bool is_sampled;
};

static struct trace_parent read_parent(struct str headers)
{
    struct trace_parent parent = {0};
    struct str text;
    uint8_t flags;

    if (table_find_longstr(headers, STR("traceparent"), &text) && text.len >= MARK_LEN + 6 &&
        is_mark(str_of(text.data + 3, MARK_LEN)) &&
        text_to_hex_byte(str_of(text.data + MARK_LEN + 4, 2), &flags)) {
        memcpy(parent.ids, text.data + 3, MARK_LEN);
        parent.is_sampled = flags & 1;
    }
    return parent;
}

static void add_mark(struct broker_shard *here, struct message *message,
                     struct content_props *props, const struct trace_parent *parent)
{
    struct biography_log *log = biographies_of(here->node);
    struct writer w =
        writer_of(mem_alloc(props->headers.len + MARK_ROOM), props->headers.len + MARK_ROOM);
    char mark[MARK_LEN + 1];

    snprintf(mark, sizeof mark, "%016" PRIx64 "%016" PRIx64 "-%016" PRIx64,
             biography_log_random(log), biography_log_random(log), biography_log_random(log));
    if (parent->ids[0])
        memcpy(mark, parent->ids, TRACE_ID_LEN);
    writer_str(&w, props->headers);
    table_put_longstr(&w, STR(MARK_HEADER), str_from_c(mark));
    props->headers = str_of(w.start, writer_len(&w));
    props->flags |= CONTENT_HAS_HEADERS;
    image_replace_properties(here->shard, &here->queues.descriptors, message, props, MARK_ROOM);
    mem_free(w.start);
}

void biography_publish(struct session *session, const char *connection, struct message *message)
{
    const struct vhost_view *view = broker_view(session->broker, session->vhost);
    struct trace_parent parent;
    struct content_props props;
    struct event_draft draft;
    struct story *story;
    bool is_new;

    if (!view_has_biographies(view) || message_properties(message).len > PROPERTIES_MAX ||
        content_props_parse(message_properties(message), &props) != 0)
        return;
    parent = read_parent(props.headers);
    is_new = !table_find(props.headers, STR(MARK_HEADER), &(struct table_value){0});
    if (is_new && is_chosen(session, view, parent.is_sampled))
        add_mark(session->broker, message, &props, &parent);
    story = story_of(message);
    if (!story)
        return;
    begin_event(&draft, story, is_new ? "published" : "republished", session->vhost->name, STR(""));
    put_client(&draft.w, session->identity, connection);
    table_put_longstr(&draft.w, STR("exchange"), message_exchange(message));
    table_put_longstr(&draft.w, STR("routing_key"), message_routing_key(message));
    if (parent.ids[0])
        table_put_longstr(&draft.w, STR("parent_span_id"),
                          str_from_c(parent.ids + TRACE_ID_LEN + 1));
    put_bindings(&draft.w, session, message);
    put_queues(&draft.w, session);
    end_event(&draft, session->broker);
    mem_free(story);
}

struct biography_log *biographies_of(const struct node *node)
{
    return node->services[SERVICE_BIOGRAPHIES];
}

void biographies_init(struct node *node)
{
    node->services[SERVICE_BIOGRAPHIES] = biography_log_new();
}

void biographies_free(struct node *node)
{
    biography_log_free(biographies_of(node));
    node->services[SERVICE_BIOGRAPHIES] = NULL;
}
