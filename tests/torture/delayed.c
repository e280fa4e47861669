/* SPDX-License-Identifier: Apache-2.0 */
/* An operator deletes and releases delayed messages, between paging, checkpoints and power cuts.
 *
 * The queues of a history delay nothing, so this one has a disk and a model of its own. After a power cut each message
 * must be in a state that it has had since the last sync. In the end all that were not deleted are delivered. */
#include "torture.h"

#include "core/queue/features/classic_type.h"
#include "core/queue/features/pick.h"
#include "core/queue/paging/paging.h"
#include "core/recovery/marks.h"
#include "core/recovery/restore.h"
#include "core/recovery/state.h"

#define MESSAGES_MAX 700U
#define DELAY_MS 3600000U
#define LIVES 3U
#define STEPS 25U

enum delayed_state { IS_GONE = 1, IS_DELAYED = 2, IS_READY = 4 };

struct delayed_message {
    struct queue_place place;
    uint32_t number;
    enum delayed_state state;
    unsigned since_sync; /* a bit for each state that it has had */
};

/* Owner: delayed_run, on its stack. */
struct delayed_node {
    struct sim *sim;
    struct queue_settings settings;
    struct disk *disk;
    struct life_span span;
    struct log *log;
    struct shard_set *set;
    struct stage stage;
    struct queue_host host;
    struct queue *queue;
    uint32_t count;
    struct delayed_message messages[MESSAGES_MAX];
};

/* ---- the model ---- */

static void set_state(struct delayed_message *message, enum delayed_state state)
{
    message->state = state;
    message->since_sync |= state;
}

static bool is_shown(const struct queue *queue, struct queue_place place,
                     enum delayed_choice choice)
{
    const struct queue_scope scope = {.has_delay_lane = true, .delayed = choice};
    struct queue_place found = place;
    struct queue_sight sight;

    return queue_look_in(queue, &scope, &found, &sight) && found.lane == place.lane &&
           found.position == place.position;
}

static enum delayed_state state_at(const struct queue *queue, struct queue_place place)
{
    if (is_shown(queue, place, DELAYED_ONLY))
        return IS_DELAYED;
    return is_shown(queue, place, DELAYED_NOT) ? IS_READY : IS_GONE;
}

/* Messages that are gone leave the model, because a start may give the place of a lost one to another. */
static void compare(struct delayed_node *node, bool is_after_cut)
{
    const struct lane *lane;
    uint64_t live = 0;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < node->count; i++) {
        struct delayed_message message = node->messages[i];
        enum delayed_state state = state_at(node->queue, message.place);

        CHECK(node->sim, state & (is_after_cut ? message.since_sync : message.state),
              "delayed message %u has state %d instead of %d", message.number, state,
              message.state);
        message.since_sync = message.state = state;
        if (state != IS_GONE)
            node->messages[kept++] = message;
    }
    node->count = kept;
    for (uint32_t i = 0; (lane = queue_lane(node->queue, i)); i++)
        live += lane_check_sums(node->sim, lane);
    CHECK(node->sim, live == kept, "a deleted delayed message is back");
}

/* ---- the node ---- */

static void write_log(struct delayed_node *node)
{
    (void)stage_submit(&node->stage, true);
    CHECK(node->sim, log_wait_idle(node->log) == 0 && log_step(node->log) == 0,
          "the log of the delayed messages has failed");
    queue_host_fetched(&node->host);
}

static void write_checkpoint(struct delayed_node *node)
{
    struct log_checkpoint *checkpoint = log_checkpoint_begin(node->log);
    struct log_gather gather = {0};
    struct queue_walk walk = {0};

    (void)state_write_queues(&gather, &node->host, &walk, 1, UINT64_MAX);
    (void)stage_submit(&node->stage, true);
    log_checkpoint_add(checkpoint, &gather, 0, node->stage.stream->last);
    log_checkpoint_finish(checkpoint, false);
}

static void start(struct delayed_node *node, uint64_t now_ms)
{
    static const struct queue_host_events events = {0};
    const struct log_settings settings = {.segment_bytes = 2ULL * LOG_SEGMENT_MIN,
                                          .checkpoint_bytes = 8ULL * LOG_SEGMENT_MIN,
                                          .slack_bytes = 4ULL * LOG_SEGMENT_MIN,
                                          .streams = 1,
                                          .seed = chance_next(&node->sim->chance),
                                          .mark = marks_of_record};
    const struct queue_ref ref = {.incarnation = 1, .is_durable = true};
    struct log_error error = {0};
    struct recovery recovery;

    recovery_init(&recovery);
    CHECK(node->sim,
          log_open(disk_lend(node->disk, &node->span), &settings, &node->log, &error) == 0 &&
              log_replay(node->log, recovery_record, &recovery, &error) == 0,
          "%s %s", error.reason, recovery.reason);
    recovery_finish(&recovery);
    node->set = still_shards_new(1, now_ms);
    shard_current = node->set->shards[0];
    node->stage = (struct stage){.stream = log_stream(node->log, 0)};
    queue_host_init(&node->host, shard_current, &node->stage, &events);
    classic_type_add(&node->host);
    node->queue = queue_new(&node->host, ref, STR("/"), STR("delayed"), &node->settings);
    queue_table_set(node->host.table, ref.slot, node->queue);
    CHECK(node->sim,
          restore_queue(node->queue, &recovery, node->log, &error) == 0 &&
              log_start(node->log, &error) == 0,
          "%s", error.reason);
    recovery_free(&recovery);
    queue_attach(node->queue);
}

/* The log gets some more calls to the disk, so it ends in the middle of a write. */
static void cut_power(struct delayed_node *node)
{
    (void)stage_submit(&node->stage, true);
    node->span.calls_left = 1 + roll(node->sim, 3);
    (void)log_step(node->log);
    log_stop(node->log);
    queue_table_set(node->host.table, 0, NULL);
    queue_free(node->queue);
    still_host_fini(node->sim, &node->host);
    still_shards_free(node->sim, node->set);
    log_free(node->log);
    node->span = (struct life_span){0};
    disk_memory_crash(node->disk, chance_next(&node->sim->chance));
}

/* ---- clients and the operator ---- */

static void publish(struct delayed_node *node)
{
    uint32_t number = ++node->sim->next_number | NUMBER_SMALL;
    uint32_t most = node->settings.max_priority;
    uint32_t lane = most > 0 ? MIN((uint32_t)body_priority(number), most) : 1;
    struct message message = body_make(&node->host, number, true);

    message.flags |= MESSAGE_DELAYED;
    message.expires_ms = shard_current->now_ms + DELAY_MS;
    (void)queue_enqueue(node->queue, &message);
    node->messages[node->count++] =
        (struct delayed_message){.place = {lane, queue_lane(node->queue, lane)->entries.tail - 1},
                                 .number = number,
                                 .state = IS_DELAYED,
                                 .since_sync = IS_GONE | IS_DELAYED};
}

static void change(struct delayed_node *node, struct delayed_message *message, bool deletes)
{
    bool is_done = deletes ? queue_delete_delayed(node->queue, message->place)
                           : queue_release_delayed(node->queue, message->place);

    CHECK(node->sim, is_done == (message->state == IS_DELAYED),
          "message %u in state %d is %schanged", message->number, message->state,
          is_done ? "" : "not ");
    if (is_done && !deletes)
        queue_note_release(node->queue, message->place, false);
    if (is_done)
        set_state(message, deletes ? IS_GONE : IS_READY);
}

static struct delayed_message *find_ready(struct delayed_node *node, uint64_t position)
{
    for (uint32_t i = 0; i < node->count; i++) {
        struct delayed_message *message = &node->messages[i];

        if (message->state == IS_READY && message->place.lane == lane_number(position) &&
            message->place.position == (position & LANE_REST))
            return message;
    }
    torture_fail(node->sim, "a delayed or deleted message is delivered");
}

/* A message that fails waits for a retry. Returns false if none is ready. */
static bool consume(struct delayed_node *node, bool fails)
{
    struct delayed_message *known;
    struct message message;
    uint64_t position;
    enum queue_got got;

    while ((got = queue_get(node->queue, false, &message, &position)) == QUEUE_GOT_LATER)
        write_log(node);
    if (got != QUEUE_GOT_MESSAGE)
        return false;
    known = find_ready(node, position);
    body_check(node->sim, entry_at(node->queue, position), known->number);
    message_unref(shard_current, &node->host.descriptors, &message);
    (void)queue_settle(node->queue, position, 1, fails ? QUEUE_SETTLE_FAILED : QUEUE_SETTLE_ACK,
                       NULL);
    set_state(known, fails ? IS_DELAYED : IS_GONE);
    return true;
}

static void step(struct delayed_node *node)
{
    struct sim *sim = node->sim;
    uint64_t count = 1 + roll(sim, hits(sim, 1, 3) ? 300 : 5);
    uint64_t first = roll(sim, node->count + 1);
    uint64_t what = roll(sim, 8);

    if (what < 2) {
        for (; count > 0 && node->count < MESSAGES_MAX; count--)
            publish(node);
    } else if (what < 4) {
        for (uint64_t i = first; i < MIN(first + count, (uint64_t)node->count); i++)
            change(node, &node->messages[i], what == 2);
    } else if (what == 4) {
        while (count > 0 && consume(node, hits(sim, 2, 3)))
            count--;
    } else if (what == 5) {
        node->host.page_pause = 0;
        queue_host_page_out(&node->host, UINT64_MAX);
    } else {
        if (hits(sim, 1, 4))
            write_checkpoint(node);
        write_log(node);
        compare(node, false);
    }
}

static void deliver_rest(struct delayed_node *node)
{
    for (uint32_t i = 0; i < node->count; i++)
        set_state(&node->messages[i], IS_READY);
    while (consume(node, false))
        ;
    compare(node, false);
    CHECK(node->sim, node->count == 0, "%u delayed messages are never delivered", node->count);
}

void delayed_run(struct sim *sim)
{
    struct delayed_node node = {
        .sim = sim,
        .disk = disk_memory_new(),
        .settings = {.durable = true, .effective = QUEUE_EFFECTIVE_DEFAULTS}};

    say(sim, "-- delayed messages");
    node.settings.max_priority = hits(sim, 1, 3) ? 1 : 0;
    node.settings.effective.retry_type = RETRY_FAILED_LATER;
    node.settings.effective.retry_min_ms = DELAY_MS;
    start(&node, SIM_BEGIN_MS);
    for (uint64_t life = 1; life <= LIVES; life++) {
        for (uint32_t i = 0; i < STEPS; i++)
            step(&node);
        cut_power(&node);
        start(&node, SIM_BEGIN_MS + life * 1000);
        compare(&node, true);
    }
    cut_power(&node);
    start(&node, SIM_BEGIN_MS + 2ULL * DELAY_MS);
    deliver_rest(&node);
    cut_power(&node);
    disk_free(node.disk);
}
