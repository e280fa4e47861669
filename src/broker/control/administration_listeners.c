/* SPDX-License-Identifier: Apache-2.0 */
/* Every shard watches the listeners, so each is asked before a socket is closed. */
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/limits/entry.h"
#include "broker/state/port.h"
#include "broker/state/service.h"
#include "io/call.h"

#include <errno.h>

#define TIMEOUT_MS 10000U

/* Owner: the node. Thread: any. */
struct listeners {
    pthread_mutex_t mutex;        /* is held while listeners open or close */
    _Atomic uint32_t suspensions; /* enum suspension bits */
};

static struct listeners *listeners_of(const struct node *node)
{
    return node->services[SERVICE_LISTENERS];
}

struct watch_call {
    struct call call;
    struct listener *listener;
    void (*change)(struct listener *listener, struct shard *shard);
};

static void on_given_up(struct call *call)
{
    mem_free(CONTAINER_OF(call, struct watch_call, call));
}

static void change_watch(struct call *call, struct shard *here)
{
    struct watch_call *self = CONTAINER_OF(call, struct watch_call, call);

    self->change(self->listener, here);
    call_end(call, 0);
}

static int on_all_shards(struct node *node, struct listener *listener,
                         void (*change)(struct listener *, struct shard *))
{
    int rc = 0;

    for (uint16_t i = 0; i < node->settings.shards && rc == 0; i++) {
        struct watch_call *self = mem_alloc_zero(sizeof *self);
        self->call.ended = on_given_up;
        self->listener = listener;
        self->change = change;
        rc = call_wait(&self->call, node->shards->shards[i], change_watch, TIMEOUT_MS);
        if (rc != -ETIMEDOUT)
            mem_free(self);
    }
    return rc;
}

static int open_port(struct node *node, struct port *port)
{
    int rc = listener_resume(port->listener);

    if (rc != 0)
        return rc;
    if (listener_is_attached(port->listener))
        return on_all_shards(node, port->listener, listener_watch);
    return listener_attach(port->listener, node->shards, node->settings.shards);
}

static int close_port(struct node *node, struct port *port)
{
    int rc = on_all_shards(node, port->listener, listener_stop);

    if (rc == 0)
        listener_suspend(port->listener);
    return rc;
}

/* With the mutex. */
static int update_ports(struct node *node, uint32_t suspensions)
{
    int rc = 0;

    for (uint32_t i = 0; i < node->port_count && rc == 0; i++) {
        struct port *port = &node->ports[i];
        rc = port->is_disabled || suspensions != 0 ? close_port(node, port) : open_port(node, port);
    }
    return rc;
}

int listeners_update(struct node *node)
{
    int rc;

    pthread_mutex_lock(&listeners_of(node)->mutex);
    rc = update_ports(node, listeners_suspensions(node));
    pthread_mutex_unlock(&listeners_of(node)->mutex);
    return rc;
}

int listeners_suspend(struct node *node, enum suspension reason)
{
    atomic_fetch_or(&listeners_of(node)->suspensions, reason);
    return listeners_update(node);
}

int listeners_resume(struct node *node, enum suspension reason)
{
    int rc;
    int undone;

    atomic_fetch_and(&listeners_of(node)->suspensions, ~(uint32_t)reason);
    rc = listeners_update(node);
    if (rc == 0)
        return 0;
    undone = listeners_suspend(node, reason); /* all or none */
    return undone != 0 ? undone : rc;
}

bool node_pause(struct node *node, enum suspension reason, const char *text)
{
    const struct connection_filter all = {.spares_departed = true};
    uint64_t closed;

    return listeners_suspend(node, reason) == 0 &&
           connections_end(node, &all, str_from_c(text), 0, &closed) == 0 &&
           atomic_load(&node->open_connections) == 0;
}

uint32_t listeners_suspensions(const struct node *node)
{
    return atomic_load(&listeners_of(node)->suspensions);
}

void listeners_init(struct node *node)
{
    struct listeners *self = node_service_new(node, SERVICE_LISTENERS, sizeof *self);

    pthread_mutex_init(&self->mutex, NULL);
}

void listeners_free(struct node *node)
{
    pthread_mutex_destroy(&listeners_of(node)->mutex);
}
