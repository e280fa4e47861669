/* SPDX-License-Identifier: Apache-2.0 */
/* Entries and pages of a recovered queue, in the order of their positions. */
#include "core/recovery/restore.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/queue/features/alter.h"
#include "core/queue/replica/copy_history.h"
#include "core/recovery/key_records.h"
#include "core/recovery/mend.h"
#include "core/recovery/queue_model.h"
#include "core/stream/restores.h"
#include "core/stream/state.h"
#include "storage/log/report.h"

#include <stdio.h>
#include <string.h>
#include "core/queue/classic/classic.h"
#include "core/recovery/past_records.h"

/* What --recover has dropped of one queue. */
struct loss {
    uint64_t messages;
    uint64_t first; /* identity of the first record that could not be read */
};

struct restoring {
    struct lane *lane;
    const struct recovered_queue *model;
    struct log *log;
    struct log_error *error;
    struct loss *loss;
};

/* ---- what can be read, after damage ---- */

static void note_loss(struct restoring *restoring, uint64_t id, uint64_t messages)
{
    if (restoring->loss->messages == 0)
        restoring->loss->first = id;
    restoring->loss->messages += messages;
}

/* `unsure`: so many more may have been in records of which nothing is left. */
static void report_loss(const struct queue *queue, const struct loss *loss, uint64_t unsure,
                        struct log *log)
{
    struct log_error error = {0};

    if (loss->messages + unsure == 0)
        return;
    if (loss->messages > 0)
        log_locate(log, loss->first, &error);
    snprintf(error.reason, sizeof error.reason, "%s: %s%llu messages are lost%s",
             mend_title_of(queue).text, unsure > 0 ? "up to " : "",
             (unsigned long long)(loss->messages + unsure),
             log_has_lost_end(log) ? ", and perhaps any number of newer ones" : "");
    log_report(log, &error);
}

/* Messages, their chunks and pages have checksums of their own. */
static int read_record(struct restoring *restoring, uint64_t id, enum record_kind kind,
                       struct record_header *header, const uint8_t **payload)
{
    int rc = log_read_unchecked(restoring->log, id, header, payload, restoring->error);

    if (rc == 0 && kind != 0 && header->kind != kind)
        rc = ERR_CORRUPT;
    return rc;
}

static int check_chunks(struct restoring *restoring, const struct record_body *body)
{
    for (uint32_t i = 0; i < body->chunk_count; i++) {
        struct record_header header;
        const uint8_t *payload;
        struct str bytes;
        int rc = read_record(restoring, load_u64(body->chunk_ids + 8 * (size_t)i), RECORD_CHUNK,
                             &header, &payload);
        if (rc == 0)
            rc = record_chunk_read(payload, header.bytes, &bytes);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* The chunk ids are copied: the next log_read takes their place. */
static int check_body(struct restoring *restoring, uint64_t id)
{
    struct record_header header;
    struct record_body body;
    const uint8_t *payload;
    uint8_t *ids;
    int rc = read_record(restoring, id, 0, &header, &payload);

    if (rc == 0)
        rc = record_message_read(header.kind, payload, header.bytes, false, &body);
    if (rc != 0 || body.chunk_count == 0)
        return rc;
    ids = mem_alloc(8 * (size_t)body.chunk_count);
    memcpy(ids, body.chunk_ids, 8 * (size_t)body.chunk_count);
    body.chunk_ids = ids;
    rc = check_chunks(restoring, &body);
    mem_free(ids);
    return rc;
}

/* 0: it is there. ERR_NOT_FOUND: it is not, and that was noted. */
static int look_at(struct restoring *restoring, uint64_t id)
{
    int rc;

    if (!log_recovers(restoring->log))
        return 0;
    rc = check_body(restoring, id);
    if (rc != ERR_CORRUPT && rc != ERR_NOT_FOUND)
        return rc;
    note_loss(restoring, id, 1);
    return ERR_NOT_FOUND;
}

/* ---- entries ---- */

static bool was_delivered(const struct restoring *restoring, uint64_t position)
{
    return !log_was_clean(restoring->log) && position < restoring->model->delivered;
}

static int restore_entry(struct restoring *restoring, const struct recovered_entry *entry)
{
    const struct stage *stage = restoring->lane->host->stage;
    struct message message = {
        .flags = MESSAGE_OUT | MESSAGE_PERSISTENT,
        .length = entry->image_len,
        .offset = entry->span,
        .body_bytes = entry->body_bytes,
        .expires_ms = stage_mono_ms(stage, entry->expires_ms),
    };
    int rc = look_at(restoring, entry->body);

    if (rc == ERR_NOT_FOUND)
        return 0;
    if (rc != 0)
        return rc;
    if (entry->is_redelivered || was_delivered(restoring, entry->position))
        message.flags |= MESSAGE_REDELIVERED;
    lane_restore(restoring->lane, entry->position, entry->body, &message);
    return 0;
}

/* ---- pages ---- */

/* After damage a page is taken apart, so that each of its messages can be looked at. */
static int restore_taken_apart(struct restoring *restoring, const struct recovered_page *page)
{
    struct record_page_entry entries[ENTRIES_PER_CHUNK];
    struct record_header header;
    const uint8_t *payload;
    int rc = read_record(restoring, page->page.id, RECORD_PAGE, &header, &payload);

    if (rc == 0)
        rc = record_page_read(payload, header.bytes, restoring->model->incarnation, page->first,
                              entries, ENTRIES_PER_CHUNK);
    if (rc == ERR_CORRUPT || rc == ERR_NOT_FOUND) {
        note_loss(restoring, page->page.id, bits_count(&page->page.live));
        return 0;
    }
    for (uint32_t i = bits_next(&page->page.live, 0); rc == 0 && i < ENTRIES_PER_CHUNK;
         i = bits_next(&page->page.live, i + 1)) {
        struct recovered_entry entry = {
            .position = page->first + i,
            .expires_ms = entries[i].expires_ms,
            .body = entries[i].body,
            .image_len = entries[i].image_len,
            .body_bytes = entries[i].body_bytes,
            .span = entries[i].span,
            .is_redelivered = bits_has(&page->page.redelivered, i),
        };
        rc = restore_entry(restoring, &entry);
    }
    return rc;
}

static int restore_page(struct restoring *restoring, const struct recovered_page *from)
{
    struct entry_page page = from->page;
    uint64_t delivered = log_was_clean(restoring->log) ? 0 : restoring->model->delivered;
    struct entry_bits marked;

    if (bits_count(&page.live) == 0)
        return 0;
    if (log_recovers(restoring->log))
        return restore_taken_apart(restoring, from);
    page.expires_ms = stage_mono_ms(restoring->lane->host->stage, page.expires_ms);
    if (delivered > from->first) {
        marked = bits_range(0, (uint32_t)MIN(delivered - from->first, (uint64_t)ENTRIES_PER_CHUNK));
        page.redelivered = bits_or(&page.redelivered, &marked);
    }
    lane_restore_page(restoring->lane, from->first, &page);
    return 0;
}

/* ---- messages that wait for their time ---- */

/* Clocks are cut to milliseconds, in this life and in the last: with so much more no message is early. */
#define CUT_MS 2U

/* After lane_restore_end. For the others the time came while the node was down.
 * A copy may still hold a message that its leader has delivered since: only the mark says so. */
static void restore_holds(struct lane *lane, const struct recovered_queue *model)
{
    uint64_t now_ms = lane->host->shard->now_ms;

    for (size_t i = 0; i < model->hold_count; i++) {
        const struct recovered_hold *hold = &model->holds[i];
        uint64_t until_ms = stage_mono_ms(lane->host->stage, hold->until_ms) + CUT_MS;
        bool is_marked = model->spans.count > 0 && hold->position < model->delivered;
        struct holds *holds;
        if (lane->held > 0) /* A later record replaces the time of an earlier one. */
            lane_release_range(lane, hold->position, hold->position + 1);
        if (until_ms <= now_ms)
            continue;
        lane_restore_hold(lane, hold->position, MIN(until_ms, now_ms + HOLD_MAX_MS),
                          hold->was_delivered || is_marked);
        holds = entries_holds(&lane->entries, hold->position);
        if (holds)
            holds->restored = holds->held;
    }
}

/* ---- a queue ---- */

static void warn_of_forgotten_restore(const struct queue *queue)
{
    log_warn("data was lost, so a queue has forgotten how far 'restore --queue' had come. If that "
             "restore was interrupted, it adds all its messages again; expect duplicates",
             "vhost='%.*s' queue='%.*s'", STR_ARG(queue->vhost), STR_ARG(queue->name));
}

/* After damage a receipt may be left of a message that was lost, and its publish must not pass for a duplicate.
 * The receipts of restores stay if nothing was lost. Any loss counts, because a lost record does not always name its queue. */
static void restore_receipts(struct queue *queue, const struct recovery *recovery,
                             const struct log *log)
{
    const bool has_lost = log_recovers(log) && log_has_dropped(log);
    bool had_restore = false;
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        const struct recovered_queue *model = recovery_find(recovery, lane->incarnation);
        struct receipt receipt = {0};

        while (model && receipts_next(&model->receipts, receipt.end, &receipt))
            if (!log_recovers(log) || (sender_restores(receipt.sender) && !has_lost))
                receipts_add(&lane->receipts, &receipt);
        had_restore |= model && receipts_end_of_restores(&model->receipts) > 0;
    }
    if (has_lost && had_restore)
        warn_of_forgotten_restore(queue);
}

static int restore_stream(struct queue *queue, const struct recovery *recovery, struct log *log,
                          struct log_error *error)
{
    struct stream_queue *stream = stream_of(queue);
    int rc = stream_replay_restore(recovery->streams, stream, log, error);

    if (rc == 0 && log_recovers(log) && log_has_dropped(log) && stream_forget_restores(stream))
        warn_of_forgotten_restore(queue);
    return rc;
}

/* A copy keeps its mark after an orderly stop, too: other copies get it from here. */
static void restore_copy(struct lane *lane, const struct recovered_queue *model)
{
    for (uint32_t i = 0; i < model->spans.count; i++)
        spans_push(&lane->spans, &model->spans.items[i]);
    lane->marked = model->delivered;
    if (lane->number == 0)
        lane->queue->copy_id = model->copy_id;
}

static int restore_lane(struct lane *lane, const struct recovered_queue *model, struct log *log,
                        struct log_error *error, struct loss *loss)
{
    struct restoring restoring = {lane, model, log, error, loss};
    size_t entry = 0;
    size_t page = 0;
    uint64_t end = model->tail;
    int rc = 0;

    while (rc == 0 && (entry < model->count || page < model->page_count)) {
        bool is_page =
            page < model->page_count &&
            (entry == model->count || model->pages[page].first < model->entries[entry].position);
        if (is_page && model->pages[page].first >= end)
            page++;
        else if (is_page)
            rc = restore_page(&restoring, &model->pages[page++]);
        else if (model->entries[entry++].is_gone || model->entries[entry - 1].position >= end)
            continue;
        else
            rc = restore_entry(&restoring, &model->entries[entry - 1]);
    }
    lane_restore_end(lane, MAX(end, model->named), model->sequence);
    past_restore(lane, model);
    lane_restore_returns(lane, model->returns);
    lane_restore_keys(lane, model->keys);
    restore_holds(lane, model);
    lane->epoch = model->epoch;
    lane->marked = log_was_clean(log) ? 0 : model->delivered;
    if (model->spans.count > 0)
        restore_copy(lane, model);
    return rc;
}

int restore_queue(struct queue *queue, const struct recovery *recovery, struct log *log,
                  struct log_error *error)
{
    struct classic_queue *classic = classic_of(queue);
    const struct recovered_queue *first = recovery_find(recovery, queue->ref.incarnation);
    struct loss loss = {0};
    struct lane *lane;
    int rc = 0;

    copy_history_restore(queue, first ? first->copy_history : NULL);
    if (stream_of(queue))
        return restore_stream(queue, recovery, log, error);
    /* The settings of a deleted queue, or those of older metadata, may not know of an alteration. */
    if (first && first->last_lane > 1)
        queue_add_lanes(queue, first->last_lane + 1);
    if (recovery_find(recovery,
                      queue->ref.incarnation | (uint64_t)classic->queue.lane_count << LANE_SHIFT))
        (void)classic_delay_lane(classic);
    for (uint32_t i = 0; rc == 0 && (lane = queue_lane(queue, i)); i++) {
        const struct recovered_queue *model = recovery_find(recovery, lane->incarnation);
        if (model)
            rc = restore_lane(lane, model, log, error, &loss);
    }
    if (rc == 0 && log_recovers(log))
        report_loss(queue, &loss, mend_count_lost(recovery, queue->ref.incarnation), log);
    if (rc == 0) {
        restore_receipts(queue, recovery, log);
        keys_restore(queue, recovery, log);
    }
    return rc;
}

/* The other entries are retired or wait for their time, and restore_holds knows which of those were delivered. */
static void flag_ready(struct lane *lane)
{
    struct entries *entries = &lane->entries;
    uint64_t p = entries_next_live(entries, 0);

    while (p < entries->tail) {
        struct entry_page *page = entries_page(entries, p);
        struct message *message = page ? NULL : entries_at(entries, p);

        if (page) {
            struct entry_bits ready = bits_without(&page->live, &page->unacked);
            page->redelivered = bits_or(&page->redelivered, &ready);
        } else if (message->state == MESSAGE_READY) {
            message->flags |= MESSAGE_REDELIVERED;
        }
        p = entries_next_live(entries, page ? chunk_end(p) : p + 1);
    }
    lane->marked = MAX(lane->marked, entries->tail);
}

void restore_flag_deliveries(struct queue *queue, const struct log *log)
{
    struct lane *lane;

    for (uint32_t i = 0; !log_was_clean(log) && (lane = queue_lane(queue, i)); i++)
        if (!queue->copy || lane->spans.count == 0)
            flag_ready(lane);
}
