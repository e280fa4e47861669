/* SPDX-License-Identifier: Apache-2.0 */
/* How an event is written, and who wants it. */
#include "broker/events/event.h"

#include "base/clock.h"
#include "base/mem.h"
#include "broker/events/own_message.h"
#include "broker/events/recent_events.h"
#include "broker/state/peers.h"
#include "broker/state/service.h"
#include "io/call.h"

#include <errno.h>
#include <float.h>
#include <math.h>

/* A content header goes in one frame, and clients take frames of 128 KiB. */
#define HEADERS_MAX (64U * 1024)
/* Of one argument. */
#define TERM_MAX (32U * 1024)

/* For the shard that has the catalog. */
#define WAIT_MS 10000U

/* ---- on and off ---- */

/* Who may want them: bits of events.listeners. */
enum {
    LISTENERS_OF_EXCHANGE = 1, /* the plugin is enabled */
    LISTENERS_OF_TOOLS = 2,    /* one has asked since the start */
};

/* Owner: the node. Thread: any. */
struct events {
    _Atomic uint32_t listeners;
    struct recent_events *recent;
};

static struct events *events_of(const struct node *node)
{
    return node->services[SERVICE_EVENTS];
}

void events_init(struct node *node)
{
    struct events *self = node_service_new(node, SERVICE_EVENTS, sizeof *self);

    self->recent = recent_events_new();
}

void events_free(struct node *node)
{
    recent_events_free(events_of(node)->recent);
}

struct recent_events *events_recent(const struct node *node)
{
    return events_of(node)->recent;
}

static void watch_catalog(struct call *call, struct shard *shard)
{
    struct node *node = broker_of(shard)->node;

    catalog_set_observer(node->catalog,
                         atomic_load(&events_of(node)->listeners) ? event_on_catalog : NULL, node);
    call_end(call, 0);
}

static void free_call(struct call *call)
{
    mem_free(call);
}

void events_enable(struct node *node, bool on)
{
    struct call *call = mem_alloc_zero(sizeof *call);

    if (on)
        atomic_fetch_or(&events_of(node)->listeners, LISTENERS_OF_EXCHANGE);
    else
        atomic_fetch_and(&events_of(node)->listeners, ~(uint32_t)LISTENERS_OF_EXCHANGE);
    call->ended = free_call;
    call_start(call, node->shards->shards[CATALOG_SHARD], watch_catalog);
}

int events_keep(struct node *node)
{
    struct call *call;
    int rc;

    if (atomic_load(&events_of(node)->listeners) & LISTENERS_OF_TOOLS)
        return 0;
    call = mem_alloc_zero(sizeof *call);
    call->ended = free_call;
    atomic_fetch_or(&events_of(node)->listeners, LISTENERS_OF_TOOLS);
    rc = call_wait(call, node->shards->shards[CATALOG_SHARD], watch_catalog, WAIT_MS);
    if (rc != -ETIMEDOUT)
        mem_free(call);
    return rc;
}

/* ---- writing ---- */

/* Where it is published; NULL: nowhere. */
static struct vhost *find_vhost(struct broker_shard *here, uint32_t listeners)
{
    const struct node *node = here->node;
    struct vhost *vhost = NULL;

    if (listeners & LISTENERS_OF_EXCHANGE)
        vhost = catalog_find_vhost(node->catalog, node->settings.event_vhost);
    return vhost && own_exchange_is_bound(here, vhost, STR(EVENT_EXCHANGE)) ? vhost : NULL;
}

bool event_begin(struct event *event, struct broker_shard *here)
{
    const struct node *node = here->node;
    uint32_t listeners = atomic_load_explicit(&events_of(node)->listeners, memory_order_relaxed);

    if (LIKELY(!listeners))
        return false;
    event->here = here;
    event->vhost = find_vhost(here, listeners);
    event->is_kept = recent_events_are_wanted(events_recent(node));
    if (!event->vhost && !event->is_kept)
        return false;
    event->headers = writer_of(mem_alloc(HEADERS_MAX), HEADERS_MAX);
    event_put_number(event, EVENT_TIME, clock_wall_ms());
    return true;
}

/* An older node cannot take a message of AMQP 1.0, so events have the form of AMQP 0-9-1 until it is upgraded. */
static bool is_amqp10(const struct event *event)
{
    const struct node *node = event->here->node;

    return node->settings.are_events_amqp10 && !peers_have_older(node, PEER_VERSION_AMQP10);
}

void event_end(struct event *event, const char *key)
{
    struct writer *w = &event->headers;
    const struct own_message message = {
        .exchange = STR(EVENT_EXCHANGE),
        .routing_key = str_from_c(key),
        .props =
            {
                .flags = CONTENT_HAS_HEADERS | CONTENT_HAS_DELIVERY_MODE | CONTENT_HAS_TIMESTAMP,
                .delivery_mode = CONTENT_PERSISTENT,
                .timestamp = clock_wall_ms() / 1000,
                .headers = str_of(w->start, writer_len(w)),
            },
    };

    if (event->vhost && is_amqp10(event))
        event_send_amqp10(event, message.routing_key);
    else if (event->vhost)
        own_message_send(event->here, event->vhost, &message);
    if (event->is_kept)
        recent_events_add(events_recent(event->here->node), message.routing_key,
                          message.props.headers);
    mem_free(w->start);
}

void event_put_number(struct event *event, const char *name, uint64_t number)
{
    table_put_i64(&event->headers, str_from_c(name), (int64_t)number);
}

/* What did not fit is left out as a whole. */
static void check_room(struct writer *w, struct writer before)
{
    if (w->failed)
        *w = before;
}

void event_put_text(struct event *event, const char *name, struct str text)
{
    struct writer before = event->headers;

    table_put_longstr(&event->headers, str_from_c(name), text);
    check_room(&event->headers, before);
}

void event_put_actor(struct event *event, const struct requester *by)
{
    struct str name = by && by->identity       ? identity_name(by->identity)
                      : by && by->name.len > 0 ? by->name
                                               : STR("rmq-internal");

    event_put_text(event, "user_who_performed_action", name);
}

/* ---- tables ---- */

/* {<<"x-max-length">>,signedint,5}: the text of a table with one entry, without its brackets. Unless `atom` is
 * empty, it is the entry's name, and is written bare. */
static void put_term(struct writer *w, struct str entry, struct str atom, char *text)
{
    const struct table_value table = {.tag = 'F', .bytes = entry};
    size_t len = table_term_text(&table, text, TERM_MAX);
    size_t start = 1;

    if (atom.len > 0) {
        start += strlen("<<\"\">>");
        text[start] = '{';
        memcpy(text + start + 1, atom.data, atom.len);
    }
    if (len == TERM_MAX - 1)
        w->failed = true; /* it may have been cut */
    else
        array_put_longstr(w, str_of(text + start, len - start - 1));
}

static void put_terms(struct event *event, const char *name, struct str table, bool has_atoms)
{
    struct writer *w = &event->headers;
    struct writer before = *w;
    char *text = table.len > 0 ? mem_alloc(TERM_MAX) : NULL;
    size_t mark = table_begin_nested(w, str_from_c(name), 'A');
    struct table_iter iter;
    struct table_value value;
    struct str key;

    table_iter_init(&iter, table);
    for (const uint8_t *start = iter.in.pos; table_next(&iter, &key, &value); start = iter.in.pos)
        put_term(w, str_of(start, (size_t)(iter.in.pos - start)), has_atoms ? key : STR(""), text);
    table_end(w, mark);
    mem_free(text);
    check_room(w, before);
}

void event_put_terms(struct event *event, const char *name, struct str table)
{
    struct writer *w = &event->headers;
    struct writer before = *w;

    if (table.len == 0 || !is_amqp10(event)) {
        put_terms(event, name, table, false);
        return;
    }
    table_put(w, str_from_c(name), &(struct table_value){.tag = 'F', .bytes = table});
    w->failed =
        w->failed || table_validate(writer_text(w)) != 0; /* it nests one level deeper now */
    check_room(w, before);
}

void event_put_atom_terms(struct event *event, const char *name, struct str table)
{
    if (is_amqp10(event))
        event_put_terms(event, name, table);
    else
        put_terms(event, name, table, true);
}

static void put_entries(struct writer *w, const struct table_value *from);

/* All integers are `long` there, all other numbers `float`; null is a text. */
static void put_value(struct writer *w, const struct str *name, const struct table_value *value)
{
    struct table_value copy = *value;
    size_t mark;

    if (value->tag == 'F' || value->tag == 'A') {
        mark = name ? table_begin_nested(w, *name, value->tag) : array_begin_nested(w, value->tag);
        put_entries(w, value);
        table_end(w, mark);
        return;
    }
    if (table_tag_is_integer(value->tag))
        copy.tag = 'l';
    else if (value->tag == 'd' && fabs(value->real) <= (double)FLT_MAX)
        copy.tag = 'f';
    else if (value->tag == 'V')
        copy = (struct table_value){.tag = 'S', .bytes = STR("null")};
    if (name)
        table_put(w, *name, &copy);
    else
        array_put(w, &copy);
}

static void put_entries(struct writer *w, const struct table_value *from)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;

    table_iter_init(&iter, from->bytes);
    if (from->tag == 'F')
        while (table_next(&iter, &name, &value))
            put_value(w, &name, &value);
    else
        while (array_next(&iter, &value))
            put_value(w, NULL, &value);
}

void event_put_value(struct event *event, struct str name, const struct table_value *value)
{
    struct writer before = event->headers;

    put_value(&event->headers, &name, value);
    check_room(&event->headers, before);
}

/* ---- alarms ---- */

bool events_have_listeners(const struct node *node)
{
    return atomic_load_explicit(&events_of(node)->listeners, memory_order_relaxed) != 0;
}

struct alarm_call {
    struct call call;
    enum alarm alarm;
    bool on;
};

static void tell_alarm(struct call *call, struct shard *shard)
{
    const struct alarm_call *change = CONTAINER_OF(call, struct alarm_call, call);
    struct broker_shard *here = broker_of(shard);
    struct event event;

    if (event_begin(&event, here)) {
        event_put_text(&event, "source",
                       change->alarm == ALARM_MEMORY ? STR("memory") : STR("disk"));
        event_put_text(&event, "node", here->node->settings.name);
        event_end(&event, change->on ? "alarm.set" : "alarm.cleared");
    }
    call_end(call, 0);
}

static void free_alarm_call(struct call *call)
{
    mem_free(CONTAINER_OF(call, struct alarm_call, call));
}

void event_alarm(struct node *node, enum alarm alarm, bool on)
{
    struct alarm_call *change;

    if (!atomic_load_explicit(&events_of(node)->listeners, memory_order_relaxed))
        return;
    change = mem_alloc_zero(sizeof *change);
    change->call.ended = free_alarm_call;
    change->alarm = alarm;
    change->on = on;
    call_start(&change->call, node->shards->shards[CATALOG_SHARD], tell_alarm);
}
