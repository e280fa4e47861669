/* SPDX-License-Identifier: Apache-2.0 */
/* Port: where clients connect, and what they speak there. */
#ifndef TOKKI_BROKER_PORT_H
#define TOKKI_BROKER_PORT_H

#include "auth/address_range.h"
#include "io/listener.h"
#include "io/websocket_handshake.h"

struct tls_context;

/* Connections that begin with a PROXY header (io/proxy.h). Owner: the settings. */
struct proxy_rules {
    const struct address_range *balancers; /* only from these; none: from everywhere */
    uint32_t balancer_count;
};

struct protocol {
    const char *name;     /* "amqp", as listings have it */
    const char *tls_name; /* "amqp/ssl" */
    const char *title;    /* "AMQP 0-9-1" */
    accept_fn accept;     /* its context is the port */
    const char
        *subprotocols; /* NULL: not over WebSocket; else this and the next as in websocket_rules */
    bool is_binary;
};

/* What the configuration says about a port. What is pointed to outlives the node. */
struct port_rules {
    const void *settings;            /* the protocol's own */
    const struct proxy_rules *proxy; /* NULL: no PROXY headers */
    struct websocket_rules websocket;
    uint64_t clients_max;
};

#define PORTS_MAX 80U

/* Owner: the node. Thread: any; immutable but for the atomics. Freed by: node_free. */
struct port {
    struct listener *listener;
    const struct protocol *protocol;
    struct tls_context *tls; /* NULL: plain */
    struct port_rules rules;
    _Atomic uint64_t clients; /* counted by proto/client.c */
    _Atomic bool is_disabled; /* with its plugin: closed, and not listed */
};

/* Give the new stream of a client the port's transports. `peer` is its address, which the header of a load balancer
 * changes later. */
void port_set_transport(const struct port *port, struct stream *stream,
                        struct sockaddr_storage *peer);

static inline const char *port_protocol(const struct port *port)
{
    return port->tls ? port->protocol->tls_name : port->protocol->name;
}

#endif
