/* SPDX-License-Identifier: Apache-2.0 */
/* The life of a link, whichever way it goes. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "broker/limits/share.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_queue.h"

/* A link takes about this much here and in the engine, beside copies of its name and address. */
#define LINK_BYTES 4096U

/* An outgoing link counts as a consumer instead. */
static void count_sender(struct amqp10_link *link, const struct frame *attach)
{
    link->in.share = share_if_limited(link->conn->client.base.vhost);
    link->in.overhead_bytes = LINK_BYTES + 2 * (uint64_t)attach->size;
    if (link->in.share)
        link->in.share->overhead_bytes[OVERHEAD_SENDERS] += link->in.overhead_bytes;
}

static void add_to_session(struct amqp10_link *link)
{
    struct amqp10_session *session = link->session;

    if (link->handle >= session->handle_room) {
        session->by_handle =
            mem_resize(session->by_handle, (link->handle + 1) * sizeof(struct amqp10_link *));
        while (session->handle_room <= link->handle)
            session->by_handle[session->handle_room++] = NULL;
    }
    session->by_handle[link->handle] = link;
    list_push_back(&session->links, &link->in_session);
}

struct amqp10_link *amqp10_link_new(struct amqp10_session *session, const struct frame *attach)
{
    struct pn_link_t *in_engine = engine_attach(session->conn->engine, attach);
    struct amqp10_link *link;

    if (!in_engine)
        return NULL;
    link = mem_alloc_zero(sizeof *link);
    link->session = session;
    link->conn = session->conn;
    link->in_engine = in_engine;
    link->handle = frame_number(attach, ATTACH_HANDLE);
    link->is_outgoing = frame_number(attach, ATTACH_IS_RECEIVER);
    link->name = str_dup(str_valid_utf8(attach->fields.at[ATTACH_NAME].bytes));
    if (link->is_outgoing) {
        timer_init(&link->out.review.timer, outgoing_on_review_timer);
        list_init(&link->out.holder);
    } else {
        count_sender(link, attach);
    }
    list_init(&link->chore);
    add_to_session(link);
    return link;
}

/* ---- its end ---- */

enum handled amqp10_link_fail(struct amqp10_link *link, const char *condition, const char *text)
{
    struct amqp10_conn *conn = link->conn;

    if (link->state == LINK_DETACHED || !amqp10_session_is_up(link->session))
        return DONE;
    client_log(&conn->client, LOG_WARN, "link '%.100s' is detached with %s: %s", link->name.data,
               condition, text);
    if (link->state == LINK_ATTACHING)
        engine_refuse(conn->engine, link->in_engine);
    link->state = LINK_DETACHED;
    engine_detach(conn->engine, link->in_engine, &(struct amqp10_error){condition, text});
    amqp10_link_add_chore(link);
    return DONE;
}

static void on_step_done(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    client_go_on(operation->context);
}

/* It is exclusive, so a connection that ends deletes it anyway. */
void amqp10_link_delete_queue(struct amqp10_link *link)
{
    struct client *client = &link->conn->client;
    struct queue_delete delete = {.vhost = client->base.vhost, .name = link->own_queue};

    link->own_queue = (struct str){0};
    if (delete.name.len > 0 && client->state == CLIENT_OPEN) {
        delete.operation = client_operation(client, on_step_done);
        delete.operation.by.identity = NULL;
        queue_delete_start(client->broker, &delete);
    }
    str_free(delete.name);
}

static enum handled release(struct amqp10_link *link)
{
    struct client *client = &link->conn->client;

    if (link->is_outgoing && link->out.subscription) {
        struct cancel cancel = {.operation = client_operation(client, on_step_done),
                                .subscription = link->out.subscription,
                                .is_leaving = true};
        link->out.subscription = NULL;
        cancel_start(client->broker, &cancel);
        return AGAIN;
    }
    if (link->is_outgoing)
        outgoing_release(link);
    amqp10_link_delete_queue(link);
    return DONE;
}

enum handled amqp10_on_detach(struct amqp10_link *link, const struct frame *detach)
{
    struct amqp10_conn *conn = link->conn;

    if (release(link) == AGAIN)
        return AGAIN;
    engine_detached(conn->engine, link->in_engine, detach);
    amqp10_link_free(link);
    return DONE;
}

void amqp10_link_free(struct amqp10_link *link)
{
    if (link->is_outgoing) {
        outgoing_end_review(link);
        outgoing_give_back(link, 0);
        filter_fini(&link->out.filter);
        mem_free(link->out.held.items);
        mem_free(link->out.acks.items);
        mem_free(link->out.overdue.items);
    } else {
        incoming_drop_partial(link);
        client_count_input(&link->conn->client);
        incoming_forget_confirms(link);
        if (link->in.share)
            link->in.share->overhead_bytes[OVERHEAD_SENDERS] -= link->in.overhead_bytes;
    }
    link->session->by_handle[link->handle] = NULL;
    list_remove(&link->in_session);
    list_remove(&link->chore);
    str_free(link->name);
    str_free(link->address_text);
    mem_free(link);
}

/* ---- chores ---- */

void amqp10_link_add_chore(struct amqp10_link *link)
{
    if (!list_is_linked(&link->chore))
        list_push_back(&link->conn->chores, &link->chore);
    amqp10_tidy_later(link->conn);
}

void amqp10_link_do_chore(struct amqp10_link *link)
{
    if (link->session->state != SESSION_BEGUN)
        return;
    if (link->state == LINK_ATTACHED) {
        outgoing_flush_acks(link);
        outgoing_pass_credit(link);
    } else if (release(link) == AGAIN) {
        amqp10_link_add_chore(link);
    }
}
