/* SPDX-License-Identifier: Apache-2.0 */
/* The headers x-death, x-first-death-* and x-last-death-*: where and why a message died. */
#ifndef TOKKI_CORE_DEATH_H
#define TOKKI_CORE_DEATH_H

#include "core/table.h"

/* One death. Owner: the caller; strings are borrowed. */
struct death {
    struct str queue;
    struct str reason;      /* "rejected", "expired", "maxlen" and so on */
    struct str exchange;    /* that the message was published to ... */
    struct str routing_key; /* ... with this key, and those in the CC header */
    struct str expiration;  /* the property, which it loses; empty: it had none */
    uint64_t time_s;
    uint32_t own_deaths; /* how many entries of x-death, from the first, no client has sent */
    bool forgets_others; /* the other entries are left out, as if the message had not died before */
    bool omits_copies;   /* the new entry does not repeat the keys of the CC header */
    uint32_t excess_bytes; /* the oldest entries are left out until so many bytes are saved */
};

/* The new headers are at most so much longer than twice the old ones. */
#define DEATH_HEADERS_MORE 4096U

/* Write `headers` (a valid table, without its length) with one death more. x-death has one entry for each queue and
 * reason, the latest first, and counts how often that happened. Entries of a client that lack a queue, a reason, a count
 * or a time are left out. Returns the new value of `own_deaths`. */
uint32_t death_write_headers(struct writer *w, struct str headers, const struct death *death);

#endif
