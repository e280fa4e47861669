/* SPDX-License-Identifier: Apache-2.0 */
/* Clients publish, consume and settle by the calls that protocols make, and note what they are told. */
#include "promise.h"

#include "base/mem.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/session_close.h"
#include "broker/ops/transaction.h"
#include "broker/session/client_ack.h"
#include "broker/state/port.h"

static struct client *client_of(struct session *session)
{
    return CONTAINER_OF(session, struct client, session);
}

static uint64_t syncs_of(const struct sim *sim)
{
    return log_write_counts(sim->machine.node->log).syncs;
}

/* ---- what the node tells ---- */

/* Without a sync only acknowledgements can have made a message safe, and only those whose results are safe, too. */
static void check_early_confirm(const struct sim *sim, const struct known *known)
{
    if (known->queues == 0 || known->syncs != syncs_of(sim))
        return;
    promise_counts.confirmed_early++;
    CHECK(sim, known->acknowledged == known->queues,
          "message %u is confirmed, and is neither durable nor acknowledged",
          known->number & ~NUMBER_BITS);
}

static void note_confirm(struct client *client, uint32_t place)
{
    uint32_t *index = RING_AT(&client->unconfirmed, uint32_t, place);

    if (*index == 0)
        return;
    say(client->sim, "message %u is confirmed", *index);
    check_early_confirm(client->sim, &client->sim->known[*index]);
    client->sim->known[*index].is_promised = true;
    promise_counts.confirmed++;
    *index = 0;
}

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    struct client *client = client_of(session);

    CHECK(client->sim, answer != CONFIRM_REFUSED, "publish %llu is refused", U(tag));
    for (uint64_t seq = answer == CONFIRM_ONE ? tag : client->confirmed + 1; seq <= tag; seq++)
        note_confirm(client, (uint32_t)(seq - client->confirmed - 1));
    for (; client->unconfirmed.count > 0 && *RING_AT(&client->unconfirmed, uint32_t, 0) == 0;
         client->confirmed++)
        ring_pop(&client->unconfirmed);
}

uint32_t client_unconfirmed(const struct client *client)
{
    return client->unconfirmed.count;
}

static void on_deliver(struct subscription *subscription, struct message *message, uint64_t tag)
{
    struct client *client = client_of(subscription->session);
    struct str properties = message_properties(message);
    uint32_t number = load_u32(properties.data + properties.len - 4); /* its timestamp */
    const struct delivery delivery = {tag, number & ~NUMBER_BITS,
                                      (uint8_t)(subscription->tag.data[0] - '0'),
                                      (message->flags & MESSAGE_REDELIVERED) != 0};
    struct known *known = &client->sim->known[delivery.index];

    if (!delivery.is_redelivered) /* else a quorum queue has added a header */
        body_check(client->sim, message, number);
    if (client->role == ROLE_AUDITOR || !client->no_ack)
        *RING_PUSH(&client->deliveries, struct delivery) = delivery;
    if (client->role == ROLE_AUDITOR)
        return;
    say(client->sim, "queue %u delivers message %u", delivery.queue, delivery.index);
    if (!client->no_ack)
        known->delivered |= (uint8_t)(1U << delivery.queue);
}

/* ---- publishing ---- */

static uint32_t publish(struct client *client, uint8_t queues, bool is_persistent)
{
    static const uint32_t sizes[] = {NUMBER_SMALL, NUMBER_SMALL, NUMBER_MIDDLE, 0};
    struct sim *sim = client->sim;
    uint32_t index = ++sim->count;
    struct known *known = &sim->known[index];
    struct queue_ref targets[QUEUES];
    struct message message;
    uint32_t count = 0;

    *known = (struct known){.number = index | sizes[roll(sim, ARRAY_LEN(sizes))],
                            .publisher = (uint8_t)(client - sim->clients),
                            .queues = is_persistent ? queues : 0,
                            .is_in_transaction = client->session.broker->stage.transaction != 0,
                            .syncs = syncs_of(sim)};
    for (uint32_t queue = 0; queue < QUEUES; queue++) {
        if (queues >> queue & 1)
            targets[count++] = sim->machine.queues[queue];
        if (sim->machine.queues[queue].shard == client->session.ref.shard)
            known->arrived |= (uint8_t)(1U << queue);
        if (sim->removers[queue] > 0)
            known->released |= (uint8_t)(1U << queue);
    }
    say(sim, "client %u publishes message %u with priority %u to queues %x", known->publisher,
        index, body_priority(known->number), known->queues);
    if (client->session.is_confirming)
        *RING_PUSH(&client->unconfirmed, uint32_t) = index;
    message = body_make(&client->session.broker->queues, known->number, is_persistent);
    session_publish_to(&client->session, targets, count, &message);
    promise_counts.published++;
    return index;
}

static uint32_t publish_result(struct client *client)
{
    uint32_t queue = JOB_QUEUES + roll(client->sim, QUEUES - JOB_QUEUES);

    return publish(client, (uint8_t)(1U << queue), true);
}

static void publish_some(struct client *client)
{
    struct sim *sim = client->sim;
    uint32_t queues = 1U << roll(sim, JOB_QUEUES);

    if (roll(sim, 8) == 0)
        queues = 1U << roll(sim, QUEUES);
    if (roll(sim, 10) == 0)
        queues |= 1U << roll(sim, QUEUES);
    for (uint32_t n = 1 + roll(sim, 3); n > 0 && client_unconfirmed(client) < 12; n--)
        (void)publish(client, (uint8_t)queues, roll(sim, 12) != 0);
}

/* ---- transactions ---- */

static void on_committed(struct operation *operation, struct broker_shard *here)
{
    struct client *client = operation->context;

    (void)here;
    client->is_busy = false;
    client->sim->machine.operations--;
}

void client_commit(struct client *client)
{
    struct barrier barrier = {.operation = {.done = on_committed, .context = client},
                              .session = &client->session};

    client->is_busy = true;
    client->sim->machine.operations++;
    transaction_end(&client->session, &barrier);
    barrier_start(client->session.broker, &barrier);
}

/* ---- settling ---- */

static void acknowledge(struct client *client, const struct delivery *delivery)
{
    struct sim *sim = client->sim;
    struct known *known = &sim->known[delivery->index];
    uint8_t bit = (uint8_t)(1U << delivery->queue);

    /* One result may stand for several jobs. */
    if (client->role == ROLE_WORKER && (client->result == 0 || roll(sim, 2) == 0))
        client->result = publish_result(client);
    known->results[delivery->queue] = client->result;
    say(sim, "message %u of queue %u is acknowledged", delivery->index, delivery->queue);
    known->released |= bit;
    if (!client->uses_transactions &&
        (client->result == 0 ||
         (client->session.is_confirming && client->session.confirms.pending == 0)))
        known->acknowledged |= bit;
    CHECK(sim, session_acknowledge(&client->session, delivery->tag, false) == 0, "unknown tag");
}

static void settle_one(struct client *client)
{
    struct sim *sim = client->sim;
    uint32_t place = roll(sim, 6) == 0 ? roll(sim, client->deliveries.count) : 0;
    struct delivery *kept = RING_AT(&client->deliveries, struct delivery, place);
    struct delivery delivery = *kept;
    uint32_t how = roll(sim, 40);

    kept->tag = 0;
    while (client->deliveries.count > 0 &&
           RING_AT(&client->deliveries, struct delivery, 0)->tag == 0)
        ring_pop(&client->deliveries);
    if (delivery.tag == 0)
        return;
    if (how > 1) {
        acknowledge(client, &delivery);
        return;
    }
    say(sim, "message %u is %s", delivery.index, how == 0 ? "rejected" : "requeued");
    if (how == 0)
        sim->known[delivery.index].released |= (uint8_t)(1U << delivery.queue);
    CHECK(sim,
          session_settle(&client->session, delivery.tag, false,
                         how == 0 ? QUEUE_SETTLE_REJECT : QUEUE_SETTLE_REQUEUE) == 0,
          "unknown tag");
}

void client_requeue_all(struct client *client)
{
    if (client->is_busy || client->uses_transactions)
        return;
    say(client->sim, "client %td requeues all", client - client->sim->clients);
    (void)machine_enter(&client->sim->machine, client->session.ref.shard);
    session_recover(&client->session, QUEUE_SETTLE_REQUEUE);
    while (client->deliveries.count > 0)
        ring_pop(&client->deliveries);
}

/* ---- consuming ---- */

void clients_rest(struct sim *sim, bool rest)
{
    say(sim, rest ? "the consumers rest" : "the consumers go on");
    for (uint32_t i = 0; i < CLIENTS; i++) {
        (void)machine_enter(&sim->machine, sim->clients[i].session.ref.shard);
        session_set_gate(&sim->clients[i].session, GATE_FLOW_STOPPED, rest);
    }
}

/* Clients cannot tell which messages a purge, or a consumer without acknowledgements, is about to take. */
static void add_remover(struct sim *sim, uint32_t queue)
{
    for (uint32_t index = 1; index <= sim->count; index++)
        sim->known[index].released |= (uint8_t)(1U << queue);
    sim->removers[queue]++;
}

static void consume(struct machine *machine, struct client *client, uint32_t queue)
{
    const char tag = (char)('0' + queue);
    const struct consume request = {
        .operation = {.done = machine_operation_done, .context = machine},
        .session = &client->session,
        .queue_name = queue_name_of(queue),
        .tag = str_of(&tag, 1),
        .no_ack = client->no_ack,
        .prefetch = client->no_ack ? 0 : 1 + roll(client->sim, 30)};

    if (client->no_ack && client->role != ROLE_AUDITOR)
        add_remover(client->sim, queue);
    machine->operations++;
    consume_start(client->session.broker, &request);
}

/* A worker that has connected again publishes the result of a job before it gets that job once more. */
static void start_late(struct client *client)
{
    client->result = publish_result(client);
    client->starts_late = false;
    for (uint32_t queue = 0; queue < JOB_QUEUES; queue++)
        consume(&client->sim->machine, client, queue);
}

void client_act(struct client *client)
{
    struct sim *sim = client->sim;

    if (client->is_busy || sim->count + 16 >= MESSAGES_MAX)
        return;
    (void)machine_enter(&sim->machine, client->session.ref.shard);
    if (client->starts_late && roll(sim, 40) == 0)
        start_late(client);
    if (client->role != ROLE_PUBLISHER && client->deliveries.count == 0)
        return;
    if (client->uses_transactions)
        transaction_begin(&client->session);
    if (client->role == ROLE_PUBLISHER)
        publish_some(client);
    for (uint32_t n = 1 + roll(sim, 8); n > 0 && client->deliveries.count > 0; n--)
        settle_one(client);
    if (client->uses_transactions)
        client_commit(client);
}

static void on_purged(struct operation *operation, struct broker_shard *here)
{
    struct sim *sim = operation->context;
    struct queue_purge *purge = CONTAINER_OF(operation, struct queue_purge, operation);

    (void)here;
    for (uint32_t queue = 0; queue < QUEUES; queue++)
        sim->removers[queue] -= str_equals(purge->name, queue_name_of(queue));
    sim->machine.operations--;
}

void purge_queue(struct sim *sim, uint8_t queue)
{
    const struct queue_purge purge = {.operation = {.done = on_purged, .context = sim},
                                      .vhost = machine_vhost(&sim->machine),
                                      .name = queue_name_of(queue)};

    say(sim, "queue %u is purged", queue);
    add_remover(sim, queue);
    for (uint32_t index = 1; index <= sim->count; index++)
        sim->known[index].purged |= sim->known[index].arrived & (uint8_t)(1U << queue);
    sim->machine.operations++;
    queue_purge_start(machine_enter(&sim->machine, 0), &purge);
}

/* ---- life ---- */

void client_connect(struct client *client, struct machine *machine, uint32_t shard,
                    const struct session_events *events)
{
    static struct port port;
    struct broker_shard *here = machine_enter(machine, shard);

    connection_init(&client->connection);
    client->connection.port = &port;
    session_open(&client->session, here, &client->connection, machine_vhost(machine), NULL, events);
}

void client_open(struct sim *sim, struct machine *machine, struct client *client, enum role role)
{
    static const struct session_events events = {.deliver = on_deliver, .confirm = on_confirm};
    uint32_t shard = roll(sim, machine->node->shards->count);

    *client = (struct client){.sim = sim, .role = role};
    client->no_ack = role == ROLE_AUDITOR || (role == ROLE_CONSUMER && roll(sim, 25) == 0);
    client->uses_transactions = !client->no_ack && roll(sim, 8) == 0;
    client_connect(client, machine, shard, &events);
    client->session.is_confirming = !client->uses_transactions && roll(sim, 4) != 0;
    client->starts_late = role == ROLE_WORKER && roll(sim, 2) == 0;
    for (uint32_t queue = 0; queue < QUEUES && role != ROLE_PUBLISHER && !client->starts_late;
         queue++)
        if (role == ROLE_AUDITOR ||
            ((role == ROLE_CONSUMER || queue < JOB_QUEUES) && roll(sim, 3) != 0))
            consume(machine, client, queue);
}

static void on_closed(struct broker_shard *here, void *context)
{
    struct client *client = context;

    (void)here;
    mem_free(client->deliveries.items);
    mem_free(client->unconfirmed.items);
}

void client_close(struct client *client)
{
    shard_current = client->session.broker->shard;
    session_close(&client->session, on_closed, client);
}
