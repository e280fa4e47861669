/* SPDX-License-Identifier: Apache-2.0 */
/* Without a majority changes wait for some seconds, and then fail.
 *
 * A proposal cannot be taken back: etcd may have it already. If it is agreed later, this node applies it like the
 * change of another node. Deletions of queues differ, because their queues have begun to end: they stay pending, and
 * only their clients stop waiting (operation.detach).
 *
 * Binds and unbinds are withdrawn as far as that is possible. They find their queue by name, and after a long partition
 * the name may belong to a newer queue (proto/peer/absence.h). */
#include "base/clock.h"
#include "broker/metadata/agreed_internal.h"

/* After the loss of contact; enough for an election in etcd. */
#define PATIENCE_MS 5000U

bool agreed_lacks_majority(const struct node *node)
{
    return node->agreed && atomic_load(&node->agreed->alone_since_ms) != 0;
}

bool agreed_is_alone(const struct agreed *agreed)
{
    uint64_t since_ms = atomic_load_explicit(&agreed->alone_since_ms, memory_order_relaxed);
    return (since_ms != 0 && clock_mono_ms() > since_ms + PATIENCE_MS) ||
           atomic_load(&agreed->is_lost);
}

void agreed_trouble(const struct agreed *agreed, struct agreement_trouble *out)
{
    pthread_mutex_t *closing = (pthread_mutex_t *)(uintptr_t)&agreed->closing;

    *out = (struct agreement_trouble){0};
    pthread_mutex_lock(closing);
    if (agreed->agreement)
        agreement_trouble(agreed->agreement, out);
    pthread_mutex_unlock(closing);
}

static int refuse_change(const struct node *node, struct refusal *refusal, bool is_pending)
{
    const char *never = "nothing can be declared, deleted or set";
    struct agreement_trouble trouble;

    agreed_trouble(node->agreed, &trouble);
    if (trouble.is_refusal)
        return refuse(refusal, REFUSAL_INTERNAL_ERROR, "etcd refuses changes (%.120s): %s",
                      trouble.text, is_pending ? "the change may still take effect later" : never);
    return refuse(refusal, REFUSAL_INTERNAL_ERROR,
                  "no majority of the cluster's nodes answers node '%.*s': %s",
                  STR_ARG(node->settings.name),
                  is_pending ? "the change may still take effect when they are back" : never);
}

int agreed_check(const struct node *node, struct refusal *refusal)
{
    if (LIKELY(!node->agreed) || !agreed_is_alone(node->agreed))
        return 0;
    return refuse_change(node, refusal, false);
}

void agreed_refuse_pending(const struct node *node, struct refusal *refusal)
{
    (void)refuse_change(node, refusal, true);
}

static struct own_proposal *proposal_at(struct agreed *agreed, uint32_t index)
{
    return RING_AT(&agreed->proposals, struct own_proposal, index);
}

static void refuse_proposal(struct broker_shard *here, struct own_proposal own)
{
    agreed_refuse_pending(here->node, &own.operation->refusal);
    own.applied(own.operation, here, &(struct catalog_result){.status = CATALOG_MISSING});
}

static struct own_proposal pop_proposal(struct agreed *agreed)
{
    struct own_proposal own = *proposal_at(agreed, 0);

    ring_pop(&agreed->proposals);
    return own;
}

/* The node stops, so deletions end, too. The next start begins with what the cluster has. */
static void refuse_all(struct broker_shard *here, struct agreed *agreed)
{
    while (agreed->proposals.count > 0) {
        struct own_proposal own = pop_proposal(agreed);
        if (own.operation)
            refuse_proposal(here, own);
    }
}

/* An answer may lead to new proposals, so the ring can grow and move meanwhile. */
static void answer_clients(struct broker_shard *here, struct agreed *agreed)
{
    for (uint32_t i = 0; i < agreed->proposals.count; i++) {
        struct own_proposal own = *proposal_at(agreed, i);
        agreed->timed_out = own.number;
        if (own.kind == CATALOG_BIND || own.kind == CATALOG_UNBIND)
            agreement_withdraw(agreed->agreement, own.number);
        if (own.kind != CATALOG_QUEUES_DELETE) {
            refuse_proposal(here, own);
        } else if (own.operation && own.operation->detach) {
            struct operation *copy = own.operation->detach(own.operation, here);
            proposal_at(agreed, i)->operation = copy;
        }
    }
}

static void keep_only_deletions(struct agreed *agreed)
{
    for (uint32_t left = agreed->proposals.count; left > 0; left--) {
        struct own_proposal own = pop_proposal(agreed);
        if (own.kind == CATALOG_QUEUES_DELETE)
            *RING_PUSH(&agreed->proposals, struct own_proposal) = own;
    }
}

void agreed_time_out(struct broker_shard *here)
{
    struct agreed *agreed = here->node->agreed;

    if (LIKELY(!agreed_lacks_majority(here->node) && !atomic_load(&agreed->is_lost)))
        return;
    if (here->shard->stopping) {
        refuse_all(here, agreed);
    } else if (agreed_is_alone(agreed) &&
               proposal_at(agreed, agreed->proposals.count - 1)->number > agreed->timed_out) {
        answer_clients(here, agreed);
        keep_only_deletions(agreed);
    }
}
