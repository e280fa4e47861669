/* SPDX-License-Identifier: Apache-2.0 */
/* The node's counters, as a line of the log; SIGUSR1 asks for it. */
#include "broker/node/status.h"

#include "base/attr.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/limits/alarm.h"
#include "broker/node/spill.h"
#include "broker/state/memory_use.h"
#include "broker/state/port.h"
#include "broker/stats/listing.h"
#include "core/stream/stream.h"
#include "io/listener.h"

#include <stdarg.h>
#include <stdio.h>

#define LINE_MAX_BYTES 1500
/* A shard that does not answer in this time is stuck: the rest of the line says more then. */
#define ANSWER_MS 5000

struct line {
    char text[LINE_MAX_BYTES];
    size_t len;
};

PRINTF_LIKE(2, 3) static void add(struct line *line, const char *format, ...)
{
    va_list args;
    int n;

    va_start(args, format);
    n = vsnprintf(line->text + line->len, sizeof line->text - line->len, format, args);
    va_end(args);
    if (n > 0)
        line->len = MIN(line->len + (size_t)n, sizeof line->text - 1);
}

static void add_number(struct line *line, const char *name, uint64_t number)
{
    add(line, " %s=%llu", name, (unsigned long long)number);
}

/* Which are set, and how often each was. */
static void add_alarms(struct line *line, struct node *node)
{
    static const char *const names[ALARM_COUNT] = {"memory", "disk", "spill", "disk_free"};
    uint32_t alarms = node_alarms(node);
    bool is_starved = alarm_lacks_descriptors(node);

    add(line, "alarms=");
    for (uint32_t i = 0; i < ALARM_COUNT; i++)
        if (alarms & (1U << i))
            add(line, "%s,", names[i]);
    add(line, "%s", is_starved ? "descriptors" : alarms ? "" : "none");
    for (uint32_t i = 0; i < ALARM_COUNT; i++)
        add(line, " %s_alarms=%llu", names[i], (unsigned long long)alarm_count(node, i));
}

static void add_log(struct line *line, const char *name, struct log *log)
{
    struct log_clean_counts counts = log_clean_counts(log);
    uint64_t read;
    uint64_t asked;

    log_fetch_counts(log, &read, &asked);
    add(line, " %s_bytes=%llu", name, (unsigned long long)counts.total);
    add(line, " %s_cleaned_segments=%llu", name, (unsigned long long)counts.segments);
    add(line, " %s_moved_bytes=%llu", name, (unsigned long long)counts.moved);
    add(line, " %s_read_bytes=%llu", name, (unsigned long long)read);
    add(line, " %s_asked_bytes=%llu", name, (unsigned long long)asked);
}

/* ---- totals over all shards ---- */

struct totals {
    uint64_t channels;
    uint64_t consumers;
    uint64_t queues;
    uint64_t ready;
    uint64_t unacknowledged;
    uint64_t dead;
};

static void count_shard(struct listing *listing, const struct broker_shard *broker)
{
    struct totals *totals = listing->context;
    totals->channels += broker->channel_count;
}

static void count_queue(struct listing *listing, const struct queue *queue)
{
    struct totals *totals = listing->context;
    struct queue_counts counts = queue_count(queue);

    totals->queues++;
    totals->consumers += queue_listed_consumers(queue);
    totals->ready += counts.ready;
    totals->unacknowledged += counts.unacked;
    totals->dead += counts.dead;
}

static void add_totals(struct line *line, struct node *node)
{
    static const struct collector collector = {.shard = count_shard, .queue = count_queue};
    struct listing *listing;
    const struct totals *totals;
    int rc = listing_collect(node, &collector, mem_alloc_zero(sizeof *totals), ANSWER_MS, &listing);

    if (rc != 0) {
        add(line, " totals='%s'", err_text(rc));
        return;
    }
    totals = listing->context;
    add_number(line, "channels", totals->channels);
    add_number(line, "consumers", totals->consumers);
    add_number(line, "queues", totals->queues);
    add_number(line, "messages_ready", totals->ready);
    add_number(line, "messages_unacknowledged", totals->unacknowledged);
    add_number(line, "dead_letters_waiting", totals->dead);
    listing_free(listing);
}

void status_log(struct node *node)
{
    struct line line = {.len = 0};

    add_alarms(&line, node);
    add_number(&line, "connections", atomic_load(&node->open_connections));
    add_totals(&line, node);
    add_number(&line, "memory_bytes", node_memory_used(node));
    add_number(&line, "memory_limit_bytes", node_limits(node)->memory_bytes);
    add_number(&line, "queue_memory_bytes", node_queue_bytes(node));
    add_number(&line, "queue_memory_limit_bytes", node_limits(node)->queue_memory_bytes);
    add_number(&line, "set_aside_messages", atomic_load(&node->set_aside_messages));
    if (node->log)
        add_log(&line, "log", node->log);
    if (node->spill && spill_has_started(node))
        add_log(&line, "spill", node->spill);
    log_info("status", "%s", line.text);
}
