/* SPDX-License-Identifier: Apache-2.0 */
/* BEGIN, COMMIT and ABORT: frames are kept, checked at the commit, and applied as one transaction of the log. */
#include "proto/stomp/conn.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/limits/disk_budget.h"
#include "broker/limits/share_growth.h"
#include "broker/ops/settle_check.h"
#include "broker/ops/transaction.h"

/* They are searched one by one. */
#define TRANSACTIONS_MAX 1024U
/* A commit takes one turn, in which the other connections of the shard wait. */
#define ACTIONS_MAX 65536U

/* A SEND, ACK or NACK. */
struct action {
    enum action_kind { ACTION_SEND, ACTION_SETTLE, ACTION_APPLIED } kind;
    union {
        struct message message; /* holds a reference */
        struct stomp_settlement settlement;
    };
    struct str receipt; /* of a SEND, for after the commit; heap, or without data */
};

/* Owner: stomp_conn.transactions. Thread: its shard's. Freed by: COMMIT, ABORT, the connection's end. */
struct stomp_transaction {
    struct list link;
    struct str id; /* heap */
    struct ring actions;
    struct settle_check settle_check;
    struct share_claim claim; /* of its messages */
    struct disk_need need;    /* of those that are checked */
    uint32_t checked;         /* so many actions were found possible by COMMIT */
    bool settles_last;        /* Its commit has begun, and settles when the messages are safe. */
};

static struct action *action_at(const struct stomp_transaction *transaction, uint32_t i)
{
    return RING_AT(&transaction->actions, struct action, i);
}

static void free_transaction(struct stomp_conn *conn, struct stomp_transaction *transaction)
{
    struct broker_shard *broker = conn->client.broker;

    for (uint32_t i = 0; i < transaction->actions.count; i++) {
        struct action *action = action_at(transaction, i);
        conn->client.base.safety.held_back -= action->kind == ACTION_SEND;
        if (action->kind == ACTION_SEND)
            message_unref(broker->shard, &broker->queues.descriptors, &action->message);
        stomp_release(conn, sizeof *action + action->receipt.len);
        str_free(action->receipt);
    }
    share_give_back(&transaction->claim);
    list_remove(&transaction->link);
    conn->transaction_count--;
    str_free(transaction->id);
    mem_free(transaction->actions.items);
    mem_free(transaction);
}

void stomp_abort_all(struct stomp_conn *conn)
{
    LIST_FOR_EACH_SAFE (link, &conn->transactions)
        free_transaction(conn, CONTAINER_OF(link, struct stomp_transaction, link));
}

uint64_t stomp_transactions_memory(struct client *client)
{
    uint64_t bytes = 0;

    LIST_FOR_EACH (link, &STOMP_OF(client, client)->transactions) {
        const struct stomp_transaction *transaction =
            CONTAINER_OF(link, struct stomp_transaction, link);

        for (uint32_t i = 0; i < transaction->actions.count; i++) {
            const struct action *action = action_at(transaction, i);

            if (action->kind == ACTION_SEND)
                bytes += sizeof *action + action->receipt.len + entry_bytes(&action->message);
        }
    }
    return bytes;
}

/* ---- finding one ---- */

static struct stomp_transaction *find(const struct stomp_conn *conn, struct str id)
{
    LIST_FOR_EACH (link, &conn->transactions) {
        struct stomp_transaction *transaction = CONTAINER_OF(link, struct stomp_transaction, link);
        if (str_equals(transaction->id, id))
            return transaction;
    }
    return NULL;
}

enum stomp_result stomp_find_transaction(struct stomp_conn *conn, const struct stomp_frame *frame,
                                         struct stomp_transaction **out)
{
    struct str id = stomp_header(frame, STR("transaction"));

    *out = id.data ? find(conn, id) : NULL;
    if (id.data && !*out)
        return stomp_reject(conn, "Bad transaction", "Invalid transaction identifier: \"%.*s\"\n",
                            STR_ARG(id));
    return FRAME_DONE;
}

static enum stomp_result reject_unnamed(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    return stomp_reject(conn, "Missing transaction",
                        "\"%.*s\" must include a 'transaction' header\n", STR_ARG(frame->command));
}

/* NULL: the frame was rejected. */
static struct stomp_transaction *require(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct stomp_transaction *transaction;

    if (stomp_find_transaction(conn, frame, &transaction) == FRAME_DONE && !transaction)
        reject_unnamed(conn, frame);
    return transaction;
}

/* ---- filling it ---- */

enum stomp_result stomp_on_begin(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct str id = stomp_header(frame, STR("transaction"));
    struct stomp_transaction *transaction;

    if (!id.data)
        return reject_unnamed(conn, frame);
    if (id.len > STOMP_NAME_MAX)
        return stomp_reject_header(conn, STR("transaction"));
    transaction = find(conn, id);
    if (transaction) /* RabbitMQ begins anew, too */
        free_transaction(conn, transaction);
    if (conn->transaction_count == TRANSACTIONS_MAX)
        return stomp_fail(conn, "Bad transaction", "Too many transactions are open");
    transaction = mem_alloc_zero(sizeof *transaction);
    transaction->id = str_dup(id);
    list_push_back(&conn->transactions, &transaction->link);
    conn->transaction_count++;
    return FRAME_DONE;
}

static enum stomp_result add_action(struct stomp_conn *conn, struct stomp_transaction *transaction,
                                    struct action action)
{
    bool is_send = action.kind == ACTION_SEND;

    if (is_send && conn->progress.receipt.data)
        action.receipt = str_dup(conn->progress.receipt);
    *RING_PUSH(&transaction->actions, struct action) = action;
    stomp_keep(conn, sizeof action + action.receipt.len);
    if (conn->client.state == CLIENT_OPEN && transaction->actions.count > ACTIONS_MAX)
        return stomp_fail(conn, "Bad transaction", "A transaction may have 65,536 frames");
    return is_send ? FRAME_ANSWERED : FRAME_DONE;
}

enum stomp_result stomp_defer_send(struct stomp_conn *conn, struct stomp_transaction *transaction,
                                   const struct message *message)
{
    struct broker_shard *broker = conn->client.broker;
    struct refusal refusal;

    if (share_take_for_transaction(&transaction->claim, conn->session.vhost, entry_bytes(message),
                                   &refusal) != 0) {
        message_unref(broker->shard, &broker->queues.descriptors, message);
        return stomp_fail(conn, "Bad transaction", refusal.text);
    }
    conn->client.flow.has_published = true;
    conn->client.base.safety.held_back++;
    return add_action(conn, transaction, (struct action){.kind = ACTION_SEND, .message = *message});
}

enum stomp_result stomp_defer_settlement(struct stomp_conn *conn,
                                         struct stomp_transaction *transaction,
                                         const struct stomp_settlement *settlement)
{
    return add_action(conn, transaction,
                      (struct action){.kind = ACTION_SETTLE, .settlement = *settlement});
}

/* ---- its end ---- */

/* Only now is it routed, so only now do its further copies count for max-bytes. */
static int check_send(struct stomp_conn *conn, struct stomp_transaction *transaction,
                      struct message *message, struct refusal *refusal)
{
    int rc = client_check(&conn->client, &conn->session, message, refusal);
    const struct route_cache *route = conn->session.route;
    uint64_t further_bytes =
        rc == 0 ? share_growth_at_commit(message, route->copies, route->count) : 0;

    if (rc == 0)
        disk_need_add(&transaction->need, &conn->session, message);
    if (further_bytes == 0)
        return rc;
    return share_take_for_transaction(&transaction->claim, conn->session.vhost, further_bytes,
                                      refusal);
}

static int repeat_later(struct stomp_conn *conn)
{
    conn->client.flow.has_published = true;
    conn->client.awaits_resume = true;
    return ERR_AGAIN;
}

static int take_room(struct stomp_conn *conn, struct disk_need need, struct refusal *refusal)
{
    enum disk_verdict verdict =
        disk_budget_take(conn->client.broker->node, need, "transaction", refusal);

    if (verdict == DISK_GRANTED)
        return 0;
    return verdict == DISK_REFUSED ? ERR_REFUSED : repeat_later(conn);
}

static int check_settlements(struct stomp_conn *conn, struct stomp_transaction *transaction,
                             struct refusal *refusal)
{
    int rc;

    for (uint32_t i = 0; i < transaction->actions.count; i++)
        if (action_at(transaction, i)->kind == ACTION_SETTLE)
            stomp_check_settlement(conn, &action_at(transaction, i)->settlement,
                                   &transaction->settle_check);
    rc = settle_check_verdict(&transaction->settle_check, &conn->session, refusal);
    return rc == ERR_AGAIN ? repeat_later(conn) : rc;
}

/* Before anything is applied: may every message be published, and every delivery be settled? Errors as of client_check. */
static int check(struct stomp_conn *conn, struct stomp_transaction *transaction,
                 struct refusal *refusal)
{
    int rc;

    for (; transaction->checked < transaction->actions.count; transaction->checked++) {
        struct action *action = action_at(transaction, transaction->checked);
        rc = action->kind == ACTION_SEND ? check_send(conn, transaction, &action->message, refusal)
                                         : 0;
        if (rc != 0)
            return rc;
    }
    rc = check_settlements(conn, transaction, refusal);
    return rc != 0 ? rc : take_room(conn, transaction->need, refusal);
}

/* It fails only when an exchange or a permission has gone since the check. */
static void apply(struct stomp_conn *conn, struct action *action)
{
    struct refusal refusal;

    conn->client.base.safety.held_back -= action->kind == ACTION_SEND;
    if (action->kind == ACTION_SETTLE)
        stomp_settle(conn, &action->settlement);
    else if (client_publish(&conn->client, &conn->session, &action->message, false, &refusal) < 0)
        stomp_fail(conn, "Processing error",
                   "An exchange or a permission changed during the commit, which is incomplete");
    action->kind = ACTION_APPLIED;
}

static bool has_action(const struct stomp_transaction *transaction, enum action_kind kind)
{
    for (uint32_t i = 0; i < transaction->actions.count; i++)
        if (action_at(transaction, i)->kind == kind)
            return true;
    return false;
}

static bool has_messages(const struct stomp_transaction *transaction)
{
    return has_action(transaction, ACTION_SEND);
}

void stomp_abort_settling(struct stomp_conn *conn)
{
    LIST_FOR_EACH_SAFE (link, &conn->transactions) {
        struct stomp_transaction *transaction = CONTAINER_OF(link, struct stomp_transaction, link);
        if (has_action(transaction, ACTION_SETTLE))
            free_transaction(conn, transaction);
    }
}

void stomp_abort_named(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct str id = stomp_header(frame, STR("transaction"));
    struct stomp_transaction *transaction = id.data ? find(conn, id) : NULL;

    if (transaction)
        free_transaction(conn, transaction);
}

bool stomp_holds_send(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct flow *flow = &conn->client.flow;
    struct stomp_transaction *transaction;
    struct str id;

    if (LIKELY(!flow_may_hold(flow)))
        return false;
    id = stomp_header(frame, STR("transaction"));
    transaction = id.data ? find(conn, id) : NULL;
    return transaction && has_messages(transaction) ? flow_holds_transaction(flow)
                                                    : flow_holds_publish(flow);
}

static bool has_refused_message(struct stomp_conn *conn)
{
    struct confirms *confirms = &conn->session.confirms;

    for (uint64_t seq = conn->progress.first_publish; seq < confirms->next; seq++)
        if (confirms_is_refused(confirms, seq))
            return true;
    return conn->receipts.last_refused >= conn->progress.first_publish;
}

/* After a refusal the client keeps its deliveries, as after ABORT. */
static void settle_if_published(struct barrier *barrier)
{
    struct stomp_conn *conn = CONTAINER_OF(barrier->session, struct stomp_conn, session);

    if (barrier->operation.refusal.code != REFUSAL_NONE || has_refused_message(conn))
        return;
    LIST_FOR_EACH (link, &conn->transactions) {
        struct stomp_transaction *transaction = CONTAINER_OF(link, struct stomp_transaction, link);

        for (uint32_t i = 0; transaction->settles_last && i < transaction->actions.count; i++)
            if (action_at(transaction, i)->kind == ACTION_SETTLE)
                apply(conn, action_at(transaction, i));
    }
}

static enum stomp_result commit(struct stomp_conn *conn, struct stomp_transaction *transaction)
{
    struct barrier barrier = {.session = &conn->session};
    struct refusal refusal;
    int rc;

    if (has_messages(transaction) && flow_holds_transaction(&conn->client.flow))
        return FRAME_AGAIN;
    rc = check(conn, transaction, &refusal);
    if (rc != 0)
        return rc == ERR_AGAIN ? FRAME_AGAIN : stomp_refuse(conn, &refusal);
    conn->progress.first_publish = conn->session.confirms.next;
    barrier.operation = stomp_operation(conn, STAGE_COMPLETE);
    share_give_back(&transaction->claim);
    transaction->settles_last = has_messages(transaction) && has_action(transaction, ACTION_SETTLE);
    transaction_begin(&conn->session);
    for (uint32_t i = 0; i < transaction->actions.count && conn->client.state == CLIENT_OPEN; i++)
        if (!transaction->settles_last || action_at(transaction, i)->kind == ACTION_SEND)
            apply(conn, action_at(transaction, i));
    if (transaction->settles_last && conn->client.state == CLIENT_OPEN)
        barrier.last_step = settle_if_published;
    transaction_end(&conn->session, &barrier);
    barrier_start(conn->client.broker, &barrier);
    return FRAME_AGAIN;
}

enum stomp_result stomp_on_commit(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct stomp_transaction *transaction = require(conn, frame);

    if (!transaction)
        return FRAME_ANSWERED;
    if (conn->progress.stage != STAGE_COMPLETE)
        return commit(conn, transaction);
    for (uint32_t i = 0; i < transaction->actions.count; i++)
        if (action_at(transaction, i)->receipt.data)
            stomp_add_receipt(conn, action_at(transaction, i)->receipt);
    free_transaction(conn, transaction);
    return FRAME_DONE;
}

enum stomp_result stomp_on_abort(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct stomp_transaction *transaction = require(conn, frame);

    if (!transaction)
        return FRAME_ANSWERED;
    free_transaction(conn, transaction);
    return FRAME_DONE;
}
