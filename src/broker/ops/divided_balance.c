/* SPDX-License-Identifier: Apache-2.0 */
/* Each shard takes a census for its own consumers about once a second. Shards and nodes need no agreement: an unread queue
 * takes only the first consumer that comes, and the next census finds a queue that all its consumers have left at once. */
#include "broker/ops/divided_balance.h"

#include "base/mem.h"
#include "broker/exchange/divided.h"
#include "broker/ops/consumer_transfer.h"
#include "broker/ops/divided_census.h"
#include "broker/state/names.h"
#include "broker/state/service.h"
#include "io/call.h"

/* The pause between two censuses is a random time between this and twice as much, and 1 ms more for each queue. */
#define PAUSE_MS 700U
/* After a census, at most so many pairs of a consumer and an unread queue are tried. */
#define TRIES_MAX 4096U

/* Owner: the broker_shard, from its first such consumer on. Thread: its shard. */
struct balance {
    struct id_map teams;   /* struct team, by its key */
    struct id_map members; /* struct member, by the address of its subscription */
};

/* A team is the consumers that one exchange has on this shard. Freed by: its timer, when it has none. */
struct team {
    struct broker_shard *here;
    uint64_t key;
    struct list members;
    struct timer timer; /* It runs unless the census does. */
    struct divided_census census;
};

/* Freed by: the end of its subscription. */
struct member {
    struct list link;
    struct consumer_transfer transfer;
    bool reads_namesake; /* Other consumers never see a queue that the exchange's name hides. */
};

/* The queues that have messages and no consumer. */
struct unread {
    struct counted_queue **queues;
    uint32_t count;
    uint32_t tries;
};

static struct balance *balance_of(const struct broker_shard *here)
{
    return here->services[SERVICE_DIVIDED_BALANCE];
}

/* ---- who moves ---- */

/* A queue's only consumer keeps its routing keys, so it never moves from one bound queue to another. It reads a surplus
 * queue while it has nothing else to do, and comes back as soon as a bound queue needs it. */
static bool can_spare(const struct counted_queue *from, const struct counted_queue *to)
{
    if (from->consumers != 1)
        return from->consumers > 1;
    return to->is_surplus ? from->messages == 0 : from->is_surplus;
}

static void move_if_spare(struct team *team, struct member *member, struct unread *unread)
{
    const struct subscription *subscription = member->transfer.subscription;
    struct counted_queue *from = id_map_find(&team->census.queues, subscription->queue.incarnation);
    bool has_global_qos = subscription->session->places.limit > 0;

    if (!from || !transfer_is_possible(&member->transfer))
        return;
    for (uint32_t i = 0; i < unread->count; i++, unread->tries++) {
        const struct counted_queue *to = unread->queues[i];

        if (can_spare(from, to) && (to->is_classic || !has_global_qos) &&
            (!to->is_namesake || member->reads_namesake) &&
            transfer_start(&member->transfer, to->name)) {
            from->consumers--;
            unread->queues[i] = unread->queues[--unread->count];
            return;
        }
    }
}

/* A transfer may end any member's subscription. The members that were not tried come first the next time. */
static void move_members(struct team *team, struct unread *unread)
{
    struct list tried;
    struct list *link;

    list_init(&tried);
    while (unread->count > 0 && unread->tries < TRIES_MAX &&
           (link = list_pop_front(&team->members))) {
        list_push_back(&tried, link);
        move_if_spare(team, CONTAINER_OF(link, struct member, link), unread);
    }
    while ((link = list_pop_front(&tried)))
        list_push_back(&team->members, link);
}

/* ---- teams ---- */

static void count_later(struct team *team)
{
    struct shard *shard = team->here->shard;

    timer_start(&shard->timers, &team->timer,
                shard->now_ms + PAUSE_MS + token_generate() % PAUSE_MS + team->census.queues.count);
}

static void on_counted(struct divided_census *census)
{
    struct team *team = CONTAINER_OF(census, struct team, census);
    struct unread unread = {
        .queues = mem_alloc((census->queues.count + 1) * sizeof(struct counted_queue *))};

    for (uint32_t i = 0; i < census->queues.capacity; i++) {
        struct counted_queue *queue = census->queues.slots[i].value;

        if (queue && queue->consumers == 0 && queue->messages > 0)
            unread.queues[unread.count++] = queue;
    }
    if (!team->here->shard->stopping) {
        move_members(team, &unread);
        count_later(team);
    }
    mem_free(unread.queues);
    divided_census_clear(census);
    calls_release(team->here->shard);
}

static void team_free(struct team *team)
{
    timer_stop(&team->here->shard->timers, &team->timer);
    divided_census_clear(&team->census);
    str_free(team->census.exchange);
    mem_free(team);
}

static void on_timer(struct timer *timer)
{
    struct team *team = CONTAINER_OF(timer, struct team, timer);

    if (list_is_empty(&team->members))
        team_free(id_map_remove(&balance_of(team->here)->teams, team->key));
    else if (calls_try_hold(team->here->shard))
        divided_census_start(team->here, &team->census);
}

/* After a collision of keys an exchange may get a second team, which works like that of another shard. */
static struct team *team_of(struct broker_shard *here, struct vhost *vhost, struct str exchange)
{
    uint64_t key = str_hash(exchange, here->node->token_secret + vhost->incarnation);
    struct team *team;

    for (; (team = id_map_find(&balance_of(here)->teams, key)); key++)
        if (team->census.vhost == vhost && str_equals(team->census.exchange, exchange))
            return team;
    team = mem_alloc(sizeof *team);
    *team = (struct team){
        .here = here,
        .key = key,
        .census = {.vhost = vhost, .exchange = str_dup(exchange), .done = on_counted}};
    list_init(&team->members);
    timer_init(&team->timer, on_timer);
    id_map_add(&balance_of(here)->teams, key, team);
    count_later(team);
    return team;
}

/* ---- the service ---- */

void divided_balance_add(struct subscription *subscription, struct str exchange)
{
    struct broker_shard *here = subscription->session->broker;
    struct member *member = mem_alloc_zero(sizeof *member);

    if (!balance_of(here))
        (void)shard_service_new(here, SERVICE_DIVIDED_BALANCE, sizeof(struct balance));
    transfer_init(&member->transfer, subscription);
    list_push_back(&team_of(here, subscription->session->vhost, exchange)->members, &member->link);
    id_map_add(&balance_of(here)->members, (uintptr_t)subscription, member);
}

static struct member *find_member(const struct subscription *subscription)
{
    const struct balance *balance = balance_of(subscription->session->broker);

    return balance ? id_map_find(&balance->members, (uintptr_t)subscription) : NULL;
}

void divided_balance_adopt(struct session *session)
{
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);
        struct member *member;

        if (!find_member(subscription) &&
            divided_first_queue(session->broker, session->vhost, subscription->queue_name))
            divided_balance_add(subscription, subscription->queue_name);
        if ((member = find_member(subscription)))
            member->reads_namesake = true;
    }
}

void divided_balance_consumer_ending(const struct subscription *subscription)
{
    struct balance *balance = balance_of(subscription->session->broker);
    struct member *member =
        balance ? id_map_remove(&balance->members, (uintptr_t)subscription) : NULL;

    if (!member)
        return;
    list_remove(&member->link);
    transfer_fini(&member->transfer);
    mem_free(member);
}

void divided_balance_free(struct broker_shard *here)
{
    struct balance *balance = balance_of(here);

    if (!balance)
        return;
    for (uint32_t i = 0; i < balance->teams.capacity; i++)
        if (balance->teams.slots[i].value)
            team_free(balance->teams.slots[i].value);
    mem_free(balance->teams.slots);
    mem_free(balance->members.slots);
}
