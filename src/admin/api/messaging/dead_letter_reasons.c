/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the ready dead letters of a queue by their reasons. */
#include "admin/api/routes.h"
#include "admin/request/message_filter.h"
#include "admin/request/object_answer.h"
#include "base/clock.h"

/* The messages may be on the disk, so only the head of a long queue is counted. */
#define MESSAGES_MAX 100000U
#define COUNT_NS 2000000000U
/* Consumers choose the reasons, and may put an id into each. */
#define REASONS_MAX 100U

/* Returns false if the reason is a new one, and there are too many. */
static bool count_reason(json_t *rows, struct str reason)
{
    json_t *row = json_object_getn(rows, reason.data, reason.len);

    if (!row && json_object_size(rows) == REASONS_MAX)
        return false;
    if (!row) {
        row = json_pack("{s:o}", "reason", json_of_text(reason));
        json_object_setn_new_nocheck(rows, reason.data, reason.len, row);
    }
    json_object_set_new(row, "messages", json_integer((json_int_t)json_count(row, "messages") + 1));
    return true;
}

/* Returns the result of browse_next. */
static int count_all(struct browsing *browsing, json_t *rows, bool *is_complete)
{
    uint64_t until_ns = clock_mono_ns() + COUNT_NS;
    uint32_t seen = 0;
    int rc = 0;

    *is_complete = true;
    while (rc == 0 && !browsing->is_over && seen < MESSAGES_MAX && clock_mono_ns() < until_ns) {
        rc = browse_next(browsing);
        seen += browsing->count;
        for (uint32_t i = 0; i < browsing->count; i++) {
            const struct browsed_message *message = &browsing->batch[i];
            struct str reason;

            if (message->copy && !message->is_unacked && dead_letter_reason(message->copy, &reason))
                *is_complete &= count_reason(rows, reason);
        }
    }
    *is_complete &= browsing->is_over;
    return rc;
}

static void answer_reasons(struct request *request, json_t *rows, bool is_complete)
{
    json_t *list = json_array();

    for (void *at = json_object_iter(rows); at; at = json_object_iter_next(rows, at))
        json_array_append(list, json_object_iter_value(at));
    request_answer(request, json_pack("{s:o, s:b}", "reasons", list, "complete", is_complete));
}

static void get_reasons(struct request *request)
{
    json_t *rows = json_object();
    struct browsing browsing;
    struct refusal refusal;
    bool is_complete = false;
    int rc = browse_begin_looking(&browsing, request->node, caller_identity(&request->caller),
                                  request->names[0], request->names[1], &refusal);

    browsing.body_max = 0;
    if (rc == 0)
        rc = count_all(&browsing, rows, &is_complete);
    if (rc == 0)
        answer_reasons(request, rows, is_complete);
    else
        object_refuse(request, rc, &refusal);
    browse_end(&browsing);
    json_decref(rows);
}

static const struct admin_operation reason_operations[] = {
    ROUTE("GET", "/api/queues/*/*/dead-letter-reasons", get_reasons, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_NONE, .help = "count the dead letters in a queue by reason",
          .vhost = 1, .reach = REACH_HOME, .needs_leader = true),
};
const struct route_table dead_letter_reason_routes = ROUTE_TABLE(reason_operations);
