/* SPDX-License-Identifier: Apache-2.0 */
/* Transfers from the client become publishes, or requests to the management node. */
#include "proto/amqp10/link.h"

#include "base/err.h"
#include "broker/session/deliver.h"
#include "broker/session/whole_key.h"
#include "core/amqp10/convert.h"
#include "core/long_key.h"
#include "proto/amqp10/management.h"

/* Unfinished messages of a connection may take twice max_message_size, and this. */
#define PARTIAL_MORE_BYTES (16U << 20)
#define RESPONSES_HELD_MAX 64U

/* ---- messages of several frames ---- */

void incoming_drop_partial(struct amqp10_link *link)
{
    if (!link->in.partial.block)
        return;
    link->conn->partial_bytes -= partial_room(&link->in.partial);
    link->conn->gathered_bytes -= writer_len(&link->in.partial.bytes);
    partial_drop(&link->in.partial, link->conn->client.broker->shard);
}

static void gather(struct amqp10_link *link, struct str payload)
{
    struct amqp10_conn *conn = link->conn;

    conn->partial_bytes -= partial_room(&link->in.partial);
    partial_add(&link->in.partial, conn->client.broker->shard, payload, link->message_max);
    conn->partial_bytes += partial_room(&link->in.partial);
    conn->gathered_bytes += payload.len;
    if (conn->partial_bytes >
        2 * node_limits(conn->client.broker->node)->message_max_bytes + PARTIAL_MORE_BYTES)
        amqp10_fail(conn, "amqp:resource-limit-exceeded", "too many large messages are unfinished");
}

/* ---- outcomes that are known at once ---- */

static enum handled settle(struct amqp10_link *link, enum composite outcome,
                           const struct amqp10_error *error)
{
    if (!link->in.is_settled)
        amqp10_send_disposition(link->session, &(struct disposition){.is_receiver = true,
                                                                     .first = link->in.id,
                                                                     .count = 1,
                                                                     .outcome = outcome,
                                                                     .error = error});
    return DONE;
}

/* A client that has settled would not hear of a rejection, so its link ends. */
static enum handled reject(struct amqp10_link *link, const struct refusal *refusal)
{
    struct amqp10_error error = {amqp10_condition_of(refusal), refusal->text};

    settle(link, OUTCOME_REJECTED, &error);
    if (link->in.is_settled || refusal->code == REFUSAL_ACCESS_REFUSED)
        amqp10_link_fail(link, error.condition, error.text);
    return DONE;
}

/* ---- a target that is deleted ---- */

static enum handled detach_from_target(struct amqp10_link *link)
{
    return amqp10_link_fail(link, "amqp:resource-deleted", "the target was deleted");
}

static enum handled lose_target(struct amqp10_link *link)
{
    settle(link, OUTCOME_RELEASED, NULL);
    return detach_from_target(link);
}

static bool sends_to_queue(const struct amqp10_link *link)
{
    return !link->is_outgoing && link->address.is_queue &&
           !str_starts_with(link->address.key, STR(REPLY_TO_PREFIX));
}

static void on_catalog_change(struct catalog_watch *watch)
{
    struct amqp10_session *session = SESSION_OF(watch, targets);
    const struct session *core = &session->core;

    LIST_FOR_EACH (at, &session->links) {
        struct amqp10_link *link = LINK_OF(at, in_session);
        if (amqp10_link_is_up(link) && sends_to_queue(link) &&
            !view_find_queue(broker_view(core->broker, core->vhost), link->address.key))
            detach_from_target(link);
    }
}

void incoming_watch_target(struct amqp10_link *link)
{
    struct amqp10_session *session = link->session;

    if (sends_to_queue(link) && !list_is_linked(&session->targets.link))
        catalog_watch_start(session->core.broker, &session->targets, on_catalog_change);
}

/* ---- publishing ---- */

/* `to` is room for the address of a relayed message, or for the short form of a subject. `long_key` is set only
 * if there is one, and the caller frees it. */
static int find_names(const struct amqp10_link *link, const struct amqp10_sections *sections,
                      struct amqp10_address *to, struct amqp10_incoming *out, struct str *long_key,
                      struct refusal *refusal)
{
    const struct amqp10_address *address = link->node == NODE_RELAY ? to : &link->address;
    struct str text = link->address_text;
    struct amqp10_value field;

    if (link->node == NODE_RELAY) {
        field = amqp10_property(sections, AMQP10_TO);
        text = amqp10_text(&field);
        if (!amqp10_address_parse(text, to) || to->is_v1)
            return refuse(
                refusal, REFUSAL_PRECONDITION_FAILED,
                "on a link without an address 'to' must begin with /exchanges/ or /queues/");
    }
    *out = (struct amqp10_incoming){.exchange = address->exchange, .routing_key = address->key};
    if (address->has_subject) {
        field = amqp10_property(sections, AMQP10_SUBJECT);
        out->routing_key = amqp10_text(&field);
    }
    if (UNLIKELY(address->long_key_bytes > 0)) {
        *long_key = amqp10_address_long_key(address, text);
    } else if (UNLIKELY(out->routing_key.len > UINT8_MAX) && out->exchange.len > 0) {
        *long_key = str_dup(out->routing_key);
        out->routing_key = long_key_shorten(out->routing_key, to->names[1]);
    }
    return out->routing_key.len > UINT8_MAX ? refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                                                     "the subject is too long for a queue name")
                                            : 0;
}

/* Frees `key`, and also `message` if the key is refused. */
static COLD int add_long_key(struct broker_shard *here, struct str key, struct message *message,
                             struct refusal *refusal)
{
    int rc = whole_key_check(here, key, refusal);

    if (rc == 0)
        whole_key_attach(here, key, message);
    else
        message_unref(here->shard, &here->queues.descriptors, message);
    str_free(key);
    return rc;
}

/* Returns what client_publish does. */
static int convert_and_publish(struct amqp10_link *link, const struct amqp10_sections *sections,
                               struct block *block, struct refusal *refusal)
{
    struct session *core = &link->session->core;
    struct amqp10_incoming names;
    struct message message;
    struct amqp10_address to;
    struct str long_key = {0};

    if (find_names(link, sections, &to, &names, &long_key, refusal) != 0)
        return ERR_REFUSED;
    names.block = long_key.data ? NULL : block;
    names.has_v1_reply_to = link->converts_like_plugin;
    names.packs_sections = link->converts_like_plugin && link->conn->settings->packs_sections;
    names.joins_data = !link->converts_like_plugin;
    if (amqp10_message_new(core->broker->shard, &core->broker->queues.descriptors, sections, &names,
                           &message) != 0) {
        str_free(long_key);
        return refuse(refusal, REFUSAL_RESOURCE_ERROR,
                      "the properties and annotations are too large");
    }
    if (UNLIKELY(long_key.data != NULL) &&
        add_long_key(core->broker, long_key, &message, refusal) != 0)
        return ERR_REFUSED;
    core->is_confirming = !link->in.is_settled;
    /* An unsettled transfer is mandatory, since it is released if it reaches no queue. The default exchange is left out,
     * because during a migration it forwards the names that it does not know. */
    return client_publish(&link->conn->client, core, &message,
                          core->is_confirming && message_exchange(&message).len > 0, refusal);
}

/* The message is written over the sections before its body, which are needed once more if it has to wait. */
static int publish_in_place(struct amqp10_link *link, const struct amqp10_sections *sections,
                            struct block *block, struct refusal *refusal)
{
    uint8_t *before =
        block->data + ((const uint8_t *)sections->body.data - block->data) - IMAGE_AROUND_BEFORE;
    uint8_t saved[IMAGE_AROUND_BEFORE];
    int rc;

    memcpy(saved, before, sizeof saved);
    rc = convert_and_publish(link, sections, block, refusal);
    if (rc == ERR_AGAIN)
        memcpy(before, saved, sizeof saved);
    return rc;
}

static enum handled refuse_publish(struct amqp10_link *link, struct refusal *refusal)
{
    if (refusal->code == REFUSAL_NOT_FOUND && link->node == NODE_FIXED) {
        settle(link, OUTCOME_RELEASED, NULL);
        return amqp10_link_fail(link, amqp10_condition_of(refusal), refusal->text);
    }
    /* RabbitMQ calls another user's user-id a failed precondition only in 0-9-1. */
    if (str_starts_with(str_from_c(refusal->text), STR("user_id ")))
        refusal->code = REFUSAL_ACCESS_REFUSED;
    return reject(link, refusal);
}

static enum handled publish(struct amqp10_link *link, const struct amqp10_sections *sections)
{
    struct refusal refusal;
    struct block *block = partial_block(&link->in.partial, sections);
    int queues = UNLIKELY(block != NULL) ? publish_in_place(link, sections, block, &refusal)
                                         : convert_and_publish(link, sections, NULL, &refusal);

    if (queues < 0)
        return queues == ERR_AGAIN ? AGAIN : refuse_publish(link, &refusal);
    if (!link->in.is_settled)
        incoming_await_confirm(link, queues > 0);
    if (queues > 1 && UNLIKELY(link->in.admitted_bytes > 0))
        incoming_count_copies(link, (uint32_t)queues);
    if (queues == 0)
        return link->address.is_queue ? lose_target(link) : settle(link, OUTCOME_RELEASED, NULL);
    return DONE;
}

/* ---- management ---- */

static struct amqp10_link *find_partner(const struct amqp10_link *link)
{
    LIST_FOR_EACH (at, &link->session->links) {
        struct amqp10_link *other = LINK_OF(at, in_session);
        if (other->is_outgoing && other->node == NODE_MANAGEMENT && other->state == LINK_ATTACHED &&
            str_equals(other->name, link->name))
            return other;
    }
    return NULL;
}

static enum handled serve(struct amqp10_link *link, struct str sections)
{
    struct amqp10_link *partner = find_partner(link);
    struct arena arena = {0};
    struct refusal refusal;
    struct str response;

    if (!partner || partner->out.held.count >= RESPONSES_HELD_MAX) {
        refuse(&refusal, partner ? REFUSAL_RESOURCE_ERROR : REFUSAL_PRECONDITION_FAILED,
               "responses need a link of the same name from /management, with credit");
        return reject(link, &refusal);
    }
    response = management_serve(&link->conn->progress, sections, &arena);
    if (response.len > 0 && management_lacks_permission(&link->conn->progress))
        amqp10_session_fail(link->session, "amqp:unauthorized-access",
                            link->conn->progress.refusal.text);
    else if (response.len > 0)
        outgoing_send(partner, response, 0);
    arena_fini(&arena);
    return response.len > 0 ? settle(link, OUTCOME_ACCEPTED, NULL) : AGAIN;
}

/* ---- frames ---- */

static void count_frame(struct amqp10_link *link, const struct frame *transfer)
{
    if (!link->in.is_arriving) {
        link->in.is_arriving = true;
        link->in.id = frame_number(transfer, TRANSFER_ID);
        link->delivery_count++;
        link->credit -= link->credit > 0;
        link->in.is_settled = false;
        link->in.is_declined = false;
        link->in.admitted_bytes = 0;
    }
    link->in.is_settled |= frame_number(transfer, TRANSFER_SETTLED) != 0;
    link->session->next_incoming++;
    link->conn->client.flow.has_published |= link->node != NODE_MANAGEMENT;
}

/* The delivery-id is required in the first frame of a message, and optional in the others. */
static bool has_right_id(const struct amqp10_link *link, const struct frame *transfer)
{
    if (!frame_has(transfer, TRANSFER_ID))
        return link->in.is_arriving;
    return !link->in.is_arriving || frame_number(transfer, TRANSFER_ID) == link->in.id;
}

/* Once for each frame. Those of a link that we have detached count, too. */
static void take_frame(struct amqp10_link *link, const struct frame *transfer)
{
    count_frame(link, transfer);
    if (frame_number(transfer, TRANSFER_RESUME))
        amqp10_link_fail(link, "amqp:not-implemented", "link recovery is not supported");
    else if (frame_number(transfer, TRANSFER_FORMAT) != 0)
        amqp10_link_fail(link, "amqp:not-implemented", "only message-format 0 is supported");
    else if (writer_len(&link->in.partial.bytes) + transfer->payload.len > link->message_max)
        amqp10_link_fail(link, "amqp:link:message-size-exceeded",
                         "the message is larger than max-message-size");
    if (link->state != LINK_ATTACHED || link->in.is_declined)
        incoming_drop_partial(link);
    else if (link->in.partial.block || frame_number(transfer, TRANSFER_MORE))
        gather(link, transfer->payload);
}

static struct str arrived_so_far(const struct amqp10_link *link, const struct frame *transfer)
{
    return link->in.partial.block ? writer_text(&link->in.partial.bytes) : transfer->payload;
}

/* Beyond the allowance for messages in transit, no queue takes a message during an alarm. The client still has an unsettled
 * one, so we decline it if it holds up other frames, which may be what ends the alarm. A settled one has no other copy and
 * must wait. */
static bool must_wait_for_alarm(struct amqp10_link *link, const struct frame *transfer)
{
    struct client *client = &link->conn->client;

    if (LIKELY(!flow_may_hold(&client->flow)) || client->state != CLIENT_OPEN ||
        link->in.is_declined)
        return false;
    if (link->node == NODE_MANAGEMENT) /* only requests that pile up wait */
        return link->in.partial.block && client->flow.buffers.incoming_bytes > 0 &&
               flow_holds_publish(&client->flow);
    if (incoming_passes_alarm(link, arrived_so_far(link, transfer).len))
        return false;
    if (link->in.is_settled)
        return flow_holds_publish(&client->flow);
    if (flow_alarms(&client->flow) != 0 && flow_alarms_for_rest(&client->flow) != 0) {
        if (incoming_hold(link->conn))
            return true;
        link->in.is_declined = true;
        link->in.has_credit_end = false; /* Later messages must not overtake this one. */
        incoming_drop_partial(link);
    }
    return false;
}

/* The outcome must not be `released`: clients and shovels read that as "no queue is bound" and drop the message. */
static enum handled decline(struct amqp10_link *link)
{
    struct refusal refusal;

    refuse(&refusal, REFUSAL_RESOURCE_ERROR,
           "a resource alarm is on; send the message again when the link has credit");
    return reject(link, &refusal);
}

static enum handled take_message(struct amqp10_link *link, const struct frame *last)
{
    struct str encoded = arrived_so_far(link, last);
    struct amqp10_sections sections;
    struct refusal refusal;

    if (frame_number(last, TRANSFER_ABORTED)) /* an aborted message gets no outcome */
        return DONE;
    if (!amqp10_link_is_up(link))
        return settle(link, OUTCOME_RELEASED, NULL);
    if (link->in.is_declined)
        return decline(link);
    if (link->node == NODE_MANAGEMENT)
        return serve(link, encoded);
    if (amqp10_sections_parse(encoded, &sections) == 0)
        return publish(link, &sections);
    refuse(&refusal, REFUSAL_FRAME_ERROR, "the message has malformed sections, or no body");
    return reject(link, &refusal);
}

enum handled incoming_on_transfer(struct amqp10_link *link, const struct frame *transfer)
{
    if (!has_right_id(link, transfer))
        return amqp10_fail(link->conn, "amqp:invalid-field",
                           "a message has no delivery-id, or its transfers have different ones");
    if (!link->conn->is_repeated)
        take_frame(link, transfer);
    if (must_wait_for_alarm(link, transfer))
        return AGAIN;
    if (frame_number(transfer, TRANSFER_MORE) && !frame_number(transfer, TRANSFER_ABORTED))
        return DONE;
    if (take_message(link, transfer) == AGAIN)
        return AGAIN;
    link->in.is_arriving = false;
    incoming_drop_partial(link);
    incoming_top_up(link);
    return DONE;
}
