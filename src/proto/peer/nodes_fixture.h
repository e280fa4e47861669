/* SPDX-License-Identifier: Apache-2.0 */
/* For tests only: nodes in one process that are linked, and a client of one of them. Their catalogs are filled by hand, as
 * the agreement would do it. */
#ifndef TOKKI_PROTO_PEER_NODES_FIXTURE_H
#define TOKKI_PROTO_PEER_NODES_FIXTURE_H

#include "base/mem.h"
#include "broker/commit/job_fixture.h"
#include "broker/node/life.h"
#include "broker/ops/operation_barrier.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/session_close.h"
#include "broker/state/peer_versions.h"
#include "core/message_fixture.h"
#include "proto/peer/links_internal.h"
#include "proto/peer/peers.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

#define NODES 2U
#define SHARDS 2
#define TOLD_MAX 256U

static const struct cookie cookie = {.text = "a cookie that is long enough"};
static const char *const node_names[NODES] = {"rabbit@a", "rabbit@b"};

/* A node, and who lets others in at its port. */
struct member {
    struct node *_Atomic node;
    uint32_t home;
    uint16_t port;
    int listener;
    pthread_t thread;
    _Atomic bool is_deaf; /* nobody is let in */
    int accepted;         /* a copy of the last socket, to cut it */
};

static inline struct str name_of(uint32_t number)
{
    return str_of(node_names[number], strlen(node_names[number]));
}

/* ---- letting others in ---- */

static inline void *let_in(void *context)
{
    struct member *member = context;
    int fd;

    while ((fd = accept4(member->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0) {
        if (member->is_deaf || !member->node) {
            close(fd);
            continue;
        }
        if (member->accepted >= 0)
            close(member->accepted);
        member->accepted = dup(fd);
        peer_accept(member->node, fd);
    }
    return NULL;
}

static inline void open_port(struct member *member)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;

    member->accepted = -1;
    member->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(member->listener, (struct sockaddr *)&address, length), 0);
    assert_int_equal(listen(member->listener, 16), 0);
    assert_int_equal(getsockname(member->listener, (struct sockaddr *)&address, &length), 0);
    member->port = ntohs(address.sin_port);
    assert_int_equal(pthread_create(&member->thread, NULL, let_in, member), 0);
}

static inline void close_port(struct member *member)
{
    shutdown(member->listener, SHUT_RDWR);
    pthread_join(member->thread, NULL);
    close(member->listener);
    if (member->accepted >= 0)
        close(member->accepted);
}

/* The other node's link to this one breaks. */
static inline void cut(struct member *member)
{
    assert_int_equal(shutdown(member->accepted, SHUT_RDWR), 0);
}

/* ---- nodes ---- */

static inline void apply(struct node *node, struct catalog_command *command)
{
    struct catalog_result result;

    command->version = CATALOG_COMMAND_VERSION;
    catalog_apply(node->catalog, command, &result);
    assert_int_equal(result.status, CATALOG_DONE);
}

static inline void tell_of(struct node *node, const struct member *members)
{
    for (uint32_t i = 0; i < NODES; i++) {
        const struct peer_facts facts = {.name = name_of(i),
                                         .host = STR("127.0.0.1"),
                                         .port = members[i].port,
                                         .home = members[i].home,
                                         .version = PEER_VERSION_OWN};
        struct catalog_command command = {.kind = CATALOG_SETTING_PUT};
        command.setting = (struct catalog_setting){
            .kind = SETTING_CLUSTER_NODE, .name = facts.name, .value = peer_facts_write(&facts)};
        apply(node, &command);
        mem_free((void *)(uintptr_t)command.setting.value.data);
    }
    catalog_commit(node->catalog);
}

static inline struct node *start_node(uint32_t number, const struct member *members)
{
    struct node_settings settings = {
        .shards = SHARDS,
        .has_links = true,
        .home = members[number].home,
        .name = name_of(number),
        .limits = {.memory_bytes = 1 << 30, .queue_memory_bytes = 1 << 30}};
    struct node *node;

    assert_int_equal(node_new(&settings, &node), 0);
    tell_of(node, members);
    node->tells_homes = true;
    peers_start(node, &cookie);
    assert_int_equal(node_start(node), 0);
    return node;
}

static inline void stop_node(struct node *node)
{
    assert_int_equal(node_stop(node), 0);
    node_free(node);
}

static inline bool is_linked(struct node *node)
{
    struct peer_status status[NODES];
    return peers_status(node, status, NODES) == 1 && status[0].is_up;
}

static inline void await_link(struct node *node, bool is_up)
{
    while (is_linked(node) != is_up)
        (void)sched_yield();
}

/* ---- a client of the second node, on its shard 0 ---- */

struct client {
    struct node *node;
    struct session session;
    /* What it was told; its shard's, and a copy for the test. */
    struct told {
        uint32_t confirmed;
        uint32_t refused;
        uint32_t delivered;
        uint32_t redelivered;
        uint32_t cancelled;
        uint32_t ended; /* operations */
        uint64_t bytes; /* of delivered bodies */
        uint64_t tags[TOLD_MAX];
        uint32_t sizes[TOLD_MAX]; /* of bodies */
        struct refusal refusal;
        uint32_t messages;
        uint32_t consumers;
        bool found;
        bool is_open;
        struct subscription *subscription;
    } told, seen;
    /* For the next job. */
    struct str queue;
    uint32_t first;
    uint32_t count;
    bool flag;
    uint64_t tag;
    struct queue_ref ref;
};

static inline struct client *client_of(struct session *session)
{
    return CONTAINER_OF(session, struct client, session);
}

static inline void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    struct client *client = client_of(session);

    (void)tag;
    client->told.refused += answer == CONFIRM_REFUSED;
    client->told.confirmed = (uint32_t)confirms_done(&session->confirms);
}

static inline void on_deliver(struct subscription *subscription, struct message *message,
                              uint64_t tag)
{
    struct client *client = client_of(subscription->session);

    client->told.tags[client->told.delivered % TOLD_MAX] = tag;
    client->told.sizes[client->told.delivered % TOLD_MAX] = message->body_bytes;
    client->told.bytes +=
        message->flags & MESSAGE_CHAINED ? message->shared->body_bytes : message->body_bytes;
    client->told.redelivered += (message->flags & MESSAGE_REDELIVERED) != 0;
    client->told.delivered++;
}

static inline void on_cancelled(struct subscription *subscription)
{
    client_of(subscription->session)->told.cancelled++;
}

static const struct session_events client_events = {
    .deliver = on_deliver, .confirm = on_confirm, .cancelled = on_cancelled};

static inline void open_client(struct broker_shard *here, void *context)
{
    struct client *client = context;

    session_open(&client->session, here, NULL, catalog_find_vhost(here->node->catalog, STR("/")),
                 NULL, &client_events);
    client->session.is_confirming = client->flag;
    client->told.is_open = true;
}

static inline void on_closed(struct broker_shard *here, void *context)
{
    (void)here;
    ((struct client *)context)->told.is_open = false;
}

static inline void close_client(struct broker_shard *here, void *context)
{
    (void)here;
    session_close(&((struct client *)context)->session, on_closed, context);
}

static inline void look(struct broker_shard *here, void *context)
{
    struct client *client = context;

    (void)here;
    client->seen = client->told;
}

/* Until `condition`, of what was seen, holds. */
#define AWAIT(client, condition)                                                                   \
    do {                                                                                           \
        (void)sched_yield();                                                                       \
        (void)on_shard((client)->node, 0, look, (client));                                         \
    } while (!(condition))

static inline void run(struct client *client, void (*job)(struct broker_shard *here, void *context))
{
    assert_true(on_shard(client->node, 0, job, client));
}

/* ---- what it does ---- */

static inline void publish_here(struct broker_shard *here, void *context)
{
    struct client *client = context;

    for (uint32_t i = 0; i < client->count; i++) {
        struct message message = message_make(here->shard, client->first + i);
        session_publish_to(&client->session, &client->ref, 1, &message);
    }
}

static inline void publish(struct client *client, uint32_t first, uint32_t count)
{
    client->first = first;
    client->count = count;
    run(client, publish_here);
}

static inline void on_ended(struct operation *operation, struct broker_shard *here)
{
    struct client *client = operation->context;

    (void)here;
    client->told.refusal = operation->refusal;
    client->told.ended++;
}

static inline struct operation operation_of(struct client *client, operation_step done)
{
    return (struct operation){.done = done, .context = client};
}

static inline struct vhost *vhost_of(struct broker_shard *here)
{
    return catalog_find_vhost(here->node->catalog, STR("/"));
}

/* Returns the refusal's code. */
static inline int await_end(struct client *client,
                            void (*job)(struct broker_shard *here, void *context))
{
    uint32_t before;

    run(client, look);
    before = client->seen.ended;
    run(client, job);
    AWAIT(client, client->seen.ended > before);
    return client->seen.refusal.code;
}

static inline void on_declared(struct operation *operation, struct broker_shard *here)
{
    struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);
    struct client *client = operation->context;

    client->told.messages = declare->message_count;
    client->told.consumers = declare->consumer_count;
    on_ended(operation, here);
}

static inline void ask_counts(struct broker_shard *here, void *context)
{
    struct client *client = context;
    struct queue_declare request = {
        .vhost = vhost_of(here), .name = client->queue, .passive = true};

    request.operation = operation_of(client, on_declared);
    queue_declare_start(here, &request);
}

static inline void on_purged(struct operation *operation, struct broker_shard *here)
{
    struct client *client = operation->context;

    client->told.messages = CONTAINER_OF(operation, struct queue_purge, operation)->message_count;
    on_ended(operation, here);
}

static inline void ask_purge(struct broker_shard *here, void *context)
{
    struct client *client = context;
    struct queue_purge request = {.vhost = vhost_of(here), .name = client->queue};

    request.operation = operation_of(client, on_purged);
    queue_purge_start(here, &request);
}

static inline void on_deleted(struct operation *operation, struct broker_shard *here)
{
    struct client *client = operation->context;

    client->told.messages = CONTAINER_OF(operation, struct queue_delete, operation)->message_count;
    on_ended(operation, here);
}

/* `flag`: if-unused. */
static inline void ask_delete(struct broker_shard *here, void *context)
{
    struct client *client = context;
    struct queue_delete request = {
        .vhost = vhost_of(here), .name = client->queue, .if_unused = client->flag};

    request.operation = operation_of(client, on_deleted);
    queue_delete_start(here, &request);
}

static inline void on_consuming(struct operation *operation, struct broker_shard *here)
{
    struct client *client = operation->context;

    client->told.subscription = CONTAINER_OF(operation, struct consume, operation)->subscription;
    on_ended(operation, here);
}

/* With a prefetch of `count`; `flag`: exclusively. */
static inline void ask_consume(struct broker_shard *here, void *context)
{
    struct client *client = context;
    struct consume request = {.session = &client->session,
                              .queue_name = client->queue,
                              .tag = STR("tag"),
                              .exclusive = client->flag,
                              .prefetch = client->count};

    request.operation = operation_of(client, on_consuming);
    consume_start(here, &request);
}

static inline int consume(struct client *client, uint32_t prefetch)
{
    client->count = prefetch;
    client->flag = false;
    return await_end(client, ask_consume);
}

static inline void ask_cancel(struct broker_shard *here, void *context)
{
    struct client *client = context;
    struct cancel request = {.subscription = client->told.subscription};

    request.operation = operation_of(client, on_ended);
    cancel_start(here, &request);
}

static inline void on_got(struct operation *operation, struct broker_shard *here)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);
    struct client *client = operation->context;

    client->told.found = get->found;
    client->told.messages = get->message_count;
    if (get->found) {
        client->tag = ++client->session.next_tag;
        client->told.sizes[0] = get->message.body_bytes;
        ledger_add(&client->session.ledger, client->tag, get->queue, (struct consumer_ref){0},
                   get->position);
        message_unref(here->shard, &here->queues.descriptors, &get->message);
    }
    on_ended(operation, here);
}

static inline void ask_get(struct broker_shard *here, void *context)
{
    struct client *client = context;
    struct get request = {.vhost = vhost_of(here), .queue_name = client->queue};

    request.operation = operation_of(client, on_got);
    get_start(here, &request);
}

/* All up to `tag`. */
static inline void ack_here(struct broker_shard *here, void *context)
{
    struct client *client = context;

    (void)here;
    assert_int_equal(session_settle(&client->session, client->tag, true, QUEUE_SETTLE_ACK), 0);
}

static inline void requeue_here(struct broker_shard *here, void *context)
{
    struct client *client = context;

    (void)here;
    assert_int_equal(session_settle(&client->session, client->tag, false, QUEUE_SETTLE_REQUEUE), 0);
}

static inline void ack_up_to(struct client *client, uint64_t tag)
{
    client->tag = tag;
    run(client, ack_here);
}

/* ---- queues ---- */

struct new_queue {
    struct str name;
    struct queue_ref ref;
    uint32_t home;
    _Atomic bool is_there;
    bool is_served; /* the link shard of its node knows it */
    int code;
    bool is_durable;
};

static inline void on_made(struct operation *operation, struct broker_shard *here)
{
    struct new_queue *queue = operation->context;
    const struct queue_record *record = view_find_queue(catalog_view(vhost_of(here)), queue->name);

    queue->code = operation->refusal.code;
    queue->ref = record->ref;
    queue->is_there = true;
}

static inline void make_here(struct broker_shard *here, void *context)
{
    struct new_queue *queue = context;
    struct queue_declare request = {
        .vhost = vhost_of(here), .name = queue->name, .durable = queue->is_durable};

    request.operation = (struct operation){.done = on_made, .context = queue};
    queue_declare_start(here, &request);
}

/* As the agreement has it applied on other nodes. */
static inline void note_here(struct broker_shard *here, void *context)
{
    struct new_queue *queue = context;
    struct catalog_command command = {.kind = CATALOG_QUEUE_DECLARE, .vhost = STR("/")};

    command.queue_declare =
        (struct catalog_queue_declare){.name = queue->name,
                                       .incarnation = queue->ref.incarnation,
                                       .durable = queue->is_durable,
                                       .home = queue->home,
                                       .shard = node_link_shard(here->node),
                                       .slot = peer_of(here->node, queue->home)};
    apply(here->node, &command);
    here->catalog_changed = true;
}

static inline void forget_here(struct broker_shard *here, void *context)
{
    struct new_queue *queue = context;
    struct catalog_queue_id id = {queue->name, queue->ref.incarnation};
    struct catalog_command command = {.kind = CATALOG_QUEUES_DELETE, .vhost = STR("/")};

    command.queues_delete = (struct catalog_queues_delete){&id, 1};
    apply(here->node, &command);
    here->catalog_changed = true;
}

static inline void find_here(struct broker_shard *here, void *context)
{
    struct client *client = context;
    client->ref = view_find_queue(broker_view(here, vhost_of(here)), client->queue)->ref;
}

static inline void find_on_link_shard(struct broker_shard *here, void *context)
{
    struct new_queue *queue = context;
    queue->is_served = homes_find(&links_of(here)->homes, queue->ref.incarnation) != NULL;
}

/* A queue on the first node that the second one knows; the client uses it. */
static inline struct new_queue make_queue(const struct member *members, struct client *client,
                                          struct str name)
{
    struct new_queue queue = {.name = name, .home = members[0].home, .is_durable = true};

    assert_true(on_shard(members[0].node, 1, make_here, &queue));
    while (!queue.is_there)
        (void)sched_yield();
    assert_int_equal(queue.code, 0);
    /* In a cluster, a frame waits until the link shard has seen the metadata that its sender saw (links_know). These nodes
     * share no metadata log, so a publish could overtake the news of the queue, and find it gone. */
    while (!queue.is_served)
        assert_true(on_shard(members[0].node, node_link_shard(members[0].node), find_on_link_shard,
                             &queue));
    assert_true(on_shard(members[1].node, CATALOG_SHARD, note_here, &queue));
    client->queue = name;
    run(client, find_here);
    return queue;
}

#endif
