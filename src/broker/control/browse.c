/* SPDX-License-Identifier: Apache-2.0 */
/* The shard's part: it copies messages for 200 us in a turn, and goes on in the next. */
#include "broker/control/browse.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/ops/streams.h"
#include "broker/session/access.h"
#include "broker/state/delayed_queue.h"
#include "core/amqp10/annotate.h"
#include "core/image_limits.h"
#include "io/call.h"

#include <errno.h>
#include "core/queue/features/past.h"
#include "core/queue/features/remains.h"

#define TIMEOUT_MS 30000U

/* What consumers have attached to a message of the batch or of the page. */
struct attachment {
    struct queue_place place;
    struct str annotations; /* heap */
};

/* Owner: who asked, or when he has given up the call. Freed by: its owner. */
struct browse_call {
    struct call call;
    struct queue_ref queue;
    struct queue_place place;
    struct queue_scope scope;
    uint64_t body_max;
    bool skips_logged;
    uint64_t bytes;
    struct message message; /* a chained one, being copied; its block is NULL when none is */
    uint32_t next_part;
    bool is_over;
    struct browsed_page page;
    uint64_t *ends; /* to be filled; heap, or NULL */
    uint32_t count;
    struct browsed_message batch[BROWSE_BATCH];
    uint32_t attachment_count;
    struct attachment attachments[BROWSE_BATCH];
};

static void free_batch(struct browsed_message *batch, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        mem_free(batch[i].copy);
}

static void on_given_up(struct call *call)
{
    struct browse_call *ask = CONTAINER_OF(call, struct browse_call, call);

    free_batch(ask->batch, ask->count);
    for (uint32_t i = 0; i < ask->attachment_count; i++)
        str_free(ask->attachments[i].annotations);
    mem_free(ask->ends);
    mem_free(ask);
}

/* ---- on the queue's shard ---- */

static void add_entry(struct browse_call *ask, struct broker_shard *here, const struct queue *queue,
                      const struct queue_sight *sight)
{
    struct message *entry = sight->entry;
    struct browsed_message *to = &ask->batch[ask->count++];

    *to = (struct browsed_message){
        .place = ask->place,
        .is_unacked = entry->state == MESSAGE_UNACKED && !ask->scope.is_past,
        .is_redelivered = entry->flags & MESSAGE_REDELIVERED,
        .is_stored = queue->settings.durable && (entry->flags & MESSAGE_PERSISTENT),
        .body = sight->body,
        .body_bytes = entry->body_bytes};
    if (ask->skips_logged)
        to->logged = queue_logged_at(queue, ask->place);
    if ((entry->flags & MESSAGE_OUT) || to->logged.entry.body != 0)
        return;
    to->copy = message_copy_new(message_whole_image(entry), entry->names_len, ask->body_max);
    ask->bytes += sizeof *to->copy + to->copy->properties.len + to->copy->body.len + to->copy->room;
    if (to->copy->room == 0)
        return;
    ask->message = message_reference(here->shard, entry);
    ask->next_part = 0;
}

static void note_attachment(struct browse_call *ask, const struct queue *queue,
                            struct queue_place place)
{
    struct str annotations = queue_annotations_at(queue, place);

    if (annotations.len > 0)
        ask->attachments[ask->attachment_count++] =
            (struct attachment){place, str_dup(annotations)};
}

static void note_page(struct browse_call *ask, const struct queue *queue,
                      const struct queue_sight *sight)
{
    const struct entry_page *page = sight->page;

    ask->page = (struct browsed_page){
        .id = page->id,
        .lane = ask->place.lane,
        .first = ask->place.position / ENTRIES_PER_CHUNK * ENTRIES_PER_CHUNK,
        .live = sight->meant,
        .unacked = ask->scope.is_past ? (struct entry_bits){{0}} : page->unacked,
        .redelivered = page->redelivered,
    };
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
        struct queue_place place = {ask->place.lane, ask->page.first + i};

        ask->page.due_ms[i] = page->holds ? queue_due_at(queue, place) : 0;
        note_attachment(ask, queue, place);
    }
}

static void copy_part(struct browse_call *ask, struct broker_shard *here)
{
    if (message_copy_part(ask->batch[ask->count - 1].copy, &ask->message, ask->next_part++))
        return;
    message_unref(here->shard, &here->queues.descriptors, &ask->message);
    ask->message.block = NULL;
}

/* False: the batch is full, or ends. A page is a batch of its own. */
static bool add_next(struct browse_call *ask, struct broker_shard *here, const struct queue *queue)
{
    struct queue_sight sight;

    if (ask->count == BROWSE_BATCH || ask->bytes >= BROWSE_BYTES)
        return false;
    if (!queue_look_in(queue, &ask->scope, &ask->place, &sight)) {
        ask->is_over = true;
        return false;
    }
    if (sight.entry) {
        add_entry(ask, here, queue, &sight);
        ask->batch[ask->count - 1].due_ms = queue_due_at(queue, ask->place);
        note_attachment(ask, queue, ask->place);
        ask->place.position++;
        return true;
    }
    if (ask->count == 0)
        note_page(ask, queue, &sight);
    return false;
}

static void look(struct call *call, struct shard *shard)
{
    struct browse_call *ask = CONTAINER_OF(call, struct browse_call, call);
    struct broker_shard *here = broker_of(shard);
    const struct queue *queue = queue_find(&here->queues, ask->queue);
    bool is_readable = queue && (queue->state == QUEUE_LIVE || queue_is_remains(queue));
    bool goes_on = true;

    if (queue && ask->scope.is_past)
        queue_pin_past(queue);
    if (queue && ask->ends && ask->count == 0)
        queue_ends(queue, &ask->scope, ask->ends);
    while (goes_on && call_has_time(shard)) {
        if (ask->message.block)
            copy_part(ask, here);
        else
            goes_on = is_readable && add_next(ask, here, queue);
    }
    if (goes_on)
        call_go_on(call, shard, look);
    else
        call_end(call, is_readable ? 0 : ERR_NOT_FOUND);
}

/* ---- the thread that browses ---- */

static int find_queue(struct browsing *browsing, const struct identity *by, struct str vhost,
                      struct str name, bool only_looks, struct refusal *refusal)
{
    const struct vhost *place = catalog_find_vhost(browsing->node->catalog, vhost);
    struct requester who = {.identity = by};
    const struct queue_record *queue;

    if (!place)
        return ERR_NOT_FOUND;
    if (check_permission(who, place, PERMISSION_READ, "queue", name, refusal) != 0)
        return ERR_REFUSED;
    queue = view_find_queue(catalog_view(place), name);
    if (!queue)
        return refuse_no_queue(refusal, name, place);
    if (!only_looks && streams_check_not_one(queue->ref, "copying, moving or deleting messages",
                                             name, place, refusal) != 0)
        return ERR_REFUSED;
    browsing->queue = queue->ref;
    return check_owner(queue, who, place, refusal);
}

/* An exchange has no queue before its first delayed message. */
static int find_exchange(struct browsing *browsing, const struct identity *by, struct str vhost,
                         struct str name, struct refusal *refusal)
{
    const struct vhost *place = catalog_find_vhost(browsing->node->catalog, vhost);
    struct requester who = {.identity = by};
    const struct exchange *exchange;
    const struct queue_record *queue;

    if (!place)
        return ERR_NOT_FOUND;
    if (check_permission(who, place, PERMISSION_READ, "exchange", name, refusal) != 0)
        return ERR_REFUSED;
    exchange = view_find_exchange(catalog_view(place), name);
    if (!exchange)
        return refuse_no_exchange(refusal, name, place);
    if (exchange->type != EXCHANGE_DELAYED)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "exchange '%.*s' is not of the type x-delayed-message", STR_ARG(name));
    queue = delayed_queue_find(catalog_view(place), exchange);
    browsing->is_over = !queue;
    if (queue)
        browsing->queue = queue->ref;
    return check_topic(who, place, PERMISSION_READ, exchange, BROWSE_ANY_TOPIC, refusal);
}

static struct browsing browsing_of(struct node *node)
{
    return (struct browsing){.node = node,
                             .log = node->log,
                             .spill = node->spill,
                             .next = QUEUE_PLACE_FIRST,
                             .body_max = UINT64_MAX};
}

int browse_begin_exchange(struct browsing *browsing, struct node *node, const struct identity *by,
                          struct str vhost, struct str exchange, struct refusal *refusal)
{
    struct reclaim_pin pin;
    int rc;

    *browsing = browsing_of(node);
    reclaim_pin(node->reclaim, &pin);
    rc = find_exchange(browsing, by, vhost, exchange, refusal);
    reclaim_unpin(node->reclaim, &pin);
    return rc;
}

static int begin(struct browsing *browsing, struct node *node, const struct identity *by,
                 struct str vhost, struct str queue, bool only_looks, struct refusal *refusal)
{
    struct reclaim_pin pin;
    int rc;

    *browsing = browsing_of(node);
    reclaim_pin(node->reclaim, &pin);
    rc = find_queue(browsing, by, vhost, queue, only_looks, refusal);
    reclaim_unpin(node->reclaim, &pin);
    return rc;
}

int browse_begin(struct browsing *browsing, struct node *node, const struct identity *by,
                 struct str vhost, struct str queue, struct refusal *refusal)
{
    return begin(browsing, node, by, vhost, queue, false, refusal);
}

int browse_begin_looking(struct browsing *browsing, struct node *node, const struct identity *by,
                         struct str vhost, struct str queue, struct refusal *refusal)
{
    return begin(browsing, node, by, vhost, queue, true, refusal);
}

static void drop_batch(struct browsing *browsing)
{
    free_batch(browsing->batch, browsing->count);
    mem_free(browsing->batch);
    browsing->batch = NULL;
    browsing->count = 0;
}

void browse_end(struct browsing *browsing)
{
    drop_batch(browsing);
    mem_free(browsing->ends);
    browsing->ends = NULL;
}

/* Leave out what came after the beginning, and go on with the next lane where nothing else follows. */
static void cut_batch(struct browsing *browsing)
{
    struct queue_place *next = &browsing->next;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < browsing->count; i++) {
        struct browsed_message *message = &browsing->batch[i];
        if (message->place.position < browsing->ends[message->place.lane])
            browsing->batch[kept++] = *message;
        else
            mem_free(message->copy);
    }
    browsing->count = kept;
    while (!browsing->is_over && next->position >= browsing->ends[next->lane]) {
        browsing->is_over = next->lane == 0;
        if (next->lane > 0)
            *next = (struct queue_place){next->lane - 1, 0};
    }
}

/* As with a dead letter, the annotations are left out if no queue would take the message with them. */
void browse_annotate(struct browsed_message *message, struct str annotations)
{
    struct message_copy *plain = message->copy;
    struct str properties = amqp10_annotate_properties(plain->properties, annotations);

    if (properties.data && properties.len <= IMAGE_ANNOTATED_MAX) {
        message->copy = message_copy_with(plain, properties);
        mem_free(plain);
    }
    str_free(properties);
}

static void apply_attachment(const struct browsing *browsing, const struct attachment *attachment)
{
    for (uint32_t i = 0; i < browsing->count; i++) {
        struct browsed_message *message = &browsing->batch[i];

        if (message->copy && message->place.lane == attachment->place.lane &&
            message->place.position == attachment->place.position)
            browse_annotate(message, attachment->annotations);
    }
}

/* Takes what the shard has found. */
static void take_batch(struct browsing *browsing, struct browse_call *ask)
{
    uint64_t from = ask->place.position;

    if (ask->ends)
        browsing->ends = ask->ends;
    ask->ends = NULL;
    browsing->batch = mem_alloc_zero(sizeof ask->batch);
    browsing->count = ask->count;
    memcpy(browsing->batch, ask->batch, ask->count * sizeof *ask->batch);
    ask->count = 0;
    browsing->next = ask->place;
    browsing->is_over = ask->is_over;
    if (ask->page.id != 0) {
        browsing->next.position = chunk_end(from);
        browse_read_page(browsing, &ask->page, from);
    }
    if (browsing->ends)
        cut_batch(browsing);
    browse_read_bodies(browsing);
    for (uint32_t i = 0; i < ask->attachment_count; i++)
        apply_attachment(browsing, &ask->attachments[i]);
}

int browse_next(struct browsing *browsing)
{
    struct browse_call *ask;
    int rc;

    drop_batch(browsing);
    if (browsing->queue.type == QUEUE_STREAM)
        return browse_stream_next(browsing);
    ask = mem_alloc_zero(sizeof *ask);
    ask->call.ended = on_given_up;
    if (browsing->is_bounded && !browsing->ends)
        ask->ends = mem_alloc_zero(QUEUE_LANES_MAX * sizeof *ask->ends);
    ask->queue = browsing->queue;
    ask->place = browsing->next;
    ask->scope = browsing->scope;
    ask->body_max = browsing->body_max;
    ask->skips_logged = browsing->skips_logged;
    rc = call_wait(&ask->call, browsing->node->shards->shards[ask->queue.shard], look, TIMEOUT_MS);
    if (rc == -ETIMEDOUT)
        return rc; /* and `ask` is the call's */
    if (rc == 0)
        take_batch(browsing, ask);
    on_given_up(&ask->call);
    return rc;
}
