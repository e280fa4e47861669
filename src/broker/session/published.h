/* SPDX-License-Identifier: Apache-2.0 */
/* Published: to which exchanges a session publishes, and how much. */
#ifndef TOKKI_BROKER_PUBLISHED_H
#define TOKKI_BROKER_PUBLISHED_H

#include "broker/session/session.h"
#include "core/pace.h"

/* The message path counts for one exchange only, that of the last publish. What it has counted comes here when the session
 * turns to another exchange, and with each sample.
 *
 * Owner: the session, as a list: what it published to last is first. Freed by: published_forget. */
struct published {
    struct published *next;
    uint64_t incarnation; /* the exchange's */
    uint64_t count;
    uint32_t holders; /* The list is one, and so is each closed span of confirms. */
    struct pace pace;
    struct str exchange; /* in `text` */
    char text[];
};

/* `count` more, by the route of the session. */
void published_add(struct session *session, uint64_t count);
/* How many there are in all: also what is not here yet. */
uint64_t published_count(const struct session *session, const struct published *published);
/* The last holder frees it. `published` may be NULL. */
void published_release(struct published *published);
/* The session ends. */
void published_forget(struct session *session);

#endif
