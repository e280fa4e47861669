/* SPDX-License-Identifier: Apache-2.0 */
/* Streams in a history: their entries, readers and files, and what must hold for them. */
#include "sim.h"

#include "base/mem.h"
#include "core/image.h"
#include "core/stream/reader.h"
#include "core/stream/stream.h"

#define ENTRY_MAX 300000U
/* Two entries of this size do not fit in one chunk. */
#define CHUNK_ENTRY 70000U
/* The first publisher writes only at the beginning, so retention takes all that tells of it. */
#define PUBLISHERS "eabc"
/* Properties with a correlation id that no publisher reaches. */
#define BEHIND_A_MISSING_BATCH STR("\4\0\10ZZZZZZZZ")

/* ---- a node's archive ---- */

static void on_done(void *context, uint16_t shard)
{
    (void)context;
    (void)shard;
}

static void on_failed(void *node, int error)
{
    (void)node;
    (void)error; /* the process is just ending */
}

void streams_open(struct sim_node *node)
{
    const struct archive_settings settings = {
        .disk = log_disk(node->log), .context = node, .done = on_done, .failed = on_failed};

    stream_host_new(&node->queues, archive_new(&settings), 4096ULL << roll(node->sim, 8));
}

void streams_sweep(struct sim_node *node)
{
    struct archive_range kept[QUEUES_MAX];
    size_t count = 0;

    for (uint32_t i = 0; i < QUEUES_MAX; i++)
        if (node->copies[i].queue && node->copies[i].of->is_stream)
            kept[count++] = tape_files(&stream_of(node->copies[i].queue)->tape);
    archive_sweep(node->queues.streams->archive, kept, count, false);
}

void streams_use_disk(struct sim_node *node)
{
    for (enum archive_job_kind kind = 0; kind < ARCHIVE_JOB_KINDS; kind++)
        if (!node_is(node, NODE_STALLED) && (kind != ARCHIVE_PASS || !node_is(node, NODE_FULL)) &&
            one_in(node->sim, 2))
            (void)archive_step(node->queues.streams->archive, kind);
}

void streams_close(struct sim_node *node)
{
    struct archive *archive = node->queues.streams->archive;

    (void)archive_stop(archive);
    stream_host_free(node->queues.streams);
    archive_free(archive);
}

/* ---- clients ---- */

static struct str publisher_of(uint32_t index)
{
    return str_of(&PUBLISHERS[index < 10 ? 0 : 1 + index % 3], 1);
}

static struct enqueue_result send_entry(struct sim_copy *copy, uint32_t index,
                                        struct str properties)
{
    uint32_t bytes = index % 199 == 0 ? ENTRY_MAX : 4 + index * 37 % 500;
    struct queue_host *host = &copy->node->queues;
    uint8_t *batch = mem_alloc_zero(12 + bytes);
    struct message message;

    store_u64(batch, index);
    store_u32(batch + 8, bytes);
    store_u32(batch + 12, index);
    message = image_new(host->shard, &host->descriptors,
                        &(struct message_draft){STR(STREAM_BATCH), publisher_of(index), properties,
                                                str_of(batch, 12 + bytes)});
    mem_free(batch);
    return queue_enqueue(copy->queue, &message);
}

/* Its publisher also sends a confirmed entry again, and one behind a batch that is missing. The stream takes neither. */
struct enqueue_result streams_publish(struct sim_copy *copy, struct fate *fate)
{
    struct stream_queue *stream = stream_of(copy->queue);
    uint32_t index = fate->number & ~NUMBER_BITS;
    uint32_t again = (uint32_t)roll(copy->node->sim, index);
    const struct fate *old = &copy->of->fates[again];
    uint64_t before = stream->tape.end.offset;
    struct enqueue_result result = send_entry(copy, index, NO_PROPERTIES);

    if (old->is_confirmed && old->sender == 0 && old->term <= stream->term &&
        !queue_may_have_lost(copy->of) && !copy_is_old(copy))
        (void)send_entry(copy, again, NO_PROPERTIES);
    (void)send_entry(copy, index + 3, BEHIND_A_MISSING_BATCH);
    stream_close_chunk(stream);
    CHECK(copy->node->sim, stream->tape.end.offset == before + !result.is_refused,
          "q%u n%u takes m%u twice", copy->of->id, copy->node->id, again);
    fate->term = stream->term;
    fate->offset = before;
    fate->end = stream->tape.end.position;
    return result;
}

enum numbered_outcome streams_offer(struct sim_copy *copy, struct fate **fates, uint32_t count,
                                    const struct publish_tag *tag, lsn_t *round,
                                    uint32_t *old_entries)
{
    struct stream_queue *stream = stream_of(copy->queue);
    struct queue_host *host = &copy->node->queues;
    size_t bytes = count > 1 ? CHUNK_ENTRY : 100;
    uint8_t *batch = mem_alloc_zero(count * (12 + bytes));
    uint64_t before = stream->tape.end.offset;
    /* The stream refuses some, and must not confirm them later. */
    bool is_malformed = tag->number % 23 == 0;
    enum numbered_outcome outcome;
    struct message message;

    for (size_t i = 0; i < count; i++) {
        store_u32(batch + i * (12 + bytes) + 8, (uint32_t)bytes);
        store_u32(batch + i * (12 + bytes) + 12, fates[i]->number & ~NUMBER_BITS);
    }
    message =
        image_new(host->shard, &host->descriptors,
                  &(struct message_draft){STR(STREAM_BATCH), STR(""), NO_PROPERTIES,
                                          str_of(batch, count * (12 + bytes) - is_malformed)});
    mem_free(batch);
    outcome = replica_enqueue(replica_of(copy->queue), &message, tag, round);
    stream_close_chunk(stream);
    *old_entries = count - (uint32_t)(stream->tape.end.offset - before);
    for (uint32_t i = *old_entries; i < count; i++) {
        fates[i]->term = stream->term;
        fates[i]->offset = before + i - *old_entries;
        fates[i]->end =
            tape_fresh(&stream->tape, stream->tape.fresh.count - count + i)->end.position;
    }
    return outcome;
}

bool streams_have_trimmed(const struct sim_copy *copy, const struct fate *fate)
{
    return copy->of->is_stream && fate->end <= tape_start(&stream_of(copy->queue)->tape);
}

void streams_begin_reading(struct sim_copy *copy)
{
    uint8_t arguments[64];
    struct writer w = writer_of(arguments, sizeof arguments);

    copy->next_offset =
        one_in(copy->node->sim, 2)
            ? 0
            : roll(copy->node->sim, stream_of(copy->queue)->tape.committed.offset + 1);
    table_put_i64(&w, STR("x-stream-offset"), (int64_t)copy->next_offset);
    stream_reader_begin(copy->consumer, writer_text(&w), compatibility_of(COMPATIBILITY_3_13));
}

/* What a reader has seen must stay, as if it were confirmed. */
struct fate *streams_check_delivery(struct sim_copy *copy, const struct message *message,
                                    uint64_t offset)
{
    uint64_t wanted = MAX(copy->next_offset, tape_first_offset(&stream_of(copy->queue)->tape));
    struct str body = {0};
    struct fate *fate;

    CHECK(copy->node->sim, body_next(&(struct body_reader){.message = message}, &body),
          "an empty entry");
    fate = &copy->of->fates[load_u32(body.data)];
    CHECK(copy->node->sim, offset == wanted && offset == fate->offset,
          "(c) q%u n%u reads m%u at offset %llu", copy->of->id, copy->node->id, load_u32(body.data),
          U(offset));
    copy->next_offset = offset + 1;
    fate->is_confirmed |= !queue_may_have_lost(copy->of);
    totals.deliveries++;
    return fate;
}

/* ---- copies ---- */

static bool has_entry(const struct tape *tape, const struct fate *fate)
{
    uint32_t i = tape->terms.count;

    while (i > 0 && tape_term(tape, i - 1)->position >= fate->end)
        i--;
    return i > 0 && fate->end <= tape->end.position && tape_term(tape, i - 1)->term == fate->term;
}

/* Entries that retention has taken count as there. */
void streams_read(const struct sim_copy *copy, struct content *out)
{
    const struct tape *tape = &stream_of(copy->queue)->tape;

    for (uint32_t i = 1; i <= copy->of->count; i++)
        out->has[i] = copy->of->fates[i].end <= tape_start(tape)
                          ? !copy->of->awaits_winner
                          : has_entry(tape, &copy->of->fates[i]);
}

/* A copy may lead at any time by a claim, and would then take such an id's entry for a duplicate. */
void streams_check_ids(const struct sim_copy *copy)
{
    const struct stream_queue *stream = stream_of(copy->queue);

    for (const char *name = PUBLISHERS; *name && tape_start(&stream->tape) == 0; name++) {
        uint64_t id = stream_facts_of(stream, str_of(name, 1)).tracked[TRACKED_SEQUENCE];
        CHECK(copy->node->sim, id == 0 || has_entry(&stream->tape, &copy->of->fates[id]),
              "(f) a copy has the publishing id of an entry that it lacks: q%u n%u", copy->of->id,
              copy->node->id);
    }
}

bool streams_are_equal(const struct sim_copy *copy, const struct sim_copy *leader)
{
    for (const char *name = PUBLISHERS; *name; name++) {
        struct stream_facts ours = stream_facts_of(stream_of(copy->queue), str_of(name, 1));
        struct stream_facts theirs = stream_facts_of(stream_of(leader->queue), str_of(name, 1));
        ours.first_offset = theirs.first_offset;
        /* A copy that began afresh may keep the id of an entry that went with an old disk (../known-faults.md). */
        if (copy->of->blind_epoch != 0 && tape_start(&stream_of(copy->queue)->tape) > 0 &&
            ours.tracked[TRACKED_SEQUENCE] <= copy->of->count &&
            copy->of->fates[ours.tracked[TRACKED_SEQUENCE]].went_with_old_disk)
            ours.tracked[TRACKED_SEQUENCE] = theirs.tracked[TRACKED_SEQUENCE];
        if (memcmp(&ours, &theirs, offsetof(struct stream_facts, has_offset)) != 0 ||
            ours.has_offset != theirs.has_offset)
            return false;
    }
    return true;
}

bool streams_are_read(struct sim *sim, const struct sim_queue *queue)
{
    bool are_read = true;

    for (uint32_t i = 0; i < sim->node_count; i++) {
        struct sim_copy *copy = &sim->nodes[i].copies[queue->id];
        if (!group_find(&queue->group, i) || !node_enter(copy->node))
            continue;
        client_settle(copy, UINT64_MAX, QUEUE_SETTLE_ACK);
        client_consume(copy, 0, false);
        are_read &= copy->consumer && copy->next_offset == stream_of(copy->queue)->tape.end.offset;
    }
    return are_read;
}
