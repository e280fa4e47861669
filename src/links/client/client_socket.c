/* SPDX-License-Identifier: Apache-2.0 */
/* Connecting to another broker. */
#include "links/client/client_socket.h"

#include "base/err.h"
#include "io/dial.h"
#include "io/transport.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/stat.h>

#define PEM_FILE_MAX (4L * 1024 * 1024)

static void on_dialled(void *context, int fd)
{
    struct client_socket *socket = context;
    int rc = fd < 0 ? fd : stream_open(&socket->stream, socket->shard, fd, socket->events);

    socket->dial = NULL;
    if (rc != 0) {
        socket->events->failed(&socket->stream, rc);
        return;
    }
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (socket->tls)
        stream_set_transport(&socket->stream, tls_transport_to_server(socket->tls));
    socket->events->readable(&socket->stream); /* the client speaks first */
}

/* The shard reads these files itself, so a pipe, a device or a huge file would stop all its clients. */
static bool may_block(const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 &&
           (!S_ISREG(file.st_mode) || file.st_size == 0 || file.st_size > PEM_FILE_MAX);
}

/* For each connection anew, so renewed certificates need no restart. */
static int load_tls(struct client_socket *socket, char why[TLS_ERROR_MAX])
{
    const struct address *address = socket->address;
    struct tls_client_options options = address_tls(address);

    if (may_block(address->ca_file) || may_block(address->certificate_file) ||
        may_block(address->key_file)) {
        snprintf(why, TLS_ERROR_MAX,
                 "cacertfile, certfile and keyfile must be regular files of 1 byte to 4 MiB");
        return ERR_USAGE;
    }
    options.skips_bundle = true;
    return tls_client_context_new(&options, address->uri.host, &socket->tls, why);
}

int client_socket_open(struct client_socket *socket, struct shard *shard,
                       const struct address *address, const struct stream_events *events,
                       char why[TLS_ERROR_MAX])
{
    *socket = (struct client_socket){
        .stream.fd = -1, .shard = shard, .address = address, .events = events};
    if (address->uri.is_tls && load_tls(socket, why) != 0)
        return ERR_USAGE;
    socket->dial = dial_start(shard, str_from_c(address->uri.host), address->uri.port,
                              address->timeout_ms, DESCRIPTOR_CLIENT, on_dialled, socket);
    if (socket->dial)
        return 0;
    tls_context_free(socket->tls);
    snprintf(why, TLS_ERROR_MAX, "cannot start a thread to connect");
    return ERR_USAGE;
}

void client_socket_stop_dialling(struct client_socket *socket)
{
    if (socket->dial)
        dial_give_up(socket->dial);
    socket->dial = NULL;
}

void client_socket_close(struct client_socket *socket)
{
    stream_close(&socket->stream);
    tls_context_free(socket->tls);
}

const char *client_socket_explain(const struct client_socket *socket, int error,
                                  char out[TLS_ERROR_MAX])
{
    const struct transport *transport = socket->stream.transport;
    const char *why = transport ? transport->ops->why(transport) : NULL;

    if (!why)
        why = error == ERR_EOF ? "the server closed the socket" : err_text(error);
    snprintf(out, TLS_ERROR_MAX, "%s: %s",
             socket->stream.fd == -1 ? "cannot connect" : "connection lost", why);
    return out;
}
