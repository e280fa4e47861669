/* SPDX-License-Identifier: Apache-2.0 */
/* Writing states. recovery.c reads them. */
#include "core/recovery/state.h"

#include "base/bug.h"
#include "core/catalog/command_codec.h"
#include "core/queue/features/remains.h"
#include "core/queue/index/expiry.h"
#include "core/queue/lane/delivery_count.h"
#include "core/queue/lane/ready.h"
#include "core/queue/lane/records.h"
#include "storage/format/format.h"
#include "core/queue/replica/copy_history.h"
#include "core/recovery/key_records.h"
#include "core/recovery/past_records.h"

/* Of one record: 40 and 80 KiB. */
#define ENTRIES_PER_RECORD 1024U
#define PAGES_PER_RECORD 1024U
/* A chunk in memory takes about as long as so many pages. */
#define LOOK_CHUNK 16U
/* What a record has beside the bytes of its message, about. */
#define BODY_OVERHEAD 128U

/* ---- queues ---- */

/* What goes into one record: positions of entries, and of the first of each page. */
struct state_part {
    uint64_t next; /* where the next record begins */
    uint32_t entries;
    uint32_t pages;
    uint64_t looked; /* at pages, and entries in memory */
    uint64_t entry_at[ENTRIES_PER_RECORD];
    uint64_t page_at[PAGES_PER_RECORD];
};

/* A chunk in memory is written entry by entry, so its page, if it ever was one, is not needed any more and may
 * be gone when it leaves memory the next time. */
static void forget_page(const struct lane *lane, struct entry_chunk *chunk)
{
    if (!(chunk->page & SPILLED)) /* the spill's sweep sees to the others */
        lane_disown_page(lane, chunk);
}

/* A record ends with a chunk, which may be a page when the next one is written. */
static bool is_full(const struct state_part *part, uint64_t max_items)
{
    return part->entries + ENTRIES_PER_CHUNK > ENTRIES_PER_RECORD ||
           part->pages == PAGES_PER_RECORD || part->looked >= max_items;
}

static void choose_entries(const struct lane *lane, uint64_t from, struct state_part *part)
{
    const struct entries *entries = &lane->entries;
    uint64_t end = (from / ENTRIES_PER_CHUNK + 1) * ENTRIES_PER_CHUNK;

    forget_page(lane, entries_chunk(entries, from));
    for (uint64_t p = from; p < end && p < entries->tail; p = entries_next_live(entries, p + 1))
        if (body_is_in_log(entries_body(entries, p)))
            part->entry_at[part->entries++] = p;
}

static void choose(const struct lane *lane, uint64_t from, uint64_t max_items,
                   struct state_part *part)
{
    const struct entries *entries = &lane->entries;
    uint64_t p = entries_next_live(entries, from);

    part->entries = 0;
    part->pages = 0;
    part->looked = 0;
    while (p < entries->tail && !is_full(part, max_items)) {
        uint64_t base = p - p % ENTRIES_PER_CHUNK;
        const struct entry_page *page = entries_page(entries, p);
        part->looked += page ? 1 : LOOK_CHUNK;
        if (!page)
            choose_entries(lane, p, part);
        else if (!(page->id &
                   SPILLED)) /* even if only transient ones are left: the page is needed */
            part->page_at[part->pages++] = base;
        p = entries_next_live(entries, base + ENTRIES_PER_CHUNK);
    }
    part->next = p;
}

/* The fields at the beginning of a QUEUE_STATE. */
struct state_head {
    uint64_t incarnation;
    uint64_t sequence;
    uint64_t tail; /* 0 in all records of a lane but the last */
    uint64_t delivered;
    uint64_t epoch;
    uint32_t entries;
    uint32_t pages;
};

static struct writer put_head(struct log_gather *gather, struct state_head head)
{
    uint32_t bytes =
        RECORD_STATE_FIXED + head.entries * RECORD_STATE_ENTRY + head.pages * RECORD_STATE_PAGE;
    struct writer w = writer_of(
        log_gather_record(gather, RECORD_QUEUE_STATE, record_versions[RECORD_QUEUE_STATE], bytes),
        bytes);

    writer_u64(&w, head.incarnation);
    writer_u64(&w, head.sequence);
    writer_u64(&w, head.tail);
    writer_u64(&w, head.delivered);
    writer_u64(&w, head.epoch);
    writer_u32(&w, head.entries);
    writer_u32(&w, head.pages);
    return w;
}

static struct writer begin_state(struct log_gather *gather, const struct lane *lane,
                                 const struct state_part *part)
{
    bool is_last = part->next == lane->entries.tail;

    return put_head(gather, (struct state_head){lane->incarnation, lane->sequence,
                                                is_last ? lane->entries.tail : 0, lane->marked,
                                                lane->epoch, part->entries, part->pages});
}

/* Delivered and not settled: whoever gets it after a restart gets it again. */
static bool is_redelivered(const struct lane *lane, uint64_t position,
                           const struct message *message)
{
    return (message->state == MESSAGE_UNACKED && !is_held(lane, position)) ||
           (message->flags & MESSAGE_REDELIVERED);
}

static void write_entry(struct log_gather *gather, const struct stage *stage,
                        const struct lane *lane, uint64_t position, struct writer *w)
{
    const struct message *message = entries_at(&lane->entries, position);
    uint64_t body = entries_body(&lane->entries, position);
    uint32_t span = record_span(message, body);

    writer_u64(w, position | (is_redelivered(lane, position, message) ? RECORD_REDELIVERED : 0));
    writer_u64(w, stage_wall_ms(stage, message->expires_ms));
    writer_u64(w, body);
    writer_u32(w, message->length);
    writer_u32(w, message->body_bytes);
    writer_u32(w, span);
    writer_u32(w, 0);
    log_gather_live(gather, record_first_part(body, span), record_id_part(body));
    log_gather_weight(gather, 1, BODY_OVERHEAD + MAX(message->length, message->body_bytes));
}

/* A start takes the dates from the page's record, which may be from before a forward step of the clock. The state must not
 * name a later date than that record. */
static uint64_t earliest_stored_date(const struct stage *stage, const struct entry_page *page)
{
    uint64_t date_ms = stage_wall_ms(stage, page->expires_ms);
    int64_t lag_ms = date_ms != 0 && page->expiry ? page->expiry->lag_ms : 0;

    return lag_ms > 0 ? (uint64_t)MAX((int64_t)date_ms - lag_ms, 1) : date_ms;
}

/* `page` is as a start is to find it, with its time by the wall clock. */
static void put_page(struct log_gather *gather, uint64_t first, const struct entry_page *page,
                     struct writer *w)
{
    uint64_t messages = bits_count(&page->live);

    writer_u64(w, first);
    writer_u64(w, page->id);
    writer_u64(w, page->live.word[0]);
    writer_u64(w, page->live.word[1]);
    writer_u64(w, page->redelivered.word[0]);
    writer_u64(w, page->redelivered.word[1]);
    writer_u64(w, page->body_bytes);
    writer_u64(w, page->expires_ms);
    writer_u64(w, page->kept_in.first);
    writer_u64(w, page->kept_in.last);
    log_gather_read(gather, record_id_part(page->id));
    if (messages > 0)
        log_gather_live(gather, page->kept_in.first, page->kept_in.last);
    log_gather_weight(gather, messages,
                      record_page_size(ENTRIES_PER_CHUNK) + page->body_bytes +
                          messages * BODY_OVERHEAD);
}

static void write_page(struct log_gather *gather, const struct stage *stage,
                       const struct lane *lane, uint64_t first, struct writer *w)
{
    const struct entry_page *page = entries_page(&lane->entries, first);
    struct entry_bits held = lane_held_in(lane, first / ENTRIES_PER_CHUNK);
    struct entry_bits given = bits_without(&page->unacked, &held);
    struct entry_page stored = *page;

    stored.live = bits_and(&page->live, &page->kept);
    stored.redelivered = bits_or(&page->redelivered, &given);
    stored.body_bytes = page_body_bytes(page, &stored.live);
    stored.expires_ms = earliest_stored_date(stage, page);
    put_page(gather, first, &stored, w);
}

/* Returns the number of records. */
static uint64_t write_annotations(struct log_gather *gather, uint64_t incarnation,
                                  const struct returned_chunk *chunk)
{
    uint64_t written = 0;

    for (uint32_t i = 0; chunk->annotations && i < ENTRIES_PER_CHUNK; i++) {
        uint32_t bytes = RECORD_ANNOTATIONS_FIXED + (uint32_t)chunk->annotations[i].len;
        struct writer w;
        if (chunk->annotations[i].len == 0)
            continue;
        w = writer_of(log_gather_record(gather, RECORD_ANNOTATIONS,
                                        record_versions[RECORD_ANNOTATIONS], bytes),
                      bytes);
        writer_u64(&w, incarnation);
        writer_u64(&w, chunk->number * ENTRIES_PER_CHUNK + i);
        writer_str(&w, chunk->annotations[i]);
        written++;
    }
    return written;
}

static void write_counts(struct log_gather *gather, uint64_t incarnation, uint64_t first,
                         const uint32_t counts[ENTRIES_PER_CHUNK])
{
    uint32_t bytes = 16 + ENTRIES_PER_CHUNK * sizeof(uint32_t);
    struct writer w = writer_of(
        log_gather_record(gather, RECORD_RETURN_STATE, record_versions[RECORD_RETURN_STATE], bytes),
        bytes);

    writer_u64(&w, incarnation);
    writer_u64(&w, first);
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        writer_u32(&w, counts[i]);
}

/* The counts of deliveries that are under way follow those of write_returns, and replace them. Returns the number of records. */
static uint64_t write_deliveries(struct log_gather *gather, const struct lane *lane, uint64_t from,
                                 const struct state_part *part)
{
    uint32_t counts[ENTRIES_PER_CHUNK];
    uint64_t written = 0;

    if (!lane_has_counted_deliveries(lane))
        return 0;
    for (uint64_t p = entries_next_live(&lane->entries, from); p < part->next;
         p = entries_next_live(&lane->entries, chunk_end(p))) {
        uint64_t first = p - p % ENTRIES_PER_CHUNK;
        if (!lane_counts_to_store(lane, first, counts))
            continue;
        write_counts(gather, lane->incarnation, first, counts);
        written++;
    }
    return written;
}

/* How often the messages came back that are in chunks of [from, part->next). Returns the number of records. */
static uint64_t write_returns(struct log_gather *gather, const struct lane *lane, uint64_t from,
                              const struct state_part *part)
{
    const struct return_counts *counts = lane->entries.returns;
    uint64_t end = part->next == lane->entries.tail ? UINT64_MAX : part->next / ENTRIES_PER_CHUNK;
    uint64_t written = 0;

    for (const struct returned_chunk *chunk = return_counts_next(counts, from / ENTRIES_PER_CHUNK);
         chunk && chunk->number < end; chunk = return_counts_next(counts, chunk->number + 1)) {
        write_counts(gather, lane->incarnation, chunk->number * ENTRIES_PER_CHUNK, chunk->returns);
        written += 1 + write_annotations(gather, lane->incarnation, chunk);
    }
    return written;
}

void state_write_keys(struct log_gather *gather, uint64_t incarnation,
                      const struct keyed_chunk *chunk, const struct entry_bits *left_out)
{
    uint32_t bytes = 16 + ENTRIES_PER_CHUNK * RECORD_KEY_BYTES;
    struct writer w = writer_of(
        log_gather_record(gather, RECORD_KEY_STATE, record_versions[RECORD_KEY_STATE], bytes),
        bytes);

    writer_u64(&w, incarnation);
    writer_u64(&w, chunk->number * ENTRIES_PER_CHUNK);
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
        bool is_there = !bits_has(left_out, i);
        writer_u64(&w, is_there ? chunk->keys[i].word[0] : 0);
        writer_u64(&w, is_there ? chunk->keys[i].word[1] : 0);
        writer_u64(&w, is_there ? chunk->keys[i].expires_ms : 0);
    }
}

/* The keys of the messages there. */
static uint64_t write_keys(struct log_gather *gather, const struct lane *lane, uint64_t from,
                           const struct state_part *part)
{
    const struct message_keys *keys = lane->entries.keys;
    uint64_t end = part->next == lane->entries.tail ? UINT64_MAX : part->next / ENTRIES_PER_CHUNK;
    const struct entry_bits none = {0};
    uint64_t written = 0;

    for (const struct keyed_chunk *chunk = message_keys_next(keys, from / ENTRIES_PER_CHUNK);
         chunk && chunk->number < end; chunk = message_keys_next(keys, chunk->number + 1)) {
        state_write_keys(gather, lane->incarnation, chunk, &none);
        written += LOOK_CHUNK;
    }
    return written;
}

static struct entry_bits redelivered_in(const struct lane *lane, uint64_t first)
{
    const struct entry_page *page = entries_page(&lane->entries, first);
    const struct entry_chunk *chunk = entries_chunk(&lane->entries, first);
    struct entry_bits redelivered = {{0, 0}};

    if (page)
        return page->redelivered;
    for (uint32_t i = chunk->first; i < ENTRIES_PER_CHUNK && first + i < lane->entries.tail; i++)
        if (chunk_message(chunk, i)->flags & MESSAGE_REDELIVERED)
            bits_set(&redelivered, i);
    return redelivered;
}

/* How many bytes the number needs. */
static uint32_t width_of(uint64_t number)
{
    return number == 0 ? 0 : (uint32_t)(71 - __builtin_clzll(number)) / 8;
}

/* What a HOLD_STATE says. */
struct chunk_holds {
    uint64_t first;
    struct entry_bits held;
    struct entry_bits delivered;
    uint64_t until[ENTRIES_PER_CHUNK]; /* one for each bit of `held`, by the clock of the stage */
};

static void put_holds(struct log_gather *gather, const struct stage *stage, uint64_t incarnation,
                      const struct chunk_holds *holds)
{
    uint32_t count = bits_count(&holds->held);
    uint64_t earliest = UINT64_MAX;
    uint64_t latest = 0;
    uint32_t width;
    uint32_t bytes;
    struct writer w;

    for (uint32_t i = 0; i < count; i++) {
        earliest = MIN(earliest, holds->until[i]);
        latest = MAX(latest, holds->until[i]);
    }
    width = width_of(latest - earliest);
    bytes = RECORD_HOLDS_FIXED + count * width;
    w = writer_of(
        log_gather_record(gather, RECORD_HOLD_STATE, record_versions[RECORD_HOLD_STATE], bytes),
        bytes);
    writer_u64(&w, incarnation);
    writer_u64(&w, holds->first);
    writer_u64(&w, holds->held.word[0]);
    writer_u64(&w, holds->held.word[1]);
    writer_u64(&w, holds->delivered.word[0]);
    writer_u64(&w, holds->delivered.word[1]);
    writer_u64(&w, stage_wall_ms(stage, earliest));
    writer_u32(&w, width);
    writer_u32(&w, 0);
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t byte = width; byte > 0; byte--)
            writer_u8(&w, (uint8_t)((holds->until[i] - earliest) >> (8 * (byte - 1))));
    BUG_ON(w.failed || w.pos != w.end, "state of holds of %zu bytes", writer_len(&w));
}

static void write_chunk_holds(struct log_gather *gather, const struct stage *stage,
                              const struct lane *lane, const struct holds *holds)
{
    uint64_t first = holds->number * ENTRIES_PER_CHUNK;
    struct chunk_holds stored = {
        .first = first, .held = holds->held, .delivered = redelivered_in(lane, first)};
    uint32_t count = bits_count(&holds->held);

    for (uint32_t i = 0; i < count; i++)
        stored.until[i] = held_time_ms(holds->until[i]);
    put_holds(gather, stage, lane->incarnation, &stored);
}

/* Until when messages are held in chunks of [from, part->next). Returns the number of records. */
static uint64_t write_holds(struct log_gather *gather, const struct stage *stage,
                            const struct lane *lane, uint64_t from, const struct state_part *part)
{
    const struct entries *entries = &lane->entries;
    uint64_t written = 0;

    if (lane->held == 0)
        return 0;
    for (uint64_t p = entries_next_live(entries, from); p < part->next;
         p = entries_next_live(entries, (p / ENTRIES_PER_CHUNK + 1) * ENTRIES_PER_CHUNK)) {
        const struct holds *holds = entries_holds(entries, p);
        if (!holds)
            continue;
        write_chunk_holds(gather, stage, lane, holds);
        written++;
    }
    return written;
}

static void write_spans(struct log_gather *gather, const struct lane *lane)
{
    for (uint32_t i = 0; i < lane->spans.count; i++) {
        const struct span *span = &lane->spans.items[i];
        struct writer w = writer_of(log_gather_record(gather, RECORD_SPAN_STATE,
                                                      record_versions[RECORD_SPAN_STATE],
                                                      RECORD_SPAN_STATE_BYTES),
                                    RECORD_SPAN_STATE_BYTES);
        writer_u64(&w, lane->incarnation);
        writer_u64(&w, lane->queue->copy_id);
        writer_u64(&w, span->term);
        writer_u64(&w, span->first);
        writer_u64(&w, span->end);
        writer_u64(&w, span->position);
    }
}

static void write_receipts(struct log_gather *gather, const struct lane *lane)
{
    const uint32_t bytes = 8 + RECEIPT_BYTES;
    struct receipt receipt = {0};

    while (receipts_next(&lane->receipts, receipt.end, &receipt)) {
        struct writer w = writer_of(log_gather_record(gather, RECORD_RECEIPT_STATE,
                                                      record_versions[RECORD_RECEIPT_STATE], bytes),
                                    bytes);
        writer_u64(&w, lane->incarnation);
        receipt_write(&w, &receipt);
    }
}

static struct writer begin_page_heads(struct log_gather *gather, uint64_t incarnation,
                                      uint32_t pages)
{
    uint32_t bytes = 12 + pages * 4;
    struct writer w = writer_of(
        log_gather_record(gather, RECORD_PAGE_HEADS, record_versions[RECORD_PAGE_HEADS], bytes),
        bytes);

    writer_u64(&w, incarnation);
    writer_u32(&w, pages);
    return w;
}

/* Only a limit of bytes needs these, so other queues do not raise the format of the directory. */
static void write_page_heads(struct log_gather *gather, const struct lane *lane,
                             const struct state_part *part)
{
    struct writer w;

    if (!lane->entries.gauge || part->pages == 0)
        return;
    w = begin_page_heads(gather, lane->incarnation, part->pages);
    for (uint32_t i = 0; i < part->pages; i++) {
        const struct entry_page *page = entries_page(&lane->entries, part->page_at[i]);
        struct entry_bits kept = bits_and(&page->live, &page->kept);
        writer_u32(&w, (uint32_t)((uint64_t)page->head_bytes * bits_count(&kept) /
                                  bits_count(&page->live)));
    }
}

/* From `walk` on. Returns how much it wrote; the walk is in the middle of the queue when there is more. */
static uint64_t write_lane(struct log_gather *gather, const struct stage *stage,
                           const struct lane *lane, struct queue_walk *walk, uint64_t max_items)
{
    struct state_part part = {0};
    uint64_t written = 0;

    if (walk->incarnation == lane->incarnation) {
        if (walk->keys.end != 0)
            return keys_write_states(gather, lane, walk, max_items);
        part.next = walk->position;
    } else {
        walk->keys = (struct lane_key_walk){0};
        write_spans(gather, lane);
        write_receipts(gather, lane);
    }
    do {
        uint64_t from = part.next;
        struct writer w;
        choose(lane, part.next, max_items - written, &part);
        w = begin_state(gather, lane, &part);
        for (uint32_t i = 0; i < part.entries; i++)
            write_entry(gather, stage, lane, part.entry_at[i], &w);
        for (uint32_t i = 0; i < part.pages; i++)
            write_page(gather, stage, lane, part.page_at[i], &w);
        BUG_ON(w.failed || w.pos != w.end, "queue state of %zu bytes", writer_len(&w));
        write_page_heads(gather, lane, &part);
        past_write_states(gather, lane, from, part.next);
        written += part.looked + write_returns(gather, lane, from, &part);
        written += write_deliveries(gather, lane, from, &part) +
                   write_keys(gather, lane, from, &part) +
                   write_holds(gather, stage, lane, from, &part);
    } while (part.next < lane->entries.tail && written < max_items);
    walk->incarnation = part.next < lane->entries.tail ? lane->incarnation : 0;
    walk->position = part.next;
    if (walk->incarnation == 0)
        written += keys_write_states(gather, lane, walk, max_items - MIN(written, max_items));
    return written;
}

/* The lanes from that on in which the walk stopped. Returns how much it wrote. */
static uint64_t write_queue(struct log_gather *gather, const struct stage *stage,
                            const struct queue *queue, struct queue_walk *walk, uint64_t max_items)
{
    struct lane *lane;
    uint64_t written = 0;

    for (uint32_t i = lane_of_walk(walk, queue); (lane = queue_lane(queue, i)); i++) {
        /* Replay adds no message below the end of a state. */
        lane_write_deferred(lane, UINT64_MAX);
        /* A replica may have a mark, although none of its messages was ever in the log. */
        if (lane->sequence > 0 || lane->marked > 0)
            written +=
                1 + write_lane(gather, stage, lane, walk, max_items - MIN(written, max_items));
        if (walk->incarnation != 0)
            break;
    }
    if (walk->incarnation == 0)
        copy_history_gather(gather, queue);
    if (remains_of(queue) && walk->incarnation == 0)
        past_write_remains(gather, queue);
    return written;
}

bool state_write_queues(struct log_gather *gather, const struct queue_host *host,
                        struct queue_walk *walk, uint32_t slots, uint64_t max_items)
{
    uint64_t written = 0;

    while (walk->slot < slots) {
        struct queue *queue = queue_table_get(host->table, walk->slot);
        if (written >= max_items)
            return false;
        if (queue && queue->settings.durable)
            written += write_queue(gather, host->stage, queue, walk, max_items - written);
        else
            walk->incarnation = 0;
        walk->slot += walk->incarnation == 0;
    }
    return true;
}

/* ---- models ---- */

static void write_model_pages(struct log_gather *gather, const struct recovered_queue *model)
{
    size_t done = 0;

    do {
        uint32_t count = (uint32_t)MIN(model->page_count - done, (size_t)PAGES_PER_RECORD);
        struct writer w = put_head(
            gather, (struct state_head){.incarnation = model->incarnation,
                                        .sequence = model->sequence,
                                        .tail = done + count == model->page_count ? model->tail : 0,
                                        .pages = count});

        for (size_t i = done; i < done + count; i++)
            put_page(gather, model->pages[i].first, &model->pages[i].page, &w);
        w = begin_page_heads(gather, model->incarnation, count);
        for (size_t i = done; i < done + count; i++)
            writer_u32(&w, model->pages[i].page.head_bytes);
        done += count;
    } while (done < model->page_count);
}

/* The order of holds matters, so a record takes only neighbours with rising positions. */
static void write_model_holds(struct log_gather *gather, const struct recovered_queue *model)
{
    const struct stage wall_clock = {0};

    for (size_t i = 0; i < model->hold_count;) {
        uint64_t next = model->holds[i].position;
        struct chunk_holds holds = {.first = next - next % ENTRIES_PER_CHUNK};

        for (; i < model->hold_count && model->holds[i].position >= next &&
               model->holds[i].position < chunk_end(holds.first);
             i++) {
            const struct recovered_hold *hold = &model->holds[i];

            holds.until[bits_count(&holds.held)] = hold->until_ms;
            bits_set(&holds.held, (uint32_t)(hold->position - holds.first));
            if (hold->was_delivered)
                bits_set(&holds.delivered, (uint32_t)(hold->position - holds.first));
            next = hold->position + 1;
        }
        put_holds(gather, &wall_clock, model->incarnation, &holds);
    }
}

void state_write_paged_model(struct log_gather *gather, const struct recovered_queue *model)
{
    const struct entry_bits none = {0};

    write_model_pages(gather, model);
    past_write_model(gather, model);
    keys_write_model(gather, model);
    for (const struct returned_chunk *chunk = return_counts_next(model->returns, 0); chunk;
         chunk = return_counts_next(model->returns, chunk->number + 1)) {
        write_counts(gather, model->incarnation, chunk->number * ENTRIES_PER_CHUNK, chunk->returns);
        (void)write_annotations(gather, model->incarnation, chunk);
    }
    for (const struct keyed_chunk *chunk = message_keys_next(model->keys, 0); chunk;
         chunk = message_keys_next(model->keys, chunk->number + 1))
        state_write_keys(gather, model->incarnation, chunk, &none);
    write_model_holds(gather, model);
}

/* ---- the catalog ---- */

static void write_command(void *context, const struct catalog_command *command)
{
    struct log_gather *gather = context;
    uint32_t bytes = (uint32_t)catalog_command_size(command);
    struct writer w = writer_of(
        log_gather_record(gather, RECORD_CATALOG, catalog_command_format(command), bytes), bytes);

    catalog_command_encode(command, &w);
    BUG_ON(w.failed, "catalog command of kind %u for a checkpoint", command->kind);
}

void state_write_catalog(struct log_gather *gather, const struct catalog *catalog,
                         uint64_t captured, uint64_t last_transaction)
{
    struct writer w = writer_of(
        log_gather_record(gather, RECORD_CATALOG_STATE, record_versions[RECORD_CATALOG_STATE], 24),
        24);

    writer_u64(&w, captured);
    writer_u64(&w, catalog_last_incarnation(catalog));
    writer_u64(&w, last_transaction);
    catalog_emit(catalog, write_command, gather);
}
