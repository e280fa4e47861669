/* SPDX-License-Identifier: Apache-2.0 */
/* A list of the transactions that wait for confirms of other nodes, newest first. */
#include "proto/peer/transactions.h"

#include "base/mem.h"

struct far_transaction {
    struct list link;
    uint64_t id;
    uint64_t unanswered;
    bool has_failed;
    struct operation *barrier; /* NULL: it has not come yet */
    far_answered *answered;
};

static struct far_transaction *find(const struct peer_links *links, uint64_t id)
{
    LIST_FOR_EACH (link, &links->transactions) {
        struct far_transaction *transaction = CONTAINER_OF(link, struct far_transaction, link);
        if (transaction->id == id)
            return transaction;
    }
    return NULL;
}

static void forget(struct far_transaction *transaction)
{
    list_remove(&transaction->link);
    mem_free(transaction);
}

struct far_transaction *far_transaction_add(struct peer_links *links)
{
    struct far_transaction *transaction = find(links, links->here->stage.transaction);

    if (!transaction) {
        transaction = mem_alloc_zero(sizeof *transaction);
        transaction->id = links->here->stage.transaction;
        list_push_front(&links->transactions, &transaction->link);
    }
    transaction->unanswered++;
    return transaction;
}

/* A failure is kept until the barrier comes. */
static void end_if_answered(struct peer_links *links, struct far_transaction *transaction)
{
    const struct far_transaction ended = *transaction;

    if (ended.unanswered > 0 || (ended.has_failed && !ended.barrier))
        return;
    forget(transaction);
    if (ended.has_failed)
        refuse_commit(&ended.barrier->refusal);
    if (ended.barrier)
        ended.answered(ended.barrier, links->here, &(struct far_answer){0});
}

void far_transaction_answer(struct peer_links *links, struct far_transaction *transaction,
                            bool has_failed)
{
    transaction->has_failed |= has_failed;
    transaction->unanswered--;
    end_if_answered(links, transaction);
}

void far_transaction_fail(struct peer_links *links)
{
    far_transaction_answer(links, far_transaction_add(links), true);
}

void far_transaction_end(struct peer_links *links, uint64_t id, struct operation *barrier,
                         far_answered *answered)
{
    struct far_transaction *transaction = find(links, id);

    if (!transaction) {
        answered(barrier, links->here, &(struct far_answer){0});
        return;
    }
    transaction->barrier = barrier;
    transaction->answered = answered;
    end_if_answered(links, transaction);
}

void far_transactions_free(struct peer_links *links)
{
    LIST_FOR_EACH_SAFE (link, &links->transactions)
        forget(CONTAINER_OF(link, struct far_transaction, link));
}
