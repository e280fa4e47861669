/* SPDX-License-Identifier: Apache-2.0 */
/* The budget is the store's room at the last measurement, less recent writes and grants. */
#include "broker/limits/disk_budget.h"

#include "broker/session/remote_fanout.h"
#include "broker/state/service.h"
#include "core/catalog/replicated.h"
#include "storage/log/room.h"

#define MEBIBYTE (1024ULL * 1024)
/* More room than this is not reported, so that idle links stay quiet. */
#define PLENTY_BYTES (4096 * MEBIBYTE)
/* Grants and alarms count for so many more measurements, since mail and the reports of other nodes take time. */
#define REMEMBERED_LOOKS 2U
/* One read of a connection publishes less than this without a grant. */
#define READ_BYTES MEBIBYTE
/* One parse of broadcasts stores about this much at most (CONN_WORK_MAX). */
#define PARSE_COPIES_BYTES (4 * MEBIBYTE)
/* The store's reserve takes the reads of fewer connections. */
#define CROWD_CONNECTIONS 32U
/* Publishers wait while the store has more to write than this part of its remaining room. */
#define UNWRITTEN_PART 4U
/* The disk is tight when it is this close to its alarm: the log needs a checkpoint before it gives files back. */
#define MARGIN_BYTES (768 * MEBIBYTE)
/* On a small volume the margin is this part of it, since the log's files are smaller there. */
#define MARGIN_PART 5U
/* Whoever finds that the disk is not nearly tight may write about this much before the next question. */
#define NEXT_WRITES_BYTES (12 * MEBIBYTE)
#define ANY_DISK_ALARM (ALARMS_OF_DISK | ALARM_FAR_DISK)

/* Owner: the node. Thread: any, but only the disk watch touches `grants` and `older_input_bytes`. */
struct disk_budget {
    _Atomic uint64_t room_bytes;
    _Atomic uint64_t written_bytes; /* by the store, when the room was measured */
    _Atomic uint64_t spilled_bytes; /* The spill had written so much then. */
    _Atomic uint64_t granted_bytes;
    _Atomic bool is_remote_tight;
    _Atomic uint32_t remote_mebibytes;
    _Atomic uint32_t alarm_looks;      /* not 0: there was a disk alarm a moment ago */
    uint64_t grants[REMEMBERED_LOOKS]; /* between the last measurements, oldest first */
    _Atomic uint64_t input_bytes;      /* published since the last measurement but one */
    uint64_t older_input_bytes;        /* of these, before the last measurement */
};

static struct disk_budget *budget_of(const struct node *node)
{
    return node->services[SERVICE_DISK_BUDGET];
}

void disk_budget_node_init(struct node *node)
{
    node_service_new(node, SERVICE_DISK_BUDGET, sizeof(struct disk_budget));
    budget_of(node)->room_bytes = DISK_BUDGET_UNLIMITED;
}

/* ---- measurements ---- */

static void expire_grants(struct disk_budget *budget)
{
    uint64_t newest =
        atomic_fetch_sub(&budget->granted_bytes, budget->grants[0]) - budget->grants[0];

    for (uint32_t i = 1; i < REMEMBERED_LOOKS; i++) {
        newest -= budget->grants[i];
        budget->grants[i - 1] = budget->grants[i];
    }
    budget->grants[REMEMBERED_LOOKS - 1] = newest;
}

void disk_budget_measure(struct node *node, uint64_t free_bytes)
{
    struct disk_budget *budget = budget_of(node);
    uint64_t written_bytes;

    if (!node->log)
        return;
    written_bytes = log_write_counts(node->log).bytes;
    budget->room_bytes =
        free_bytes == DISK_BUDGET_UNLIMITED ? free_bytes : log_room_bytes(node->log, free_bytes);
    budget->written_bytes = written_bytes;
    budget->spilled_bytes = node->spill ? log_write_counts(node->spill).bytes : 0;
}

void disk_budget_renew(struct node *node, uint64_t free_bytes)
{
    struct disk_budget *budget = budget_of(node);

    if (!node->log)
        return;
    if (node_alarms(node) & ANY_DISK_ALARM)
        budget->alarm_looks = REMEMBERED_LOOKS;
    else if (budget->alarm_looks > 0)
        budget->alarm_looks--;
    disk_budget_measure(node, free_bytes);
    expire_grants(budget);
    budget->older_input_bytes = atomic_fetch_sub(&budget->input_bytes, budget->older_input_bytes) -
                                budget->older_input_bytes;
}

uint32_t disk_budget_report(const struct node *node)
{
    uint64_t bytes = budget_of(node)->room_bytes;

    return bytes > PLENTY_BYTES ? 0 : (uint32_t)MAX(bytes / MEBIBYTE, 1ULL);
}

void disk_budget_set_remote(struct node *node, uint32_t mebibytes, bool is_tight)
{
    if (budget_of(node)->is_remote_tight != is_tight)
        budget_of(node)->is_remote_tight = is_tight;
    if (budget_of(node)->remote_mebibytes != mebibytes)
        budget_of(node)->remote_mebibytes = mebibytes;
}

/* ---- bursts of small writes ---- */

static bool is_crowded(const struct node *node)
{
    uint64_t connections = node->open_connections;
    uint64_t room_bytes = budget_of(node)->room_bytes;

    return connections >= CROWD_CONNECTIONS &&
           room_bytes < MIN(connections * READ_BYTES, PLENTY_BYTES);
}

/* Returns true if the room would not take what all connections may publish before they are stopped. */
static bool is_scarce(const struct node *node, uint64_t room_bytes, uint64_t bytes_of_each)
{
    uint64_t connections = MAX((uint64_t)node->open_connections, (uint64_t)CROWD_CONNECTIONS);

    return room_bytes < MIN(connections * bytes_of_each, PLENTY_BYTES);
}

/* Returns this node's part of the least room of another node, or 0 if that is enough. */
static uint64_t scarce_remote_room(const struct node *node)
{
    uint64_t bytes = budget_of(node)->remote_mebibytes * MEBIBYTE;

    if (LIKELY(bytes == 0))
        return 0;
    bytes /= MAX((uint64_t)node->peers.count, (uint64_t)1);
    return is_scarce(node, bytes, READ_BYTES) ? bytes : 0;
}

void disk_budget_count_input(struct node *node, uint64_t bytes)
{
    if (UNLIKELY(is_crowded(node) || scarce_remote_room(node) != 0))
        budget_of(node)->input_bytes += MIN(bytes, READ_BYTES);
}

void disk_budget_count_copies(struct broker_shard *here)
{
    struct node *node = here->node;

    if (UNLIKELY(is_scarce(node, budget_of(node)->room_bytes, PARSE_COPIES_BYTES) ||
                 scarce_remote_room(node) != 0))
        budget_of(node)->input_bytes += here->copied_bytes;
    here->copied_bytes = 0;
}

/* Returns the room that is left after the writes since the last measurement. */
static uint64_t room_left(const struct node *node)
{
    const struct disk_budget *budget = budget_of(node);
    uint64_t room_bytes = budget->room_bytes;
    uint64_t written = log_write_counts(node->log).bytes - budget->written_bytes;

    return room_bytes - MIN(room_bytes, written);
}

bool disk_budget_is_nearly_used_up(const struct node *node)
{
    uint64_t remote_bytes = budget_of(node)->remote_mebibytes * MEBIBYTE;

    if (UNLIKELY(remote_bytes != 0) && remote_bytes < CROWD_CONNECTIONS * READ_BYTES)
        return true;
    return UNLIKELY(budget_of(node)->room_bytes < PLENTY_BYTES) &&
           room_left(node) < CROWD_CONNECTIONS * READ_BYTES;
}

bool disk_budget_is_outrun(const struct node *node)
{
    uint64_t unwritten;

    if (LIKELY(budget_of(node)->room_bytes >= PLENTY_BYTES))
        return false;
    unwritten = log_unwritten_bytes(node->log);
    return unwritten > DISK_BUDGET_SMALL_BYTES && unwritten > room_left(node) / UNWRITTEN_PART;
}

/* The alarm of another node comes too late for what is in the network by then. So all nodes together send at most half of
 * its reported room before they hear of it again. */
static bool outruns_remote_room(const struct node *node)
{
    uint64_t room_bytes = scarce_remote_room(node);

    return room_bytes != 0 &&
           budget_of(node)->input_bytes > MAX(room_bytes / 2, (uint64_t)DISK_BUDGET_SMALL_BYTES);
}

bool disk_budget_has_burst(const struct node *node)
{
    const struct disk_budget *budget = budget_of(node);
    uint64_t bytes;

    if (UNLIKELY(outruns_remote_room(node)))
        return true;
    if (LIKELY(budget->room_bytes >= PLENTY_BYTES))
        return false;
    bytes = budget->input_bytes + log_unwritten_bytes(node->log);
    return disk_budget_is_outrun(node) || (bytes > READ_BYTES && bytes > budget->room_bytes / 2);
}

/* ---- publishers ---- */

static bool is_persistent(const struct message *message)
{
    struct content_props props;

    return content_props_parse(message_properties(message), &props) == 0 &&
           content_is_persistent(&props);
}

/* The classic queues of a node share one copy, unless they are remote and replicated. */
static uint32_t count_stored_copies(const struct node *node, const struct vhost *vhost,
                                    const struct queue_ref *targets, uint32_t count)
{
    uint32_t own = 0;

    for (const struct queue_ref *target = targets; target < targets + count; target++)
        if (target->shard == node_link_shard(node))
            own += !vhost || !remote_fanout_fits(node, target) ||
                   view_find_replicated(catalog_view(vhost), target->incarnation);
        else
            own += target->type != QUEUE_CLASSIC;
    return own + (own < count);
}

/* A transient message in classic queues needs no room: it is delivered from memory if it cannot be paged out. */
void disk_need_add_for(struct disk_need *need, const struct node *node, const struct vhost *vhost,
                       const struct message *message, const struct queue_ref *targets,
                       uint32_t count)
{
    bool is_remote = false;
    bool is_always_stored = false;

    for (uint32_t i = 0; i < count; i++) {
        is_remote |= targets[i].shard == node_link_shard(node);
        is_always_stored |= targets[i].type != QUEUE_CLASSIC;
    }
    if (!is_always_stored && !is_persistent(message))
        return;
    need->is_remote |= is_remote;
    need->bytes += entry_bytes(message) * count_stored_copies(node, vhost, targets, count) +
                   (uint64_t)count * ENTRY_OVERHEAD_BYTES;
}

void disk_need_add(struct disk_need *need, const struct session *session,
                   const struct message *message)
{
    const struct route_cache *route = session->route;
    uint64_t before = need->bytes;

    disk_need_add_for(need, session->broker->node, session->vhost, message, route->targets,
                      route->count);
    need->is_remote |=
        need->bytes > before && (route->replicated_in != NULL || route->is_leaderless);
}

static uint64_t used_since(struct log *log, uint64_t measured)
{
    uint64_t unwritten = log_unwritten_bytes(log);

    return unwritten + log_write_counts(log).bytes - measured;
}

static uint64_t used_since_measurement(const struct node *node)
{
    return used_since(node->log, budget_of(node)->written_bytes);
}

static bool is_tight_after(const struct node *node, uint64_t more_bytes)
{
    uint64_t free_bytes = atomic_load(&node->disk_free_bytes);
    uint64_t volume_bytes = node->log ? log_volume_bytes(node->log) : UINT64_MAX;
    uint64_t margin_bytes = MIN(MARGIN_BYTES, volume_bytes / MARGIN_PART);

    return free_bytes > 0 && !atomic_load(&node->ignores_disk) &&
           free_bytes < node_limits(node)->disk_free_bytes + margin_bytes + more_bytes;
}

bool disk_budget_is_tight(const struct node *node)
{
    return is_tight_after(node, 0);
}

/* Large batches can leave half of each segment empty, and the log allocates a segment and a spare one ahead. */
bool disk_budget_is_nearly_tight(const struct node *node)
{
    uint64_t used;

    if (!node->log)
        return false;
    used = used_since_measurement(node) +
           (node->spill ? used_since(node->spill, budget_of(node)->spilled_bytes) : 0);
    return is_tight_after(node, 2 * (used + NEXT_WRITES_BYTES) +
                                    2 * log_segment_bytes_for(log_volume_bytes(node->log)));
}

/* The first test spares each turn of the link shard a look at the counters of all other shards. */
bool disk_budget_reports_tight(const struct node *node)
{
    return is_tight_after(node, PLENTY_BYTES) && disk_budget_is_nearly_tight(node);
}

bool disk_budget_is_remote_tight(const struct node *node)
{
    return budget_of(node)->is_remote_tight;
}

uint64_t disk_budget_least_room(const struct node *node)
{
    uint64_t remote_mebibytes = budget_of(node)->remote_mebibytes;
    uint64_t room_bytes = budget_of(node)->room_bytes;
    uint64_t used = node->log ? used_since_measurement(node) : 0;

    room_bytes -= MIN(room_bytes, used);
    /* A node without any room reports 1. */
    return remote_mebibytes == 0 ? room_bytes : MIN(room_bytes, (remote_mebibytes - 1) * MEBIBYTE);
}

static bool try_grant(struct node *node, uint64_t bytes, uint64_t room_bytes)
{
    struct disk_budget *budget = budget_of(node);
    uint64_t granted = budget->granted_bytes;
    uint64_t used = used_since_measurement(node);

    while (used + granted + bytes <= room_bytes)
        if (atomic_compare_exchange_weak(&budget->granted_bytes, &granted, granted + bytes))
            return true;
    return false;
}

enum disk_verdict disk_budget_take(struct node *node, struct disk_need need, const char *what,
                                   struct refusal *refusal)
{
    const struct disk_budget *budget = budget_of(node);
    uint64_t remote_bytes;
    uint64_t room_bytes;

    if (LIKELY(need.bytes <= DISK_BUDGET_SMALL_BYTES) || !node->log)
        return DISK_GRANTED;
    room_bytes = budget->room_bytes;
    remote_bytes = need.is_remote ? budget->remote_mebibytes * MEBIBYTE : 0;
    if (remote_bytes != 0)
        room_bytes = MIN(room_bytes, remote_bytes);
    if (need.bytes <= room_bytes)
        return try_grant(node, need.bytes, room_bytes) ? DISK_GRANTED : DISK_LATER;
    refuse(refusal, REFUSAL_PRECONDITION_FAILED,
           "the %s does not fit on the disk%s: it needs %llu bytes, and there is room for %llu",
           what, remote_bytes != 0 && room_bytes == remote_bytes ? " of another node" : "",
           (unsigned long long)need.bytes, (unsigned long long)room_bytes);
    return budget->alarm_looks > 0 || (node_alarms(node) & ANY_DISK_ALARM) ? DISK_ALARMED
                                                                           : DISK_REFUSED;
}
