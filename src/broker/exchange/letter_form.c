/* SPDX-License-Identifier: Apache-2.0 */
/* Writing the headers of dead letters and finding their targets, anew only when something differs. */
#include "broker/exchange/letter_form.h"

#include "base/bug.h"
#include "base/compare.h"
#include "base/mem.h"
#include "broker/exchange/delayed.h"
#include "broker/state/broker_shard.h"
#include "core/death.h"
#include "core/image.h"
#include "core/image_limits.h"

#include <stdlib.h>

/* An entry of x-death that names a queue is not shorter: a tag, a length, the key with its own, a tag, a length. */
#define DEATH_BYTES_MIN 16U

/* ---- what it says ---- */

static const struct str reasons[] = {
    [DEATH_REJECTED] = {"rejected", 8},
    [DEATH_EXPIRED] = {"expired", 7},
    [DEATH_MAXLEN] = {"maxlen", 6},
    [DEATH_DELIVERY_LIMIT] = {"delivery_limit", 14},
    [DEATH_QUEUE_DELETED] = {"queue_deleted", 13},
    [DEATH_QUEUE_EXPIRED] = {"queue_expired", 13},
};

/* Each death repeats the CC header, which may be nearly all of the headers. */
static bool has_room_for_copies(const struct message *message, const struct content_props *props)
{
    return message->length + props->headers.len <= IMAGE_PUBLISHED_MAX;
}

/* By so much one more death could make the message too large for the log. */
static uint32_t excess_bytes(const struct message *message)
{
    return MAX(message->length + DEATH_HEADERS_MORE, IMAGE_DEAD_LETTER_MAX) - IMAGE_DEAD_LETTER_MAX;
}

static void write_headers(struct writer *w, struct letter_form *form, const struct queue *queue,
                          const struct message *message, const struct content_props *props)
{
    struct death death = {
        .queue = queue->name,
        .reason = reasons[form->reason],
        .exchange = message_exchange(message),
        .routing_key = message_routing_key(message),
        .expiration = props->expiration,
        .time_s = form->time_s,
        .own_deaths = image_own_deaths(message),
        .omits_copies = !has_room_for_copies(message, props),
        .excess_bytes = excess_bytes(message),
        .forgets_others =
            !node_compatibility(broker_of(queue->host->shard)->node)->keeps_client_deaths,
    };

    form->old_own_deaths = death.own_deaths;
    form->omits_copies = death.omits_copies;
    form->excess_bytes = death.excess_bytes;
    form->own_deaths = death_write_headers(w, props->headers, &death);
    form->headers = str_of(w->start, writer_len(w));
}

/* ---- where it goes ---- */

/* A queue is deleted only once, so like a consumer's reject that cannot repeat by itself. */
static bool ends_cycle(struct str reason)
{
    return str_equals(reason, reasons[DEATH_REJECTED]) ||
           str_equals(reason, reasons[DEATH_QUEUE_DELETED]) ||
           str_equals(reason, reasons[DEATH_QUEUE_EXPIRED]);
}

/* Write the incarnations of the queues in which a message died since a client last published or rejected it. Returns
 * their number. `deaths` is the value of x-death, and the broker has written its first `own` entries. */
static size_t find_cycles(const struct vhost_view *view, struct str deaths, uint32_t own,
                          uint64_t *out)
{
    struct table_value death;
    struct table_iter iter;
    struct str text;
    size_t count = 0;

    table_iter_init(&iter, deaths);
    for (; own > 0 && array_next(&iter, &death) && death.tag == 'F'; own--) {
        const struct queue_record *queue;
        if (table_find_longstr(death.bytes, STR("reason"), &text) && ends_cycle(text))
            break;
        if (!table_find_longstr(death.bytes, STR("queue"), &text) || text.len > 255)
            continue;
        queue = view_find_queue(view, text);
        if (queue)
            out[count++] = queue->ref.incarnation;
    }
    return count;
}

/* A message that came back to a queue by itself, without a consumer that rejected it, would go round for ever:
 * RabbitMQ drops it there. There may be hundreds of deaths and thousands of targets, so one is not held against each of
 * the other. Returns the number of dropped targets. */
static uint32_t drop_cycles(struct letter_form *form, const struct vhost_view *view,
                            struct route_result *to, struct itinerary *excluded)
{
    struct table_value deaths;
    uint64_t *cycles;
    size_t cycle_count;
    uint32_t count = to->count;
    uint32_t kept = 0;

    if (to->count == 0 || !table_find(form->headers, STR("x-death"), &deaths))
        return 0;
    cycles = mem_alloc((deaths.bytes.len / DEATH_BYTES_MIN + 1) * sizeof *cycles);
    cycle_count = find_cycles(view, deaths.bytes, form->own_deaths, cycles);
    if (death_is_of_queue(form->reason)) /* A replicated queue is still bound while it ends. */
        cycles[cycle_count++] = form->queue;
    qsort(cycles, cycle_count, sizeof *cycles, compare_u64);
    for (uint32_t i = 0; i < to->count; i++)
        if (!bsearch(&to->queues[i].incarnation, cycles, cycle_count, sizeof *cycles, compare_u64))
            to->queues[kept++] = to->queues[i];
        else if (excluded)
            itinerary_exclude(excluded, to->queues[i].incarnation);
    form->has_cycle |= kept < to->count;
    to->count = kept;
    mem_free(cycles);
    return count - kept;
}

/* An exchange that remembers does not look for cycles. If there is one behind it, the letter's itinerary excludes it. */
static COLD void drop_cycles_behind_memories(struct letter_form *form, struct broker_shard *here,
                                             const struct vhost_view *view,
                                             const struct exchange *exchange,
                                             const struct publication *letter)
{
    here->route.passes_memories = true;
    form->is_too_costly = !publication_route(here, view, exchange, letter);
    here->route.passes_memories = false;
    form->reaches_no_queue |= here->route.count == 0;
    if (drop_cycles(form, view, &here->route, &form->itinerary) > 0 && here->route.count == 0)
        return;
    form->is_too_costly = !publication_route(here, view, exchange, letter);
    (void)drop_cycles(form, view, &here->route, NULL);
}

/* With the queue's own key, or with all keys that the message had. */
static void find_targets(struct letter_form *form, struct broker_shard *here,
                         const struct vhost_view *view, struct publication *letter)
{
    const struct exchange *exchange = view ? view_find_exchange(view, letter->exchange) : NULL;

    here->route.count = 0;
    itinerary_fini(&form->itinerary);
    form->has_stream = false;
    form->has_cycle = false;
    form->reaches_no_queue = false;
    form->is_too_costly = false;
    if (!exchange || !form->address.exchange.data)
        return;
    publication_read_address(letter, !form->address.key.data);
    letter->letter_vhost = form->vhost;
    if (UNLIKELY(letter->delay_ms != 0) && !letter->has_replies)
        form->reaches_no_queue = delayed_would_be_dropped(here, view, exchange, letter);
    form->is_too_costly = !publication_route(here, view, exchange, letter);
    (void)drop_cycles(form, view, &here->route, NULL);
    if (UNLIKELY(here->route.memories != 0))
        drop_cycles_behind_memories(form, here, view, exchange, letter);
    for (uint32_t i = 0; i < here->route.count; i++)
        form->has_stream |= here->route.queues[i].type == QUEUE_STREAM;
}

/* ---- the same as the last one ---- */

/* The view for routing; NULL when the vhost is gone. */
static const struct vhost_view *find_view(struct letter_form *form, struct broker_shard *here,
                                          const struct queue *queue)
{
    if (form->queue != queue->ref.incarnation || form->turn != here->shard->turns)
        form->vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    form->turn = here->shard->turns;
    return form->vhost ? broker_route_view(here, form->vhost) : NULL;
}

static struct str names_of(const struct message *message)
{
    return str_of(message_image(message), message->names_len);
}

static bool is_same_message(const struct letter_form *form, const struct message *message,
                            const struct content_props *props)
{
    return str_equals(form->names, names_of(message)) &&
           form->old_own_deaths == image_own_deaths(message) &&
           form->omits_copies != has_room_for_copies(message, props) &&
           form->excess_bytes == excess_bytes(message) &&
           str_equals(form->old_headers, props->headers) &&
           str_equals(form->expiration, props->expiration);
}

static struct str keep(struct writer *w, struct str text)
{
    const uint8_t *at = w->pos;

    writer_bytes(w, text.data, text.len);
    return text.data ? str_of(at, text.len) : text;
}

static void write_form(struct letter_form *form, const struct queue *queue,
                       struct dead_address address, const struct message *message,
                       const struct content_props *props)
{
    struct str names = names_of(message);
    size_t size = 3 * props->headers.len + DEATH_HEADERS_MORE + names.len + props->expiration.len +
                  address.exchange.len + address.key.len;
    struct writer w;

    mem_free(form->bytes);
    form->bytes = mem_alloc(size);
    w = writer_of(form->bytes, size);
    write_headers(&w, form, queue, message, props);
    form->address.exchange = keep(&w, address.exchange);
    form->address.key = keep(&w, address.key);
    form->names = keep(&w, names);
    form->old_headers = keep(&w, props->headers);
    form->expiration = keep(&w, props->expiration);
    BUG_ON(w.failed, "the form of a dead letter is longer than expected");
}

bool letter_form_fill(struct letter_form *form, const struct queue *queue,
                      const struct message *message, enum queue_death reason,
                      struct publication *letter)
{
    const struct dead_address address = dead_address_of(queue);
    struct broker_shard *here = CONTAINER_OF(queue->host, struct broker_shard, queues);
    const struct vhost_view *view = find_view(form, here, queue);
    uint64_t time_s = stage_wall_ms(&here->stage, here->shard->now_ms) / 1000;
    uint64_t version = view ? view->version : 0;
    bool is_new;

    *letter = (struct publication){
        .exchange = address.exchange,
        .routing_key = address.key.data ? address.key : message_routing_key(message),
        .ttl_ms = UINT64_MAX,
    };
    BUG_ON(content_props_parse(message_properties(message), &letter->props) != 0,
           "a queued message has broken properties");
    is_new = form->queue != queue->ref.incarnation || form->reason != reason ||
             form->time_s != time_s || form->version != version ||
             !dead_address_equals(form->address, address) ||
             !is_same_message(form, message, &letter->props);
    if (is_new) {
        form->queue = queue->ref.incarnation;
        form->reason = reason;
        form->time_s = time_s;
        form->version = version;
        write_form(form, queue, address, message, &letter->props);
    }
    letter->props.headers = form->headers;
    letter->props.flags |= CONTENT_HAS_HEADERS;
    letter->props.flags &= (uint16_t)~CONTENT_HAS_EXPIRATION;
    if (UNLIKELY(letter->props.hidden.len > 0)) {
        mem_free(form->with_bcc);
        form->with_bcc = publication_restore_bcc(letter, !address.key.data);
        is_new |= form->with_bcc != NULL;
    }
    if (is_new) {
        find_targets(form, here, view, letter);
        form->target_count = form->is_too_costly ? 0 : here->route.count + letter->has_replies;
        if (here->route.depends_on_message || letter->has_replies || letter->has_bcc)
            form->queue = 0; /* the next one may go elsewhere */
    }
    return is_new;
}

void letter_form_fini(struct letter_form *form)
{
    mem_free(form->bytes);
    mem_free(form->with_bcc);
    itinerary_fini(&form->itinerary);
    *form = (struct letter_form){0};
}
