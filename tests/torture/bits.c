/* SPDX-License-Identifier: Apache-2.0 */
/* At the end of a history one bit flips in a file of each kind in turn.
 *
 * A start with --recover must find exactly what the model has, since a single bit can be repaired. The node must then
 * confirm and deliver, and after its checkpoint need no --recover. */
#include "torture.h"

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

static void write_all(struct sim *sim)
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

static void flip_and_recover(struct sim *sim, enum flip_kind kind, const struct log_error *place)
{
    if (place->file[0] == '\0')
        return;
    say(sim, "-- a bit flips in %s at %llu", place->file, (unsigned long long)place->offset);
    CHECK(sim,
          disk_memory_corrupt(sim->disk, place->file, place->offset,
                              (unsigned char)(1U << roll(sim, 8))) == 0,
          "%s has no such place", place->file);
    torture_counts.flips[kind]++;
    begin(sim, true);
    CHECK(sim, !log_has_dropped(sim->log), "--recover has dropped something for one bit");
    torture_counts.repairs += log_report_name(sim->log) != NULL;
    work(sim);
    (void)stop(sim);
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
    begin(sim, false);
    for (int i = 0; i < PAGING_TRIES; i++) {
        burst_random(sim);
        write_all(sim);
        page_out_random(sim);
    }
    place = stop(sim);
    flip_and_recover(sim, FLIP_PAGE, &place);
}
