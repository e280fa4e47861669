/* SPDX-License-Identifier: Apache-2.0 */
/* Routes of a session: from exchange and key to queues, with a cache of the last one. */
#include "base/err.h"
#include "base/mem.h"
#include "broker/ops/publish_branches.h"
#include "broker/session/access.h"
#include "broker/session/outbox.h"
#include "broker/session/publish_internal.h"
#include "broker/session/session.h"
#include "core/catalog/replicated.h"
#include "core/long_key.h"
#include "core/table.h"

static struct str cached_key(const struct route_cache *cache)
{
    return str_of(cache->names + 256, cache->key_len);
}

/* ---- is the cached route still right? ---- */

static bool default_is_current(const struct route_cache *cache, const struct vhost_view *view)
{
    const struct queue_record *queue = view_find_queue(view, cached_key(cache));
    return queue ? cache->count == 1 && queue_ref_equals(queue->ref, cache->targets[0]) &&
                       queue->ref.type == cache->targets[0].type
                 : cache->generation == 0 && !view->has_outbox;
}

static bool exchange_is_current(const struct route_cache *cache, const struct vhost_view *view)
{
    const struct exchange *exchange = view_find_exchange(view, route_exchange(cache));
    return exchange && !cache->is_checked_by_version &&
           exchange->incarnation == cache->incarnation && exchange->generation == cache->generation;
}

HOT bool session_route_is_current(struct session *session)
{
    struct route_cache *cache = session->route;
    const struct vhost_view *view;

    if (!cache || !cache->is_valid)
        return false;
    view = broker_route_view(session->broker, session->vhost);
    if (LIKELY(view->version == cache->version))
        return true;
    cache->is_valid = cache->permissions == grants_generation(view) &&
                      cache->policies == policy_generation(view) &&
                      cache->replicated == view->replicated.count &&
                      (cache->exchange_len == 0 ? default_is_current(cache, view)
                                                : exchange_is_current(cache, view));
    cache->version = view->version;
    return cache->is_valid;
}

/* ---- counting ---- */

void session_count_route(struct session *session)
{
    struct route_cache *cache = session->route;

    if (UNLIKELY(session->counts.pairs != NULL))
        pair_counts_add_route(session);
    session->counts.published += cache->published;
    session->counts.unrouted += cache->reaches_no_queue ? cache->published : 0;
    cache->exchange_in += cache->published;
    cache->exchange_out += cache->published * cache->count;
    cache->published = 0;
}

/* ---- computing a route ---- */

static struct route_cache *cache_of(struct session *session)
{
    struct route_cache *cache = session->route;

    if (cache)
        return cache;
    cache = mem_alloc_zero(sizeof *cache);
    cache->targets = &cache->single;
    cache->capacity = 1;
    session->route = cache;
    return cache;
}

static struct route_cache *prepare_cache(struct session *session,
                                         const struct publication *publication)
{
    struct route_cache *cache = cache_of(session);

    session_count_route(session);
    if (!str_equals(route_exchange(cache), publication->exchange)) {
        route_leave_exchange(session);
        cache->is_permitted = false; /* another key of the same exchange was permitted */
    }
    cache->is_valid = false;
    cache->serial++;
    cache->is_checked_by_version = false;
    cache->is_leaderless = false;
    cache->replicated_in = NULL;
    cache->count = 0;
    cache->reaches_no_queue = true;
    cache->exchange_len = (uint8_t)publication->exchange.len;
    cache->key_len = (uint8_t)publication->routing_key.len;
    if (publication->exchange.len)
        memcpy(cache->names, publication->exchange.data, publication->exchange.len);
    if (publication->routing_key.len)
        memcpy(cache->names + 256, publication->routing_key.data, publication->routing_key.len);
    return cache;
}

static void set_targets(struct route_cache *cache, const struct queue_ref *targets, uint32_t count)
{
    if (count > cache->capacity) {
        struct queue_ref *old = cache->targets == &cache->single ? NULL : cache->targets;
        cache->targets = mem_resize(old, count * sizeof *targets);
        cache->capacity = count;
    }
    if (count > 0)
        memcpy(cache->targets, targets, count * sizeof *targets);
    cache->count = count;
    cache->reaches_no_queue = count == 0;
    cache->copies = 1;
    cache->streams = 0;
    cache->kept_on[0] = cache->kept_on[1] = 0;
    cache->has_stream = false;
    cache->paths_meet = false;
    cache->memory_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        /* A delayed exchange has no shard yet, so it may be any. */
        uint64_t shard = targets[i].slot == DELAY_SLOT ? UINT64_MAX : 1ULL << targets[i].shard;
        cache->has_stream |= targets[i].type == QUEUE_STREAM;
        if (UNLIKELY(targets[i].slot == MEMORY_SLOT)) {
            cache->paths_meet |= targets[i].paths_meet;
            cache->memory_count++;
        }
        cache->streams += targets[i].type == QUEUE_STREAM;
        cache->kept_on[0] |= targets[i].type != QUEUE_CLASSIC ? shard : 0;
        cache->kept_on[1] |= targets[i].is_durable || target_routes_again(&targets[i]) ? shard : 0;
    }
}

/* What a transaction holds was checked when it came. The catalog is asked again, but no other backend: the commit cannot wait.
 * Nobody has permitted the route then, so the next publish must not find it. */
static bool is_unasked(const struct session *session)
{
    return session->broker->stage.transaction != 0 && session->identity &&
           session->identity->rights;
}

static int check_write(const struct session *session, struct route_cache *cache,
                       const struct vhost_view *view, struct refusal *refusal)
{
    uint64_t permissions = grants_generation(view);

    if ((cache->is_permitted && cache->permissions == permissions) || is_unasked(session))
        return 0;
    cache->permissions = permissions;
    cache->is_permitted =
        check_permission(session_requester(session), session->vhost, PERMISSION_WRITE, "exchange",
                         route_exchange(cache), refusal) == 0;
    return cache->is_permitted ? 0 : ERR_REFUSED;
}

static int find_exchange(struct session *session, const struct publication *publication,
                         const struct vhost_view *view, const struct exchange **out,
                         struct refusal *refusal)
{
    if (check_write(session, session->route, view, refusal) != 0)
        return ERR_REFUSED;
    *out = view_find_exchange(view, publication->exchange);
    if (!*out)
        return refuse_no_exchange(refusal, publication->exchange, session->vhost);
    if ((*out)->internal)
        return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                      "cannot publish to internal exchange '%.*s' in vhost '%.*s'",
                      STR_ARG(publication->exchange), STR_ARG(session->vhost->name));
    return 0;
}

/* By topic permissions. Another backend is asked for all keys together: if each had to wait for the one before, the first answers
 * could be too old when the last one comes, and it would never end. */
static int check_keys(const struct session *session, const struct exchange *exchange,
                      const struct route_input *input, struct refusal *refusal)
{
    struct requester by = session_requester(session);
    int rc = 0;

    if (is_unasked(session))
        return 0;
    for (uint32_t i = 0; i <= input->more_key_count; i++) {
        struct str key = i == 0 ? long_key_whole(input->routing_key, input->properties->hidden)
                                : input->more_keys[i - 1];
        if (check_topic(by, session->vhost, PERMISSION_WRITE, exchange, key, refusal) == 0)
            continue;
        rc = ERR_REFUSED;
        if (refusal->code != REFUSAL_LATER)
            break;
    }
    return rc;
}

static int find_queues(const struct session *session, const struct vhost_view *view,
                       const struct exchange *exchange, const struct publication *publication,
                       struct refusal *refusal)
{
    struct route_input input;
    int rc = publication_input(publication, &input, refusal);

    if (rc == 0)
        rc = check_keys(session, exchange, &input, refusal);
    if (rc == 0 && !broker_route(session->broker, view, exchange, &input))
        rc = refuse(refusal, REFUSAL_PRECONDITION_FAILED, ROUTE_TOO_COSTLY);
    mem_free((void *)(uintptr_t)input.more_keys);
    return rc;
}

/* No queue is behind the exchanges that remember, so a mandatory message is returned. Recent histories keep it all the same.
 * Its deduplication key must not count, because the publisher may send it again. */
static COLD void keep_only_histories(struct broker_shard *broker, const struct vhost_view *view,
                                     const struct exchange *exchange,
                                     const struct publication *publication)
{
    broker->route.passes_deduplication = true;
    (void)!publication_route(broker, view, exchange, publication);
    broker->route.passes_deduplication = false;
}

#define SELECTOR_WORK 4U
#define HASHES_PER_WORK 16U

/* What a message counts in broker->work for the types of exchanges that look at each of their bindings. */
static uint64_t work_of_bindings(const struct exchange *exchange)
{
    if (UNLIKELY(exchange->routes_as == EXCHANGE_JMS_TOPIC))
        return SELECTOR_WORK * (uint64_t)exchange->bindings_from.count;
    if (UNLIKELY(exchange->routes_as == EXCHANGE_CONSISTENT_HASH))
        return exchange->bindings_from.count / HASHES_PER_WORK;
    return 0;
}

static int compute(struct session *session, const struct publication *publication,
                   struct route_cache *cache, struct refusal *refusal)
{
    struct broker_shard *broker = session->broker;
    const struct vhost_view *view = broker_route_view(broker, session->vhost);
    const struct exchange *exchange;
    struct route_result *out = &broker->route;
    bool reaches_no_queue;

    if (find_exchange(session, publication, view, &exchange, refusal) != 0 ||
        find_queues(session, view, exchange, publication, refusal) != 0)
        return ERR_REFUSED;
    if (UNLIKELY(view->has_outbox))
        outbox_take_unroutable(view, publication, out);
    broker->work += work_of_bindings(exchange);
    reaches_no_queue = UNLIKELY(out->memories != 0) && out->copies_behind_memories == 0;
    if (reaches_no_queue && publication->mandatory)
        keep_only_histories(broker, view, exchange, publication);
    set_targets(cache, out->queues, out->count);
    cache->reaches_no_queue |= reaches_no_queue;
    if (UNLIKELY(view->replicated.count > 0))
        route_mind_failovers(broker, session->vhost, cache);
    cache->vhost = session->vhost;
    cache->replicated = view->replicated.count;
    cache->memories |= out->memories;
    cache->is_valid = !out->depends_on_message && !publication->has_copies && !session->trace &&
                      !is_unasked(session);
    cache->is_checked_by_version = out->reaches_exchanges;
    cache->version = view->version;
    cache->policies = policy_generation(view);
    cache->generation = exchange->generation;
    if (cache->incarnation != exchange->incarnation)
        route_leave_exchange(session); /* to one that had the same name */
    cache->incarnation = exchange->incarnation;
    if (publication->exchange.len == 0)
        cache->generation = out->count > 0 ? out->queues[0].incarnation : 0;
    return 0;
}

static bool matches(const struct route_cache *cache, const struct publication *publication)
{
    return cache && str_equals(cached_key(cache), publication->routing_key) &&
           str_equals(route_exchange(cache), publication->exchange);
}

/* A route that is not cached counts so much in broker->work: it may cost as much as that many publishes. */
#define ROUTE_WORK 15U
/* A queue with more than a few messages needs a whole chunk, and one of fresh memory costs a page fault. */
#define FRESH_CHUNK_WORK 80U

/* Only a change of the route leads to another such queue, so the path of a cached route need not look. */
static void count_route(struct broker_shard *broker)
{
    size_t chunks = broker->queues.store.rests.capacity;

    broker->work += ROUTE_WORK;
    if (UNLIKELY(chunks > broker->chunks_in_work)) {
        broker->work += FRESH_CHUNK_WORK * (chunks - broker->chunks_in_work);
        broker->chunks_in_work = chunks;
    }
}

int session_route(struct session *session, const struct publication *publication,
                  struct publish_result *result, struct refusal *refusal)
{
    struct route_cache *cache = session->route;

    if (publication->has_copies || publication->delay_ms != 0 || !matches(cache, publication) ||
        !session_route_is_current(session)) {
        count_route(session->broker);
        cache = prepare_cache(session, publication);
        if (compute(session, publication, cache, refusal) != 0)
            return ERR_REFUSED;
    }
    result->targets = cache->count + publication->has_replies;
    result->is_unroutable =
        publication->mandatory && cache->reaches_no_queue && !publication->has_replies;
    result->only_shard = cache->count == 1 && cache->targets[0].slot != DELAY_SLOT
                             ? cache->targets[0].shard
                             : UINT16_MAX;
    return 0;
}

/* ---- without routing ---- */

void route_follow_leaders(struct broker_shard *here, struct route_cache *route)
{
    const struct vhost_view *view = broker_route_view(here, route->vhost);

    if (view->replicated.count == 0)
        return;
    for (uint32_t i = 0; i < route->count; i++) {
        const struct replicated_queue *queue =
            view_find_replicated(view, route->targets[i].incarnation);
        const struct queue_record *record = queue ? view_find_queue(view, queue->name) : NULL;

        if (record)
            route->targets[i] = record->ref;
    }
    route_mind_failovers(here, route->vhost, route);
}

void session_set_route(struct session *session, const struct vhost *vhost,
                       const struct queue_ref *targets, uint32_t count)
{
    struct route_cache *cache = cache_of(session);

    cache->is_valid = false;
    cache->vhost = vhost;
    set_targets(cache, targets, count);
    route_mind_failovers(session->broker, vhost, cache);
}

void session_publish_to(struct session *session, const struct queue_ref *targets, uint32_t count,
                        struct message *message)
{
    session_set_route(session, session->vhost, targets, count);
    session_publish(session, message);
}
