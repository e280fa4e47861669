/* SPDX-License-Identifier: Apache-2.0 */
/* Members that clients of the HTTP API read, made of what a listing has anyhow. */
#include "admin/views/queue_details.h"

#include "admin/request/reverse_dns.h"
#include "admin/request/row.h"
#include "core/queue/paging/measure.h"

#include <stdlib.h>

/* Tools look for classic queues of version 1, which need a conversion in RabbitMQ. */
#define STORAGE_VERSION 2

/* ---- owners ---- */

struct owner_row {
    uint64_t connection;
    struct connection_ends ends;
};

static void add_owner(struct listing *listing, struct connection *connection)
{
    struct connection_description description;
    struct owner_row *row;

    if (list_is_empty(&connection->exclusive_queues))
        return;
    connection->events->describe(connection, &description);
    row = listing_add(listing);
    row->connection = connection->id;
    row->ends = connection_ends_of(&description);
}

static int compare_owners(const void *a, const void *b)
{
    uint64_t one = ((const struct owner_row *)a)->connection;
    uint64_t two = ((const struct owner_row *)b)->connection;

    return (one > two) - (one < two);
}

struct listing *queue_owners_list(struct request *request)
{
    static const struct collector collector = {.row_bytes = sizeof(struct owner_row),
                                               .connection = add_owner};
    struct listing *owners = live_list(request, &collector, &(struct connection_filter){0});

    if (owners && owners->count > 0)
        qsort(owners->rows, owners->count, sizeof(struct owner_row), compare_owners);
    return owners;
}

json_t *queue_owner(const struct request *request, const struct listing *owners,
                    uint64_t connection)
{
    const struct owner_row key = {.connection = connection};
    const struct owner_row *owner = NULL;
    struct connection_names names;

    if (owners->count > 0)
        owner = bsearch(&key, owners->rows, owners->count, sizeof key, compare_owners);
    if (!owner)
        return json_null();
    connection_names_fill(&owner->ends, &names);
    return json_pack("{s:s, s:o, s:i}", "name", names.name, "peer_host",
                     reverse_dns_name(request, names.client), "peer_port", (int)names.client_port);
}

/* ---- pace ---- */

static double rate_of(const struct statistics *statistics, counter_set counters)
{
    double rate = 0;

    COUNTERS_FOR_EACH (counter, counters)
        rate += statistics->rates[counter];
    return rate;
}

#define BIT(counter) COUNTER_BIT(COUNTER_##counter)

/* RabbitMQ's rates into and out of a queue, and of what waits for its acknowledgement. */
static json_t *describe_backing(const struct queue_pace *pace)
{
    const struct statistics *statistics = pace->statistics;
    counter_set unacked = BIT(DELIVER) | BIT(GET);

    return json_pack("{s:s, s:i, s:I, s:f, s:f, s:f, s:f}", "mode", "default", "version",
                     STORAGE_VERSION, "len", (json_int_t)pace->ready, "avg_ingress_rate",
                     rate_of(statistics, BIT(PUBLISH)), "avg_egress_rate",
                     rate_of(statistics, unacked | BIT(DELIVER_NO_ACK) | BIT(GET_NO_ACK)),
                     "avg_ack_ingress_rate", rate_of(statistics, unacked), "avg_ack_egress_rate",
                     rate_of(statistics, BIT(ACK)));
}

/* The messages that the queue has dropped or dead-lettered, by the reasons of x-death. A queue without any has no such member. */
static void add_discards(const struct request *request, json_t *row,
                         const struct statistics *statistics)
{
    static const char *const reasons[] = {"rejected", "expired", "maxlen", "delivery_limit"};
    json_t *discards = NULL;

    for (size_t i = 0; i < ARRAY_LEN(reasons); i++) {
        size_t counter = COUNTER_DEAD_REJECTED + i;

        if (statistics->values[counter] == 0)
            continue;
        if (!discards)
            discards = json_object();
        json_object_set_new(discards, reasons[i],
                            json_pack("{s:I, s:f}", "count",
                                      (json_int_t)statistics->values[counter], "rate",
                                      statistics->rates[counter]));
    }
    if (discards)
        row_add(request, row, "messages_discarded", discards);
}

void row_add_queue_pace(const struct request *request, json_t *row, const struct queue_pace *pace)
{
    const struct queue_measure *measure = pace->measure;

    if (measure) {
        uint64_t bytes = measure->ready_bytes + measure->unacked_bytes;
        row_add_number(request, row, "messages_paged_out",
                       pace->ready - MIN(pace->ready, measure->ready_in_memory));
        row_add_number(request, row, "message_bytes_paged_out",
                       bytes - MIN(bytes, measure->bytes_in_memory));
    }
    add_discards(request, row, pace->statistics);
    if (pace->type == QUEUE_CLASSIC)
        row_add_number(request, row, "storage_version", STORAGE_VERSION);
    if (pace->type == QUEUE_CLASSIC && request_wants(request, "backing_queue_status"))
        json_object_set_new_nocheck(row, "backing_queue_status", describe_backing(pace));
}
