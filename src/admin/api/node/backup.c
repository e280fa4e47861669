/* SPDX-License-Identifier: Apache-2.0 */
/* Backups of the node or the cluster, and the messages that a tool brings back from one. */
#include "admin/api/routes.h"
#include "admin/jobs/backups.h"
#include "admin/json/json_base64.h"
#include "admin/request/message_json.h"
#include "backup/backup.h"
#include "backup/objects/object_store.h"
#include "backup/reading.h"
#include "backup/repository/status.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/control/messages.h"
#include "broker/limits/alarm.h"
#include "broker/limits/share.h"
#include "broker/remote/restored.h"
#include "core/stream/requests.h"
#include "core/stream/restores.h"

#include <stdio.h>

/* ---- backups ---- */

/* The caller's. NULL: the request is refused. */
static json_t *read_order(struct request *request)
{
    json_t *path = json_object_get(request->body, "path");
    const json_t *rate = json_object_get(request->body, "rate");
    const json_t *verify = json_object_get(request->body, "verify");
    struct str text = json_text(path);

    if (!place_is_valid(text)) {
        request_refuse(request, REQUEST_BAD,
                       "'path' must be the absolute path of a directory on the broker's machine, "
                       "or s3://BUCKET/PREFIX");
        return NULL;
    }
    if (rate && (!json_is_integer(rate) || json_integer_value(rate) < 0)) {
        request_refuse(request, REQUEST_BAD,
                       "'rate' must be a number of bytes per second, or 0 for no limit");
        return NULL;
    }
    if (verify && !json_is_boolean(verify)) {
        request_refuse(request, REQUEST_BAD, "'verify' must be true or false");
        return NULL;
    }
    return json_pack("{s:O, s:I, s:b}", "path", path, "rate", json_integer_value(rate), "verify",
                     json_is_true(verify));
}

/* Takes `order`. */
static void start(struct request *request, enum backup_scope scope, json_t *order)
{
    json_t *description = backups_start(request->backups, request->node, scope, order);

    if (description)
        request_answer(request, description);
    else
        request_refuse(
            request, REQUEST_UNAVAILABLE,
            "Another backup is still running; wait for it, or stop it with DELETE /api/backup");
    json_decref(order);
}

/* Each node holds its schedule before it answers, so no scheduled backup begins between this check and the start. */
static bool is_behind_scheduled(const struct request *request)
{
    json_t *own;
    bool runs_here;

    if (!request->program->backup->place)
        return false;
    backups_hold_schedule(request->backups);
    own = backups_describe_part(request->backups, false);
    runs_here = json_is_true(json_object_get(own, "runs_scheduled"));
    json_decref(own);
    return runs_here || (request->node->agreed &&
                         backup_cluster_has_flag(request->program, BACKUP_PART_PATH "?hold=true",
                                                 "runs_scheduled"));
}

static void start_backup(struct request *request)
{
    const json_t *local = json_object_get(request->body, "local");
    json_t *order;

    if (backup_status_role(request->program->backup_status) == BACKUP_ROLE_DRILL) {
        request_refuse(request, REQUEST_NOT_ALLOWED, "A standby makes no backups during a drill");
        return;
    }
    if (local && !json_is_boolean(local)) {
        request_refuse(request, REQUEST_BAD, "'local' must be true or false");
        return;
    }
    order = read_order(request);
    if (order && is_behind_scheduled(request)) {
        request_refuse(request, REQUEST_UNAVAILABLE, BACKUP_BEHIND_SCHEDULED);
        json_decref(order);
        return;
    }
    if (order)
        start(request,
              request->node->agreed && !json_is_true(local) ? BACKUP_OF_CLUSTER : BACKUP_OF_NODE,
              order);
}

static void get_backup(struct request *request)
{
    request_answer(request, backups_describe(request->backups));
}

static void stop_backup(struct request *request)
{
    backups_stop(request->backups, request_argument(request, "id"));
    request_end(request, 0);
}

/* ---- parts, which other nodes ask for ---- */

static bool is_from_own_cluster(struct request *request)
{
    json_t *id = backup_cluster_id(request->node);
    bool is_own =
        request->node->agreed && json_equal(id, json_object_get(request->body, "cluster"));

    json_decref(id);
    if (!is_own)
        request_refuse(request, REQUEST_NOT_ALLOWED, "This node is not in that cluster");
    return is_own;
}

static void start_part(struct request *request)
{
    json_t *nodes = json_object_get(request->body, "nodes");
    json_t *order;
    struct str id;

    if (!is_from_own_cluster(request) || !request_text(request, "id", &id) ||
        !(order = read_order(request)))
        return;
    json_object_set_new(order, "id", json_of_text(id));
    json_object_set(order, "nodes", nodes);
    json_object_set_new(order, "number",
                        json_integer((json_int_t)json_count(request->body, "number")));
    json_object_set_new(order, "waits",
                        json_boolean(json_is_true(json_object_get(request->body, "waits"))));
    start(request, BACKUP_OF_PART, order);
}

static void get_part(struct request *request)
{
    json_t *description;

    if (request_has_flag(request, "hold"))
        backups_hold_schedule(request->backups);
    description = backups_describe_part(request->backups, request_has_flag(request, "left-out"));
    json_object_set_new(description, "cluster", backup_cluster_id(request->node));
    json_object_set_new(description, "has_repositories", json_true());
    request_answer(request, description);
}

static void pin_part(struct request *request)
{
    struct str id;

    if (!request_text(request, "id", &id))
        return;
    if (backups_pin(request->backups, id.data))
        request_answer(request, json_object());
    else
        request_refuse(request, REQUEST_UNAVAILABLE, "Its part of the backup has ended");
}

static void resume_after_pin(struct request *request)
{
    struct str id;

    if (request_text(request, "id", &id))
        request_answer(request,
                       json_pack("{s:b}", "was_paused",
                                 backups_resume(request->backups, request->node, id.data)));
}

static void settle_part(struct request *request)
{
    struct backup_order order = {.node_name = request->program->node_name.data};
    struct backup_failure failure;
    struct str path;
    struct str id;

    if (!request_text(request, "id", &id) || !request_text(request, "path", &path))
        return;
    order.path = path.data;
    order.set = id.data;
    if (backup_settle(&order, json_is_true(json_object_get(request->body, "keep")), &failure) == 0)
        request_answer(request, json_object());
    else
        request_refuse(request, REQUEST_UNAVAILABLE, "%s", failure.text);
}

/* ---- messages of a backup ---- */

/* An array of four texts in base64. The strings of `out` are the caller's, also when it is malformed. */
static bool read_draft(const json_t *message, struct message_draft *out)
{
    struct str *fields[] = {&out->exchange, &out->routing_key, &out->properties, &out->body};

    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        struct str bytes;

        if (!json_is_string(json_array_get(message, i)) ||
            !base64_read(json_text(json_array_get(message, i)), &bytes))
            return false;
        *fields[i] = bytes;
    }
    return out->exchange.len <= UINT8_MAX && out->routing_key.len <= UINT8_MAX &&
           out->properties.len >= NO_PROPERTIES.len;
}

static void free_draft(const struct message_draft *draft)
{
    str_free(draft->exchange);
    str_free(draft->routing_key);
    str_free(draft->properties);
    str_free(draft->body);
}

/* `is_repeatable`: the same request adds nothing twice. */
static void answer_added(struct request *request, int rc, uint32_t count, bool is_repeatable,
                         const struct refusal *refusal)
{
    if (rc != 0 && rc != ERR_REFUSED)
        request_end(request, rc);
    else
        request_answer(request,
                       json_pack("{s:i, s:b, s:o}", "count", count, "is_repeatable", is_repeatable,
                                 "reason", json_of_text(str_from_c(refusal->text))));
}

/* A message that is due still passes the exchange's queue, so that it arrives as the others do. */
static uint32_t read_delay(const json_t *message)
{
    json_int_t due_ms = json_integer_value(json_array_get(message, 4));
    json_int_t now_ms = (json_int_t)clock_wall_ms();

    return due_ms > now_ms ? (uint32_t)MIN(due_ms - now_ms, (json_int_t)UINT32_MAX) : 1;
}

static void add_messages(struct request *request, const json_t *messages, bool are_delayed)
{
    struct chosen_message list[RESTORE_BATCH_MAX] = {0};
    struct message_change change = {.kind = MESSAGES_ADD,
                                    .vhost = request->names[0],
                                    .queue.shard = CATALOG_SHARD,
                                    .list = list};
    bool is_right = json_array_size(messages) > 0 && json_array_size(messages) <= ARRAY_LEN(list);
    uint32_t done = 0;
    int rc;

    if (json_count(request->body, "token") != 0 && restored_are_numbered(request->node)) {
        change.first_number = json_count(request->body, "first");
        change.sender =
            (struct sender_id){SOURCE_RESTORE | (json_count(request->body, "source") & UINT16_MAX),
                               json_count(request->body, "token")};
    }
    for (; is_right && change.count < json_array_size(messages); change.count++) {
        const json_t *message = json_array_get(messages, change.count);

        list[change.count].queue = request->names[1];
        list[change.count].delay_ms = are_delayed ? read_delay(message) : 0;
        is_right = read_draft(message, &list[change.count].draft);
    }
    rc = is_right ? messages_change(request->node, &change) : 0;
    for (uint32_t i = 0; i < change.count; i++) {
        done += list[i].result == CHOSEN_IS_DONE;
        free_draft(&list[i].draft);
    }
    if (is_right)
        answer_added(request, rc, done, change.first_number != 0, &change.refusal);
    else
        request_refuse(request, REQUEST_BAD, "The messages are malformed");
    if (done > 0 && change.risk.kind != DROPS_NOTHING)
        json_object_set_new(request->answer, "risk", json_string(drop_risk_text(&change.risk)));
}

/* A stream takes each publishing id of a named publisher once. */
static void add_entries(struct request *request, struct str batch)
{
    struct message_draft draft = {.exchange = STR(STREAM_BATCH), .properties = NO_PROPERTIES};
    enum publish_outcome outcome = PUBLISH_UNROUTED;
    uint64_t token = json_count(request->body, "token");
    struct refusal refusal = {0};
    char publisher[32];
    int rc;

    (void)snprintf(publisher, sizeof publisher, RESTORE_PUBLISHER_PREFIX "%llx",
                   (unsigned long long)token);
    if (token != 0)
        draft.routing_key = str_from_c(publisher);
    if (!base64_read(batch, &draft.body)) {
        request_refuse(request, REQUEST_BAD, "The entries are malformed");
        return;
    }
    rc = messages_tell_stream(request->node, request->names[0], request->names[1], &draft, &outcome,
                              &refusal);
    str_free(draft.body);
    answer_added(request, rc, outcome == PUBLISH_SAFE, token != 0, &refusal);
}

/* Returns true if publishers of the vhost must wait or the node takes no messages, and then the request is answered. */
static bool answer_if_blocked(struct request *request)
{
    uint32_t alarms = vhost_alarms_by_name(request->node, request->names[0]);

    if (node_yields_to_older_cluster(request->node)) {
        request_refuse(request, REQUEST_UNAVAILABLE, YIELDING_TEXT);
        return true;
    }
    if (alarms != 0)
        request_answer(request, json_pack("{s:b, s:b}", "is_blocked", true, "is_at_max_bytes",
                                          (alarms & ~ALARMS_OF_VHOST) == 0));
    return alarms != 0;
}

/* The body has `messages` for a queue, or the `entries` of one batch for a stream. The answer counts those that are safe.
 * With `source`, `token` and `first` the messages are numbered (tools/ctl/queues/restore_run.h). */
static void restore_messages(struct request *request)
{
    const json_t *entries = json_object_get(request->body, "entries");

    if (answer_if_blocked(request))
        return;
    if (entries)
        add_entries(request, json_text(entries));
    else
        add_messages(request, json_object_get(request->body, "messages"), false);
}

/* The same for a delayed exchange. Behind its four texts each message has the time when it is due, in Unix milliseconds. */
static void restore_delayed(struct request *request)
{
    if (!answer_if_blocked(request))
        add_messages(request, json_object_get(request->body, "messages"), true);
}

/* ---- routes ---- */

static const struct admin_operation backup_operations[] = {
    ROUTE("POST", "/api/backup", start_backup, FOR_ADMINISTRATORS,
          .help = "start a backup with messages, into S3 or a directory of the broker's machine: "
                  "{\"path\": \"/var/backups/tokkimq\", \"rate\": 50000000, \"local\": false}",
          .is_parallel = true),
    ROUTE("GET", "/api/backup", get_backup, FOR_ADMINISTRATORS,
          .help = "the progress of the running backup, or the result of the last"),
    ROUTE("DELETE", "/api/backup", stop_backup, FOR_ADMINISTRATORS,
          .help = "interrupt the running backup; the previous one is kept", .is_parallel = true),
    ROUTE("POST", "/api/backup/part", start_part, FOR_TOOLS, .is_parallel = true),
    ROUTE("GET", "/api/backup/part", get_part, FOR_TOOLS),
    ROUTE("PUT", "/api/backup/part", settle_part, FOR_TOOLS, .is_parallel = true),
    ROUTE("DELETE", "/api/backup/part", stop_backup, FOR_TOOLS, .is_parallel = true),
    ROUTE("POST", "/api/backup/part/pin", pin_part, FOR_TOOLS, .is_parallel = true),
    ROUTE("PUT", "/api/backup/part/pin", resume_after_pin, FOR_TOOLS, .is_parallel = true),
    ROUTE("POST", "/api/backup/delayed/*/*", restore_delayed, FOR_TOOLS, .vhost = 1,
          .is_parallel = true),
    ROUTE("POST", "/api/backup/messages/*/*", restore_messages, FOR_TOOLS, .vhost = 1,
          .is_parallel = true),
};
const struct route_table backup_routes = ROUTE_TABLE(backup_operations);
