/* SPDX-License-Identifier: Apache-2.0 */
/* Limits how many connections or answers an HTTP port has at a time, in all, for one client address and for one user. */
#ifndef TOKKI_ADMIN_CLIENT_SLOTS_H
#define TOKKI_ADMIN_CLIENT_SLOTS_H

#include "base/list.h"
#include "base/str.h"

#include <netinet/in.h>
#include <pthread.h>

/* Owner: the port. Thread: any. Freed by: client_slots_fini, when all slots were released. */
struct client_slots {
    pthread_mutex_t mutex;
    struct list taken;
    unsigned max;
    unsigned max_per_address;
};

/* Owner: a connection or a request, which zeroes it. */
struct client_slot {
    struct list link;
    struct in6_addr address;
    uint64_t user_hash; /* of the tenant who uses it */
    bool is_of_tenant;
    bool is_taken;
};

void client_slots_init(struct client_slots *slots, unsigned max, unsigned max_per_address);
void client_slots_fini(struct client_slots *slots);

/* Returns false when a limit is reached. A slot that is taken already stays so. */
bool client_slot_take(struct client_slots *slots, struct client_slot *slot,
                      const struct sockaddr_storage *peer);
/* Counts a taken slot against the share of `user`, who is no administrator. Returns false when that share is used up, or
 * when the remaining slots, of the port or of this address, are those that are kept for administrators and
 * for users who have fewer. */
bool client_slot_assign(struct client_slots *slots, struct client_slot *slot, struct str user);
/* Returns how many slots are taken. */
unsigned client_slots_count(struct client_slots *slots);
/* How many slots one such user may have. */
unsigned client_slots_share(const struct client_slots *slots);
/* It does nothing to a slot that is not taken. */
void client_slot_release(struct client_slots *slots, struct client_slot *slot);

#endif
