/* SPDX-License-Identifier: Apache-2.0 */
/* What an attach may ask for. A refusal ends only the link (AMQP 1.0, 2.6.3). */
#include "proto/amqp10/link.h"

#include "broker/limits/share_overhead.h"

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
    link->converts_like_plugin =
        node_compatibility(link->conn->client.broker->node)->has_amqp10_plugin;
    if (link->is_outgoing) {
        link->mode = link->mode == SEND_SETTLED ? SEND_SETTLED : SEND_UNSETTLED;
        link->message_max = client_max > 0 ? client_max : UINT64_MAX;
    } else {
        link->delivery_count = frame_number(attach, ATTACH_DELIVERY_COUNT);
        link->message_max = node_limits(link->conn->client.broker->node)->message_max_bytes;
    }
}

/* A refused link keeps its memory until the client detaches it, so the connection ends at twice the bound. */
static enum handled refuse_sender(struct amqp10_link *link)
{
    const char *condition = "amqp:resource-limit-exceeded";
    const char *text = "the senders of this vhost take its share of memory; detach some first";
    const struct share *share = link->in.share;

    if (share->overhead_bytes[OVERHEAD_SENDERS] / 2 > share_overhead_max(share))
        return amqp10_fail(link->conn, condition, text);
    return amqp10_link_fail(link, condition, text);
}

enum handled amqp10_on_attach(struct amqp10_link *link, const struct frame *attach)
{
    struct refusal *refusal = &link->conn->progress.refusal;
    struct fields ours;

    if (!link->is_outgoing && !link->conn->is_repeated &&
        !share_overhead_fits(link->in.share, OVERHEAD_SENDERS, 0))
        return refuse_sender(link);
    fields_read(&attach->fields.at[link->is_outgoing ? ATTACH_SOURCE : ATTACH_TARGET], &ours);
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
    link->own_handle = engine_accept(link->conn->engine, link->in_engine);
    link->state = LINK_ATTACHED;
    amqp10_answer_attach(link, attach, &ours);
    if (!link->is_outgoing) {
        incoming_watch_target(link);
        incoming_top_up(link);
    }
    return DONE;
}
