/* SPDX-License-Identifier: Apache-2.0 */
/* The options of a listener's socket and of the connections that it accepts. */
#ifndef TOKKI_IO_SOCKET_OPTIONS_H
#define TOKKI_IO_SOCKET_OPTIONS_H

#include "io/socket_place.h"

#include <stdint.h>

/* Each field that is 0 leaves the default. No number is above INT32_MAX. */
struct socket_options {
    uint32_t backlog;
    uint32_t send_bytes; /* The kernel stops tuning a buffer whose size is set. */
    uint32_t receive_bytes;
    uint32_t send_timeout_ms; /* A connection ends when its peer has taken no output for so long. */
    uint32_t type_of_service;
    uint32_t priority;
    uint32_t delays; /* 1 turns Nagle's algorithm on. */
    bool keeps_alive;
    bool avoids_routers;
    struct socket_place place;
};

/* Sets all options but the backlog and the place. Returns the name of one that the kernel has refused, with errno
 * set, or NULL. */
const char *socket_options_apply(int fd, const struct socket_options *options);

#endif
