/* SPDX-License-Identifier: Apache-2.0 */
/* The broker that import-from reads: its management API and its AMQP address. */
#ifndef TOKKI_MAIN_CTL_IMPORT_SOURCE_H
#define TOKKI_MAIN_CTL_IMPORT_SOURCE_H

#include "base/arena.h"
#include "io/http_client.h"
#include "links/client/address.h"

#include <jansson.h>

/* Owner: the command. Freed by: import_source_close, also when the open has failed. */
struct import_source {
    struct arena arena;
    struct address address;
    struct str server;      /* the URI up to its vhost */
    const char *query;      /* and from its '?' on */
    const char *management; /* with user and password */
    struct http_client *http;
};

/* In zeroed storage. False, or below NULL: stderr says why. */
MUST_CHECK bool import_source_open(struct import_source *source, const char *uri,
                                   const char *management);
void import_source_close(struct import_source *source);

/* Of one vhost, or with NULL of all. The caller's. Without the identity of the cluster and, unless `with_links`, without
 * shovels and upstreams. */
json_t *import_source_definitions(struct import_source *source, const char *vhost, bool with_links);
json_t *import_source_queues(struct import_source *source, const char *vhost);

/* The definition of a shovel that brings a queue's messages here. The caller's. */
json_t *import_source_shovel(struct import_source *source, const char *vhost, const char *queue);

/* `text` as a segment of a URL; valid until the close. */
const char *import_source_escape(struct import_source *source, const char *text);

#endif
