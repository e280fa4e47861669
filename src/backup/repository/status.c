/* SPDX-License-Identifier: Apache-2.0 */
/* One thread at a time writes the facts, and readers get a copy. */
#include "backup/repository/status.h"

#include "base/clock.h"

struct backup_facts backup_status_get(struct backup_status *status)
{
    struct backup_facts facts;

    pthread_mutex_lock(&status->mutex);
    facts = status->facts;
    pthread_mutex_unlock(&status->mutex);
    return facts;
}

void backup_status_set(struct backup_status *status, const struct backup_facts *facts)
{
    pthread_mutex_lock(&status->mutex);
    status->facts = *facts;
    pthread_mutex_unlock(&status->mutex);
}

enum backup_role backup_status_role(struct backup_status *status)
{
    return backup_status_get(status).role;
}

uint64_t backup_age_s(const struct backup_facts *facts)
{
    uint64_t from_ms = facts->newest_ms != 0 ? facts->newest_ms : facts->since_ms;
    uint64_t now_ms = clock_wall_ms();

    return now_ms > from_ms ? (now_ms - from_ms) / 1000 : 0;
}
