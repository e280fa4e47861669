/* SPDX-License-Identifier: Apache-2.0 */
/* The symptoms of queues, exchanges and clients. They follow from counters and samples that the shards keep anyway. */
#include "admin/findings/symptoms.h"

#include "admin/views/reasons.h"
#include "base/mem.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/policy/queue_controls.h"
#include "broker/state/connection_name.h"
#include "broker/state/queue_names.h"
#include "core/catalog/catalog.h"
#include "core/queue/lane/dead.h"
#include "core/queue/model/queue.h"
#include "core/queue/model/total.h"
#include "core/queue/paging/set_aside.h"

#define SHARDS_MS 4000U
/* A queue that has not changed for so long has no trend, which would be costly to read. */
#define IDLE_TICKS 3U
#define LOOP_RATE_MIN 0.5
/* A message that is this old in a queue without a backlog is overtaken again and again. */
#define LOOP_AGE_S 20U
/* A consumer that holds a message for so long, while others finish newer ones, may hang. */
#define HUNG_AGE_S 60U
/* This bounds the time that one connection takes of its shard's turn. */
#define WALKED_MAX 2048U

struct symptom *symptom_add(struct listing *symptoms, enum finding_type type, struct str vhost,
                            struct str name)
{
    struct symptom *symptom = listing_add(symptoms);

    symptom->rule = &finding_rules[type];
    symptom->name = listing_keep(symptoms, name);
    if (vhost.data)
        symptom->vhost = listing_keep(symptoms, vhost);
    return symptom;
}

/* ---- queues ---- */

static struct symptom *add(struct listing *symptoms, enum finding_type type,
                           const struct queue *queue)
{
    return symptom_add(symptoms, type, queue->vhost, queue->name);
}

/* Only recent deaths are reported, so old ones cost nothing, and are not called lost when the dead letter exchange is
 * removed. The sample of the last round's tick may have been taken after that round, so the one before is compared. */
static void add_deaths(struct listing *symptoms, const struct queue *queue)
{
    static const enum finding_type types[] = {
        [DEATH_REJECTED] = FINDING_DROPS_REJECTED,
        [DEATH_EXPIRED] = FINDING_DROPS_BY_TTL,
        [DEATH_MAXLEN] = FINDING_DROPS_BY_LENGTH,
        [DEATH_DELIVERY_LIMIT] = FINDING_DROPS_BY_DELIVERY_LIMIT,
    };
    const uint64_t *last_tick = symptoms->context;

    for (uint32_t i = 0; i < ARRAY_LEN(types); i++) {
        uint64_t before = history_value(queue->history, COUNTER_DEAD_REJECTED + i, *last_tick - 1);

        if (queue->stats.died[i] > before) {
            struct symptom *symptom = add(symptoms, types[i], queue);

            symptom->amount = queue->stats.died[i];
            symptom->baseline = before;
        }
    }
}

/* A counter without samples is reported in every round, and by a follower too, which may lead again. */
static void add_counter(struct listing *symptoms, enum finding_type type, const struct queue *queue,
                        uint64_t count)
{
    struct symptom *symptom;

    if (count == 0)
        return;
    symptom = add(symptoms, type, queue);
    symptom->amount = count;
    symptom->is_excused = queue->state == QUEUE_FOLLOWING;
}

static void add_thresholds(struct listing *symptoms, const struct queue *queue, uint64_t messages)
{
    const struct queue_effective *limits = &queue->settings.effective;
    uint64_t age_s = limits->alert_age_ms > 0 ? queue_oldest_age_s(queue) : 0;

    if (limits->alert_length > 0 && messages >= limits->alert_length)
        symptom_set_figures(add(symptoms, FINDING_TOO_LONG, queue), messages, limits->alert_length);
    if (age_s > 0 && age_s * 1000 >= limits->alert_age_ms)
        symptom_set_figures(add(symptoms, FINDING_TOO_OLD, queue), age_s,
                            limits->alert_age_ms / 1000);
    if (queue->consumer_count < limits->alert_consumers)
        symptom_set_figures(add(symptoms, FINDING_TOO_FEW_CONSUMERS, queue), queue->consumer_count,
                            limits->alert_consumers);
}

/* Messages are meant to wait in the queue of an offline MQTT session, and in one that delays them until they expire. */
static bool needs_no_consumer(const struct queue *queue)
{
    const struct queue_effective *settings = &queue->settings.effective;

    return str_starts_with(queue->name, STR("mqtt-subscription-")) ||
           (queue->abandoned_ms == 0 && settings->dead_letter_exchange.data &&
            (settings->ttl_ms != QUEUE_NO_TTL || queue->stats.died[DEATH_EXPIRED] > 0));
}

static bool is_looping(const struct queue *queue, const struct queue_trend *trend)
{
    return trend->redelivered > 2 * (trend->finished + trend->rejected) ||
           (trend->redelivered >= LOOP_RATE_MIN && trend->keeps_up &&
            queue_oldest_age_s(queue) >= LOOP_AGE_S);
}

/* One unacknowledged message for each consumer, with none waiting, may be a long job. */
static void add_standstill(struct listing *symptoms, const struct queue *queue,
                           const struct queue_counts *counts)
{
    const struct queue_effective *settings = &queue->settings.effective;
    enum finding_type type = FINDING_STUCK;

    if (counts->ready == 0 && counts->unacked <= MAX(queue->consumer_count, 1U))
        return;
    if (counts->unacked > 0 && queue_keeps_its_pace(queue))
        return;
    if (counts->ready == 0)
        type = FINDING_STUCK_UNACKED;
    else if (settings->is_paused)
        type = FINDING_STUCK_PAUSED;
    else if (queue_is_polled(queue))
        return;
    else if (queue->consumer_count == 0)
        type = FINDING_NO_CONSUMER;
    else if (settings->rate_limit != 0 && counts->unacked == 0)
        return;
    symptom_set_figures(add(symptoms, type, queue), counts->ready, counts->unacked);
}

/* As above, one message for each consumer may be a long job. A delayed or requeued message is old for another reason. */
static bool may_have_hung_consumer(const struct queue *queue, const struct queue_trend *trend,
                                   const struct queue_counts *counts)
{
    return queue->consumer_count > 1 && counts->unacked > queue->consumer_count &&
           trend->keeps_up && counts->delayed + counts->dead == 0 && trend->redelivered == 0 &&
           queue_oldest_age_s(queue) >= HUNG_AGE_S && queue_oldest_is_overtaken(queue);
}

static void add_flow(struct listing *symptoms, const struct queue *queue,
                     const struct queue_counts *counts)
{
    const uint64_t *last_tick = symptoms->context;
    struct queue_trend trend;
    struct symptom *symptom;
    const char *cause;

    if (history_last_tick(queue->history) + IDLE_TICKS <= *last_tick) {
        add_standstill(symptoms, queue, counts);
        return;
    }
    queue_trend_read(queue, &trend);
    cause = queue_growth_cause(&trend, counts, queue->consumer_count);
    if (cause) {
        symptom = add(
            symptoms,
            (enum finding_type)(finding_rule_find("queue_growing", cause) - finding_rules), queue);
        symptom->figures[0] = trend.growth;
        symptom->figures[1] = trend.arriving;
        symptom->figures[2] = trend.finished;
        symptom->had_consumers = trend.abandoned_s != 0;
    }
    if (is_looping(queue, &trend)) {
        symptom = add(symptoms, FINDING_REQUEUE_LOOP, queue);
        symptom->figures[0] = trend.redelivered;
        symptom->figures[1] = trend.finished;
    } else if (trend.finished == 0 && trend.rejected == 0) {
        add_standstill(symptoms, queue, counts);
    } else if (may_have_hung_consumer(queue, &trend, counts)) {
        symptom_set_figures(add(symptoms, FINDING_STUCK_CONSUMER, queue), queue_oldest_age_s(queue),
                            counts->unacked);
    }
}

static void look_at_queue(struct listing *symptoms, const struct queue *queue)
{
    struct queue_counts counts;
    uint64_t unreadable;

    if (queue->is_hidden || queue->ref.type == QUEUE_STREAM)
        return;
    add_counter(symptoms, FINDING_DROPS_DEAD_LETTERS, queue, queue->stats.lost_letters);
    add_counter(symptoms, FINDING_DROPS_REFUSED, queue, queue->stats.refused);
    if (queue->state == QUEUE_FOLLOWING)
        return;
    /* A queue gets its history with the first sample that finds messages or traffic. */
    counts = queue->history ? queue_count(queue) : (struct queue_counts){0};
    if (queue->history && !queue->settings.effective.dead_letter_exchange.data)
        add_deaths(symptoms, queue);
    if (counts.dead > 0 && dead_letters_are_stuck(queue))
        symptom_set_figures(add(symptoms, FINDING_STUCK_LETTERS, queue), counts.dead, 0);
    add_thresholds(symptoms, queue, queue_total(queue, &counts));
    if (queue->consumer_count == 0 && !queue->settings.exclusive &&
        str_starts_with(queue->name, STR("amq.gen-")))
        symptom_add(symptoms, FINDING_SERVER_NAMED_LEAK, queue->vhost, queue->vhost)->amount = 1;
    unreadable = counts.unacked > 0 ? queue_count_set_aside(queue) : 0;
    if (unreadable > 0)
        symptom_set_figures(add(symptoms, FINDING_STUCK_UNREADABLE, queue), unreadable, 0);
    counts.unacked -= MIN(unreadable, counts.unacked); /* No consumer holds those. */
    if (counts.ready + counts.unacked > 0 &&
        (queue->consumer_count > 0 || !needs_no_consumer(queue)))
        add_flow(symptoms, queue, &counts);
}

/* ---- clients and exchanges ---- */

static void add_leak(struct listing *symptoms, enum finding_type type,
                     const struct connection *connection, uint64_t unused)
{
    struct connection_description description;
    struct connection_names names;
    struct connection_ends ends;
    struct symptom *symptom;

    if (unused < finding_rules[type].least)
        return;
    connection->events->describe(connection, &description);
    ends = connection_ends_of(&description);
    connection_names_fill(&ends, &names);
    symptom = symptom_add(symptoms, type, connection->vhost->name, str_from_c(names.name));
    symptom->note = listing_keep(symptoms, identity_name(&connection->identity));
    symptom->amount = unused;
}

static void look_at_connection(struct listing *symptoms, struct connection *connection)
{
    uint32_t channels = 0;
    uint32_t queues = 0;
    uint32_t walked = 0;

    if (!connection->vhost)
        return;
    if (connection->session_count >= finding_rules[FINDING_CHANNEL_LEAK].least)
        LIST_FOR_EACH (link, &connection->sessions) {
            channels += list_is_empty(&CONTAINER_OF(link, struct session, link)->subscriptions);
            if (++walked == WALKED_MAX)
                break;
        }
    walked = 0;
    LIST_FOR_EACH (link, &connection->exclusive_queues) {
        queues += CONTAINER_OF(link, struct queue, exclusive)->consumer_count == 0;
        if (++walked == WALKED_MAX)
            break;
    }
    add_leak(symptoms, FINDING_CHANNEL_LEAK, connection, channels);
    add_leak(symptoms, FINDING_EXCLUSIVE_LEAK, connection, queues);
}

/* Only the publisher's node knows that it waits. */
static void look_at_session(struct listing *symptoms, const struct session *session)
{
    const struct route_cache *route = session->route;
    const struct vhost_view *view;
    struct str name;

    if (!session->awaits_resume || session->is_closing || !route)
        return;
    view = broker_view(session->broker, session->vhost);
    for (uint32_t i = 0; i < MIN(route->count, WALKED_MAX); i++)
        if (queue_controls_read(view, route->targets[i].incarnation).is_publishing_paused &&
            queue_names_find(session->broker, session->vhost, route->targets[i], &name))
            symptom_add(symptoms, FINDING_STUCK_PUBLISHERS, session->vhost->name, name);
}

/* A history or a last value is meant for later bindings, so a message without a queue is not lost there. */
static bool keeps_unroutable(const struct tally_key *key)
{
    const struct exchange *exchange = view_find_exchange(catalog_view(key->vhost), key->name);

    return exchange && exchange_keeps_messages(exchange);
}

static void look_at_tally(struct listing *symptoms, const struct broker_shard *here,
                          const struct tally *tally)
{
    const struct tally_key *key = &tally->key;
    struct str exchange = key->name.len > 0 ? key->name : STR("amq.default");

    (void)here;
    if (tally->short_connections > 0)
        symptom_add(symptoms, FINDING_CHURN, str_of(NULL, 0), key->name)->amount =
            tally->short_connections;
    if (tally->outcomes.dropped > 0 && !keeps_unroutable(key))
        symptom_add(symptoms, FINDING_UNROUTABLE_DROPPED, key->vhost->name, exchange)->amount =
            tally->outcomes.dropped;
    if (tally->outcomes.returned > 0)
        symptom_add(symptoms, FINDING_UNROUTABLE_RETURNED, key->vhost->name, exchange)->amount =
            tally->outcomes.returned;
}

struct listing *symptoms_of_traffic(struct node *node, uint64_t last_tick)
{
    static const struct collector collector = {.row_bytes = sizeof(struct symptom),
                                               .connection = look_at_connection,
                                               .session = look_at_session,
                                               .queue = look_at_queue,
                                               .takes_followers = true,
                                               .tally = look_at_tally};
    uint64_t *context = mem_alloc(sizeof *context);
    struct listing *symptoms;

    *context = last_tick;
    return listing_collect(node, &collector, context, SHARDS_MS, &symptoms) == 0 ? symptoms : NULL;
}
