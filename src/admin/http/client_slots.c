/* SPDX-License-Identifier: Apache-2.0 */
/* A list is enough: each slot stands for a thread, so there are few. */
#include "admin/http/client_slots.h"

/* A browser opens several connections. */
#define SHARE_MIN 8U

void client_slots_init(struct client_slots *slots, unsigned max, unsigned max_per_address)
{
    *slots = (struct client_slots){.max = max, .max_per_address = max_per_address};
    pthread_mutex_init(&slots->mutex, NULL);
    list_init(&slots->taken);
}

void client_slots_fini(struct client_slots *slots)
{
    pthread_mutex_destroy(&slots->mutex);
}

static struct in6_addr address_of(const struct sockaddr_storage *peer)
{
    struct in6_addr address = IN6ADDR_ANY_INIT;

    if (peer->ss_family == AF_INET6)
        address = ((const struct sockaddr_in6 *)peer)->sin6_addr;
    else if (peer->ss_family == AF_INET)
        address.s6_addr32[0] = ((const struct sockaddr_in *)peer)->sin_addr.s_addr;
    return address;
}

bool client_slot_take(struct client_slots *slots, struct client_slot *slot,
                      const struct sockaddr_storage *peer)
{
    unsigned count = 0;
    unsigned of_address = 0;

    if (slot->is_taken)
        return true;
    slot->address = address_of(peer);
    pthread_mutex_lock(&slots->mutex);
    LIST_FOR_EACH (link, &slots->taken) {
        const struct client_slot *other = CONTAINER_OF(link, struct client_slot, link);
        count++;
        of_address += IN6_ARE_ADDR_EQUAL(&other->address, &slot->address) ? 1U : 0U;
    }
    slot->is_taken = count < slots->max && of_address < slots->max_per_address;
    if (slot->is_taken) {
        list_init(&slot->link);
        list_push_back(&slots->taken, &slot->link);
    }
    pthread_mutex_unlock(&slots->mutex);
    return slot->is_taken;
}

unsigned client_slots_count(struct client_slots *slots)
{
    unsigned count = 0;

    pthread_mutex_lock(&slots->mutex);
    LIST_FOR_EACH (link, &slots->taken)
        count++;
    pthread_mutex_unlock(&slots->mutex);
    return count;
}

unsigned client_slots_share(const struct client_slots *slots)
{
    return MAX(slots->max / 4, SHARE_MIN);
}

/* Of `max` slots, how many may tenants hold before a user who has `of_user` gets no more? The last quarter is kept for
 * administrators. The eighth before it is kept for users who have only a few, so no few users can shut out the others. */
static unsigned room_for(unsigned max, unsigned of_user)
{
    bool has_few = of_user < MIN(MAX(max / 64, 1U), SHARE_MIN);

    return max - max / 4 - (has_few ? 0 : max / 8);
}

bool client_slot_assign(struct client_slots *slots, struct client_slot *slot, struct str user)
{
    uint64_t user_hash = str_hash(user, 0);
    unsigned count = 0;
    unsigned of_address = 0;
    unsigned of_user = 0;

    if (slot->is_of_tenant && slot->user_hash == user_hash)
        return true;
    pthread_mutex_lock(&slots->mutex);
    LIST_FOR_EACH (link, &slots->taken) {
        const struct client_slot *other = CONTAINER_OF(link, struct client_slot, link);
        if (other == slot || !other->is_of_tenant)
            continue;
        count++;
        of_address += IN6_ARE_ADDR_EQUAL(&other->address, &slot->address) ? 1U : 0U;
        of_user += other->user_hash == user_hash;
    }
    slot->user_hash = user_hash;
    slot->is_of_tenant = count < room_for(slots->max, of_user) &&
                         of_address < room_for(slots->max_per_address, of_user) &&
                         of_user < client_slots_share(slots);
    pthread_mutex_unlock(&slots->mutex);
    return slot->is_of_tenant;
}

void client_slot_release(struct client_slots *slots, struct client_slot *slot)
{
    if (!slot->is_taken)
        return;
    pthread_mutex_lock(&slots->mutex);
    list_remove(&slot->link);
    pthread_mutex_unlock(&slots->mutex);
    slot->is_taken = false;
}
