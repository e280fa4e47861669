/* SPDX-License-Identifier: Apache-2.0 */
/* What an attach may ask for, and its answer. A refusal ends only the link (AMQP 1.0, 2.6.3). */
#include "proto/amqp10/link.h"

#include "base/mem.h"

/* Of the client's own terminus, which is only repeated. */
#define ADDRESS_MAX 2048U

static void check(const struct amqp10_link *link, const struct frame *attach,
                  const struct fields *ours, struct refusal *refusal)
{
    if (ours->kind == TERMINUS_COORDINATOR)
        refuse(refusal, REFUSAL_NOT_IMPLEMENTED, "transactions are not supported");
    else if (attach->fields.at[ATTACH_UNSETTLED].count > 0)
        refuse(refusal, REFUSAL_NOT_IMPLEMENTED, "link recovery is not supported");
    else if (ours->kind != (link->is_outgoing ? TERMINUS_SOURCE : TERMINUS_TARGET))
        refuse(refusal, REFUSAL_SYNTAX_ERROR, "the %s is missing or malformed",
               link->is_outgoing ? "source" : "target");
    else if (frame_number(attach, ATTACH_SEND_MODE) > SEND_MIXED)
        refuse(refusal, REFUSAL_SYNTAX_ERROR, "unknown snd-settle-mode");
}

static void read_terms(struct amqp10_link *link, const struct frame *attach)
{
    uint64_t client_max = attach->fields.at[ATTACH_MESSAGE_MAX].number;

    link->mode = frame_number_or(attach, ATTACH_SEND_MODE, SEND_MIXED);
    if (link->is_outgoing) {
        link->mode = link->mode == SEND_SETTLED ? SEND_SETTLED : SEND_UNSETTLED;
        link->message_max = client_max > 0 ? client_max : UINT64_MAX;
    } else {
        link->delivery_count = frame_number(attach, ATTACH_DELIVERY_COUNT);
        link->message_max = node_limits(link->conn->client.broker->node)->message_max_bytes;
    }
}

static struct engine_terminus terminus_of(const struct fields *fields, struct str address)
{
    return (struct engine_terminus){
        .is_there = true,
        .is_dynamic = fields->at[TERMINUS_DYNAMIC].number,
        .durable = (uint32_t)fields->at[TERMINUS_DURABLE].number,
        .address = address.len <= ADDRESS_MAX ? address : (struct str){0},
    };
}

/* A queue that ends with its link is not durable, whatever the client has asked for. */
static struct engine_terminus own_terminus(const struct amqp10_link *link,
                                           const struct fields *fields)
{
    struct engine_terminus own = terminus_of(fields, link->address_text);

    if (own.is_dynamic)
        own.capability = link->node == NODE_REPLIES ? VOLATILE_QUEUE : "temporary-queue";
    if (own.is_dynamic || link->own_queue.data)
        own.durable = 0;
    return own;
}

static void answer(struct amqp10_link *link, const struct frame *attach, const struct fields *ours,
                   const struct fields *theirs)
{
    struct engine_terminus own = own_terminus(link, ours);
    struct engine_terminus other = terminus_of(theirs, theirs->at[TERMINUS_ADDRESS].bytes);
    size_t room = ours->at[SOURCE_FILTER].encoded.len + 16;
    struct writer filter = writer_of(mem_alloc(room), room);
    struct engine_answer answer = {
        .source = link->is_outgoing ? own : other,
        .target = link->is_outgoing ? other : own,
        .mode = link->mode,
        .message_max = link->is_outgoing ? 0 : link->message_max,
        .copies = link->is_outgoing && link->out.is_stream,
        .settles_second = link->is_outgoing && frame_number(attach, ATTACH_RECEIVE_MODE) == 1,
        .is_paired = link->node == NODE_MANAGEMENT,
    };

    if (answer.copies)
        filter_put_known(&filter, &ours->at[SOURCE_FILTER]);
    answer.filter = writer_text(&filter);
    link->own_handle = engine_answer(link->conn->engine, link->in_engine, &answer);
    link->state = LINK_ATTACHED;
    mem_free(filter.start);
}

enum handled amqp10_on_attach(struct amqp10_link *link, const struct frame *attach)
{
    struct refusal *refusal = &link->conn->progress.refusal;
    struct fields ours;
    struct fields theirs;

    fields_read(&attach->fields.at[link->is_outgoing ? ATTACH_SOURCE : ATTACH_TARGET], &ours);
    fields_read(&attach->fields.at[link->is_outgoing ? ATTACH_TARGET : ATTACH_SOURCE], &theirs);
    check(link, attach, &ours, refusal);
    if (refusal->code == REFUSAL_NONE) {
        read_terms(link, attach);
        if (amqp10_prepare_node(link, attach, &ours) == AGAIN)
            return AGAIN;
    }
    if (refusal->code == REFUSAL_LATER) {
        refusal->code = REFUSAL_NONE;
        client_ask(&link->conn->client);
        return AGAIN;
    }
    if (refusal->code != REFUSAL_NONE)
        return amqp10_link_fail(link, amqp10_condition_of(refusal), refusal->text);
    answer(link, attach, &ours, &theirs);
    if (!link->is_outgoing) {
        incoming_watch_target(link);
        incoming_top_up(link);
    }
    return DONE;
}
