/* SPDX-License-Identifier: Apache-2.0 */
/* The health check of a standby, and its promotion. */
#include "admin/api/routes.h"
#include "backup/repository/status.h"
#include "base/err.h"

/* A standby has no users, so anybody may ask, and the details stay in the log. */
static void check_standby(struct request *request)
{
    const struct backup_facts facts = backup_status_get(request->program->backup_status);
    const char *reason = NULL;
    json_t *answer;

    if (facts.role == BACKUP_ROLE_STANDBY && facts.error.text[0] != '\0')
        reason = "The standby cannot follow its backups; see its log";
    else if (facts.role == BACKUP_ROLE_STANDBY && facts.newest_ms == 0)
        reason = "The standby has no backup yet";
    answer = json_pack("{s:s, s:b, s:s*}", "status", reason ? "failed" : "ok", "standby",
                       facts.role == BACKUP_ROLE_STANDBY, "reason", reason);
    if (facts.role == BACKUP_ROLE_STANDBY && facts.newest_ms != 0)
        json_object_update_new(answer, json_pack("{s:I, s:I}", "backup_time_ms",
                                                 (json_int_t)facts.newest_ms, "lag_seconds",
                                                 (json_int_t)backup_age_s(&facts)));
    request_answer(request, answer);
    if (reason)
        request->status = 503;
}

static void promote(struct request *request)
{
    const struct program_access *program = request->program;
    enum node_wish wish =
        request_has_flag(request, "force") ? WISH_FORCE_PROMOTION : WISH_PROMOTION;
    enum backup_role role = backup_status_role(program->backup_status);
    struct lines reasons = {0};
    int rc;

    if (role != BACKUP_ROLE_STANDBY) {
        request_refuse(request, REQUEST_NOT_ALLOWED, "%s",
                       role == BACKUP_ROLE_DRILL
                           ? "This standby is in a drill; restart it to end the drill"
                           : "This node is no standby");
        return;
    }
    rc = program->fulfil(program->program, request_has_flag(request, "drill") ? WISH_DRILL : wish,
                         &reasons);
    if (rc == 0)
        request_answer(request,
                       json_pack("{s:I, s:o}", "backup_time_ms",
                                 (json_int_t)backup_status_get(program->backup_status).promoted_ms,
                                 "warning", json_of_text(lines_end(&reasons))));
    else
        request_refuse(request, REQUEST_UNAVAILABLE, "%s; see the broker's log for details",
                       err_text(rc));
    if (rc != 0 && reasons.count > 0)
        request_list_reasons(request, &reasons);
    lines_fini(&reasons);
}

static const struct admin_operation standby_operations[] = {
    ROUTE("GET", "/api/health/checks/standby", check_standby, FOR_EVERYBODY, .need = NEEDS_NOTHING,
          .help = "fails on a standby that has no backup, or cannot fetch the newest"),
    ROUTE("POST", "/api/node/promote", promote, FOR_TOOLS, .need = NEEDS_PROGRAM),
};
const struct route_table standby_routes = ROUTE_TABLE(standby_operations);
