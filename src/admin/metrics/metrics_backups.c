/* SPDX-License-Identifier: Apache-2.0 */
/* All figures come from the program's backup_status. */
#include "admin/metrics/metrics_backups.h"

#include "admin/metrics/metrics_gathering.h"
#include "backup/repository/status.h"
#include "base/mem.h"

void gathering_add_backups(const struct request *request, struct listing *listing)
{
    const struct backup_facts facts = backup_status_get(request->program->backup_status);
    struct labels labels = {0};
    uint64_t *age_s;

    if (facts.role != BACKUP_ROLE_SCHEDULED)
        return;
    age_s = listing_reserve(listing, sizeof *age_s);
    *age_s = backup_age_s(&facts);
    gathering_add_named(listing, OF_BACKUPS, age_s, &labels);
}

static void add_gauge(struct metrics_page *page, const char *title, uint64_t value,
                      const char *help)
{
    const struct metric_name name = {"tokkimq_", title, 1};

    page_add_head(page, &name, "gauge", help);
    page_add_value(page, &name, STR(""), value);
}

void metrics_answer_of_standby(struct request *request)
{
    const struct backup_facts facts = backup_status_get(request->program->backup_status);
    struct metrics_page page = {.capacity = (size_t)2 * PAGE_ROOM};

    page.text = mem_alloc_zero(page.capacity);
    add_gauge(&page, "standby_lag_seconds", backup_age_s(&facts),
              "Age of the backup that the standby has, or the time since its start");
    add_gauge(&page, "standby_ready", facts.newest_ms != 0,
              "1: the standby has a backup, and can be promoted");
    add_gauge(&page, "standby_following", facts.error.text[0] == '\0',
              "0: the last attempt to fetch the newest backup has failed");
    request_answer_text(request, METRICS_TYPE, page.text);
}
