/* SPDX-License-Identifier: Apache-2.0 */
/* What this simulation shares with that of tests/replication. */
#ifndef TOKKI_TESTS_TORTURE_SHARED_H
#define TOKKI_TESTS_TORTURE_SHARED_H

#include "core/queue/lane/lane.h"
#include "storage/disk/disk.h"

/* Lanes of a queue with priorities. */
#define SIM_LANES 4

#define U(number) ((unsigned long long)(number))

/* Calls that the system refuses for want of descriptors or memory, and that succeed later. */
struct shortage {
    int error;
    uint64_t spared;   /* So many calls succeed first. */
    uint64_t refusals; /* So many fail then. */
    bool has_struck;
};

/* When the process is killed. */
struct life_span {
    uint64_t calls_left; /* that change the disk; 0: no end is planned */
    bool is_over;
    struct shortage shortage;
};

/* ---- each program has its own ---- */

/* One history. */
struct sim;

void history_run(uint64_t seed, bool is_verbose);
/* Print what all histories have seen. */
void history_tell_totals(void);
/* Ends the program: this history is not as it must be. */
__attribute__((noreturn, format(printf, 2, 3))) void torture_fail(const struct sim *sim,
                                                                  const char *format, ...);
#define CHECK(sim, condition, ...)                                                                 \
    do {                                                                                           \
        if (!(condition))                                                                          \
            torture_fail(sim, __VA_ARGS__);                                                        \
    } while (0)

/* ---- both use these ---- */

/* body.c: messages whose bytes follow from their number; those with these bits are small, or of a size that fills
 * segments */
#define NUMBER_SMALL (1U << 31)
#define NUMBER_MIDDLE (1U << 30)
#define NUMBER_BITS (NUMBER_SMALL | NUMBER_MIDDLE)
struct message body_make(struct queue_host *host, uint32_t number, bool is_persistent);
void body_check(const struct sim *sim, const struct message *message, uint32_t number);
/* The number in its first octets. */
uint32_t body_number(const struct sim *sim, const struct message *message);
uint32_t body_bytes(uint32_t number);
/* Its priority, which may be above that of all lanes. */
uint8_t body_priority(uint32_t number);
/* The value of its header "k". */
#define SIM_HEADER_VALUES 9
uint8_t body_key(uint32_t number);
/* Its message_id, which some messages share with an earlier one: 2 repeats 1. */
uint32_t body_id(uint32_t number);
/* The value of its header x-last-value-remove. */
bool body_removes(uint32_t number);
/* Octets of its records in a log, about. */
uint64_t body_log_bytes(uint32_t number);
/* Octets of it in records of at least `record`. */
uint64_t body_large_bytes(uint32_t number, uint64_t record);

/* originals.c: the message whose id makes a publish a duplicate. */
struct original {
    uint64_t position; /* with its lane */
    bool is_found;
    bool is_stored;
};

struct original original_find(const struct queue *queue, const struct message *message);

/* lent.c: `disk`, which outlives this one, and `span`. */
struct disk *disk_lend(struct disk *disk, struct life_span *span);

/* seeds.c: run the histories that the command line asks for. Returns the exit code. */
int seeds_run(int count, char **words);

/* still_shards.c: shards without threads, whose clocks stand at `now_ms`. */
struct shard_set *still_shards_new(uint16_t count, uint64_t now_ms);
/* Both fail when something has leaked. */
void still_host_fini(const struct sim *sim, struct queue_host *host);
void still_shards_free(const struct sim *sim, struct shard_set *set);

/* lane_sums.c: what the lane counts must be what it has. Returns the number of its messages. */
uint64_t lane_check_sums(const struct sim *sim, const struct lane *lane);

#endif
