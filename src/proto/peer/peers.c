/* SPDX-License-Identifier: Apache-2.0 */
/* The link shard's part of a turn, and what other threads ask of it. */
#include "proto/peer/peers.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/limits/alarm.h"
#include "broker/limits/disk_budget.h"
#include "broker/limits/link_memory.h"
#include "broker/state/names.h"
#include "cluster/net/authority.h"
#include "io/tls.h"
#include "proto/peer/client.h"
#include "proto/peer/client_queues.h"
#include "proto/peer/full_shares.h"
#include "proto/peer/server.h"
#include "proto/peer/transactions.h"
#include "proto/peer/usage_reports.h"
#include "broker/state/memory_use.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* Links show that they live, and are looked at. */
#define LOOK_MS 1000U
/* So much may wait for the network before publishers do, and so little before they go on. */
#define OUTPUT_MOST (512U * 1024U)
#define OUTPUT_AGAIN (256U * 1024U)

#define STATUS_WAIT_MS 5000U

/* ---- backpressure and alarms ---- */

static bool is_full(const struct peer_client *client, bool was_full)
{
    return client->is_up && client->wire.stream.out_bytes > (was_full ? OUTPUT_AGAIN : OUTPUT_MOST);
}

static void set_bits(_Atomic uint32_t *bits, uint32_t mask, uint32_t wanted)
{
    if ((atomic_load_explicit(bits, memory_order_relaxed) & mask) == wanted)
        return;
    atomic_fetch_or(bits, wanted);
    atomic_fetch_and(bits, ~mask | wanted);
}

/* They would look again only after 20 ms, in which the link could be idle. */
static void wake_publishers(struct node *node)
{
    for (uint16_t i = 0; i < node->settings.shards; i++)
        shard_poke(node->shards->shards[i]);
}

/* Only those who publish to a slow node wait for it. A node has a client by number from the first publish on. */
static void find_homes_behind(struct peer_links *links)
{
    struct node *node = links->node;
    uint64_t was_full = atomic_load(&node->full_homes);
    uint64_t was_behind = atomic_load(&node->homes_behind);
    uint32_t count = atomic_load(&node->peers.count);
    uint64_t full = 0;
    uint64_t behind = 0;

    for (uint32_t number = 0; number < count; number++) {
        const struct peer_client *client = links->by_number[number];

        if (client && is_full(client, (was_full & home_bit(number)) != 0))
            full |= home_bit(number);
        if (client && client->is_up && (client->state & PEER_IS_BEHIND))
            behind |= home_bit(number);
    }
    behind |= full;
    if (full != was_full)
        atomic_store(&node->full_homes, full);
    if (behind != was_behind)
        atomic_store(&node->homes_behind, behind);
    if ((was_full & ~full) || (was_behind & ~behind))
        wake_publishers(node);
}

void links_look_at_output(struct peer_links *links)
{
    bool exempt_links = true;
    bool had_alarm;
    uint32_t state = 0;
    uint32_t room = 0;

    LIST_FOR_EACH (link, &links->clients) {
        const struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        state |= client->state;
        exempt_links &= (client->state & (PEER_LOW_MEMORY | PEER_EXEMPTS_LINKS)) != PEER_LOW_MEMORY;
        if (client->room != 0 && (room == 0 || client->room < room))
            room = client->room;
    }
    disk_budget_set_remote(links->node, room, state & PEER_TIGHT_DISK);
    memory_use_set_peer_excess(links->node, state & PEER_EXCESS_OUTPUT);
    link_memory_set_peers_exempt(links->node, exempt_links);
    had_alarm = node_alarms(links->node) != 0;
    find_homes_behind(links);
    set_bits(&links->node->alarms, ALARM_FAR_MEMORY | ALARM_FAR_DISK,
             (state & PEER_LOW_MEMORY ? ALARM_FAR_MEMORY : 0U) |
                 (state & PEER_LOW_DISK ? ALARM_FAR_DISK : 0U));
    if (!had_alarm && node_alarms(links->node) != 0)
        alarm_wake_shards(links->node);
}

/* ---- what the catalog has ---- */

struct look {
    struct operation operation;
    uint64_t place;
};

/* All mail that the catalog's shard sent before this is handled: `homes` is as far as the catalog was. */
static void on_known(struct operation *operation, struct broker_shard *here)
{
    struct peer_links *links = links_of(here);

    links->known_place = CONTAINER_OF(operation, struct look, operation)->place;
    links->is_asking = false;
}

bool links_know(struct peer_links *links, uint64_t place)
{
    struct look request = {.operation.done = on_known, .place = links_place(links)};
    struct look *look;

    if (place <= links->known_place)
        return true;
    if (links->is_asking || request.place < place)
        return false;
    links->is_asking = true;
    look = operation_new(links->here, &request, sizeof request, 0);
    operation_send(&look->operation, links->here, CATALOG_SHARD, operation_return);
    return false;
}

static void home_changed(struct broker_shard *here, const struct queue_ref *queue,
                         enum home_state state)
{
    struct peer_links *links = links_of(here);

    homes_remove(&links->homes, queue->incarnation);
    homes_remove(&links->followers, queue->incarnation);
    if (state != HOME_GONE)
        homes_put(&links->homes, queue);
    if (state == HOME_FOLLOWS)
        homes_put(&links->followers, queue);
    LIST_FOR_EACH (link, &links->servers)
        CONTAINER_OF(link, struct peer_server, link)->last = (struct queue_ref){0};
}

/* ---- the turn ---- */

static void take_turn(struct broker_shard *here)
{
    struct peer_links *links = links_of(here);

    if (!list_is_empty(&links->servers))
        servers_look(links);
    if (!list_is_empty(&links->waiting))
        questions_go_on(links);
    usage_reports_send(links, false);
    full_shares_send(links, false);
    ephemeral_links_turn(links);
    replication_flush(links);
    clients_tell_seen(links);
    links_look_at_output(links);
}

static void on_timer(struct timer *timer)
{
    struct peer_links *links = CONTAINER_OF(timer, struct peer_links, timer);
    struct shard *shard = links->here->shard;

    clients_look(links);
    ephemeral_copies_ask_again(links);
    usage_reports_send(links, true);
    full_shares_send(links, true);
    LIST_FOR_EACH_SAFE (link, &links->servers)
        link_look(&CONTAINER_OF(link, struct peer_server, link)->wire);
    absences_look(links);
    if (!timer_is_running(timer)) /* somebody may be dialled earlier */
        timer_start(&shard->timers, timer, shard->now_ms + LOOK_MS);
}

/* ---- life ---- */

static void stop(struct broker_shard *here)
{
    struct peer_links *links = links_of(here);

    links->is_stopping = true;
    servers_stop(links);
}

static void free_peers(struct broker_shard *here)
{
    struct peer_links *links = links_of(here);

    links->is_stopping = true;
    clients_free(links);
    slot_table_fini(&links->consumers);
    slot_table_fini(&links->questions);
    homes_fini(&links->homes);
    homes_fini(&links->followers);
    far_transactions_free(links);
    tls_context_free(links->tls);
    here->far = NULL;
    mem_free(links);
}

static const struct far_ops peer_ops = {
    .publish = far_publish,
    .publish_to_all = far_publish_to_all,
    .publish_numbered = far_publish_numbered,
    .settle = far_settle,
    .lend = far_lend,
    .decline = far_decline,
    .answer_ping = far_answer_ping,
    .recall = far_recall,
    .reply = far_reply,
    .ask = question_ask,
    .home_changed = home_changed,
    .send_notes = replication_send,
    .send_ephemeral = ephemeral_links_send,
    .origin = server_origin,
    .absence = absence_of,
    .turn = take_turn,
    .stop = stop,
    .free = free_peers,
};

/* Encoding is half of what a link costs, and the longer keys would add a third to that. */
#define SUITES "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"

/* Who listens at the other node's port knows by this name that it is for links. */
static bool equip(void *cookie, struct ssl_ctx_st *ssl)
{
    static const unsigned char names[] = "\12tokki-peer";
    bool is_good = authority_equip(cookie, ssl) && SSL_CTX_set_ciphersuites(ssl, SUITES) == 1 &&
                   SSL_CTX_set_alpn_protos(ssl, names, sizeof names - 1) == 0;

    if (!is_good)
        log_error("this node cannot connect to other nodes; check the OpenSSL installation and "
                  "restart the node",
                  "error='OpenSSL cannot derive a certificate from the cookie'%s", "");
    return is_good;
}

void peers_start(struct node *node, const struct cookie *cookie)
{
    struct peer_links *links = mem_alloc_zero(sizeof *links);
    struct broker_shard *here = node->brokers[node_link_shard(node)];

    links->far.ops = &peer_ops;
    links->node = node;
    links->here = here;
    links->tls = tls_context_new_late(equip, (void *)(uintptr_t)cookie);
    list_init(&links->clients);
    list_init(&links->servers);
    list_init(&links->handshakes);
    list_init(&links->waiting);
    list_init(&links->transactions);
    if (node->tells_homes)
        homes_read(&links->homes, &links->followers, node);
    clients_note_versions(links);
    timer_init(&links->timer, on_timer);
    timer_start(&here->shard->timers, &links->timer, here->shard->now_ms + 1);
    here->far = &links->far;
}

/* ---- other threads ---- */

void peer_accept(struct node *node, int fd)
{
    struct peer_server *server = mem_alloc_zero(sizeof *server);

    server->node = node;
    server->fd = fd;
    server->call.ended = server_ended;
    call_start(&server->call, node->shards->shards[node_link_shard(node)], server_begin);
}

struct status_call {
    struct call call;
    struct peer_status *out;
    uint32_t max;
    uint32_t count;
};

static void free_status_call(struct call *call)
{
    struct status_call *ask = CONTAINER_OF(call, struct status_call, call);

    mem_free(ask->out);
    mem_free(ask);
}

static void read_status(struct call *call, struct shard *shard)
{
    struct status_call *ask = CONTAINER_OF(call, struct status_call, call);
    const struct broker_shard *here = broker_of(shard);

    if (here->far) {
        clients_look(links_of(here)); /* it may not have looked yet */
        LIST_FOR_EACH (link, &links_of(here)->clients) {
            const struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
            struct peer_status *out = &ask->out[ask->count];
            struct peer_facts facts;
            if (ask->count == ask->max || !peer_find(here->node, client->home, &facts))
                continue;
            *out =
                (struct peer_status){.is_up = client->is_up,
                                     .was_tried = client->is_up ? ephemeral_links_are_known(client)
                                                                : client->dial_ms > 0,
                                     .is_cut_off = client->is_cut_off,
                                     .has_memory_alarm = client->state & PEER_LOW_MEMORY,
                                     .has_disk_alarm = client->state & PEER_LOW_DISK};
            (void)snprintf(out->name, sizeof out->name, "%.*s", STR_ARG(client->name));
            ask->count++;
        }
    }
    call_end(call, 0);
}

/* The call has an own copy, since it may end after who waits has given up. */
uint32_t peers_status(struct node *node, struct peer_status *out, uint32_t max)
{
    struct status_call *ask = mem_alloc_zero(sizeof *ask);
    uint32_t count = 0;
    int rc;

    ask->out = mem_alloc_zero((max + 1) * sizeof *out);
    ask->max = max;
    ask->call.ended = free_status_call;
    rc = call_wait(&ask->call, node->shards->shards[node_link_shard(node)], read_status,
                   STATUS_WAIT_MS);
    if (rc == -ETIMEDOUT)
        return 0;
    if (rc == 0) {
        count = ask->count;
        memcpy(out, ask->out, count * sizeof *out);
    }
    free_status_call(&ask->call);
    return count;
}

void peers_await(struct node *node, uint32_t timeout_ms)
{
    static const struct timespec pause = {.tv_nsec = 5000000};
    uint64_t end_ms = clock_mono_ms() + timeout_ms;
    struct peer_status *all = mem_alloc(PEERS_MAX * sizeof *all);
    bool is_ready = false;

    while (!is_ready && clock_mono_ms() < end_ms) {
        uint32_t count = peers_status(node, all, PEERS_MAX);
        is_ready = true;
        for (uint32_t i = 0; i < count; i++)
            is_ready &= all[i].was_tried;
        if (!is_ready)
            (void)nanosleep(&pause, NULL);
    }
    mem_free(all);
}
