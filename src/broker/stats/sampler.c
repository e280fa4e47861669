/* SPDX-License-Identifier: Apache-2.0 */
/* The walk over what has changed: queues, then connections with their sessions, then the sums that these changed. */
#include "broker/stats/sampler.h"

#include "base/clock.h"
#include "broker/limits/alarm.h"
#include "broker/session/message_sizes.h"
#include "broker/session/published.h"
#include "broker/session/session.h"
#include "broker/state/memory_use.h"
#include "broker/state/peers.h"
#include "broker/stats/counting.h"
#include "cluster/replica/replica.h"
#include "core/queue/lane/arrivals.h"
#include "core/queue/model/queue.h"

/* It looks at the clock behind a few objects, and with cold caches those may take as long again. */
#define SLICE_NS 100000U
/* Objects between two looks at the clock. */
#define OBJECTS_PER_LOOK 4U
/* Histories of all shards together. */
#define HISTORIES_BYTES (64ULL << 20)
/* Heartbeats are no traffic, nor is a login that nothing follows: such connections have no history. */
#define HEARTBEATS_BYTES 64U
#define LOGIN_BYTES 2048U
#define SHORT_CONNECTION_MS 5000U

static uint64_t tick_now(const struct broker_shard *here)
{
    return node_steady_ms(here->node, here->shard->now_ms) / TICK_MS;
}

/* ---- sums ---- */

/* Adds the changes of the counters in `set` since the last sample to the sums of the node and of `vhost`, if that has data. */
static void add_changes(struct broker_shard *here, struct str vhost, const struct history *history,
                        const struct counters *now, counter_set set)
{
    struct tally_table *table = &sampler_of(here)->tallies;
    const struct tally_key keys[] = {
        {.kind = TALLY_OF_NODE, .name = STR("")},
        {.kind = TALLY_OF_VHOST, .name = vhost},
    };
    uint64_t changes[COUNTER_COUNT];
    counter_set changed = 0;

    COUNTERS_FOR_EACH (counter, set) {
        changes[counter] = now->values[counter] - history_last(history, counter);
        changed |= changes[counter] != 0 ? COUNTER_BIT(counter) : 0;
    }
    if (changed == 0)
        return;
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        struct tally *tally = keys[i].name.data ? tally_of(table, &keys[i]) : NULL;
        if (tally)
            COUNTERS_FOR_EACH (counter, changed)
                tally_add(table, tally, (enum counter)counter, changes[counter]);
    }
}

static void add_lengths(struct broker_shard *here, const struct queue *queue,
                        const struct counters *now)
{
    if (!here->node->settings.not_in_totals ||
        !pattern_matches(&sampler_of(here)->not_in_totals, queue->name))
        add_changes(here, queue->vhost, queue->history, now, COUNTER_LEVELS);
}

const struct queue_kind queue_kinds[QUEUE_KINDS] = {
    {"rabbit_classic_queue", "disabled"},     {"rabbit_classic_queue", "at_most_once"},
    {"rabbit_quorum_queue", "disabled"},      {"rabbit_quorum_queue", "at_most_once"},
    {"rabbit_quorum_queue", "at_least_once"}, {"rabbit_stream_queue", "disabled"},
};

static uint32_t kind_of(const struct queue *queue)
{
    const struct queue_effective *effective = &queue->settings.effective;
    uint32_t kind = queue->ref.type == QUEUE_QUORUM ? 2 : 0;

    if (queue->ref.type == QUEUE_STREAM)
        return QUEUE_KINDS - 1;
    if (!effective->dead_letter_exchange.data)
        return kind;
    return effective->dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE ? 4 : kind + 1;
}

/* What a queue has done since the last sample, but for levels. */
static void add_to_kind(struct sampler *sampler, struct queue *queue, const struct counters *now)
{
    struct counters *sum = &sampler->of_kinds[kind_of(queue)];

    if (queue->is_hidden)
        return;
    if (!peers_have_older(sampler->here->node, PEER_VERSION_0_12))
        add_changes(sampler->here, str_of(NULL, 0), queue->history, now,
                    COUNTER_BIT(COUNTER_DISK_READS) | COUNTER_BIT(COUNTER_DISK_WRITES));
    COUNTERS_FOR_EACH (counter, counters_in_use(now) & ~COUNTER_LEVELS)
        sum->values[counter] += now->values[counter] - history_last(queue->history, counter);
}

static struct tally *node_tally(struct sampler *sampler)
{
    if (!sampler->of_node)
        sampler->of_node = tally_of(&sampler->tallies, &(struct tally_key){.name = STR("")});
    return sampler->of_node;
}

void sampler_count(struct broker_shard *here, enum counter counter)
{
    tally_add(&sampler_of(here)->tallies, node_tally(sampler_of(here)), counter, 1);
}

static struct counters *protocol_sum(const struct session *session)
{
    return &sampler_of(session->broker)
                ->of_protocols[session->connection ? session->connection->label : 0];
}

static void count_for_exchange(struct session *session, enum counter counter, uint64_t count)
{
    if (UNLIKELY(session->counts.pairs != NULL))
        pair_counts_add(session, (struct pair_key){.exchange = session->route->incarnation},
                        counter, count);
}

static void attribute(struct session *session, enum counter counter, uint64_t *sum,
                      uint64_t *attributed, uint64_t now)
{
    count_for_exchange(session, counter, now - MIN(now, *attributed));
    *sum += now - MIN(now, *attributed);
    *attributed = MAX(now, *attributed);
}

/* All that the session has counted since the last call belongs to the exchange of its route. */
static void add_publishes(struct session *session)
{
    struct tally_table *table = &sampler_of(session->broker)->tallies;
    struct route_cache *route = session->route;
    const struct session_counts *counts = &session->counts;
    struct tally *tally;

    if (!route || route->exchange_in + route->published == 0)
        return;
    session_count_route(session);
    tally = tally_of(table, &(struct tally_key){.kind = TALLY_OF_EXCHANGE,
                                                .name = route_exchange(route),
                                                .incarnation = route->incarnation,
                                                .vhost = session->vhost});
    published_add(session, route->exchange_in);
    count_for_exchange(session, COUNTER_PUBLISH, route->exchange_in);
    tally_add(table, tally, COUNTER_PUBLISH_IN, route->exchange_in);
    tally_add(table, tally, COUNTER_PUBLISH_OUT, route->exchange_out);
    tally_add(table, node_tally(sampler_of(session->broker)), COUNTER_PUBLISH_OUT,
              route->exchange_out);
    protocol_sum(session)->values[COUNTER_PUBLISH_OUT] += route->exchange_out;
    route->exchange_in = 0;
    route->exchange_out = 0;
    if (LIKELY(counts->unrouted == 0))
        return;
    attribute(session, COUNTER_RETURN_UNROUTABLE, &tally->outcomes.returned,
              &route->attributed.returned, counts->returned);
    attribute(session, COUNTER_DROP_UNROUTABLE, &tally->outcomes.dropped,
              &route->attributed.dropped,
              counts->unrouted - MIN(counts->unrouted, counts->returned));
}

static void add_confirms(struct session *session, const struct published *exchange, uint64_t count)
{
    const struct tally_key key = {TALLY_OF_EXCHANGE, exchange->exchange, exchange->incarnation,
                                  session->vhost};

    tally_of(&sampler_of(session->broker)->tallies, &key)->outcomes.confirmed += count;
    if (UNLIKELY(session->counts.pairs != NULL))
        pair_counts_add(session, (struct pair_key){.exchange = exchange->incarnation},
                        COUNTER_CONFIRM, count);
}

void sampler_add_publishes(struct session *session)
{
    add_publishes(session);
    if (session->route && session->confirms.next > 1)
        confirm_spans_close(session, add_confirms);
}

void sampler_add_request(struct broker_shard *here, struct str vhost,
                         const struct counters *counted)
{
    add_changes(here, vhost, NULL, counted, counters_in_use(counted));
}

void sampler_add_request_session(struct session *session)
{
    struct counters counted;

    sampler_add_publishes(session);
    session_read_counters(session, &counted);
    COUNTERS_FOR_EACH (counter, counters_in_use(&counted))
        protocol_sum(session)->values[counter] += counted.values[counter];
    sampler_add_request(session->broker, session->vhost->name, &counted);
}

/* ---- one object ---- */

static void take_sample(struct sampler *sampler, struct history **history, enum history_reach reach,
                        const struct counters *now)
{
    struct counters before = {0};

    if (!*history && counters_in_use(now) == 0)
        return;
    if (!*history && sampler->is_first)
        COUNTERS_FOR_EACH (counter, COUNTER_LEVELS)
            before.values[counter] = now->values[counter];
    if (!*history)
        *history = history_new(&sampler->histories, reach, sampler->tick - sampler->span, &before);
    sampler->has_change |= history_add(*history, sampler->tick, now);
}

/* A follower's samples have no messages and no deliveries. So the history of a new leader begins here, and the messages
 * that it has found do not count as growth. */
static void begin_history_anew(struct sampler *sampler, struct queue *queue,
                               const struct counters *now)
{
    struct counters before = *now;

    COUNTERS_FOR_EACH (counter, counters_in_use(now) & ~COUNTER_LEVELS)
        before.values[counter] = history_last(queue->history, counter);
    history_free(queue->history);
    queue->history =
        history_new(&sampler->histories, HISTORY_HOUR, sampler->tick - sampler->span, &before);
    queue->has_taken_over = false;
}

static bool sample_queue(struct broker_shard *here)
{
    struct list *link = list_pop_front(&sampler_of(here)->queues);
    struct queue *queue = link ? CONTAINER_OF(link, struct queue, changed) : NULL;
    struct counters now;

    if (!link)
        return false;
    if (queue_is_remains(queue)) /* sampler_end_queue has taken it out of the sums */
        return true;
    queue_read_counters(queue, &now);
    add_lengths(here, queue, &now);
    add_to_kind(sampler_of(here), queue, &now);
    if (queue->has_taken_over)
        begin_history_anew(sampler_of(here), queue, &now);
    take_sample(sampler_of(here), &queue->history, HISTORY_HOUR, &now);
    arrivals_sample(queue, sampler_of(here)->tick);
    return true;
}

static struct str vhost_of(const struct connection *connection)
{
    /* The sums go by name, and a later vhost may have this one's. */
    if (!connection->vhost || catalog_view(connection->vhost)->deleted)
        return str_of(NULL, 0);
    return connection->vhost->name;
}

/* The session has not counted the deliveries of classic queues, nor the chunks of the stream protocol, by their type. */
static void add_deliveries(struct session *session, const struct counters *now)
{
    uint64_t(*sums)[DELIVERY_COUNTERS] =
        sampler_of(session->broker)->deliveries[session->connection->label];
    bool has_chunks = session->events && session->events->count_batched;

    for (uint32_t i = 0; i < DELIVERY_COUNTERS; i++) {
        uint64_t rest =
            now->values[COUNTER_DELIVER + i] - history_last(session->history, COUNTER_DELIVER + i);
        for (uint32_t type = QUEUE_CLASSIC + 1; type < QUEUE_TYPES; type++) {
            /* What a protocol settles by itself is not among the session's acknowledgements. */
            uint64_t count = MIN(rest, (uint64_t)session->counts.by_type[type - 1][i]);
            sums[type][i] += count;
            rest -= count;
        }
        sums[has_chunks ? QUEUE_STREAM : QUEUE_CLASSIC][i] += rest;
    }
    memset(session->counts.by_type, 0, sizeof session->counts.by_type);
}

/* The counters of a session that add up. */
static void add_session(struct session *session, struct counters *now)
{
    add_publishes(session);
    if (session->route)
        confirm_spans_count(session, add_confirms);
    message_sizes_count(session);
    session_read_counters(session, now);
    add_deliveries(session, now);
    COUNTERS_FOR_EACH (counter, counters_in_use(now) & ~COUNTER_LEVELS)
        protocol_sum(session)->values[counter] +=
            now->values[counter] - history_last(session->history, counter);
    add_changes(session->broker, vhost_of(session->connection), session->history, now,
                counters_in_use(now) & ~COUNTER_LEVELS);
}

/* The API shows a channel with an exchange or with a queue, but not with both. */
static void sample_pairs(struct sampler *sampler, const struct pair_counts *counts)
{
    for (uint32_t i = 0; counts && i < counts->all.capacity; i++) {
        struct pair_count *pair = counts->all.slots[i].value;
        struct counters now;

        if (!pair || !pair->has_changed || (pair->key.exchange != 0 && pair->key.queue != 0))
            continue;
        pair->has_changed = false;
        pair_count_read(pair, &now);
        take_sample(sampler, &pair->history, HISTORY_MINUTES, &now);
    }
}

static void sample_session(struct session *session)
{
    struct counters now;

    add_session(session, &now);
    take_sample(sampler_of(session->broker), &session->history, HISTORY_MINUTES, &now);
    if (session->broker->node->settings.rates_mode == RATES_DETAILED)
        sample_pairs(sampler_of(session->broker), session->counts.pairs);
}

static void sample_traffic(struct broker_shard *here, struct connection *connection)
{
    const struct history *history = connection->history;
    struct counters now;
    uint64_t more;

    connection_read_counters(connection, &now);
    more = now.values[COUNTER_RECEIVED_BYTES] + now.values[COUNTER_SENT_BYTES] -
           history_last(history, COUNTER_RECEIVED_BYTES) -
           history_last(history, COUNTER_SENT_BYTES);
    if (more <= (history ? HEARTBEATS_BYTES : LOGIN_BYTES))
        return;
    add_changes(here, vhost_of(connection), history, &now, counters_in_use(&now));
    take_sample(sampler_of(here), &connection->history, HISTORY_HOUR, &now);
}

/* Its traffic, then one session at a time. */
static bool sample_connection(struct broker_shard *here)
{
    struct sampler *sampler = sampler_of(here);
    struct connection *connection = sampler->connection;
    struct list *link;

    if (!connection) {
        link = list_pop_front(&sampler->connections);
        if (!link)
            return false;
        connection = CONTAINER_OF(link, struct connection, changed);
        sample_traffic(here, connection);
        sampler->connection = connection;
        sampler->sessions_left = connection->session_count;
    } else {
        link = list_pop_front(&connection->sessions);
        if (link) {
            list_push_back(&connection->sessions, link);
            sample_session(CONTAINER_OF(link, struct session, link));
        }
        sampler->sessions_left--;
    }
    if (sampler->sessions_left == 0)
        sampler->connection = NULL;
    return true;
}

/* ---- sums and the node ---- */

static void set_level(struct tally_table *table, struct tally *tally, enum counter counter,
                      uint64_t level)
{
    tally_add(table, tally, counter, level - tally->values[counter]);
}

/* What nobody has counted one by one. */
static void measure_node(struct broker_shard *here)
{
    struct sampler *sampler = sampler_of(here);
    struct tally_table *table = &sampler->tallies;
    struct tally *tally = node_tally(sampler);
    uint64_t busy_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
    struct log_write_counts written = {0};

    tally_add(table, tally, COUNTER_TURNS, here->shard->turns - sampler->turns);
    tally_add(table, tally, COUNTER_BUSY_NS, busy_ns - sampler->busy_ns);
    sampler->turns = here->shard->turns;
    sampler->busy_ns = busy_ns;
    if (here->shard->id != CATALOG_SHARD)
        return;
    if (here->node->log)
        written = log_write_counts(here->node->log);
    set_level(table, tally, COUNTER_LOG_SYNCS, written.syncs);
    set_level(table, tally, COUNTER_LOG_BYTES, written.bytes);
    set_level(table, tally, COUNTER_SOCKETS, atomic_load(&here->node->open_connections));
    set_level(table, tally, COUNTER_FILES, atomic_load(&here->node->open_files));
    set_level(table, tally, COUNTER_MEMORY_BYTES, node_memory_used(here->node));
    set_level(table, tally, COUNTER_DISK_FREE_BYTES, atomic_load(&here->node->disk_free_bytes));
}

static bool gather_sums(struct broker_shard *here)
{
    struct sampler *sampler = sampler_of(here);

    sampler->has_change |= !list_is_empty(&sampler->tallies.changed);
    if (sampler->has_change)
        measure_node(here);
    list_take_all(&sampler->sums, &sampler->tallies.changed);
    tallies_begin_clean(&sampler->tallies);
    return false;
}

static bool sample_sum(struct broker_shard *here)
{
    struct list *link = list_pop_front(&sampler_of(here)->sums);
    struct tally *tally = link ? CONTAINER_OF(link, struct tally, changed) : NULL;
    struct counters now;

    if (!link)
        return false;
    tally_read(tally, &now);
    take_sample(sampler_of(here), &tally->history,
                tally->key.kind == TALLY_OF_EXCHANGE ? HISTORY_HOUR : HISTORY_DAY, &now);
    return true;
}

static bool expire_history(struct broker_shard *here)
{
    return history_store_expire(&sampler_of(here)->histories, sampler_of(here)->tick);
}

/* ---- the walk ---- */

/* Handles one object; false: there is none left. */
typedef bool sample_fn(struct broker_shard *here);
static sample_fn *const steps[] = {sample_queue, sample_connection, gather_sums,
                                   sample_sum,   tallies_clean,     expire_history};

static bool has_changes(const struct broker_shard *here)
{
    return !list_is_empty(&here->queues.changed) ||
           !list_is_empty(&sampler_of(here)->changed_connections) ||
           !list_is_empty(&sampler_of(here)->tallies.changed);
}

static void wait_for_next(struct broker_shard *here)
{
    timer_start(&here->shard->timers, &sampler_of(here)->timer,
                (tick_now(here) + 1) * TICK_MS - here->node->steady_offset_ms);
}

void sampler_turn(struct broker_shard *here)
{
    if (LIKELY(timer_is_running(&sampler_of(here)->timer)) || !has_changes(here))
        return;
    sampler_of(here)->done = tick_now(here);
    wait_for_next(here);
}

static void begin(struct broker_shard *here)
{
    struct sampler *sampler = sampler_of(here);

    sampler->is_walking = true;
    sampler->step = 0;
    sampler->has_change = false;
    sampler->tick = tick_now(here);
    sampler->span = sampler->tick - sampler->done;
    list_take_all(&sampler->queues, &here->queues.changed);
    list_take_all(&sampler->connections, &sampler->changed_connections);
}

static void end(struct broker_shard *here)
{
    struct sampler *sampler = sampler_of(here);

    sampler->is_walking = false;
    sampler->is_first = false;
    sampler->done = sampler->tick;
    sampler->done_span = sampler->span;
    if (sampler->has_change || has_changes(here))
        wait_for_next(here);
}

static void on_timer(struct timer *timer)
{
    struct broker_shard *here = CONTAINER_OF(timer, struct sampler, timer)->here;
    struct sampler *sampler = sampler_of(here);
    uint64_t until_ns = clock_mono_ns() + SLICE_NS;
    uint32_t looked = 0;

    if (!sampler->is_walking)
        begin(here);
    while (sampler->step < ARRAY_LEN(steps)) {
        if (!steps[sampler->step](here)) {
            sampler->step++;
        } else if (++looked % OBJECTS_PER_LOOK == 0 && clock_mono_ns() >= until_ns) {
            timer_start(&here->shard->timers, timer, here->shard->now_ms + 1);
            return;
        }
    }
    end(here);
}

/* ---- life ---- */

void sampler_init(struct broker_shard *here)
{
    struct sampler *sampler = shard_service_new(here, SERVICE_SAMPLER, sizeof *sampler);
    const struct node_settings *settings = &here->node->settings;
    char error[256];

    sampler->here = here;
    timer_init(&sampler->timer, on_timer);
    list_init(&sampler->changed_connections);
    list_init(&sampler->queues);
    list_init(&sampler->connections);
    list_init(&sampler->sums);
    history_store_init(&sampler->histories, HISTORIES_BYTES / settings->shards);
    memcpy(sampler->histories.retention, settings->retention, sizeof settings->retention);
    if (settings->not_in_totals) /* The configuration has checked it. */
        (void)!pattern_init(&sampler->not_in_totals, str_from_c(settings->not_in_totals), error,
                            sizeof error);
    tally_table_init(&sampler->tallies);
    sampler->is_first = true;
}

void sampler_fini(struct broker_shard *here)
{
    pattern_fini(&sampler_of(here)->not_in_totals);
    tally_table_fini(&sampler_of(here)->tallies);
}

/* ---- ends ---- */

void sampler_end_queue(struct broker_shard *here, struct queue *queue)
{
    const struct replica *replica = replica_of(queue);
    const struct counters none = {0};
    struct counters now;

    queue_read_counters(queue, &now);
    add_to_kind(sampler_of(here), queue, &now);
    add_lengths(here, queue, &none);
    if (!replica || replica->group.leader == here->node->home)
        sampler_count(here, COUNTER_QUEUE_DELETED);
}

void sampler_attach_session(struct session *session)
{
    history_enter(session->history, &sampler_of(session->broker)->histories);
    pair_counts_move(session->counts.pairs, &sampler_of(session->broker)->histories);
}

void sampler_open_session(const struct session *session)
{
    sampler_count(session->broker, COUNTER_CHANNEL_CREATED);
}

void sampler_end_session(struct session *session)
{
    struct counters now;

    if (!session->connection) /* the broker's own */
        return;
    add_session(session, &now);
    history_free(session->history);
    session->history = NULL;
    sampler_count(session->broker, COUNTER_CHANNEL_CLOSED);
}

static void forget(struct broker_shard *here, struct connection *connection)
{
    list_remove(&connection->changed);
    if (sampler_of(here)->connection == connection)
        sampler_of(here)->connection = NULL;
}

void sampler_end_connection(struct broker_shard *here, struct connection *connection)
{
    const struct str vhost = vhost_of(connection);
    struct counters now;

    forget(here, connection);
    connection_read_counters(connection, &now);
    add_changes(here, vhost, connection->history, &now, counters_in_use(&now));
    history_free(connection->history);
    connection->history = NULL;
    if (connection->vhost)
        sampler_count(here, COUNTER_CONNECTION_CLOSED);
    if (vhost.data && connection->port &&
        clock_wall_ms() - connection->connected_ms < SHORT_CONNECTION_MS)
        tally_count_short_connection(here, identity_name(&connection->identity));
}

void sampler_lend_connection(struct broker_shard *here, struct connection *connection)
{
    forget(here, connection);
    history_leave(connection->history);
}

/* ---- rates ---- */

static double average_rate(const struct sampler *sampler, const struct history *history,
                           counter_set counter, uint64_t ticks)
{
    uint64_t end = timer_is_running(&sampler->timer)
                       ? MAX(sampler->done, history_last_tick(history))
                       : tick_now(sampler->here);
    uint64_t begin = MAX(end - MIN(end, ticks), history_first_tick(history));
    uint64_t before = history_value(history, counter, begin);
    uint64_t now = history_last(history, counter);

    if (begin >= end)
        return 0;
    if (now < before && !(COUNTER_LEVELS & COUNTER_BIT(counter)))
        before = 0;
    return (double)(int64_t)(now - before) * 1000 / (double)((end - begin) * TICK_MS);
}

double sampler_rate(const struct sampler *sampler, const struct history *history,
                    counter_set counter)
{
    uint64_t window = (sampler->here->node->settings.rate_window_ms + TICK_MS - 1) / TICK_MS;
    uint64_t tick;
    uint64_t span;

    if (!history || !(history->columns & COUNTER_BIT(counter)))
        return 0;
    if (window > 1)
        return average_rate(sampler, history, counter, window);
    tick = history_last_tick(history);
    if (tick < sampler->done) /* nothing has changed since */
        return 0;
    span = tick == sampler->tick ? sampler->span : sampler->done_span;
    return (double)history_change(history, counter) * 1000 / (double)(span * TICK_MS);
}
