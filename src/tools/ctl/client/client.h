/* SPDX-License-Identifier: Apache-2.0 */
/* One request to the node whose data directory is given or found. */
#ifndef TOKKI_MAIN_CTL_CLIENT_H
#define TOKKI_MAIN_CTL_CLIENT_H

#include "tools/ctl/cli/invocation.h"

#include <jansson.h>
#include <sys/types.h>

struct answer {
    long status;      /* of HTTP; 0: the node was not reached */
    bool is_late;     /* it was silent for longer than --timeout */
    bool lacks_nodes; /* some nodes of the cluster have not answered */
    json_t *body;     /* the caller's; NULL for none */
    char *rows;       /* the caller's: an answer that is a list of arrays, as it came (rows.h) */
    char error[5000]; /* it may name a path */
};

struct client_place {
    char data_dir[4096];
    bool is_trusted;  /* whoever owns it: it was named or found */
    uid_t other_user; /* Root has found the node of this user without naming it; else 0. */
};

/* Where the node that is meant has its data, in this order: --data-dir, $TOKKI_DATA_DIR, RabbitMQ's variables; the note of
 * the node that --node names; ./data, if a node runs there; the note of the usual node. For root then
 * the node of the user who called sudo, or else that of the only user who runs one. */
void client_find_place(const struct invocation *invocation, struct client_place *out);

/* Root trusts a node that it has not named no further than that node's user. So a command that reads or writes a file that the
 * node names, or one in its directory, calls this first, and goes on as that user. False: it has printed why it cannot. */
MUST_CHECK bool client_become_owner(struct invocation *invocation);

/* `body` may be NULL. `must_be_new`: refuse to replace what is there. */
void client_request(const struct invocation *invocation, const char *method, const char *path,
                    const json_t *body, bool must_be_new, struct answer *out);

#endif
