/* SPDX-License-Identifier: Apache-2.0 */
/* Damage that cannot be repaired costs only the messages that it has hit, and never passes in silence.
 *
 * Each kind of damage meets a copy of one disk. What --recover finds there is compared with what it finds on the whole disk,
 * which the model has vouched for. Messages in pages and in several records are not followed. */
#include "torture.h"

#include "base/array.h"
#include "base/err.h"
#include "core/recovery/doubt.h"
#include "storage/log/last_write.h"
#include "storage/log/log_internal.h"

#include <stdio.h>
#include <string.h>

#define TRIES 4U
#define STRETCH_SECTORS 12U

/* Bytes of one file. */
struct extent {
    char file[DISK_NAME_MAX];
    uint64_t offset;
    uint64_t bytes;
};

struct seen_record {
    struct extent place;
    uint64_t id;
    uint8_t kind;
    struct record_command command; /* of a COMMIT only the transaction */
    uint64_t position;
};

/* A start up to the models of the queues. */
struct look {
    struct sim *sim;
    struct life_span span;
    struct disk *disk;
    struct log *log;
    struct recovery recovery;
    struct seen_record *records;
    size_t count;
    size_t capacity;
};

static struct extent place_of_record(struct log *log, uint64_t id, uint64_t bytes)
{
    struct extent place = {.bytes = RECORD_HEADER_BYTES + bytes};
    struct log_error at;

    log_locate(log, id, &at);
    memcpy(place.file, at.file, sizeof place.file);
    place.offset = at.offset;
    return place;
}

static int see_record(void *context, uint64_t id, const struct record_header *header,
                      const uint8_t *payload)
{
    struct look *look = context;
    struct cursor in = cursor_of(payload, header->bytes);
    struct seen_record seen = {.id = id, .kind = header->kind};

    if (header->kind == RECORD_COMMIT)
        seen.command.transaction = cursor_u64(&in);
    if (header->kind == RECORD_ENQUEUE || header->kind == RECORD_ENQUEUE_REF) {
        seen.command = record_command_read(&in);
        seen.position = cursor_u64(&in);
    }
    if (id != 0) {
        seen.place = place_of_record(look->log, id, header->bytes);
        ARRAY_RESERVE(look->records, look->capacity, look->count + 1, 256);
        look->records[look->count++] = seen;
    }
    return recovery_record(&look->recovery, id, header, payload);
}

static struct look look_new(struct sim *sim)
{
    return (struct look){.sim = sim, .disk = disk_memory_clone(sim->disk)};
}

static int look_replay(struct look *look, bool recovers)
{
    const struct log_settings settings = {.segment_bytes = look->sim->segment_bytes,
                                          .checkpoint_bytes = UINT64_MAX,
                                          .streams = 1,
                                          .recovers = recovers};
    struct log_error error;
    int rc = log_open(disk_lend(look->disk, &look->span), &settings, &look->log, &error);

    recovery_init(&look->recovery);
    look->recovery.recovers = look->recovery.adopts = recovers;
    if (rc != 0)
        return rc;
    recovery_salvage_from(&look->recovery, look->log);
    rc = log_replay(look->log, see_record, look, &error);
    recovery_finish(&look->recovery);
    while (rc == 0 && recovery_check(&look->recovery, &(uint64_t){0}) != 0)
        ;
    return rc;
}

static void look_fini(struct look *look)
{
    recovery_free(&look->recovery);
    log_free(look->log);
    disk_free(look->disk);
    mem_free(look->records);
}

/* ---- what is there ---- */

struct naming {
    uint64_t incarnation;
    char first; /* letter of the queue's vhost; 0: there is no such queue */
};

static void note_vhost(void *context, const struct catalog_command *command)
{
    struct naming *naming = context;

    if (command->kind == CATALOG_QUEUE_DECLARE &&
        command->queue_declare.incarnation == naming->incarnation)
        naming->first = command->vhost.data[0];
}

static char vhost_of(const struct look *look, uint64_t lane)
{
    struct naming naming = {lane & LANE_REST, 0};

    catalog_emit(look->recovery.catalog, note_vhost, &naming);
    return naming.first;
}

/* The size of its record; 0: the message cannot be read. */
static uint32_t read_message(const struct look *look, const struct recovered_entry *entry)
{
    struct record_header header;
    struct record_body body;
    struct log_error error;
    const uint8_t *payload;

    if (log_read_unchecked(look->log, entry->body, &header, &payload, &error) != 0 ||
        record_message_read(header.kind, payload, header.bytes, false, &body) != 0)
        return 0;
    return header.bytes;
}

static bool has_message(const struct look *look, uint64_t incarnation, uint64_t position)
{
    const struct recovered_queue *lane = recovery_find(&look->recovery, incarnation);

    for (size_t i = 0; lane && i < lane->count; i++)
        if (lane->entries[i].position == position)
            return !lane->entries[i].is_gone && read_message(look, &lane->entries[i]) > 0;
    return false;
}

/* ---- what may be missing ---- */

static bool overlap(const struct extent *a, const struct extent *b)
{
    return strcmp(a->file, b->file) == 0 && a->offset < b->offset + b->bytes &&
           b->offset < a->offset + a->bytes;
}

static bool is_commit_hit(const struct look *whole, uint64_t transaction,
                          const struct extent *damage)
{
    for (size_t i = 0; transaction != 0 && i < whole->count; i++)
        if (whole->records[i].kind == RECORD_COMMIT &&
            whole->records[i].command.transaction == transaction)
            return overlap(&whole->records[i].place, damage);
    return false;
}

/* A part that loses its header loses its number, by which checkpoints and other parts refer to its messages. */
static bool is_header_hit(const struct look *whole, uint64_t id, const struct extent *damage)
{
    struct extent header = place_of_record(whole->log, record_id(record_id_part(id), 0), 0);

    header.offset -= PART_HEADER_BYTES;
    header.bytes = PART_HEADER_BYTES;
    return damage->bytes > 1 && overlap(&header, damage);
}

static bool is_hit(const struct look *whole, const struct recovered_queue *lane,
                   const struct recovered_entry *entry, const struct extent *damage)
{
    struct extent body = place_of_record(whole->log, entry->body, read_message(whole, entry));
    bool is_referred_to = entry->position < lane->covered;

    for (size_t i = 0; i < whole->count; i++) {
        struct seen_record record = whole->records[i];

        if (record.command.incarnation != lane->incarnation || record.position != entry->position)
            continue;
        /* A reference has no checksum, so the one in front of the damage is in doubt. */
        if (record.kind == RECORD_ENQUEUE_REF && damage->bytes > 1)
            record.place.bytes += RECORD_HEADER_BYTES + RECORD_BODY_FIXED + RECORD_REF_BYTES;
        is_referred_to |= record.kind == RECORD_ENQUEUE_REF;
        if (overlap(&record.place, damage) ||
            is_commit_hit(whole, record.command.transaction, damage))
            return true;
    }
    return overlap(&body, damage) || (is_referred_to && is_header_hit(whole, entry->body, damage));
}

static void compare_lane(const struct look *whole, const struct look *damaged,
                         const struct recovered_queue *lane, const struct extent *damage)
{
    bool is_declared = vhost_of(damaged, lane->incarnation) != 0;

    for (size_t i = 0; i < lane->count; i++) {
        const struct recovered_entry *entry = &lane->entries[i];

        if (entry->is_gone || entry->span != 0)
            continue;
        if (is_declared && has_message(damaged, lane->incarnation, entry->position)) {
            torture_counts.damage_kept++;
            continue;
        }
        torture_counts.damage_lost++;
        CHECK(whole->sim, is_hit(whole, lane, entry, damage),
              "%llu bytes of %s at %llu cost message %llu of lane %llx, which they have not hit",
              U(damage->bytes), damage->file, U(damage->offset), U(entry->position),
              U(lane->incarnation));
    }
}

/* Ends `damaged`. `keeps_names`: no queue may have to be adopted. */
static void compare(const struct look *whole, struct look *damaged, const struct extent *damage,
                    bool keeps_names)
{
    say(whole->sim, "-- %llu bytes of %s at %llu are damaged", U(damage->bytes), damage->file,
        U(damage->offset));
    torture_counts.damages++;
    CHECK(whole->sim, look_replay(damaged, true) == 0, "--recover does not start");
    for (size_t i = 0; i < whole->recovery.queue_capacity; i++) {
        const struct recovered_queue *lane = whole->recovery.queues[i];

        if (!lane || vhost_of(whole, lane->incarnation) == 0)
            continue;
        CHECK(whole->sim, !keeps_names || vhost_of(damaged, lane->incarnation) == '/',
              "queue %llx has lost its name with %s", U(lane->incarnation), damage->file);
        compare_lane(whole, damaged, lane, damage);
    }
    look_fini(damaged);
}

/* ---- the kinds of damage ---- */

/* A byte of a record or of the headers in front of it, or a stretch of sectors from that byte on. The last batch is left alone. */
static void damage_record(const struct look *whole, uint64_t last_batch, bool is_stretch)
{
    struct sim *sim = whole->sim;
    const struct seen_record *record = &whole->records[roll(sim, whole->count)];
    struct extent damage = record->place;
    uint64_t before =
        record_id_offset(record->id) == 0 ? PART_HEADER_BYTES + BATCH_HEADER_BYTES : 0;
    uint8_t wrong[STRETCH_SECTORS * DISK_SECTOR] = {0};
    bool is_last_file = strcmp(damage.file, whole->records[whole->count - 1].place.file) == 0;
    struct disk_file *file;
    struct look damaged;

    damage.offset += roll(sim, before + damage.bytes) - before;
    damage.bytes = 1;
    if (is_stretch) {
        damage.offset -= damage.offset % DISK_SECTOR;
        damage.bytes = DISK_SECTOR * (hits(sim, 1, 2) ? 1 : 1 + roll(sim, STRETCH_SECTORS));
    }
    if (is_last_file && damage.offset + damage.bytes > last_batch)
        return;
    damaged = look_new(sim);
    for (size_t i = hits(sim, 1, 2) ? 0 : damage.bytes; i < damage.bytes; i++)
        wrong[i] = (uint8_t)roll(sim, 256);
    CHECK(sim,
          disk_open(damaged.disk, damage.file, 0, &file) == 0 &&
              disk_write(file, wrong, damage.bytes, damage.offset) == 0,
          "%s cannot be written", damage.file);
    disk_close(file);
    compare(whole, &damaged, &damage, !is_stretch);
}

static void lose_segment(const struct look *whole, bool keeps_names)
{
    struct extent damage = {.bytes = UINT32_MAX};
    struct look damaged;
    uint64_t seen = 0;

    for (const struct segment *at = whole->log->segments; at; at = at->next)
        if (at->header.number < whole->log->position.segment && hits(whole->sim, 1, ++seen))
            segment_name(at->header.number, damage.file);
    if (seen == 0)
        return;
    damaged = look_new(whole->sim);
    CHECK(whole->sim, disk_unlink(damaged.disk, damage.file) == 0, "%s is missing", damage.file);
    compare(whole, &damaged, &damage, keeps_names);
}

/* The start is refused and --recover keeps the neighbours, or the start copies the batch that it drops. */
static void flip_two_bits(const struct look *whole)
{
    struct sim *sim = whole->sim;
    struct extent damage = whole->records[whole->count - 1].place;
    struct look damaged = look_new(sim);
    struct look again = {.sim = sim};
    struct disk_file *copy = NULL;
    struct log_error error;

    damage.offset += roll(sim, damage.bytes);
    damage.bytes = 1;
    CHECK(sim, disk_memory_corrupt(damaged.disk, damage.file, damage.offset, 0x11) == 0,
          "%s has no such place", damage.file);
    again.disk = disk_memory_clone(damaged.disk);
    if (look_replay(&damaged, false) == ERR_CORRUPT) {
        torture_counts.last_writes_refused++;
        compare(whole, &again, &damage, true);
    } else {
        torture_counts.last_writes_kept++;
        CHECK(sim,
              log_start(damaged.log, &error) == 0 &&
                  disk_open(damaged.disk, DROPPED_WRITE_FILE, 0, &copy) == 0,
              "two bits in %s at %llu drop the last batch in silence", damage.file,
              U(damage.offset));
        disk_close(copy);
        log_stop(damaged.log);
        disk_free(again.disk);
    }
    look_fini(&damaged);
}

/* ---- the life before it ---- */

static void work(struct sim *sim, bool takes_checkpoints)
{
    for (uint64_t rounds = 2 + roll(sim, 10); rounds > 0; rounds--) {
        for (uint64_t steps = roll(sim, 20); steps > 0; steps--)
            operation_random(sim);
        burst_random(sim);
        write_all(sim);
    }
    write_all(sim);
    while (takes_checkpoints &&
           (sim->wants_checkpoint || sim->checkpoint.step != CHECKPOINT_NONE)) {
        checkpoint_go_on(sim);
        transactions_go_on(sim);
        write_all(sim);
    }
}

void damage_each_way(struct sim *sim)
{
    bool takes_checkpoints = hits(sim, 1, 2);
    struct look whole;

    sim->is_only_bits = true;
    sim->has_failed_call = false;
    sim->checkpoint_bytes = UINT64_MAX;
    sim->wants_checkpoint = false;
    CHECK(sim, life_begin(sim), "the node does not start");
    (void)!disk_unlink(sim->disk, DROPPED_WRITE_FILE);
    work(sim, takes_checkpoints);
    life_end(sim);
    disk_memory_restart(sim->disk);
    whole = look_new(sim);
    CHECK(sim, look_replay(&whole, false) == 0, "the whole disk is refused");
    for (uint32_t i = 0; whole.count > 0 && i < 2 * TRIES; i++)
        damage_record(&whole, whole.log->replayed, i % 2 == 1);
    lose_segment(&whole, takes_checkpoints);
    if (whole.count > 0)
        flip_two_bits(&whole);
    look_fini(&whole);
}
