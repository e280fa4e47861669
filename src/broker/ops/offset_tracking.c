/* SPDX-License-Identifier: Apache-2.0 */
/* A tracker knows which offsets its consumer holds, and stores the one before the lowest. */
#include "broker/ops/offset_tracking.h"

#include "base/mem.h"
#include "base/ring.h"
#include "broker/limits/share_growth.h"
#include "broker/ops/operation_stream.h"
#include "broker/ops/streams.h"
#include "broker/state/service.h"
#include "core/image.h"
#include "core/stream/reader.h"
#include "core/table.h"

/* A stored offset costs the stream a chunk and a sync, so a busy consumer stores one only this often. */
#define STORE_MS 250U

struct tracked_delivery {
    uint64_t tag;
    uint64_t offset;
    bool is_settled;
};

/* A client may acknowledge after it has cancelled its consumer, so the tracker can outlive the subscription.
 * Owner: the session. Freed by: tracker_free. */
struct offset_tracker {
    struct offset_tracker *next;
    struct session *session;
    uint64_t incarnation;   /* of the stream */
    struct str stream;      /* heap */
    struct str tag;         /* heap */
    struct ring deliveries; /* of struct tracked_delivery, from the oldest unsettled one on */
    uint64_t delivered_end;
    uint64_t lowest_requeued; /* or STREAM_NONE */
    uint64_t stored_end;      /* the stored offset plus one */
    bool owes_start;          /* the next store happens even if the end is 0 */
    bool is_cancelled;
    struct timer timer;
};

static struct tracked_delivery *delivery_at(const struct ring *deliveries, uint32_t i)
{
    return RING_AT(deliveries, struct tracked_delivery, i);
}

/* ---- where a consumer begins ---- */

/* LavinMQ also takes the text "true". A relaying session serves another node, which does the tracking. */
bool offset_tracking_is_wanted(const struct consume *consume)
{
    struct str arguments = consume->subscription->arguments;
    struct str text;

    if (consume->queue.type != QUEUE_STREAM || (consume->session->gate & GATE_RELAYING))
        return false;
    return table_is_true(arguments, STR(STREAM_TRACKS_OFFSET)) ||
           (table_find_longstr(arguments, STR(STREAM_TRACKS_OFFSET), &text) &&
            str_equals(text, STR("true")));
}

/* "next" means another place each time, so the first one is stored even if nothing is delivered. */
static void pin_next(struct consume *consume, const struct stream_facts *facts)
{
    streams_set_start(consume->subscription, facts->last_offset + 1);
    consume->stores_start = true;
}

struct start_search {
    struct consume *consume;
    operation_step next;
};

static void on_stored_offset(struct operation *operation, struct broker_shard *here)
{
    const struct stream_query *query = CONTAINER_OF(operation, struct stream_query, operation);
    const struct start_search search = *(struct start_search *)operation->context;
    struct subscription *subscription = search.consume->subscription;
    uint64_t stored = query->facts.tracked[TRACKED_OFFSET];
    struct table_value given;

    mem_free(operation->context);
    if (operation->refusal.code != REFUSAL_NONE)
        search.consume->operation.refusal = operation->refusal;
    else if (stored != STREAM_NONE || query->facts.has_offset)
        streams_set_start(subscription, stored + 1);
    else if (!table_find(subscription->arguments, START_ARGUMENT, &given))
        streams_set_start(subscription, 0);
    else if (given.tag == 'S' && str_equals(given.bytes, STR("next")))
        pin_next(search.consume, &query->facts);
    search.next(&search.consume->operation, here);
}

void offset_tracking_find_start(struct consume *consume, operation_step next)
{
    struct broker_shard *here = consume->session->broker;
    struct start_search *search;

    if (str_starts_with(consume->tag, STR("amq.ctag-"))) {
        refuse(&consume->operation.refusal, REFUSAL_PRECONDITION_FAILED,
               STREAM_TRACKS_OFFSET " needs a consumer tag that the client has chosen");
        next(&consume->operation, here);
        return;
    }
    offset_tracking_flush(consume->session);
    search = mem_alloc(sizeof *search);
    *search = (struct start_search){consume, next};
    stream_query_start(
        here, &(struct stream_query){.operation = {.done = on_stored_offset, .context = search},
                                     .vhost = consume->vhost,
                                     .stream = consume->queue_name,
                                     .name = consume->tag});
}

/* ---- storing ---- */

/* In the client's own session an offset would take one of its confirm numbers, so each shard has a session for them. */
static struct session *publisher_of(struct broker_shard *here)
{
    static const struct session_events events = {0};

    if (!here->services[SERVICE_OFFSET_TRACKING])
        session_open(shard_service_new(here, SERVICE_OFFSET_TRACKING, sizeof(struct session)), here,
                     NULL, NULL, NULL, &events);
    return here->services[SERVICE_OFFSET_TRACKING];
}

void offset_tracking_free(struct broker_shard *here)
{
    if (here->services[SERVICE_OFFSET_TRACKING])
        session_end(here->services[SERVICE_OFFSET_TRACKING]);
}

static void publish_offset(const struct offset_tracker *tracker, struct queue_ref leader)
{
    struct broker_shard *here = tracker->session->broker;
    struct session *publisher = publisher_of(here);
    uint8_t offset[sizeof(uint64_t)];
    struct message message;

    store_u64(offset, tracker->stored_end - 1);
    message = image_new(here->shard, &here->queues.descriptors,
                        &(struct message_draft){STR(STREAM_OFFSET), tracker->tag, NO_PROPERTIES,
                                                str_of(offset, sizeof offset)});
    message.flags |= MESSAGE_PERSISTENT;
    session_set_route(publisher, tracker->session->vhost, &leader, 1);
    session_publish(publisher, &message);
    publisher->route->published = 0; /* An offset is no message of an exchange. */
    tracker->session->touched |= 1ULL << leader.shard;
}

static void store(struct offset_tracker *tracker)
{
    const struct session *session = tracker->session;
    uint64_t held_from = tracker->deliveries.count > 0
                             ? delivery_at(&tracker->deliveries, 0)->offset
                             : tracker->delivered_end;
    uint64_t end = MIN(held_from, tracker->lowest_requeued);
    const struct queue_record *stream =
        view_find_queue(broker_route_view(session->broker, session->vhost), tracker->stream);

    if ((end <= tracker->stored_end && !tracker->owes_start) || !stream ||
        stream->ref.incarnation != tracker->incarnation ||
        !share_lets_offset_pass(session->vhost, tracker->stream, tracker->tag))
        return;
    tracker->owes_start = false;
    tracker->stored_end = end;
    publish_offset(tracker, stream->ref);
}

void offset_tracking_flush(struct session *session)
{
    for (struct offset_tracker *tracker = session->trackers; tracker; tracker = tracker->next)
        if (timer_is_running(&tracker->timer))
            store(tracker);
}

/* Deliveries and settles may happen within a dispatch or a transaction, so they publish nothing themselves. */
static void store_soon(struct offset_tracker *tracker)
{
    struct shard *shard = tracker->session->broker->shard;

    if (!timer_is_running(&tracker->timer))
        timer_start(&shard->timers, &tracker->timer, shard->now_ms + STORE_MS);
}

/* ---- life ---- */

static void tracker_free(struct offset_tracker *tracker)
{
    struct offset_tracker **link = &tracker->session->trackers;

    while (*link != tracker)
        link = &(*link)->next;
    *link = tracker->next;
    timer_stop(&tracker->session->broker->shard->timers, &tracker->timer);
    str_free(tracker->stream);
    str_free(tracker->tag);
    mem_free(tracker->deliveries.items);
    mem_free(tracker);
}

static void on_timer(struct timer *timer)
{
    struct offset_tracker *tracker = CONTAINER_OF(timer, struct offset_tracker, timer);

    store(tracker);
    if (tracker->is_cancelled && tracker->deliveries.count == 0)
        tracker_free(tracker);
}

void offset_tracking_begin(struct subscription *subscription, bool stores_start)
{
    struct offset_tracker *tracker = mem_alloc(sizeof *tracker);

    *tracker = (struct offset_tracker){.next = subscription->session->trackers,
                                       .session = subscription->session,
                                       .incarnation = subscription->queue.incarnation,
                                       .stream = str_dup(subscription->queue_name),
                                       .tag = str_dup(subscription->tag),
                                       .lowest_requeued = STREAM_NONE};
    timer_init(&tracker->timer, on_timer);
    subscription->session->trackers = subscription->tracker = tracker;
    if (stores_start) {
        tracker->delivered_end = (uint64_t)table_number(subscription->arguments, START_ARGUMENT);
        tracker->owes_start = true;
        store_soon(tracker);
    }
}

void offset_tracking_consumer_ending(const struct subscription *subscription)
{
    if (!subscription->tracker)
        return;
    subscription->tracker->is_cancelled = true;
    store_soon(subscription->tracker);
}

void offset_tracking_session_end(struct session *session)
{
    while (session->trackers)
        tracker_free(session->trackers);
}

/* ---- deliveries and settles ---- */

/* One old delivery may stay open while many later ones come and go. */
static void drop_settled(struct ring *deliveries)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < deliveries->count; i++)
        if (!delivery_at(deliveries, i)->is_settled)
            *delivery_at(deliveries, kept++) = *delivery_at(deliveries, i);
    deliveries->count = kept;
}

void offset_tracking_delivered(struct subscription *subscription, const struct message *message,
                               uint64_t tag)
{
    struct offset_tracker *tracker = subscription->tracker;
    uint64_t offset = stream_read_offsets(message, &tracker->delivered_end);

    if (offset == 0 && tracker->stored_end == 0)
        tracker->owes_start = true;
    if (tracker->deliveries.count / 2 > subscription->prefetch)
        drop_settled(&tracker->deliveries);
    *RING_PUSH(&tracker->deliveries, struct tracked_delivery) =
        (struct tracked_delivery){.tag = tag, .offset = offset};
    store_soon(tracker);
}

/* Returns the index of the first delivery whose tag is not lower. */
static uint32_t find_tag(const struct ring *deliveries, uint64_t tag)
{
    uint32_t low = 0;

    for (uint32_t high = deliveries->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;

        if (delivery_at(deliveries, middle)->tag < tag)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void settle(struct offset_tracker *tracker, const struct ledger_run *run, bool is_requeued)
{
    struct ring *deliveries = &tracker->deliveries;
    uint32_t end = find_tag(deliveries, run->tag + run->count);

    for (uint32_t i = find_tag(deliveries, run->tag); i < end; i++) {
        delivery_at(deliveries, i)->is_settled = true;
        if (is_requeued)
            tracker->lowest_requeued =
                MIN(tracker->lowest_requeued, delivery_at(deliveries, i)->offset);
    }
    while (deliveries->count > 0 && delivery_at(deliveries, 0)->is_settled)
        ring_pop(deliveries);
    store_soon(tracker);
}

void offset_tracking_settled(struct session *session, const struct ledger_run *run,
                             enum queue_settle_how how)
{
    for (struct offset_tracker *tracker = session->trackers; tracker; tracker = tracker->next)
        if (tracker->incarnation == run->queue.incarnation)
            settle(tracker, run,
                   how != QUEUE_SETTLE_ACK && settle_plain_kind(how) != QUEUE_SETTLE_REJECT);
}
