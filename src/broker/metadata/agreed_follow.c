/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog shard's part: proposals go out, entries of all nodes come in and are applied one by one.
 *
 * An own proposal goes on where it was made. What others have changed has the same effects here as there: their queues may have
 * this node as home, connections of a deleted user end, queues follow a changed policy. */
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/metadata/agreed_internal.h"
#include "broker/metadata/ephemeral.h"
#include "broker/state/peers.h"
#include "cluster/metadata/proposal.h"
#include "core/catalog/command_codec.h"
#include "core/recovery/applied_entry.h"

/* Of a turn, for entries. */
#define SLICE_NS 500000U
/* Each node saves the state after so many entries of its own. */
#define SAVE_EVERY 4096U
/* Nodes whose links speak this version read packed entries. */
#define PACKING_VERSION 2U

/* ---- proposals ---- */

/* Returns the entry's number. */
static uint64_t add_entry(struct agreed *agreed, const struct catalog_command *command)
{
    uint64_t number;
    size_t size = proposal_size(command);
    struct writer w = writer_of(mem_alloc(size), size);

    proposal_encode(command, &w);
    BUG_ON(w.failed, "a command of kind %u cannot be proposed", command->kind);
    agreed->agreement->may_pack = agreed->node->peers.lowest_version >= PACKING_VERSION;
    number = agreement_add(agreed->agreement, str_of(w.start, size));
    mem_free(w.start);
    return number;
}

void agreed_tell(struct agreed *agreed, struct catalog_command *command)
{
    command->version = CATALOG_COMMAND_VERSION;
    (void)add_entry(agreed, command);
}

static void propose(struct agreed *agreed, const struct catalog_command *command,
                    struct own_proposal proposal)
{
    proposal.number = add_entry(agreed, command);
    proposal.kind = command->kind;
    proposal.vhost = command->vhost_incarnation;
    *RING_PUSH(&agreed->proposals, struct own_proposal) = proposal;
}

/* One entry names so many queues; the operation goes on with the last. */
static void propose_deletions(struct agreed *agreed, struct catalog_command command,
                              struct own_proposal last)
{
    size_t left = command.queues_delete.count;

    while (left > CATALOG_RECORD_QUEUES_MAX) {
        command.queues_delete.count = CATALOG_RECORD_QUEUES_MAX;
        propose(agreed, &command, (struct own_proposal){0});
        command.queues_delete.queues += CATALOG_RECORD_QUEUES_MAX;
        left -= CATALOG_RECORD_QUEUES_MAX;
    }
    command.queues_delete.count = left;
    propose(agreed, &command, last);
}

void agreed_propose(struct operation *operation, struct broker_shard *here,
                    const struct catalog_command *command, catalog_applied applied)
{
    struct own_proposal proposal = {.operation = operation, .applied = applied};

    if (command->kind == CATALOG_QUEUE_DECLARE) {
        proposal.home = command->queue_declare.home;
        proposal.shard = command->queue_declare.shard;
        proposal.slot = command->queue_declare.slot;
    }
    if (command->kind == CATALOG_QUEUES_DELETE)
        propose_deletions(here->node->agreed, *command, proposal);
    else
        propose(here->node->agreed, command, proposal);
}

/* ---- entries ---- */

static void apply_own(struct broker_shard *here, struct agreed *agreed,
                      const struct agreed_entry *entry, struct catalog_command *command)
{
    struct own_proposal own = {.number = UINT64_MAX};

    if (agreed->proposals.count > 0)
        own = *RING_AT(&agreed->proposals, struct own_proposal, 0);
    if (own.number > entry->number) { /* agreed_tell, or it has timed out */
        agreed->effects->apply(here, command);
        return;
    }
    BUG_ON(own.number != entry->number, "proposal %llu came back as %llu",
           (unsigned long long)own.number, (unsigned long long)entry->number);
    ring_pop(&agreed->proposals);
    if (!own.operation) {
        struct catalog_result result;
        catalog_apply(here->node->catalog, command, &result);
        return;
    }
    agreed_hold_answer(own.operation, entry->place);
    if (command->kind == CATALOG_QUEUE_DECLARE) {
        command->queue_declare.shard = own.shard;
        command->queue_declare.slot = own.slot;
        if (!command->queue_declare.stores_declarer && own.operation->by.identity)
            command->queue_declare.declarer = identity_name(own.operation->by.identity);
    }
    catalog_decide(own.operation, here, command, own.applied);
}

/* Who begins, or was away, reads the state and the entries behind it. */
static void save_state(const struct broker_shard *here, struct agreed *agreed)
{
    struct str state = catalog_state_write(here->node->catalog);

    agreement_save(agreed->agreement, agreed->place, state);
    agreed->unsaved = 0;
    mem_free((char *)(uintptr_t)state.data);
}

static void renew_journal(const struct broker_shard *here, const struct agreed *agreed)
{
    struct str state = catalog_state_write(here->node->catalog);

    metadata_journal_begin(agreed->journal, agreed->place, state);
    str_free(state);
}

/* Before a node notices that etcd went back, it may apply entries of the new history. The last of those must not vouch for
 * the lost ones at the next start, so it gets an author that etcd does not know. */
bool agreed_applied_entry(const struct node *node, struct applied_entry *out)
{
    struct agreement_trouble trouble;

    if (!node->agreed || peers_have_older(node, PEER_VERSION_0_8))
        return false;
    agreed_trouble(node->agreed, &trouble);
    *out = (struct applied_entry){.history = atomic_load(&node->peers.history),
                                  .author = trouble.has_gone_back ? 0 : node->agreed->place_author,
                                  .place = node->agreed->place};
    return true;
}

/* Can this command give a node a queue or a replica that outlives a restart, or let a queue keep more than before? */
static bool may_store_messages(const struct catalog_command *command)
{
    if (command->kind == CATALOG_SETTING_PUT || command->kind == CATALOG_SETTING_DELETE)
        return command->setting.kind == SETTING_POLICY ||
               command->setting.kind == SETTING_OPERATOR_POLICY;
    return command->kind == CATALOG_QUEUE_GROUP || command->kind == CATALOG_QUEUE_ALTER ||
           (command->kind == CATALOG_QUEUE_DECLARE && command->queue_declare.durable);
}

/* Does this command of another node forget this one, or replace it? Only the admission of a successor updates the
 * entry of another node with SETTING_MUST_EXIST. */
static bool displaces(const struct node *node, const struct catalog_command *command)
{
    return (command->kind == CATALOG_SETTING_DELETE ||
            (command->kind == CATALOG_SETTING_PUT &&
             command->setting.condition == SETTING_MUST_EXIST)) &&
           command->setting.kind == SETTING_CLUSTER_NODE &&
           str_equals(command->setting.name, node->settings.name);
}

/* A declare that has waited in a partition may be agreed after the queue's node was forgotten. */
static bool declares_on_forgotten(const struct node *node, const struct catalog_command *command)
{
    struct peer_facts facts;
    struct hamt_iter iter;

    if (command->kind != CATALOG_QUEUE_DECLARE || command->queue_declare.home == node->home)
        return false;
    settings_iter_init(&iter, catalog_working_settings(node->catalog), SETTING_CLUSTER_NODE);
    while (peer_next(&iter, &facts))
        if (facts.home == command->queue_declare.home)
            return false;
    return true;
}

static void apply_entry(struct broker_shard *here, struct agreed *agreed,
                        const struct agreed_entry *entry)
{
    struct catalog_command_scratch scratch;
    struct catalog_command command;
    struct applied_entry applied;
    bool is_own = entry->author == agreed->author;

    if (atomic_load(&agreed->is_lost))
        return;
    agreed->place = entry->place;
    agreed->place_author = entry->author;
    catalog_set_place(here->node->catalog, entry->place);
    here->catalog_changed = true; /* so that others hear of the place */
    if (is_own)
        agreed->own_applied = entry->number;
    if (entry->bytes.len == 0)
        return; /* a mark (agreed_mark) */
    if (proposal_decode(entry->bytes, &command, &scratch) != 0) {
        log_error("this node cannot apply the cluster's metadata changes; upgrade it to the "
                  "version of the other nodes",
                  "reason='a change needs a newer version of TokkiMQ'%s", "");
        agreed->setup.lost(agreed->setup.context);
        return;
    }
    if (agreed->journal)
        metadata_journal_add(agreed->journal, entry);
    if (may_store_messages(&command) && agreed_applied_entry(here->node, &applied))
        applied_entry_stage(&here->stage, &applied);
    ephemeral_note_agreed(here->node, &command);
    if (is_own)
        apply_own(here, agreed, entry, &command);
    else
        agreed->effects->apply(here, &command);
    if (declares_on_forgotten(here->node, &command))
        agreed->effects->forget_lost(here, command.queue_declare.home);
    if (!is_own && displaces(here->node, &command)) {
        atomic_store(&agreed->is_lost, true);
        agreed->setup.displaced(agreed->setup.context);
    }
}

void agreed_follow(struct broker_shard *here, const struct agreed_effects *effects)
{
    struct agreed *agreed = here->node->agreed;
    uint64_t until_ns = 0;

    if (!agreed)
        return;
    if (UNLIKELY(!agreed->effects)) {
        agreed->effects = effects;
        effects->forget_lost(here, here->node->home);
    }
    if (agreed->journal && metadata_journal_needs_state(agreed->journal))
        renew_journal(here, agreed);
    if (!agreed->taken)
        agreed->taken = agreed_take_entries(agreed);
    if (agreed->taken)
        until_ns = clock_mono_ns() + SLICE_NS;
    while (agreed->taken && clock_mono_ns() < until_ns) {
        struct waiting_entry *first = agreed->taken;
        agreed->taken = first->next;
        apply_entry(here, agreed, &first->entry);
        /* Numbers begin anew with each start, so nodes that restart often would never save. */
        if (first->entry.author == agreed->author && !atomic_load(&agreed->is_lost) &&
            (first->entry.number % SAVE_EVERY == 0 || agreed->unsaved >= SAVE_EVERY))
            save_state(here, agreed);
        mem_free(first);
    }
    agreed_answer_all(here);
    if (agreed->proposals.count > 0)
        agreed_time_out(here);
    agreed_retry_all(here);
}

bool agreed_is_due(const struct broker_shard *here)
{
    const struct agreed *agreed = here->node->agreed;

    return agreed && (agreed->taken || (agreed->retries.count > 0 && agreed->proposals.count == 0));
}

void agreed_committing(struct broker_shard *here)
{
    struct node *node = here->node;

    if (LIKELY(!node->agreed) || atomic_load(&node->catalog_place) == node->agreed->place)
        return;
    atomic_store(&node->catalog_place, node->agreed->place);
}

void agreed_committed(struct broker_shard *here)
{
    struct node *node = here->node;
    uint64_t seen;

    if (LIKELY(!node->agreed))
        return;
    peers_number(node);
    seen = atomic_exchange(&node->catalog_seen, node->agreed->place);
    atomic_store(&node->agreed->own_committed, node->agreed->own_applied);
    /* Other nodes wait to hear of a new place, and a shard that catches up sends no mail meanwhile. */
    if (seen != node->agreed->place)
        shard_poke(node->shards->shards[node_link_shard(node)]);
    else
        shard_poke_with_mail(here->shard, node_link_shard(node));
}
