/* SPDX-License-Identifier: Apache-2.0 */
/* A shovel sees only ready messages, so the source's own statistics have the last word on what is left. */
#include "tools/ctl/move/account.h"

#include "base/clock.h"
#include "base/escape.h"
#include "base/mem.h"
#include "broker/policy/queue_controls.h"
#include "links/run/forwarding_names.h"
#include "tools/ctl/move/survey.h"

#include <stdlib.h>
#include <unistd.h>

#define POLL_US 500000U

static json_t *index_of(const struct account *account)
{
    json_t *index = json_object();

    for (size_t i = 0; i < account->count; i++)
        objects_put(index, account->queues[i].queue);
    return index;
}

void account_add_survey(struct account *account, const struct move *move)
{
    json_t *known = index_of(account);
    size_t most = account->count + json_array_size(move->survey.queues) + 1;

    account->queues = mem_resize(account->queues, most * sizeof *account->queues);
    FOR_EACH_OBJECT (queue, move->survey.queues) {
        const char *why = survey_why_it_stays(move, queue);
        if (!objects_find(known, queue, "name"))
            account->queues[account->count++] = (struct queue_account){
                .queue = json_incref(queue),
                .outcome = why ? OUTCOME_STAYS : OUTCOME_OPEN,
                .left = object_number(queue, "messages"),
                .why = why,
            };
    }
    json_decref(known);
}

void account_fini(struct account *account)
{
    for (size_t i = 0; i < account->count; i++)
        json_decref(account->queues[i].queue);
    mem_free(account->queues);
}

/* ---- verification ---- */

const char *account_why_held(const struct move *move, const json_t *queue)
{
    if (object_flag(queue, CONTROL_DELIVERY_PAUSED))
        return "the queue is paused. Resume it, and run the command again";
    if (side_is_tokkimq(&move->source) && survey_queue_rule(queue, "rate-limit"))
        return "its rate limit holds them back. Remove it, and run the command again";
    return NULL;
}

static const char *why_left(const struct move *move, const json_t *queue)
{
    const char *held = account_why_held(move, queue);

    if (object_number(queue, "messages_unacknowledged") > 0)
        return "clients of the old broker hold them unacknowledged";
    if (object_number(queue, "messages_delayed") > 0)
        return "it has delayed messages. Run the command again when they are due";
    return held ? held : "the old broker still counts them, so a client may still publish there";
}

static bool has_failure(const struct account *account)
{
    for (size_t i = 0; i < account->count; i++)
        if (account->queues[i].outcome == OUTCOME_FAILED)
            return true;
    return false;
}

/* Takes what is left of the queues that are done from a listing. False: all are empty. */
static bool count_what_is_left(struct account *account, const struct move *move,
                               const json_t *queues)
{
    json_t *listed = objects_index(queues);
    bool has_any = false;

    for (size_t i = 0; i < account->count; i++) {
        struct queue_account *each = &account->queues[i];
        const json_t *row = objects_find(listed, each->queue, "name");
        if (json_object_get(row, "messages") &&
            (each->outcome == OUTCOME_STAYS || each->outcome == OUTCOME_FAILED) &&
            (each->moved == 0 || !object_says(row, "type", "stream")))
            each->left = object_number(row, "messages");
        if (each->outcome != OUTCOME_DONE)
            continue;
        each->left = object_number(row, "messages");
        each->why = each->left > 0 ? why_left(move, row) : NULL;
        has_any |= each->left > 0;
    }
    json_decref(listed);
    return has_any;
}

static bool has_new_queue(const struct account *account, const struct move *move,
                          const json_t *queues)
{
    json_t *known = index_of(account);
    bool has_any = false;

    FOR_EACH_OBJECT (queue, queues)
        has_any |= !objects_find(known, queue, "name") && !survey_why_it_stays(move, queue);
    json_decref(known);
    return has_any;
}

/* A queue that has gone during the move may have been declared again, and have new messages. */
static bool reopen_redeclared(struct account *account, const struct move *move,
                              const json_t *queues)
{
    json_t *listed = objects_index(queues);
    bool has_any = false;

    for (size_t i = 0; i < account->count; i++) {
        struct queue_account *each = &account->queues[i];
        json_t *row = objects_find(listed, each->queue, "name");

        if (each->outcome != OUTCOME_GONE || !row || survey_why_it_stays(move, row))
            continue;
        json_decref(each->queue);
        each->queue = json_incref(row);
        each->outcome = OUTCOME_OPEN;
        each->left = object_number(row, "messages");
        each->why = NULL;
        has_any = true;
    }
    json_decref(listed);
    return has_any;
}

int account_verify(struct account *account, struct move *move, bool *has_more)
{
    bool is_ours = side_is_tokkimq(&move->source);
    uint64_t until_ms =
        clock_mono_ms() + (is_ours ? 2 * TOKKIMQ_STATISTICS_MS : 3 * RABBITMQ_STATISTICS_MS);
    json_t *queues;

    if (!is_ours) /* An old count of 0 proves nothing. */
        sleep(RABBITMQ_STATISTICS_MS / 1000);
    else if (has_failure(account)) /* The last count of a failed shovel is outdated. */
        sleep(TOKKIMQ_STATISTICS_MS / 1000);
    while ((queues = survey_queues(move, &move->source)) &&
           count_what_is_left(account, move, queues) && clock_mono_ms() < until_ms) {
        json_decref(queues);
        usleep(POLL_US);
    }
    if (!queues)
        return side_complain(&move->source, "verify that the queues are empty at");
    *has_more = reopen_redeclared(account, move, queues) || has_new_queue(account, move, queues);
    for (size_t i = 0; i < account->count; i++) {
        if (account->queues[i].outcome == OUTCOME_DONE && account->queues[i].left > 0) {
            account->queues[i].outcome = OUTCOME_OPEN;
            *has_more = true;
        }
    }
    json_decref(queues);
    return EXIT_SUCCESS;
}

/* ---- output ---- */

static bool is_unfinished(const struct queue_account *each)
{
    return each->outcome == OUTCOME_OPEN || each->outcome == OUTCOME_FAILED;
}

void account_print_totals(const struct account *account, const struct move *move)
{
    long long moved = 0;
    long long left = account->delayed;
    size_t planned = 0;
    size_t done = 0;

    for (size_t i = 0; i < account->count; i++) {
        const struct queue_account *each = &account->queues[i];
        if (each->outcome == OUTCOME_STAYS)
            continue;
        planned++;
        done += !is_unfinished(each);
        moved += each->moved;
        left += each->left;
    }
    if (move->options.follows)
        printf("%zu of %zu queues are followed until: %s --stop\n", done, planned,
               move->options.command);
    else
        printf("%zu of %zu queues done, %lld messages moved, %lld left\n", done, planned, moved,
               left);
}

void account_print_queue(const struct queue_account *each, const struct move *move)
{
    bool is_stream = object_says(each->queue, "type", "stream");
    const char *why = each->why;
    char followed[64];

    snprintf(followed, sizeof followed, "it is followed until: %s --stop", move->options.command);
    if (each->outcome == OUTCOME_FOLLOWED && !why)
        why = followed;
    else if (each->outcome == OUTCOME_OPEN && !why)
        why = "the command has ended before this queue was done";
    escape_print_line(is_unfinished(each) ? stderr : stdout,
                      "%s '%s' in vhost '%s'%s: %lld messages %s, %lld left%s%s",
                      is_stream ? "Stream" : "Queue", json_string_in(each->queue, "name"),
                      json_string_in(each->queue, "vhost"),
                      each->outcome == OUTCOME_FAILED ? " has failed" : "", each->moved,
                      is_stream ? "copied" : "moved", each->left, why ? "; " : "", why ? why : "");
    if (each->converted > 0)
        printf("  At least %lld of them were converted between AMQP 1.0 and AMQP 0-9-1\n",
               each->converted);
    if (each->raw_entries > 0)
        printf("  %lld entries have an unknown format or compression, so each became the body of "
               "one message\n",
               each->raw_entries);
    if (each->unchecked > 0)
        printf(
            "  %lld of them were read over AMQP 0-9-1, without any fields that only AMQP 1.0 has\n",
            each->unchecked);
}

void account_name_vanished(const struct move *move)
{
    json_t *listed = objects_index(move->survey.queues);
    const char *vhost;
    const char *name;
    json_t *queues;
    json_t *queue;

    json_object_foreach(move->survey.shovels, vhost, queues)
    {
        json_object_foreach(queues, name, queue)
        {
            if (object_flag(queue, "is_followed") && !objects_find(listed, queue, "name"))
                escape_print_line(
                    stdout,
                    "Queue '%s' in vhost '%s' has expired or was deleted at the old broker. What "
                    "it held then, or was sent to its name there later, has not moved",
                    name, vhost);
        }
    }
    json_decref(listed);
}

int account_name_unproven(struct move *move)
{
    json_t *queues = side_get(move_own_side(move), "queues", move->options.vhost, "vhost,name");
    int code = EXIT_SUCCESS;

    if (!queues)
        return side_complain(move_own_side(move), "read the queues of");
    FOR_EACH_OBJECT (queue, queues) {
        if (!object_says(queue, "name", FORWARDING_UNPROVEN))
            continue;
        escape_print_line(stderr,
                          "Queue '" FORWARDING_UNPROVEN "' in vhost '%s' keeps copies of forwarded "
                          "messages that may have missed a queue, if bindings were deleted while "
                          "the forwarding stood still. In that case, republish them with a shovel "
                          "that names no destination queue or exchange. Then delete this queue",
                          json_string_in(queue, "vhost"));
        code = EXIT_UNAVAILABLE;
    }
    json_decref(queues);
    return code;
}

void account_name_delayed(struct account *account, struct move *move)
{
    json_t *exchanges = survey_delaying_exchanges(move);

    if (!exchanges)
        escape_print_line(stderr,
                          "The exchanges of the old broker cannot be read, so delayed messages "
                          "may be left there: %s. Keep the old broker, and run the command again",
                          move->source.error);
    FOR_EACH_OBJECT (exchange, exchanges) {
        const long long count = object_number(exchange, "messages_delayed");

        escape_print_line(stderr,
                          "Exchange '%s' in vhost '%s': %lld delayed messages left. Keep the old "
                          "broker, and run the command again when they are due",
                          json_string_in(exchange, "name"), json_string_in(exchange, "vhost"),
                          count);
        account->delayed += count;
    }
    json_decref(exchanges);
}

bool account_close(const struct account *account, const struct move *move)
{
    long long unchecked = 0;
    bool is_whole = true;

    for (size_t i = 0; i < account->count; i++) {
        if (!move->options.follows || is_unfinished(&account->queues[i]))
            account_print_queue(&account->queues[i], move);
        is_whole &= !is_unfinished(&account->queues[i]);
        unchecked += account->queues[i].unchecked;
    }
    if (unchecked > 0 && !move->options.follows)
        printf("In all, %lld messages were read over AMQP 0-9-1. If clients of AMQP 1.0 have "
               "published some, those may have lost fields\n",
               unchecked);
    account_print_totals(account, move);
    return is_whole;
}
