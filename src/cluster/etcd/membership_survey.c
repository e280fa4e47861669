/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out which of etcd's members answer. A thread keeps the latest result for those who cannot
 * wait for a host that is down, such as metrics. */
#include "cluster/etcd/membership_internal.h"

#include "cluster/etcd/space_alarm.h"

#include <string.h>

#define MONITOR_MS 5000U

void membership_probe(const struct membership *self, const _Atomic bool *stops, struct voter *voter)
{
    /* A node need not be able to reach its own distribution port by its name. */
    bool is_own = strcmp(voter->url, self->url) == 0;
    struct caller caller;

    voter->status = (struct voter_status){0};
    if (caller_open_one(self, is_own ? self->access.endpoints[0] : voter->url, stops, &caller))
        voters_ask_status(caller.etcd, &voter->status);
    /* Another member at this URL cannot vote for the listed one. */
    if (voter->status.id != voter->id)
        voter->status = (struct voter_status){0};
    etcd_free(caller.etcd);
}

int membership_survey_with(const struct membership *self, struct etcd *etcd,
                           const _Atomic bool *stops, struct voters *out)
{
    int rc = voters_list(etcd, out);

    if (rc == 0)
        rc = voters_read_records(etcd, out);
    for (uint32_t i = 0; i < out->count && rc == 0; i++)
        membership_probe(self, stops, &out->all[i]);
    return rc;
}

void membership_last_survey(struct membership *self, struct voters *out)
{
    pthread_mutex_lock(&self->mutex);
    *out = self->survey;
    pthread_mutex_unlock(&self->mutex);
}

void membership_survey(struct membership *self, struct voters *out)
{
    struct caller caller;

    if (!caller_open_any(self, &self->stops, &caller) ||
        membership_survey_with(self, caller.etcd, &self->stops, out) != 0) {
        /* No member answers, so all that were known are missing. */
        membership_last_survey(self, out);
        for (uint32_t i = 0; i < out->count; i++)
            out->all[i].status = (struct voter_status){0};
    }
    etcd_free(caller.etcd);
    pthread_mutex_lock(&self->mutex);
    self->survey = *out;
    pthread_mutex_unlock(&self->mutex);
}

void membership_survey_own(struct membership *self, struct voters *out)
{
    struct caller caller;

    if (!caller_open_any(self, &self->stops, &caller) || voters_list(caller.etcd, out) != 0)
        membership_last_survey(self, out);
    etcd_free(caller.etcd);
    for (uint32_t i = 0; i < out->count; i++) {
        out->all[i].status = (struct voter_status){0};
        if (strcmp(out->all[i].url, self->url) == 0)
            membership_probe(self, &self->stops, &out->all[i]);
    }
}

static void tend_own_member(struct membership *self, const struct voters *voters)
{
    const struct voter *own = voters_find(voters, self->url);
    struct caller caller;

    if (!own || !own->status.answers)
        return;
    if (caller_open_one(self, self->access.endpoints[0], &self->stops, &caller))
        space_alarm_tend(caller.etcd, voters);
    etcd_free(caller.etcd);
}

uint32_t membership_monitor(void *membership)
{
    struct membership *self = membership;
    struct voters voters;
    bool has_started;

    pthread_mutex_lock(&self->mutex);
    has_started = self->is_ready || self->survey.count > 0;
    pthread_mutex_unlock(&self->mutex);
    if (!has_started)
        return RETRY_MS;
    membership_survey(self, &voters);
    tend_own_member(self, &voters);
    return MONITOR_MS;
}
