/* SPDX-License-Identifier: Apache-2.0 */
/* Sentences are for people; what a program compares, or a page translates, has a member of its own. */
#include "admin/views/reasons.h"

#include "admin/request/row.h"
#include "base/clock.h"
#include "broker/state/node.h"
#include "broker/stats/forecast.h"

#include <math.h>
#include <stdio.h>

/* So many acknowledgements make an average. */
#define ENOUGH_ACKS 10U

/* What is not known is null for our tools, which print a column. Over HTTP it is left out: RabbitMQ's rabbitmqadmin
 * ends with an error when a member is null that RabbitMQ does not have. */
static void drop_unknown(const struct request *request, json_t *row, const char *const *columns,
                         size_t count)
{
    for (size_t i = 0; i < count && !request->caller.is_local; i++)
        if (json_is_null(json_object_get(row, columns[i])))
            json_object_del(row, columns[i]);
}

/* Without one: null. */
static void row_add_seconds(const struct request *request, json_t *row, const char *column,
                            bool is_known, double seconds)
{
    if (request_wants(request, column))
        row_add(request, row, column, is_known ? json_real(seconds) : json_null());
}

const char *rate_text(double rate, char out[RATE_TEXT_MAX])
{
    char digits[RATE_TEXT_MAX];
    char *at = out;
    int len;

    if (rate < 10 && rate != floor(rate)) {
        (void)snprintf(out, RATE_TEXT_MAX, "%.1f", rate);
        return out;
    }
    len = snprintf(digits, sizeof digits, "%.0f", MIN(rate, 1e15));
    for (int i = 0; i < len; i++) {
        if (i > 0 && (len - i) % 3 == 0)
            *at++ = ',';
        *at++ = digits[i];
    }
    *at = '\0';
    return out;
}

/* ---- why a queue grows ---- */

enum growth {
    GROWS_NOT,
    GROWS_WITHOUT_CONSUMERS,
    GROWS_WITHOUT_ACKS,
    GROWS_BY_CONSUMERS,
    GROWS_BY_NETWORK,
    GROWS_BY_FLOW,
    GROWS_BY_PAUSE,
    GROWS_BY_RATE_LIMIT,
};
static const char *const causes[] = {
    [GROWS_WITHOUT_CONSUMERS] = "no_consumers", [GROWS_WITHOUT_ACKS] = "no_acks",
    [GROWS_BY_CONSUMERS] = "slow_consumers",    [GROWS_BY_NETWORK] = "slow_network",
    [GROWS_BY_FLOW] = "stopped_by_client",      [GROWS_BY_PAUSE] = "delivery_paused",
    [GROWS_BY_RATE_LIMIT] = "rate_limit",
};

static enum growth find_growth(const struct queue_trend *trend, const struct queue_counts *counts,
                               uint32_t consumers)
{
    if (trend->growth <= 0)
        return GROWS_NOT;
    if (trend->is_paused)
        return GROWS_BY_PAUSE;
    if (consumers == 0 && !trend->is_polled)
        return GROWS_WITHOUT_CONSUMERS;
    if (trend->finished == 0 && counts->unacked > 0 && trend->obstacle != OBSTACLE_OUTPUT)
        return GROWS_WITHOUT_ACKS;
    if (trend->keeps_up) /* a few more than 10 s ago */
        return GROWS_NOT;
    if (trend->has_rate_limit && trend->obstacle == OBSTACLE_NONE) /* they could take more */
        return GROWS_BY_RATE_LIMIT;
    if (trend->obstacle == OBSTACLE_OUTPUT)
        return GROWS_BY_NETWORK;
    return trend->obstacle == OBSTACLE_FLOW ? GROWS_BY_FLOW : GROWS_BY_CONSUMERS;
}

const char *queue_growth_cause(const struct queue_trend *trend, const struct queue_counts *counts,
                               uint32_t consumers)
{
    return causes[find_growth(trend, counts, consumers)];
}

bool queue_grows(const struct queue_trend *trend, const struct queue_counts *counts,
                 uint32_t consumers)
{
    return find_growth(trend, counts, consumers) != GROWS_NOT;
}

/* So many more of the same speed would finish what arrives. */
static json_t *tell_slow_consumers(const struct queue_trend *trend, const char *arriving,
                                   const char *finished)
{
    double one = trend->busy_count > 0 ? trend->finished / trend->busy_count : 0;
    double more = one > 0 ? ceil((trend->arriving - trend->finished) / one) : 0;
    char wanted[RATE_TEXT_MAX];

    if (more < 1)
        return json_sprintf("%s messages/s arrive, and its consumers finish %s/s.", arriving,
                            finished);
    return json_sprintf("%s messages/s arrive, and its %s %s/s. %s more of this speed would keep "
                        "up.",
                        arriving, trend->busy_count == 1 ? "consumer finishes" : "consumers finish",
                        finished, rate_text(more, wanted));
}

static json_t *tell_growth(enum growth growth, const struct queue_trend *trend)
{
    char arriving[RATE_TEXT_MAX];
    char finished[RATE_TEXT_MAX];

    rate_text(trend->arriving, arriving);
    rate_text(trend->finished, finished);
    switch (growth) {
    case GROWS_NOT:
        return json_null();
    case GROWS_WITHOUT_CONSUMERS:
        return json_sprintf("%s messages/s arrive, and it has no consumer.", arriving);
    case GROWS_WITHOUT_ACKS:
        return json_sprintf(
            "%s messages/s arrive, and its consumers acknowledge nothing%s.", arriving,
            trend->obstacle == OBSTACLE_PREFETCH || trend->obstacle == OBSTACLE_CHANNEL_PREFETCH
                ? ": their prefetch is used up"
                : "");
    case GROWS_BY_CONSUMERS:
        return tell_slow_consumers(trend, arriving, finished);
    case GROWS_BY_NETWORK:
        return json_sprintf("%s messages/s arrive, and its consumers do not read that fast from "
                            "the network.",
                            arriving);
    case GROWS_BY_FLOW:
        return json_sprintf("%s messages/s arrive, and its consumers have stopped the flow.",
                            arriving);
    case GROWS_BY_PAUSE:
        return json_sprintf("%s messages/s arrive, and its delivery is paused.", arriving);
    case GROWS_BY_RATE_LIMIT:
        return json_sprintf("%s messages/s arrive, and its rate limit lets %s/s out.", arriving,
                            finished);
    }
    return json_null();
}

void row_add_queue_reasons(const struct request *request, json_t *row,
                           const struct queue_trend *trend, const struct queue_counts *counts,
                           uint32_t consumers)
{
    static const char *const columns[] = {"growth_cause", "growth_reason", "seconds_to_drain",
                                          "oldest_message_age_seconds", "without_consumers_since"};
    uint64_t messages = counts->ready + counts->unacked;
    enum growth growth = find_growth(trend, counts, consumers);
    uint64_t now_s = clock_wall_s();

    row_add_word(request, row, "growth_cause", causes[growth]);
    if (request_wants(request, "growth_reason"))
        row_add(request, row, "growth_reason", tell_growth(growth, trend));
    row_add_seconds(request, row, "seconds_to_drain",
                    messages == 0 ? counts->dead + counts->delayed == 0 : trend->growth < 0,
                    messages == 0 ? 0 : (double)messages / -trend->growth);
    row_add_seconds(request, row, "oldest_message_age_seconds", trend->oldest_s != 0,
                    (double)(now_s - MIN(now_s, trend->oldest_s)));
    row_add_time(request, row, "without_consumers_since", trend->abandoned_s);
    if (trend->is_polled)
        row_add_flag(request, row, "polled", true);
    drop_unknown(request, row, columns, ARRAY_LEN(columns));
}

/* ---- what holds a consumer back ---- */

static const char *const obstacles[OBSTACLES] = {
    [OBSTACLE_TURN] = "waiting for the active consumer",
    [OBSTACLE_PREFETCH] = "prefetch used up",
    [OBSTACLE_CHANNEL_PREFETCH] = "prefetch of the channel used up",
    [OBSTACLE_OUTPUT] = "slow network",
    [OBSTACLE_FLOW] = "stopped by the client",
};

static const char *tell_obstacle(const struct consumer_trend *consumer,
                                 const struct session_trend *session, bool lacks_credit)
{
    if (consumer->obstacle == OBSTACLE_NONE || consumer->obstacle == OBSTACLE_TURN)
        return obstacles[consumer->obstacle];
    if (lacks_credit && session->obstacle == OBSTACLE_NONE)
        return "no credit";
    if (session->is_blocked)
        return "connection blocked";
    return obstacles[consumer->obstacle == OBSTACLE_SESSION ? session->obstacle
                                                            : consumer->obstacle];
}

/* Acknowledgements per second of a consumer that never waits for a message. Looks back as far as it takes for an average,
 * but not behind the time since when it is so. 0: not known. */
static double busy_rate(const struct consumer_trend *consumer, const struct session_trend *session)
{
    uint64_t now_s = clock_wall_s();
    uint64_t held_s = now_s - MIN(now_s, consumer->held_since);
    double rate = 0;

    if (!session->is_alone || (consumer->obstacle != OBSTACLE_PREFETCH &&
                               consumer->obstacle != OBSTACLE_CHANNEL_PREFETCH))
        return 0;
    for (uint32_t i = 0; i < PACE_SPANS && pace_seconds[i] + pace_seconds[0] <= held_s; i++) {
        rate = (double)session->acked[i] / pace_seconds[i];
        if (session->acked[i] >= ENOUGH_ACKS)
            break;
    }
    return rate;
}

void row_add_consumer_reasons(const struct request *request, json_t *row,
                              const struct consumer_trend *consumer,
                              const struct session_trend *session, bool lacks_credit)
{
    static const char *const columns[] = {"held_back_by", "held_back_since", "acks_per_second",
                                          "seconds_per_message", "seconds_to_ack"};
    const char *obstacle = tell_obstacle(consumer, session, lacks_credit);
    double rate = busy_rate(consumer, session);

    row_add_number(request, row, "messages_unacknowledged", consumer->unacked);
    row_add_word(request, row, "held_back_by", obstacle);
    row_add_time(request, row, "held_back_since", obstacle ? consumer->held_since : 0);
    row_add_seconds(request, row, "acks_per_second", session->is_alone,
                    (double)session->acked[0] / pace_seconds[0]);
    row_add_seconds(request, row, "seconds_per_message", rate > 0, 1 / rate);
    row_add_seconds(request, row, "seconds_to_ack", rate > 0, consumer->unacked / rate);
    drop_unknown(request, row, columns, ARRAY_LEN(columns));
}

/* ---- when an alarm comes ---- */

static void add_alarm_times(const struct request *request, json_t *row, uint32_t far_alarms)
{
    static const char *const columns[] = {"seconds_to_memory_alarm", "seconds_to_disk_alarm"};
    double memory_s = far_alarms & ALARM_FAR_MEMORY ? 0 : forecast_memory_alarm(request->node);
    double disk_s = far_alarms & ALARM_FAR_DISK ? 0 : forecast_disk_alarm(request->node);

    row_add_seconds(request, row, "seconds_to_memory_alarm", memory_s >= 0, memory_s);
    row_add_seconds(request, row, "seconds_to_disk_alarm", disk_s >= 0, disk_s);
    drop_unknown(request, row, columns, ARRAY_LEN(columns));
}

void row_add_alarm_times(const struct request *request, json_t *row)
{
    add_alarm_times(request, row, 0);
}

void row_add_cluster_alarm_times(const struct request *request, json_t *row)
{
    add_alarm_times(request, row, node_alarms(request->node));
}
