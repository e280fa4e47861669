/* SPDX-License-Identifier: Apache-2.0 */
/* The spool is filled only after a period in which little was read. So a fast link uses none, and a link that is fast
 * again can empty its spool. */
#include "links/client/client_reader.h"

#include "base/err.h"
#include "base/log.h"

#include <stdio.h>

#define CHECK_MS 2000U
#define SMALL_SPOOL_BYTES (2U << 20)
/* A spool may grow beyond SMALL_SPOOL_BYTES once the socket has hardly been read for this long. Noticing that takes a few
 * times CHECK_MS more, and the sum must stay below RabbitMQ's send timeout of 30 s. */
#define PATIENCE_MS 16000U
/* A server's send returns only when much of its socket's buffer is free, so slow reading counts as none. */
#define ENOUGH_BYTES (2U << 20)
#define FULL_CHECKS_TO_WARN 2U

static struct shard *shard_of(const struct client_reader *self)
{
    return self->account.site->broker->shard;
}

static bool may_read(const struct client_reader *self)
{
    if (self->is_resting)
        return false;
    if (!self->spool)
        return !self->is_paused;
    return self->fills_spool && frame_spool_has_room(self->spool) &&
           (self->is_timeout_near || frame_spool_bytes(self->spool) < SMALL_SPOOL_BYTES);
}

static void update(struct client_reader *reader)
{
    struct shard *shard = shard_of(reader);

    if (reader->is_stopped)
        return;
    if (reader->spool && reader->is_paused)
        frame_spool_flush(reader->spool);
    if (!may_read(reader))
        stream_pause(reader->stream);
    else if (reader->stream->is_paused)
        stream_resume(reader->stream);
    if ((reader->is_paused || reader->spool) && !timer_is_running(&reader->check)) {
        reader->received_at_check = reader->stream->received_total;
        timer_start(&shard->timers, &reader->check, shard->now_ms + CHECK_MS);
    }
}

static void drop_spool(struct client_reader *self)
{
    if (self->spool)
        frame_spool_free(self->spool);
    self->spool = NULL;
    self->full_checks = 0;
    self->is_timeout_near = false;
}

static void plan_replay(struct client_reader *self)
{
    if (self->spool && !self->is_paused)
        timer_start(&shard_of(self)->timers, &self->replay, shard_of(self)->now_ms);
}

/* One call replays about as much as one read of the socket brings, so the shard's other clients get their turns. */
static void replay_some(struct client_reader *self)
{
    struct str frames;
    char reason[128];
    int rc = frame_spool_take(self->spool, &frames);

    if (rc == 0) {
        self->events->replay(self, frames);
        str_free(frames);
        plan_replay(self);
    } else if (rc != ERR_AGAIN) {
        snprintf(reason, sizeof reason, "cannot read the link's temporary file: %s", err_text(rc));
        self->events->failed(self, reason);
    }
}

static void advance(void *context)
{
    struct client_reader *self = context;

    if (!self->is_paused && client_reader_spooled_bytes(self) > 0)
        replay_some(self);
    else if (!self->is_paused)
        drop_spool(self);
    update(self);
}

static void on_replay(struct timer *timer)
{
    advance(CONTAINER_OF(timer, struct client_reader, replay));
}

static void warn_if_full(struct client_reader *self, uint64_t received)
{
    if (received > 0 || !self->is_timeout_near || frame_spool_has_room(self->spool))
        self->full_checks = 0;
    else if (++self->full_checks == FULL_CHECKS_TO_WARN)
        log_warn("a stalled link has no room for more deliveries, so its source may disconnect it; "
                 "lower its prefetch, free disk space, or raise its vhost's max-bytes",
                 "link=\"%.*s\" spooled_bytes=%llu", STR_ARG(self->title),
                 (unsigned long long)frame_spool_bytes(self->spool));
}

/* Queues may have filled the rest of the disk. The alarm then blocks all publishers, perhaps also this link.
 * A failure can delete an auto-delete queue, so only a link that RabbitMQ would have closed without its spool fails. */
static void give_way_to_alarm(struct client_reader *self)
{
    uint64_t bytes = frame_spool_bytes(self->spool);

    if (!frame_spool_causes_alarm(self->spool))
        return;
    if (self->has_only_copies || bytes <= CLIENT_READER_SOCKET_BYTES)
        log_warn_rarely("the waiting deliveries of stalled links keep the disk alarm on; "
                        "free disk space, or lower disk_free_limit",
                        "link=\"%.*s\" spooled_bytes=%llu", STR_ARG(self->title),
                        (unsigned long long)bytes);
    else
        self->events->failed(
            self, "disconnected to clear the disk alarm that its buffered deliveries cause");
}

static void note_progress(struct client_reader *self)
{
    self->progress_ms = shard_of(self)->now_ms;
    self->received_at_progress = self->stream->received_total;
}

static void follow_progress(struct client_reader *self)
{
    if (self->stream->received_total - self->received_at_progress >= ENOUGH_BYTES)
        note_progress(self);
    else if (!self->stays_small && shard_of(self)->now_ms >= self->progress_ms + PATIENCE_MS)
        self->is_timeout_near = true;
}

static void on_check(struct timer *timer)
{
    struct client_reader *self = CONTAINER_OF(timer, struct client_reader, check);
    uint64_t received = self->stream->received_total - self->received_at_check;

    self->fills_spool = received < ENOUGH_BYTES;
    if (self->spool) {
        follow_progress(self);
        warn_if_full(self, received);
        give_way_to_alarm(self);
    } else if (self->is_paused && self->fills_spool) {
        self->spool = frame_spool_new(self->account, advance, self);
        note_progress(self);
    }
    update(self);
}

void client_reader_pause(struct client_reader *reader, bool is_paused)
{
    if (reader->is_paused == is_paused)
        return;
    reader->is_paused = is_paused;
    plan_replay(reader);
    update(reader);
}

void client_reader_rest(struct client_reader *reader, bool is_resting)
{
    reader->is_resting = is_resting;
    update(reader);
}

/* A stalled link keeps no block for its input, because the blocks of many could hold a memory alarm on. */
void client_reader_end_read(struct client_reader *reader, struct input *input)
{
    input_settle(input, shard_of(reader));
    if (LIKELY(!reader->spool))
        return;
    input_release_block(input, shard_of(reader));
    update(reader);
}

void client_reader_init(struct client_reader *reader, struct stream *stream,
                        struct spool_account account, struct str title,
                        const struct client_reader_events *events)
{
    *reader = (struct client_reader){
        .events = events, .stream = stream, .account = account, .title = title};
    timer_init(&reader->check, on_check);
    timer_init(&reader->replay, on_replay);
}

void client_reader_stop(struct client_reader *reader)
{
    reader->is_stopped = true;
    drop_spool(reader);
    timer_stop(&shard_of(reader)->timers, &reader->check);
    timer_stop(&shard_of(reader)->timers, &reader->replay);
}
