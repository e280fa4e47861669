/* SPDX-License-Identifier: Apache-2.0 */
/* Not one byte behind the header may be read here: what follows is somebody else's. */
#include "io/proxy.h"

#include "base/cursor.h"
#include "base/err.h"
#include "base/mem.h"
#include "io/stream.h"
#include "io/transport.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

/* "PROXY UNKNOWN\r\n" is the shortest. */
#define LEAST_BYTES 15U
#define TEXT_MAX 107U
#define BINARY_BYTES 16U /* before the addresses */
#define HEADER_MAX 536U  /* with what a balancer may add behind them */
#define EXTENSION_TLS 0x20U
#define EXTENSION_TLS_VERSION 0x21U
#define EXTENSION_TLS_SUITE 0x23U

[[gnu::nonstring]] static const char binary_begin[12] = "\r\n\r\n\0\r\nQUIT\n";

struct proxy_transport {
    struct transport transport;
    struct transport *inner;
    struct sockaddr_storage *peer;
    const char *failure;
    size_t len;
    uint8_t header[HEADER_MAX + 1];
};

static bool is_binary(const struct proxy_transport *self)
{
    return memcmp(self->header, binary_begin, sizeof binary_begin) == 0;
}

/* Can what is there become a header? */
static bool is_possible(const struct proxy_transport *self)
{
    return memcmp(self->header, "PROXY ", MIN(self->len, (size_t)6)) == 0 ||
           memcmp(self->header, binary_begin, MIN(self->len, sizeof binary_begin)) == 0;
}

/* This is the size that a binary header claims, once its fixed part is there. */
static size_t binary_size(const struct proxy_transport *self)
{
    return BINARY_BYTES + (size_t)self->header[14] * 256 + self->header[15];
}

/* So many more bytes belong to it for sure; 0: it is there, or it is none. */
static size_t missing(const struct proxy_transport *self)
{
    size_t len = self->len;

    if (!is_possible(self))
        return 0;
    if (len < LEAST_BYTES)
        return LEAST_BYTES - len;
    if (is_binary(self)) {
        size_t all = len < BINARY_BYTES ? BINARY_BYTES : binary_size(self);
        return all <= HEADER_MAX ? all - len : 0;
    }
    return self->header[len - 1] != '\n' && len < TEXT_MAX ? 1 : 0;
}

/* ---- addresses ---- */

static void set_peer(struct sockaddr_storage *peer, int family, const void *address, uint16_t port)
{
    struct sockaddr_in *v4 = (struct sockaddr_in *)peer;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)peer;

    memset(peer, 0, sizeof *peer);
    peer->ss_family = (sa_family_t)family;
    if (family == AF_INET) {
        memcpy(&v4->sin_addr, address, 4);
        v4->sin_port = htons(port);
    } else {
        memcpy(&v6->sin6_addr, address, 16);
        v6->sin6_port = htons(port);
    }
}

static void set_server(struct proxy_transport *self, int family, const void *address, uint16_t port)
{
    struct proxy_facts *facts = &self->transport.stream->proxied;

    memcpy(facts->server, address,
           family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr));
    facts->port = port;
    facts->family = (uint16_t)family;
}

bool proxy_find_server(const struct stream *stream, struct sockaddr_storage *out)
{
    const struct proxy_facts *facts = &stream->proxied;
    socklen_t len = sizeof *out;

    if (facts->family == AF_UNSPEC)
        return getsockname(stream->fd, (struct sockaddr *)out, &len) == 0;
    set_peer(out, facts->family, facts->server, facts->port);
    return true;
}

static bool read_port(const char *text, uint16_t *out)
{
    char *end;
    unsigned long port = text ? strtoul(text, &end, 10) : UINT16_MAX + 1UL;

    if (port > UINT16_MAX || !text[0] || *end != '\0')
        return false;
    *out = (uint16_t)port;
    return true;
}

/* "PROXY TCP4 10.0.0.7 10.0.0.1 50211 5672\r\n" */
static bool read_text(struct proxy_transport *self)
{
    char *rest = (char *)self->header;
    const char *words[6]; /* PROXY, family, from, to, port, port */
    uint8_t address[16];
    uint16_t port;
    int family;

    self->header[self->len] = '\0';
    if (self->len < 2 || strcmp(rest + self->len - 2, "\r\n") != 0)
        return false;
    rest[self->len - 2] = '\0';
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        words[i] = strsep(&rest, " ");
    if (strcmp(words[0], "PROXY") != 0 || !words[1])
        return false;
    if (strcmp(words[1], "UNKNOWN") == 0)
        return true;
    family = strcmp(words[1], "TCP4") == 0 ? AF_INET : AF_INET6;
    if (rest || !read_port(words[4], &port) || inet_pton(family, words[2], address) != 1)
        return false;
    set_peer(self->peer, family, address, port);
    if (read_port(words[5], &port) && inet_pton(family, words[3], address) == 1)
        set_server(self, family, address, port);
    return true;
}

/* Extensions have a type, a length and a value. Returns no data if this type is missing, or lies behind a broken one. */
static struct str find_extension(struct cursor in, uint8_t wanted)
{
    while (cursor_left(&in) > 0) {
        uint8_t type = cursor_u8(&in);
        struct str value = cursor_str(&in, cursor_u16(&in));
        if (in.failed)
            break;
        if (type == wanted)
            return value;
    }
    return str_of(NULL, 0);
}

static void read_tls(struct proxy_transport *self, struct cursor extensions)
{
    struct str value = find_extension(extensions, EXTENSION_TLS);
    struct cursor in = cursor_of_str(value.data ? value : STR(""));
    bool has_tls = cursor_u8(&in) & 1U;

    (void)cursor_u32(&in); /* the result of the certificate's verification */
    if (has_tls && !in.failed)
        self->transport.stream->proxied.tls = proxy_tls_words(
            find_extension(in, EXTENSION_TLS_VERSION), find_extension(in, EXTENSION_TLS_SUITE));
}

static void read_addresses(struct proxy_transport *self, int family, size_t address_bytes)
{
    struct cursor in = cursor_of(self->header + BINARY_BYTES, self->len - BINARY_BYTES);
    struct str client = cursor_str(&in, address_bytes);
    struct str server = cursor_str(&in, address_bytes);
    uint16_t client_port = cursor_u16(&in);
    uint16_t server_port = cursor_u16(&in);

    if (in.failed)
        return;
    set_peer(self->peer, family, client.data, client_port);
    set_server(self, family, server.data, server_port);
    read_tls(self, in);
}

static bool read_binary(struct proxy_transport *self)
{
    uint8_t command = self->header[12];
    uint8_t family = self->header[13];

    if (command == 0x20) /* the balancer itself looks whether we live */
        return true;
    if (command != 0x21)
        return false;
    if (family == 0x11)
        read_addresses(self, AF_INET, sizeof(struct in_addr));
    else if (family == 0x21)
        read_addresses(self, AF_INET6, sizeof(struct in6_addr));
    return true;
}

/* ---- the transport ---- */

/* The socket tells again of what follows. */
static long give_place(struct proxy_transport *self)
{
    struct stream *stream = self->transport.stream;
    struct transport *inner = self->inner;

    list_remove(&self->transport.unread);
    mem_free(self);
    stream->transport = NULL;
    if (inner)
        stream_set_transport(stream, inner);
    return ERR_AGAIN;
}

static long proxy_receive(struct transport *transport, int fd, void *buffer, size_t capacity)
{
    struct proxy_transport *self = CONTAINER_OF(transport, struct proxy_transport, transport);
    size_t wanted;

    (void)buffer;
    (void)capacity;
    while ((wanted = missing(self)) > 0) {
        ssize_t n = recv(fd, self->header + self->len, wanted, MSG_DONTWAIT);
        if (n == -1 && errno == EINTR)
            continue;
        if (n == -1)
            return errno == EAGAIN || errno == EWOULDBLOCK ? ERR_AGAIN : -errno;
        if (n == 0)
            return ERR_EOF;
        self->len += (size_t)n;
    }
    if (is_binary(self) ? self->len == binary_size(self) && read_binary(self) : read_text(self))
        return give_place(self);
    self->failure = "no PROXY protocol header, which this port requires (proxy_protocol)";
    return -EPROTO;
}

/* The client speaks first, so there is nothing to send yet. */
static ssize_t proxy_send(struct transport *transport, int fd, const struct iovec *runs,
                          size_t count)
{
    (void)transport;
    (void)fd;
    (void)runs;
    (void)count;
    return 0;
}

static bool proxy_holds(const struct transport *transport)
{
    (void)transport;
    return false;
}

static const char *proxy_why(const struct transport *transport)
{
    return CONTAINER_OF(transport, const struct proxy_transport, transport)->failure;
}

static void proxy_shutdown(struct transport *transport, int fd)
{
    (void)transport;
    (void)fd;
}

static void proxy_free(struct transport *transport)
{
    struct proxy_transport *self = CONTAINER_OF(transport, struct proxy_transport, transport);

    if (self->inner)
        self->inner->ops->free(self->inner);
    mem_free(self);
}

static const struct transport_ops proxy_ops = {
    .receive = proxy_receive,
    .send = proxy_send,
    .holds_input = proxy_holds,
    .holds_output = proxy_holds,
    .why = proxy_why,
    .shutdown = proxy_shutdown,
    .free = proxy_free,
};

struct transport *proxy_transport_new(struct transport *inner, struct sockaddr_storage *peer)
{
    struct proxy_transport *self = mem_alloc_zero(sizeof *self);

    self->transport.ops = &proxy_ops;
    self->inner = inner;
    self->peer = peer;
    return &self->transport;
}
