/* SPDX-License-Identifier: Apache-2.0 */
/* Listings of a node that runs, while what they list comes and goes. For ASan and TSan. */
#include "broker/stats/listing.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/commit/job_fixture.h"
#include "broker/node/connections.h"
#include "broker/node/life.h"
#include "broker/ops/operation_queue.h"

#include <stdio.h>
#include <unistd.h>

#define SHARDS 3

/* ---- objects ---- */

struct queue_name {
    char text[32];
};

static struct str name_queue(struct queue_name *name, uint64_t number)
{
    (void)snprintf(name->text, sizeof name->text, "%llu", (unsigned long long)number);
    return str_from_c(name->text);
}

static struct vhost *find_vhost(struct broker_shard *here)
{
    return catalog_find_vhost(here->node->catalog, STR("/"));
}

/* What the HTTP API will do: a call begins an operation, whose end is the call's. */
struct request {
    struct call call;
    uint64_t number;
};

static void on_done(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    call_end(operation->context, operation->refusal.code);
}

static void start_declare(struct call *call, struct shard *shard)
{
    struct broker_shard *here = broker_of(shard);
    struct queue_declare declare = {.vhost = find_vhost(here), .place_here = true};
    struct queue_name name;

    declare.operation = (struct operation){.done = on_done, .context = call};
    declare.name = name_queue(&name, CONTAINER_OF(call, struct request, call)->number);
    queue_declare_start(here, &declare);
}

static void start_delete(struct call *call, struct shard *shard)
{
    struct broker_shard *here = broker_of(shard);
    struct queue_delete delete = {.vhost = find_vhost(here)};
    struct queue_name name;

    delete.operation = (struct operation){.done = on_done, .context = call};
    delete.name = name_queue(&name, CONTAINER_OF(call, struct request, call)->number);
    queue_delete_start(here, &delete);
}

/* Declare or delete a queue, on `shard`. False: the node stops. */
static bool request(struct node *node, uint16_t shard, call_step *start, uint64_t number)
{
    struct request request = {.number = number};
    int rc = call_wait(&request.call, node->shards->shards[shard], start, LONG_MS);

    assert_true(rc == 0 || rc == ERR_STOPPED);
    return rc == 0;
}

/* A connection with one session, and perhaps a consumer. */
struct client {
    struct connection connection;
    struct session session;
    struct broker_shard *broker; /* NULL: it is gone, perhaps by the stop */
    uint64_t queue;              /* number of a queue on its shard that it consumes from; 0: none */
    struct consumer *consumer;
};

static void remove_client(struct broker_shard *here, void *arg)
{
    struct client *client = arg;

    if (!client->broker)
        return;
    client->broker = NULL;
    if (client->consumer)
        consumer_cancel(client->consumer);
    session_detach(&client->session);
    broker_remove_connection(here, &client->connection);
}

static void stop_client(struct connection *connection)
{
    struct client *client = CONTAINER_OF(connection, struct client, connection);
    remove_client(client->broker, client);
}

static const struct connection_events client_events = {.stop = stop_client};

static struct consumer *consume(struct broker_shard *here, uint64_t number)
{
    static const struct consumer_events events;
    static const uint8_t open_gate;
    struct consumer_settings settings = {.gate = &open_gate, .events = &events, .prefetch = 7};
    const struct vhost_view *view = broker_view(here, find_vhost(here));
    struct queue_name name;
    const struct queue_record *record = view_find_queue(view, name_queue(&name, number));
    struct consumer *consumer;

    assert_int_equal(consumer_add(queue_find(&here->queues, record->ref), &settings, &consumer), 0);
    return consumer;
}

static void add_client(struct broker_shard *here, void *arg)
{
    static const struct session_events no_events;
    struct client *client = arg;

    client->connection = (struct connection){.events = &client_events};
    client->broker = here;
    connection_init(&client->connection);
    session_open(&client->session, here, &client->connection, NULL, NULL, &no_events);
    client->consumer = client->queue != 0 ? consume(here, client->queue) : NULL;
    broker_add_connection(here, &client->connection);
}

/* ---- what is listed ---- */

struct row {
    char kind;
    uint64_t id;
    struct str name;
    uint32_t parts; /* of a queue that takes long */
};

static struct row *add_row(struct listing *listing, char kind, uint64_t id)
{
    struct row *row = listing_add(listing);

    row->kind = kind;
    row->id = id;
    return row;
}

static void add_shard(struct listing *listing, const struct broker_shard *broker)
{
    (void)add_row(listing, 's', broker->shard->id);
}

/* So that some hundred objects need several turns. */
static void take_a_microsecond(void)
{
    uint64_t until = clock_mono_ns() + 1000;

    while (clock_mono_ns() < until)
        ;
}

static void add_connection(struct listing *listing, struct connection *connection)
{
    take_a_microsecond();
    (void)add_row(listing, 'c', connection->id);
}

static void add_session(struct listing *listing, const struct session *session)
{
    (void)add_row(listing, 'h', session->connection->id);
}

static void add_consumer(struct listing *listing, struct consumer *consumer)
{
    add_row(listing, 'u', consumer->prefetch)->name = listing_keep(listing, consumer->queue->name);
}

static uint64_t number_of(struct str name)
{
    uint64_t number = 0;

    for (size_t i = 0; i < name.len; i++)
        number = number * 10 + (uint64_t)(name.data[i] - '0');
    return number;
}

static void add_queue(struct listing *listing, const struct queue *queue)
{
    take_a_microsecond();
    (void)add_row(listing, 'q', number_of(queue->name));
}

/* Each queue takes four calls. */
static bool go_on(struct listing *listing, const struct queue *queue)
{
    struct row *row = (struct row *)listing->rows + listing->count - 1;

    assert_int_equal(row->kind, 'q');
    assert_int_equal(row->id, number_of(queue->name));
    return ++row->parts < 3;
}

static const struct collector everything = {
    .row_bytes = sizeof(struct row),
    .shard = add_shard,
    .connection = add_connection,
    .session = add_session,
    .consumer = add_consumer,
    .queue = add_queue,
    .queue_goes_on = go_on,
};

/* Rows of this kind with this number. */
static size_t count(const struct listing *listing, char kind, uint64_t id)
{
    const struct row *rows = listing->rows;
    size_t n = 0;

    for (size_t i = 0; i < listing->count; i++)
        n += rows[i].kind == kind && rows[i].id == id;
    return n;
}

static struct listing *list(struct node *node)
{
    struct listing *listing;
    assert_int_equal(listing_collect(node, &everything, NULL, LONG_MS, &listing), 0);
    return listing;
}

/* ---- tests ---- */

static struct node *start(void)
{
    struct node_settings settings = {
        .shards = SHARDS, .limits = {.memory_bytes = 1 << 30, .queue_memory_bytes = 1 << 30}};
    struct node *node;

    assert_int_equal(node_new(&settings, &node), 0);
    assert_int_equal(node_start(node), 0);
    return node;
}

static void stop(struct node *node)
{
    assert_int_equal(node_stop(node), 0);
    node_free(node);
}

static void each_object_is_a_row(void **state)
{
    struct node *node = start();
    struct client clients[SHARDS] = {0};
    struct listing *listing;

    for (uint16_t i = 0; i < SHARDS; i++) {
        assert_true(request(node, i, start_declare, 10U + i));
        clients[i].queue = i == 1 ? 11 : 0;
        assert_true(on_shard(node, i, add_client, &clients[i]));
    }
    listing = list(node);
    assert_int_equal(listing->count, 4 * SHARDS + 1);
    for (uint16_t i = 0; i < SHARDS; i++) {
        assert_int_equal(count(listing, 's', i), 1);
        assert_int_equal(count(listing, 'c', clients[i].connection.id), 1);
        assert_int_equal(count(listing, 'h', clients[i].connection.id), 1);
        assert_int_equal(count(listing, 'q', 10U + i), 1);
    }
    assert_int_equal(count(listing, 'u', 7), 1);
    for (size_t i = 0; i < listing->count; i++) {
        struct row *row = (struct row *)listing->rows + i;
        assert_int_equal(row->parts, row->kind == 'q' ? 3 : 0);
        if (row->kind == 'u')
            assert_true(str_equals(row->name, STR("11")));
    }
    listing_free(listing);
    stop(node);
}

/* ---- races ---- */

#define STABLE 1500U /* of each kind */
#define IDS 1000000U /* the churners' queues have higher numbers */
#define CHURNERS 2

struct churner {
    pthread_t thread;
    struct node *node;
    struct dice dice;
    uint64_t next; /* number */
};

/* Queues and clients come and go, on all shards, until the node stops. */
static void *churn(void *arg)
{
    struct churner *churner = arg;
    struct node *node = churner->node;
    struct client *clients = mem_alloc_zero(20 * sizeof *clients); /* the stop may find them */
    bool goes_on = true;

    while (goes_on) {
        uint64_t i = dice_roll(&churner->dice, 20);
        uint16_t shard = (uint16_t)(i % SHARDS);
        struct client *client = &clients[i];

        if (client->queue != 0) {
            goes_on = on_shard(node, shard, remove_client, client) &&
                      request(node, shard, start_delete, client->queue);
            client->queue = 0;
        } else {
            client->queue = churner->next++;
            goes_on = request(node, shard, start_declare, client->queue) &&
                      on_shard(node, shard, add_client, client);
        }
    }
    return clients;
}

/* How often each id below IDS was listed. */
static uint8_t *tally(const struct listing *listing, char kind)
{
    const struct row *rows = listing->rows;
    uint8_t *seen = mem_alloc_zero(IDS);

    for (size_t i = 0; i < listing->count; i++)
        if (rows[i].kind == kind && rows[i].id < IDS)
            seen[rows[i].id]++;
    return seen;
}

static void check_stable(struct node *node, const struct client *clients)
{
    struct listing *listing = list(node);
    uint8_t *queues = tally(listing, 'q');
    uint8_t *connections = tally(listing, 'c');
    uint8_t *sessions = tally(listing, 'h');

    for (size_t i = 0; i < STABLE; i++) {
        uint64_t id = clients[i].connection.id;
        assert_int_equal(queues[i + 1], 1);
        assert_int_equal(connections[id], 1);
        assert_int_equal(sessions[id], 1);
    }
    mem_free(queues);
    mem_free(connections);
    mem_free(sessions);
    listing_free(listing);
}

static void what_stays_is_listed_once_while_others_come_and_go(void **state)
{
    struct node *node = start();
    struct churner churners[CHURNERS];
    struct client *clients = mem_alloc_zero(STABLE * sizeof *clients);
    struct listing *listing;

    for (uint32_t i = 0; i < CHURNERS; i++) {
        churners[i] = (struct churner){.node = node, .dice = {i + 1}, .next = IDS * (i + 1ULL)};
        assert_int_equal(pthread_create(&churners[i].thread, NULL, churn, &churners[i]), 0);
    }
    for (uint32_t i = 0; i < STABLE; i++) {
        uint16_t shard = (uint16_t)(i % SHARDS);
        assert_true(request(node, shard, start_declare, i + 1));
        assert_true(on_shard(node, shard, add_client, &clients[i]));
    }
    for (uint32_t i = 0; i < 50; i++) {
        check_stable(node, clients);
        if (listing_collect(node, &everything, NULL, i % 3, &listing) == 0)
            listing_free(listing);
    }
    /* The stop finds many on their way. */
    for (uint32_t i = 0; i < 50; i++)
        if (listing_collect(node, &everything, NULL, 0, &listing) == 0)
            listing_free(listing);
    assert_int_equal(node_stop(node), 0);
    assert_int_equal(listing_collect(node, &everything, NULL, 1000, &listing), ERR_STOPPED);
    for (uint32_t i = 0; i < CHURNERS; i++) {
        void *left;
        pthread_join(churners[i].thread, &left);
        mem_free(left);
    }
    mem_free(clients);
    node_free(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_object_is_a_row),
        cmocka_unit_test(what_stays_is_listed_once_while_others_come_and_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
