/* SPDX-License-Identifier: Apache-2.0 */
/* Annotations are merged, limited, logged and counted as memory of the queues. */
#include "core/queue/classic/annotations.h"

#include "base/log.h"
#include "core/amqp10/annotate.h"
#include "core/queue/classic/classic_internal.h"

void lane_keep_annotations(struct lane *lane, uint64_t position, struct str annotations)
{
    struct entry_store *store = &lane->host->store;
    struct entries *entries = &lane->entries;

    if (annotations.len == 0)
        return;
    store->returns_bytes -= return_counts_bytes(entries->returns);
    entries->returns = return_counts_annotate(entries->returns, position, annotations);
    store->returns_bytes += return_counts_bytes(entries->returns);
    gauge_note(lane->queue->gauge, annotations.len);
}

void lane_set_annotations(struct lane *lane, uint64_t position, struct str annotations,
                          bool has_disk_alarm)
{
    if (position >= lane->entries.tail || entries_next_live(&lane->entries, position) != position)
        return;
    lane_keep_annotations(lane, position, annotations);
    if (lane_has_log(lane) && !has_disk_alarm)
        stage_annotations(lane->host->stage, lane->incarnation, position, annotations);
    lane_tell_edit(lane, LANE_ANNOTATED, position, 1, 0);
}

size_t queue_annotation_bytes(const struct queue *queue)
{
    const struct lane *lane;
    size_t bytes = 0;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        bytes += lane->entries.returns ? lane->entries.returns->annotation_bytes : 0;
    return bytes;
}

/* A delay holds for one retry, so it is kept as the time at which it ends. The result may lie in `w`. */
static struct str with_delay_as_time(struct writer w, const struct queue_host *host,
                                     struct str annotations)
{
    uint64_t delay_ms = MIN(amqp10_delivery_delay_ms(annotations), (uint64_t)HOLD_MAX_MS);
    uint8_t bytes[AMQP10_DELIVERY_TIME_BYTES];
    struct writer due = writer_of(bytes, sizeof bytes);
    uint64_t end_ms;

    if (delay_ms == 0)
        return annotations;
    end_ms = stage_wall_ms(host->stage, host->shard->now_ms) + 1 + delay_ms;
    amqp10_put_delivery_time(&due, MAX(end_ms, amqp10_delivery_time_ms(annotations)));
    amqp10_merge_annotations(&w, writer_text(&due), annotations);
    return w.failed ? annotations : writer_text(&w);
}

void queue_annotate(struct queue *queue, uint64_t position, struct str annotations,
                    bool has_disk_alarm)
{
    struct lane *lane = queue_lane(queue, (uint32_t)(position >> LANE_SHIFT));
    uint8_t timed[AMQP10_ANNOTATIONS_MAX];
    uint8_t merged[AMQP10_ANNOTATIONS_MAX];
    struct writer w = writer_of(merged, sizeof merged);
    struct str old;

    if (!lane || queue->state != QUEUE_LIVE)
        return;
    lane_write_deferred(lane, (position & LANE_REST) + 1);
    old = return_counts_annotations(lane->entries.returns, position & LANE_REST);
    annotations = with_delay_as_time(writer_of(timed, sizeof timed), queue->host, annotations);
    amqp10_merge_annotations(&w, annotations, old);
    if (w.failed ||
        queue_annotation_bytes(queue) - old.len + writer_len(&w) > QUEUE_ANNOTATIONS_MAX_BYTES)
        log_warn_rarely(
            "headers or annotations of a consumer exceed a limit; the message keeps its "
            "old ones; have the client send smaller ones",
            "queue='%.*s' vhost='%.*s' limit_of=%s", STR_ARG(queue->name), STR_ARG(queue->vhost),
            w.failed ? "message" : "queue");
    else
        lane_set_annotations(lane, position & LANE_REST, writer_text(&w), has_disk_alarm);
}

uint64_t lane_retry_time_ms(const struct lane *lane, uint64_t position)
{
    struct str annotations = return_counts_annotations(lane->entries.returns, position);
    uint64_t now_ms = lane->host->shard->now_ms;
    uint64_t wall_ms = stage_wall_ms(lane->host->stage, now_ms);
    uint64_t wait_ms;

    if (annotations.len == 0)
        return 0;
    wait_ms = MAX(amqp10_delivery_time_ms(annotations), wall_ms) - wall_ms;
    wait_ms = MAX(wait_ms, amqp10_delivery_delay_ms(annotations));
    return wait_ms > 0 ? now_ms + 1 + MIN(wait_ms, (uint64_t)HOLD_MAX_MS) : 0;
}

COLD void lane_apply_annotations(struct lane *lane, uint64_t position, struct message *message)
{
    struct str annotations = return_counts_annotations(lane->entries.returns, position);

    if (annotations.len > 0)
        amqp10_annotate(lane->host->shard, &lane->host->descriptors, message, annotations);
}
