/* SPDX-License-Identifier: Apache-2.0 */
/* An answer is an object by incarnation. A node of an older release lacks the route, so its readers do not count. */
#include "admin/views/replica_readers.h"

#include "admin/request/missing_nodes.h"
#include "admin/request/reach.h"
#include "admin/totals/sums_json.h"
#include "base/mem.h"
#include "core/stream/stream.h"

#include <stdio.h>

#define ANSWER_MS 60000U
#define KEY_MAX 24U

struct replica_row {
    uint64_t stream;
    uint32_t consumers;
    struct reading deliveries;
};

static const char *key_of(uint64_t stream, char key[KEY_MAX])
{
    (void)snprintf(key, KEY_MAX, "%llu", (unsigned long long)stream);
    return key;
}

static void add_replica(struct listing *listing, const struct queue *queue)
{
    const uint64_t *wanted = listing->context;
    const struct reading *reading;
    struct replica_row *row;

    if (queue->ref.type != QUEUE_STREAM || queue->state != QUEUE_FOLLOWING ||
        (*wanted != 0 && queue->ref.incarnation != *wanted) ||
        (queue->consumer_count == 0 && queue->stats.delivered_ack == 0))
        return;
    reading = queue_reading(listing, queue);
    row = listing_add(listing);
    row->stream = queue->ref.incarnation;
    row->consumers = queue_listed_consumers(queue);
    if (reading && listing->sample_count <= LISTED_SAMPLES_MAX)
        row->deliveries = reading_slice(reading, &listing->ranges, COUNTER_DELIVER, COUNTER_ACK);
}

static json_t *describe_replicas(const struct listing *listing)
{
    const struct replica_row *rows = listing->rows;
    json_t *all = json_object();
    char key[KEY_MAX];

    for (size_t i = 0; i < listing->count; i++)
        json_object_set_new(all, key_of(rows[i].stream, key),
                            json_pack("{s:I, s:o}", "consumers", (json_int_t)rows[i].consumers,
                                      "reading",
                                      reading_to_json(&rows[i].deliveries, &listing->ranges)));
    return all;
}

void replica_readers_answer(struct request *request)
{
    static const struct collector collector = {
        .row_bytes = sizeof(struct replica_row), .queue = add_replica, .takes_followers = true};
    struct sample_ranges ranges;
    struct listing *listing;
    enum tally_kind unused;
    uint64_t *wanted;
    int rc;

    if (!sums_path_read(request, &unused, &ranges)) {
        request_refuse(request, REQUEST_BAD, "This node has no such statistics");
        return;
    }
    wanted = mem_alloc(sizeof *wanted);
    *wanted = reach_number(request, "stream");
    rc = listing_collect_samples(request->node, &collector, wanted, &ranges, ANSWER_MS, &listing);
    if (rc == 0)
        request_answer(request, describe_replicas(listing));
    else
        request_end(request, rc);
    listing_free(listing);
}

/* The times of the samples travel as they do for sums. */
json_t *replica_readers_ask(const struct request *request, const struct sample_ranges *ranges,
                            uint64_t stream)
{
    char path[sizeof REPLICA_READERS_PATH "&stream=" + SUMS_PATH_MAX + KEY_MAX];
    char sums[SUMS_PATH_MAX];
    char key[KEY_MAX];

    sums_path_write(TALLY_OF_NODE, ranges, sums);
    (void)snprintf(path, sizeof path, REPLICA_READERS_PATH "%s&stream=%s",
                   sums + strcspn(sums, "?"), key_of(stream, key));
    return nodes_read(request, NULL, path);
}

const struct replica_readers *replica_readers_find(json_t *answers, uint64_t stream,
                                                   struct listing *listing)
{
    const struct replica_readers *first = NULL;
    char key[KEY_MAX];
    const char *node;
    json_t *answer;

    json_object_foreach(answers, node, answer)
    {
        const json_t *row = json_object_get(json_object_get(answer, "body"), key_of(stream, key));
        struct replica_readers *readers;

        if (!row)
            continue;
        readers = listing_reserve(listing, sizeof *readers);
        readers->next = first;
        readers->node = listing_keep(listing, str_from_c(node));
        readers->consumers = (uint32_t)json_count(row, "consumers");
        readers->deliveries = reading_from_json(listing, json_object_get(row, "reading"), 0);
        first = readers;
    }
    return first;
}
