/* SPDX-License-Identifier: Apache-2.0 */
/* Senders number their publishes, lose some of them and many answers on the way, and send them again (invariant f). */
#include "sim.h"

#include "base/mem.h"
#include "cluster/replica/numbered.h"
#include "core/queue/classic/classic.h"

#define WINDOW 8U
/* Senders are on a node of their own, which is never forgotten. */
#define FIRST_SOURCE ((uint64_t)NODES_MAX << SOURCE_NODE_SHIFT)
/* The ending needs the other fates. */
#define FATES_MAX 2400U
/* A batch for a stream has so many entries, each in a chunk of its own. */
#define BATCH_ENTRIES 3U

/* Each attempt that a leader takes has fates of its own, one for each entry. */
struct kept {
    uint64_t number;
    uint32_t entries;
    uint32_t priority;
    uint64_t delay_ms;
    uint64_t ttl_ms; /* QUEUE_NO_TTL: none */
    bool is_persistent;
    bool was_refused;
    bool is_answered;
    const struct fate *awaited; /* its confirm is that of the publish */
};

static struct kept *kept_at(const struct sim_sender *sender, uint32_t i)
{
    return RING_AT(&sender->kept, struct kept, i);
}

/* ---- what a leader may answer ---- */

static bool is_attempt(const struct fate *fate, const struct sim_sender *sender, uint64_t number,
                       uint32_t entry)
{
    return fate->sender == sender->id.token && fate->sender_number == number &&
           fate->entry == entry;
}

/* `content` is what the copy had before. */
static struct fate *find_original(const struct sim_copy *copy, const struct content *content,
                                  const struct sim_sender *sender, uint64_t number, uint32_t entry)
{
    struct fate *gone = NULL;
    struct fate *there = NULL;
    struct fate *lost = NULL;

    for (uint32_t i = 1; i <= copy->of->count; i++) {
        struct fate *fate = &copy->of->fates[i];
        if (!is_attempt(fate, sender, number, entry))
            continue;
        if (content->has[i] && !streams_have_trimmed(copy, fate))
            there = fate;
        else if (fate->may_go || fate->expires_ms != 0 || !fate->is_kept ||
                 streams_have_trimmed(copy, fate))
            gone = fate;
        else if (fate->is_confirmed && copy->of->awaits_winner)
            lost = fate;
    }
    /* A claim or an old disk may lose a message that was confirmed before. The leader's first commit accounts for it. */
    if (lost && !there && !gone)
        return lost;
    CHECK(copy->node->sim, there || gone, "(f) a duplicate has no original: q%u n%u number %llu",
          copy->of->id, copy->node->id, U(number));
    if (!there)
        gone->may_go = true;
    return there ? there : gone;
}

/* A message with a time to live of 0 may be delivered before its commit, and a restart may take a transient one.
 * What a leader with an old disk takes is cut off when it yields. */
static void check_is_new(const struct sim_copy *copy, const struct content *content,
                         const struct fate *taken, const struct sim_sender *sender)
{
    for (const struct fate *fate = &copy->of->fates[1]; fate < taken; fate++) {
        bool is_there = content->has[fate - copy->of->fates] && !streams_have_trimmed(copy, fate);
        bool was_committed = (fate->is_confirmed || fate->deliveries > 0) && fate->is_kept &&
                             fate->expires_ms == 0 && !queue_may_have_lost(copy->of) &&
                             !copy_is_old(copy);
        CHECK(copy->node->sim,
              !is_attempt(fate, sender, taken->sender_number, taken->entry) ||
                  !(is_there || was_committed),
              "(f) a publish is taken twice: q%u n%u number %llu", copy->of->id, copy->node->id,
              U(taken->sender_number));
        CHECK(copy->node->sim,
              !is_there || fate->sender != taken->sender || fate->lane != taken->lane ||
                  fate->sender_number <= taken->sender_number,
              "(f) a publish is taken after a later one: q%u n%u number %llu", copy->of->id,
              copy->node->id, U(taken->sender_number));
    }
}

/* ---- one attempt at one publish ---- */

/* The priority of a message follows from its number. */
static struct fate *new_fate(struct sim_copy *copy, const struct sim_sender *sender,
                             const struct kept *kept, uint32_t entry)
{
    struct sim_queue *of = copy->of;
    uint64_t now_ms = copy->node->sim->now_ms;

    do {
        of->count++;
        of->fates[of->count] = (struct fate){.number = of->count | NUMBER_SMALL};
    } while (
        !keys_fit_script(copy, of->count | NUMBER_SMALL) ||
        (copy->queue->lane_count > 1 && body_priority(of->count | NUMBER_SMALL) != kept->priority));
    of->fates[of->count] = (struct fate){
        .number = of->count | NUMBER_SMALL,
        .published_ms = now_ms,
        .is_kept = kept->is_persistent && of->settings.durable,
        .due_ms = kept->delay_ms ? now_ms + kept->delay_ms * 4 / 5 : 0,
        .expires_ms = kept->ttl_ms != QUEUE_NO_TTL ? now_ms + kept->ttl_ms * 4 / 5 : 0,
        .sender = sender->id.token,
        .sender_number = kept->number,
        .entry = entry,
    };
    return &of->fates[of->count];
}

static enum numbered_outcome offer_message(struct sim_copy *copy, const struct kept *kept,
                                           struct fate *fate, const struct publish_tag *tag,
                                           lsn_t *round)
{
    struct message message = body_make(&copy->node->queues, fate->number, kept->is_persistent);
    struct fate *original = keys_find_original(copy, &message);
    enum numbered_outcome outcome;
    const struct lane *lane;
    uint64_t position;

    if (kept->delay_ms != 0) {
        message.flags |= MESSAGE_DELAYED;
        message.expires_ms = shard_current->now_ms + kept->delay_ms;
    } else if (kept->ttl_ms != QUEUE_NO_TTL) {
        message.expires_ms = shard_current->now_ms + kept->ttl_ms;
    }
    lane = classic_lane_for(classic_of(copy->queue), &message);
    position = lane->entries.tail;
    fate->lane = lane->number;
    outcome = replica_enqueue(replica_of(copy->queue), &message, tag, round);
    if (lane->entries.tail > position && outcome != NUMBERED_DUPLICATE)
        check_name(copy, lane, position, fate);
    if (outcome == NUMBERED_TAKEN)
        keys_accepted(copy, fate, original, *round);
    fate->may_go |= fate->deliveries > 0;
    return outcome;
}

static void expect_confirm(struct sim_copy *copy, struct kept *kept, struct fate *fate, lsn_t round)
{
    kept->awaited = fate;
    if (round == 0)
        check_confirm(copy, fate, false);
    else
        client_await_confirm(copy, fate, round);
}

static enum numbered_outcome offer(struct sim_copy *copy, const struct sim_sender *sender,
                                   struct kept *kept, const struct publish_tag *tag)
{
    struct sim_queue *of = copy->of;
    uint32_t count_before = of->count;
    struct fate *fates[BATCH_ENTRIES] = {new_fate(copy, sender, kept, 0)};
    uint32_t old_entries = 0;
    enum numbered_outcome outcome;
    struct content content;
    lsn_t round;

    for (uint32_t i = 1; i < kept->entries; i++)
        fates[i] = new_fate(copy, sender, kept, i);
    for (uint32_t i = 0; i < kept->entries; i++)
        fates[i]->end = UINT64_MAX; /* no copy of a stream has it */
    copy_read(copy, &content);
    if (of->is_stream)
        outcome = streams_offer(copy, fates, kept->entries, tag, &round, &old_entries);
    else
        outcome = offer_message(copy, kept, fates[0], tag, &round);
    say(copy->node->sim, "q%u n%u is offered number %llu of sender %llx as m%u: outcome %d", of->id,
        copy->node->id, U(kept->number), U(sender->id.token), of->count, outcome);
    if (outcome != NUMBERED_TAKEN) {
        old_entries = kept->entries;
        of->count = count_before;
    }
    for (uint32_t i = 0; outcome <= NUMBERED_DUPLICATE && i < kept->entries; i++) {
        if (i < old_entries) {
            fates[i]->sender = 0;
            fates[i] = find_original(copy, &content, sender, kept->number, i);
        } else {
            check_is_new(copy, &content, fates[i], sender);
        }
        expect_confirm(copy, kept, fates[i], round);
    }
    return outcome;
}

/* ---- senders ---- */

static void hear_answers(struct sim *sim, struct sim_sender *sender, uint64_t deafness)
{
    for (uint32_t i = 0; i < sender->kept.count; i++) {
        struct kept *kept = kept_at(sender, i);
        if ((kept->was_refused || (kept->awaited && kept->awaited->is_confirmed)) &&
            one_in(sim, deafness))
            kept->is_answered = true;
    }
    while (sender->kept.count > 0 && kept_at(sender, 0)->is_answered) {
        ring_pop(&sender->kept);
        sender->sent -= sender->sent > 0;
    }
}

/* What a leader of a claim may have been sent before gets a nack. */
static void begin_attempt(const struct sim_queue *queue, struct sim_sender *sender)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < sender->kept.count && queue->claimed_epoch <= sender->epoch; i++)
        if (!kept_at(sender, i)->is_answered)
            *kept_at(sender, count++) = *kept_at(sender, i);
    sender->kept.count = count;
    sender->sent = 0;
    sender->epoch = queue->group.epoch;
}

static void keep_new(struct sim *sim, const struct sim_queue *queue, struct sim_sender *sender)
{
    struct kept kept = {.number = ++sender->last_number,
                        .entries = queue->is_stream && one_in(sim, 20) ? BATCH_ENTRIES : 1,
                        .priority = body_priority((uint32_t)roll(sim, 100) | NUMBER_SMALL),
                        .delay_ms = sender->next_delay_ms,
                        .ttl_ms = QUEUE_NO_TTL,
                        .is_persistent = !queue->has_transients || !one_in(sim, 3)};

    if (queue->has_times && !queue->is_stream && one_in(sim, 4)) {
        if (one_in(sim, 2))
            kept.delay_ms = 1 + roll(sim, 10000);
        else
            kept.ttl_ms = one_in(sim, 3) ? 0 : roll(sim, 10000);
    }
    sender->next_delay_ms = 0;
    if (sender->id.token == 0)
        sender->id = (struct sender_id){FIRST_SOURCE + (uint64_t)(sender - queue->senders),
                                        ++sim->last_token};
    if (sender->kept.count == 0)
        begin_attempt(queue, sender);
    *RING_PUSH(&sender->kept, struct kept) = kept;
}

static void send_next(struct sim_copy *copy, struct sim_sender *sender)
{
    uint32_t i = sender->sent++;
    struct kept *kept = kept_at(sender, i);
    const struct publish_tag tag = {sender->id, kept->number,
                                    i > 0 ? kept_at(sender, i - 1)->number : 0,
                                    kept_at(sender, 0)->number, sender->epoch};
    enum numbered_outcome outcome;

    if (kept->is_answered || copy->of->count >= MESSAGES_MAX - 64)
        return;
    outcome = offer(copy, sender, kept, &tag);
    if (outcome == NUMBERED_SEND_AGAIN)
        return;
    CHECK(copy->node->sim,
          outcome != NUMBERED_REFUSED || kept->was_refused || !kept->is_persistent ||
              !copy->node->sim->scenario,
          "(f) a publish is refused for no reason: q%u n%u number %llu", copy->of->id,
          copy->node->id, U(kept->number));
    kept->was_refused = outcome > NUMBERED_DUPLICATE;
    if (kept->was_refused)
        kept->awaited = NULL;
}

static void send_rest(struct sim_copy *copy, struct sim_sender *sender)
{
    while (sender->sent < sender->kept.count)
        send_next(copy, sender);
}

void sender_publish(struct sim_copy *copy, struct sim_sender *sender, bool is_lost)
{
    keep_new(copy->node->sim, copy->of, sender);
    if (is_lost)
        sender->sent++;
    else
        send_rest(copy, sender);
}

void sender_send_again(struct sim_copy *copy, struct sim_sender *sender)
{
    begin_attempt(copy->of, sender);
    send_rest(copy, sender);
}

void sender_act(struct sim_copy *copy)
{
    struct sim *sim = copy->node->sim;
    struct sim_queue *queue = copy->of;
    struct sim_sender *sender = &queue->senders[roll(sim, SENDERS_MAX)];

    if (queue->group.revision == 0 || queue->count >= FATES_MAX || !copy->queue->copy)
        return;
    if (queue->settings.effective.last_value_header.len > 0)
        return; /* Each attempt would have another key. */
    hear_answers(sim, sender, 3);
    if (sender->kept.count == 0 && one_in(sim, 10))
        *sender = (struct sim_sender){.kept = sender->kept}; /* its successor takes over */
    if (one_in(sim, sender->epoch == queue->group.epoch ? 6 : 2))
        sender_send_again(copy, sender);
    for (uint64_t left = roll(sim, 4); left > 0 && sender->kept.count < WINDOW; left--)
        sender_publish(copy, sender, one_in(sim, 20));
}

bool senders_finish(struct sim_copy *leader)
{
    bool are_done = true;

    for (struct sim_sender *sender = leader->of->senders;
         sender < leader->of->senders + SENDERS_MAX; sender++) {
        hear_answers(leader->node->sim, sender, 1);
        sender_send_again(leader, sender);
        are_done &= sender->kept.count == 0;
    }
    return are_done;
}

void senders_free_all(struct sim_queue *queue)
{
    for (uint32_t i = 0; i < SENDERS_MAX; i++)
        mem_free(queue->senders[i].kept.items);
}
