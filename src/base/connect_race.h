/* SPDX-License-Identifier: Apache-2.0 */
/* Outgoing TCP connections, on threads that may wait. If an address does not answer within 250 ms, the next one is tried
 * while the earlier attempts go on (RFC 8305). So a silent address costs little time, and a slow one still works. */
#ifndef TOKKI_BASE_CONNECT_RACE_H
#define TOKKI_BASE_CONNECT_RACE_H

#include "base/descriptors.h"

#include <stddef.h>
#include <sys/socket.h>

/* Further addresses wait until an attempt has ended, as they do when no descriptor is free. */
#define RACE_ATTEMPTS_MAX 16U

struct addrinfo;

/* The caller sets the first group of fields, and leaves the others zero.
 * Owner: the caller. Thread: the owner's. Freed by: race_fini. */
struct connect_race {
    const char *const *hosts; /* A name is looked up only when its turn comes. */
    size_t host_count;
    size_t first_host; /* The hosts before this one are tried last. */
    uint16_t port;
    uint32_t timeout_ms; /* Each address gets this time. 0 leaves the limit to the system. */
    enum descriptor_user user;
    /* This function may be NULL. A waiting race calls it five times a second, and gives up if it returns false. */
    bool (*goes_on)(void *context);
    void *context;

    size_t winner; /* This is the index of the host whose socket was returned last. */
    int error;     /* This is why the last attempt has failed, as -errno. */
    size_t hosts_begun;
    struct addrinfo *addresses;
    const struct addrinfo *next;
    uint32_t attempt_count;
    struct race_attempt {
        int fd;
        size_t host;
        uint64_t began_ms;
    } attempts[RACE_ATTEMPTS_MAX];
};

/* Returns the next socket that connects, which is the caller's and does not block, or -errno. A caller that cannot use
 * that server may call again. -ECANCELED means that `goes_on` has returned false. */
MUST_CHECK int race_next(struct connect_race *race);

/* Is an attempt under way, or an address untried? */
bool race_has_more(const struct connect_race *race);

/* This is for a caller that finds the addresses itself. It adds an attempt, and returns as race_next does, but after 250 ms
 * at most. Then race_next waits for the attempts that are still under way. */
MUST_CHECK int race_try(struct connect_race *race, const struct sockaddr *address, socklen_t len);

/* Ends the attempts that are under way. */
void race_fini(struct connect_race *race);

/* Runs a whole race between the addresses of one host. */
MUST_CHECK int race_connect(const char *host, uint16_t port, uint32_t timeout_ms,
                            enum descriptor_user user);

/* Makes each read and write of `fd` wait, for `timeout_ms` at most. Takes `fd`, which may be an error, and returns it or
 * -errno. */
MUST_CHECK int socket_make_blocking(int fd, uint32_t timeout_ms);

/* Makes the connection break when the other machine acknowledges nothing for `ms`. A server that is only slow to answer
 * still acknowledges. 0 restores the system's limit. */
void socket_limit_silence(int fd, uint32_t ms);

#endif
