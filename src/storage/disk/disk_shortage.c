/* SPDX-License-Identifier: Apache-2.0 */
/* The one place where a store waits for descriptors or memory. Nobody tells when those are free, so a call is repeated. */
#include "storage/disk/disk.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shortage.h"

#include <time.h>

/* The pause doubles with each try, up to 65 ms. */
#define FIRST_PAUSE_NS 1000L
#define DOUBLINGS_MAX 16U

void disk_wait_out_shortages(struct disk *disk)
{
    atomic_store(&disk->waits_until_ms, UINT64_MAX);
}

void disk_limit_waiting(struct disk *disk)
{
    uint64_t unlimited = UINT64_MAX;

    (void)atomic_compare_exchange_strong(&disk->waits_until_ms, &unlimited,
                                         clock_mono_ms() + DISK_LAST_WAIT_MS);
}

bool disk_shall_retry(struct disk *disk, int rc, uint32_t *tries)
{
    struct timespec pause = {.tv_nsec = FIRST_PAUSE_NS << MIN(*tries, DOUBLINGS_MAX)};

    if (!err_is_shortage(rc))
        return false;
    if (clock_mono_ms() >= atomic_load(&disk->waits_until_ms)) {
        atomic_store(&disk->shortage, rc);
        return false;
    }
    if (++*tries == DOUBLINGS_MAX)
        log_warn_rarely("the message store waits for a file descriptor or for memory; nothing is "
                        "lost, but confirms and deliveries may pause. Check the limits of the "
                        "process and of the machine",
                        "error='%s'", err_text(rc));
    (void)nanosleep(&pause, NULL);
    return true;
}
