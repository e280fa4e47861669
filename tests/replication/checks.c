/* SPDX-License-Identifier: Apache-2.0 */
/* The safety invariants. The letters in the failures are those of README.md. */
#include "sim.h"

#include "core/content.h"
#include "core/queue/features/past.h"
#include "core/table.h"

#define CHECK_FATE(copy, fate, condition, text)                                                    \
    CHECK((copy)->node->sim, condition, text ": q%u n%u m%u", (copy)->of->id, (copy)->node->id,    \
          index_of(fate))

static uint32_t index_of(const struct fate *fate)
{
    return fate->number & ~NUMBER_BITS;
}

static uint32_t epoch_of(const struct sim_copy *copy)
{
    return copy->queue->copy ? replica_of(copy->queue)->epoch : 1;
}

/* ---- names ---- */

/* A message that came back may have one more header. */
struct fate *fate_of(const struct sim_copy *copy, const struct message *message)
{
    struct content_props props;

    CHECK(copy->node->sim, content_props_parse(message_properties(message), &props) == 0,
          "damaged properties");
    if (table_count(props.headers) == 1)
        body_check(copy->node->sim, message, (uint32_t)props.timestamp);
    return &copy->of->fates[props.timestamp & ~NUMBER_BITS];
}

/* 0: no message has this name. */
static uint32_t find_name(const struct sim_queue *queue, const struct lane *lane, uint32_t epoch,
                          uint64_t sequence)
{
    uint32_t i = sequence < MESSAGES_MAX ? queue->by_sequence[lane->number][sequence] : 0;

    while (i != 0 && queue->fates[i].epoch != epoch)
        i = queue->fates[i].rival;
    return i;
}

struct fate *fate_at(const struct sim_copy *copy, uint64_t position)
{
    const struct lane *lane = queue_lane(copy->queue, (uint32_t)(position >> LANE_SHIFT));
    const struct span *span = spans_at(&lane->spans, position & LANE_REST);

    return &copy->of->fates[find_name(copy->of, lane, epoch_of_term(span->term),
                                      span_sequence(span, position & LANE_REST))];
}

/* A founder that restarts begins epoch 1 again: no other node has heard of its messages. */
void check_name(const struct sim_copy *copy, const struct lane *lane, uint64_t position,
                struct fate *fate)
{
    bool is_founder = !copy->queue->copy || replica_of(copy->queue)->group.revision == 0;
    uint64_t sequence = is_founder ? position : spans_sequence_of(&lane->spans, position);
    uint32_t *newest = &copy->of->by_sequence[lane->number][sequence];
    uint32_t other = find_name(copy->of, lane, epoch_of(copy), sequence);

    fate->is_founders = is_founder;
    CHECK_FATE(copy, fate, other == 0 || copy->of->fates[other].is_founders,
               "(b) a name is given twice");
    fate->epoch = epoch_of(copy);
    fate->rival = *newest;
    *newest = index_of(fate);
}

/* ---- copies ---- */

/* clients.c has written them. */
static uint8_t read_annotations(const struct sim_copy *copy, const struct fate *fate,
                                struct str annotations)
{
    uint64_t value =
        annotations.len ? load_u64((const uint8_t *)annotations.data + annotations.len - 8) : 0;

    CHECK_FATE(copy, fate, value == 0 || value >> 32 == fate->number,
               "(c) it has the annotations of another message");
    return (uint8_t)value;
}

static void read_lane(const struct sim_copy *copy, const struct lane *lane, struct content *out)
{
    const struct entries *entries = &lane->entries;
    const struct fate *last = NULL;

    for (uint64_t p = lane_next_current(lane, 0); p < entries->tail;
         p = lane_next_current(lane, p + 1)) {
        const struct span *span = spans_at(&lane->spans, p);
        const struct message *message = entries_at(entries, p);
        const struct fate *fate;
        if (!span || span_sequence(span, p) >= span->end)
            continue; /* a crash has ended a cut half way */
        fate = &copy->of->fates[find_name(copy->of, lane, (uint32_t)(span->term >> 32),
                                          span_sequence(span, p))];
        CHECK_FATE(copy, fate, fate->number != 0, "(c) a name was never given");
        CHECK_FATE(copy, fate, !last || last < fate, "(a) a message is out of order");
        if (message && !(message->flags & MESSAGE_OUT))
            CHECK_FATE(copy, fate, body_number(copy->node->sim, message) == fate->number,
                       "(c) another message has its name");
        out->has[index_of(fate)] = true;
        out->returns[index_of(fate)] = (uint8_t)return_counts_get(entries->returns, p);
        out->annotated[index_of(fate)] =
            read_annotations(copy, fate, return_counts_annotations(entries->returns, p));
        last = fate;
    }
}

void copy_read(const struct sim_copy *copy, struct content *out)
{
    const struct lane *lane;

    memset(out, 0, sizeof *out);
    if (copy->of->is_stream)
        streams_read(copy, out);
    for (uint32_t i = 0; (lane = queue_lane(copy->queue, i)); i++) {
        (void)lane_check_sums(copy->node->sim, lane);
        read_lane(copy, lane, out);
    }
}

bool copy_is_in_sync(const struct sim_copy *copy)
{
    return copy->queue && copy->queue->copy_id != 0 &&
           copy->queue->copy_id == group_copy_of(&copy->of->group, copy->node->id);
}

static bool is_owed(const struct sim_copy *copy, const struct fate *fate)
{
    bool has_expired = fate->expires_ms != 0 && fate->expires_ms <= copy->node->sim->now_ms;

    return fate->is_confirmed && !fate->may_go &&
           !(has_expired && !copy->of->settings.effective.dead_letter_exchange.data);
}

static bool was_taken_by_restart(const struct sim_copy *copy, const struct fate *fate)
{
    return !fate->is_kept && fate->published_ms < copy->node->started_ms;
}

static bool has_running_copy(const struct sim *sim, const struct sim_queue *queue,
                             const struct fate *fate)
{
    for (uint32_t i = 0; i < sim->node_count; i++) {
        const struct sim_copy *copy = &sim->nodes[i].copies[queue->id];
        if (copy_is_in_sync(copy) && !was_taken_by_restart(copy, fate))
            return true;
    }
    return false;
}

/* A transient message is lost only when all copies in sync have restarted. */
static void check_whole(const struct sim_copy *copy)
{
    struct content content;

    copy_read(copy, &content);
    for (uint32_t i = 1; i <= copy->of->count; i++) {
        struct fate *fate = &copy->of->fates[i];
        if (content.has[i])
            continue;
        if (was_taken_by_restart(copy, fate))
            fate->may_go |= !has_running_copy(copy->node->sim, copy->of, fate);
        else
            CHECK_FATE(copy, fate, !is_owed(copy, fate),
                       "(a) a copy in sync lacks a confirmed message");
    }
}

static bool must_be_whole(const struct sim_copy *copy)
{
    if (!copy->queue || group_copy_of(&copy->of->group, copy->node->id) == 0)
        return false;
    if (copy_is_old(copy))
        return false;
    if (copy->node->was_damaged)
        return copy_leads(copy);
    return copy_is_in_sync(copy) || (copy->of->settings.durable && !copy->node->was_wiped) ||
           (copy_leads(copy) && epoch_of(copy) == copy->of->group.epoch);
}

/* Rule 60: when such a copy has sent its last dead letters, the others drop theirs. */
static void check_has_all(const struct sim_copy *copy)
{
    struct content content;

    if (!copy->queue || !copy->queue->copy ||
        !copy->of->settings.effective.dead_letters_on_delete ||
        !replica_has_all(replica_of(copy->queue), group_copy_of(&copy->of->group, copy->node->id)))
        return;
    copy_read(copy, &content);
    for (uint32_t i = 1; i <= copy->of->count; i++) {
        const struct fate *fate = &copy->of->fates[i];

        CHECK_FATE(copy, fate, content.has[i] || !is_owed(copy, fate),
                   "(i) a copy that lacks a message would speak for all last dead letters");
    }
}

/* The leader comes first. */
void check_copies(struct sim *sim, struct sim_queue *queue)
{
    for (uint32_t i = 0; i < sim->node_count && !queue->awaits_winner && !queue->is_deleted; i++) {
        const struct sim_copy *copy =
            &sim->nodes[(queue->group.leader + i) % sim->node_count].copies[queue->id];
        if (must_be_whole(copy))
            check_whole(copy);
        check_has_all(copy);
        if (queue->is_stream && copy->queue)
            streams_check_ids(copy);
    }
}

/* ---- claims ---- */

bool wins_by_claim(const struct replica_group *group, const struct replica_group *next)
{
    return group->revision > 0 && next->epoch > group->epoch &&
           group_copy_of(group, next->leader) == 0;
}

/* Only `always` may give up a copy in sync, and only one that is out of reach. A quorum queue may give up its founder before
 * it can have committed anything (rule 48). */
void check_proposal(const struct sim_copy *copy, const struct replica_group *next)
{
    const struct replica_group *group = &copy->of->group;
    const struct sim *sim = copy->node->sim;

    if (next->revision != group->revision + 1 || !wins_by_claim(group, next) ||
        (copy->of->mode == MODE_QUORUM && group->is_new))
        return;
    for (uint32_t i = 0; i < sim->node_count; i++)
        CHECK(
            sim,
            group_copy_of(group, i) == 0 || sim->nodes[i].is_forgotten ||
                (copy->of->mode == MODE_ALWAYS && sim->links[copy->node->id][i].reach != REACH_UP),
            "(a) a claim passes over a copy in sync: q%u n%u", copy->of->id, i);
}

/* After a claim the invariants hold for what the winner has. */
void check_commit(const struct sim_copy *copy)
{
    struct sim_queue *queue = copy->of;
    struct content content;

    if (!queue->awaits_winner || epoch_of(copy) < MAX(queue->claimed_epoch, queue->blind_epoch))
        return;
    queue->awaits_winner = false;
    copy_read(copy, &content);
    for (uint32_t i = 1; i <= queue->count; i++) {
        struct fate *fate = &queue->fates[i];
        fate->went_with_old_disk |=
            queue->blind_epoch > queue->claimed_epoch && !content.has[i] && is_owed(copy, fate);
        /* A message that a claim has lost can come back with an old disk. */
        fate->is_lost = !content.has[i] && (fate->is_lost || is_owed(copy, fate));
        if (content.has[i])
            fate->is_settled = fate->needs_flag = false;
        else
            fate->may_go = true;
    }
}

/* ---- what clients are told ---- */

void check_confirm(const struct sim_copy *copy, struct fate *fate, bool is_settle)
{
    CHECK_FATE(copy, fate, epoch_of(copy) >= copy->of->claimed_epoch,
               "(a) an old leader confirms after a claim has won");
    if (is_settle) {
        totals.settles++;
        fate->is_settled = true;
        return;
    }
    keys_check_confirm(copy, fate);
    totals.confirms++;
    fate->is_confirmed = true;
    copy->of->newest_confirmed = MAX(copy->of->newest_confirmed, index_of(fate));
}

void check_delivery(const struct sim_copy *copy, struct fate *fate, bool is_flagged)
{
    CHECK_FATE(copy, fate, epoch_of(copy) >= copy->of->claimed_epoch,
               "(e) an old leader delivers after a claim has won");
    CHECK_FATE(copy, fate, !fate->is_settled,
               "(e) a message is delivered after its settle was confirmed");
    CHECK_FATE(copy, fate, is_flagged || !fate->needs_flag, "a second delivery has no flag");
    CHECK_FATE(copy, fate, copy->node->sim->now_ms >= fate->due_ms,
               "a delayed message comes early");
    holders_check_delivery(copy, fate);
    totals.deliveries++;
    totals.redeliveries += fate->needs_flag;
    fate->needs_flag = true;
    fate->deliveries++;
}
