/* SPDX-License-Identifier: Apache-2.0 */
/* The leases of a session. */
#include "broker/limits/lease.h"
#include "base/id_map.h"
#include "base/mem.h"
#include "base/text.h"

/* So many leases of settled deliveries may pile up before they are looked for. */
#define STALE_MAX 64U

struct lease {
    uint64_t last_tag; /* later deliveries do not have it */
    uint64_t until_ms;
};

/* Owner: the session. Freed by: lease_session_end. */
struct leases {
    struct id_map by_tag;
    struct id_map by_queue; /* by incarnation */
};

static struct leases *leases_of(struct session *session)
{
    if (!session->leases)
        session->leases = mem_alloc_zero(sizeof *session->leases);
    return session->leases;
}

static void grant(const struct session *session, struct id_map *map, uint64_t id, uint64_t ms)
{
    struct lease *lease = mem_alloc(sizeof *lease);

    *lease = (struct lease){session->next_tag, session->broker->shard->now_ms + ms};
    mem_free(id_map_remove(map, id));
    id_map_add(map, id, lease);
}

void lease_session_end(struct session *session)
{
    if (!session->leases)
        return;
    id_map_free_values(&session->leases->by_tag);
    id_map_free_values(&session->leases->by_queue);
    mem_free(session->leases);
    session->leases = NULL;
}

static bool covers(const struct session *session, const struct lease *lease, uint64_t tag)
{
    return lease && tag <= lease->last_tag && session->broker->shard->now_ms < lease->until_ms;
}

bool lease_covers(const struct session *session, const struct ledger_run *delivery)
{
    const struct leases *leases = session->leases;
    uint64_t tag = delivery->tag;

    return leases &&
           (covers(session, id_map_find(&leases->by_tag, tag), tag) ||
            covers(session, id_map_find(&leases->by_queue, delivery->queue.incarnation), tag));
}

/* ---- by the consumer ---- */

static bool is_open(void *ledger, struct id_slot slot)
{
    if (ledger_has(ledger, slot.id))
        return true;
    mem_free(slot.value);
    return false;
}

int lease_by_name(struct session *session, struct str name, struct refusal *refusal)
{
    const char *from = name.data + strlen(LEASE_PREFIX);
    const char *end = name.data + name.len;
    const char *dot = memchr(from, '.', (size_t)(end - from));
    struct id_map *map;
    uint64_t tag;
    uint64_t ms;

    if (!dot || !text_to_number(str_of(from, (size_t)(dot - from)), UINT64_MAX, &tag) ||
        !text_to_number(str_of(dot + 1, (size_t)(end - dot - 1)), LEASE_MAX_MS, &ms))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "a lease is called " LEASE_PREFIX
                      "TAG.MILLISECONDS, and lasts 7 days at most");
    if (!ledger_has(&session->ledger, tag))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "unknown delivery tag %llu",
                      (unsigned long long)tag);
    map = &leases_of(session)->by_tag;
    /* A rollback may open the deliveries again that a transaction has acknowledged. */
    if (!session->ledger.remembers && map->count > 2 * session->ledger.total + STALE_MAX)
        id_map_filter(map, is_open, &session->ledger);
    grant(session, map, tag, ms);
    return 0;
}

/* ---- by an operator ---- */

static bool is_running(void *session, struct id_slot slot)
{
    if (covers(session, slot.value, 0))
        return true;
    mem_free(slot.value);
    return false;
}

void lease_grant_queue(struct session *session, uint64_t incarnation, uint64_t ms)
{
    if (session->ledger.total == 0 && !session->ledger.remembers)
        return;
    id_map_filter(&leases_of(session)->by_queue, is_running, session);
    grant(session, &session->leases->by_queue, incarnation, ms);
}
