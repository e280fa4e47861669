/* SPDX-License-Identifier: Apache-2.0 */
/* Each shovel is polled. It ends when its queue is empty, when it has moved the backlog that it found, or when it is stuck. */
#include "tools/ctl/move/transfer.h"

#include "base/clock.h"
#include "tools/ctl/move/backlogs.h"
#include "tools/ctl/move/shovels.h"
#include "tools/ctl/move/stream_copies.h"

#include <stdlib.h>
#include <unistd.h>

/* A shovel with a backlog holds up to 16 MiB, so only some run at a time. Small queues cost little, and
 * count only for their first poll. Their starts then overlap, so the old broker never waits for the next ones. */
#define BUSY_MAX 64U
#define SMALL_QUEUE_BYTES (4 << 20)
#define WATCHED_MAX 256U
/* This is longer than a shovel takes to count its source again. */
#define POLL_US 300000U
#define PROGRESS_MS 2000U
/* A shovel is given up when it has moved nothing for so long. */
#define PATIENCE_MS 15000U
/* A shovel that has moved its backlog gets this long for what is still being published. */
#define OVERTIME_MS 10000U
/* The length of a stream is not exact. So its copy has also caught up after some polls in which at most a trickle came. */
#define CALM_POLLS 10U
#define TRICKLE 100

/* The shovel of one queue. */
struct watch {
    struct queue_account *account;
    const char *shovel;
    bool is_stream;
    bool
        awaits_predecessor; /* The shovel of --follow is ending, and the status is still its own. */
    unsigned calm_polls;
    long long forwarded; /* These four are the shovel's counters at the last poll. */
    long long converted;
    long long unchecked;
    long long raw_entries;
    long long
        backlog; /* what account->moved will be when the messages of the start have moved; -1 if not known */
    uint64_t moved_ms;    /* when it last moved a message */
    uint64_t overtime_ms; /* when it had moved the backlog, or 0 */
};

struct transfer {
    struct move *move;
    struct account *account;
    size_t next; /* the first queue of the account that was not looked at */
    struct watch watches[WATCHED_MAX];
    size_t count;
    json_t *statuses;  /* an index of all shovels at the last poll */
    uint64_t moved_ms; /* when any shovel last moved a message */
    int code;
};

static const json_t *status_of(const struct transfer *transfer, const struct watch *watch)
{
    return json_object_get(
        json_object_get(transfer->statuses, json_string_in(watch->account->queue, "vhost")),
        watch->shovel);
}

/* Returns how much a counter has grown since the last poll. A shovel that has restarted counts from 0 again. */
static long long growth_of(const json_t *status, const char *key, long long *last)
{
    long long now = object_number(status, key);
    long long more = now >= *last ? now - *last : now;

    *last = now;
    return more;
}

/* Returns how many messages have moved since the last poll. */
static long long count_moved(struct transfer *transfer, struct watch *watch, const json_t *status)
{
    long long more;

    if (!json_object_get(status, "forwarded"))
        return 0;
    watch->account->converted += growth_of(status, "converted", &watch->converted);
    watch->account->unchecked += growth_of(status, "unchecked", &watch->unchecked);
    watch->account->raw_entries += growth_of(status, "raw_entries", &watch->raw_entries);
    if (object_flag(status, "reversed"))
        return 0;
    more = growth_of(status, "forwarded", &watch->forwarded);
    watch->account->moved += more;
    if (more > 0)
        transfer->moved_ms = watch->moved_ms = clock_mono_ms();
    return more;
}

/* ---- beginning and end ---- */

static void begin(struct transfer *transfer, struct queue_account *account)
{
    struct move *move = transfer->move;
    struct watch *watch = &transfer->watches[transfer->count++];
    const json_t *earlier = objects_find(move->survey.shovels, account->queue, "name");

    *watch = (struct watch){
        .account = account,
        .shovel = shovels_name(move, account->queue),
        .is_stream = object_says(account->queue, "type", "stream"),
        .awaits_predecessor = !move->options.follows && object_flag(earlier, "is_followed"),
        .backlog = -1,
        .moved_ms = clock_mono_ms(),
    };
    (void)count_moved(transfer, watch, status_of(transfer, watch));
    if (watch->is_stream) {
        account->moved =
            MAX(account->moved,
                object_number(objects_find(move->survey.target_queues, account->queue, "name"),
                              "messages"));
        watch->backlog = account->left;
    }
    transfer->code = watch->awaits_predecessor ? shovels_delete(move, account->queue)
                                               : shovels_start(move, account->queue);
}

static bool is_small(const json_t *queue)
{
    return object_number(queue, "message_bytes") > 0 &&
           object_number(queue, "message_bytes") <= SMALL_QUEUE_BYTES;
}

static void begin_more(struct transfer *transfer)
{
    size_t busy = 0;

    for (size_t i = 0; i < transfer->count; i++)
        busy +=
            transfer->watches[i].calm_polls == 0 && !is_small(transfer->watches[i].account->queue);
    while (transfer->code == EXIT_SUCCESS && transfer->next < transfer->account->count &&
           transfer->count < WATCHED_MAX && busy < BUSY_MAX) {
        struct queue_account *account = &transfer->account->queues[transfer->next++];
        if (account->outcome == OUTCOME_OPEN) {
            begin(transfer, account);
            busy++;
        }
    }
}

/* After a failure, a shovel of --follow keeps trying. That of a stream stays until --stop. */
static void end(struct transfer *transfer, struct watch *watch, enum queue_outcome outcome,
                const char *why)
{
    watch->account->outcome = outcome;
    watch->account->why =
        why ? arena_copy(&transfer->move->source.arena, str_from_c(why)).data : NULL;
    if (outcome != OUTCOME_FAILED)
        watch->account->left = 0;
    if (outcome == OUTCOME_GONE || !(transfer->move->options.follows || watch->is_stream))
        transfer->code = shovels_delete(transfer->move, watch->account->queue);
}

/* ---- watching ---- */

static bool is_idle(const json_t *status)
{
    return object_says(status, "state", "running") &&
           object_says(status, "blocked_status", "running") &&
           object_number(status, "pending") == 0 && !object_flag(status, "switching");
}

static bool is_overtime_over(struct watch *watch)
{
    if (watch->overtime_ms == 0 && watch->backlog >= 0 && watch->account->moved > watch->backlog)
        watch->overtime_ms = clock_mono_ms();
    return watch->overtime_ms != 0 && clock_mono_ms() > watch->overtime_ms + OVERTIME_MS;
}

static void watch_stream(struct transfer *transfer, struct watch *watch, const json_t *status,
                         long long more)
{
    struct queue_account *account = watch->account;
    bool has_all = account->moved > 0 && account->moved >= watch->backlog;

    account->left = MAX(watch->backlog - account->moved, 0LL);
    watch->calm_polls = more > TRICKLE ? 0 : watch->calm_polls + is_idle(status);
    if (watch->calm_polls >= (has_all ? 2 : CALM_POLLS) || is_overtime_over(watch))
        end(transfer, watch, OUTCOME_FOLLOWED, NULL);
}

/* The queue must be empty twice with no message in between, because a count may overtake deliveries that are on their way. */
static void watch_queue(struct transfer *transfer, struct watch *watch, const json_t *status,
                        long long more)
{
    struct queue_account *account = watch->account;
    bool has_length = json_object_get(status, "src_messages") != NULL;
    bool is_empty;

    if (has_length)
        account->left = object_number(status, "src_messages") + object_number(status, "pending");
    if (has_length && watch->backlog < 0)
        watch->backlog = account->moved + account->left;
    else if (watch->backlog < 0 && more > 0 && account->moved > account->left)
        watch->backlog =
            account->moved; /* A queue that is short and busy may never show a length. */
    is_empty = has_length && account->left == 0 && is_idle(status);
    if (is_empty && more == 0 && watch->calm_polls > 0)
        end(transfer, watch, OUTCOME_DONE, NULL);
    else if (is_overtime_over(watch) && more > 0)
        end(transfer, watch, OUTCOME_FAILED, "clients still publish to it at the old broker");
    watch->calm_polls = is_empty;
}

static const char *trouble_of(const json_t *status)
{
    if (!status)
        return "its shovel is gone";
    if (object_says(status, "blocked_status", "flow"))
        return "the destination queue accepts no more messages";
    if (object_says(status, "blocked_status", "blocked"))
        return "the new broker blocks publishers, because of an alarm or a limit";
    return json_string_value(json_object_get(status, "reason"));
}

/* The result is that of side_get. */
static json_t *read_again(struct side *source, const json_t *queue, const char *columns)
{
    return side_get(source, side_path(source, "queues", json_string_in(queue, "vhost")),
                    json_string_in(queue, "name"), columns);
}

static bool has_gone(struct side *source, const json_t *queue)
{
    json_decref(read_again(source, queue, "name"));
    return source->status == 404;
}

static const char *why_undelivered(struct move *move, const json_t *queue)
{
    json_t *current = read_again(&move->source, queue, NULL);
    const char *held = account_why_held(move, current);

    json_decref(current);
    return held ? held
                : "the old broker does not deliver them; it may have a single active consumer";
}

/* Shovels share their connections, so one without trouble may merely be waiting for the others. */
static void watch_for_trouble(struct transfer *transfer, struct watch *watch, const json_t *status)
{
    const char *trouble = trouble_of(status);
    uint64_t since_ms =
        trouble ? watch->moved_ms : MAX(watch->moved_ms, transfer->moved_ms) + PATIENCE_MS;

    if (trouble && strstr(trouble, "NOT_FOUND") &&
        has_gone(&transfer->move->source, watch->account->queue))
        end(transfer, watch, OUTCOME_GONE, "it has expired or was deleted at the old broker");
    else if (clock_mono_ms() <= since_ms + PATIENCE_MS)
        return;
    else if (trouble)
        end(transfer, watch, OUTCOME_FAILED, trouble);
    else if (is_idle(status))
        end(transfer, watch, OUTCOME_FAILED,
            why_undelivered(transfer->move, watch->account->queue));
    else
        end(transfer, watch, OUTCOME_FAILED, "the remote broker does not answer its shovel");
}

static void watch_one(struct transfer *transfer, struct watch *watch)
{
    const json_t *status = status_of(transfer, watch);
    long long more = count_moved(transfer, watch, status);

    if (watch->awaits_predecessor) {
        if (!status) {
            watch->awaits_predecessor = false;
            watch->forwarded = watch->converted = watch->unchecked = 0;
            watch->moved_ms = clock_mono_ms();
            transfer->code = shovels_start(transfer->move, watch->account->queue);
        }
    } else if (transfer->move->options.follows) {
        if (object_says(status, "state", "running") || more > 0)
            end(transfer, watch, OUTCOME_FOLLOWED, NULL);
    } else if (watch->is_stream) {
        watch_stream(transfer, watch, status, more);
    } else {
        watch_queue(transfer, watch, status, more);
    }
    if (watch->account->outcome == OUTCOME_OPEN)
        watch_for_trouble(transfer, watch, status);
}

static void poll_shovels(struct transfer *transfer)
{
    struct side *node = move_own_side(transfer->move);
    json_t *list = side_get(node, "shovels", transfer->move->options.vhost, NULL);

    if (!list)
        transfer->code = side_complain(node, "read the shovels of");
    json_decref(transfer->statuses);
    transfer->statuses = objects_index(list);
    json_decref(list);
    for (size_t i = transfer->count; i-- > 0 && transfer->code == EXIT_SUCCESS;) {
        watch_one(transfer, &transfer->watches[i]);
        if (transfer->watches[i].account->outcome != OUTCOME_OPEN)
            transfer->watches[i] = transfer->watches[--transfer->count];
    }
}

/* A queue confirms a message that its limit drops, so a shovel would not notice the loss. */
static int keep_endangered_backlogs(struct move *move, struct account *account)
{
    json_t *found = json_object();
    int code = backlogs_judge(move, found);

    for (size_t i = 0; i < account->count && code == EXIT_SUCCESS; i++) {
        struct queue_account *each = &account->queues[i];
        const json_t *row = objects_find(found, each->queue, "name");

        json_object_set(each->queue, REMOTE_LIMITS, json_object_get(row, REMOTE_LIMITS));
        if (!json_object_get(row, "why") || each->outcome != OUTCOME_OPEN)
            continue;
        each->outcome = OUTCOME_FAILED;
        each->left = object_number(row, "messages");
        each->why = arena_copy(&move->source.arena, json_text(json_object_get(row, "why"))).data;
        code = shovels_delete(move, each->queue);
    }
    json_decref(found);
    return code;
}

int transfer_run(struct move *move, struct account *account)
{
    struct transfer transfer = {
        .move = move, .account = account, .code = keep_endangered_backlogs(move, account)};
    uint64_t told_ms = clock_mono_ms();

    if (transfer.code == EXIT_SUCCESS)
        transfer.code = stream_copies_prepare(move);
    for (;;) {
        poll_shovels(&transfer);
        begin_more(&transfer);
        if (transfer.code != EXIT_SUCCESS || transfer.count == 0)
            break;
        if (clock_mono_ms() >= told_ms + PROGRESS_MS) {
            account_print_totals(account, move);
            told_ms = clock_mono_ms();
        }
        usleep(POLL_US);
    }
    json_decref(transfer.statuses);
    return transfer.code;
}
