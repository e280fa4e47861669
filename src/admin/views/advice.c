/* SPDX-License-Identifier: Apache-2.0 */
/* The figures are those that guides to RabbitMQ have in their check lists for production. */
#include "admin/views/advice.h"

#include "broker/limits/alarm.h"

#include <sys/resource.h>

#define MIB (1ULL << 20)
#define MB 1000000ULL

/* Enough to develop with; 500000 are for many clients. */
#define FILES_LEAST 50000U
/* With less, ordinary bursts block publishers. */
#define MEMORY_LEAST (128 * MIB)
/* The rest is for the system, its page cache and what the broker does not count. */
#define MEMORY_MOST_PERCENT 90U
#define DISK_LEAST (2000 * MB)

static void advise_files(struct lines *out)
{
    struct rlimit files;

    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < FILES_LEAST)
        lines_add(out,
                  "the open file limit is %llu, and each connection needs one: raise it to %u or "
                  "more with LimitNOFILE= in the systemd unit or 'ulimit -n'",
                  (unsigned long long)files.rlim_cur, FILES_LEAST);
}

static void advise_memory(const struct node *node, struct lines *out)
{
    uint64_t limit = node_limits(node)->memory_bytes;
    uint64_t total = node_limits(node)->memory_total_bytes;

    if (node_alarms(node) & ALARM_MEMORY)
        lines_add(out,
                  "publishers are blocked because the node uses more than %llu MiB of memory: "
                  "look for clients that read slowly, or raise vm_memory_high_watermark",
                  (unsigned long long)(limit / MIB));
    else if (limit < MEMORY_LEAST)
        lines_add(out,
                  "publishers are blocked as soon as %llu MiB of memory are in use: set "
                  "vm_memory_high_watermark to %llu MiB or more",
                  (unsigned long long)(limit / MIB), MEMORY_LEAST / MIB);
    else if (limit > total / 100 * MEMORY_MOST_PERCENT)
        lines_add(out,
                  "the memory limit of %llu MiB leaves the system less than %u %% of its %llu MiB: "
                  "lower vm_memory_high_watermark",
                  (unsigned long long)(limit / MIB), 100 - MEMORY_MOST_PERCENT,
                  (unsigned long long)(total / MIB));
}

static void advise_disk(const struct node *node, struct lines *out)
{
    uint64_t free_bytes = atomic_load(&node->disk_free_bytes);
    uint64_t limit = node_limits(node)->disk_free_bytes;

    if ((node_alarms(node) & ALARMS_OF_DISK) && free_bytes >= limit)
        lines_add(out,
                  "publishers are blocked although %llu MB of disk are free: check the free "
                  "inodes, and whether the message store can make its next file (see the log)",
                  (unsigned long long)(free_bytes / MB));
    else if (node_alarms(node) & ALARMS_OF_DISK)
        lines_add(out,
                  "publishers are blocked because %llu MB of disk are free and disk_free_limit is "
                  "%llu MB: free some disk space",
                  (unsigned long long)(free_bytes / MB), (unsigned long long)(limit / MB));
    else if (free_bytes > 0 && free_bytes < DISK_LEAST)
        lines_add(out,
                  "%llu MB of disk are free, and publishers are blocked below %llu MB: keep %llu "
                  "MB or more free",
                  (unsigned long long)(free_bytes / MB), (unsigned long long)(limit / MB),
                  DISK_LEAST / MB);
}

void advice_add(const struct node *node, struct lines *out)
{
    advise_memory(node, out);
    advise_disk(node, out);
    advise_files(out);
}
