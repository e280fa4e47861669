/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/net/neighbour.h"

#include "base/bug.h"
#include "base/config/node_place.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/net/authority.h"
#include "cluster/net/door.h"
#include "cluster/net/port_mapper.h"
#include "cluster/net/read_gate.h"
#include "io/http_client.h"

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SOCKET_NAME "admin.sock"
/* With the TLS handshake, for which each side derives its key the first time. */
#define CONNECT_MS 4000U
/* Lists of all queues can be long. */
#define ANSWER_MAX (256U << 20)
#define URL_MAX 5000U

/* The GET requests to one other node share an HTTP connection pool and a limit of concurrent requests. With one pool
 * for all nodes, a request would often get a handle without a connection to its node, and need a TLS handshake. */
struct reader {
    struct reader *next;
    struct str name;
    struct http_client
        *http; /* It is under the mutex of struct neighbours, and NULL until the first request. */
    struct read_gate gate;
    struct read_gate changes; /* This gate limits the requests of neighbours_ask_in_turn. */
};

struct neighbours {
    const struct cookie *cookie;
    pthread_mutex_t mutex;
    struct http_client *http; /* under the mutex; NULL until the first request */
    struct reader *readers;   /* The list is under the mutex, and only grows. */
};

enum manner { ASK_PATIENTLY, ASK_IN_TURN, ASK_UNLESS_HUNG, ASK_NESTED, ASK_AT_DOOR };

struct place {
    char url[URL_MAX];
    char socket[NODE_SOCKET_PATH_MAX]; /* "": none */
    int directory;                     /* that it is in; -1: none */
};

static int find_note(const char *name, struct place *out)
{
    char note[PATH_MAX];

    if (node_note_find(name, note, sizeof note))
        out->directory = open(note, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (out->directory < 0)
        return ERR_NOT_FOUND;
    if (node_socket_path(out->directory, note, SOCKET_NAME, out->socket))
        return 0;
    close(out->directory);
    *out = (struct place){.directory = -1};
    return ERR_NOT_FOUND;
}

static int find_place(const struct neighbour *neighbour, const char *path, bool uses_socket,
                      struct place *out, char error[NEIGHBOUR_ERROR_MAX])
{
    const char *host = neighbour->host ? neighbour->host : node_name_host(neighbour->name);

    *out = (struct place){.directory = -1};
    if (uses_socket && find_note(neighbour->name, out) == 0) {
        /* libcurl would else take an open connection to another node for one to this. */
        uint64_t hash = str_hash(str_from_c(neighbour->name), 0);
        snprintf(out->url, sizeof out->url, "http://node-%016llx%s", (unsigned long long)hash,
                 path);
        return 0;
    }
    if (uses_socket && node_host_is_here(host)) {
        snprintf(error, NEIGHBOUR_ERROR_MAX, "no node of this name runs on this machine");
        return ERR_NOT_FOUND;
    }
    snprintf(out->url, sizeof out->url, strchr(host, ':') ? "https://[%s]:%u%s" : "https://%s:%u%s",
             host, neighbour->port ? neighbour->port : port_mapper_find(neighbour->name), path);
    return 0;
}

/* ---- the client ---- */

static bool equip(void *context, struct ssl_ctx_st *ssl)
{
    struct neighbours *neighbours = context;

    return authority_equip(neighbours->cookie, ssl) && tls_ask_for(ssl, DOOR_TOOLS);
}

/* Loading libcurl takes a quarter of a start, and a single node never needs it for this. Returns NULL if it is missing. */
static struct http_client *client_of(struct neighbours *neighbours, struct http_client **slot,
                                     char error[NEIGHBOUR_ERROR_MAX])
{
    const struct http_client_settings settings = {
        .connect_ms = CONNECT_MS,
        .total_ms = CONNECT_MS,
        .equip = equip,
        .equip_context = neighbours,
    };
    struct http_client *client = NULL;

    pthread_mutex_lock(&neighbours->mutex);
    if (*slot || http_client_new(&settings, slot, error) == 0)
        client = *slot;
    pthread_mutex_unlock(&neighbours->mutex);
    return client;
}

static struct reader *reader_of(struct neighbours *neighbours, struct str name)
{
    struct reader *reader;

    pthread_mutex_lock(&neighbours->mutex);
    for (reader = neighbours->readers; reader && !str_equals(reader->name, name);)
        reader = reader->next;
    if (!reader) {
        reader = mem_alloc(sizeof *reader);
        *reader = (struct reader){.next = neighbours->readers, .name = str_dup(name)};
        read_gate_init(&reader->gate);
        read_gate_init(&reader->changes);
        neighbours->readers = reader;
    }
    pthread_mutex_unlock(&neighbours->mutex);
    return reader;
}

struct neighbours *neighbours_new(const struct cookie *cookie)
{
    struct neighbours *neighbours = mem_alloc_zero(sizeof *neighbours);

    neighbours->cookie = cookie;
    pthread_mutex_init(&neighbours->mutex, NULL);
    return neighbours;
}

void neighbours_free(struct neighbours *neighbours)
{
    if (!neighbours)
        return;
    while (neighbours->readers) {
        struct reader *reader = neighbours->readers;

        neighbours->readers = reader->next;
        http_client_free(reader->http);
        read_gate_fini(&reader->gate);
        read_gate_fini(&reader->changes);
        str_free(reader->name);
        mem_free(reader);
    }
    http_client_free(neighbours->http);
    pthread_mutex_destroy(&neighbours->mutex);
    mem_free(neighbours);
}

/* ---- one request ---- */

static void read_reply(const struct http_reply *got, struct neighbour_reply *reply)
{
    const char *reason;

    reply->status = got->status;
    reply->body = got->len > 0 ? json_loadb(got->body, got->len, JSON_ALLOW_NUL, NULL) : NULL;
    if (neighbour_has_done(reply))
        return;
    reason = json_string_value(json_object_get(reply->body, "reason"));
    snprintf(reply->error, sizeof reply->error, "%s", reason ? reason : "it answers with an error");
}

/* This is a read that is under way. */
struct liveness {
    struct neighbours *neighbours;
    const struct neighbour *neighbour;
    struct reader *reader;
    struct gated_read read;
};

/* A second request, which costs the node nothing, tells a node that hangs from one that is busy with the first. */
static bool probe_node(void *context, uint32_t timeout_ms)
{
    const struct liveness *node = context;
    const struct neighbour_request probe = {
        .method = "GET", .path = "/api/version", .timeout_ms = timeout_ms};
    struct neighbour_reply reply;

    neighbour_ask(node->neighbours, node->neighbour, &probe, &reply);
    json_decref(reply.body);
    return reply.status != 0;
}

static bool is_alive(void *context)
{
    struct liveness *node = context;

    return read_gate_is_node_alive(&node->read, probe_node, node);
}

/* `liveness` is NULL unless the manner is ASK_UNLESS_HUNG. */
static void send_request(struct neighbours *neighbours, const struct neighbour *neighbour,
                         const struct neighbour_request *request, enum manner manner,
                         struct liveness *liveness, struct neighbour_reply *reply)
{
    struct http_reply got = {.most = ANSWER_MAX};
    char *body = request->body ? json_dumps(request->body, JSON_COMPACT) : NULL;
    struct place place = {.directory = -1};
    struct http_client *client;

    *reply = (struct neighbour_reply){0};
    client =
        client_of(neighbours, liveness ? &liveness->reader->http : &neighbours->http, reply->error);
    if (client &&
        find_place(neighbour, request->path, manner != ASK_AT_DOOR, &place, reply->error) == 0) {
        const struct http_request http = {
            .url = place.url,
            .socket = place.socket[0] ? place.socket : NULL,
            .method = request->method,
            .post = str_from_c(body),
            .total_ms = request->timeout_ms,
            .goes_on = liveness ? is_alive : NULL,
            .context = liveness,
        };
        if (http_client_send(client, &http, &got) == 0)
            read_reply(&got, reply);
        else
            snprintf(reply->error, sizeof reply->error, "%s",
                     got.is_untrusted ? NEIGHBOUR_OTHER_COOKIE : got.error);
    }
    http_reply_fini(&got);
    if (place.directory >= 0)
        close(place.directory);
    free(body);
}

static void send_read(struct neighbours *neighbours, const struct neighbour *neighbour,
                      const struct neighbour_request *request, bool is_nested,
                      struct neighbour_reply *reply)
{
    struct liveness liveness = {.neighbours = neighbours,
                                .neighbour = neighbour,
                                .reader = reader_of(neighbours, str_from_c(neighbour->name))};

    if (is_nested) {
        read_gate_bypass(&liveness.reader->gate, &liveness.read);
    } else if (!read_gate_enter(&liveness.reader->gate, &liveness.read)) {
        *reply = (struct neighbour_reply){.error = "the node does not answer"};
        return;
    }
    send_request(neighbours, neighbour, request, ASK_UNLESS_HUNG, &liveness, reply);
    read_gate_leave(&liveness.read, reply->status != 0);
}

void neighbour_ask(struct neighbours *neighbours, const struct neighbour *neighbour,
                   const struct neighbour_request *request, struct neighbour_reply *reply)
{
    send_request(neighbours, neighbour, request, ASK_PATIENTLY, NULL, reply);
}

void neighbour_ask_at_door(struct neighbours *neighbours, const struct neighbour *neighbour,
                           const struct neighbour_request *request, struct neighbour_reply *reply)
{
    send_request(neighbours, neighbour, request, ASK_AT_DOOR, NULL, reply);
}

/* A change must not be given up early, so nobody probes through this gate. */
static void send_in_turn(struct neighbours *neighbours, const struct neighbour *neighbour,
                         const struct neighbour_request *request, struct neighbour_reply *reply)
{
    struct gated_read turn;
    bool has_entered =
        read_gate_enter(&reader_of(neighbours, str_from_c(neighbour->name))->changes, &turn);

    BUG_ON(!has_entered, "a gate without probes has found that %s hangs", neighbour->name);
    neighbour_ask(neighbours, neighbour, request, reply);
    read_gate_leave(&turn, reply->status != 0);
}

/* ---- many ---- */

struct question {
    struct neighbours *neighbours;
    const struct neighbour *neighbour;
    const struct neighbour_request *request;
    struct neighbour_reply *reply;
    pthread_t thread;
    enum manner manner;
    bool has_thread;
};

static void *ask(void *arg)
{
    const struct question *question = arg;

    if (question->manner == ASK_IN_TURN)
        send_in_turn(question->neighbours, question->neighbour, question->request, question->reply);
    else if (question->manner != ASK_PATIENTLY)
        send_read(question->neighbours, question->neighbour, question->request,
                  question->manner == ASK_NESTED, question->reply);
    else
        neighbour_ask(question->neighbours, question->neighbour, question->request,
                      question->reply);
    return NULL;
}

static void ask_all(struct neighbours *neighbours, const struct neighbour *all, uint32_t count,
                    const struct neighbour_request *request, enum manner manner,
                    struct neighbour_reply *replies)
{
    struct question *questions = mem_alloc_zero((count + 1) * sizeof *questions);

    for (uint32_t i = 0; i < count; i++) {
        struct question *question = &questions[i];
        *question = (struct question){neighbours, &all[i], request, &replies[i], 0, manner, false};
        replies[i] = (struct neighbour_reply){0};
        /* The last one has this thread. */
        question->has_thread =
            i + 1 < count && thread_start(&question->thread, "node-request", ask, question) == 0;
        if (!question->has_thread)
            ask(question);
    }
    for (uint32_t i = 0; i < count; i++)
        if (questions[i].has_thread)
            pthread_join(questions[i].thread, NULL);
    mem_free(questions);
}

void neighbours_ask(struct neighbours *neighbours, const struct neighbour *all, uint32_t count,
                    const struct neighbour_request *request, struct neighbour_reply *replies)
{
    ask_all(neighbours, all, count, request, ASK_PATIENTLY, replies);
}

void neighbours_ask_in_turn(struct neighbours *neighbours, const struct neighbour *all,
                            uint32_t count, const struct neighbour_request *request,
                            struct neighbour_reply *replies)
{
    ask_all(neighbours, all, count, request, ASK_IN_TURN, replies);
}

void neighbours_read(struct neighbours *neighbours, const struct neighbour *all, uint32_t count,
                     const struct neighbour_request *request, struct neighbour_reply *replies)
{
    ask_all(neighbours, all, count, request, ASK_UNLESS_HUNG, replies);
}

void neighbours_read_nested(struct neighbours *neighbours, const struct neighbour *all,
                            uint32_t count, const struct neighbour_request *request,
                            struct neighbour_reply *replies)
{
    ask_all(neighbours, all, count, request, ASK_NESTED, replies);
}
