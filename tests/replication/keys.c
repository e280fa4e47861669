/* SPDX-License-Identifier: Apache-2.0 */
/* Invariant (i): the deduplication window and last values. */
#include "sim.h"

#include "core/queue/classic/classic_internal.h"
#include "core/queue/lane/retired.h"

static bool has_last_values(const struct sim_queue *queue)
{
    return queue->settings.effective.last_value_header.len > 0;
}

bool keys_fit_script(const struct sim_copy *copy, uint32_t number)
{
    return !copy->node->sim->scenario || !has_last_values(copy->of) ||
           (body_key(number) == 0 && body_removes(number) == copy->of->sends_removal);
}

/* ---- publishing ---- */

struct fate *keys_find_original(const struct sim_copy *copy, const struct message *message)
{
    const struct original original = original_find(copy->queue, message);

    if (!original.is_found)
        return NULL;
    /* Nothing is confirmed before the queue is replicated, so fate 0 will do. */
    return copy->queue->copy ? fate_at(copy, original.position) : copy->of->fates;
}

static void check_duplicate(struct sim_copy *copy, const struct fate *fate, struct fate *original,
                            uint64_t round)
{
    CHECK(copy->node->sim, body_id(original->number) == body_id(fate->number),
          "(i) an id belongs to another message: q%u n%u", copy->of->id, copy->node->id);
    CHECK(copy->node->sim,
          !original->is_lost || replica_of(copy->queue)->epoch < copy->of->claimed_epoch ||
              original->went_with_old_disk,
          "(i) a lost message keeps out its repetition: q%u n%u", copy->of->id, copy->node->id);
    totals.duplicates++;
    client_await_confirm(copy, original, round);
}

void keys_accepted(struct sim_copy *copy, struct fate *fate, struct fate *original, uint64_t round)
{
    struct sim_queue *of = copy->of;

    fate->round = round;
    fate->accepted_ms = copy->node->sim->now_ms;
    fate->is_duplicate = original != NULL;
    fate->may_go |= fate->is_duplicate;
    if (original && copy->queue->copy)
        check_duplicate(copy, fate, original, round);
    if (original || !has_last_values(of))
        return;
    for (uint32_t i = 1; i <= of->count && (body_removes(fate->number) || !copy->queue->copy); i++)
        if (body_key(of->fates[i].number) == body_key(fate->number))
            of->fates[i].may_go |= &of->fates[i] != fate || body_removes(fate->number);
}

/* ---- commits ---- */

/* A message that expires at once may leave no id. */
static bool has_stored_id(const struct fate *fate)
{
    return fate->is_kept && !fate->is_duplicate && fate->expires_ms == 0;
}

/* Clocks run fast, so only half of the window is certain. Until its conversion, a transient message does not stand in
 * for a persistent one. */
void keys_check_confirm(const struct sim_copy *copy, const struct fate *fate)
{
    uint64_t window_ms = copy->of->settings.effective.deduplication_window_ms;

    if (window_ms == 0 || !has_stored_id(fate) || queue_may_have_lost(copy->of))
        return;
    for (const struct fate *earlier = &copy->of->fates[1]; earlier < fate; earlier++)
        CHECK(copy->node->sim,
              !earlier->is_confirmed || !has_stored_id(earlier) ||
                  earlier->published_ms < copy->of->ids_lost_ms ||
                  (fate->number & ~NUMBER_BITS) <= earlier->converted_at ||
                  body_id(earlier->number) != body_id(fate->number) ||
                  fate->published_ms > earlier->published_ms + window_ms / 2,
              "(i) an id is taken twice: q%u n%u m%u, and by m%u", copy->of->id, copy->node->id,
              fate->number & ~NUMBER_BITS, earlier->number & ~NUMBER_BITS);
}

/* `newest` has the index of the newest message of each key if that is committed. Dead and unacknowledged messages may stay. */
static void check_replaced(const struct sim_copy *copy, const uint32_t newest[SIM_HEADER_VALUES])
{
    const struct lane *lane;

    if (copy->queue->copy->awaits_claims || copy->of->settings.effective.dead_letter_exchange.data)
        return;
    for (uint32_t i = 0; (lane = queue_lane(copy->queue, i)); i++)
        for (uint64_t p = lane_next_current(lane, 0); p < lane->entries.tail;
             p = lane_next_current(lane, p + 1)) {
            const struct fate *fate = fate_at(copy, position_with_lane(lane, p));
            uint32_t index = fate->number & ~NUMBER_BITS;
            bool is_with_consumer = !lane_is_ready(lane, p) && !is_held(lane, p);

            CHECK(copy->node->sim, is_with_consumer || index >= newest[body_key(fate->number)],
                  "(i) a replaced message stays: q%u n%u m%u", copy->of->id, copy->node->id, index);
        }
}

/* A message may go only once a newer one with its key is committed. */
void keys_check_commit(const struct sim_copy *copy, uint64_t round)
{
    const uint32_t epoch = replica_of(copy->queue)->epoch;
    bool is_replaced[SIM_HEADER_VALUES] = {0};
    bool is_present[SIM_HEADER_VALUES] = {0};
    uint32_t newest[SIM_HEADER_VALUES] = {0};
    struct content content;

    if (!has_last_values(copy->of))
        return;
    copy_read(copy, &content);
    for (uint32_t i = copy->of->count; i > 0; i--) {
        struct fate *fate = &copy->of->fates[i];
        uint8_t key = body_key(fate->number);
        bool is_own = fate->epoch == epoch && fate->accepted_ms >= copy->node->started_ms;
        bool is_committed = is_own ? fate->round <= round : content.has[i];

        totals.replaced += is_replaced[key] && fate->is_confirmed && !fate->may_go;
        fate->may_go |= is_replaced[key];
        is_replaced[key] |= is_committed;
        if (content.has[i] && !is_present[key] && is_committed)
            newest[key] = i;
        is_present[key] |= content.has[i];
    }
    check_replaced(copy, newest);
}
