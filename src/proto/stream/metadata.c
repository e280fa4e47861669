/* SPDX-License-Identifier: Apache-2.0 */
/* Which nodes have a stream, where clients find them, and the update when that changes. */
#include "proto/stream/consumer.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "broker/control/stream_declaration.h"
#include "broker/remote/senders.h"
#include "broker/state/peers.h"
#include "core/catalog/replicated.h"

#define NO_NODE 0xFFFFU
/* Of one request. This bounds the answer, and the time for it. */
#define STREAMS_MAX 65536U

/* ---- this node ---- */

static struct endpoint endpoint_of(const struct node *node, const struct port *port)
{
    const struct rsp_settings *settings = port->rules.settings;
    uint32_t number = port->tls ? settings->advertised_tls_port : settings->advertised_port;
    struct str host = node->settings.name;

    if (port->tls && settings->advertised_tls_host)
        host = str_from_c(settings->advertised_tls_host);
    else if (settings->advertised_host)
        host = str_from_c(settings->advertised_host);
    else
        (void)text_cut(&host, '@');
    return (struct endpoint){host, number != 0 ? (uint16_t)number : listener_port(port->listener)};
}

void rsp_endpoints(const struct node *node, struct stream_endpoints *out)
{
    *out = (struct stream_endpoints){0};
    for (uint32_t i = 0; i < node->port_count; i++) {
        const struct port *port = &node->ports[i];
        struct endpoint *endpoint = port->tls ? &out->tls : &out->plain;
        if (port->protocol == &rsp_protocol && !port->is_disabled && endpoint->port == 0)
            *endpoint = endpoint_of(node, port);
    }
}

/* ---- Metadata ---- */

/* The nodes that a client can connect to. The answer names them by their place here. */
struct directory {
    uint16_t count;
    size_t host_bytes;
    struct {
        uint32_t home;
        struct endpoint endpoint;
    } nodes[PEERS_MAX + 1];
};

static void add_node(struct directory *all, const struct rsp_conn *conn, uint32_t home,
                     const struct stream_endpoints *endpoints)
{
    struct endpoint endpoint = conn->client.base.port->tls ? endpoints->tls : endpoints->plain;

    if (endpoint.port == 0 || all->count == ARRAY_LEN(all->nodes))
        return;
    all->nodes[all->count].home = home;
    all->nodes[all->count++].endpoint = endpoint;
    all->host_bytes += endpoint.host.len;
}

static void fill_directory(struct directory *all, const struct rsp_conn *conn)
{
    const struct node *node = conn->client.broker->node;
    struct peer_facts facts;
    struct hamt_iter iter;

    rsp_endpoints(node, &facts.streams);
    add_node(all, conn, node->home, &facts.streams);
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        if (facts.home != node->home && !facts.is_drained && peer_is_heard(node, facts.home))
            add_node(all, conn, facts.home, &facts.streams);
}

static uint16_t place_of(const struct directory *all, uint32_t home)
{
    for (uint16_t i = 0; i < all->count; i++)
        if (all->nodes[i].home == home)
            return i;
    return NO_NODE;
}

/* Those in sync. */
static void put_replicas(struct writer *w, const struct directory *all,
                         const struct replicated_queue *stream)
{
    uint16_t places[GROUP_MEMBERS_MAX];
    uint32_t count = 0;

    for (uint32_t i = 0; stream && i < stream->group.count; i++) {
        const struct group_member *member = &stream->group.members[i];
        places[count] = place_of(all, member->node);
        count +=
            member->copy != 0 && member->node != stream->group.leader && places[count] != NO_NODE;
    }
    writer_u32(w, count);
    for (uint32_t i = 0; i < count; i++)
        writer_u16(w, places[i]);
}

/* Any node takes publishes for any stream. So this one stands in for a leader that has no listener. */
static uint16_t place_of_leader(const struct directory *all, const struct rsp_conn *conn,
                                const struct queue_record *stream)
{
    const struct node *node = conn->client.broker->node;
    uint32_t home = queue_home(stream);

    if (rsp_lacks_leader(conn, &stream->ref))
        return NO_NODE;
    if (place_of(all, home) == NO_NODE && peer_is_heard(node, home))
        home = node->home;
    return place_of(all, home);
}

static void put_stream(struct writer *w, const struct directory *all, const struct rsp_conn *conn,
                       struct str name)
{
    const struct vhost_view *view = rsp_view(conn);
    const struct queue_record *stream = view_find_stream(view, name);
    uint16_t leader = stream ? place_of_leader(all, conn, stream) : NO_NODE;
    enum rsp_code code = leader == NO_NODE ? RSP_STREAM_UNAVAILABLE : RSP_OK;

    rsp_put_string(w, name);
    writer_u16(w, (uint16_t)(stream ? code : RSP_NO_STREAM));
    writer_u16(w, leader);
    put_replicas(w, all,
                 code == RSP_OK ? view_find_replicated(view, stream->ref.incarnation) : NULL);
}

static void send_metadata(struct rsp_conn *conn, const struct directory *all,
                          struct rsp_list streams)
{
    size_t size = 12 + 8U * all->count + all->host_bytes + streams.bytes.len +
                  streams.count * (8 + 2 * GROUP_MEMBERS_MAX);
    struct cursor names = cursor_of_str(streams.bytes);
    struct rsp_frame frame;
    struct writer *w = rsp_begin(&frame, RSP_METADATA | RSP_RESPONSE, size);

    writer_u32(w, conn->current.correlation);
    writer_u32(w, all->count);
    for (uint16_t i = 0; i < all->count; i++) {
        writer_u16(w, i);
        rsp_put_string(w, all->nodes[i].endpoint.host);
        writer_u32(w, all->nodes[i].endpoint.port);
    }
    writer_u32(w, streams.count);
    for (uint32_t i = 0; i < streams.count; i++)
        put_stream(w, all, conn, rsp_string(&names));
    rsp_send(conn, &frame);
}

void rsp_on_metadata(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct directory all = {0};

    if (request->streams.count > STREAMS_MAX) {
        rsp_fail(conn, RSP_FRAME_TOO_LARGE, "too many streams in a metadata request");
        return;
    }
    conn->client.broker->work += request->streams.count;
    fill_directory(&all, conn);
    send_metadata(conn, &all, request->streams);
}

/* ---- MetadataUpdate ---- */

/* Owner: rsp_conn.watched. */
struct watched_stream {
    struct str name;
    char text[];
};

static void send_update(struct rsp_conn *conn, struct str stream)
{
    struct rsp_frame frame;
    struct writer *w = rsp_begin(&frame, RSP_METADATA_UPDATE, 4 + stream.len);

    rsp_put_code(conn, w, RSP_STREAM_UNAVAILABLE);
    rsp_put_string(w, stream);
    rsp_send(conn, &frame);
}

/* After an update clients forget all their publishers and consumers of the stream, and so do we. */
static void lose_stream(struct rsp_conn *conn, struct str borrowed)
{
    struct str stream = str_dup(borrowed);

    send_update(conn, stream);
    for (uint32_t id = 0; id < RSP_IDS; id++) {
        const struct rsp_publisher *publisher = conn->publishing.publishers[id];
        struct rsp_consumer *consumer = conn->consuming.consumers[id];
        if (publisher && str_equals(publisher->facts.stream, stream))
            rsp_publisher_end(conn, id);
        if (consumer && str_equals(consumer->facts.stream, stream))
            rsp_consumer_end(consumer);
    }
    str_free(stream);
}

static struct queue_ref leader_of(const struct rsp_conn *conn, struct str name)
{
    const struct queue_record *stream = view_find_stream(rsp_view(conn), name);

    return stream ? stream->ref : (struct queue_ref){0};
}

/* Numbered batches reach the next leader in their order, so their publisher need not know of it. */
static bool reaches_stream(const struct rsp_conn *conn, const struct rsp_publisher *publisher)
{
    struct queue_ref leader = leader_of(conn, publisher->facts.stream);

    return queue_ref_equals(publisher->leader, leader) ||
           (publisher->leader.incarnation == leader.incarnation &&
            senders_are_in_use(conn->client.broker));
}

void rsp_watch_stream(struct rsp_conn *conn, struct str name, uint64_t incarnation)
{
    struct watched_stream *stream;
    char *text;

    if (id_map_find(&conn->watched, incarnation))
        return;
    stream = mem_alloc(sizeof *stream + name.len);
    text = stream->text;
    stream->name = str_place(name, &text);
    id_map_add(&conn->watched, incarnation, stream);
}

void rsp_unwatch_stream(struct rsp_conn *conn, uint64_t incarnation)
{
    mem_free(id_map_remove(&conn->watched, incarnation));
}

static bool uses_stream(const struct rsp_conn *conn, struct str name)
{
    for (uint32_t id = 0; id < RSP_IDS; id++) {
        const struct rsp_publisher *publisher = conn->publishing.publishers[id];
        const struct rsp_consumer *consumer = conn->consuming.consumers[id];

        if ((publisher && str_equals(publisher->facts.stream, name)) ||
            (consumer && str_equals(consumer->facts.stream, name)))
            return true;
    }
    return false;
}

/* Returns whether the stream still exists. An update must not end the use of a newer stream with the same name. */
static bool review_watched(void *context, struct id_slot slot)
{
    struct watched_stream *stream = slot.value;
    struct rsp_conn *conn = context;

    if (leader_of(conn, stream->name).incarnation == slot.id)
        return true;
    if (!uses_stream(conn, stream->name))
        send_update(conn, stream->name);
    mem_free(stream);
    return false;
}

void rsp_review_streams(struct rsp_conn *conn)
{
    for (uint32_t id = 0; id < RSP_IDS; id++) {
        struct rsp_publisher *publisher = conn->publishing.publishers[id];
        const struct rsp_consumer *consumer;
        if (publisher && (publisher->is_lost || !reaches_stream(conn, publisher)))
            lose_stream(conn, publisher->facts.stream);
        else if (publisher &&
                 publisher->leader.slot == LEADERLESS_SLOT) /* declared during a move */
            publisher->leader = leader_of(conn, publisher->facts.stream);
        consumer = conn->consuming.consumers[id];
        if (consumer &&
            (consumer->is_lost ||
             consumer->facts.incarnation != leader_of(conn, consumer->facts.stream).incarnation))
            lose_stream(conn, consumer->facts.stream);
    }
    conn->client.broker->work += conn->watched.count;
    id_map_filter(&conn->watched, review_watched, conn);
}

/* Publishers need no review: their permission is checked while they publish. */
void rsp_review_permissions(struct client *client)
{
    struct rsp_conn *conn = RSP_OF(client, client);

    if (!conn->has_new_secret || client->state != CLIENT_OPEN)
        return;
    conn->has_new_secret = false;
    for (uint32_t id = 0; id < RSP_IDS; id++) {
        struct rsp_consumer *consumer = conn->consuming.consumers[id];
        int rc = consumer ? auth_may(conn->session.identity, conn->session.vhost, PERMISSION_READ,
                                     "queue", consumer->facts.stream)
                          : 0;
        conn->has_new_secret |= rc == ERR_AGAIN;
        if (rc != ERR_REFUSED)
            continue;
        client_log(client, LOG_WARN, "the new secret does not permit reading stream '%.*s'",
                   STR_ARG(consumer->facts.stream));
        consumer->is_lost = true;
        rsp_review_later(conn);
    }
    if (conn->has_new_secret)
        client_ask(client);
}
