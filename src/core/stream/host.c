/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's turn for its streams: what the log and the archive have finished, and what they get next. */
#include "base/mem.h"
#include "core/stream/internal.h"

/* Publishers wait while memory holds so many passes that are not in files. */
#define PASSES_BEHIND 3U

struct waiting_round {
    lsn_t lsn;
    struct queue_ref stream;
    uint64_t round;
    uint64_t position;
};

struct waiting_removal {
    lsn_t lsn;
    struct archive_range files;
};

struct stream_queue *stream_host_find(const struct stream_host *host, struct queue_ref ref)
{
    const struct queue *queue = queue_find(host->queues, ref);
    return queue ? stream_of(queue) : NULL;
}

static bool is_durable(const struct stream_host *host, lsn_t lsn)
{
    return lsn <= log_durable(host->queues->stage->stream);
}

/* ---- commits ---- */

void stream_host_await_round(struct stream_queue *stream, uint64_t round, uint64_t position)
{
    if (round <= stream->awaited_round)
        return;
    stream->awaited_round = round;
    *RING_PUSH(&stream_host_of(stream)->rounds, struct waiting_round) =
        (struct waiting_round){stage_all(stream->tape.stage), stream->queue.ref, round, position};
}

void stream_host_await_log(struct stream_queue *stream)
{
    stream->round++;
    if (stream->tape.unlogged_bytes == 0)
        stream_host_await_round(stream, stream->round, stream->tape.end.position);
}

static bool has_durable_round(const struct stream_host *host)
{
    return host->rounds.count > 0 &&
           is_durable(host, RING_AT(&host->rounds, struct waiting_round, 0)->lsn);
}

/* If the stream has got other copies meanwhile, its leader commits. */
static void end_round(struct stream_host *host, bool has_failed)
{
    struct waiting_round round = *RING_AT(&host->rounds, struct waiting_round, 0);
    struct stream_queue *stream = stream_host_find(host, round.stream);

    ring_pop(&host->rounds);
    if (!stream || stream->queue.copy)
        return;
    if (!has_failed)
        stream_commit_to(stream, round.position);
    host->queues->events->committed(&stream->queue, round.round, has_failed);
}

/* ---- the archive ---- */

void stream_host_submit(struct stream_host *host, struct archive_job *job,
                        enum archive_job_kind kind)
{
    *job = (struct archive_job){.kind = kind, .inbox = &host->inbox};
    archive_submit(host->archive, job);
}

void stream_host_remove(struct stream_host *host, struct archive_range files)
{
    if (files.first < files.end)
        *RING_PUSH(&host->removals, struct waiting_removal) =
            (struct waiting_removal){stage_all(host->queues->stage), files};
}

static bool is_copying(const struct stream_host *host)
{
    return host->pass && copying_awaited_lsn(host) == 0;
}

static bool has_durable_pass(const struct stream_host *host)
{
    return host->pass && !is_copying(host) && is_durable(host, copying_awaited_lsn(host));
}

/* Only between two passes: a pass could make a removed file again. */
static void submit_removals(struct stream_host *host)
{
    for (; host->removals.count > 0 && !is_copying(host); ring_pop(&host->removals)) {
        const struct waiting_removal *waiting = RING_AT(&host->removals, struct waiting_removal, 0);
        struct archive_removal *removal;
        if (!is_durable(host, waiting->lsn))
            return;
        removal = mem_alloc(sizeof *removal);
        removal->files = waiting->files;
        stream_host_submit(host, &removal->job, ARCHIVE_REMOVAL);
    }
}

/* Take all finished jobs. True: host->pass was among them. */
static bool take_jobs(struct stream_host *host)
{
    struct archive_job *job;
    bool has_pass = false;

    while ((job = archive_take(host->archive, &host->inbox))) {
        if (job->kind == ARCHIVE_READ)
            tape_cursor_answered(host, job);
        else if (job->kind == ARCHIVE_REMOVAL)
            mem_free(CONTAINER_OF(job, struct archive_removal, job));
        else
            has_pass = true;
    }
    return has_pass;
}

/* ---- the turn ---- */

void stream_host_turn(struct stream_host *host, bool has_failed)
{
    if (UNLIKELY(has_failed || host->queues->shard->stopping))
        bypass_end_all(host);
    while (has_durable_round(host))
        end_round(host, false);
    while (UNLIKELY(has_failed) && host->rounds.count > 0)
        end_round(host, true);
    tape_cursors_evict(host); /* first, so that each new buffer lasts for one dispatch */
    if (take_jobs(host))
        copying_end(host);
    if (has_durable_pass(host))
        copying_finish(host);
    tape_cursors_submit(host);
    readers_resume(host);
    submit_removals(host);
    if (copying_is_due(host))
        copying_begin(host);
    host->queues->queues_behind -= host->is_behind;
    host->is_behind = host->totals.unstored_bytes > PASSES_BEHIND * host->pass_bytes ||
                      host->totals.unlogged_bytes > host->pass_bytes;
    host->queues->queues_behind += host->is_behind;
}

bool stream_host_has_work(const struct stream_host *host)
{
    return has_durable_round(host) || has_durable_pass(host) || copying_is_due(host);
}

/* ---- life ---- */

static void on_pass_timer(struct timer *timer)
{
    CONTAINER_OF(timer, struct stream_host, pass_timer)->must_retry = false;
}

void stream_host_new(struct queue_host *queues, struct archive *archive, uint64_t pass_bytes)
{
    struct stream_host *host = mem_alloc_zero(sizeof *host);

    host->queues = queues;
    host->archive = archive;
    host->inbox.shard = queues->shard->id;
    host->memory_max = UINT64_MAX;
    host->pass_bytes = pass_bytes;
    list_init(&host->inbox.jobs);
    list_init(&host->holds);
    list_init(&host->unstored);
    list_init(&host->paused_readers);
    list_init(&host->reads.waiting);
    list_init(&host->reads.done);
    timer_init(&host->pass_timer, on_pass_timer);
    bypass_init(host);
    queues->streams = host;
    queues->types[QUEUE_STREAM] = &stream_queue_ops;
}

void stream_host_free(struct stream_host *host)
{
    if (take_jobs(host) || copying_awaited_lsn(host) != 0)
        copying_free(host->pass);
    timer_stop(&host->queues->shard->timers, &host->bypass.patience);
    timer_stop(&host->queues->shard->timers, &host->pass_timer);
    mem_free(host->rounds.items);
    mem_free(host->removals.items);
    host->queues->streams = NULL;
    mem_free(host);
}
