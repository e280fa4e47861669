/* SPDX-License-Identifier: Apache-2.0 */
/* How long an HTTP connection may be silent, how many requests it may carry, and whether answers are compressed. */
#ifndef TOKKI_ADMIN_KEEP_ALIVE_H
#define TOKKI_ADMIN_KEEP_ALIVE_H

#include <stddef.h>
#include <stdint.h>

#define KEEP_ALIVE_IDLE_SECONDS 60U
#define KEEP_ALIVE_UNLIMITED UINT32_MAX

/* Each listener has its own. A member that is 0 is not configured. */
struct keep_alive_rules {
    uint32_t idle_ms;       /* of silence; by default KEEP_ALIVE_IDLE_SECONDS */
    uint32_t request_ms;    /* takes its place until the head of a request has come */
    uint32_t inactivity_ms; /* limits both */
    uint32_t requests_max;
    uint32_t never_compresses; /* It is 1 if the key "compress" is false. */
    struct {
        uint32_t line;
        uint32_t headers; /* their number; the others are lengths */
        uint32_t name;
        uint32_t value;
    } head;
};

/* Returns the memory of a connection, in which the head of a request must fit. The limits of `head` only add to it. */
size_t keep_alive_memory_bytes(const struct keep_alive_rules *rules);

/* Returns the seconds of silence after which a connection closes, or 0 for never. */
unsigned keep_alive_seconds(const struct keep_alive_rules *rules, bool has_request);
/* Returns the longer of those two times in milliseconds, or UINT64_MAX for never. */
uint64_t keep_alive_longest_ms(const struct keep_alive_rules *rules);

static inline bool keep_alive_ends(const struct keep_alive_rules *rules, uint64_t requests)
{
    return rules->requests_max != 0 && rules->requests_max != KEEP_ALIVE_UNLIMITED &&
           requests >= rules->requests_max;
}

#endif
