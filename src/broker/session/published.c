/* SPDX-License-Identifier: Apache-2.0 */
/* Most sessions publish to one exchange, or to a few by turns: the list is short, and what is looked for mostly first. */
#include "broker/session/published.h"

#include "base/mem.h"

/* Of a session that publishes to more, those of long ago are forgotten. */
#define EXCHANGES_MAX 16U

static struct published *new_published(const struct session *session)
{
    struct str exchange = route_exchange(session->route);
    struct published *published = mem_alloc_zero(sizeof *published + exchange.len);
    char *at = published->text;

    published->incarnation = session->route->incarnation;
    published->holders = 1;
    published->pace = pace_from(session->broker->shard->now_ms);
    published->exchange = str_place(exchange, &at);
    return published;
}

/* Take that of the route's exchange off the list, or else the last one of a full list. */
static struct published *take(struct session *session)
{
    struct published **at = &session->published;
    struct published *taken;
    uint32_t seen = 1;

    while (*at && (*at)->incarnation != session->route->incarnation && seen < EXCHANGES_MAX) {
        at = &(*at)->next;
        seen++;
    }
    taken = *at;
    if (taken)
        *at = taken->next;
    return taken;
}

void published_add(struct session *session, uint64_t count)
{
    struct published *published = take(session);

    if (!published || published->incarnation != session->route->incarnation) {
        published_release(published);
        published = new_published(session);
    }
    published->count += count;
    published->next = session->published;
    session->published = published;
}

uint64_t published_count(const struct session *session, const struct published *published)
{
    const struct route_cache *route = session->route;

    return published->count + (route->incarnation == published->incarnation
                                   ? route->exchange_in + route->published
                                   : 0);
}

void published_release(struct published *published)
{
    if (published && --published->holders == 0)
        mem_free(published);
}

void published_forget(struct session *session)
{
    while (session->published) {
        struct published *next = session->published->next;
        published_release(session->published);
        session->published = next;
    }
}
