/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges and bindings: checked on the shard that asks, changed by the catalog's. */
#include "broker/ops/operation_exchange.h"

#include "base/bug.h"
#include "base/err.h"
#include "broker/exchange/last_values.h"
#include "broker/commit/pipeline.h"
#include "broker/metadata/propose.h"
#include "broker/exchange/divided.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/limits/room.h"
#include "broker/limits/share.h"
#include "broker/metadata/agreed.h"
#include "broker/metadata/ephemeral.h"
#include "broker/ops/operation_audit.h"
#include "broker/ops/outbox_history.h"
#include "broker/policy/arguments.h"
#include "broker/policy/policy.h"
#include "broker/state/peers.h"
#include "core/long_key.h"
#include "core/table.h"

/* ---- declare ---- */

static void declare_look_up(struct operation *operation, struct broker_shard *here);

/* Somebody was faster: compare with what is there now. */
static void declare_again(struct operation *operation, struct broker_shard *here)
{
    operation_send(operation, here, operation->origin, declare_look_up);
}

static void declare_divided(struct operation *operation, struct broker_shard *here)
{
    operation_return(operation->context, here);
}

/* Its queues are there when the client hears of it. */
static void declare_divide(struct operation *operation, struct broker_shard *here)
{
    const struct exchange_declare *declare =
        CONTAINER_OF(operation, struct exchange_declare, operation);

    divided_follow_start(
        here, &(struct divided_follow){.operation = {.done = declare_divided, .context = operation},
                                       .vhost = declare->vhost,
                                       .exchange = declare->name});
}

static bool declare_needs_queues(const struct exchange_declare *declare, struct broker_shard *here)
{
    struct division division;

    return !declare->is_of_import &&
           policy_divides(&here->policies, broker_view(here, declare->vhost), declare->name,
                          &division);
}

static void declare_applied(struct operation *operation, struct broker_shard *here,
                            const struct catalog_result *result)
{
    struct exchange_declare *declare = CONTAINER_OF(operation, struct exchange_declare, operation);

    if (result->status == CATALOG_EXISTED) {
        operation->is_audited = false;
        operation_after_commit(operation, here, declare_again);
        return;
    }
    if (result->status == CATALOG_NO_VHOST)
        refuse_deleted_vhost(&operation->refusal, declare->vhost);
    else if (declare_needs_queues(declare, here)) {
        operation_after_commit(operation, here, declare_divide);
        return;
    }
    operation_return(operation, here);
}

static int check_type_is_allowed(struct exchange_declare *declare, const struct node *node,
                                 enum exchange_type type)
{
    enum exchange_type routes_as = exchange_routes_as(type, declare->arguments);

    if (routes_as == EXCHANGE_LOCAL_RANDOM && !node_limits(node)->takes_local_random)
        return refuse(&declare->operation.refusal, REFUSAL_PRECONDITION_FAILED,
                      "x-local-random exchange is disabled by configuration");
    /* A node of an older release would stop at a command that it cannot read. */
    if (routes_as == EXCHANGE_LAST_VALUE && peers_have_older(node, PEER_VERSION_0_12))
        return refuse(
            &declare->operation.refusal, REFUSAL_PRECONDITION_FAILED,
            "exchange type 'x-lvc' needs version 0.12.0 on all nodes: upgrade the cluster first");
    if (routes_as != EXCHANGE_JMS_TOPIC || !peers_have_older(node, PEER_VERSION_0_8))
        return 0;
    return refuse(
        &declare->operation.refusal, REFUSAL_PRECONDITION_FAILED,
        "exchange type 'x-jms-topic' needs TokkiMQ 0.8.0 or later on all nodes of the cluster");
}

static int check_room(struct exchange_declare *declare, const struct node *node)
{
    const struct vhost_view *view = catalog_working_view(declare->vhost);
    struct refusal *refusal = &declare->operation.refusal;

    if (view_find_exchange(view, declare->name))
        return 0;
    if (check_room_for_exchange(node, declare->vhost->name, declare->name, refusal) != 0)
        return ERR_REFUSED;
    return share_check_definition(declare->vhost, view, declare->name.len + declare->arguments.len,
                                  refusal);
}

static void declare_propose(struct operation *operation, struct broker_shard *here)
{
    struct exchange_declare *declare = CONTAINER_OF(operation, struct exchange_declare, operation);
    struct catalog_command command = {.kind = CATALOG_EXCHANGE_DECLARE,
                                      .vhost = declare->vhost->name,
                                      .vhost_incarnation = declare->vhost->incarnation};

    operation->is_audited = declare->durable;
    if (check_room(declare, here->node) != 0) {
        operation_return(operation, here);
        return;
    }
    if (room_for_exchange_is_unsure(here->node)) {
        agreed_retry(here->node->agreed, operation, declare_propose);
        return;
    }
    command.exchange_declare = (struct catalog_exchange_declare){
        .name = declare->name,
        .durable = declare->durable,
        .auto_delete = declare->auto_delete,
        .internal = declare->internal,
        .arguments = declare->arguments,
    };
    BUG_ON(!exchange_type_find(declare->type, &command.exchange_declare.type), "type was checked");
    if (check_type_is_allowed(declare, here->node, command.exchange_declare.type) != 0)
        operation_return(operation, here);
    else if (declare_needs_queues(declare, here)) /* the client's next request may name them */
        catalog_propose(operation, here, &command, declare_applied);
    else
        catalog_propose_checked(operation, here, &command, declare_applied);
}

/* An alternate exchange reads from the new one and writes to the other (reference, section 7). */
static int check_alternate(struct exchange_declare *declare)
{
    struct operation *operation = &declare->operation;
    struct str alternate;

    if (!table_find_longstr(declare->arguments, STR("alternate-exchange"), &alternate))
        return 0;
    if (check_permission(operation->by, declare->vhost, PERMISSION_READ, "exchange", declare->name,
                         &operation->refusal) != 0)
        return ERR_REFUSED;
    return check_permission(operation->by, declare->vhost, PERMISSION_WRITE, "exchange", alternate,
                            &operation->refusal);
}

static int declare_check(struct exchange_declare *declare, const struct exchange *exchange)
{
    struct refusal *refusal = &declare->operation.refusal;
    struct str vhost = declare->vhost->name;
    enum exchange_type type;

    if (declare->passive)
        return exchange ? 0 : refuse_no_exchange(refusal, declare->name, declare->vhost);
    if (!exchange_type_find(declare->type, &type))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "unknown exchange type '%.*s'",
                      STR_ARG(declare->type));
    if (check_permission(declare->operation.by, declare->vhost, PERMISSION_CONFIGURE, "exchange",
                         declare->name, refusal) != 0)
        return ERR_REFUSED;
    if (exchange)
        return arguments_compare_exchange(exchange, declare->type, declare->durable,
                                          declare->auto_delete, declare->internal,
                                          declare->arguments, vhost, refusal);
    if (declare->operation.by.identity && str_starts_with(declare->name, STR("amq.")))
        return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                      "exchange name '%.*s' contains reserved prefix 'amq.*'",
                      STR_ARG(declare->name));
    if (arguments_check_exchange(declare->name, vhost, type, declare->arguments, refusal) != 0)
        return ERR_REFUSED;
    return check_alternate(declare);
}

static int refuse_default_exchange(struct refusal *refusal)
{
    return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                  "operation not permitted on the default exchange");
}

static void declare_look_up(struct operation *operation, struct broker_shard *here)
{
    struct exchange_declare *declare = CONTAINER_OF(operation, struct exchange_declare, operation);
    const struct exchange *exchange =
        view_find_exchange(broker_view(here, declare->vhost), declare->name);

    if (declare->name.len == 0) {
        refuse_default_exchange(&operation->refusal);
        operation_return(operation, here);
        return;
    }
    if (exchange && exchange->is_stored)
        operation_wait_for_catalog(operation, here);
    if (declare_check(declare, exchange) != 0 || exchange)
        operation_return(operation, here);
    else
        operation_send(operation, here, CATALOG_SHARD, declare_propose);
}

void exchange_declare_start(struct broker_shard *here, const struct exchange_declare *request)
{
    size_t text_bytes = request->name.len + request->type.len + request->arguments.len;
    struct exchange_declare *declare = operation_new(here, request, sizeof *request, text_bytes);

    operation_keep(&declare->operation, &declare->name);
    operation_keep(&declare->operation, &declare->type);
    operation_keep(&declare->operation, &declare->arguments);
    declare->operation.audit = audit_exchange_declare;
    declare_look_up(&declare->operation, here);
}

/* ---- delete ---- */

static void delete_applied(struct operation *operation, struct broker_shard *here,
                           const struct catalog_result *result)
{
    struct exchange_delete *delete = CONTAINER_OF(operation, struct exchange_delete, operation);

    if (result->status == CATALOG_IN_USE)
        refuse(&operation->refusal, REFUSAL_PRECONDITION_FAILED,
               "exchange '%.*s' in vhost '%.*s' in use", STR_ARG(delete->name),
               STR_ARG(delete->vhost->name));
    operation_return(operation, here);
}

static void delete_propose(struct operation *operation, struct broker_shard *here)
{
    struct exchange_delete *delete = CONTAINER_OF(operation, struct exchange_delete, operation);
    struct catalog_command command = {.kind = CATALOG_EXCHANGE_DELETE,
                                      .vhost = delete->vhost->name,
                                      .vhost_incarnation = delete->vhost->incarnation};
    const struct exchange *exchange =
        view_find_exchange(catalog_working_view(delete->vhost), delete->name);

    operation->is_audited = exchange && exchange->durable;
    /* The agreed command cannot count these bindings. A bind is answered only after the linked nodes have it. */
    if (delete->if_unused && exchange && exchange->ephemeral_binding_count > 0) {
        delete_applied(operation, here, &(struct catalog_result){.status = CATALOG_IN_USE});
        return;
    }
    outbox_history_note_exchange(here, delete->vhost, delete->name);
    command.exchange_delete = (struct catalog_exchange_delete){delete->name, delete->if_unused};
    catalog_propose(operation, here, &command, delete_applied);
}

static int delete_check(struct exchange_delete *delete)
{
    struct refusal *refusal = &delete->operation.refusal;

    if (delete->name.len == 0)
        return refuse_default_exchange(refusal);
    if (str_starts_with(delete->name, STR("amq.")))
        return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                      "deletion of system exchange '%.*s' in vhost '%.*s' not allowed",
                      STR_ARG(delete->name), STR_ARG(delete->vhost->name));
    return check_permission(delete->operation.by, delete->vhost, PERMISSION_CONFIGURE, "exchange",
                            delete->name, refusal);
}

void exchange_delete_start(struct broker_shard *here, const struct exchange_delete *request)
{
    struct exchange_delete *delete =
        operation_new(here, request, sizeof *request, request->name.len);

    operation_keep(&delete->operation, &delete->name);
    delete->operation.audit = audit_exchange_delete;
    if (delete_check(delete) != 0)
        operation_return(&delete->operation, here);
    else
        operation_send(&delete->operation, here, CATALOG_SHARD, delete_propose);
}

/* ---- bind and unbind ---- */

static void refuse_bind(struct bind *bind, enum catalog_status status)
{
    struct refusal *refusal = &bind->operation.refusal;

    if (status == CATALOG_NO_VHOST)
        refuse_deleted_vhost(refusal, bind->vhost);
    else if (status == CATALOG_SOURCE_NOT_FOUND)
        refuse_no_exchange(refusal, bind->source, bind->vhost);
    else if (status == CATALOG_DESTINATION_NOT_FOUND && bind->is_to_exchange)
        refuse_no_exchange(refusal, bind->destination, bind->vhost);
    else if (status == CATALOG_DESTINATION_NOT_FOUND)
        refuse_no_queue(refusal, bind->destination, bind->vhost);
}

/* The mail with the history was there before: now the queue has it. */
static void bind_arrived(struct operation *operation, struct broker_shard *here)
{
    operation_return(operation, here);
}

static void bind_replay(struct operation *operation, struct broker_shard *here)
{
    struct bind *bind = CONTAINER_OF(operation, struct bind, operation);
    const struct vhost_view *view = broker_route_view(here, bind->vhost);
    const struct queue_record *queue =
        bind->is_to_exchange ? NULL : view_find_queue(view, bind->destination);
    const struct exchange *exchange =
        bind->is_to_exchange ? view_find_exchange(view, bind->destination) : NULL;

    if (bind->replay.value.is_wanted)
        last_value_end_replay(here, &bind->replay, view, exchange, queue ? &queue->ref : NULL);
    if (!bind->replay.value.is_wanted && (queue || exchange) &&
        !memory_replay(here, &bind->replay, view, exchange, queue ? &queue->ref : NULL))
        memory_replay_later(operation, here, bind_replay);
    else if (queue)
        operation_send(operation, here, queue->ref.shard, bind_arrived);
    else
        operation_return(operation, here);
}

static void bind_read_last_value(struct operation *operation, struct broker_shard *here)
{
    struct history_replay *replay = &CONTAINER_OF(operation, struct bind, operation)->replay;

    if (last_value_read(here, replay))
        operation_send(operation, here, memory_shard(here->node, replay->exchange), bind_replay);
    else
        memory_replay_later(operation, here, bind_read_last_value);
}

static void bind_find_history(struct operation *operation, struct broker_shard *here)
{
    struct history_replay *replay = &CONTAINER_OF(operation, struct bind, operation)->replay;

    if (replay->value.is_wanted)
        last_value_begin_replay(here, replay);
    memory_find_history(operation, here, replay,
                        replay->value.is_wanted ? bind_read_last_value : bind_replay);
}

static void bind_find_memory(struct operation *operation, struct broker_shard *here)
{
    const struct bind *bind = CONTAINER_OF(operation, struct bind, operation);
    operation_send(operation, here, memory_shard(here->node, bind->replay.exchange),
                   bind_find_history);
}

/* Does the source give its last messages to who is bound to it? Notes which those are. */
static bool has_history(struct bind *bind)
{
    const struct exchange *source =
        view_find_exchange(catalog_working_view(bind->vhost), bind->source);

    if (!source || !exchange_keeps_messages(source))
        return false;
    bind->replay = (struct history_replay){.exchange = source->incarnation,
                                           .generation = source->generation,
                                           .place = source->bound_place,
                                           .vhost = bind->vhost,
                                           .source = bind->source};
    bind->replay.value.is_wanted = source->routes_as == EXCHANGE_LAST_VALUE;
    bind->replay.value.routing_key = bind->routing_key;
    return true;
}

/* Does the binding outlast a restart? */
static bool bind_is_durable(const struct bind *bind)
{
    const struct vhost_view *view = catalog_working_view(bind->vhost);
    const struct exchange *source = view_find_exchange(view, bind->source);
    const struct exchange *exchange;
    const struct queue_record *queue;

    if (!source || !source->durable)
        return false;
    if (bind->is_to_exchange) {
        exchange = view_find_exchange(view, bind->destination);
        return exchange && exchange->durable;
    }
    queue = view_find_queue(view, bind->destination);
    return queue && queue->durable;
}

static void bind_applied(struct operation *operation, struct broker_shard *here,
                         const struct catalog_result *result)
{
    struct bind *bind = CONTAINER_OF(operation, struct bind, operation);

    /* A proposal that has timed out is refused already, and may still be applied. */
    if (operation->refusal.code == REFUSAL_NONE &&
        (result->status == CATALOG_EXISTED || result->status == CATALOG_MISSING))
        operation->is_audited = false;
    else if (!bind->is_unbind)
        operation->is_audited = bind_is_durable(bind);
    /* Unbinding what is not there succeeds (reference, section 6.1). */
    if (!bind->is_unbind)
        refuse_bind(bind, result->status);
    if (!bind->is_unbind && result->status == CATALOG_DONE && has_history(bind))
        operation_after_commit(operation, here, bind_find_memory);
    else
        operation_return(operation, here);
}

static bool bind_has_both_ends(const struct bind *bind)
{
    const struct vhost_view *view = catalog_working_view(bind->vhost);

    if (!view_find_exchange(view, bind->source))
        return false;
    if (bind->is_to_exchange)
        return view_find_exchange(view, bind->destination) != NULL;
    return bind->follows_queue || view_find_queue(view, bind->destination);
}

static struct catalog_command bind_command(const struct bind *bind)
{
    struct catalog_command command = {.kind = bind->is_unbind ? CATALOG_UNBIND : CATALOG_BIND,
                                      .vhost = bind->vhost->name,
                                      .vhost_incarnation = bind->vhost->incarnation};

    command.binding = (struct catalog_binding){
        .source = bind->source,
        .kind = bind->is_to_exchange ? DESTINATION_EXCHANGE : DESTINATION_QUEUE,
        .destination = bind->destination,
        .routing_key = bind->routing_key,
        .arguments = bind->arguments,
    };
    return command;
}

/* NULL: the destination is an exchange, or does not exist. */
static const struct queue_record *bind_queue(const struct bind *bind)
{
    return bind->is_to_exchange
               ? NULL
               : view_find_queue(catalog_working_view(bind->vhost), bind->destination);
}

/* ---- to a queue that was declared as an ephemeral one ---- */

static void bind_agree(struct operation *operation, struct broker_shard *here)
{
    struct bind *bind = CONTAINER_OF(operation, struct bind, operation);
    struct catalog_command command = bind_command(bind);

    if (!bind->is_unbind)
        ephemeral_promote(here->node, bind->vhost, bind_queue(bind));
    catalog_propose(operation, here, &command, bind_applied);
}

static void bind_await_nodes(struct operation *operation, struct broker_shard *here)
{
    ephemeral_await(operation, here, bind_agree);
}

/* The others act on their bindings: they end with the last one, replay messages to a new one, or pass it upstream. */
static bool takes_ephemeral_bindings(struct broker_shard *here, const struct vhost_view *view,
                                     const struct exchange *source)
{
    return !source->auto_delete && !source->ops->has_memory &&
           source->type != EXCHANGE_FEDERATION_UPSTREAM &&
           !policy_federates(&here->policies, view, source->name);
}

/* These are never promised, since a request that takes one way could overtake an earlier one that takes the other. */
static void bind_own_ephemeral(struct bind *bind, struct broker_shard *here,
                               struct catalog_command *command)
{
    const struct vhost_view *view = catalog_working_view(bind->vhost);
    const struct exchange *source = view_find_exchange(view, bind->source);
    const struct binding *old =
        catalog_find_binding(here->node->catalog, bind->vhost, &command->binding);

    if (!source || (old && !old->is_ephemeral) || bind->arguments.len > EPHEMERAL_ARGUMENTS_MAX ||
        !takes_ephemeral_bindings(here, view, source) || !ephemeral_is_possible(here->node)) {
        bind_agree(&bind->operation, here);
        return;
    }
    command->binding.source_incarnation = source->incarnation;
    ephemeral_decide(&bind->operation, here, command, bind_applied, bind_await_nodes);
}

/* ---- to anything ---- */

static bool is_bound_everywhere(const struct node *node, const struct vhost *vhost,
                                const struct catalog_binding *wanted)
{
    const struct binding *binding = catalog_find_binding(node->catalog, vhost, wanted);

    return binding && (!binding->is_ephemeral || ephemeral_bindings_are_known(node));
}

/* Only a vhost that has no room pays for the search. */
static int check_bind_room(struct bind *bind, const struct node *node,
                           const struct catalog_binding *wanted)
{
    struct refusal refusal;

    if (share_check_definition(bind->vhost, catalog_working_view(bind->vhost),
                               bind->routing_key.len + bind->arguments.len, &refusal) == 0 ||
        catalog_find_binding(node->catalog, bind->vhost, wanted))
        return 0;
    bind->operation.refusal = refusal;
    return ERR_REFUSED;
}

static void bind_propose(struct operation *operation, struct broker_shard *here)
{
    struct bind *bind = CONTAINER_OF(operation, struct bind, operation);
    struct catalog_command command = bind_command(bind);

    /* An auto-delete source may be gone once the unbind is applied. */
    operation->is_audited = bind->is_unbind && bind_is_durable(bind);
    if (!bind->is_unbind && check_bind_room(bind, here->node, &command.binding) != 0) {
        operation_return(operation, here);
        return;
    }
    /* Clients that reconnect bind again, and what is declared must keep working without a majority. */
    if (!bind->is_unbind && agreed_lacks_majority(here->node) &&
        is_bound_everywhere(here->node, bind->vhost, &command.binding)) {
        operation_return(operation, here);
        return;
    }
    if (bind->is_unbind)
        outbox_history_note_unbind(here, bind->vhost, &command.binding);
    if (ephemeral_is_own(here->node, bind_queue(bind)))
        bind_own_ephemeral(bind, here, &command);
    else if (bind_has_both_ends(bind) && !has_history(bind))
        catalog_propose_checked(operation, here, &command, bind_applied);
    else
        catalog_propose(operation, here, &command, bind_applied);
}

static bool has_binding(const struct vhost_view *view, const struct queue_record *queue,
                        const struct bind *bind)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding_to(view, &iter)))
        if (str_equals(binding->source, bind->source) &&
            str_equals(binding->routing_key, bind->routing_key))
            return true;
    return false;
}

static int bind_check_owner(struct bind *bind, const struct vhost_view *view)
{
    const struct queue_record *queue =
        bind->is_to_exchange ? NULL : view_find_queue(view, bind->destination);
    struct refusal *refusal = &bind->operation.refusal;

    /* RabbitMQ looks at the owner only when there is a binding to remove, and at the exchange first. */
    if (!queue || queue_is_open_to(queue, bind->operation.by) ||
        (bind->is_unbind && !has_binding(view, queue, bind)) ||
        check_owner(queue, bind->operation.by, bind->vhost, refusal) == 0)
        return 0;
    return view_find_exchange(view, bind->source)
               ? ERR_REFUSED
               : refuse_no_exchange(refusal, bind->source, bind->vhost);
}

/* What the type of the source says of the binding, in RabbitMQ's words. */
static int bind_check_type(struct bind *bind, const struct vhost_view *view,
                           const struct exchange *source)
{
    const struct queue_record *queue =
        bind->is_to_exchange ? NULL : view_find_queue(view, bind->destination);
    struct refusal *refusal = &bind->operation.refusal;
    char text[256];

    if (exchange_check_binding(source->routes_as, bind->routing_key, bind->arguments, text,
                               sizeof text) != 0)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "%s", text);
    if (!source->ops->takes_classic_queues_only || (queue && queue->ref.type == QUEUE_CLASSIC))
        return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  queue ? "Queue type rabbit_quorum_queue not valid for this exchange type"
                        : "Destination not found");
}

static int bind_check(struct bind *bind, struct broker_shard *here)
{
    const struct vhost_view *view = broker_view(here, bind->vhost);
    const char *kind = bind->is_to_exchange ? "exchange" : "queue";
    const struct exchange *source = view_find_exchange(view, bind->source);
    struct requester by = bind->operation.by;
    struct refusal *refusal = &bind->operation.refusal;

    if (!bind->is_to_exchange && check_undivided(here, by, bind->vhost, bind->destination,
                                                 bind->is_unbind ? "unbind" : "bind", refusal) != 0)
        return ERR_REFUSED;
    if (bind->source.len == 0 || (bind->is_to_exchange && bind->destination.len == 0))
        return refuse_default_exchange(refusal);
    if (check_permission(by, bind->vhost, PERMISSION_WRITE, kind, bind->destination, refusal) !=
            0 ||
        check_permission(by, bind->vhost, PERMISSION_READ, "exchange", bind->source, refusal) !=
            0 ||
        bind_check_owner(bind, view) != 0)
        return ERR_REFUSED;
    if (source && check_topic(by, bind->vhost, PERMISSION_READ, source,
                              long_key_whole(bind->routing_key, bind->arguments), refusal) != 0)
        return ERR_REFUSED;
    return source && !bind->is_unbind ? bind_check_type(bind, view, source) : 0;
}

bool bind_may_follow(const struct vhost_view *view, struct str source)
{
    const struct exchange *exchange = view_find_exchange(view, source);

    return exchange && !exchange->ops->takes_classic_queues_only;
}

void bind_start(struct broker_shard *here, const struct bind *request)
{
    size_t text_bytes = request->source.len + request->destination.len + request->routing_key.len +
                        request->arguments.len;
    struct bind *bind = operation_new(here, request, sizeof *request, text_bytes);
    struct operation *operation = &bind->operation;

    operation_keep(operation, &bind->source);
    operation_keep(operation, &bind->destination);
    operation_keep(operation, &bind->routing_key);
    operation_keep(operation, &bind->arguments);
    operation->audit = audit_bind;
    bind->follows_queue = operation->pipeline &&
                          pipeline_declares(operation->pipeline, PIPELINE_QUEUE, bind->destination);
    if (bind_check(bind, here) != 0)
        operation_return(operation, here);
    else
        operation_send(operation, here, CATALOG_SHARD, bind_propose);
}
