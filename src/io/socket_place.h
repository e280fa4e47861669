/* SPDX-License-Identifier: Apache-2.0 */
/* The socket options that decide where a listener can be reached. */
#ifndef TOKKI_IO_SOCKET_PLACE_H
#define TOKKI_IO_SOCKET_PLACE_H

/* A member that is NULL restricts nothing. The texts must outlive the listener. */
struct socket_place {
    const char *address; /* It is numeric, or one of Erlang's words "any" and "loopback". */
    const char *device;
    const char *namespace_file;
};

/* Returns `place`, with the members of `rest` for those that it lacks. */
struct socket_place socket_place_join(struct socket_place place, struct socket_place rest);
/* Returns the address that takes the place of a listener's `own`. An option for all addresses leaves `own`. */
const char *socket_place_address(const struct socket_place *place, const char *own);
/* Returns a non-blocking TCP socket in the namespace and on the device, or -errno. `place` may be NULL. */
int socket_place_open(const struct socket_place *place, int family);

#endif
