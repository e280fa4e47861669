/* SPDX-License-Identifier: Apache-2.0 */
/* Patterns of permissions and policies: regular expressions as RabbitMQ reads them. */
#ifndef TOKKI_AUTH_PATTERN_H
#define TOKKI_AUTH_PATTERN_H

#include "base/str.h"

/* Matches anywhere in a text. Owner: whoever embeds it. Thread: one at a time. Freed by: pattern_fini. */
struct pattern {
    enum { PATTERN_EMPTY_ONLY, PATTERN_ALL, PATTERN_REGEX } kind;
    void *code;  /* pcre2.h's */
    void *match; /* likewise: memory and limits */
};

/* Compile `source` (borrowed). "" matches the empty text only. ERR_CORRUPT: it is no regular expression; `error` says
 * why, and the pattern matches nothing but the empty text. */
MUST_CHECK int pattern_init(struct pattern *pattern, struct str source, char *error, size_t cap);
/* As pattern_init, but it matches UTF-8 characters, where RabbitMQ's patterns match bytes. It is for the tools' own options.
 * A pattern that spells bytes, with \x or outside UTF-8, still matches bytes. */
MUST_CHECK int pattern_init_utf8(struct pattern *pattern, struct str source, char *error,
                                 size_t cap);
void pattern_fini(struct pattern *pattern);

/* A text for which the search takes too long does not match. */
bool pattern_matches(const struct pattern *pattern, struct str text);

/* Patterns that a tenant writes run on threads that serve others. A search through a list of them gives each
 * PATTERN_OWN_STEPS, and all together PATTERN_SHARED_STEPS more. Steps are counted, not timed, so that all nodes agree. */
#define PATTERN_OWN_STEPS 256U
#define PATTERN_SHARED_STEPS 250000U

/* As pattern_init, for pattern_matches_counted. */
MUST_CHECK int pattern_init_counted(struct pattern *pattern, struct str source, char *error,
                                    size_t cap);
/* Takes the steps beyond the pattern's own from `*shared_steps`. If that reaches 0, the text does not match. */
bool pattern_matches_counted(const struct pattern *pattern, struct str text,
                             uint32_t *shared_steps);

#define PATTERN_PREFIX_MAX 63U

/* Every text that the pattern matches begins with these bytes. They may be fewer than could be known, or none. */
struct pattern_prefix {
    char bytes[PATTERN_PREFIX_MAX];
    uint8_t len;
    bool is_sufficient; /* every text that begins with them matches */
};

/* Needs no compiled pattern. `source` need not be a valid one. */
struct pattern_prefix pattern_prefix_of(struct str source);

#endif
