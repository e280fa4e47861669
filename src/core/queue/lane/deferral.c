/* SPDX-License-Identifier: Apache-2.0 */
/* Two moving averages, and a pause after each wait that was in vain. */
#include "core/queue/lane/deferral.h"

#include "base/attr.h"

#define MS UINT64_C(1000000)

/* Consumers may take so many times as long as the disk. */
#define PATIENCE 2U
/* Timers count whole milliseconds, so a shorter limit would often end at once. */
#define LIMIT_MIN_NS (2 * MS)
#define LIMIT_MAX_NS (20 * MS)
/* A slower acknowledgement counts as this many times the disk's time, so that one of them is soon forgotten. */
#define SAMPLE_MAX 8U
/* Without writes nobody would notice that the disk has become faster, so one message in this time is written. */
#define MEASURE_EVERY_NS (1000 * MS)
/* The longest pause, in limits: a consumer that always acknowledges too late costs publishers one part in so many. */
#define PAUSE_MAX 64U
/* After so many limits without a wait in vain, the pauses begin with the shortest again. */
#define FORGIVEN_AFTER 16U

static uint64_t averaged(uint64_t average, uint64_t sample, uint64_t weight)
{
    sample = MAX(sample, UINT64_C(1));
    return average == 0 ? sample : (average * (weight - 1) + sample) / weight;
}

static void end_probe(struct deferral *deferral, uint64_t now_ns)
{
    uint64_t took_ns = now_ns - deferral->probe_ns;

    if (deferral->disk_ns != 0)
        took_ns = MIN(took_ns, SAMPLE_MAX * deferral->disk_ns);
    deferral->ack_ns = averaged(deferral->ack_ns, took_ns, 8);
    deferral->probe_ns = 0;
}

bool deferral_arrives(struct deferral *deferral, uint64_t position, uint64_t now_ns)
{
    /* The timed message may never be acknowledged. */
    if (deferral->probe_ns != 0 && deferral->disk_ns != 0 &&
        now_ns - deferral->probe_ns > SAMPLE_MAX * deferral->disk_ns)
        end_probe(deferral, now_ns);
    if (deferral->probe_ns == 0) {
        deferral->probe = position;
        deferral->probe_ns = now_ns;
    }
    return deferral->ack_ns != 0 &&
           deferral->ack_ns <= MIN(PATIENCE * deferral->disk_ns, LIMIT_MAX_NS) &&
           now_ns >= deferral->resume_ns &&
           (deferral->write_lsn != 0 || now_ns - deferral->measured_ns < MEASURE_EVERY_NS);
}

void deferral_acknowledged(struct deferral *deferral, uint64_t first, uint64_t end, uint64_t now_ns)
{
    if (deferral->probe_ns != 0 && deferral->probe >= first && deferral->probe < end)
        end_probe(deferral, now_ns);
}

void deferral_staged(struct deferral *deferral, uint64_t lsn, uint64_t now_ns)
{
    if (deferral->write_lsn != 0)
        return;
    deferral->write_lsn = lsn;
    deferral->measured_ns = now_ns;
}

/* One stall of the disk must not make publishers wait for slow consumers long after it, so the average falls faster than
 * it rises. */
void deferral_durable(struct deferral *deferral, uint64_t lsn, uint64_t now_ns)
{
    uint64_t took_ns = now_ns - deferral->measured_ns;

    if (deferral->write_lsn == 0 || deferral->write_lsn > lsn)
        return;
    deferral->disk_ns = averaged(deferral->disk_ns, took_ns, took_ns < deferral->disk_ns ? 2 : 4);
    deferral->write_lsn = 0;
}

uint64_t deferral_limit_ns(const struct deferral *deferral)
{
    uint64_t limit_ns = 2 * PATIENCE * deferral->disk_ns;

    return MIN(MAX(limit_ns, LIMIT_MIN_NS), LIMIT_MAX_NS);
}

void deferral_missed(struct deferral *deferral, uint64_t now_ns)
{
    uint64_t limit_ns = deferral_limit_ns(deferral);

    if (now_ns > deferral->resume_ns + FORGIVEN_AFTER * limit_ns)
        deferral->pause_ns = 0;
    deferral->pause_ns = MIN(2 * deferral->pause_ns + limit_ns, PAUSE_MAX * limit_ns);
    deferral->resume_ns = now_ns + deferral->pause_ns;
}
