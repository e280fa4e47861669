/* SPDX-License-Identifier: Apache-2.0 */
/* Connecting to another broker. */
#include "links/client_socket.h"

#include "base/err.h"
#include "io/dial.h"
#include "io/transport.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/stat.h>

#define PEM_FILE_MAX (4L * 1024 * 1024)

/* What the server's certificate must name; NULL: anything. */
static const char *server_name(const struct address *address)
{
    if (address->server_name[0] == '\0')
        return address->uri.host;
    return strcmp(address->server_name, "disable") == 0 ? NULL : address->server_name;
}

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
        stream_set_transport(&socket->stream,
                             tls_transport_to_server(socket->tls, server_name(socket->address)));
    socket->events->readable(&socket->stream); /* the client speaks first */
}

static const char *text_or_null(const char *text)
{
    return text[0] ? text : NULL;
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
    const struct tls_settings settings = {
        .is_client = true,
        .checks_server = !address->trusts_anyone,
        .authorities_file = text_or_null(address->ca_file),
        .certificate_file = text_or_null(address->certificate_file),
        .key_file = text_or_null(address->key_file),
        .password = text_or_null(address->key_password),
        .depth = address->depth,
    };

    if (may_block(address->ca_file) || may_block(address->certificate_file) ||
        may_block(address->key_file)) {
        snprintf(why, TLS_ERROR_MAX,
                 "cacertfile, certfile and keyfile must be regular files of 1 byte to 4 MiB");
        return ERR_USAGE;
    }
    return tls_context_new(&settings, &socket->tls, why);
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
                              address->timeout_ms, on_dialled, socket);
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
