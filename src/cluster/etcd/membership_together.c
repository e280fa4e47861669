/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes that stop at the same time learn of each other, and leave etcd only when none of them needs it any more. */
#include "cluster/etcd/membership_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"

#include <string.h>
#include <unistd.h>

/* A node that needs longer to stop finds no majority. It keeps its vote all the same. */
#define COMPANY_MS 15000U
#define LOOK_US (50 * 1000)
#define IDLE_MS 60000U

/* ---- the announcement ---- */

static int record_stopping(const struct membership *self, struct etcd *etcd)
{
    const struct voter *own;
    struct voters voters;
    int rc = voters_list(etcd, &voters);

    if (rc != 0)
        return rc;
    own = voters_find(&voters, self->url);
    return own ? voters_record_stopping(etcd, own->id) : voters_clear_standby(etcd, self->url);
}

/* It has a thread, because without a majority it would hold up the stop. */
static uint32_t announce(void *membership)
{
    struct membership *self = membership;
    struct caller caller = {0};

    if (!self->has_announced && caller_open_any(self, &self->announcer_stops, &caller))
        self->has_announced = record_stopping(self, caller.etcd) == 0;
    etcd_free(caller.etcd);
    return self->has_announced ? IDLE_MS : RETRY_MS / 2;
}

void membership_announce_stop(struct membership *self)
{
    int rc;

    if (!self || atomic_load(&self->is_stopping))
        return;
    self->announcer = (struct chore){.name = "etcd-stop", .run = announce, .context = self};
    rc = chore_start(&self->announcer);
    atomic_store(&self->is_stopping, rc == 0);
    if (rc != 0)
        log_warn("cannot tell the other nodes that this one is stopping; if they stop too, it may "
                 "have to start first",
                 "error='%s'", err_text(rc));
}

void membership_end_announcer(struct membership *self)
{
    if (!atomic_load(&self->is_stopping))
        return;
    atomic_store(&self->announcer_stops, true);
    chore_stop(&self->announcer);
}

/* ---- the wait for the others ---- */

/* etcd's leader goes last. It would hand its role to a member that is just ending, and wait seconds for that. */
static bool is_still_needed(const struct membership *self, struct etcd *etcd)
{
    const struct voter *own;
    struct voters voters;

    if (membership_survey_with(self, etcd, NULL, &voters) != 0 ||
        !(own = voters_find(&voters, self->url)))
        return false;
    for (uint32_t i = 0; i < voters.count; i++) {
        const struct voter *voter = &voters.all[i];

        if (voter != own && voter->status.answers && voter->is_stopping &&
            (!voter->is_stopped || own->status.is_leader))
            return true;
    }
    return false;
}

int membership_stop_together(struct membership *self, struct etcd *etcd, uint64_t id)
{
    uint64_t until_ms = clock_mono_ms() + COMPANY_MS;
    int rc = voters_record_stopping(etcd, id); /* the announcer may not have got through yet */

    if (rc == 0)
        rc = voters_record_stop(etcd, id);
    if (rc != 0)
        return rc;
    log_info("all running nodes stop together and keep their etcd votes; any majority of the "
             "voters can start the cluster again",
             "%s", "");
    while (is_still_needed(self, etcd) && clock_mono_ms() < until_ms)
        usleep(LOOK_US);
    return 0;
}
