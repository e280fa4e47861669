/* SPDX-License-Identifier: Apache-2.0 */
/* Purged and deleted queues are listed, brought back, or given up. Names are vhost and queue. */
#include "admin/api/routes.h"
#include "broker/control/alter.h"
#include "broker/ops/undo.h"
#include "admin/request/object_answer.h"
#include "admin/jobs/queue_request.h"
#include "admin/request/reach.h"
#include "base/err.h"
#include "base/log.h"
#include <stdlib.h>

#define MISSED_PURGE                                                                               \
    ", as far as its leader knows. If that node was down during a purge, move the lead to "        \
    "another replica with transfer_leadership, and try again"

static const struct undo_row *row_at(const struct listing *listing, size_t i)
{
    return (const struct undo_row *)listing->rows + i;
}

/* `id` 0: any. */
static bool is_meant(const struct request *request, const struct undo_row *row, uint64_t id)
{
    return (!request->names[0].data || str_equals(request->names[0], row->vhost)) &&
           (!request->names[1].data || str_equals(request->names[1], row->name)) &&
           (id == 0 || id == row->id);
}

/* NULL: the request is refused. */
static struct listing *list(struct request *request)
{
    struct listing *listing;
    int rc = undo_list(request->node, &listing);

    if (rc != 0)
        request_end(request, rc);
    return listing;
}

static const char *state_of(const struct undo_row *row)
{
    if (row->id == 0)
        return "dead-lettering";
    return row->description.len > 0 ? "deleted" : "purged";
}

static json_t *describe_row(const struct request *request, const struct undo_row *row)
{
    return json_pack("{s:o, s:o, s:o, s:s, s:I, s:I, s:I, s:I, s:b}", "vhost",
                     json_of_text(row->vhost), "name", json_of_text(row->name), "node",
                     json_of_text(request->node->settings.name), "state", state_of(row), "id",
                     (json_int_t)row->id, "messages", (json_int_t)row->messages, "at",
                     (json_int_t)row->at_s, "seconds_left", (json_int_t)row->left_s, "undo_begun",
                     table_is_true(row->description, UNDO_HAS_BEGUN));
}

static json_t *describe(const struct request *request, const struct listing *listing)
{
    json_t *rows = json_array();

    for (size_t i = 0; i < listing->count; i++)
        if (is_meant(request, row_at(listing, i), 0))
            json_array_append_new(rows, describe_row(request, row_at(listing, i)));
    return rows;
}

static void get_deleted_queues(struct request *request)
{
    struct listing *listing = list(request);

    if (listing)
        request_answer(request, describe(request, listing));
    listing_free(listing);
}

static bool has_begun(const json_t *row)
{
    return json_is_true(json_object_get(row, "undo_begun"));
}

/* An undo continues with the copy that it has begun with, and otherwise takes the one with the most messages. */
static bool is_better_copy(const json_t *row, const json_t *other)
{
    if (has_begun(row) != has_begun(other))
        return has_begun(row);
    if (json_count(row, "messages") != json_count(other, "messages"))
        return json_count(row, "messages") > json_count(other, "messages");
    return strcmp(json_string_in(row, "node"), json_string_in(other, "node")) < 0;
}

/* Each node with a copy lists a replicated queue. The row that an undo would take is kept. */
static void merge_deleted_queues(struct request *request)
{
    json_t *best = json_object();

    for (size_t i = 0; i < json_array_size(request->answer); i++) {
        json_t *row = json_array_get(request->answer, i);
        uint64_t id = json_count(row, "id");
        const json_t *known = json_object_getn(best, (const char *)&id, sizeof id);

        if (!known || is_better_copy(row, known))
            json_object_setn_nocheck(best, (const char *)&id, sizeof id, row);
    }
    for (size_t i = json_array_size(request->answer); i-- > 0;) {
        const json_t *row = json_array_get(request->answer, i);
        uint64_t id = json_count(row, "id");

        if (id != 0 && json_object_getn(best, (const char *)&id, sizeof id) != row)
            json_array_remove(request->answer, i);
    }
    json_decref(best);
}

static void forget_deleted_queue(struct request *request)
{
    const char *id = request_argument(request, "id");
    struct listing *listing =
        request_may_use_queue(request, PERMISSION_CONFIGURE) ? list(request) : NULL;
    int rc = 0;

    if (!listing)
        return;
    for (size_t i = 0; rc == 0 && i < listing->count; i++)
        if (is_meant(request, row_at(listing, i), id ? strtoull(id, NULL, 10) : 0) &&
            !(request->if_unused && jobs_are_undoing(request->jobs, row_at(listing, i)->id)))
            rc = undo_forget(request->node, row_at(listing, i)->queue,
                             id ? FORGET_KEPT : FORGET_DEAD_LETTERS_TOO);
    listing_free(listing);
    request_end(request, rc);
}

/* ---- bringing one back ---- */

static struct str text_in(struct str table, struct str name)
{
    struct str text;
    return table_find_longstr(table, name, &text) ? text : STR("");
}

/* What does not fit into the job's warning is left out. */
static void add_warning(json_t *order, const char *what, const char *detail)
{
    const char *earlier = json_string_in(order, "warning");
    char text[JOB_WARNING_MAX];

    if (snprintf(text, sizeof text, "%s%s%s: %s", earlier, *earlier ? "; " : "", what, detail) <
        (int)sizeof text)
        json_object_set_new(order, "warning", json_of_text(str_from_c(text)));
}

/* A refused declaration is harmless only if the messages have a queue to go to. */
static bool is_harmless(const struct request *request, const struct object_change *change, int code)
{
    if (change->kind == BIND)
        return code == REFUSAL_NOT_FOUND;
    return code == REFUSAL_PRECONDITION_FAILED &&
           (object_is_there(request, true) || json_object_get(request->body, "destination"));
}

/* A harmless refusal becomes a warning in `order`. False: the request is refused. */
static bool make(struct request *request, const struct object_change *change, json_t *order)
{
    struct refusal refusal;
    int rc = objects_change(request->node, caller_identity(&request->caller), request->names[0],
                            change, NULL, &refusal);

    if (rc == ERR_REFUSED && is_harmless(request, change, refusal.code)) {
        log_warn("undelete could not restore the whole declaration of a queue; check its bindings",
                 "reason=\"%s\"", refusal.text);
        add_warning(order,
                    change->kind == BIND ? "a binding was not restored"
                                         : "the declaration was not restored",
                    refusal.text);
        return true;
    }
    if (rc != 0)
        object_refuse(request, rc, &refusal);
    return rc == 0;
}

/* A queue that a client has declared with other arguments meanwhile is not the one whose rollout this was. */
static void resume_rollout(const struct request *request, const struct undo_row *row)
{
    const struct alter_order order = {.by.identity = caller_identity(&request->caller),
                                      .vhost = row->vhost,
                                      .name = row->name,
                                      .changes = text_in(row->description, STR("arguments")),
                                      .resumed_rollout =
                                          text_in(row->description, STR("former_arguments"))};
    struct refusal refusal;
    struct alteration plan;
    int rc;

    if (order.resumed_rollout.len == 0)
        return;
    rc = alter_plan(request->node, &order, &plan, &refusal);
    if (rc == 0 && plan.changes_queue)
        rc = plan.changes_arguments ? ERR_REFUSED
                                    : alter_commit(request->node, order.vhost, &plan, &refusal);
    if (rc != 0)
        log_warn("undelete could not resume the rollout of a queue; use alter_queue again",
                 "queue='%.*s' vhost='%.*s'", STR_ARG(row->name), STR_ARG(row->vhost));
    alteration_fini(&plan);
}

/* Meanwhile a client may have declared the queue with other arguments, or deleted an exchange. */
static bool declare_again(struct request *request, const struct undo_row *row, json_t *order)
{
    struct object_change change = {.kind = QUEUE_DECLARE,
                                   .name = row->name,
                                   .durable = true,
                                   .is_restored = true,
                                   .arguments = text_in(row->description, STR("arguments"))};
    bool goes_on = make(request, &change, order);
    struct table_value binding;
    struct table_iter iter;
    struct str name;

    if (goes_on)
        resume_rollout(request, row);
    table_iter_init(&iter, row->description);
    while (goes_on && table_next(&iter, &name, &binding)) {
        if (binding.tag != 'F')
            continue;
        change.kind = BIND;
        change.source = text_in(binding.bytes, STR("source"));
        change.routing_key = text_in(binding.bytes, STR("routing_key"));
        change.arguments = text_in(binding.bytes, STR("arguments"));
        goes_on = make(request, &change, order);
    }
    return goes_on;
}

/* A request that was passed on has only this node's `rows`, so the other nodes are asked now. */
static bool has_older_messages(struct request *request, const json_t *rows, uint64_t id)
{
    json_t *all = json_deep_copy(rows);
    bool has = false;

    if (request->is_part)
        reach_add_rows(request, all);
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *row = json_array_get(all, i);
        has |= json_count(row, "id") != 0 && json_count(row, "id") < id &&
               json_count(row, "messages") > 0;
    }
    json_decref(all);
    return has;
}

static bool may_have_begun_elsewhere(const struct request *request, const struct undo_row *row)
{
    return table_is_true(row->description, UNDO_WAS_REPLICATED) &&
           !table_is_true(row->description, UNDO_HAS_BEGUN) && row->messages > 0 &&
           json_object_size(request->missing_nodes) > 0;
}

/* `rows` lists the purges and deletions of all queues with this name. */
static void undo_here(struct request *request, const struct undo_row *row, const json_t *rows)
{
    json_t *order = job_request_read_past(request);
    bool is_deleted = row->description.len > 0;

    if (order && json_count(request->body, "id") == 0 && has_older_messages(request, rows, row->id))
        add_warning(order, "an older queue of this name still has messages",
                    "see list_deleted_queues");
    if (order && may_have_begun_elsewhere(request, row))
        add_warning(order, "a node does not answer",
                    "if an earlier undo has restored some messages there, they now come again");
    if (order && (is_deleted ? declare_again(request, row, order)
                             : reach_finds_leader(REACH_HOME, request))) {
        json_object_set_new(order, "queue_id", json_integer((json_int_t)row->id));
        job_request_start(request, JOB_UNDO, order);
    }
    json_decref(order);
}

/* The newest queue of the name, or the one with this id. Every node chooses the same one of its copies. */
static const json_t *choose(const json_t *rows, uint64_t wanted)
{
    const json_t *best = NULL;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        uint64_t id = json_count(row, "id");
        if (id != 0 && (wanted == 0 || id == wanted) &&
            (id > json_count(best, "id") ||
             (id == json_count(best, "id") && is_better_copy(row, best))))
            best = row;
    }
    return best;
}

static void undo_chosen(struct request *request, const struct listing *listing, const json_t *rows,
                        const json_t *chosen)
{
    const json_t *node = json_object_get(chosen, "node");

    if (!str_equals(json_text(node), request->node->settings.name)) {
        if (!reach_node(&(struct admin_operation){.method = "POST"}, request,
                        json_string_value(node)))
            request_refuse(request, REQUEST_UNAVAILABLE,
                           "The node that owns the queue is not responding");
        return;
    }
    for (size_t i = 0; i < listing->count; i++)
        if (row_at(listing, i)->id == json_count(chosen, "id"))
            undo_here(request, row_at(listing, i), rows);
}

/* Returns false, and leaves the request unanswered, if no node lists anything to undo. */
static bool undo_listed(struct request *request)
{
    struct listing *listing = list(request);
    const json_t *chosen;
    json_t *rows;
    bool is_listed;

    if (!listing)
        return true;
    rows = describe(request, listing);
    if (!request->is_part)
        reach_add_rows(request, rows);
    chosen = choose(rows, json_count(request->body, "id"));
    is_listed = chosen != NULL;
    if (is_listed)
        undo_chosen(request, listing, rows, chosen);
    json_decref(rows);
    listing_free(listing);
    return is_listed;
}

/* Only a leader lists a purge, so during a move no node may have it. The leader therefore has the last word. */
static void undelete_queue(struct request *request)
{
    static const struct admin_operation at_leader = {.method = "POST", .reach = REACH_HOME};

    if (!request_may_use_queue(request, PERMISSION_READ) || undo_listed(request) ||
        reach_pass_on(&at_leader, request))
        return;
    if (!reach_finds_leader(REACH_HOME, request) || undo_listed(request))
        return;
    if (json_object_size(request->missing_nodes) > 0)
        request_refuse(
            request, REQUEST_NOT_FOUND,
            "Nothing to undo on the nodes that answer; a missing node may still have queue '%.*s'",
            STR_ARG(request->names[1]));
    else
        request_refuse(request, REQUEST_NOT_FOUND,
                       "Nothing to undo: no durable classic or quorum queue '%.*s' was purged or "
                       "deleted within the undo window%s",
                       STR_ARG(request->names[1]),
                       request->node->agreed && object_is_there(request, true) ? MISSED_PURGE : "");
}

/* ---- routes ---- */

static const struct admin_operation undo_operations[] = {
    ROUTE("GET", "/api/deleted-queues", get_deleted_queues, FOR_MANAGEMENT,
          .help = "list purged and deleted queues that can be restored", .reach = REACH_ROWS,
          .merge = merge_deleted_queues),
    ROUTE("GET", "/api/deleted-queues/*", get_deleted_queues, FOR_MANAGEMENT,
          .help = "list the restorable queues of a virtual host", .vhost = 1, .reach = REACH_ROWS,
          .merge = merge_deleted_queues),
    ROUTE("GET", "/api/deleted-queues/*/*", get_deleted_queues, FOR_MANAGEMENT,
          .help = "list the restorable purges and deletions of a queue", .vhost = 1,
          .reach = REACH_ROWS, .merge = merge_deleted_queues),
    ROUTE("POST", "/api/deleted-queues/*/*", undelete_queue, FOR_MANAGEMENT,
          .help = "undo the latest purge or deletion, or the one given: {\"id\": 17}", .vhost = 1),
    ROUTE("DELETE", "/api/deleted-queues/*/*", forget_deleted_queue, FOR_MANAGEMENT,
          .help = "discard what is kept of a purged or deleted queue", .vhost = 1,
          .is_parallel = true, .reach = REACH_ALL),
};
const struct route_table undo_routes = ROUTE_TABLE(undo_operations);
