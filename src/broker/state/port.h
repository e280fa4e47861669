/* SPDX-License-Identifier: Apache-2.0 */
/* Port: where clients connect, and what they speak there. */
#ifndef TOKKI_BROKER_PORT_H
#define TOKKI_BROKER_PORT_H

#include "auth/user/address_range.h"
#include "io/listener.h"
#include "io/proxy_facts.h"
#include "io/websocket_handshake.h"

struct tls_context;

/* Connections that begin with a PROXY header (io/proxy.h). Owner: the settings. */
struct proxy_rules {
    const struct address_range *balancers; /* only from these; none: from everywhere */
    uint32_t balancer_count;
};

/* A connection that turns out to speak the port's other protocol. Who adopts it takes socket, transport and input. */
struct handover {
    struct shard *shard;
    struct port *port;
    const struct sockaddr_storage *peer;
    struct proxy_facts proxied;
    int fd;
    struct transport *transport; /* or NULL */
    uint8_t *input;              /* heap: all that the client has sent */
    uint32_t input_len;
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
    struct socket_options socket;
    /* With TLS, the handshake has so long, and the time for the login comes on top. 0: both share that time. */
    uint32_t tls_handshake_ms;
    uint64_t clients_max;
    void (*adopt)(const struct handover *handover); /* AMQP 1.0 on the port of 0-9-1; else NULL */
};

#define PORTS_MAX 80U

/* Owner: the node. Thread: any; immutable but for the atomics. Freed by: node_free. */
struct port {
    struct listener *listener;
    const struct protocol *protocol;
    struct tls_context *tls; /* NULL: plain */
    struct port_rules rules;
    _Atomic uint64_t clients; /* counted by the protocols */
    _Atomic bool is_disabled; /* with its plugin: closed, and not listed */
};

/* Give the new stream of a client the port's transports. `peer` is its address, which the header of a load balancer
 * changes later. */
void port_set_transport(const struct port *port, struct stream *stream,
                        struct sockaddr_storage *peer);

/* Returns the time that a new client has for the handshake of TLS alone, or 0. */
static inline uint32_t port_tls_handshake_ms(const struct port *port)
{
    return port->tls ? port->rules.tls_handshake_ms : 0;
}

static inline const char *port_protocol(const struct port *port)
{
    return port->tls ? port->protocol->tls_name : port->protocol->name;
}

#endif
