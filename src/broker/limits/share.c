/* SPDX-License-Identifier: Apache-2.0 */
/* The sums of a vhost are atomics, so a shard that changes one never waits for another. */
#include "broker/limits/share.h"

#include "base/log.h"
#include "base/mem.h"
#include "broker/limits/alarm.h"
#include "broker/limits/entry.h"
#include "broker/state/broker_shard.h"
#include "broker/state/peers.h"
#include "broker/state/service.h"

/* A job copies at most this part of the limit at once. */
#define BATCHES_PER_LIMIT 16U
/* Open transactions may exceed the limit while together they hold less than this part of it. So a publisher of small
 * transactions is blocked between two of them, and is not refused in the middle of one. */
#define TRANSACTIONS_PART 8U
/* A vhost may keep this part of the memory watermark in what cannot be paged out, however high its max-bytes is. */
#define WATERMARK_PART 4U
/* The excess is rounded down to this part of the allowance, because the other nodes are told of each change. */
#define EXCESS_STEP_PART 4U
/* Once half of the room is gone, a subscriber's copies of retained messages may take this part of the rest. */
#define COPIES_PART 64U
#define ALLOWANCE_MIN ((uint64_t)1 << 20)
/* Definitions count beyond this size, so that the ordinary ones of an application never meet a small limit. */
#define DEFINITIONS_FREE_BYTES ((uint64_t)1 << 20)

/* Owner: the node. Thread: any. */
struct shares {
    pthread_mutex_t mutex; /* of those who add a share */
    struct share *_Atomic first;
    _Atomic uint64_t changes;
    _Atomic uint64_t output_changes;
    _Atomic bool is_stopping; /* the node frees its queues, which does not unblock anybody */
};

static struct shares *shares_of(const struct node *node)
{
    return node->services[SERVICE_SHARES];
}

const char *share_kind_name(enum share_kind kind)
{
    static const char *const names[SHARE_KINDS] = {
        [SHARE_QUEUES] = "queues",          [SHARE_STREAMS] = "streams",
        [SHARE_DELAYED] = "delayed",        [SHARE_RETAINED] = "retained",
        [SHARE_HISTORIES] = "histories",    [SHARE_UNDO] = "undo",
        [SHARE_EXCHANGES] = "exchanges",    [SHARE_TRANSACTIONS] = "transactions",
        [SHARE_INCOMING] = "incoming",      [SHARE_OUTGOING] = "outgoing",
        [SHARE_DEFINITIONS] = "definitions"};

    return names[kind];
}

/* ---- life ---- */

void shares_init(struct node *node)
{
    struct shares *shares = node_service_new(node, SERVICE_SHARES, sizeof *shares);

    pthread_mutex_init(&shares->mutex, NULL);
}

void shares_stop(struct broker_shard *here)
{
    shares_of(here->node)->is_stopping = true;
}

void shares_free(struct node *node)
{
    struct shares *shares = shares_of(node);
    struct share *share;

    while ((share = shares->first)) {
        shares->first = share->next;
        mem_free(share);
    }
    pthread_mutex_destroy(&shares->mutex);
}

struct share *share_of(struct node *node, const struct vhost *vhost)
{
    struct shares *shares = shares_of(node);

    if (vhost->share)
        return vhost->share;
    pthread_mutex_lock(&shares->mutex);
    if (!vhost->share) {
        struct share *share = mem_alloc_zero(sizeof *share);
        share->next = shares->first;
        share->node = node;
        share->vhost = (struct vhost *)(uintptr_t)vhost; /* only the broker's atomics change */
        share->limit_bytes = SHARE_NO_LIMIT;
        share_output_init(&share->output);
        share->vhost->share = share;
        shares->first = share;
    }
    pthread_mutex_unlock(&shares->mutex);
    return vhost->share;
}

struct share *share_if_limited(const struct vhost *vhost)
{
    struct share *share = vhost->share;

    return share && share->limit_bytes != SHARE_NO_LIMIT ? share : NULL;
}

struct share *shares_first(const struct node *node)
{
    return shares_of(node)->first;
}

/* ---- alarms ---- */

/* False: it was so already. */
static bool change_alarm(struct share *share, enum alarm alarm, bool on)
{
    uint32_t bit = (uint32_t)alarm;
    uint32_t before = on ? atomic_fetch_or(&share->vhost->alarms, bit)
                         : atomic_fetch_and(&share->vhost->alarms, ~bit);

    if (((before & bit) != 0) == on)
        return false;
    share->periods += on;
    if (!on && before == bit)
        share->passed_bytes = 0;
    shares_of(share->node)->changes++;
    alarm_wake_shards(share->node);
    return true;
}

static uint64_t memory_limit(const struct share *share)
{
    uint64_t part = MAX(node_limits(share->node)->memory_bytes / WATERMARK_PART, ALLOWANCE_MIN);
    uint64_t limit_bytes = share->limit_bytes;

    return limit_bytes == SHARE_NO_LIMIT ? limit_bytes : MIN(limit_bytes, part);
}

uint64_t share_allowance(const struct share *share)
{
    return MAX(memory_limit(share), ALLOWANCE_MIN);
}

uint64_t share_room_for_copies(const struct share *share)
{
    uint64_t limit_bytes = share->limit_bytes;
    uint64_t retained_bytes = share->bytes[SHARE_RETAINED];
    uint64_t used_bytes = share->firm_bytes + share->bytes[SHARE_INCOMING];
    uint64_t room_bytes = limit_bytes - MIN(used_bytes, limit_bytes);
    uint64_t kept_bytes = (limit_bytes - MIN(retained_bytes, limit_bytes)) / 2;

    return MAX(room_bytes - MIN(kept_bytes, room_bytes), room_bytes / COPIES_PART);
}

/* Is a limit reached with so many more bytes in memory? */
static bool is_full_with(const struct share *share, uint64_t bytes)
{
    return share->firm_bytes + bytes >= share->limit_bytes ||
           share->memory_bytes + bytes >= memory_limit(share);
}

static uint64_t excess_of(const struct share *share)
{
    uint64_t firm_bytes = share->firm_bytes;
    uint64_t limit_bytes = share->limit_bytes;
    uint64_t step = share_allowance(share) / EXCESS_STEP_PART;

    if (share->memory_bytes >= memory_limit(share) || share->output.stall == PAUSE_ALL)
        return UINT64_MAX;
    return firm_bytes > limit_bytes ? (firm_bytes - limit_bytes) / step * step : 0;
}

static void log_blocked(const struct share *share, uint64_t incoming_bytes)
{
    uint64_t limit_bytes = share->limit_bytes;
    uint64_t bytes = share->firm_bytes + incoming_bytes;

    if (bytes < limit_bytes &&
        (memory_limit(share) < limit_bytes || share->output.stall == PAUSE_ALL))
        log_warn_rarely("a vhost with max-bytes holds a quarter of the memory watermark in what "
                        "cannot be paged out, so its publishers are blocked; list_vhost_usage "
                        "shows what holds the bytes",
                        "vhost='%.*s' limit=%llu", STR_ARG(share->vhost->name),
                        (unsigned long long)memory_limit(share));
    else
        log_warn_rarely("a vhost has reached max-bytes, so its publishers are blocked. Consume "
                        "or purge messages, or raise the limit; list_vhost_usage shows what "
                        "holds the bytes",
                        "vhost='%.*s' bytes=%llu limit=%llu", STR_ARG(share->vhost->name),
                        (unsigned long long)bytes, (unsigned long long)limit_bytes);
}

/* Two threads may act on different sums at once. Each looks again after its change, so the last one leaves the truth. */
static void compare_with_limit(struct share *share)
{
    while (!shares_of(share->node)->is_stopping) {
        uint64_t incoming_bytes = share->bytes[SHARE_INCOMING];
        bool is_full = is_full_with(share, 0) || share->output.stall == PAUSE_ALL;
        bool is_blocked = is_full || is_full_with(share, incoming_bytes);
        bool forbids_undo = share->firm_bytes + share->bytes[SHARE_UNDO] >= share->limit_bytes;
        uint64_t excess_bytes = is_full ? excess_of(share) : 0;

        if (forbids_undo != share->forbids_undo) {
            share->forbids_undo = forbids_undo;
        } else if (is_full != share->is_full || excess_bytes != share->excess_bytes) {
            share->excess_bytes = excess_bytes;
            share->is_full = is_full;
            shares_of(share->node)->changes++;
            alarm_wake_shards(share->node);
        } else if (is_blocked == ((share->vhost->alarms & ALARM_SHARE) != 0)) {
            return;
        } else if (change_alarm(share, ALARM_SHARE, is_blocked) && is_blocked) {
            log_blocked(share, incoming_bytes);
        }
    }
}

void share_count_peer(struct share *share, bool is_full)
{
    share->full_peers = is_full ? share->full_peers + 1 : share->full_peers - 1;
    (void)change_alarm(share, ALARM_FAR_SHARE, share->full_peers > 0);
}

uint64_t shares_changes(const struct node *node)
{
    return shares_of(node)->changes;
}

void share_note_output_change(struct share *share)
{
    compare_with_limit(share);
    shares_of(share->node)->output_changes++;
    alarm_wake_shards(share->node);
}

uint64_t shares_output_changes(const struct node *node)
{
    return shares_of(node)->output_changes;
}

uint32_t vhost_alarms_by_name(struct node *node, struct str vhost)
{
    struct reclaim_pin pin;
    uint32_t alarms;

    reclaim_pin(node->reclaim, &pin);
    alarms = vhost_alarms(node, catalog_find_vhost(node->catalog, vhost));
    reclaim_unpin(node->reclaim, &pin);
    return alarms;
}

/* Returns the vhost's usage, or NULL if there is no such vhost or it has no max-bytes. It stays valid until the node stops. */
static const struct share *find_limited(struct node *node, struct str vhost)
{
    const struct vhost *found;
    const struct share *share;
    struct reclaim_pin pin;

    reclaim_pin(node->reclaim, &pin);
    found = catalog_find_vhost(node->catalog, vhost);
    share = found ? share_if_limited(found) : NULL;
    reclaim_unpin(node->reclaim, &pin);
    return share;
}

uint64_t share_room_for_batch(struct node *node, struct str vhost)
{
    const struct share *share = find_limited(node, vhost);
    uint64_t limit_bytes;
    uint64_t used_bytes;

    if (!share)
        return UINT64_MAX;
    limit_bytes = share->limit_bytes;
    used_bytes = share->firm_bytes;
    return MIN(limit_bytes - MIN(used_bytes, limit_bytes), limit_bytes / BATCHES_PER_LIMIT);
}

/* The margin is two batches, because a batch may exceed its size by a message. */
bool share_is_about_to_end_undo(struct node *node, struct str vhost)
{
    const struct share *share = find_limited(node, vhost);
    uint64_t limit_bytes = share ? share->limit_bytes : 0;

    return share && share->bytes[SHARE_UNDO] > 0 &&
           share->firm_bytes + share->bytes[SHARE_UNDO] >=
               limit_bytes - limit_bytes / BATCHES_PER_LIMIT * 2;
}

/* ---- counting ---- */

static bool stays_in_memory(enum share_kind kind)
{
    return kind == SHARE_RETAINED || kind == SHARE_EXCHANGES || kind == SHARE_TRANSACTIONS ||
           kind == SHARE_OUTGOING || kind == SHARE_DEFINITIONS;
}

/* The differences wrap around, and so subtract. */
void share_recount(struct share *share, const struct share_bytes *old,
                   const struct share_bytes *now)
{
    uint64_t more_firm_bytes = 0;

    for (uint32_t kind = 0; kind < SHARE_KINDS; kind++) {
        uint64_t more_bytes = now->of[kind] - old->of[kind];
        if (more_bytes != 0)
            share->bytes[kind] += more_bytes;
        if (kind != SHARE_UNDO && kind != SHARE_INCOMING)
            more_firm_bytes += more_bytes;
        if (more_bytes != 0 && stays_in_memory(kind))
            share->memory_bytes += more_bytes;
    }
    if (now->key_bytes != old->key_bytes)
        share->memory_bytes += now->key_bytes - old->key_bytes;
    if (more_firm_bytes != 0)
        share->firm_bytes += more_firm_bytes;
    compare_with_limit(share);
}

void share_recount_kind(struct share *share, enum share_kind kind, uint64_t old_bytes,
                        uint64_t new_bytes)
{
    struct share_bytes old = {0};
    struct share_bytes now = {0};

    old.of[kind] = old_bytes;
    now.of[kind] = new_bytes;
    share_recount(share, &old, &now);
}

/* ---- definitions ---- */

static uint64_t counted_definitions(uint64_t bytes)
{
    return MAX(bytes, DEFINITIONS_FREE_BYTES) - DEFINITIONS_FREE_BYTES;
}

static void count_definitions(struct share *share)
{
    const struct vhost_view *view = catalog_view(share->vhost);
    uint64_t old_bytes = share->bytes[SHARE_DEFINITIONS];
    uint64_t new_bytes = view->deleted ? 0 : counted_definitions(view->definition_bytes);

    if (new_bytes != old_bytes)
        share_recount_kind(share, SHARE_DEFINITIONS, old_bytes, new_bytes);
}

void shares_count_definitions(const struct node *node)
{
    for (struct share *share = shares_first(node); share; share = share->next)
        count_definitions(share);
}

int share_check_definition(const struct vhost *vhost, const struct vhost_view *view, uint64_t bytes,
                           struct refusal *refusal)
{
    const struct share *share = share_if_limited(vhost);

    if (LIKELY(!share) || counted_definitions(view->definition_bytes + DEFINITION_BYTES + bytes) <=
                              memory_limit(share) / 2)
        return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "the definitions of vhost '%.*s' take their part of max-bytes (%llu); delete "
                  "queues, exchanges, bindings, policies or parameters first",
                  STR_ARG(vhost->name), (unsigned long long)(memory_limit(share) / 2));
}

/* ---- the limit ---- */

void share_follow_limit(struct node *node, const struct vhost *vhost)
{
    uint64_t limit_bytes = vhost_limit(catalog_view(vhost), STR(LIMIT_BYTES));
    struct share *share = limit_bytes == SHARE_NO_LIMIT ? vhost->share : share_of(node, vhost);

    if (!share)
        return;
    share->limit_bytes = limit_bytes;
    count_definitions(share);
    share_output_review(share);
    compare_with_limit(share);
}

void shares_follow_watermark(const struct node *node)
{
    for (struct share *share = shares_first(node); share; share = share->next) {
        share_output_review(share);
        compare_with_limit(share);
    }
}

int share_check_limit(const struct node *node, int64_t limit_bytes, struct refusal *refusal)
{
    if (limit_bytes >= 0 && peers_have_older(node, PEER_VERSION_0_12))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "max-bytes needs version 0.12.0 on all nodes: upgrade the cluster first");
    return 0;
}

/* ---- open transactions ---- */

/* Uncommitted messages alone never fill max-bytes of a vhost. Otherwise the vhost would block the
 * tx.commit that frees them, and no consumer could make room. */
int share_take_for_transaction(struct share_claim *claim, const struct vhost *vhost, uint64_t bytes,
                               struct refusal *refusal)
{
    struct share *share = share_if_limited(vhost);
    uint64_t limit_bytes;
    bool is_full;

    if (LIKELY(!share))
        return 0;
    limit_bytes = memory_limit(share);
    is_full = is_full_with(share, bytes) || (vhost->alarms & ALARM_FAR_SHARE);
    if (is_full && share->bytes[SHARE_TRANSACTIONS] + bytes > limit_bytes / TRANSACTIONS_PART)
        return refuse(
            refusal, REFUSAL_PRECONDITION_FAILED,
            "the transaction does not fit into max-bytes (%llu) of vhost '%.*s'%s",
            (unsigned long long)share->limit_bytes, STR_ARG(vhost->name),
            limit_bytes < share->limit_bytes ? ", or into a quarter of the memory watermark" : "");
    claim->share = share;
    claim->bytes += bytes;
    share_recount_kind(share, SHARE_TRANSACTIONS, 0, bytes);
    return 0;
}

void share_give_back(struct share_claim *claim)
{
    if (claim->share)
        share_recount_kind(claim->share, SHARE_TRANSACTIONS, claim->bytes, 0);
    *claim = (struct share_claim){0};
}
