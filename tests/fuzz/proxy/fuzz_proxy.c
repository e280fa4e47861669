/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the header of the PROXY protocol. The result must not depend on how the input is cut. */
#include "base/bug.h"
#include "base/err.h"
#include "base/str.h"
#include "io/proxy.h"
#include "io/stream.h"
#include "io/transport.h"

#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* No header is this long. */
#define INPUT_MAX 600U

struct outcome {
    bool is_accepted;
    size_t consumed;
    struct sockaddr_storage peer;
    struct proxy_facts facts;
};

static void read_header(struct str input, size_t piece, struct outcome *out)
{
    struct stream stream = {0};
    long rc = ERR_AGAIN;
    size_t sent = 0;
    int unread = 0;
    int ends[2];

    memset(out, 0, sizeof *out);
    BUG_ON(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0, "there is no pair of sockets");
    stream.transport = proxy_transport_new(NULL, &out->peer);
    stream.transport->stream = &stream;
    list_init(&stream.transport->unread);
    while (stream.transport && rc == ERR_AGAIN && sent < input.len) {
        size_t len = MIN(piece, input.len - sent);
        BUG_ON(write(ends[0], input.data + sent, len) != (ssize_t)len, "the socket is full");
        sent += len;
        rc = stream.transport->ops->receive(stream.transport, ends[1], NULL, 0);
    }
    BUG_ON(ioctl(ends[1], FIONREAD, &unread) != 0, "the socket does not tell what is unread");
    out->is_accepted = !stream.transport;
    out->facts = stream.proxied;
    out->consumed = out->is_accepted ? sent - (size_t)unread : 0;
    if (stream.transport)
        stream.transport->ops->free(stream.transport);
    close(ends[0]);
    close(ends[1]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str input = str_of(data, MIN(size, (size_t)INPUT_MAX));
    struct outcome whole;
    struct outcome cut;

    read_header(input, INPUT_MAX, &whole);
    read_header(input, 1 + size % 23, &cut);
    BUG_ON(whole.is_accepted != cut.is_accepted || whole.consumed != cut.consumed ||
               whole.facts.port != cut.facts.port ||
               whole.facts.tls.cipher != cut.facts.tls.cipher ||
               memcmp((const char *)&whole.peer, (const char *)&cut.peer, sizeof cut.peer) != 0,
           "the header depends on the pieces");
    return 0;
}
