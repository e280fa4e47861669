/* SPDX-License-Identifier: Apache-2.0 */
/* Tables of names: each is the sum of some counters, so its rate and its samples are the sums of theirs. */
#include "admin/request/message_stats.h"

#include "admin/request/row.h"
#include "broker/state/node.h"

#include <stdio.h>
#include <stdlib.h>

#define NAME_MAX_BYTES 64U
/* Two samples without a change. */
#define IDLE_S 10U

#define BIT(counter) COUNTER_BIT(COUNTER_##counter)

struct stat {
    const char *name;
    counter_set counters;
};

/* Tables that RabbitMQ shows as a whole, once one of their numbers is above 0. */
static const struct stat publishes[] = {
    {"publish", BIT(PUBLISH)},
    {"confirm", BIT(CONFIRM)},
    {"return_unroutable", BIT(RETURN_UNROUTABLE)},
    {"drop_unroutable", BIT(DROP_UNROUTABLE)},
};
static const struct stat deliveries[] = {
    {"deliver", BIT(DELIVER)},
    {"deliver_no_ack", BIT(DELIVER_NO_ACK)},
    {"get", BIT(GET)},
    {"get_no_ack", BIT(GET_NO_ACK)},
    {"get_empty", BIT(GET_EMPTY)},
    {"deliver_get", BIT(DELIVER) | BIT(DELIVER_NO_ACK) | BIT(GET) | BIT(GET_NO_ACK)},
    {"redeliver", BIT(REDELIVER)},
    {"ack", BIT(ACK)},
};
static const struct stat disk[] = {
    {"disk_reads", BIT(DISK_READS)},
    {"disk_writes", BIT(DISK_WRITES)},
};
static const struct stat publish_in = {"publish_in", BIT(PUBLISH_IN)};
static const struct stat publish_out = {"publish_out", BIT(PUBLISH_OUT)};

static const struct stat lengths[] = {
    {"messages", COUNTER_LENGTHS},
    {"messages_ready", BIT(READY)},
    {"messages_unacknowledged", BIT(UNACKED)},
};
static const struct stat traffic[] = {
    {"recv_oct", BIT(RECEIVED_BYTES)},
    {"send_oct", BIT(SENT_BYTES)},
};
static const struct stat churn[] = {
    {"connection_created", BIT(CONNECTION_CREATED)}, {"connection_closed", BIT(CONNECTION_CLOSED)},
    {"channel_created", BIT(CHANNEL_CREATED)},       {"channel_closed", BIT(CHANNEL_CLOSED)},
    {"queue_declared", BIT(QUEUE_DECLARED)},         {"queue_created", BIT(QUEUE_CREATED)},
    {"queue_deleted", BIT(QUEUE_DELETED)},
};
static const struct stat resources[] = {
    {"fd_used", BIT(FILES)},
    {"sockets_used", BIT(SOCKETS)},
    {"mem_used", BIT(MEMORY_BYTES)},
    {"disk_free", BIT(DISK_FREE_BYTES)},
    {"io_sync_count", BIT(LOG_SYNCS)},
    {"io_write_count", BIT(LOG_SYNCS)}, /* the log syncs each write */
    {"io_write_bytes", BIT(LOG_BYTES)},
    {"context_switches", BIT(TURNS)},
};

/* RabbitMQ 4 counts these no more, and answers 0: so do we. */
static const char *const uncounted[] = {
    "io_read_count",    "io_read_bytes", "io_read_avg_time", "io_write_avg_time",
    "io_sync_avg_time", "io_seek_count", "io_seek_avg_time", "io_reopen_count",
};

/* ---- what is asked for ---- */

static const struct {
    const char *age;
    const char *incr;
} range_names[SAMPLE_GROUPS] = {
    [SAMPLES_OF_LENGTHS] = {"lengths_age", "lengths_incr"},
    [SAMPLES_OF_MESSAGES] = {"msg_rates_age", "msg_rates_incr"},
    [SAMPLES_OF_DATA] = {"data_rates_age", "data_rates_incr"},
    [SAMPLES_OF_NODE] = {"node_stats_age", "node_stats_incr"},
};

/* 0: it is no number. */
static uint64_t read_seconds(const char *text)
{
    return text[0] >= '0' && text[0] <= '9' ? strtoull(text, NULL, 10) : 0;
}

bool stats_read_ranges(struct request *request, struct sample_ranges *out)
{
    uint64_t now_s = clock_wall_s();

    *out = (struct sample_ranges){0};
    for (size_t i = 0; i < SAMPLE_GROUPS; i++) {
        const char *age = request_argument(request, range_names[i].age);
        const char *incr = request_argument(request, range_names[i].incr);
        if (!age || !incr ||
            sample_range_set(&out->of[i], read_seconds(age), read_seconds(incr), now_s))
            continue;
        request_refuse_as(request, "invalid_range_parameters",
                          "Invalid range parameters: age %s, incr %s", age, incr);
        return false;
    }
    return true;
}

bool stats_sort_needs_samples(const struct request *request)
{
    return request->sort && strstr(request->sort, "_details.avg");
}

/* ---- one number ---- */

static uint64_t value_of(const struct stat *stat, const struct statistics *statistics)
{
    uint64_t value = 0;

    COUNTERS_FOR_EACH (counter, stat->counters)
        value += statistics->values[counter];
    return value;
}

static uint64_t sample_of(const struct stat *stat, const struct statistics *statistics, uint32_t i)
{
    uint64_t sample = 0;

    COUNTERS_FOR_EACH (counter, stat->counters)
        sample += statistics->samples[statistics->first[counter] + i];
    return sample;
}

static void add_samples(json_t *details, const struct stat *stat,
                        const struct statistics *statistics, const struct sample_range *range)
{
    json_t *samples = json_array();
    uint64_t newest = sample_of(stat, statistics, 0);
    uint64_t oldest = sample_of(stat, statistics, range->count - 1);
    double sum = 0;

    for (uint32_t i = 0; i < range->count; i++) {
        uint64_t sample = sample_of(stat, statistics, i);
        uint64_t at_s = range->last_s - (uint64_t)i * range->step_s;
        sum += (double)sample;
        json_array_append_new(samples, json_pack("{s:I, s:I}", "sample", (json_int_t)sample,
                                                 "timestamp", (json_int_t)(at_s * 1000)));
    }
    json_object_set_new_nocheck(details, "samples", samples);
    if (statistics->complete_s > range->last_s - (uint64_t)(range->count - 1) * range->step_s)
        json_object_set_new_nocheck(details, "complete_since",
                                    json_integer((json_int_t)(statistics->complete_s * 1000)));
    if (range->count < 2)
        return;
    json_object_set_new_nocheck(details, "avg", json_real(sum / range->count));
    json_object_set_new_nocheck(details, "avg_rate",
                                json_real((double)(int64_t)(newest - oldest) /
                                          ((double)(range->count - 1) * range->step_s)));
}

static json_t *describe_details(const struct stat *stat, const struct statistics *statistics)
{
    const struct sample_range *range =
        statistics_range(&statistics->ranges, (counter_set)__builtin_ctzll(stat->counters));
    json_t *details = json_object();
    double rate = 0;

    COUNTERS_FOR_EACH (counter, stat->counters)
        rate += statistics->rates[counter];
    json_object_set_new_nocheck(details, "rate", json_real(rate));
    if (range->count > 0)
        add_samples(details, stat, statistics, range);
    return details;
}

/* ---- some numbers ---- */

static void details_name(const struct stat *stat, char name[NAME_MAX_BYTES])
{
    size_t len = strlen(stat->name);

    memcpy(name, stat->name, len);
    memcpy(name + len, "_details", sizeof "_details");
}

/* As members of an object of their own. */
static void add_stats(json_t *object, const struct stat *stats, size_t count,
                      const struct statistics *statistics)
{
    char name[NAME_MAX_BYTES];

    for (size_t i = 0; i < count; i++) {
        details_name(&stats[i], name);
        json_object_set_new_nocheck(object, stats[i].name,
                                    json_integer((json_int_t)value_of(&stats[i], statistics)));
        json_object_set_new_nocheck(object, name, describe_details(&stats[i], statistics));
    }
}

/* As columns of a row. */
static void row_add_details(const struct request *request, json_t *row, const struct stat *stats,
                            size_t count, const struct statistics *statistics)
{
    char name[NAME_MAX_BYTES];

    for (size_t i = 0; i < count; i++) {
        details_name(&stats[i], name);
        if (request_wants(request, name))
            json_object_set_new_nocheck(row, name, describe_details(&stats[i], statistics));
    }
}

static void row_add_numbers(const struct request *request, json_t *row, const struct stat *stats,
                            size_t count, const struct statistics *statistics)
{
    for (size_t i = 0; i < count; i++)
        row_add_number(request, row, stats[i].name, value_of(&stats[i], statistics));
    row_add_details(request, row, stats, count, statistics);
}

static bool is_any_known(const struct stat *stats, size_t count,
                         const struct statistics *statistics)
{
    for (size_t i = 0; i < count; i++)
        if (stats[i].counters & statistics->known)
            return true;
    return false;
}

static void add_if_known(json_t *object, const struct stat *stats, size_t count,
                         const struct statistics *statistics)
{
    if (is_any_known(stats, count, statistics))
        add_stats(object, stats, count, statistics);
}

/* The node counts in any case, for its findings and its management UI. */
static bool wants_message_stats(const struct request *request)
{
    return request_wants(request, "message_stats") &&
           (!request->node || request->node->settings.rates_mode != RATES_NONE ||
            request_header(request, "X-With-Statistics"));
}

/* Takes `stats`: an empty one is left out. */
static void row_add_message_stats(json_t *row, json_t *stats)
{
    if (json_object_size(stats) > 0)
        json_object_set_new_nocheck(row, "message_stats", stats);
    else
        json_decref(stats);
}

/* RabbitMQ tells it of queues and channels that do nothing at the moment. */
static void row_add_idle_since(const struct request *request, json_t *row,
                               const struct statistics *statistics)
{
    if (statistics->changed_s != 0 && clock_wall_s() > statistics->changed_s + IDLE_S)
        row_add_time(request, row, "idle_since", statistics->changed_s);
}

/* ---- kinds of objects ---- */

void row_add_queue_stats(const struct request *request, json_t *row,
                         const struct statistics *statistics)
{
    json_t *stats;

    row_add_idle_since(request, row, statistics);
    row_add_details(request, row, lengths, ARRAY_LEN(lengths), statistics);
    /* RabbitMQ has these only as columns of list_queues. */
    for (size_t i = 0; request->columns.text && i < ARRAY_LEN(disk); i++)
        row_add_number(request, row, disk[i].name, value_of(&disk[i], statistics));
    if (!wants_message_stats(request))
        return;
    stats = json_object();
    add_if_known(stats, publishes, 1, statistics);
    add_if_known(stats, deliveries, ARRAY_LEN(deliveries), statistics);
    row_add_message_stats(row, stats);
}

static counter_set find_rate(const char *path, const struct stat *stats, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t len = strlen(stats[i].name);
        if (strncmp(path, stats[i].name, len) == 0 && strcmp(path + len, "_details.rate") == 0)
            return stats[i].counters;
    }
    return 0;
}

counter_set queue_rate_find(const char *path)
{
    static const char stats[] = "message_stats.";
    counter_set found;

    if (strncmp(path, stats, sizeof stats - 1) != 0)
        return find_rate(path, lengths, ARRAY_LEN(lengths));
    path += sizeof stats - 1;
    found = find_rate(path, publishes, 1);
    return found ? found : find_rate(path, deliveries, ARRAY_LEN(deliveries));
}

static void row_add_all_messages(const struct request *request, json_t *row,
                                 const struct statistics *statistics)
{
    json_t *stats;

    if (!wants_message_stats(request))
        return;
    stats = json_object();
    add_if_known(stats, publishes, ARRAY_LEN(publishes), statistics);
    add_if_known(stats, deliveries, ARRAY_LEN(deliveries), statistics);
    row_add_message_stats(row, stats);
}

void row_add_channel_stats(const struct request *request, json_t *row,
                           const struct statistics *statistics)
{
    row_add_idle_since(request, row, statistics);
    row_add_all_messages(request, row, statistics);
}

void row_add_exchange_stats(const struct request *request, json_t *row,
                            const struct statistics *statistics)
{
    json_t *stats;

    if (!wants_message_stats(request))
        return;
    stats = json_object();
    add_if_known(stats, &publish_in, 1, statistics);
    add_if_known(stats, &publish_out, 1, statistics);
    row_add_message_stats(row, stats);
}

void row_add_connection_stats(const struct request *request, json_t *row,
                              const struct statistics *statistics)
{
    row_add_details(request, row, traffic, ARRAY_LEN(traffic), statistics);
}

void row_add_vhost_stats(const struct request *request, json_t *row,
                         const struct statistics *statistics)
{
    row_add_all_messages(request, row, statistics);
    row_add_numbers(request, row, lengths, ARRAY_LEN(lengths), statistics);
    row_add_numbers(request, row, traffic, ARRAY_LEN(traffic), statistics);
}

static void row_add_object(const struct request *request, json_t *row, const char *column,
                           const struct stat *stats, size_t count,
                           const struct statistics *statistics)
{
    json_t *object;

    if (!request_wants(request, column))
        return;
    object = json_object();
    add_stats(object, stats, count, statistics);
    json_object_set_new_nocheck(row, column, object);
}

void row_add_overview_stats(const struct request *request, json_t *row,
                            const struct statistics *statistics)
{
    row_add_all_messages(request, row, statistics);
    if (!json_object_get(row, "message_stats"))
        row_add(request, row, "message_stats", json_object());
    if (wants_message_stats(request))
        add_stats(json_object_get(row, "message_stats"), disk, ARRAY_LEN(disk), statistics);
    row_add_object(request, row, "queue_totals", lengths, ARRAY_LEN(lengths), statistics);
    row_add_object(request, row, "churn_rates", churn, ARRAY_LEN(churn), statistics);
}

static void row_add_uncounted(const struct request *request, json_t *row)
{
    char name[NAME_MAX_BYTES];

    for (size_t i = 0; i < ARRAY_LEN(uncounted); i++) {
        row_add_number(request, row, uncounted[i], 0);
        (void)snprintf(name, sizeof name, "%s_details", uncounted[i]);
        row_add(request, row, name, json_pack("{s:f}", "rate", 0.0));
    }
}

void row_add_node_stats(const struct request *request, json_t *row,
                        const struct statistics *statistics)
{
    row_add_numbers(request, row, resources, ARRAY_LEN(resources), statistics);
    row_add_numbers(request, row, churn, ARRAY_LEN(churn), statistics);
    row_add_uncounted(request, row);
    /* Threads at work, over the last 5 s. */
    row_add_number(request, row, "run_queue",
                   (uint64_t)(statistics->rates[COUNTER_BUSY_NS] / 1e9 + 0.5));
}

/* ---- pairs ---- */

static json_t *pair_stats(const struct stat *stats, size_t count,
                          const struct statistics *statistics)
{
    json_t *object;

    if (!is_any_known(stats, count, statistics))
        return NULL;
    object = json_object();
    add_stats(object, stats, count, statistics);
    return object;
}

json_t *delivery_stats(const struct statistics *statistics)
{
    return pair_stats(deliveries, ARRAY_LEN(deliveries), statistics);
}

json_t *publish_outcome_stats(const struct statistics *statistics)
{
    return pair_stats(publishes, ARRAY_LEN(publishes), statistics);
}

json_t *publish_stats(const struct statistics *statistics)
{
    return pair_stats(publishes, 1, statistics);
}
