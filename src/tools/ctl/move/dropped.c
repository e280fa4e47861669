/* SPDX-License-Identifier: Apache-2.0 */
/* The queue is declared first and deleted last, so it shows a later run where something is left to remove. */
#include "tools/ctl/move/dropped.h"

#include "base/clock.h"
#include "base/escape.h"
#include "links/run/own_policies.h"
#include "tools/ctl/move/shovels.h"
#include "tools/ctl/move/transfer.h"

#include <stdlib.h>
#include <unistd.h>

#define FALLBACK_POLICY MIGRATION_DROPPED ".fallback"
#define FALLBACK_PRIORITY (-2000000000)
#define POLL_US 200000U
#define PATIENCE_MS 20000U
/* RabbitMQ requeues and dead-letters shortly after it has closed a channel, and nothing shows when it is done. */
#define SETTLE_US 1000000U

static const char *const policy_kinds[] = {"policies", "operator-policies"};

/* A vhost of one broker. The functions that take it return false if a request has failed, and the side says why. */
struct place {
    struct side *side;
    const char *vhost;
};

static const char *path_of(const struct place *place, const char *kind, const char *rest)
{
    return arena_print(&place->side->arena, "/api/%s/%s",
                       side_path(place->side, kind, place->vhost), rest)
        .data;
}

/* Takes `body`. A request without one deletes, and what is missing counts as deleted. */
static bool change(const struct place *place, const char *method, const char *kind,
                   const char *rest, json_t *body)
{
    json_t *answer = side_call(place->side, method, path_of(place, kind, rest), body);
    bool has_worked = answer || (!body && place->side->status == 404);

    json_decref(answer);
    json_decref(body);
    return has_worked;
}

static int complain(const struct place *place, const char *action)
{
    struct side *side = place->side;

    return side_complain(
        side, arena_print(&side->arena, "%s in vhost '%s' of", action, place->vhost).data);
}

/* ---- the beginning ---- */

static bool outrank_limits(const struct place *place)
{
    bool has_worked = true;

    for (size_t i = 0; i < ARRAY_LEN(policy_kinds) && has_worked; i++) {
        json_t *policies = side_get(place->side, policy_kinds[i], place->vhost, NULL);
        json_t *own = policies ? own_policy_needed(policies, STR(MIGRATION_DROPPED)) : NULL;

        has_worked =
            policies && (!own || change(place, "PUT", policy_kinds[i], MIGRATION_DROPPED, own));
        json_decref(policies);
    }
    return has_worked;
}

static bool declare_queue(const struct place *place)
{
    return change(place, "PUT", "queues", MIGRATION_DROPPED,
                  json_pack("{s:b, s:{s:s, s:i}}", "durable", true, "arguments", "x-queue-type",
                            "quorum", "x-delivery-limit", FORWARDING_DELIVERY_LIMIT));
}

/* Expired and rejected messages match no binding, so they are dropped as they were before the move. */
static bool set_up(struct place *place)
{
    return declare_queue(place) &&
           change(place, "PUT", "exchanges", MIGRATION_DROPPED,
                  json_pack("{s:s, s:b}", "type", "headers", "durable", true)) &&
           change(place, "POST", "bindings", "e/" MIGRATION_DROPPED "/q/" MIGRATION_DROPPED,
                  json_pack("{s:s, s:{s:s, s:s}}", "routing_key", "", "arguments", "x-match",
                            "all-with-x", "x-last-death-reason", "delivery_limit")) &&
           change(place, "PUT", "policies", FALLBACK_POLICY,
                  json_pack("{s:s, s:s, s:i, s:{s:s}}", "pattern", "^(?!tokkimq[.]migration)",
                            "apply-to", "quorum_queues", "priority", FALLBACK_PRIORITY,
                            "definition", "dead-letter-exchange", MIGRATION_DROPPED)) &&
           outrank_limits(place);
}

/* A refusal does not stop the move, because a user with fewer permissions can move messages too. */
int dropped_begin(struct move *move)
{
    struct place place = {.side = move_remote_side(move)};
    json_t *queues;

    json_object_foreach(move->protected_queues, place.vhost, queues)
    {
        if (set_up(&place))
            continue;
        if (place.side->status / 100 != 4)
            return complain(&place, "set up a dead-letter queue");
        json_object_clear(queues);
        escape_print_line(
            stderr, "Warning: Quorum queues of vhost '%s' have a delivery limit. " DROPPED_RISK,
            place.vhost, place.side->error);
    }
    return EXIT_SUCCESS;
}

/* ---- the end ---- */

/* RabbitMQ 3.13 goes on listing the consumers of a deleted quorum queue, but without their channels. A new consumer may
 * lack its channel too, so the queue must be gone, or be a successor that has no consumer. */
static bool is_left_over(const json_t *consumer, const json_t *queues)
{
    const json_t *queue =
        objects_first(queues, "name", json_string_in(json_object_get(consumer, "queue"), "name"));
    const json_t *count = json_object_get(queue, "consumers");

    if (!queues || json_object_size(json_object_get(consumer, "channel_details")) > 0)
        return false;
    return !queue || (json_is_integer(count) && json_integer_value(count) == 0);
}

/* The remote broker requeues for a shovel whose node has lost power only when it misses the heartbeats. */
static bool has_shovel_consumer(const struct place *remote)
{
    json_t *consumers =
        side_get(remote->side, "consumers", remote->vhost, "consumer_tag,queue,channel_details");
    json_t *queues = NULL;
    bool has_any = false;

    if (objects_first(consumers, "consumer_tag", MIGRATION_UNCOUNTED_TAG))
        queues = side_get(remote->side, "queues", remote->vhost, "name,consumers");
    FOR_EACH_OBJECT (consumer, consumers)
        has_any |= object_says(consumer, "consumer_tag", MIGRATION_UNCOUNTED_TAG) &&
                   !is_left_over(consumer, queues);
    json_decref(queues);
    json_decref(consumers);
    return has_any;
}

static bool await_shovels(struct move *move, const struct place *remote)
{
    uint64_t deadline_ms = clock_mono_ms() + PATIENCE_MS;

    while (shovels_read_queues(move, remote->vhost) || has_shovel_consumer(remote)) {
        if (clock_mono_ms() > deadline_ms) {
            remote->side->error = "a shovel of the move still reads there";
            return false;
        }
        usleep(POLL_US);
    }
    if (!side_is_tokkimq(remote->side))
        usleep(SETTLE_US);
    return true;
}

static bool end_dead_lettering(struct move *move, struct place *remote)
{
    return await_shovels(move, remote) &&
           change(remote, "DELETE", "policies", FALLBACK_POLICY, NULL) &&
           change(remote, "DELETE", "exchanges", MIGRATION_DROPPED, NULL);
}

/* Statistics lag behind, and a quorum queue refuses a deletion with if-empty. So this asks for a message. */
static bool is_empty(const struct place *place)
{
    json_t *request = json_pack("{s:i, s:s, s:s, s:i}", "count", 1, "ackmode", "ack_requeue_true",
                                "encoding", "base64", "truncate", 1);
    json_t *messages =
        side_call(place->side, "POST", path_of(place, "queues", MIGRATION_DROPPED "/get"), request);
    bool has_none =
        place->side->status == 404 || (json_is_array(messages) && json_array_size(messages) == 0);

    json_decref(messages);
    json_decref(request);
    return has_none;
}

/* A broker that refuses to delete operator policies has also refused to set ours. */
static bool delete_queue(const struct place *place)
{
    for (size_t i = 0; i < ARRAY_LEN(policy_kinds); i++)
        if (!change(place, "DELETE", policy_kinds[i], MIGRATION_DROPPED, NULL) &&
            place->side->status / 100 != 4)
            return false;
    return change(place, "DELETE", "queues", MIGRATION_DROPPED, NULL);
}

/* The move cannot tell its own interruption from a consumer's last failure, so the operator decides. */
static bool name_or_delete(const struct place *place)
{
    if (is_empty(place))
        return delete_queue(place);
    escape_print_line(stderr,
                      "Warning: Queue '" MIGRATION_DROPPED
                      "' in vhost '%s' of %s keeps messages that exceeded a delivery limit during "
                      "the move, because a consumer failed or the move was interrupted. Their "
                      "header x-last-death-queue names their queue. Move them there, or purge them",
                      place->vhost, place->side->shown);
    return true;
}

static int import_kept(struct move *move, const struct place *remote, json_t *queue)
{
    const struct place own = {&move->target, remote->vhost};
    struct queue_account row = {.queue = queue};
    int code;

    if (!declare_queue(&own) || !outrank_limits(&own))
        return complain(&own, "declare queue '" MIGRATION_DROPPED "'");
    code = transfer_run(move, &(struct account){.queues = &row, .count = 1});
    account_print_queue(&row, move);
    if (code == EXIT_SUCCESS && (row.outcome != OUTCOME_DONE || !await_shovels(move, remote)))
        return EXIT_UNAVAILABLE;
    return code;
}

static int end_at(struct move *move, struct place *place, json_t *queue)
{
    bool is_remote = place->side == move_remote_side(move);
    int code = EXIT_SUCCESS;

    if (is_remote && !end_dead_lettering(move, place))
        return complain(place, "remove the move's dead-letter policy");
    if (is_remote && !move->options.is_export && !is_empty(place))
        code = import_kept(move, place, queue);
    if (code == EXIT_SUCCESS && !name_or_delete(place))
        return complain(place, "delete queue '" MIGRATION_DROPPED "'");
    return code;
}

static int end_at_side(struct move *move, struct side *side)
{
    json_t *queues = side_get(side, "queues", move->options.vhost, "vhost,name&disable_stats=true");
    int code = queues ? EXIT_SUCCESS : side_complain(side, "read the queues of");

    FOR_EACH_OBJECT (queue, queues)
        if (object_says(queue, "name", MIGRATION_DROPPED) &&
            end_at(move, &(struct place){side, json_string_in(queue, "vhost")}, queue) !=
                EXIT_SUCCESS)
            code = EXIT_UNAVAILABLE;
    json_decref(queues);
    return code;
}

int dropped_end(struct move *move)
{
    int code = end_at_side(move, move_remote_side(move));

    return code == EXIT_SUCCESS ? end_at_side(move, move_own_side(move)) : code;
}

static void stop_at(struct move *move, const json_t *shovel)
{
    struct side side = {0};
    struct place remote = {&side, json_string_in(shovel, "vhost")};
    struct address address;
    char why[URI_ERROR_MAX];

    if (address_parse(json_text(json_object_get(shovel, "uri")), &address, why) == 0 &&
        side_open_remote(&side, json_string_in(shovel, "management"), &address) &&
        !(side_describe(&side) && end_dead_lettering(move, &remote) && name_or_delete(&remote)))
        escape_print_line(stderr,
                          "Warning: Vhost '%s' of %s still has the policy, exchange and queue "
                          "whose names begin with '" MIGRATION_DROPPED
                          "': %s. Delete them there, or run the last step of the move",
                          remote.vhost, side.shown, side.error);
    side_close(&side);
}

void dropped_stop(struct move *move)
{
    const char *vhost;
    const char *name;
    json_t *shovels;
    json_t *shovel;

    json_object_foreach(move->survey.shovels, vhost, shovels)
    {
        json_object_foreach(shovels, name, shovel)
        {
            if (address_is_http(json_text(json_object_get(shovel, "management")))) {
                stop_at(move, shovel);
                break;
            }
        }
    }
}
