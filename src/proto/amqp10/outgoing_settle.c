/* SPDX-License-Identifier: Apache-2.0 */
/* A receiver's outcomes become acks, requeues and dead letters. */
#include "proto/amqp10/link.h"

#include "broker/ops/operation_barrier.h"
#include "broker/session/client_ack.h"
#include "core/amqp10/annotate.h"

/* Each delivery gets its own copy of the annotations: up to 4 KiB and 10 us. One frame may name millions of them. */
#define ANNOTATED_PER_TURN 256U

/* Neighbouring tags are settled together. */
struct settlement {
    struct session *core;
    enum queue_settle_how how;
    struct str annotations;
    uint64_t first;
    uint32_t count;
    bool is_from_client;
};

static void finish(struct settlement *run)
{
    if (run->count == 0)
        return;
    if (run->is_from_client && run->how == QUEUE_SETTLE_ACK)
        session_acknowledge_range(run->core, run->first, run->count);
    else
        session_settle_range(run->core, run->first, run->count, run->how);
    run->core->counts.acked += run->how == QUEUE_SETTLE_ACK ? run->count : 0;
    run->count = 0;
}

static void add(void *context, uint64_t tag)
{
    struct settlement *run = context;

    if (run->annotations.len > 0) {
        session_annotate(run->core, tag, run->annotations, false);
        SESSION_OF(run->core, core)->annotated++;
    }
    if (tag != run->first + run->count) {
        finish(run);
        run->first = tag;
    }
    run->count++;
}

/* Without an outcome the default one holds: released. */
static enum queue_settle_how how_of(const struct fields *outcome, const struct node *node)
{
    bool is_modified = outcome->kind == OUTCOME_MODIFIED;
    bool has_failed = is_modified && outcome->at[MODIFIED_FAILED].number;

    if (outcome->kind == OUTCOME_ACCEPTED)
        return QUEUE_SETTLE_ACK;
    if (outcome->kind == OUTCOME_REJECTED)
        return QUEUE_SETTLE_REJECT;
    if (is_modified && outcome->at[MODIFIED_UNDELIVERABLE].number)
        return has_failed ? QUEUE_SETTLE_REJECT : QUEUE_SETTLE_REJECT_UNTRIED;
    if (!is_modified || !node_compatibility(node)->modified_keeps_place)
        return has_failed ? QUEUE_SETTLE_FAILED_LAST : QUEUE_SETTLE_RELEASE_LAST;
    if (!has_failed)
        return QUEUE_SETTLE_RELEASE;
    return node_compatibility(node)->classic_counts_failures ? QUEUE_SETTLE_FAILED_COUNTED
                                                             : QUEUE_SETTLE_FAILED;
}

/* A link gets messages again when its client has settled all deliveries that have timed out. */
static COLD void resume_overdue_links(struct amqp10_session *session)
{
    session->has_overdue = false;
    LIST_FOR_EACH (at, &session->links) {
        struct amqp10_link *link = LINK_OF(at, in_session);
        struct ring *tags = &link->out.overdue;

        if (!link->is_outgoing || tags->count == 0 || !amqp10_link_is_up(link))
            continue;
        while (tags->count > 0 && !ledger_has(&session->core.ledger, *RING_AT(tags, uint64_t, 0)))
            ring_pop(tags);
        session->has_overdue |= tags->count > 0;
        outgoing_pass_credit(link);
    }
}

static enum handled await_queues(struct amqp10_session *session)
{
    const struct barrier barrier = {.operation =
                                        progress_operation(&session->conn->progress, STAGE_NEW),
                                    .session = &session->core};

    session->annotated = 0;
    barrier_start(session->core.broker, &barrier);
    return NEXT_TURN;
}

/* False: a part of the range is left. */
static bool settle_range(struct amqp10_session *session, struct settlement *run, uint32_t first,
                         uint32_t count)
{
    uint32_t *done = &session->conn->progress.settled_ids;

    while (*done < count && session->annotated < ANNOTATED_PER_TURN) {
        uint32_t part = count - *done;
        if (run->annotations.len > 0)
            part = unsettled_clip(&session->unsettled, first + *done, part);
        run->core->broker->work +=
            unsettled_take(&session->unsettled, first + *done, part, add, run);
        *done += part;
    }
    finish(run);
    return *done == count;
}

/* A sender's disposition says nothing new: we settle first. */
enum handled outgoing_on_disposition(struct amqp10_session *session,
                                     const struct frame *disposition)
{
    struct settlement run = {.core = &session->core, .is_from_client = true};
    uint32_t first = frame_number(disposition, DISPOSITION_FIRST);
    uint32_t span = frame_number_or(disposition, DISPOSITION_LAST, first) - first;
    struct fields outcome;
    bool has_outcome = fields_read(&disposition->fields.at[DISPOSITION_STATE], &outcome) &&
                       outcome.kind >= OUTCOME_ACCEPTED && outcome.kind <= OUTCOME_MODIFIED;

    if (!frame_number(disposition, DISPOSITION_IS_RECEIVER) ||
        (!has_outcome && !frame_number(disposition, DISPOSITION_SETTLED)))
        return DONE;
    if (span > INT32_MAX)
        return amqp10_session_fail(session, "amqp:invalid-field",
                                   "a disposition has 'last' before 'first'");
    if (outcome.kind == OUTCOME_MODIFIED && outcome.at[MODIFIED_ANNOTATIONS].count > 0) {
        run.annotations = outcome.at[MODIFIED_ANNOTATIONS].encoded;
        if (!amqp10_annotations_are_valid(run.annotations))
            return amqp10_session_fail(
                session, "amqp:invalid-field",
                "annotations must begin with 'x-', and be at most 32 in 4096 bytes");
        /* They are written to the log, so the client must wait for a slow disk as a publisher does. */
        session->conn->client.flow.may_be_congested = true;
    }
    run.how = how_of(&outcome, session->core.broker->node);
    if (!settle_range(session, &run, first, span + 1))
        return await_queues(session);
    if (UNLIKELY(session->has_overdue))
        resume_overdue_links(session);
    if (!frame_number(disposition, DISPOSITION_SETTLED))
        amqp10_send_disposition(
            session,
            &(struct disposition){.first = first, .count = span + 1, .outcome = outcome.kind});
    return DONE;
}

void outgoing_flush_acks(struct amqp10_link *link)
{
    struct settlement run = {.core = &link->session->core, .how = QUEUE_SETTLE_ACK};

    for (struct ring *acks = &link->out.acks; acks->count > 0; ring_pop(acks))
        add(&run, *RING_AT(acks, uint64_t, 0));
    finish(&run);
}

void outgoing_release(struct amqp10_link *link)
{
    struct settlement run = {.core = &link->session->core, .how = QUEUE_SETTLE_RELEASE};

    outgoing_flush_acks(link);
    outgoing_give_back(link, 0);
    run.core->broker->work +=
        unsettled_take_link(&link->session->unsettled, link->handle, add, &run);
    finish(&run);
}
