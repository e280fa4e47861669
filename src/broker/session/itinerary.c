/* SPDX-License-Identifier: Apache-2.0 */
/* A message carries its itinerary in a header that clients never see. The value is a byte array: the flags (u8), the number
 * of targets still to be visited (u32), and the targets' ids (u64 each, in the machine's byte order). */
#include "broker/session/itinerary.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/id_map.h"
#include "base/mem.h"
#include "core/image.h"
#include "core/table.h"

#define HEADER STR("itinerary")
/* This is enough for the header's name, its type and length, and the fields before the targets. */
#define HEADER_FIXED_BYTES 32U

enum { HOLDS_KEY = 1, NEEDS_QUEUE = 2, REPORTS_TAKERS = 4, MUST_ARRIVE = 8 };

/* ---- in a message ---- */

static void parse_properties(const struct message *message, struct content_props *out)
{
    BUG_ON(content_props_parse(message_properties(message), out) != 0,
           "a message on its way has broken properties");
}

/* Returns the bytes of the targets, which are empty if the message has no itinerary. */
static struct str read_header(const struct message *message, struct itinerary *out)
{
    struct content_props props;
    struct table_value value;
    struct cursor in;
    uint8_t flags;

    *out = (struct itinerary){0};
    if (!(load_u16(message_properties(message).data) & CONTENT_HAS_ORIGIN))
        return STR("");
    parse_properties(message, &props);
    if (!table_find(props.hidden, HEADER, &value))
        return STR("");
    in = cursor_of_str(value.bytes);
    flags = cursor_u8(&in);
    out->holds_key = flags & HOLDS_KEY;
    out->needs_queue = flags & NEEDS_QUEUE;
    out->must_arrive = flags & MUST_ARRIVE;
    out->reports_takers = flags & REPORTS_TAKERS;
    out->pending = cursor_u32(&in);
    return cursor_str(&in, cursor_left(&in));
}

struct itinerary itinerary_peek(const struct message *message)
{
    struct itinerary itinerary;

    (void)read_header(message, &itinerary);
    return itinerary;
}

bool itinerary_has(const struct message *message, uint64_t id)
{
    struct itinerary unwanted;
    struct str targets = read_header(message, &unwanted);

    for (size_t at = 0; at < targets.len; at += sizeof id)
        if (memcmp(targets.data + at, &id, sizeof id) == 0)
            return true;
    return false;
}

/* Without targets the message visits one line of memories, and every other message does so in the same order. */
static uint8_t flags_of(const struct itinerary *itinerary)
{
    return (uint8_t)((itinerary->holds_key && itinerary->count > 0 ? HOLDS_KEY : 0) |
                     (itinerary->needs_queue ? NEEDS_QUEUE : 0) |
                     (itinerary->must_arrive ? MUST_ARRIVE : 0) |
                     (itinerary->reports_takers ? REPORTS_TAKERS : 0));
}

/* An empty itinerary removes the header. */
void itinerary_attach(struct broker_shard *here, struct message *message,
                      const struct itinerary *itinerary)
{
    size_t bytes = itinerary->count * sizeof *itinerary->targets;
    struct content_props props;
    struct writer w;
    size_t room;

    message_separate(here->shard, &here->queues.descriptors, message);
    parse_properties(message, &props);
    room = props.hidden.len + HEADER_FIXED_BYTES + bytes;
    w = writer_of(mem_alloc(room), room);
    table_copy_without(&w, props.hidden, &HEADER, 1);
    if (!itinerary_is_empty(itinerary)) {
        writer_shortstr(&w, HEADER);
        writer_u8(&w, 'x');
        writer_u32(&w, (uint32_t)(sizeof(uint8_t) + sizeof(uint32_t) + bytes));
        writer_u8(&w, flags_of(itinerary));
        writer_u32(&w, itinerary->pending);
        if (bytes > 0)
            writer_bytes(&w, itinerary->targets, bytes);
    }
    props.hidden = writer_text(&w);
    image_replace_properties(here->shard, &here->queues.descriptors, message, &props,
                             (uint32_t)(CONTENT_HIDDEN_OVERHEAD + HEADER_FIXED_BYTES + bytes));
    mem_free(w.start);
}

void itinerary_take(struct broker_shard *here, struct message *message, struct itinerary *out)
{
    struct itinerary found;
    struct str targets = read_header(message, &found);

    if (out)
        *out = found;
    if (targets.len == 0 && itinerary_is_empty(&found))
        return;
    if (out && targets.len > 0) {
        out->targets = memcpy(mem_alloc(targets.len), targets.data, targets.len);
        out->count = out->capacity = (uint32_t)(targets.len / sizeof *out->targets);
    }
    itinerary_attach(here, message, &(struct itinerary){0});
}

/* ---- the next step ---- */

static void append(struct itinerary *itinerary, uint64_t incarnation)
{
    ARRAY_RESERVE(itinerary->targets, itinerary->capacity, itinerary->count + 1, 8);
    itinerary->targets[itinerary->count++] = incarnation;
}

/* The first pending target makes room by moving to the end. */
void itinerary_exclude(struct itinerary *itinerary, uint64_t incarnation)
{
    uint32_t at = itinerary->count - itinerary->pending;

    append(itinerary, itinerary->pending > 0 ? itinerary->targets[at] : incarnation);
    itinerary->targets[at] = incarnation;
}

/* The oldest exchange goes first, so that messages with the same route keep their order. */
static uint64_t take_pending(struct itinerary *itinerary)
{
    uint64_t *pending = &itinerary->targets[itinerary->count - itinerary->pending];

    for (uint32_t i = 1; i < itinerary->pending; i++) {
        uint64_t other = pending[i];

        pending[i] = MAX(pending[0], other);
        pending[0] = MIN(pending[0], other);
    }
    itinerary->pending--;
    return pending[0];
}

static void reduce_route(struct itinerary *itinerary, struct session *session)
{
    const struct route_cache *route = session->route;
    struct queue_ref *next = mem_alloc((route->count + 1) * sizeof *next);
    bool reaches_no_queue = route->reaches_no_queue;
    uint32_t copies = route->copies;
    struct id_map known = {0};
    uint32_t count = 0;

    for (uint32_t i = 0; i < itinerary->count; i++)
        if (!id_map_find(&known, itinerary->targets[i]))
            id_map_add(&known, itinerary->targets[i], itinerary);
    for (uint32_t i = 0; i < route->count; i++) {
        const struct queue_ref *target = &route->targets[i];

        if (id_map_find(&known, target->incarnation))
            continue;
        if (target->slot == MEMORY_SLOT) {
            append(itinerary, target->incarnation);
            itinerary->pending++;
        } else {
            itinerary_exclude(itinerary, target->incarnation);
            next[count++] = *target;
        }
    }
    if (itinerary->pending > 0)
        next[count++] = route_memory_target(&session->broker->route, take_pending(itinerary));
    session_set_route(session, route->vhost, next, count);
    /* These two describe the whole way of the message, and not this step. */
    session->route->reaches_no_queue = reaches_no_queue;
    session->route->copies = copies;
    mem_free(known.slots);
    mem_free(next);
}

void itinerary_advance(struct itinerary *itinerary, struct session *session)
{
    const struct route_cache *route = session->route;

    if (itinerary->count > 0 || route->paths_meet || route->memory_count > 1)
        reduce_route(itinerary, session);
    itinerary->needs_queue &= route->count == route->memory_count;
}

void itinerary_fini(struct itinerary *itinerary)
{
    mem_free(itinerary->targets);
    *itinerary = (struct itinerary){0};
}
