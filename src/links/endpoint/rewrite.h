/* SPDX-License-Identifier: Apache-2.0 */
/* Rewrite: gives a message other properties and more headers on its way over a bridge. */
#ifndef TOKKI_LINKS_REWRITE_H
#define TOKKI_LINKS_REWRITE_H

#include "core/content.h"
#include "core/table.h"

/* {0} is ready. Owner: a bridge, which uses it for one message after the other. Freed by: rewrite_fini. */
struct rewrite {
    struct content_props props; /* may be changed between begin and finish */
    struct writer headers;      /* table_put here: these replace headers of the same names */
    uint8_t *buffer;
    size_t half_bytes; /* the first half has the headers, the second the result */
};

/* `properties` are borrowed until the finish, and grow by `more_bytes` at most. False: they are malformed. */
MUST_CHECK bool rewrite_begin(struct rewrite *rewrite, struct str properties, size_t more_bytes);
/* Headers that are added later replace none. `names` have spaces between them. Returns false if the message has none of them. */
bool rewrite_remove_headers(struct rewrite *rewrite, struct str names);
/* The new properties, valid until the next begin. */
struct str rewrite_finish(struct rewrite *rewrite);
void rewrite_fini(struct rewrite *rewrite);

/* Set the property that RabbitMQ calls `name` ("content_type"). False: there is none, or `value` does not fit it. */
bool rewrite_set_property(struct content_props *props, struct str name,
                          const struct table_value *value);

/* Write the array `name` of the table `old`, with the table `entry` in front. */
void rewrite_prepend(struct writer *w, struct str old, struct str name, struct str entry);
/* Add those entries of `old` whose names `w` does not have. */
void rewrite_keep_others(struct writer *w, struct str old);

#endif
