/* SPDX-License-Identifier: Apache-2.0 */
/* A look at the messages of a queue: who asks gets them in parts, and where the next one begins. */
#include "admin/api/routes.h"
#include "broker/control/browse.h"

#include "admin/http/http.h"
#include "admin/request/message_filter.h"
#include "admin/request/message_json.h"
#include "admin/request/object_answer.h"
#include "base/clock.h"

/* Of an answer, when nothing else is asked for. */
#define MESSAGES_USUAL 50U
#define MESSAGES_MAX 10000U
#define BODY_USUAL 50000U
/* An answer ends when it has so much, or has taken so long: a filter may find nothing in millions of messages. */
#define ANSWER_BYTES (32U << 20)
#define ANSWER_NS 5000000000U

struct browse_answer {
    json_t *messages;
    struct message_filter filter;
    uint64_t count;    /* wanted */
    uint64_t body_max; /* shown */
    uint64_t bytes;
    uint64_t until_ns;
    bool keeps_last;      /* of more than are wanted; else the first ones */
    bool waits_for_ready; /* what consumers have before the first ready one is left out */
};

/* ---- one message ---- */

static const char *state_of(const struct browsed_message *message)
{
    if (message->due_ms != 0)
        return "delayed";
    return message->is_unacked ? "unacknowledged" : "ready";
}

static json_t *describe(const struct browsed_message *message, uint64_t body_max)
{
    struct message_copy *copy = message->copy;
    json_t *json;
    char place[PLACE_TEXT_MAX];

    if (copy)
        copy->body.len = MIN((uint64_t)copy->body.len, body_max);
    json = copy ? message_json(copy, false) : json_pack("{s:b}", "unreadable", 1);
    place_text(message->place, place);
    json_object_set_new(json, "position", json_string(place));
    json_object_set_new(json, "state", json_string(state_of(message)));
    if (message->due_ms != 0)
        json_object_set_new(json, "due_at", json_integer((json_int_t)message->due_ms));
    json_object_set_new(json, "redelivered", json_boolean(message->is_redelivered));
    return json;
}

static void drop_first(struct browse_answer *answer)
{
    json_t *first = json_array_get(answer->messages, 0);
    uint64_t bytes = json_string_length(json_object_get(first, "payload"));

    answer->bytes -= MIN(answer->bytes, bytes);
    json_array_remove(answer->messages, 0);
}

/* False: the answer is full; `next` is where this message stands. */
static bool add(struct browse_answer *answer, const struct browsed_message *message)
{
    const struct message_copy *copy = message->copy;

    if (answer->waits_for_ready && message->is_unacked && message->due_ms == 0)
        return true;
    answer->waits_for_ready = false;
    if (copy ? !message_filter_takes(&answer->filter, copy) : answer->filter.kind != FILTER_NOTHING)
        return true;
    while (json_array_size(answer->messages) >= answer->count || answer->bytes >= ANSWER_BYTES) {
        if (!answer->keeps_last || json_array_size(answer->messages) == 0)
            return false;
        drop_first(answer);
    }
    json_array_append_new(answer->messages, describe(message, answer->body_max));
    if (copy)
        answer->bytes += copy->body.len + copy->properties.len;
    return true;
}

/* ---- the walk ---- */

/* Returns what browse_next returned. */
static int walk(struct request *request, struct browsing *browsing, struct browse_answer *answer)
{
    int rc = 0;

    while (!browsing->is_over && clock_mono_ns() < answer->until_ns &&
           !http_peer_has_left(request, answer->until_ns - ANSWER_NS)) {
        rc = browse_next(browsing);
        if (rc != 0)
            break;
        for (uint32_t i = 0; i < browsing->count; i++) {
            if (add(answer, &browsing->batch[i]))
                continue;
            browsing->next = browsing->batch[i].place;
            browsing->is_over = false;
            return 0;
        }
    }
    return rc;
}

static bool read_number(struct request *request, const char *name, uint64_t usual, uint64_t max,
                        uint64_t *out)
{
    const char *text = request_argument(request, name);
    char *end = NULL;

    *out = usual;
    if (!text)
        return true;
    *out = strtoull(text, &end, 10);
    if (*text >= '0' && *text <= '9' && *end == '\0' && *out <= max)
        return true;
    request_refuse(request, REQUEST_BAD, "'%s' must be a number of at most %llu", name,
                   (unsigned long long)max);
    return false;
}

/* "end": the last ones, as many as are wanted. "ready": the first that no consumer has. */
static bool is_from(const struct request *request, const char *place)
{
    const char *from = request_argument(request, "from");

    return from && strcmp(from, place) == 0;
}

static bool read_place(struct request *request, struct queue_place *out)
{
    const char *from = request_argument(request, "from");

    *out = QUEUE_PLACE_FIRST;
    if (!from || !*from || is_from(request, "end") || is_from(request, "ready") ||
        place_read(str_from_c(from), out))
        return true;
    request_refuse(request, REQUEST_BAD,
                   "'from' must be 'ready', 'end' or a position from an earlier response");
    return false;
}

/* So many places before the end, over all lanes in the order of delivery. False: it is the beginning. */
static bool go_back(struct browsing *browsing, uint64_t span)
{
    browsing->is_over = false;
    for (uint32_t lane = 0; lane < QUEUE_LANES_MAX; lane++) {
        uint64_t end = browsing->ends[lane];
        if (span < end) {
            browsing->next = (struct queue_place){lane, end - span};
            return true;
        }
        span -= end;
    }
    browsing->next = QUEUE_PLACE_FIRST;
    return false;
}

/* Many places may be empty, or have what is not wanted, so it begins farther ahead until there are enough. */
static int walk_to_end(struct request *request, struct browsing *browsing,
                       struct browse_answer *answer)
{
    uint64_t span = MAX(answer->count, 64U);
    bool has_more = true;
    int rc;

    browsing->is_bounded = true;
    answer->keeps_last = true;
    rc = browse_next(browsing); /* only the first batch tells where the queue ends */
    while (rc == 0 && has_more && json_array_size(answer->messages) < answer->count &&
           clock_mono_ns() < answer->until_ns) {
        json_array_clear(answer->messages);
        answer->bytes = 0;
        has_more = go_back(browsing, span);
        rc = walk(request, browsing, answer);
        span *= 8;
    }
    return rc;
}

static void answer_browse(struct request *request, const struct browsing *browsing,
                          const struct browse_answer *answer)
{
    char next[PLACE_TEXT_MAX];

    place_text(browsing->next, next);
    request_answer(request, json_pack("{s:O, s:o}", "messages", answer->messages, "next",
                                      browsing->is_over ? json_null() : json_string(next)));
}

typedef int begin_fn(struct browsing *browsing, struct node *node, const struct identity *by,
                     struct str vhost, struct str name, struct refusal *refusal);

static void browse(struct request *request, begin_fn *begin, enum delayed_choice delayed)
{
    const char *filter = request_argument(request, "filter");
    struct browse_answer answer = {.filter = message_filter_read(str_from_c(filter)),
                                   .until_ns = clock_mono_ns() + ANSWER_NS,
                                   .waits_for_ready = is_from(request, "ready")};
    struct browsing browsing;
    struct queue_place from;
    struct refusal refusal;
    int rc;

    if (!read_number(request, "count", MESSAGES_USUAL, MESSAGES_MAX, &answer.count) ||
        !read_number(request, "truncate", BODY_USUAL, UINT64_MAX, &answer.body_max) ||
        !read_place(request, &from))
        return;
    answer.messages = json_array();
    rc = begin(&browsing, request->node, caller_identity(&request->caller), request->names[0],
               request->names[1], &refusal);
    browsing.next = from;
    browsing.scope = (struct queue_scope){.has_delay_lane = true, .delayed = delayed};
    browsing.is_over |= delayed == DELAYED_ONLY && browsing.queue.type == QUEUE_STREAM;
    browsing.body_max = message_filter_reads_bodies(&answer.filter) ? UINT64_MAX : answer.body_max;
    if (rc == 0 && !browsing.is_over)
        rc = is_from(request, "end") ? walk_to_end(request, &browsing, &answer)
                                     : walk(request, &browsing, &answer);
    if (rc == 0)
        answer_browse(request, &browsing, &answer);
    else if (rc == ERR_CORRUPT)
        request_refuse(request, REQUEST_UNAVAILABLE, "%s", BROWSE_UNREADABLE);
    else
        object_refuse(request, rc, &refusal);
    browse_end(&browsing);
    json_decref(answer.messages);
}

static void browse_queue(struct request *request)
{
    browse(request, browse_begin_looking, DELAYED_NOT);
}

static void browse_delayed_in_queue(struct request *request)
{
    browse(request, browse_begin_looking, DELAYED_ONLY);
}

static void browse_delayed_in_exchange(struct request *request)
{
    browse(request, browse_begin_exchange, DELAYED_ONLY);
}

/* ---- routes ---- */

static const struct admin_operation browse_operations[] = {
    ROUTE(
        "GET", "/api/queues/*/*/browse", browse_queue, FOR_MANAGEMENT, .outsiders = OUTSIDERS_NONE,
        .help = "look at messages without taking them; ?from (a position, or end), count, filter, "
                "truncate",
        .vhost = 1, .reach = REACH_HOME, .needs_leader = true),
    ROUTE("GET", "/api/queues/*/*/delayed", browse_delayed_in_queue, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_NONE,
          .help = "browse the messages that wait for a delivery time or a retry", .vhost = 1,
          .reach = REACH_HOME, .needs_leader = true),
    ROUTE("GET", "/api/exchanges/*/*/delayed", browse_delayed_in_exchange, FOR_MANAGEMENT,
          .outsiders = OUTSIDERS_NONE,
          .help = "browse the messages that wait in a delayed exchange", .vhost = 1,
          .reach = REACH_DELAYED, .needs_leader = true),
};
const struct route_table browse_routes = ROUTE_TABLE(browse_operations);
