/* SPDX-License-Identifier: Apache-2.0 */
/* Most sessions have one or two subscriptions, and search their list. Only a session with many pays for hash tables. */
#include "broker/session/subscriptions.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "core/stream/requests.h"
#include "core/table.h"

#define UNINDEXED_MAX 8U

/* Owner: the session. Freed by: the removal of its last subscription. */
struct subscription_index {
    struct id_map by_id;    /* struct subscription */
    struct id_map by_tag;   /* a link of the ring `namesakes`, by tag_key */
    struct id_map by_queue; /* a link of the ring `peers`, by the queue's incarnation */
};

static uint64_t tag_key(const struct session *session, struct str tag)
{
    return str_hash(tag, session->broker->node->token_secret);
}

static bool has_consumer(const struct subscription *subscription)
{
    return subscription->consumer.generation != 0;
}

/* ---- rings in a table ---- */

static void enter_ring(struct id_map *rings, uint64_t key, struct list *link)
{
    struct list *first = id_map_find(rings, key);

    if (first)
        list_insert_before(first, link);
    else
        id_map_add(rings, key, link);
}

static void leave_ring(struct id_map *rings, uint64_t key, struct list *link)
{
    if (id_map_find(rings, key) == link) {
        (void)id_map_remove(rings, key);
        if (list_is_linked(link))
            id_map_add(rings, key, link->next);
    }
    list_remove(link);
}

/* ---- coming and going ---- */

static void enter_index(struct subscription_index *index, struct subscription *subscription)
{
    uint64_t queue = subscription->queue.incarnation;

    id_map_add(&index->by_id, subscription->id, subscription);
    enter_ring(&index->by_tag, tag_key(subscription->session, subscription->tag),
               &subscription->namesakes);
    if (has_consumer(subscription) && !id_map_find(&index->by_queue, queue))
        id_map_add(&index->by_queue, queue, &subscription->peers);
}

void subscriptions_add(struct subscription *subscription)
{
    struct session *session = subscription->session;

    list_init(&subscription->peers);
    list_init(&subscription->namesakes);
    list_push_back(&session->subscriptions, &subscription->link);
    session->subscription_count++;
    if (session->index) {
        enter_index(session->index, subscription);
    } else if (session->subscription_count > UNINDEXED_MAX) {
        session->index = mem_alloc_zero(sizeof *session->index);
        LIST_FOR_EACH (link, &session->subscriptions)
            enter_index(session->index, CONTAINER_OF(link, struct subscription, link));
    }
}

void subscriptions_remove(struct subscription *subscription)
{
    struct session *session = subscription->session;
    struct subscription_index *index = session->index;

    list_remove(&subscription->link);
    session->subscription_count--;
    if (!index)
        return;
    (void)id_map_remove(&index->by_id, subscription->id);
    leave_ring(&index->by_tag, tag_key(session, subscription->tag), &subscription->namesakes);
    if (session->subscription_count > 0)
        return;
    mem_free(index->by_id.slots);
    mem_free(index->by_tag.slots);
    mem_free(index->by_queue.slots);
    mem_free(index);
    session->index = NULL;
}

void subscriptions_join_peers(struct subscription *subscription)
{
    struct session *session = subscription->session;
    uint64_t queue = subscription->queue.incarnation;

    if (session->index) {
        enter_ring(&session->index->by_queue, queue, &subscription->peers);
        return;
    }
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *other = CONTAINER_OF(link, struct subscription, link);
        if (other != subscription && has_consumer(other) && other->queue.incarnation == queue) {
            list_insert_before(&other->peers, &subscription->peers);
            return;
        }
    }
}

void subscriptions_leave_peers(struct subscription *subscription)
{
    struct subscription_index *index = subscription->session->index;

    if (index)
        leave_ring(&index->by_queue, subscription->queue.incarnation, &subscription->peers);
    else
        list_remove(&subscription->peers);
}

/* ---- finding ---- */

static struct subscription *find_namesake(struct list *first, struct str tag)
{
    for (struct list *link = first; link; link = link->next == first ? NULL : link->next) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, namesakes);
        if (str_equals(subscription->tag, tag))
            return subscription;
    }
    return NULL;
}

struct subscription *session_find_subscription(struct session *session, struct str tag)
{
    if (session->index)
        return find_namesake(id_map_find(&session->index->by_tag, tag_key(session, tag)), tag);
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        if (str_equals(subscription->tag, tag))
            return subscription;
    }
    return NULL;
}

struct subscription *session_find_subscription_by_id(const struct session *session, uint32_t id)
{
    if (session->index)
        return id_map_find(&session->index->by_id, id);
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        if (subscription->id == id)
            return subscription;
    }
    return NULL;
}

static bool is_consumer(const struct subscription *subscription, struct queue_ref queue,
                        struct consumer_ref consumer)
{
    return has_consumer(subscription) && subscription->consumer.slot == consumer.slot &&
           subscription->consumer.generation == consumer.generation &&
           queue_ref_equals(subscription->queue, queue);
}

struct subscription *subscriptions_find_consumer(struct session *session, struct queue_ref queue,
                                                 struct consumer_ref consumer)
{
    struct list *first;

    if (!session->index) {
        LIST_FOR_EACH (link, &session->subscriptions)
            if (is_consumer(CONTAINER_OF(link, struct subscription, link), queue, consumer))
                return CONTAINER_OF(link, struct subscription, link);
        return NULL;
    }
    first = id_map_find(&session->index->by_queue, queue.incarnation);
    for (struct list *link = first; link; link = link->next == first ? NULL : link->next)
        if (is_consumer(CONTAINER_OF(link, struct subscription, peers), queue, consumer))
            return CONTAINER_OF(link, struct subscription, peers);
    return NULL;
}

/* ---- listings ---- */

/* While it is a member's turn, its session has a reader with the same tag. */
static enum activity activity_of_member(const struct subscription *member)
{
    LIST_FOR_EACH (link, &member->session->subscriptions) {
        const struct subscription *other = CONTAINER_OF(link, struct subscription, link);
        if (other != member && !other->is_cancelling && str_equals(other->tag, member->tag))
            return ACTIVITY_ACTIVE;
    }
    return ACTIVITY_WAITING;
}

struct subscription_description subscription_describe(const struct subscription *subscription)
{
    struct subscription_description out = {.is_listed = true,
                                           .no_ack = subscription->no_ack,
                                           .prefetch = subscription->prefetch,
                                           .arguments = subscription->arguments};
    struct table_value found;

    if (!subscription->session->events->count_batched)
        return out;
    if (!table_find(subscription->arguments, STR(STREAM_PROPERTIES), &found))
        return (struct subscription_description){.is_listed = false};
    out.no_ack = true;
    out.prefetch = 0;
    out.arguments = found.bytes;
    if (table_find(subscription->arguments, STR(STREAM_GROUP), &found))
        out.in_group = activity_of_member(subscription);
    return out;
}
