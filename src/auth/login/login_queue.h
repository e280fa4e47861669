/* SPDX-License-Identifier: Apache-2.0 */
/* The logins that wait for the thread that compares passwords, in an order that no flood can take over. */
#ifndef TOKKI_AUTH_LOGIN_QUEUE_H
#define TOKKI_AUTH_LOGIN_QUEUE_H

#include "base/id_map.h"
#include "base/list.h"

/* Logins to the HTTP API, which administrators need, take turns with all others. Within each of the two, addresses take
 * turns, and within an address its user names. The order does not depend on who exists or who is an administrator, so the
 * time of an answer tells neither. */
enum login_level { LOGIN_BY_WAY, LOGIN_BY_ADDRESS, LOGIN_BY_NAME, LOGIN_LEVELS };

/* Owner: who embeds it. Thread: the owner's. Freed by: login_queue_fini, when it is empty. */
struct login_queue {
    struct list turns;
    struct id_map groups;
};

void login_queue_init(struct login_queue *queue);
void login_queue_fini(struct login_queue *queue);
/* `keys` has a number for each level; those of names are hashes with a secret seed. Logins with equal keys keep their order. */
void login_queue_push(struct login_queue *queue, const uint64_t keys[LOGIN_LEVELS],
                      struct list *login);
/* Returns NULL if none waits. */
struct list *login_queue_pop(struct login_queue *queue);

static inline bool login_queue_is_empty(const struct login_queue *queue)
{
    return list_is_empty(&queue->turns);
}

#endif
