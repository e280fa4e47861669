/* SPDX-License-Identifier: Apache-2.0 */
/* Whether the configured listeners could be opened, found out without opening them. */
#ifndef TOKKI_MAIN_LISTENER_CHECK_H
#define TOKKI_MAIN_LISTENER_CHECK_H

#include "base/lines.h"
#include "base/ring.h"
#include "io/tls.h"

struct trust_store;

/* Owner: the caller, who sets `errors` and zeroes the rest. Freed by: listener_check_fini. */
struct listener_check {
    struct lines *errors;
    struct ring seen; /* the listeners so far */
};

/* Adds a line to the errors if the address or the certificates cannot be used, or if an earlier listener has the port.
 * A port that another process has is no mistake: that may be the node whose configuration is checked. `what` and
 * `address` outlive the check; `address`, `place`, `tls` and `trust_store` may be NULL. */
void listener_check_add(struct listener_check *check, const char *what, const char *address,
                        uint16_t port, const struct socket_place *place,
                        const struct tls_settings *tls, const struct trust_store *trust_store);
/* Keeps later listeners off a port that the node takes if it can, and otherwise does without. */
void listener_check_reserve(struct listener_check *check, const char *what, const char *address,
                            uint16_t port);
void listener_check_fini(struct listener_check *check);

#endif
