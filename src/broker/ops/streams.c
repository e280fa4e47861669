/* SPDX-License-Identifier: Apache-2.0 */
/* Connects core/stream to a node. */
#include "broker/ops/streams.h"

#include "base/mem.h"
#include "broker/commit/durable.h"
#include "broker/remote/replicas.h"
#include "broker/session/far.h"
#include "broker/state/memory_use.h"
#include "broker/state/peers.h"
#include "core/catalog/replicated.h"
#include "core/stream/files.h"
#include "core/stream/reader.h"
#include "core/stream/stream.h"
#include "storage/log/room.h"

#define START_ARGUMENT_BYTES 32U
/* Of one pass of the copier, over all shards. Passes of 16 MiB reach a third of the rate with 10,000 streams. */
#define PASS_BYTES (64U * 1024U * 1024U)
/* With little memory a pass takes this part of it at most, so that streams alone raise no alarm. */
#define PASS_MEMORY_PART 16U
/* Likewise of a small volume, which holds a pass twice: in the message store and in the files of streams. */
#define PASS_VOLUME_PART 64U
#define PASS_BYTES_MIN (1024U * 1024U)
/* The first version of the protocol between nodes that has streams. */
#define STREAMS_PEER_VERSION 4U

/* ---- the node's life ---- */

static void on_done(void *context, uint16_t shard)
{
    shard_poke(((struct node *)context)->shards->shards[shard]);
}

static void on_failed(void *node, int error)
{
    node_fail(node, error);
}

/* Returns one shard's part of a pass, which also bounds its read buffers. */
static uint64_t pass_bytes_of(const struct node *node)
{
    uint64_t bytes = MIN((uint64_t)PASS_BYTES, node_limits(node)->memory_bytes / PASS_MEMORY_PART);

    bytes = MIN(bytes, log_volume_bytes(node->log) / PASS_VOLUME_PART);
    return MAX(bytes / node->settings.shards, (uint64_t)PASS_BYTES_MIN);
}

void streams_init(struct node *node)
{
    struct disk *disk = node->settings.stream_disk;

    if (!node->log)
        return;
    node->archive =
        archive_new(&(struct archive_settings){.disk = disk ? disk : log_disk(node->log),
                                               .is_threaded = true,
                                               .context = node,
                                               .done = on_done,
                                               .failed = on_failed});
    for (uint16_t i = 0; i < node->settings.shards; i++)
        stream_host_new(&node->brokers[i]->queues, node->archive, pass_bytes_of(node));
}

void streams_start(struct node *node)
{
    struct ring kept = {0};

    if (!node->archive)
        return;
    for (uint16_t i = 0; i < node->settings.shards; i++)
        for (uint32_t slot = 0; slot < node->slots[i].used; slot++) {
            const struct queue *queue = queue_table_get(node->brokers[i]->queues.table, slot);
            if (!queue || !stream_of(queue))
                continue;
            *RING_PUSH(&kept, struct archive_range) = tape_files(&stream_of(queue)->tape);
            stream_cut_last_file(stream_of(queue));
        }
    archive_sweep(node->archive, kept.items, kept.count,
                  log_recovers(node->log) || log_is_new(node->log));
    mem_free(kept.items);
    disk_wait_out_shortages(archive_disk(node->archive));
}

/* Operators set a watermark below the node's overhead to block publishers. Readers then keep their buffers. */
static void follow_watermark(struct stream_host *host, const struct node *node)
{
    uint64_t memory_max = MIN(node_limits(node)->memory_bytes, UINT64_MAX / 2) + PASS_BYTES;

    if (LIKELY(memory_max == host->memory_max))
        return;
    host->memory_max = memory_max;
    if (!node_overhead_exceeds_watermark(node))
        host->pass_bytes = pass_bytes_of(node);
}

void streams_turn(struct broker_shard *here)
{
    struct stream_host *host = here->queues.streams;

    if (!host)
        return;
    follow_watermark(host, here->node);
    stream_host_turn(host, durable_is_hopeless(here));
}

bool streams_have_work(const struct broker_shard *here)
{
    return here->queues.streams && stream_host_has_work(here->queues.streams);
}

int streams_stop(struct node *node)
{
    if (!node->archive)
        return 0;
    disk_limit_waiting(archive_disk(node->archive));
    return archive_stop(node->archive);
}

void streams_free(struct node *node)
{
    if (!node->archive)
        return;
    (void)archive_stop(node->archive);
    for (uint16_t i = 0; i < node->settings.shards; i++)
        stream_host_free(node->brokers[i]->queues.streams);
    archive_free(node->archive);
}

/* ---- requests ---- */

int streams_check_declare(const struct node *node, struct str name, struct refusal *refusal)
{
    if (node->archive && !peers_have_older(node, STREAMS_PEER_VERSION))
        return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "cannot declare stream '%.*s': %s",
                  STR_ARG(name),
                  node->archive ? "a node of the cluster runs a version without streams"
                                : "the node has no data directory");
}

int streams_check_not_one(struct queue_ref queue, const char *what, struct str name,
                          const struct vhost *vhost, struct refusal *refusal)
{
    if (queue.type != QUEUE_STREAM)
        return 0;
    return refuse(refusal, REFUSAL_NOT_IMPLEMENTED,
                  "%s not supported by stream queues queue '%.*s' in vhost '%.*s'", what,
                  STR_ARG(name), STR_ARG(vhost->name));
}

static bool is_flag(const struct table_value *value)
{
    return value->tag == 't';
}

static const struct {
    const char *name;
    bool (*is_valid)(const struct table_value *value);
    const char *wrong; /* RabbitMQ's term */
} consumer_rules[] = {
    {"x-stream-offset", stream_offset_is_valid, "invalid_stream_offset_arg"},
    {"x-stream-filter", stream_filter_is_valid, "invalid_stream_filter_arg"},
    {"x-stream-match-unfiltered", is_flag, "unacceptable_type"},
};

static int check_arguments(struct consume *consume, struct str arguments)
{
    struct refusal *refusal = &consume->operation.refusal;
    struct table_value value;
    char text[80];

    for (size_t i = 0; i < ARRAY_LEN(consumer_rules); i++) {
        const char *name = consumer_rules[i].name;
        if (!table_find(arguments, str_from_c(name), &value))
            continue;
        if (consume->queue.type != QUEUE_STREAM)
            return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                          "invalid arg '%s' for queue '%.*s' in vhost '%.*s' of queue type %s",
                          name, STR_ARG(consume->queue_name), STR_ARG(consume->vhost->name),
                          queue_type_module(consume->queue.type));
        (void)table_term_text(&value, text, sizeof text);
        if (!consumer_rules[i].is_valid(&value))
            return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                          "invalid arg '%s' for queue '%.*s' in vhost '%.*s': {%s,{%s,%s}}", name,
                          STR_ARG(consume->queue_name), STR_ARG(consume->vhost->name),
                          consumer_rules[i].wrong, table_type_name(value.tag), text);
    }
    return 0;
}

static bool joins_group(struct str arguments)
{
    struct str name;
    return table_find_longstr(arguments, STR(STREAM_GROUP), &name);
}

/* Only the stream protocol, whose messages are batches, may use these. A session without a connection serves another node. */
static bool has_private_argument(const struct session *session, struct str arguments)
{
    return session->connection && !session->events->count_batched &&
           (joins_group(arguments) || table_is_true(arguments, STR(STREAM_AS_CHUNKS)) ||
            table_is_true(arguments, STR(STREAM_UNLISTED)));
}

void streams_set_start(struct subscription *subscription, uint64_t offset)
{
    const struct str replaced[] = {START_ARGUMENT, STR(STREAM_FROM_MS)};
    size_t bytes = subscription->arguments.len + START_ARGUMENT_BYTES;
    struct writer w = writer_of(mem_alloc(bytes), bytes);

    table_copy_without(&w, subscription->arguments, replaced, ARRAY_LEN(replaced));
    table_put_i64(&w, START_ARGUMENT, (int64_t)MIN(offset, (uint64_t)INT64_MAX));
    str_free(subscription->arguments);
    subscription->arguments = writer_text(&w);
}

/* Links and the stream protocol's clients keep their own offsets. Without a delivery nobody knows where "next" was on
 * another node. A leader that has cancelled the reader would do so again. */
bool streams_can_resume(const struct subscription *subscription)
{
    const struct session *session = subscription->session;
    struct queue_ref lost = subscription->queue;
    const struct queue_record *stream;

    if (lost.type != QUEUE_STREAM || !subscription->has_next_offset || !session->connection ||
        !session->connection->port || session->events->count_batched)
        return false;
    stream =
        view_find_queue(broker_view(session->broker, session->vhost), subscription->queue_name);
    return stream && (stream->ref.shard != lost.shard || stream->ref.slot != lost.slot ||
                      far_is_unlinked(session->broker->node, lost));
}

static void prefer_own_copy(struct broker_shard *here, struct consume *consume)
{
    const struct replicated_queue *stream =
        view_find_replicated(broker_view(here, consume->vhost), consume->queue.incarnation);

    if (stream && group_copy_of(&stream->group, here->node->home) != 0)
        consume->queue = stream->placement.copy;
}

int streams_check_consumer(struct broker_shard *here, struct consume *consume, struct str arguments)
{
    struct refusal *refusal = &consume->operation.refusal;
    int rc = check_arguments(consume, arguments);

    if (rc != 0 || consume->queue.type != QUEUE_STREAM)
        return rc;
    if (has_private_argument(consume->session, arguments))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "the consumer arguments " STREAM_AS_CHUNKS ", " STREAM_GROUP
                      " and " STREAM_UNLISTED " are reserved for the broker");
    if (table_is_true(arguments, STR(STREAM_PROBE)))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "invalid arg '" STREAM_PROBE "': this tells a shovel that queue '%.*s' in "
                      "vhost '%.*s' is a stream",
                      STR_ARG(consume->queue_name), STR_ARG(consume->vhost->name));
    if (consume->prefetch == 0)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "consumer prefetch count is not set for stream queue '%.*s' in vhost '%.*s'",
                      STR_ARG(consume->queue_name), STR_ARG(consume->vhost->name));
    if (consume->no_ack)
        return refuse(
            refusal, REFUSAL_NOT_IMPLEMENTED,
            "automatic acknowledgement not supported by stream queue '%.*s' in vhost '%.*s'",
            STR_ARG(consume->queue_name), STR_ARG(consume->vhost->name));
    if (!joins_group(arguments))
        prefer_own_copy(here, consume);
    return 0;
}

bool streams_read_copy(struct broker_shard *here, struct queue *queue, struct str arguments)
{
    const struct replica *replica;

    if (!queue || !stream_of(queue) || queue->state != QUEUE_FOLLOWING || joins_group(arguments) ||
        stream_of(queue)->has_unreadable)
        return false;
    replicas_update(here, queue); /* The asker may have seen first that this copy is in sync. */
    replica = replica_of(queue);
    return replica && queue->state == QUEUE_FOLLOWING && queue->copy_id != 0 &&
           group_copy_of(&replica->group, replica->host->node) == queue->copy_id;
}
