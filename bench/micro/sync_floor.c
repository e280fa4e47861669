/* SPDX-License-Identifier: Apache-2.0 */
/* The least that a message waits for the disk, when 5,000 of 1 KiB come each second and each of its replicas syncs a log on
 * this disk. There is no network and no broker. The row quorum-latency of bench/cluster has the same for brokers.
 *
 * usage: bench-sync-floor DIRECTORY */
#include "base/attr.h"
#include "base/bug.h"
#include "base/clock.h"
#include "base/mem.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define MESSAGES 15000U
#define INTERVAL_NS 200000U
#define MESSAGE_BYTES 1200U /* with its record */
#define BLOCK_BYTES 4096U
#define FILE_BYTES ((size_t)MESSAGES * BLOCK_BYTES)
#define WINDOW_BYTES ((size_t)256 * MESSAGE_BYTES)
#define REPLICAS_MAX 3U
#define NAP_NS 2000000U

struct way {
    const char *title;
    unsigned replicas;
    bool is_one_call;  /* RWF_DSYNC instead of fdatasync */
    unsigned gathered; /* a write waits until so many messages have come */
};

struct replica {
    const struct way *way;
    uint8_t *bytes;
    uint64_t start_ns;
    pthread_t thread;
    pthread_barrier_t *round_end;
    int file;
    uint64_t waited_ns[MESSAGES];
};

static void write_safely(const struct replica *replica, size_t size, size_t offset)
{
    const struct iovec run = {replica->bytes, size};
    bool is_one_call = replica->way->is_one_call;

    BUG_ON(pwritev2(replica->file, &run, 1, (off_t)offset, is_one_call ? RWF_DSYNC : 0) !=
               (ssize_t)size,
           "cannot write");
    BUG_ON(!is_one_call && fdatasync(replica->file) != 0, "cannot sync");
}

/* Each write takes all messages that have come since the last one began. */
static void *keep_log(void *context)
{
    struct replica *replica = context;
    size_t offset = 0;

    for (uint64_t next = 0; next < MESSAGES;) {
        uint64_t due_ns = replica->start_ns + (next + replica->way->gathered - 1) * INTERVAL_NS;
        const struct timespec due = {(time_t)(due_ns / 1000000000U), (long)(due_ns % 1000000000U)};
        uint64_t end;
        size_t size;

        (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
        end = MIN((clock_mono_ns() - replica->start_ns) / INTERVAL_NS + 1, (uint64_t)MESSAGES);
        size = ((end - next) * MESSAGE_BYTES + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
        write_safely(replica, size, offset);
        offset += size;
        for (uint64_t done_ns = clock_mono_ns(); next < end; next++)
            replica->waited_ns[next] = done_ns - replica->start_ns - next * INTERVAL_NS;
    }
    return NULL;
}

/* This thread does nothing but sleep. If it wakes late, the machine itself has stood still. */
static uint64_t longest_oversleep_ns(uint64_t until_ns)
{
    const struct timespec nap = {.tv_nsec = NAP_NS};
    uint64_t longest_ns = NAP_NS;

    for (uint64_t before_ns = clock_mono_ns(); before_ns < until_ns;) {
        uint64_t after_ns;

        (void)nanosleep(&nap, NULL);
        after_ns = clock_mono_ns();
        longest_ns = MAX(longest_ns, after_ns - before_ns);
        before_ns = after_ns;
    }
    return longest_ns - NAP_NS;
}

static int compare(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one;
    uint64_t b = *(const uint64_t *)other;

    return (a > b) - (a < b);
}

static void measure(const struct way *way, struct replica *replicas)
{
    uint64_t start_ns = clock_mono_ns() + 10000000U;
    uint64_t *slowest = replicas[0].waited_ns;
    uint64_t overslept_ns;
    const size_t median = MESSAGES / 2;
    const size_t p99 = MESSAGES - MESSAGES / 100;

    for (unsigned i = 0; i < way->replicas; i++) {
        replicas[i].way = way;
        replicas[i].start_ns = start_ns;
        BUG_ON(pthread_create(&replicas[i].thread, NULL, keep_log, &replicas[i]) != 0, "no thread");
    }
    overslept_ns = longest_oversleep_ns(start_ns + (uint64_t)MESSAGES * INTERVAL_NS);
    for (unsigned i = 0; i < way->replicas; i++) {
        (void)pthread_join(replicas[i].thread, NULL);
        for (size_t k = 0; k < MESSAGES; k++)
            slowest[k] = MAX(slowest[k], replicas[i].waited_ns[k]);
    }
    qsort(slowest, MESSAGES, sizeof *slowest, compare);
    printf("| %s | %.2f | %.2f | %.1f |\n", way->title, (double)slowest[median] / 1e6,
           (double)slowest[p99] / 1e6, (double)overslept_ns / 1e6);
}

/* ---- a publisher with a full window, as in the row quorum ---- */

static void *write_windows(void *context)
{
    struct replica *replica = context;

    for (size_t offset = 0; offset < FILE_BYTES; offset += WINDOW_BYTES) {
        write_safely(replica, WINDOW_BYTES, offset);
        (void)pthread_barrier_wait(replica->round_end);
    }
    return NULL;
}

static double messages_per_s(const struct way *way, struct replica *replicas)
{
    uint64_t start_ns = clock_mono_ns();
    const size_t messages = FILE_BYTES / MESSAGE_BYTES;
    pthread_barrier_t round_end;

    (void)pthread_barrier_init(&round_end, NULL, REPLICAS_MAX);
    for (unsigned i = 0; i < REPLICAS_MAX; i++) {
        replicas[i].way = way;
        replicas[i].round_end = &round_end;
        BUG_ON(pthread_create(&replicas[i].thread, NULL, write_windows, &replicas[i]) != 0,
               "no thread");
    }
    for (unsigned i = 0; i < REPLICAS_MAX; i++)
        (void)pthread_join(replicas[i].thread, NULL);
    (void)pthread_barrier_destroy(&round_end);
    return (double)messages * 1e9 / (double)(clock_mono_ns() - start_ns);
}

int main(int count, char **words)
{
    static const struct way ways[] = {
        {"one log: write, then fdatasync", 1, false, 1},
        {"one log: write with RWF_DSYNC", 1, true, 1},
        {"three logs: write, then fdatasync", REPLICAS_MAX, false, 1},
        {"three logs, each with at most one sync in 1 ms", REPLICAS_MAX, false, 5},
    };
    struct replica *replicas = mem_alloc_zero(REPLICAS_MAX * sizeof *replicas);
    uint8_t *bytes = memset(mem_alloc_aligned(BLOCK_BYTES, FILE_BYTES), 1, FILE_BYTES);

    /* The files are written once before, so that a sync has no change of their size or extents to store. */
    for (unsigned i = 0; i < REPLICAS_MAX; i++) {
        replicas[i].way = &ways[0];
        replicas[i].bytes = bytes;
        replicas[i].file = count == 2 ? open(words[1], O_TMPFILE | O_RDWR | O_DIRECT, 0600) : -1;
        if (replicas[i].file < 0) {
            (void)fputs("usage: bench-sync-floor DIRECTORY, which is on a disk\n", stderr);
            exit(2);
        }
        write_safely(&replicas[i], FILE_BYTES, 0);
    }
    printf("| a bare program | median, ms | p99, ms | a sleeping thread's longest delay, ms |\n"
           "|---|---|---|---|\n");
    for (size_t i = 0; i < ARRAY_LEN(ways); i++)
        measure(&ways[i], replicas);
    printf("\nThree logs that each write and sync 256 messages at a time: %.0f messages/s\n",
           messages_per_s(&ways[0], replicas));
    mem_free(bytes);
    mem_free(replicas);
    return 0;
}
