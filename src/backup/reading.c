/* SPDX-License-Identifier: Apache-2.0 */
/* Browsing passes over what is gone, since a queue may have settled it. Here nothing changes, so that is damage. */
#include "backup/reading.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/control/browse.h"
#include "core/recovery/mend.h"

#include <stdlib.h>

#define CHUNK_READ_BYTES (1024U * 1024U)

static int check_stop(const struct contents *contents, struct backup_failure *failure)
{
    return contents->must_stop && *contents->must_stop
               ? backup_fail(failure, ERR_STOPPED, "it was interrupted")
               : 0;
}

/* `failure` has the damage. */
static int skip_or_fail(struct contents *contents)
{
    contents->skipped++;
    return contents->skips_damage ? 0 : ERR_CORRUPT;
}

static int complain(struct contents *contents, uint64_t id, const char *what,
                    struct backup_failure *failure)
{
    struct log_error error = {0};

    /* What an unreachable store has not delivered is not damaged. */
    if (check_stop(contents, failure) != 0)
        return ERR_STOPPED;
    log_locate(contents->log, id, &error);
    if (error.file[0] == '\0')
        (void)backup_fail(failure, ERR_CORRUPT, "%s is missing", what);
    else
        (void)backup_fail(failure, ERR_CORRUPT, "%s is damaged (file %s, offset %llu)", what,
                          error.file, (unsigned long long)error.offset);
    return skip_or_fail(contents);
}

/* ---- entries ---- */

static int read_page(struct contents *contents, const struct recovered_queue *lane,
                     const struct recovered_page *page, reading_entry_fn *each, void *context,
                     struct backup_failure *failure)
{
    struct browsed_message batch[BROWSE_BATCH];
    struct browsing browsing = {.log = contents->log,
                                .queue.incarnation = lane->incarnation,
                                .skips_logged = true,
                                .batch = batch};
    const struct browsed_page wanted = {.id = page->page.id,
                                        .lane = (uint32_t)(lane->incarnation >> LANE_SHIFT),
                                        .first = page->first,
                                        .live = page->page.live};
    bool is_whole;
    int rc = 0;

    if (bits_count(&wanted.live) == 0 || page->first >= lane->tail)
        return 0;
    if (!(wanted.id & SPILLED))
        browse_read_page(&browsing, &wanted, page->first);
    is_whole = browsing.count == bits_count(&wanted.live);
    for (uint32_t i = 0; i < browsing.count; i++)
        is_whole &= batch[i].logged.entry.body != 0;
    if (!is_whole)
        return complain(contents, wanted.id, "the index of some messages", failure);
    for (uint32_t i = 0; i < browsing.count && rc == 0; i++)
        rc = each(context, batch[i].place.position, &batch[i].logged.entry);
    return rc;
}

int read_entries(struct contents *contents, const struct recovered_queue *lane,
                 reading_entry_fn *each, void *context, struct backup_failure *failure)
{
    size_t page = 0;
    int rc = 0;

    for (size_t i = 0; i <= lane->count && rc == 0; i++) {
        const struct recovered_entry *entry = i < lane->count ? &lane->entries[i] : NULL;

        while (rc == 0 && page < lane->page_count &&
               (!entry || lane->pages[page].first < entry->position))
            rc = read_page(contents, lane, &lane->pages[page++], each, context, failure);
        if (rc == 0 && entry && !entry->is_gone && entry->position < lane->tail)
            rc = each(context, entry->position,
                      &(struct record_page_entry){entry->body, entry->expires_ms, entry->image_len,
                                                  entry->body_bytes, entry->span});
    }
    return rc;
}

/* ---- messages ---- */

struct message_reader {
    struct contents *contents;
    const struct recovered_queue *lane;
    struct browsed_message batch[BROWSE_BATCH];
    uint64_t ids[BROWSE_BATCH]; /* of the batch as it was before it was read */
    uint64_t due_ms[BROWSE_BATCH];
    struct str annotations[BROWSE_BATCH]; /* They belong to the models. */
    uint32_t count;
    uint64_t bytes;
    struct recovered_hold *holds; /* of a delayed exchange's lane, by position; heap, or NULL */
    reading_message_fn *each;
    void *context;
    struct backup_failure *failure;
};

static int hand_over(const struct message_reader *reader, struct browsed_message *message,
                     uint32_t i)
{
    if (reader->annotations[i].len > 0)
        browse_annotate(message, reader->annotations[i]);
    return reader->each(reader->context, message->copy, reader->due_ms[i]);
}

static int read_batch(struct message_reader *reader)
{
    struct browsing browsing = {.log = reader->contents->log,
                                .body_max = UINT64_MAX,
                                .batch = reader->batch,
                                .count = reader->count};
    uint32_t next = 0; /* in the batch, which has lost those that were not found */
    int rc = 0;

    browse_read_bodies(&browsing);
    for (uint32_t i = 0; i < reader->count && rc == 0; i++) {
        struct browsed_message *message = &reader->batch[next];
        bool is_found = next < browsing.count && message->body == reader->ids[i];

        next += is_found;
        if (!is_found || !message->copy)
            rc = complain(reader->contents, reader->ids[i], "a message", reader->failure);
        else if (reader->each)
            rc = hand_over(reader, message, i);
    }
    for (uint32_t i = 0; i < browsing.count; i++)
        mem_free(reader->batch[i].copy);
    reader->count = 0;
    reader->bytes = 0;
    return rc == 0 ? check_stop(reader->contents, reader->failure) : rc;
}

static int compare_holds(const void *left, const void *right)
{
    const struct recovered_hold *a = left;
    const struct recovered_hold *b = right;

    return (a->position > b->position) - (a->position < b->position);
}

/* A delayed exchange gives each message its time once. */
static struct recovered_hold *sorted_holds(const struct recovered_queue *lane)
{
    struct recovered_hold *holds = mem_alloc(lane->hold_count * sizeof *holds);

    memcpy(holds, lane->holds, lane->hold_count * sizeof *holds);
    qsort(holds, lane->hold_count, sizeof *holds, compare_holds);
    return holds;
}

static uint64_t find_due(const struct message_reader *reader, uint64_t position)
{
    const struct recovered_hold *hold =
        reader->holds ? bsearch(&(struct recovered_hold){.position = position}, reader->holds,
                                reader->lane->hold_count, sizeof *hold, compare_holds)
                      : NULL;

    return hold ? hold->until_ms : 0;
}

/* A batch ends with the message that fills it, so browse_read_bodies leaves nothing out. */
static int add_entry(void *context, uint64_t position, const struct record_page_entry *entry)
{
    struct message_reader *reader = context;

    if (!lane_model_is_current(reader->lane, position))
        return 0;
    if (entry->body & SPILLED)
        return complain(reader->contents, entry->body, "a message", reader->failure);
    reader->ids[reader->count] = entry->body;
    reader->due_ms[reader->count] = find_due(reader, position);
    reader->annotations[reader->count] = return_counts_annotations(reader->lane->returns, position);
    reader->batch[reader->count++] = (struct browsed_message){
        .place.position = position, .body = entry->body, .body_bytes = entry->body_bytes};
    reader->bytes += entry->body_bytes;
    return reader->count < BROWSE_BATCH && reader->bytes < BROWSE_BYTES ? 0 : read_batch(reader);
}

int read_messages(struct contents *contents, const struct stored_queue *queue,
                  reading_message_fn *each, void *context, struct backup_failure *failure)
{
    const struct recovered_queue *first = recovery_find(&contents->recovery, queue->incarnation);
    struct message_reader reader = {
        .contents = contents, .each = each, .context = context, .failure = failure};
    int rc = 0;

    for (uint64_t i = 0; first && i <= first->last_lane && rc == 0; i++) {
        reader.lane = recovery_find(&contents->recovery, queue->incarnation | i << LANE_SHIFT);
        if (!reader.lane)
            continue;
        reader.holds = queue_name_is_hidden(queue->name) && reader.lane->hold_count > 0
                           ? sorted_holds(reader.lane)
                           : NULL;
        rc = read_entries(contents, reader.lane, add_entry, &reader, failure);
        mem_free(reader.holds);
    }
    return rc == 0 ? read_batch(&reader) : rc;
}

/* ---- streams ---- */

static int read_file(struct contents *contents, struct archive_read *read, reading_chunk_fn *each,
                     void *context, struct backup_failure *failure)
{
    char name[DISK_NAME_MAX];
    int rc = 0;

    archive_file_name(&read->file, name);
    for (read->position = read->file.start; read->position < read->file.end && rc == 0;
         read->position += read->chunks.len) {
        read->has_skipped = false;
        rc = archive_read_from(log_disk(contents->log), read);
        if (rc != 0 || read->has_skipped)
            (void)backup_fail(failure, rc, "a chunk cannot be read (file %s, offset %llu): %s",
                              name,
                              (unsigned long long)archive_file_offset(&read->file, read->position),
                              rc == ERR_CORRUPT || rc == 0 ? "it is damaged" : err_text(rc));
        if (rc != 0)
            return rc;
        contents->skipped += read->has_skipped;
        for (size_t at = 0; each && at < read->chunks.len && rc == 0;) {
            struct str rest = str_of(read->chunks.data + at, read->chunks.len - at);

            rc = each(context, (const uint8_t *)rest.data);
            at += chunk_claimed_bytes(rest);
        }
        if (rc == 0)
            rc = check_stop(contents, failure);
    }
    return rc;
}

int read_chunks(struct contents *contents, const struct stored_queue *queue, reading_chunk_fn *each,
                void *context, struct backup_failure *failure)
{
    struct archive_read read = {.seek = SEEK_POSITION,
                                .wanted_bytes = CHUNK_READ_BYTES,
                                .skips_damage = contents->skips_damage};
    const struct tape *tape = queue->tape;
    int rc = 0;

    for (uint32_t i = 0; i < tape->segments.count && rc == 0; i++) {
        read.file = tape_file(tape, tape_segment(tape, i));
        rc = read_file(contents, &read, each, context, failure);
    }
    mem_free(read.buffer);
    for (uint32_t i = 0; each && i < tape->fresh.count && rc == 0; i++)
        rc = each(context, tape_fresh(tape, i)->data);
    return rc;
}

/* ---- what is whole ---- */

static int count_message(void *count, const struct message_copy *message, uint64_t due_ms)
{
    (void)message;
    (void)due_ms;
    ++*(uint64_t *)count;
    return 0;
}

struct chunk_count {
    const struct contents *contents;
    const struct tape *tape;
    uint64_t whole;
    uint64_t never_there; /* offsets in gaps that are older than the backup */
    uint64_t next_offset;
    uint64_t skipped; /* contents->skipped at that offset */
};

/* A gap is old if no damage lies in it. Behind the files, lost records leave gaps, too. */
static void count_gap(struct chunk_count *count, uint64_t end)
{
    if (count->skipped == count->contents->skipped &&
        (!count->contents->lacks_records || end <= count->tape->stored.offset))
        count->never_there += end - MIN(end, count->next_offset);
    count->skipped = count->contents->skipped;
}

static int count_chunk(void *context, const uint8_t *chunk)
{
    struct chunk_header header = chunk_header_read(chunk);
    struct chunk_count *count = context;

    if (header.type != CHUNK_ENTRIES)
        return 0;
    count_gap(count, header.offset);
    count->whole += header.records;
    count->next_offset = header.offset + header.records;
    return 0;
}

/* Takes old gaps from `*all`. */
static int count_chunks(struct contents *contents, const struct stored_queue *queue,
                        uint64_t *whole, uint64_t *all, struct backup_failure *failure)
{
    struct chunk_count count = {
        .contents = contents, .tape = queue->tape, .next_offset = tape_first_offset(queue->tape)};
    int rc = read_chunks(contents, queue, count_chunk, &count, failure);

    count_gap(&count, queue->tape->end.offset);
    *whole = count.whole;
    *all -= MIN(*all, count.never_there);
    return rc;
}

int read_queue(struct contents *contents, const struct stored_queue *queue,
               struct backup_failure *failure)
{
    uint64_t unsure =
        queue->backed_up > 0 ? 0 : mend_count_lost(&contents->recovery, queue->incarnation);
    uint64_t all = MAX(contents_messages(contents, queue) + unsure, queue->backed_up);
    bool did_skip = contents->skips_damage;
    uint64_t whole = 0;
    int rc;

    contents->skips_damage = true;
    contents->skipped = 0;
    (void)backup_fail(failure, 0, "their records are damaged");
    rc = queue->tape ? count_chunks(contents, queue, &whole, &all, failure)
                     : read_messages(contents, queue, count_message, &whole, failure);
    contents->skips_damage = did_skip;
    if (rc == 0 && (contents->skipped > 0 || (contents->lacks_records && whole < all)))
        rc = backup_fail_within(
            failure, ERR_CORRUPT, "%s%llu of %llu messages are lost", unsure > 0 ? "up to " : "",
            (unsigned long long)(all - MIN(whole, all)), (unsigned long long)all);
    return rc == 0 ? 0
                   : backup_fail_within(failure, rc, "%s '%.*s' in vhost '%.*s'",
                                        stored_queue_kind(queue), STR_ARG(stored_queue_name(queue)),
                                        STR_ARG(queue->vhost));
}
