/* SPDX-License-Identifier: Apache-2.0 */
/* Joining and leaving shared subscriptions. */
#include "proto/mqtt/conn/shared.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/events/client_audit.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "proto/mqtt/conn/conn.h"
#include "core/table.h"
#include "io/call.h"
#include "proto/mqtt/conn/delivery.h"
#include "proto/mqtt/conn/queues.h"

/* The broker acknowledges for a member with QoS 0, so its Receive Maximum is no limit. */
#define QOS0_PREFETCH 256U
/* Of a table entry without its name and value. */
#define ENTRY_ROOM 32U
#define MEMBER_ARGUMENT STR("x-mqtt-client-id")

/* The binding of one member, with the storage for its strings. */
struct membership {
    struct bind bind;
    struct mqtt_name queue;
    struct mqtt_name key;
    uint8_t arguments[ENTRY_ROOM + SESSION_KEY_MAX];
};

bool mqtt_share_queue_name(struct str filter, struct mqtt_name *out)
{
    return mqtt_name_join(out, STR(MQTT_QUEUE_PREFIX), filter, STR(""));
}

static void describe_membership(const struct mqtt_session *session, struct str filter,
                                struct membership *out)
{
    struct writer w = writer_of(out->arguments, sizeof out->arguments);
    bool fits = mqtt_share_queue_name(filter, &out->queue);

    mqtt_topic_to_key(mqtt_shared_filter(filter), session->shard->settings->sparkplug, &out->key);
    BUG_ON(!fits, "a shared filter of %zu bytes was accepted", filter.len);
    table_put_longstr(&w, MEMBER_ARGUMENT, session->item.key);
    out->bind = (struct bind){
        .vhost = session->vhost,
        .source = session->shard->exchange,
        .destination = mqtt_name_str(&out->queue),
        .routing_key = mqtt_name_str(&out->key),
        .arguments = str_of(w.start, writer_len(&w)),
    };
}

bool mqtt_share_read_member(const struct bind *bind, struct str *session_key, struct str *filter)
{
    size_t skipped = strlen(MQTT_QUEUE_PREFIX);

    if (bind->is_to_exchange ||
        !str_starts_with(bind->destination, STR(MQTT_QUEUE_PREFIX MQTT_SHARE_PREFIX)))
        return false;
    *filter = str_of(bind->destination.data + skipped, bind->destination.len - skipped);
    return mqtt_shared_filter(*filter).len > 0 &&
           table_find_longstr(bind->arguments, MEMBER_ARGUMENT, session_key) &&
           session_key->len > 0 && session_key->len <= SESSION_KEY_MAX;
}

struct bind mqtt_share_copy_binding(const struct bind *bind)
{
    return (struct bind){.vhost = bind->vhost,
                         .source = bind->source,
                         .destination = bind->destination,
                         .routing_key = bind->routing_key,
                         .arguments = bind->arguments};
}

/* ---- the record ---- */

bool mqtt_shares_have(const struct session_record *record, struct str filter)
{
    struct table_value value;

    return table_find(record->shares, filter, &value);
}

static void write_shares(struct writer *w, struct str old, struct str filter,
                         const struct mqtt_options *options)
{
    size_t mark;

    table_copy_without(w, old, &filter, 1);
    if (!options)
        return;
    mark = table_begin_nested(w, filter, 'F');
    mqtt_options_write(w, options, false);
    table_end(w, mark);
}

bool mqtt_shares_set(struct mqtt_session *session, struct str filter,
                     const struct mqtt_options *options)
{
    uint8_t bytes[SESSION_SHARES_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    struct str old = session->record.shares;

    write_shares(&w, old, filter, options);
    if (w.failed)
        return false;
    session->record.shares = str_dup(str_of(bytes, writer_len(&w)));
    session->is_dirty = true;
    str_free(old);
    return true;
}

/* ---- joining ---- */

/* Each client of a shared subscription has its own binding to the group's queue. This returns that of the client in `bind`,
 * or NULL. With `has_any_source` it also finds one from an exchange that mqtt.exchange named earlier. */
static const struct binding *find_member(const struct vhost_view *view,
                                         const struct queue_record *queue, const struct bind *bind,
                                         bool has_any_source)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding_to(view, &iter)))
        if (str_equals(binding->arguments, bind->arguments) &&
            (has_any_source || str_equals(binding->source, bind->source)))
            return binding;
    return NULL;
}

static void set_source(struct subscription *consumer, struct str filter, bool sparkplug,
                       const struct mqtt_options *options)
{
    struct mqtt_source *source = mem_resize(consumer->context, sizeof *source);

    *source = (struct mqtt_source){*options, mqtt_filter_slashes(filter, sparkplug), true,
                                   mqtt_is_system(filter)};
    consumer->context = source;
}

/* The last member may have left and deleted the queue meanwhile. A declaration waits for that, and then the join begins
 * again. If the queue's node is down instead, the declaration is refused, too. */
static void on_consuming(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_conn *conn = mqtt_conn_of(operation->context);

    if (operation->refusal.code == REFUSAL_NOT_FOUND) {
        const struct operation declaration = mqtt_request_operation(conn);

        operation->refusal.code = REFUSAL_NONE;
        mqtt_queue_declare_durable(
            conn, CONTAINER_OF(operation, struct consume, operation)->queue_name, &declaration);
    }
    mqtt_request_done(operation, here);
}

/* The consumer comes before the binding: it keeps a member that leaves from deleting the queue. */
int mqtt_share_join(struct mqtt_conn *conn, struct str filter, const struct mqtt_options *options)
{
    const struct queue_record *queue;
    struct membership member;
    struct bind *bind = &member.bind;

    describe_membership(conn->session, filter, &member);
    queue = view_find_queue(broker_view(conn->client.broker, bind->vhost), bind->destination);
    if (queue) {
        if (mqtt_consume(conn, bind->destination, options->qos > 0 ? conn->window : QOS0_PREFETCH,
                         on_consuming) != 0)
            return ERR_AGAIN;
        set_source(session_find_subscription(&conn->channel, bind->destination),
                   mqtt_shared_filter(filter), conn->shard->settings->sparkplug, options);
        if (find_member(broker_view(conn->client.broker, bind->vhost), queue, bind, false))
            return 0;
    }
    bind->operation = mqtt_request_operation(conn);
    if (queue)
        bind_start(conn->client.broker, bind);
    else
        mqtt_queue_declare_durable(conn, bind->destination, &bind->operation);
    return ERR_AGAIN;
}

int mqtt_shares_resume(struct mqtt_conn *conn)
{
    struct table_iter iter;
    struct table_value value;
    struct str filter;
    int rc = 0;

    table_iter_init(&iter, conn->session->record.shares);
    while (rc == 0 && table_next(&iter, &filter, &value)) {
        const struct mqtt_options options = mqtt_options_read(value.bytes);
        rc = mqtt_share_join(conn, filter, &options);
    }
    return rc;
}

/* ---- leaving ---- */

int mqtt_share_cancel(struct mqtt_conn *conn, struct str filter)
{
    struct cancel request = {0};
    struct mqtt_name name;

    mqtt_share_queue_name(filter, &name);
    request.subscription = session_find_subscription(&conn->channel, mqtt_name_str(&name));
    if (!request.subscription)
        return 0;
    request.operation = mqtt_request_operation(conn);
    cancel_start(conn->client.broker, &request);
    return ERR_AGAIN;
}

/* A refusal means that a new member has come. */
static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    const struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    struct operation *leaving = operation->context;

    if (operation->refusal.code == REFUSAL_NONE)
        client_audit_write(
            here, leaving->by.connection,
            (struct audit_record){.action = "queue.delete",
                                  .vhost = delete->vhost->name,
                                  .object = delete->name,
                                  .details = {{"cause", STR("end of a shared subscription")}}});
    operation_return(leaving, here);
}

static void on_unbound(struct operation *operation, struct broker_shard *here);

static void unbind_member(struct broker_shard *here, const struct bind *member, struct str source,
                          struct str key, struct operation *leaving)
{
    const struct bind request = {
        .operation = {.by.connection = leaving->by.connection,
                      .done = on_unbound,
                      .context = leaving},
        .vhost = member->vhost,
        .source = source,
        .destination = member->destination,
        .routing_key = key,
        .arguments = member->arguments,
        .is_unbind = true,
    };

    bind_start(here, &request);
}

static void on_unbound(struct operation *operation, struct broker_shard *here)
{
    const struct bind *bind = CONTAINER_OF(operation, struct bind, operation);
    const struct vhost_view *view = broker_view(here, bind->vhost);
    const struct queue_record *queue = view_find_queue(view, bind->destination);
    struct operation *leaving = operation->context;
    const struct queue_delete request = {.operation = {.done = on_deleted, .context = leaving},
                                         .vhost = bind->vhost,
                                         .name = bind->destination,
                                         .if_unused = true};
    const struct binding *other = queue ? find_member(view, queue, bind, true) : NULL;

    leaving->refusal = operation->refusal;
    if (other && operation->refusal.code == REFUSAL_NONE &&
        !str_equals(other->source, bind->source))
        unbind_member(here, bind, other->source, other->routing_key, leaving);
    else if (queue && !view_has_binding_to(view, &queue->bindings_to))
        queue_delete_start(here, &request);
    else
        operation_return(leaving, here);
}

void mqtt_share_leave(const struct mqtt_session *session, struct str filter,
                      const struct operation *operation)
{
    struct broker_shard *here = session->shard->broker;
    struct membership member;

    describe_membership(session, filter, &member);
    unbind_member(here, &member.bind, member.bind.source, member.bind.routing_key,
                  operation_new(here, operation, sizeof *operation, 0));
}

/* ---- imports ---- */

static void on_import_settled(struct operation *operation, struct broker_shard *here)
{
    (void)operation;
    calls_release(here->shard);
}

/* The client may have joined through another node meanwhile, and have relied on the imported binding. */
static void on_import_undone(struct operation *operation, struct broker_shard *here)
{
    struct bind bind = mqtt_share_copy_binding(CONTAINER_OF(operation, struct bind, operation));
    struct session_record record;
    struct str session_key;
    struct str filter;

    bind.operation.done = on_import_settled;
    if (mqtt_share_read_member(&bind, &session_key, &filter) &&
        session_record_read(broker_view(here, bind.vhost), session_key, &record) &&
        mqtt_shares_have(&record, filter))
        bind_start(here, &bind);
    else
        on_import_settled(operation, here);
}

void mqtt_share_undo_import(struct broker_shard *here, const struct bind *bind)
{
    struct bind request = mqtt_share_copy_binding(bind);

    request.operation.done = on_import_undone;
    request.is_unbind = true;
    calls_hold(here->shard);
    bind_start(here, &request);
}
