/* SPDX-License-Identifier: Apache-2.0 */
/* A message keeps its position, so the rest of a lane's state fits as it is. All messages are in pages, so neither the standby nor
 * its promotion reads or holds the backlog. An unchanged chunk costs no reading at all. */
#include "backup/standby/lanes.h"

#include "base/array.h"
#include "base/err.h"
#include "core/record_copy.h"
#include "core/recovery/state.h"

/* Beyond so many, a shared body is copied for each of its queues. */
#define SHARED_BODIES_MAX 500000U

struct copied_body {
    uint64_t id;
    uint32_t span;
};

/* The messages of a lane with 128 neighbouring positions. */
struct source_chunk {
    uint64_t first;
    uint64_t page; /* If this is not 0, the entries are still in that record. */
    struct entry_bits live;
    struct record_page_entry entries[ENTRIES_PER_CHUNK];
};

/* ---- reading ---- */

static void fetch(struct log *log, struct log_fetch *request, struct log_fetched *records,
                  uint32_t count)
{
    *request = (struct log_fetch){
        .stream = log_stream(log, 0), .records = records, .count = count, .checks_records = true};
    log_fetch_wait(log, request);
}

static int read_page(struct log *log, uint64_t id, uint64_t incarnation, uint64_t first,
                     struct record_page_entry *entries)
{
    struct log_fetched record = {.id = id};
    struct log_fetch request;
    int rc;

    fetch(log, &request, &record, 1);
    rc = record.rc;
    if (rc == 0)
        rc = record_page_read(record.payload, record.header.bytes, incarnation, first, entries,
                              ENTRIES_PER_CHUNK);
    log_fetch_release(&request);
    return rc;
}

/* If the store has delivered all its objects whole, the node's own disk had damaged these messages, and no later backup has them. */
static int leave_out(struct lane_copier *copier, int rc, uint32_t messages)
{
    if (copier->download->rc != 0 || (rc != ERR_CORRUPT && rc != ERR_NOT_FOUND))
        return backup_fail(copier->failure, rc, "cannot copy a message: %s", err_text(rc));
    copier->damaged += messages;
    return 0;
}

/* ---- bodies ---- */

static uint8_t *append(struct lane_copier *copier, enum record_kind kind, uint32_t bytes,
                       uint64_t *id)
{
    return log_append(copier->target->stage.stream, (uint8_t)kind, record_versions[kind], bytes,
                      id);
}

/* Replaces the id of a large body's piece by that of its copy. */
static int copy_piece(struct lane_copier *copier, uint64_t *id)
{
    struct log_fetched record = {.id = *id};
    struct log_fetch request;
    struct str bytes;
    int rc;

    fetch(copier->source, &request, &record, 1);
    rc = record.rc;
    if (rc == 0)
        rc = record_chunk_read(record.payload, record.header.bytes, &bytes);
    if (rc == 0)
        memcpy(append(copier, RECORD_CHUNK, record.header.bytes, id), record.payload,
               record.header.bytes);
    log_fetch_release(&request);
    return rc == 0 ? target_keep_pace(copier->target, copier->failure) : rc;
}

static int copy_body(struct lane_copier *copier, const struct log_fetched *record,
                     struct copied_body *out)
{
    struct record_body body;
    uint64_t *pieces;
    int rc = record->rc;

    if (rc == 0)
        rc = record_message_read(record->header.kind, record->payload, record->header.bytes,
                                 record->is_checked, &body);
    if (rc != 0)
        return rc;
    pieces = body.chunk_count > 0 ? mem_alloc(body.chunk_count * sizeof *pieces) : NULL;
    for (uint32_t i = 0; i < body.chunk_count && rc == 0; i++) {
        pieces[i] = load_u64(body.chunk_ids + i * sizeof *pieces);
        rc = copy_piece(copier, &pieces[i]);
    }
    if (rc == 0) {
        uint32_t bytes = (uint32_t)(body.image - body.start) + body.image_len;

        record_body_copy(append(copier, RECORD_BODY, bytes, &out->id), &body, pieces);
        out->span = pieces ? record_span_of(out->id, pieces[0]) : 0;
    }
    mem_free(pieces);
    return rc;
}

/* Only a body that several queues share has a record of its own. */
static void remember_if_shared(struct lane_copier *copier, const struct log_fetched *record,
                               const struct copied_body *copy)
{
    if (record->header.kind == RECORD_BODY && copier->shared.count < SHARED_BODIES_MAX &&
        !id_map_find(&copier->shared, record->id))
        id_map_add(&copier->shared, record->id,
                   memcpy(arena_take(&copier->arena, sizeof *copy), copy, sizeof *copy));
}

static struct record_page_entry with_body(struct record_page_entry entry,
                                          const struct copied_body *copy)
{
    entry.body = copy->id;
    entry.span = copy->span;
    return entry;
}

/* Fills those of `entries` that are `wanted`. */
static int copy_bodies(struct lane_copier *copier, const struct source_chunk *chunk,
                       const struct entry_bits *wanted, struct record_page_entry *entries)
{
    struct log_fetched records[ENTRIES_PER_CHUNK];
    uint32_t places[ENTRIES_PER_CHUNK];
    struct log_fetch request;
    uint32_t count = 0;
    int rc = 0;

    for (uint32_t i = bits_next(wanted, 0); i < ENTRIES_PER_CHUNK; i = bits_next(wanted, i + 1)) {
        uint64_t id = chunk->entries[i].body;
        const struct copied_body *copy = id_map_find(&copier->shared, id);

        if (copy) {
            entries[i] = with_body(chunk->entries[i], copy);
        } else if (id != 0 && !(id & SPILLED)) {
            places[count] = i;
            records[count++] = (struct log_fetched){.id = id};
        }
    }
    if (count == 0)
        return 0;
    fetch(copier->source, &request, records, count);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        struct copied_body copy = {0};

        rc = copy_body(copier, &records[i], &copy);
        if (rc == 0) {
            entries[places[i]] = with_body(chunk->entries[places[i]], &copy);
            remember_if_shared(copier, &records[i], &copy);
        } else {
            rc = leave_out(copier, rc, 1);
        }
    }
    log_fetch_release(&request);
    return rc;
}

/* ---- pages ---- */

static struct entry_page describe_page(const struct record_page_entry *entries)
{
    struct entry_page page = {.kept_in.first = UINT64_MAX};

    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
        const struct record_page_entry *entry = &entries[i];

        if (entry->body == 0)
            continue;
        bits_set(&page.live, i);
        page.body_bytes += entry->body_bytes;
        page.head_bytes += MAX(entry->image_len, entry->body_bytes) - entry->body_bytes;
        page.kept_in.first = MIN(page.kept_in.first, record_first_part(entry->body, entry->span));
        page.kept_in.last = MAX(page.kept_in.last, record_id_part(entry->body));
        if (entry->expires_ms != 0 && (page.expires_ms == 0 || entry->expires_ms < page.expires_ms))
            page.expires_ms = entry->expires_ms;
    }
    return page;
}

/* Gives only the live entries. A page that cannot be read becomes empty, so its messages are copied again. */
static void read_own_page(struct lane_copier *copier, uint64_t incarnation, uint64_t first,
                          struct entry_page *page, struct record_page_entry *entries)
{
    if (bits_count(&page->live) > 0 &&
        read_page(copier->target->log, page->id, incarnation, first, entries) != 0)
        *page = (struct entry_page){0};
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        if (!bits_has(&page->live, i))
            entries[i] = (struct record_page_entry){0};
}

/* page_take() subtracts average sizes. With too high a sum, max-length-bytes would drop messages at the promotion. */
static void recount_page(struct lane_copier *copier, uint64_t incarnation, uint64_t first,
                         struct entry_page *page)
{
    struct record_page_entry entries[ENTRIES_PER_CHUNK] = {0};
    struct entry_page exact;

    read_own_page(copier, incarnation, first, page, entries);
    exact = describe_page(entries);
    page->body_bytes = exact.body_bytes;
    page->head_bytes = exact.head_bytes;
}

/* Writes `page` anew, with the messages that it lacks. After an error it is still valid. */
static int extend_page(struct lane_copier *copier, uint64_t incarnation, struct source_chunk *chunk,
                       struct entry_page *page)
{
    struct record_page_entry entries[ENTRIES_PER_CHUNK] = {0};
    struct entry_bits wanted;
    int rc = target_keep_pace(copier->target, copier->failure);

    if (rc != 0)
        return rc;
    read_own_page(copier, incarnation, chunk->first, page, entries);
    wanted = bits_without(&chunk->live, &page->live);
    if (chunk->page != 0)
        rc = read_page(copier->source, chunk->page, incarnation, chunk->first, chunk->entries);
    if (rc != 0)
        return leave_out(copier, rc, bits_count(&wanted));
    rc = copy_bodies(copier, chunk, &wanted, entries);
    *page = describe_page(entries);
    page->id =
        stage_page(&copier->target->stage, incarnation, chunk->first, entries, ENTRIES_PER_CHUNK);
    return rc;
}

static void keep_only(struct lane_copier *copier, uint64_t incarnation, uint64_t first,
                      const struct entry_bits *kept, struct entry_page *page)
{
    struct entry_bits gone = bits_without(&page->live, kept);

    page_take(page, &gone);
    if (bits_count(&gone) > 0)
        recount_page(copier, incarnation, first, page);
}

static int follow_chunk(struct lane_copier *copier, uint64_t incarnation,
                        struct source_chunk *chunk, struct entry_page *page)
{
    keep_only(copier, incarnation, chunk->first, &chunk->live, page);
    return bits_count(&page->live) == bits_count(&chunk->live)
               ? 0
               : extend_page(copier, incarnation, chunk, page);
}

/* ---- lanes ---- */

struct model_walk {
    const struct recovered_queue *model;
    size_t entry;
    size_t page;
};

static bool next_chunk(struct model_walk *walk, struct source_chunk *out)
{
    const struct recovered_queue *model = walk->model;
    uint64_t of_entry =
        walk->entry < model->count ? model->entries[walk->entry].position : UINT64_MAX;
    uint64_t of_page = walk->page < model->page_count ? model->pages[walk->page].first : UINT64_MAX;

    if (MIN(of_entry, of_page) >= model->tail)
        return false;
    out->first = MIN(of_entry, of_page) / ENTRIES_PER_CHUNK * ENTRIES_PER_CHUNK;
    if (of_page < of_entry) {
        out->page = model->pages[walk->page].page.id;
        out->live = model->pages[walk->page++].page.live;
        return true;
    }
    out->page = 0;
    out->live = (struct entry_bits){0};
    for (;
         walk->entry < model->count && model->entries[walk->entry].position < chunk_end(out->first);
         walk->entry++) {
        const struct recovered_entry *entry = &model->entries[walk->entry];
        uint32_t i = (uint32_t)(entry->position - out->first);

        if (entry->is_gone || entry->position >= model->tail)
            continue;
        bits_set(&out->live, i);
        out->entries[i] = (struct record_page_entry){
            entry->body, entry->expires_ms, entry->image_len, entry->body_bytes, entry->span};
    }
    return true;
}

static void add_page(struct copied_lane *lane, size_t *capacity, const struct recovered_page *page)
{
    if (bits_count(&page->page.live) == 0)
        return;
    ARRAY_RESERVE(lane->pages, *capacity, lane->count + 1, 1);
    lane->pages[lane->count++] = *page;
}

/* ---- a new leader ---- */

#define NOWHERE UINT64_MAX

/* Finds the messages of one replica among the copies that were made of another. Both have them in the same order. */
struct translation {
    struct lane_copier *copier;
    const struct recovered_queue *model;
    const struct copied_lane *old;
    size_t next;         /* The old pages before this one are done with. */
    uint64_t read_first; /* `entries` are those of the old page at this position. */
    struct record_page_entry entries[ENTRIES_PER_CHUNK];
};

static uint64_t old_position(const struct translation *self, uint64_t position)
{
    const struct span *span = spans_at(&self->model->spans, position);
    uint64_t sequence = span ? span_sequence(span, position) : 0;

    if (!span || span->term == 0 || sequence >= span->end)
        return NOWHERE;
    for (uint32_t i = 0; i < self->old->spans.count; i++) {
        const struct span *old = &self->old->spans.items[i];

        if (old->term == span->term && old->first <= sequence && sequence < old->end)
            return span_position(old, sequence);
    }
    return NOWHERE;
}

/* The result is empty if no old page begins at `first`. */
static struct entry_page old_page(struct translation *self, uint64_t first)
{
    const struct copied_lane *old = self->old;

    while (self->next < old->count && old->pages[self->next].first < first)
        self->next++;
    if (self->next == old->count || old->pages[self->next].first != first)
        return (struct entry_page){0};
    return old->pages[self->next].page;
}

static struct record_page_entry old_entry(struct translation *self, uint64_t position)
{
    uint64_t first = position - position % ENTRIES_PER_CHUNK;

    if (first != self->read_first) {
        struct entry_page page = old_page(self, first);

        read_own_page(self->copier, self->model->incarnation, first, &page, self->entries);
        self->read_first = first;
    }
    return self->entries[position - first];
}

/* Replicas mostly have the same positions, and then the old page is neither read nor written. */
static struct entry_page translate_chunk(struct translation *self, const struct source_chunk *chunk)
{
    struct record_page_entry entries[ENTRIES_PER_CHUNK] = {0};
    uint64_t incarnation = self->model->incarnation;
    uint64_t positions[ENTRIES_PER_CHUNK];
    struct entry_bits unmoved = {0};
    struct entry_page page;
    bool has_moved = false;

    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
        positions[i] = bits_has(&chunk->live, i) ? old_position(self, chunk->first + i) : NOWHERE;
        if (positions[i] == chunk->first + i)
            bits_set(&unmoved, i);
        else
            has_moved |= positions[i] != NOWHERE;
    }
    if (!has_moved) {
        page = bits_count(&unmoved) > 0 ? old_page(self, chunk->first) : (struct entry_page){0};
        keep_only(self->copier, incarnation, chunk->first, &unmoved, &page);
        return page;
    }
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        if (positions[i] != NOWHERE)
            entries[i] = old_entry(self, positions[i]);
    page = describe_page(entries);
    if (bits_count(&page.live) > 0)
        page.id = stage_page(&self->copier->target->stage, incarnation, chunk->first, entries,
                             ENTRIES_PER_CHUNK);
    return page;
}

/* Keeps the copies that the new origin has too, at its positions. After an error `lane` is unchanged. */
static int change_origin(struct lane_copier *copier, const struct recovered_queue *model,
                         struct origin origin, struct copied_lane *lane)
{
    struct translation translation = {
        .copier = copier, .model = model, .old = lane, .read_first = NOWHERE};
    struct copied_lane changed = {.origin = origin.id};
    struct model_walk walk = {.model = model};
    struct source_chunk chunk;
    size_t capacity = 0;
    int rc = 0;

    while (rc == 0 && origin.is_replica && lane->spans.count > 0 && next_chunk(&walk, &chunk)) {
        add_page(&changed, &capacity,
                 &(struct recovered_page){chunk.first, translate_chunk(&translation, &chunk)});
        rc = target_keep_pace(copier->target, copier->failure);
    }
    /* The round may read these pages, and a read waits until its record is written. */
    if (changed.count > 0)
        log_submit(copier->target->stage.stream);
    copied_lane_fini(rc == 0 ? lane : &changed);
    if (rc == 0)
        *lane = changed;
    return rc;
}

/* ---- a round ---- */

/* No message is added to a page, so the lane goes on behind its last one. */
static void write_state(struct target *target, const struct recovered_queue *model,
                        const struct copied_lane *lane)
{
    struct recovered_queue state = *model;
    uint64_t end = MAX(model->tail, model->named);

    state.sequence = lane->origin;
    state.tail = end > 0 ? chunk_end(end - 1) : 0;
    state.pages = lane->pages;
    state.page_count = lane->count;
    state_write_paged_model(&target->state, &state);
}

static int follow_lane(struct lane_copier *copier, const struct recovered_queue *model,
                       struct copied_lane *lane)
{
    const struct copied_lane old = *lane;
    size_t next = 0;
    struct model_walk walk = {.model = model};
    struct source_chunk chunk;
    size_t capacity = 0;
    int rc = 0;

    lane->pages = NULL;
    lane->count = 0;
    while (rc == 0 && next_chunk(&walk, &chunk)) {
        struct recovered_page page = {.first = chunk.first};

        for (; next < old.count && old.pages[next].first <= chunk.first; next++)
            if (old.pages[next].first == chunk.first)
                page = old.pages[next];
        rc = follow_chunk(copier, model->incarnation, &chunk, &page.page);
        add_page(lane, &capacity, &page);
    }
    for (; rc != 0 && next < old.count; next++)
        add_page(lane, &capacity, &old.pages[next]);
    mem_free(old.pages);
    if (rc == 0)
        write_state(copier->target, model, lane);
    return rc;
}

int lane_copy(struct lane_copier *copier, const struct recovered_queue *model, struct origin origin,
              struct copied_lane *lane)
{
    int rc = lane->origin == origin.id ? 0 : change_origin(copier, model, origin, lane);

    if (rc != 0)
        return rc;
    lane->spans.count = 0;
    for (uint32_t i = 0; origin.is_replica && i < model->spans.count; i++)
        spans_push(&lane->spans, &model->spans.items[i]);
    return follow_lane(copier, model, lane);
}

void copied_lane_fini(struct copied_lane *lane)
{
    mem_free(lane->pages);
    mem_free(lane->spans.items);
}

void lane_copier_fini(struct lane_copier *copier)
{
    mem_free(copier->shared.slots);
    arena_fini(&copier->arena);
}
