/* SPDX-License-Identifier: Apache-2.0 */
/* The steps are those of an operator: compact the history, defragment the file, disarm the alarm. Each member has an
 * alarm and a file of its own, so each node tends its own member. */
#include "cluster/etcd/space_alarm.h"

#include "base/log.h"
#include "cluster/etcd/member_command.h"

#include <string.h>

/* A file below this size has room for further changes. */
#define ROOMY_BYTES (MEMBER_QUOTA_BYTES / 10 * 9)

/* The status tells of alarms, and costs no write as the list of alarms does. */
static bool has_alarm(const json_t *status)
{
    const json_t *errors = json_object_get(status, "errors");

    for (size_t i = 0; i < json_array_size(errors); i++) {
        const char *text = json_string_value(json_array_get(errors, i));

        if (text && strstr(text, "NOSPACE"))
            return true;
    }
    return false;
}

static bool is_member(const struct voters *voters, uint64_t id)
{
    for (uint32_t i = 0; i < voters->count; i++)
        if (voters->all[i].id == id)
            return true;
    return false;
}

/* An alarm outlives its member, so any node disarms those of former members. */
static void disarm(struct etcd *etcd, const struct voters *voters, uint64_t own_id)
{
    const json_t *alarms;
    json_t *answer;

    if (etcd_ask(etcd, "maintenance/alarm", json_pack("{s:s}", "action", "GET"), &answer) != 0)
        return;
    alarms = json_object_get(answer, "alarms");
    for (size_t i = 0; i < json_array_size(alarms); i++) {
        const json_t *alarm = json_array_get(alarms, i);
        const char *kind = json_string_value(json_object_get(alarm, "alarm"));
        uint64_t id = etcd_read_number(alarm, "memberID");

        if (!kind || strcmp(kind, "NOSPACE") != 0 || (id != own_id && is_member(voters, id)))
            continue;
        if (etcd_tell(etcd, "maintenance/alarm",
                      json_pack("{s:s, s:s, s:o}", "action", "DEACTIVATE", "alarm", kind,
                                "memberID", etcd_number(id))) == 0)
            log_info("etcd has room again; its NOSPACE alarm is disarmed", "member=%llx",
                     (unsigned long long)id);
    }
    json_decref(answer);
}

static void make_room(struct etcd *etcd, const json_t *status)
{
    uint64_t used_bytes = etcd_read_number(status, "dbSizeInUse");

    log_warn_rarely(
        "etcd's database is full, so the cluster's metadata cannot change; compacting it",
        "bytes=%llu bytes_in_use=%llu", (unsigned long long)etcd_read_number(status, "dbSize"),
        (unsigned long long)used_bytes);
    /* etcd goes on with either request when the client has stopped waiting. */
    if (used_bytes >= ROOMY_BYTES)
        (void)!etcd_tell(etcd, "kv/compaction",
                         json_pack("{s:o}", "revision", etcd_number(etcd_revision(status))));
    else
        (void)!etcd_tell(etcd, "maintenance/defragment", json_object());
}

void space_alarm_tend(struct etcd *etcd, const struct voters *voters)
{
    json_t *status;

    if (etcd_ask(etcd, "maintenance/status", json_object(), &status) != 0)
        return;
    if (has_alarm(status) && etcd_read_number(status, "dbSize") >= ROOMY_BYTES)
        make_room(etcd, status);
    else if (has_alarm(status))
        disarm(etcd, voters, etcd_read_number(json_object_get(status, "header"), "member_id"));
    json_decref(status);
}
