/* SPDX-License-Identifier: Apache-2.0 */
/* confirm.select and the tx methods. A transaction keeps publishes and acks until tx.commit. */
#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/limits/disk_budget.h"
#include "broker/limits/share_growth.h"
#include "broker/ops/settle_check.h"
#include "broker/ops/transaction.h"
#include "proto/amqp091/channel.h"
#include "proto/amqp091/publish.h"

struct kept_publish {
    struct message message;
    struct kept_route route;
    bool mandatory;
};

struct kept_settle {
    struct ledger_run run;
    enum queue_settle_how how;
};

/* Owner: the channel. Thread: its shard's. Freed by: transaction_free. */
struct transaction {
    struct kept_publish *publishes;
    size_t publish_count;
    size_t publish_capacity;
    struct kept_routes routes;
    struct kept_settle *settles; /* taken out of the ledger already */
    size_t settle_count;
    size_t settle_capacity;
    struct settle_check check;
    struct share_claim claim;  /* of the publishes */
    uint64_t claimed_version;  /* of the vhost's view, at the first publish */
    struct disk_need need;     /* likewise */
    enum queue_settle_how how; /* for the runs that keep_settle gets */
};

/* ---- modes ---- */

void channel_confirm_select(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    if (channel->mode == CHANNEL_TX) {
        channel_fail(channel, REFUSAL_PRECONDITION_FAILED, id,
                     "cannot switch from tx to confirm mode");
        return;
    }
    channel->mode = CHANNEL_CONFIRM;
    channel->session.is_confirming = true;
    if (!args->confirm_select.nowait)
        channel_send(channel, AMQP_CONFIRM_SELECT_OK, NULL);
}

void channel_tx_select(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    (void)args;
    if (channel->mode == CHANNEL_CONFIRM) {
        channel_fail(channel, REFUSAL_PRECONDITION_FAILED, id,
                     "cannot switch from confirm to tx mode");
        return;
    }
    channel->mode = CHANNEL_TX;
    if (!channel->transaction)
        channel->transaction = mem_alloc_zero(sizeof *channel->transaction);
    publish_template_free(channel);
    channel_send(channel, AMQP_TX_SELECT_OK, NULL);
}

/* ---- keeping ---- */

int transaction_publish(struct amqp_channel *channel, const struct message *message, bool mandatory,
                        struct refusal *refusal)
{
    struct transaction *tx = channel->transaction;
    const struct route_cache *route = channel->session.route;
    uint64_t bytes =
        entry_bytes(message) + share_growth_at_commit(message, route->copies, route->count);
    int rc = share_take_for_transaction(&tx->claim, channel->session.vhost, bytes, refusal);

    if (rc != 0)
        return rc;
    if (tx->publish_count == 0)
        tx->claimed_version =
            broker_route_view(channel->session.broker, channel->session.vhost)->version;
    disk_need_add(&tx->need, &channel->session, message);
    ARRAY_RESERVE(tx->publishes, tx->publish_capacity, tx->publish_count + 1, 16);
    channel->conn->base.safety.held_back += tx->publish_count == 0;
    tx->publishes[tx->publish_count++] =
        (struct kept_publish){*message, kept_routes_add(&tx->routes, &channel->session), mandatory};
    return 0;
}

bool transaction_has_publishes(const struct transaction *transaction)
{
    return transaction->publish_count > 0;
}

/* The first receive block is left out, so that a small transaction counts as small. */
void transaction_count_memory(const struct transaction *transaction, struct unfinished *out)
{
    const struct block *last = NULL;

    out->own_bytes += transaction->publish_count * sizeof *transaction->publishes +
                      transaction->routes.count * sizeof *transaction->routes.incarnations;
    for (size_t i = 0; i < transaction->publish_count; i++) {
        const struct message *message = &transaction->publishes[i].message;
        const struct block *block =
            message->flags & MESSAGE_SHARED ? message->shared->place.block : message->block;

        if (!block->is_receive) {
            out->own_bytes += entry_bytes(message);
        } else if (block != last) {
            out->pinned_bytes += last ? block->capacity : 0;
            last = block;
        }
    }
}

/* The transaction gives up its publishes. Returns how many they were. */
static size_t take_publishes(struct amqp_channel *channel)
{
    size_t count = channel->transaction->publish_count;

    channel->conn->base.safety.held_back -= count > 0;
    channel->transaction->publish_count = 0;
    channel->transaction->need = (struct disk_need){0};
    share_give_back(&channel->transaction->claim);
    return count;
}

static void keep_settle(const struct ledger_run *run, void *context)
{
    struct transaction *tx = context;

    ARRAY_RESERVE(tx->settles, tx->settle_capacity, tx->settle_count + 1, 16);
    tx->settles[tx->settle_count++] = (struct kept_settle){*run, tx->how};
}

int transaction_settle(struct amqp_channel *channel, uint64_t tag, bool multiple,
                       enum queue_settle_how how)
{
    struct transaction *tx = channel->transaction;

    tx->how = how;
    ledger_remember(&channel->session.ledger);
    if (session_take_settled(&channel->session, tag, multiple, how, keep_settle, tx) == 0 &&
        !(multiple && tag == 0))
        return ERR_NOT_FOUND;
    return 0;
}

void transaction_count(const struct transaction *transaction, uint64_t *publishes,
                       uint64_t *settles)
{
    *publishes = transaction->publish_count;
    *settles = 0;
    for (size_t i = 0; i < transaction->settle_count; i++)
        *settles += transaction->settles[i].run.count;
}

void transaction_visit_settles(struct session *session, ledger_fn fn, void *context)
{
    const struct transaction *tx = CONTAINER_OF(session, struct amqp_channel, session)->transaction;

    for (size_t i = 0; tx && i < tx->settle_count; i++)
        fn(&tx->settles[i].run, context);
}

/* ---- commit, rollback ---- */

static void drop_publishes(struct amqp_channel *channel)
{
    struct transaction *tx = channel->transaction;
    struct broker_shard *broker = channel->session.broker;
    size_t count = take_publishes(channel);

    for (size_t i = 0; i < count; i++)
        message_unref(broker->shard, &broker->queues.descriptors, &tx->publishes[i].message);
    kept_routes_clear(&tx->routes);
}

static void restore_settles(struct amqp_channel *channel)
{
    struct transaction *tx = channel->transaction;

    for (size_t i = 0; i < tx->settle_count; i++)
        ledger_restore(&channel->session.ledger, &tx->settles[i].run);
    ledger_forget(&channel->session.ledger);
    tx->settle_count = 0;
}

static void apply_settles(struct amqp_channel *channel)
{
    struct transaction *tx = channel->transaction;

    for (size_t i = 0; i < tx->settle_count; i++)
        session_settle_run(&channel->session, &tx->settles[i].run, tx->settles[i].how);
    ledger_forget(&channel->session.ledger);
    tx->settle_count = 0;
}

/* A refusal closes the channel, which returns the deliveries to their queues. */
static void settle_if_published(struct barrier *barrier)
{
    if (barrier->operation.refusal.code == REFUSAL_NONE)
        apply_settles(barrier->operation.context);
}

static bool is_in_tx(struct amqp_channel *channel, uint32_t id)
{
    if (channel->mode == CHANNEL_TX)
        return true;
    channel_fail(channel, REFUSAL_PRECONDITION_FAILED, id, "channel is not transactional");
    return false;
}

static void on_committed(struct operation *operation, struct broker_shard *here)
{
    struct amqp_channel *channel = operation->context;

    (void)here;
    if (operation->refusal.code != REFUSAL_NONE && channel->state == CHANNEL_OPEN)
        channel_refuse(channel, &operation->refusal, AMQP_TX_COMMIT);
    else if (channel->state == CHANNEL_OPEN)
        channel_send(channel, AMQP_TX_COMMIT_OK, NULL);
    channel_operation_done(channel);
}

static COLD void repeat_commit_later(struct amqp_channel *channel)
{
    uint8_t method[sizeof(uint32_t)];

    store_u32(method, AMQP_TX_COMMIT);
    channel_repeat(channel, &(struct amqp_frame){.type = AMQP_FRAME_METHOD,
                                                 .channel = channel->number,
                                                 .payload = str_of(method, sizeof method)});
    channel_await_resume(channel);
}

static uint64_t bytes_at_commit(const struct session *session, const struct vhost_view *view,
                                const struct message *message)
{
    const struct exchange *exchange = view_find_exchange(view, message_exchange(message));
    const struct route_result *route = &session->broker->route;
    struct publication publication = {0};
    struct refusal refusal;
    uint32_t copies;

    if (!exchange || publication_read(session, NULL, message, &publication, &refusal) != 0 ||
        !publication_route(session->broker, view, exchange, &publication))
        return entry_bytes(message);
    copies = route_count_copies(session->broker->node, route->queues, route->count);
    return entry_bytes(message) + share_growth_at_commit(message, copies, route->count);
}

/* The commit may reach newly bound queues (kept_routes.h), so they count too. Returns false after a refusal. */
static bool claim_new_routes(struct amqp_channel *channel)
{
    const struct session *session = &channel->session;
    const struct vhost_view *view = broker_route_view(session->broker, session->vhost);
    struct transaction *tx = channel->transaction;
    struct refusal refusal;
    uint64_t bytes = 0;

    if (!tx->claim.share || view->version == tx->claimed_version)
        return true;
    for (size_t i = 0; i < tx->publish_count; i++)
        bytes += bytes_at_commit(session, view, &tx->publishes[i].message);
    if (bytes <= tx->claim.bytes ||
        share_take_for_transaction(&tx->claim, session->vhost, bytes - tx->claim.bytes, &refusal) ==
            0)
        return true;
    channel_refuse(channel, &refusal, AMQP_TX_COMMIT);
    return false;
}

/* False: the commit is refused, or is repeated later. */
static bool check_settles(struct amqp_channel *channel)
{
    struct transaction *tx = channel->transaction;
    struct refusal refusal;
    int rc;

    for (size_t i = 0; i < tx->settle_count; i++)
        settle_check_add(&tx->check, &channel->session, &tx->settles[i].run);
    rc = settle_check_verdict(&tx->check, &channel->session, &refusal);
    if (rc == ERR_AGAIN)
        repeat_commit_later(channel);
    else if (rc != 0)
        channel_refuse(channel, &refusal, AMQP_TX_COMMIT);
    return rc == 0;
}

/* False: the commit is refused, or is repeated later. */
static bool take_room(struct amqp_channel *channel)
{
    struct refusal refusal;
    enum disk_verdict verdict = disk_budget_take(
        channel->session.broker->node, channel->transaction->need, "transaction", &refusal);

    if (verdict == DISK_REFUSED) {
        channel_refuse(channel, &refusal, AMQP_TX_COMMIT);
    } else if (verdict != DISK_GRANTED) {
        repeat_commit_later(channel);
    }
    return verdict == DISK_GRANTED;
}

/* Publishes first, then acks, as RabbitMQ does. commit-ok is sent when every shard has done its
 * part. */
void channel_tx_commit(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    struct transaction *tx = channel->transaction;
    struct barrier barrier = {.session = &channel->session};
    struct kept_routes routes;
    size_t count;

    (void)args;
    if (!is_in_tx(channel, id) || !check_settles(channel) || !claim_new_routes(channel) ||
        !take_room(channel))
        return;
    /* A refusal in between ends the channel, which must not drop them twice. */
    count = take_publishes(channel);
    routes = tx->routes;
    tx->routes = (struct kept_routes){0};
    channel_begin_queue_operation(channel, &barrier.operation, on_committed);
    transaction_begin(&channel->session);
    for (size_t i = 0; i < count; i++)
        publish_committed(channel, &tx->publishes[i].message, tx->publishes[i].mandatory, &routes,
                          tx->publishes[i].route);
    kept_routes_clear(&routes);
    if (count > 0 && tx->settle_count > 0)
        barrier.last_step = settle_if_published;
    else
        apply_settles(channel);
    transaction_end(&channel->session, &barrier);
    barrier_start(channel->session.broker, &barrier);
}

void channel_tx_rollback(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    (void)args;
    if (!is_in_tx(channel, id))
        return;
    drop_publishes(channel);
    restore_settles(channel);
    channel_send(channel, AMQP_TX_ROLLBACK_OK, NULL);
}

void transaction_free(struct amqp_channel *channel)
{
    struct transaction *tx = channel->transaction;

    if (!tx)
        return;
    drop_publishes(channel);
    restore_settles(channel);
    mem_free(tx->publishes);
    mem_free(tx->settles);
    mem_free(tx);
    channel->transaction = NULL;
}
