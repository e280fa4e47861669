/* SPDX-License-Identifier: Apache-2.0 */
/* The steps are those of broker/node/recover.c, up to the models. */
#include "backup/contents.h"

#include "base/array.h"
#include "base/err.h"
#include "broker/state/hidden_queue.h"
#include "core/queue/lane/keys.h"
#include "core/recovery/doubt.h"
#include "core/stream/state.h"
#include "core/table.h"

#include <stdio.h>
#include <stdlib.h>

/* Only the size of buffers depends on it while nothing is written. */
#define READING_SEGMENT_BYTES (4U << 20)

json_t *stored_queue_title(const struct stored_queue *queue)
{
    char text[600];
    struct str valid;

    (void)snprintf(text, sizeof text, "%s '%.*s' in vhost '%.*s'", stored_queue_kind(queue),
                   STR_ARG(stored_queue_name(queue)), STR_ARG(queue->vhost));
    valid = str_valid_utf8(str_from_c(text));
    return json_stringn(valid.data, valid.len);
}

/* ---- opening ---- */

static int take_record(void *context, uint64_t id, const struct record_header *header,
                       const uint8_t *payload)
{
    struct contents *contents = context;
    struct tape_change change;

    if (header->kind == RECORD_STREAM_STATE &&
        tape_change_read(str_of(payload, header->bytes), &change) == 0 &&
        change.kind == CHANGE_REFERENCE)
        log_gather_live(&contents->stream_parts, record_id_part(change.numbers[0]),
                        record_id_part(change.numbers[0]));
    return recovery_record(&contents->recovery, id, header, payload);
}

static int replay(struct contents *contents, struct log_error *error)
{
    struct recovery *recovery = &contents->recovery;
    uint64_t id;
    int rc;

    recovery_salvage_from(recovery, contents->log);
    rc = log_replay(contents->log, take_record, contents, error);
    recovery_finish(recovery);
    while (rc == 0 && (rc = recovery_check(recovery, &id)) != 0 && recovery->recovers) {
        contents->lacks_records = true;
        rc = 0;
    }
    if (rc != 0 && recovery->reason[0] != '\0')
        (void)snprintf(error->reason, sizeof error->reason, "%s", recovery->reason);
    return rc;
}

/* Without data: the queue is not an exchange's, or that was deleted. */
static struct str find_exchange(const struct contents *contents, const struct stored_queue *queue)
{
    const struct vhost *vhost =
        catalog_find_working_vhost(contents->recovery.catalog, queue->vhost);
    const struct exchange *exchange =
        vhost && queue_name_is_hidden(queue->name)
            ? hidden_queue_exchange(catalog_working_view(vhost), queue->name, queue->arguments)
            : NULL;

    return exchange ? exchange->name : (struct str){0};
}

static void note_queue(void *context, const struct catalog_command *command)
{
    const struct catalog_queue_declare *declare = &command->queue_declare;
    struct contents *contents = context;

    if (command->kind != CATALOG_QUEUE_DECLARE)
        return;
    ARRAY_RESERVE(contents->queues, contents->capacity, contents->count + 1, 64);
    contents->queues[contents->count++] = (struct stored_queue){
        .vhost = arena_copy(&contents->texts, command->vhost),
        .name = arena_copy(&contents->texts, declare->name),
        .arguments = arena_copy(&contents->texts, declare->arguments),
        .incarnation = declare->incarnation,
        .type = queue_arguments_type(declare->arguments),
        .auto_delete = declare->auto_delete,
    };
}

static int compare_queues(const void *left, const void *right)
{
    const struct stored_queue *a = left;
    const struct stored_queue *b = right;
    int order = str_compare(a->vhost, b->vhost);

    return order != 0 ? order : str_compare(a->name, b->name);
}

static int replay_tape(struct contents *contents, struct stored_queue *queue,
                       struct log_error *error)
{
    struct replayed_tape replayed = {mem_alloc(sizeof *queue->tape), queue->vhost, queue->name, 0,
                                     NULL};
    int rc;

    queue->tape = replayed.tape;
    tape_init(queue->tape, queue->incarnation, NULL, &contents->totals);
    rc = stream_replay_tape(contents->recovery.streams, &replayed, contents->log, error);
    queue->copy_id = replayed.copy_id;
    return rc;
}

static int find_queues(struct contents *contents, struct log_error *error)
{
    int rc = 0;

    catalog_emit(contents->recovery.catalog, note_queue, contents);
    if (contents->count > 0)
        qsort(contents->queues, contents->count, sizeof *contents->queues, compare_queues);
    for (size_t i = 0; i < contents->count && rc == 0; i++) {
        contents->queues[i].exchange = find_exchange(contents, &contents->queues[i]);
        if (contents->queues[i].type == QUEUE_STREAM)
            rc = replay_tape(contents, &contents->queues[i], error);
    }
    return rc;
}

struct log_settings contents_log_settings(uint64_t segment_bytes)
{
    return (struct log_settings){
        .segment_bytes = segment_bytes, .checkpoint_bytes = UINT64_MAX, .streams = 1};
}

enum leniency { STRICT, RECOVERS, SALVAGES_LAST_WRITE };

static int open_contents(struct disk *disk, enum leniency leniency, struct contents **out,
                         struct backup_failure *failure)
{
    struct log_settings settings = contents_log_settings(READING_SEGMENT_BYTES);
    struct contents *contents = mem_alloc_zero(sizeof *contents);
    struct log_error error = {0};
    int rc;

    recovery_init(&contents->recovery);
    contents->recovery.recovers = settings.recovers = leniency != STRICT;
    settings.salvages_last_write = leniency == SALVAGES_LAST_WRITE;
    settings.is_read_only = true;
    rc = log_open(disk, &settings, &contents->log, &error);
    if (rc == 0)
        rc = replay(contents, &error);
    if (rc == 0)
        rc = find_queues(contents, &error);
    if (rc == 0)
        rc = log_start_reading(contents->log);
    *out = rc == 0 ? contents : NULL;
    if (rc == 0) {
        contents->lacks_records |= log_has_dropped(contents->log);
        return 0;
    }
    contents_free(contents);
    return backup_fail_in_log(failure, rc, &error);
}

int contents_open(struct disk *disk, struct contents **out, struct backup_failure *failure)
{
    return open_contents(disk, STRICT, out, failure);
}

int contents_recover(struct disk *disk, struct contents **out, struct backup_failure *failure)
{
    return open_contents(disk, RECOVERS, out, failure);
}

int contents_salvage_last_write(struct disk *disk, struct contents **out,
                                struct backup_failure *failure)
{
    return open_contents(disk, SALVAGES_LAST_WRITE, out, failure);
}

void contents_free(struct contents *contents)
{
    if (!contents)
        return;
    for (size_t i = 0; i < contents->count; i++) {
        if (contents->queues[i].tape)
            tape_fini(contents->queues[i].tape);
        mem_free(contents->queues[i].tape);
    }
    if (contents->log)
        log_stop(contents->log);
    log_free(contents->log);
    recovery_free(&contents->recovery);
    log_gather_free(&contents->stream_parts);
    arena_fini(&contents->texts);
    mem_free(contents->queues);
    mem_free(contents);
}

/* ---- counting ---- */

bool lane_model_is_current(const struct recovered_queue *lane, uint64_t position)
{
    const struct lane_key *key = key_table_at(&lane->lane_keys[LANE_KEY_LAST_VALUE], position);

    for (enum past_reason reason = 0; reason < PAST_REASONS; reason++) {
        struct entry_bits retired =
            stamps_between(&lane->stamps[reason], position / ENTRIES_PER_CHUNK, 0, UINT32_MAX);

        if (bits_has(&retired, (uint32_t)(position % ENTRIES_PER_CHUNK)))
            return false;
    }
    return !key || !value_is_outdated(key, lane->returns);
}

static uint64_t count_lane(const struct recovered_queue *lane)
{
    uint64_t count = 0;

    for (size_t i = 0; i < lane->count; i++) {
        uint64_t position = lane->entries[i].position;

        count += !lane->entries[i].is_gone && position < lane->tail &&
                 lane_model_is_current(lane, position);
    }
    for (size_t i = 0; i < lane->page_count && lane->pages[i].first < lane->tail; i++)
        for (uint32_t j = 0; j < ENTRIES_PER_CHUNK; j++)
            count += bits_has(&lane->pages[i].page.live, j) &&
                     lane_model_is_current(lane, lane->pages[i].first + j);
    return count;
}

uint64_t contents_messages(const struct contents *contents, const struct stored_queue *queue)
{
    const struct recovered_queue *first = recovery_find(&contents->recovery, queue->incarnation);
    uint64_t count = 0;

    if (queue->tape) {
        tape_commit(queue->tape, queue->tape->end.position);
        return queue->tape->committed.offset - tape_first_offset(queue->tape);
    }
    for (uint64_t i = 0; first && i <= first->last_lane; i++) {
        const struct recovered_queue *lane =
            recovery_find(&contents->recovery, queue->incarnation | i << LANE_SHIFT);

        count += lane ? count_lane(lane) : 0;
    }
    return count;
}
