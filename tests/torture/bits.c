/* SPDX-License-Identifier: Apache-2.0 */
/* At the end of a history one bit flips in a file of each kind in turn.
 *
 * A start with --recover must find exactly what the model has, since a single bit can be repaired. The node must then
 * confirm and deliver, and after its checkpoint need no --recover. The same holds when the whole checkpoint is lost. A bit in the
 * last batch needs no --recover at all. */
#include "torture.h"

#include "storage/log/log_internal.h"

#include <stdio.h>
#include <string.h>

#define PAGING_TRIES 8

/* A page lies in a segment of either kind. */
static const char *const prefixes[FLIP_KINDS] = {[FLIP_FORMAT] = FORMAT_FILE,
                                                 [FLIP_CHECKPOINT] = "checkpoint-",
                                                 [FLIP_SEGMENT] = "segment-",
                                                 [FLIP_COLD] = "cold-"};

struct choice {
    struct sim *sim;
    const char *prefix;
    uint64_t seen;
    struct log_error place;
};

/* The disk lists in the same order for one seed. */
static void consider(void *context, const char *name)
{
    struct choice *choice = context;

    if (strncmp(name, choice->prefix, strlen(choice->prefix)) == 0 && !strstr(name, ".new") &&
        hits(choice->sim, 1, ++choice->seen))
        snprintf(choice->place.file, sizeof choice->place.file, "%s", name);
}

/* Most of a file may be padding, so this is mostly a byte that is not 0. */
static uint64_t choose_offset(struct sim *sim, const char *name)
{
    struct disk_file *file;
    uint64_t offset = 0;
    uint64_t size = 0;
    uint8_t byte = 0;
    size_t got;

    CHECK(sim, disk_open(sim->disk, name, 0, &file) == 0 && disk_size(file, &size) == 0,
          "%s cannot be opened", name);
    for (int i = 0; i < 200 && byte == 0; i++) {
        offset = roll(sim, size);
        CHECK(sim, disk_read(file, &byte, 1, offset, &got) == 0, "%s cannot be read", name);
    }
    disk_close(file);
    return offset;
}

static struct log_error choose_in_file(struct sim *sim, enum flip_kind kind)
{
    struct choice choice = {.sim = sim, .prefix = prefixes[kind]};

    CHECK(sim, disk_list(sim->disk, consider, &choice) == 0, "the disk cannot be listed");
    if (choice.seen > 0)
        choice.place.offset = choose_offset(sim, choice.place.file);
    return choice.place;
}

/* Of a node that has stopped, and is not ended yet. */
static struct log_error choose_in_page(struct sim *sim)
{
    struct log_error place = {0};
    uint64_t seen = 0;

    for (int i = 0; i < SIM_QUEUES; i++)
        for (size_t k = 0; sim->queues[i].queue && k < sim->queues[i].count; k++) {
            const struct entry_page *page =
                page_at(sim->queues[i].queue, sim->queues[i].messages[k].position);

            if (page && !(page->id & SPILLED) && hits(sim, 1, ++seen))
                log_locate(sim->log, page->id, &place);
        }
    place.offset += roll(sim, 256);
    return place;
}

static void begin(struct sim *sim, bool recovers)
{
    sim->has_flipped_bit = recovers;
    CHECK(sim, life_begin(sim), "the node does not start");
    sim->has_flipped_bit = false;
}

void write_all(struct sim *sim)
{
    mail_deliver_all(sim);
    for (uint16_t i = 0; i < sim->shard_count; i++)
        shard_hand_over(sim, i, true);
    CHECK(sim, write_some(sim), "the log has failed after --recover");
    for (uint16_t i = 0; i < sim->shard_count; i++)
        CHECK(sim, log_durable(log_stream(sim->log, i)) >= log_stream(sim->log, i)->last,
              "shard %u gets no confirms after --recover", i);
}

/* A queue that is read to its end never stands still, and each delivery is checked. */
static void work(struct sim *sim)
{
    burst_random(sim);
    write_all(sim);
    drain_random(sim);
    write_all(sim);
}

/* Returns a place in a page; no file if there is none. */
static struct log_error stop(struct sim *sim)
{
    struct log_error page;

    CHECK(sim, life_stop(sim), "the node does not stop in good order");
    page = choose_in_page(sim);
    life_end(sim);
    disk_memory_restart(sim->disk);
    return page;
}

static void recover(struct sim *sim)
{
    begin(sim, true);
    CHECK(sim, !log_has_dropped(sim->log), "--recover has dropped something");
    torture_counts.repairs += log_report_name(sim->log) != NULL;
    work(sim);
    (void)stop(sim);
}

static void flip(struct sim *sim, const char *file, uint64_t offset)
{
    say(sim, "-- a bit flips in %s at %llu", file, (unsigned long long)offset);
    CHECK(sim,
          disk_memory_corrupt(sim->disk, file, offset, (unsigned char)(1U << roll(sim, 8))) == 0,
          "%s has no such place", file);
}

static void flip_and_recover(struct sim *sim, enum flip_kind kind, const struct log_error *place)
{
    if (place->file[0] == '\0')
        return;
    flip(sim, place->file, place->offset);
    torture_counts.flips[kind]++;
    recover(sim);
}

/* The power goes after a confirm, and before the seal. */
static void flip_in_last_batch(struct sim *sim)
{
    struct log_position before;
    struct log_position after;
    char name[DISK_NAME_MAX];

    begin(sim, false);
    before = sim->log->position;
    burst_random(sim);
    write_all(sim);
    after = sim->log->position;
    life_end(sim);
    disk_memory_crash(sim->disk, chance_next(&sim->chance));
    if (after.sequence == before.sequence + 1 && after.segment == before.segment) {
        segment_name(after.segment, name);
        flip(sim, name, before.offset + roll(sim, after.offset - before.offset));
        torture_counts.last_batch_flips++;
    }
    begin(sim, false);
}

/* The checkpoint is deleted or cut, perhaps after a power cut in the middle of the next one. */
static void lose_checkpoint(struct sim *sim)
{
    char name[DISK_NAME_MAX];
    uint64_t number;

    begin(sim, false);
    number = sim->log->checkpoint;
    work(sim);
    disk_memory_cut_after(sim->disk, 1 + roll(sim, 60));
    (void)life_stop(sim);
    life_end(sim);
    disk_memory_cut_after(sim->disk, 0);
    disk_memory_crash(sim->disk, chance_next(&sim->chance));
    checkpoint_name(number + 1, name);
    if (disk_memory_truncate(sim->disk, name, 0) != 0)
        checkpoint_name(number, name);
    say(sim, "-- %s is lost", name);
    CHECK(sim,
          (hits(sim, 1, 2) ? disk_unlink(sim->disk, name)
                           : disk_memory_truncate(sim->disk, name, 0)) == 0,
          "%s is missing", name);
    torture_counts.lost_checkpoints++;
    recover(sim);
}

void bits_flip_each_kind(struct sim *sim)
{
    /* The first one meets the disk as the last life has left it, perhaps with a log to replay. */
    uint64_t first = roll(sim, FLIP_PAGE);
    struct log_error place;

    sim->is_only_bits = true;
    for (uint64_t i = 0; i < FLIP_PAGE; i++) {
        enum flip_kind kind = (enum flip_kind)((first + i) % FLIP_PAGE);

        place = choose_in_file(sim, kind);
        flip_and_recover(sim, kind, &place);
    }
    /* A start with --recover has taken all pages apart. */
    flip_in_last_batch(sim);
    for (int i = 0; i < PAGING_TRIES; i++) {
        burst_random(sim);
        write_all(sim);
        page_out_random(sim);
    }
    place = stop(sim);
    flip_and_recover(sim, FLIP_PAGE, &place);
    lose_checkpoint(sim);
}
