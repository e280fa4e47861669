/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's agreement: one list of entries. Proposals come late, in any order or never; each node follows at its own pace. */
#include "sim.h"

enum entry_kind { ENTRY_GROUP, ENTRY_PROOF, ENTRY_FORGET, ENTRY_ALTER };

struct entry {
    enum entry_kind kind;
    uint64_t due_ms;
    uint32_t node;
    uint64_t run;      /* of a proof */
    uint64_t asked_ms; /* of a proof */
    uint32_t queue;
    struct replica_group group;
    struct sim_alteration alteration;
};

static void submit(struct sim *sim, struct entry entry)
{
    entry.due_ms = sim_soon(sim);
    if (!sim->is_calm && one_in(sim, 40))
        entry.due_ms += roll(sim, 8000);
    if (sim->is_calm || !one_in(sim, 40))
        *RING_PUSH(&sim->proposals, struct entry) = entry;
}

void agreement_propose(struct replica *replica, const struct replica_group *group)
{
    const struct sim_copy *copy = copy_of(replica->queue);

    say_group(copy->node->sim, "proposed", copy->of->id, group);
    check_proposal(copy, group);
    if (!node_is(copy->node, NODE_IGNORED))
        submit(copy->node->sim, (struct entry){.kind = ENTRY_GROUP,
                                               .node = copy->node->id,
                                               .queue = copy->of->id,
                                               .group = *group});
}

void agreement_ask_proof(struct replica_host *host)
{
    if (node_of(host)->sim->broken_rule == RULE_REGTOO)
        host->proof_ms = host->proof_asked_ms;
    submit(node_of(host)->sim, (struct entry){.kind = ENTRY_PROOF,
                                              .node = host->node,
                                              .run = host->run,
                                              .asked_ms = host->proof_asked_ms});
}

void agreement_forget(struct sim_node *node)
{
    node_end(node, END_WIPE);
    say(node->sim, "n%u is forgotten", node->id);
    node->is_forgotten = true;
    *RING_PUSH(&node->sim->agreed, struct entry) =
        (struct entry){.kind = ENTRY_FORGET, .node = node->id};
}

void agreement_alter(struct sim *sim, const struct sim_queue *queue)
{
    *RING_PUSH(&sim->agreed, struct entry) =
        (struct entry){.kind = ENTRY_ALTER,
                       .queue = queue->id,
                       .group = queue->group,
                       .alteration = {queue->mode == MODE_QUORUM ? QUEUE_QUORUM : QUEUE_CLASSIC,
                                      queue->settings.max_priority, queue->settings.alterations}};
}

/* Rule 1. Without it an election compares only the epoch: any election (REV), or one by a claim (GEN). */
static bool fits(const struct sim *sim, const struct replica_group *group,
                 const struct replica_group *next)
{
    if (next->revision == group->revision + 1)
        return true;
    return next->epoch == group->epoch + 1 &&
           (sim->broken_rule == RULE_REV ||
            (sim->broken_rule == RULE_GEN && wins_by_claim(group, next)));
}

static bool swap_group(struct sim *sim, struct sim_queue *queue, struct replica_group *next)
{
    if (!fits(sim, &queue->group, next))
        return false;
    next->revision = queue->group.revision + 1;
    say_group(sim, "agreed", queue->id, next);
    totals.groups++;
    if (next->epoch > MAX(queue->group.epoch, 1U))
        ++*(next->was_handed_over ? &totals.handovers : &totals.elections);
    if (wins_by_claim(&queue->group, next) && queue->group.claim.is_made) {
        totals.claims++;
        queue->claimed_epoch = next->epoch;
        queue->awaits_winner = true;
    }
    queue->group = *next;
    queue->had_majority |= group_in_sync_count(next) >= group_majority(next);
    check_copies(sim, queue);
    return true;
}

/* As broker/remote/replicas_founding.c. The founder may only seem to be lost, and its own proposal may be on its way. */
static void found_without_founder(struct sim_node *node, const struct sim_queue *queue)
{
    struct entry entry = {.kind = ENTRY_GROUP, .node = node->id, .queue = queue->id};

    if (queue->group.revision > 0 || queue->mode != MODE_QUORUM || queue->was_alone ||
        queue->is_deleted || queue->settings.alterations.count > 0 || node->sim->has_older_nodes ||
        !replica_host_misses(&node->replicas, queue->home))
        return;
    entry.group =
        (struct replica_group){.revision = 1, .epoch = 1, .leader = queue->home, .is_new = true};
    for (uint32_t i = 0; i < node->sim->node_count; i++)
        if (i == queue->home || ((queue->wanted >> i & 1) && !(node->forgotten >> i & 1)))
            (void)group_add(&entry.group, i, false);
    say_group(node->sim, "proposed for its founder", queue->id, &entry.group);
    submit(node->sim, entry);
}

void agreement_step(struct sim *sim)
{
    for (uint32_t left = sim->proposals.count; left > 0; left--) {
        struct entry entry = *RING_AT(&sim->proposals, struct entry, 0);
        ring_pop(&sim->proposals);
        if (entry.due_ms > sim->now_ms || node_is(&sim->nodes[entry.node], NODE_MUTE))
            *RING_PUSH(&sim->proposals, struct entry) = entry;
        else if (entry.kind != ENTRY_GROUP ||
                 swap_group(sim, &sim->queues[entry.queue], &entry.group))
            *RING_PUSH(&sim->agreed, struct entry) = entry;
    }
}

static void apply(struct sim_node *node, const struct entry *entry)
{
    if (entry->kind == ENTRY_GROUP && !node->sim->queues[entry->queue].is_deleted) {
        say(node->sim, "q%u   n%u learns revision %llu", entry->queue, node->id,
            U(entry->group.revision));
        copy_set_group(&node->copies[entry->queue], &entry->group);
    } else if (entry->kind == ENTRY_PROOF && entry->run == node->replicas.run) {
        replica_host_proved(&node->replicas, entry->asked_ms);
    } else if (entry->kind == ENTRY_ALTER && !node->sim->queues[entry->queue].is_deleted) {
        alterations_apply(&node->copies[entry->queue], &entry->alteration);
        copy_set_group(&node->copies[entry->queue], &entry->group);
    } else if (entry->kind == ENTRY_FORGET) {
        node->forgotten |= 1U << entry->node;
        replica_host_plan_again(&node->replicas);
    }
}

/* A node that is behind may see only the newer of two groups. */
static bool is_outdated(const struct sim *sim, uint32_t i)
{
    const struct entry *entry = RING_AT(&sim->agreed, struct entry, i);
    const struct entry *next = RING_AT(&sim->agreed, struct entry, i + 1);

    return i + 1 < sim->agreed.count && entry->kind == ENTRY_GROUP && next->kind == ENTRY_GROUP &&
           entry->queue == next->queue;
}

void agreement_follow(struct sim_node *node)
{
    struct sim *sim = node->sim;

    while (node->applied < sim->agreed.count && !node_is(node, NODE_DEAF) &&
           (sim->is_calm || !one_in(sim, 3))) {
        uint32_t i = node->applied++;
        if (sim->is_calm || !is_outdated(sim, i) || one_in(sim, 2))
            apply(node, RING_AT(&sim->agreed, struct entry, i));
    }
    for (uint32_t i = 0; i < sim->queue_count; i++) {
        if (sim->queues[i].is_deleted)
            copy_close(&node->copies[i]);
        found_without_founder(node, &sim->queues[i]);
    }
}
