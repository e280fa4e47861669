/* SPDX-License-Identifier: Apache-2.0 */
/* The PROXY protocol (1 and 2): a load balancer says in front of all bytes from where the client comes. */
#ifndef TOKKI_IO_PROXY_H
#define TOKKI_IO_PROXY_H

#include <sys/socket.h>

struct stream;
struct transport;

/* Reads that header and then gives its place to `inner` (taken; NULL: the stream is plain). `peer` becomes the client's
 * address, when the header has one; it must stay as long as the stream. The rest goes into the stream's `proxied`. */
struct transport *proxy_transport_new(struct transport *inner, struct sockaddr_storage *peer);

/* Finds the address that the client has connected to, at a balancer or here. False: the stream is closed. */
bool proxy_find_server(const struct stream *stream, struct sockaddr_storage *out);

#endif
