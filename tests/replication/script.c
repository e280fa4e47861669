/* SPDX-License-Identifier: Apache-2.0 */
/* Plays a script on four nodes and one queue. README.md has the words. */
#include "sim.h"

#include "base/err.h"
#include "core/queue/paging/paging.h"
#include "storage/sim/disk_memory.h"

#include <stdio.h>
#include <stdlib.h>

#define PAUSE_MS 150U
#define FOUNDING_MS 3000U
#define HOUR_MS 3600000U
/* With bodies of any size, more than the window of a feed. */
#define FLOOD 2000U
#define RESTORER ((struct sender_id){SOURCE_RESTORE, 1})

static bool is(const char *word, const char *other)
{
    return strcmp(word, other) == 0;
}

/* -1: it is none of them. */
static int find_word(const char *word, const char *const *words)
{
    for (int i = 0; words[i]; i++)
        if (is(word, words[i]))
            return i;
    return -1;
}

static bool found_queue(struct sim *sim, const char *verb, const char *members, const char *option)
{
    int mode = find_word(verb, (const char *[]){"quorum", "synced", "always", NULL});
    struct sim_queue *queue;

    if (mode < 0)
        return false;
    queue = sim_add_queue(sim, (enum queue_mode)mode);
    queue->policy.syncs_by_itself = !is(option, "manual");
    queue->settings.durable = !is(option, "transient");
    queue->is_stream = is(option, "stream");
    queue->settings.single_active_consumer = is(option, "single");
    queue->settings.effective.deduplication_window_ms = is(option, "once") ? HOUR_MS : 0;
    if (is(option, "limit"))
        queue->settings.effective.delivery_limit = 1;
    if (is(option, "retries"))
        queue->settings.effective.delivery_limit = 2;
    if (is(option, "last"))
        queue->settings.effective.last_value_header = STR("k");
    for (queue->wanted = 0; *members; members++)
        queue->wanted |= 1U << (*members - '0');
    sim_wait(sim, FOUNDING_MS);
    return true;
}

/* To the next start it looks as if the records of all messages were unreadable. */
static void damage(struct sim_node *node)
{
    struct lane *lane = queue_lane(node->copies[0].queue, 0);

    node->was_damaged = node_enter(node);
    lane_copy_edit(lane, &(struct lane_edit){LANE_DROPPED, 0, lane->entries.tail, 0});
}

/* Its messages leave the memory, so that they must be read. A read that finds damage is not retried. */
static void fail_reads(struct sim_node *node)
{
    node->had_read_errors = node_enter(node);
    node->queues.page_pause = 0;
    queue_host_page_out(&node->queues, UINT64_MAX);
    disk_memory_fail(node->disk, DISK_CALL_READ, 0, ERR_CORRUPT, DISK_FAULT_FOR_EVER);
}

static void leave(struct sim_node *node)
{
    node_leave(node);
    node->until_ms[NODE_DOWN] = FOR_EVER;
}

static void drain(struct sim_node *node)
{
    node->is_drained = true;
    if (node_enter(node))
        replica_host_hand_over(&node->replicas, false);
}

static bool change_node(struct sim_node *node, const char *verb)
{
    int fault = find_word(
        verb, (const char *[]){"down", "pause", "stall", "deafen", "mute", "ignore", "fill", NULL});
    int end = find_word(verb, (const char *[]){"kill", "unplug", "wipe", "stop", NULL});

    if (end >= 0) {
        node_end(node, (enum node_end)end);
        fault = NODE_DOWN;
    }
    if (fault >= 0)
        node->until_ms[fault] = FOR_EVER;
    else if (is(verb, "heal"))
        memset(node->until_ms, 0, sizeof node->until_ms);
    else if (is(verb, "start"))
        node->until_ms[NODE_DOWN] = 0;
    else if (is(verb, "damage"))
        damage(node);
    else if (is(verb, "unreadable"))
        fail_reads(node);
    else if (is(verb, "readable"))
        disk_memory_fail(node->disk, 0, 0, ERR_CORRUPT, DISK_FAULT_ONCE);
    else if (is(verb, "snapshot"))
        old_disk_take_snapshot(node);
    else if (is(verb, "restore"))
        old_disk_restore(node);
    else if (is(verb, "leave"))
        leave(node);
    else if (is(verb, "drain"))
        drain(node);
    else if (is(verb, "forget"))
        agreement_forget(node);
    else
        return false;
    return true;
}

static bool change_link(struct sim_link *link, const char *verb)
{
    if (is(verb, "block"))
        link->blocked_until_ms = FOR_EVER;
    else if (is(verb, "hold"))
        link->forth.held_until_ms = FOR_EVER;
    else if (is(verb, "hold-answers"))
        link->back.held_until_ms = FOR_EVER;
    else if (is(verb, "free"))
        link->blocked_until_ms = link->forth.held_until_ms = link->back.held_until_ms = 0;
    else if (is(verb, "cut-short"))
        network_cut_short(&link->forth);
    else if (is(verb, "reset"))
        link->is_open = false;
    else
        return false;
    return true;
}

static bool act_as_operator(struct sim_copy *copy, const char *verb, uint32_t other)
{
    struct replica *replica = replica_of(copy->queue);

    if (is(verb, "add")) {
        copy->of->wanted |= 1U << other;
        (void)replica_add_member(replica, other);
    } else if (is(verb, "remove")) {
        copy->of->wanted &= ~(1U << other);
        (void)replica_remove_member(replica, other);
    } else if (is(verb, "move")) {
        copy->of->wanted ^= 1U << other;
        copy->of->is_planned = true;
        replica_set_policy(replica, &copy->of->policy);
    } else if (is(verb, "hand-over")) {
        (void)replica_hand_over(replica, other);
    } else {
        return false;
    }
    return true;
}

static void check_restore_skips_nothing(const struct sim_copy *copy)
{
    CHECK(copy->node->sim, copy_leads(copy), "(d) another node leads");
    CHECK(copy->node->sim,
          queue_count(copy->queue).ready > 0 ||
              receipts_look_up(&queue_lane(copy->queue, 0)->receipts, RESTORER, 1) == NUMBER_NEW,
          "(f) a restore would skip a message that is gone");
}

static bool act_as_client(struct sim_copy *copy, const char *verb)
{
    if (is(verb, "publish"))
        client_publish(copy, NUMBER_SMALL);
    else if (is(verb, "send") || is(verb, "lose"))
        sender_publish(copy, &copy->of->senders[0], is(verb, "lose"));
    else if (is(verb, "delay"))
        copy->of->senders[0].next_delay_ms = HOUR_MS;
    else if (is(verb, "has-ready"))
        CHECK(copy->node->sim, queue_count(copy->queue).ready > 0, "(i) no message is ready");
    else if (is(verb, "resend"))
        sender_send_again(copy, &copy->of->senders[0]);
    else if (is(verb, "backup"))
        copy->of->senders[0].id = RESTORER;
    else if (is(verb, "resumes"))
        check_restore_skips_nothing(copy);
    else if (is(verb, "flood"))
        for (uint32_t i = 0; i < FLOOD; i++)
            client_publish(copy, 0);
    else if (is(verb, "consume"))
        client_consume(copy, 1, false);
    else if (is(verb, "cancel"))
        client_cancel(copy);
    else if (is(verb, "requeue"))
        client_settle(copy, 1, QUEUE_SETTLE_REQUEUE);
    else if (is(verb, "purge"))
        client_purge(copy);
    else if (is(verb, "commit"))
        client_commit(copy, 1);
    else if (is(verb, "sync") || is(verb, "cancel-sync"))
        (void)replica_sync(replica_of(copy->queue), is(verb, "sync"));
    else
        return false;
    return true;
}

static bool act_on_keys(struct sim_copy *copy, const char *verb)
{
    if (is(verb, "has-none")) {
        CHECK(copy->node->sim, queue_count(copy->queue).ready == 0, "(i) a removed value stays");
        return true;
    }
    if (!is(verb, "transient") && !is(verb, "removal"))
        return false;
    copy->of->sends_transient = is(verb, "transient");
    copy->of->sends_removal = is(verb, "removal");
    client_publish(copy, NUMBER_SMALL);
    copy->of->sends_transient = copy->of->sends_removal = false;
    return true;
}

static bool act_as_holder(struct sim_copy *copy, const char *verb)
{
    const struct sim *sim = copy->node->sim;
    struct sim_holder *holder = &copy->holder;

    if (is(verb, "subscribe"))
        holder_subscribe(copy, 1);
    else if (is(verb, "unsubscribe"))
        holder->is_wanted = false;
    else if (is(verb, "nack"))
        holder_settle(copy, QUEUE_SETTLE_FAILED);
    else if (is(verb, "ack"))
        holder_settle(copy, QUEUE_SETTLE_ACK);
    else if (is(verb, "keeps"))
        CHECK(sim, holder->leader && !holder->has_lost, "(h) a claim in time has lost something");
    else if (is(verb, "active"))
        CHECK(sim, holder->leader && holder->standing.is_active, "(h) another consumer is active");
    else
        return false;
    return true;
}

static bool act(struct sim_node *node, const char *verb, const char *others)
{
    struct sim_copy *copy = &node->copies[0];
    bool has_queue = node_enter(node) && copy->queue;

    if (!*others)
        return change_node(node, verb) ||
               (has_queue && (act_as_client(copy, verb) || act_on_keys(copy, verb) ||
                              act_as_holder(copy, verb)));
    for (; *others; others++) {
        uint32_t other = (uint32_t)(*others - '0');
        if (!change_link(&node->sim->links[node->id][other], verb) &&
            !(has_queue && act_as_operator(copy, verb, other)))
            return false;
    }
    return true;
}

static void await_confirm(struct sim *sim)
{
    uint64_t before = totals.confirms;

    for (uint32_t ms = 0; totals.confirms == before; ms++) {
        CHECK(sim, ms < FOUNDING_MS, "(d) no confirm comes");
        sim_wait(sim, 1);
    }
}

static void await_history(struct sim *sim, const struct sim_copy *copy)
{
    for (uint32_t ms = 0; copy_history_of(copy->queue)->reached.epoch == 0; ms++) {
        CHECK(sim, ms < FOUNDING_MS, "(d) the copy reaches no round");
        sim_wait(sim, 1);
    }
}

static void await_rescue(struct sim *sim)
{
    uint64_t before = totals.rescued;

    for (uint32_t ms = 0; totals.rescued == before; ms++) {
        CHECK(sim, ms < FOUNDING_MS, "no copy rescues a message");
        sim_wait(sim, 1);
    }
}

static void await_lead(struct sim *sim, const struct sim_copy *copy)
{
    for (uint32_t ms = 0; !copy_leads(copy); ms++) {
        CHECK(sim, ms < 5 * FOUNDING_MS, "(d) the node does not lead");
        sim_wait(sim, 1);
    }
}

static void check_leader_delivers(struct sim *sim, const struct sim_queue *queue)
{
    struct sim_copy *leader = &sim->nodes[queue->group.leader].copies[queue->id];

    CHECK(sim, node_enter(leader->node) && queue_serves(leader->queue),
          "(d) the leader does not deliver");
}

static void play(struct sim *sim, const char *step)
{
    char verb[16] = "";
    char nodes[16] = "";
    char others[16] = "";

    (void)sscanf(step, " %15[a-z-] %15[0-9] %15[0-9a-z]", verb, nodes, others);
    say(sim, "-- %s %s %s", verb, nodes, others);
    if (is(verb, "wait"))
        sim_wait(sim, strtoull(nodes, NULL, 10));
    else if (is(verb, "confirmed"))
        await_confirm(sim);
    else if (is(verb, "recorded"))
        await_history(sim, &sim->nodes[*nodes - '0'].copies[0]);
    else if (is(verb, "rescued"))
        await_rescue(sim);
    else if (is(verb, "leads"))
        await_lead(sim, &sim->nodes[*nodes - '0'].copies[0]);
    else if (is(verb, "convert"))
        alterations_convert(sim, &sim->queues[0]);
    else if (is(verb, "priorities"))
        alterations_set_priorities(sim, &sim->queues[0], (uint8_t)(*nodes - '0'));
    else if (is(verb, "serves"))
        ending_expect_service(sim, &sim->queues[0]);
    else if (is(verb, "delivers"))
        check_leader_delivers(sim, &sim->queues[0]);
    else if (is(verb, "intact"))
        old_disk_check_intact(sim, &sim->queues[0]);
    else if (is(verb, "unrescued"))
        old_disk_check_no_rescue(sim, &sim->queues[0]);
    else if (is(verb, "older") || is(verb, "upgraded"))
        sim->has_older_nodes = is(verb, "older");
    else if (is(verb, "manual"))
        sim->queues[0].policy.syncs_by_itself = false;
    else if (is(verb, "blamed"))
        CHECK(sim, sim->queues[0].has_blamed_disk,
              "(g) no rescue says that its messages were committed");
    else if (!found_queue(sim, verb, nodes, others))
        for (const char *node = nodes; *node; node++)
            BUG_ON(!act(&sim->nodes[*node - '0'], verb, others), "cannot play: %s", step);
}

void script_play(struct sim *sim, const char *script)
{
    do {
        play(sim, script);
        script += strcspn(script, ",;");
        if (*script == ';')
            sim_wait(sim, PAUSE_MS);
    } while (*script++);
}

void script_run(struct sim *sim, const char *script)
{
    sim->node_count = 4;
    sim->is_calm = true;
    script_play(sim, script);
    sim_wait(sim, PAUSE_MS);
}
