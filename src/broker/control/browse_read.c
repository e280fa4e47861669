/* SPDX-License-Identifier: Apache-2.0 */
/* The disk's part: pages and bodies are read by the thread that browses, as core/queue/paging/load.h does for consumers. The queue and
 * its memory have nothing to do with it. */
#include "broker/control/browse.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/record.h"

/* Parts of a chained body that are read at once. */
#define PARTS_AT_ONCE 4U

/* Wait for `count` records, whose ids are in `records`. They end with log_fetch_release. */
static void fetch(const struct browsing *browsing, struct log_fetch *request,
                  struct log_fetched *records, uint32_t count)
{
    struct log *log = records[0].id & SPILLED ? browsing->spill : browsing->log;

    for (uint32_t i = 0; i < count; i++)
        records[i].id &= ~SPILLED;
    *request = (struct log_fetch){
        .stream = log_stream(log, 0), .records = records, .count = count, .checks_records = true};
    log_fetch_wait(log, request);
}

static void report_unreadable(const struct browsing *browsing, uint64_t id, int rc)
{
    struct log_error at;

    log_locate(id & SPILLED ? browsing->spill : browsing->log, id & ~SPILLED, &at);
    log_warn_rarely("a job or a listing cannot read messages from disk. Check the disk",
                    "file=%s%s offset=%llu error='%s'", id & SPILLED ? "transient/" : "", at.file,
                    (unsigned long long)at.offset, err_text(rc));
}

/* ---- pages ---- */

static void add_entries(struct browsing *browsing, const struct browsed_page *page, uint64_t from,
                        const struct record_page_entry *entries)
{
    for (uint32_t i = bits_next(&page->live, (uint32_t)(from - page->first)); i < ENTRIES_PER_CHUNK;
         i = bits_next(&page->live, i + 1))
        browsing->batch[browsing->count++] = (struct browsed_message){
            .place = {page->lane, page->first + i},
            .is_unacked = bits_has(&page->unacked, i),
            .is_redelivered = bits_has(&page->redelivered, i),
            .is_stored = !(entries[i].body & SPILLED),
            .due_ms = page->due_ms[i],
            .body = entries[i].body,
            .body_bytes = entries[i].body_bytes,
            .logged = browsing->skips_logged && !(entries[i].body & SPILLED)
                          ? (struct logged_message){entries[i], page->id}
                          : (struct logged_message){{0}, 0}};
}

/* What cannot be read stays in the batch, without a body. */
void browse_read_page(struct browsing *browsing, const struct browsed_page *page, uint64_t from)
{
    struct record_page_entry entries[ENTRIES_PER_CHUNK] = {0};
    struct log_fetched record = {.id = page->id};
    struct log_fetch request;
    uint64_t incarnation = (browsing->queue.incarnation & LANE_REST) | (uint64_t)page->lane
                                                                           << LANE_SHIFT;
    int rc;

    fetch(browsing, &request, &record, 1);
    rc = record.rc;
    if (rc == 0)
        rc = record_page_read(record.payload, record.header.bytes, incarnation, page->first,
                              entries, ENTRIES_PER_CHUNK);
    log_fetch_release(&request);
    if (rc == ERR_NOT_FOUND) /* All of it was settled meanwhile. */
        return;
    if (rc != 0)
        report_unreadable(browsing, page->id, rc);
    add_entries(browsing, page, from, entries);
}

/* ---- bodies ---- */

/* Parts [i, ...) of the chain. Returns how many were read; 0: they cannot be. */
static uint32_t read_parts(const struct browsing *browsing, uint64_t home,
                           const struct record_body *body, uint32_t i, struct message_copy *copy)
{
    uint32_t count = MIN(body->chunk_count - i, PARTS_AT_ONCE);
    struct log_fetched records[PARTS_AT_ONCE];
    struct log_fetch request;
    uint32_t done = 0;

    for (uint32_t k = 0; k < count; k++)
        records[k].id = load_u64(body->chunk_ids + 8 * (size_t)(i + k)) | home;
    fetch(browsing, &request, records, count);
    for (; done < count && records[done].rc == 0; done++) {
        struct str bytes;
        if (records[done].header.kind != RECORD_CHUNK ||
            record_chunk_read(records[done].payload, records[done].header.bytes, &bytes) != 0)
            break;
        message_copy_add(copy, bytes);
    }
    log_fetch_release(&request);
    return done == count ? count : 0;
}

static int copy_record(const struct browsing *browsing, const struct log_fetched *record,
                       struct browsed_message *message)
{
    uint64_t home = message->body & SPILLED;
    struct record_body body;
    int rc = record->rc;

    if (rc == 0)
        rc = record_message_read(record->header.kind, record->payload, record->header.bytes,
                                 record->is_checked, &body);
    if (rc != 0)
        return rc;
    message->copy =
        message_copy_new(str_of(body.image, body.image_len), body.names_len, browsing->body_max);
    for (uint32_t i = 0; i < body.chunk_count && message->copy->room > 0;) {
        uint32_t count = read_parts(browsing, home, &body, i, message->copy);
        if (count == 0) {
            mem_free(message->copy);
            message->copy = NULL;
            return ERR_CORRUPT;
        }
        i += count;
    }
    return 0;
}

static bool is_missing(const struct browsed_message *message)
{
    return message->body != 0 && browsed_is_unreadable(message);
}

/* Read neighbours in the batch that are in the same log. Returns the index behind them. */
static uint32_t read_run(struct browsing *browsing, uint32_t first, uint64_t *bytes)
{
    struct log_fetched records[BROWSE_BATCH];
    struct browsed_message *batch = browsing->batch;
    uint64_t home = batch[first].body & SPILLED;
    struct log_fetch request;
    uint32_t count = 0;

    do {
        *bytes += MIN((uint64_t)batch[first + count].body_bytes, browsing->body_max);
        records[count].id = batch[first + count].body;
        count++;
    } while (first + count < browsing->count && is_missing(&batch[first + count]) &&
             (batch[first + count].body & SPILLED) == home && *bytes < BROWSE_BYTES);
    fetch(browsing, &request, records, count);
    for (uint32_t i = 0; i < count; i++) {
        int rc = copy_record(browsing, &records[i], &batch[first + i]);

        if (rc == ERR_NOT_FOUND)
            batch[first + i].place.lane = PLACE_FIRST_LANE; /* it was settled meanwhile */
        else if (rc != 0)
            report_unreadable(browsing, batch[first + i].body, rc);
    }
    log_fetch_release(&request);
    return first + count;
}

static void drop_settled(struct browsing *browsing)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < browsing->count; i++)
        if (browsing->batch[i].place.lane != PLACE_FIRST_LANE)
            browsing->batch[kept++] = browsing->batch[i];
    browsing->count = kept;
}

void browse_read_bodies(struct browsing *browsing)
{
    uint64_t bytes = 0;
    uint32_t i = 0;

    while (i < browsing->count && bytes < BROWSE_BYTES)
        i = is_missing(&browsing->batch[i]) ? read_run(browsing, i, &bytes) : i + 1;
    if (i < browsing->count) {
        browsing->next = browsing->batch[i].place;
        browsing->is_over = false;
        for (uint32_t k = i; k < browsing->count; k++)
            mem_free(browsing->batch[k].copy);
        browsing->count = i;
    }
    drop_settled(browsing);
}
