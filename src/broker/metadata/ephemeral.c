/* SPDX-License-Identifier: Apache-2.0 */
/* The home's part: it applies changes, numbers them for the other nodes, and holds their answers. */
#include "broker/metadata/ephemeral_internal.h"

#include "base/mem.h"
#include "broker/metadata/agreed_internal.h"
#include "broker/metadata/slots.h"
#include "broker/session/far.h"
#include "broker/session/mail.h"
#include "broker/state/peers.h"
#include "io/call.h"

/* After this time a change takes the agreed way, which is slower but always right. */
#define ACKNOWLEDGE_MS 500U

struct waiting_answer {
    struct operation *operation; /* its `place` is the number of its change */
    operation_step agree;        /* or NULL */
    uint64_t until_ms;
};

bool ephemeral_is_possible(const struct node *node)
{
    const struct ephemeral *self = ephemeral_of(node);

    return node->agreed && !atomic_load(&node->agreed->is_lost) &&
           !peers_have_older(node, PEER_VERSION_EPHEMERAL) &&
           atomic_load(&self->acknowledged) >= self->overdue;
}

bool ephemeral_bindings_are_known(const struct node *node)
{
    return ephemeral_of(node)->last_bind <= ephemeral_of(node)->answered;
}

/* Each start of each node counts on from a random one of 2^55 numbers, so two live queues practically never share one. */
uint64_t ephemeral_new_incarnation(struct node *node)
{
    uint64_t number = node->run + ++ephemeral_of(node)->declared;

    return EPHEMERAL_INCARNATION_MIN + number % EPHEMERAL_INCARNATION_MIN;
}

bool ephemeral_is_own(const struct node *node, const struct queue_record *queue)
{
    return queue && incarnation_is_ephemeral(queue->ref.incarnation) &&
           queue_home(queue) == node->home;
}

static struct catalog_command command_in(const struct vhost *vhost, enum catalog_command_kind kind)
{
    return (struct catalog_command){.version = CATALOG_COMMAND_VERSION,
                                    .kind = (uint8_t)kind,
                                    .vhost = vhost->name,
                                    .vhost_incarnation = vhost->incarnation};
}

struct catalog_command ephemeral_removal(const struct vhost *vhost,
                                         const struct catalog_queue_id *id)
{
    struct catalog_command command = command_in(vhost, CATALOG_QUEUES_DELETE);

    command.queues_delete = (struct catalog_queues_delete){id, 1};
    return command;
}

/* ---- changes ---- */

static void add_change(const struct node *node, struct ephemeral_changes *changes,
                       enum ephemeral_step step, const struct catalog_command *command)
{
    ephemeral_changes_add(changes, &(struct ephemeral_change){step, ephemeral_of(node)->number,
                                                              node->agreed->place, *command});
}

static void tell_later(struct node *node, const struct catalog_command *command)
{
    struct ephemeral *self = ephemeral_of(node);

    self->number++;
    add_change(node, &self->untold, EPHEMERAL_COMMAND, command);
}

static const struct queue_record *find_queue(const struct node *node,
                                             const struct catalog_command *command, struct str name)
{
    const struct vhost *vhost = catalog_find_working_vhost(node->catalog, command->vhost);

    return vhost ? view_find_queue(catalog_working_view(vhost), name) : NULL;
}

static void tell_deletions(struct node *node, const struct catalog_command *command)
{
    struct catalog_command one = *command;

    for (size_t i = 0; i < command->queues_delete.count; i++) {
        const struct catalog_queue_id *id = &command->queues_delete.queues[i];
        one.queues_delete = (struct catalog_queues_delete){id, 1};
        if (incarnation_is_ephemeral(id->incarnation) &&
            ephemeral_is_own(node, find_queue(node, command, id->name)))
            tell_later(node, &one);
    }
}

void ephemeral_note_agreed(struct node *node, const struct catalog_command *command)
{
    const struct catalog_binding *binding = &command->binding;

    if (command->kind == CATALOG_QUEUES_DELETE) {
        ephemeral_remember_deletion(node, &command->queues_delete);
        tell_deletions(node, command);
    } else if (command->kind == CATALOG_UNBIND && binding->kind == DESTINATION_QUEUE &&
               binding->arguments.len <= EPHEMERAL_ARGUMENTS_MAX &&
               ephemeral_is_own(node, find_queue(node, command, binding->destination))) {
        tell_later(node, command);
    }
}

static void await_only(struct operation *operation, struct broker_shard *here)
{
    ephemeral_await(operation, here, NULL);
}

void ephemeral_decide(struct operation *operation, struct broker_shard *here,
                      struct catalog_command *command, catalog_applied applied,
                      operation_step await)
{
    command->version = CATALOG_COMMAND_VERSION;
    command->is_ephemeral = true;
    if (command->kind == CATALOG_QUEUES_DELETE)
        tell_deletions(here->node, command);
    else
        tell_later(here->node, command);
    operation->place = ephemeral_of(here->node)->number;
    if (command->kind == CATALOG_BIND)
        ephemeral_of(here->node)->last_bind = operation->place;
    operation->await_place = await;
    catalog_decide(operation, here, command, applied);
}

static bool needs_agreement(const struct node *node, const struct catalog_command *command,
                            const struct catalog_queue_id *id)
{
    const struct queue_record *queue;

    if (!incarnation_is_ephemeral(id->incarnation))
        return true;
    queue = find_queue(node, command, id->name);
    return queue && queue->ref.incarnation == id->incarnation && !queue->is_ephemeral;
}

/* Waits for the acknowledgements of a deletion, whose own operation may have nobody to answer. Without them it proposes the
 * deletion, since a node that kept the queues would refuse publishes for them. It keeps the node from stopping meanwhile. */
struct deletion_watch {
    struct operation operation;
    struct catalog_command command;
    struct catalog_queue_id queues[];
};

static void watch_ended(struct operation *operation, struct broker_shard *here)
{
    (void)operation;
    calls_release(here->shard);
}

static void watch_applied(struct operation *operation, struct broker_shard *here,
                          const struct catalog_result *result)
{
    (void)result;
    operation_return(operation, here);
}

static void watch_agree(struct operation *operation, struct broker_shard *here)
{
    catalog_propose(operation, here,
                    &CONTAINER_OF(operation, struct deletion_watch, operation)->command,
                    watch_applied);
}

static struct deletion_watch *watch_new(struct broker_shard *here,
                                        const struct catalog_command *command)
{
    const struct deletion_watch request = {{.done = watch_ended}, *command};
    size_t count = command->queues_delete.count;
    size_t bytes = count * sizeof *request.queues + command->vhost.len;
    struct deletion_watch *watch;

    for (size_t i = 0; i < count; i++)
        bytes += command->queues_delete.queues[i].name.len;
    watch = operation_new(here, &request, sizeof request, bytes);
    watch->operation.text = (char *)&watch->queues[count];
    watch->command.queues_delete.queues = watch->queues;
    operation_keep(&watch->operation, &watch->command.vhost);
    for (size_t i = 0; i < count; i++) {
        watch->queues[i] = command->queues_delete.queues[i];
        operation_keep(&watch->operation, &watch->queues[i].name);
    }
    return watch;
}

/* The agreed command removes ephemeral queues, too, so one queue that needs it decides for all. A node that stops has
 * closed its links before its connections end. */
void ephemeral_propose_deletion(struct operation *operation, struct broker_shard *here,
                                struct catalog_command *command, catalog_applied applied)
{
    struct deletion_watch *watch;
    bool is_direct = true;

    for (size_t i = 0; is_direct && i < command->queues_delete.count; i++)
        is_direct = !needs_agreement(here->node, command, &command->queues_delete.queues[i]);
    if (!is_direct || !calls_try_hold(here->shard)) {
        catalog_propose(operation, here, command, applied);
        return;
    }
    watch = watch_new(here, command);
    ephemeral_decide(operation, here, command, applied, await_only);
    watch->operation.place = ephemeral_of(here->node)->number;
    ephemeral_await(&watch->operation, here, watch_agree);
}

/* ---- answers ---- */

static void answer_all(struct broker_shard *here)
{
    struct ephemeral *self = ephemeral_of(here->node);
    struct shard *shard = here->shard;

    while (self->answers.count > 0) {
        struct waiting_answer first = *RING_AT(&self->answers, struct waiting_answer, 0);
        uint64_t number = first.operation->place;
        bool is_known = atomic_load(&self->acknowledged) >= number;

        if (!is_known && number > self->overdue && shard->now_ms < first.until_ms &&
            !shard->stopping) {
            if (!timer_is_running(&self->timer))
                timer_start(&shard->timers, &self->timer, first.until_ms);
            return;
        }
        ring_pop(&self->answers);
        first.operation->place = 0;
        if (is_known)
            self->answered = MAX(self->answered, number);
        else
            self->overdue = MAX(self->overdue, number);
        if (is_known || !first.agree || first.operation->refusal.code != 0)
            operation_return(first.operation, here);
        else
            first.agree(first.operation, here);
    }
    timer_stop(&shard->timers, &self->timer);
}

/* While the direct way is closed, an operation would only wait in vain. */
void ephemeral_await(struct operation *operation, struct broker_shard *here, operation_step agree)
{
    uint64_t wait_ms = ephemeral_is_possible(here->node) ? ACKNOWLEDGE_MS : 0;

    *RING_PUSH(&ephemeral_of(here->node)->answers, struct waiting_answer) =
        (struct waiting_answer){operation, agree, here->shard->now_ms + wait_ms};
    shard_poke(here->shard); /* this turn may have looked at the answers already */
}

void ephemeral_set_acknowledged(struct node *node, uint64_t number)
{
    _Atomic uint64_t *acknowledged = &ephemeral_of(node)->acknowledged;

    if (atomic_load_explicit(acknowledged, memory_order_relaxed) == number)
        return;
    atomic_store(acknowledged, number);
    shard_poke(node->shards->shards[CATALOG_SHARD]);
}

/* ---- promotion ---- */

/* The slot counts only if the queue has ended by the time the command comes back. */
struct catalog_command ephemeral_promotion(const struct vhost *vhost,
                                           const struct queue_record *queue)
{
    struct catalog_command command = command_in(vhost, CATALOG_QUEUE_DECLARE);

    command.queue_declare = (struct catalog_queue_declare){
        .name = queue->name,
        .incarnation = queue->ref.incarnation,
        .auto_delete = queue->auto_delete,
        .exclusive = true,
        .owner = queue->owner,
        .home = queue_home(queue),
        .arguments = queue->arguments,
        .declarer = queue->declarer,
        .stores_declarer = queue->stores_declarer,
        .shard = CATALOG_SHARD,
        .slot = LOST_SLOT,
    };
    return command;
}

void ephemeral_promote(struct node *node, const struct vhost *vhost,
                       const struct queue_record *queue)
{
    struct catalog_command command;

    if (!queue || !queue->is_ephemeral || agreed_is_alone(node->agreed))
        return;
    command = ephemeral_promotion(vhost, queue);
    agreed_tell(node->agreed, &command);
}

void ephemeral_promote_for_setting(struct node *node, struct str vhost, struct str setting)
{
    const struct vhost *found = catalog_find_working_vhost(node->catalog, vhost);
    struct cursor name = cursor_of_str(setting);
    uint64_t incarnation = cursor_u64(&name);
    const struct queue_record *queue;
    struct hamt_iter iter;

    if (!found || !incarnation_is_ephemeral(incarnation))
        return;
    hamt_iter_init(&iter, &catalog_working_view(found)->queues);
    while ((queue = view_next_queue(&iter)))
        if (queue->ref.incarnation == incarnation)
            ephemeral_promote(node, found, queue);
}

void ephemeral_promoted(struct node *node, const struct vhost *vhost,
                        const struct catalog_result *result)
{
    struct catalog_queue_id id;
    struct catalog_command command;

    if (result->status != CATALOG_DONE)
        return;
    id = (struct catalog_queue_id){result->queue->name, result->queue->ref.incarnation};
    command = ephemeral_removal(vhost, &id);
    agreed_tell(node->agreed, &command);
}

/* ---- the whole set ---- */

void ephemeral_visit(const struct node *node, uint32_t home, ephemeral_visitor *visit,
                     void *context)
{
    struct hamt_iter vhosts;
    const struct vhost *vhost;

    hamt_iter_init(&vhosts, catalog_working_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&vhosts))) {
        const struct queue_record *queue;
        struct hamt_iter queues;

        hamt_iter_init(&queues, &catalog_working_view(vhost)->queues);
        while ((queue = view_next_queue(&queues)))
            if (incarnation_is_ephemeral(queue->ref.incarnation) && queue_home(queue) == home)
                visit(context, vhost, queue);
    }
}

struct set_writer {
    const struct node *node;
    struct ephemeral_changes *changes;
};

/* The other node removes what it had of the queue and makes it again, and its readers see no gap. A copy of another home's
 * queue removes nothing. */
static void write_queue(void *context, const struct vhost *vhost, const struct queue_record *queue)
{
    const struct set_writer *set = context;
    const struct vhost_view *view = catalog_working_view(vhost);
    const struct catalog_queue_id id = {queue->name, queue->ref.incarnation};
    struct catalog_command command = ephemeral_removal(vhost, &id);
    bool is_own = ephemeral_is_own(set->node, queue);
    const struct binding *binding;
    struct hamt_iter iter;

    if (is_own)
        add_change(set->node, set->changes, EPHEMERAL_COMMAND, &command);
    command = ephemeral_promotion(vhost, queue);
    add_change(set->node, set->changes, is_own ? EPHEMERAL_CONTINUATION : EPHEMERAL_COMMAND,
               &command);
    command = command_in(vhost, CATALOG_BIND);
    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding_to(view, &iter))) {
        command.binding = (struct catalog_binding){
            .source = binding->source,
            .source_incarnation = view_find_exchange(view, binding->source)->incarnation,
            .kind = DESTINATION_QUEUE,
            .destination = binding->destination,
            .routing_key = binding->routing_key,
            .arguments = binding->arguments,
        };
        if (binding->is_ephemeral)
            add_change(set->node, set->changes, EPHEMERAL_CONTINUATION, &command);
    }
}

/* A link can come up just before this node has founded its cluster. It has no such queues then. */
static void write_set(const struct node *node, uint32_t home, struct ephemeral_changes *changes)
{
    ephemeral_visit(node, home, write_queue, &(struct set_writer){node, changes});
    ephemeral_changes_add(changes,
                          &(struct ephemeral_change){.step = EPHEMERAL_SET_END,
                                                     .number = ephemeral_of(node)->number});
}

static void request_set(struct operation *operation, struct broker_shard *here)
{
    *RING_PUSH(&ephemeral_of(here->node)->set_requests, struct ephemeral_batch *) =
        ephemeral_batch_of(operation);
}

void ephemeral_set_start(struct broker_shard *here, const struct ephemeral_batch *request)
{
    struct ephemeral_batch *batch = operation_new(here, request, sizeof *request, 0);

    operation_send(&batch->operation, here, CATALOG_SHARD, request_set);
}

/* ---- the service ---- */

static void hand_to_links(struct broker_shard *here, void *moving)
{
    struct ephemeral_changes *changes = moving;

    if (far_is_here(here))
        here->far->ops->send_ephemeral(here, changes);
    mem_free(changes->bytes);
    mem_free(changes);
}

/* A set is written right after the changes have left, so it has all of them and no others. */
void ephemeral_tell(struct broker_shard *here)
{
    struct ephemeral *self = ephemeral_of(here->node);

    if (self->untold.len > 0) {
        struct ephemeral_changes *changes = mem_alloc(sizeof *changes);

        *changes = self->untold;
        self->untold = (struct ephemeral_changes){0};
        broker_move(here, node_link_shard(here->node), changes, hand_to_links);
    }
    while (self->set_requests.count > 0) {
        struct ephemeral_batch *batch = *RING_AT(&self->set_requests, struct ephemeral_batch *, 0);

        ring_pop(&self->set_requests);
        write_set(here->node, batch->home, &batch->changes);
        operation_return(&batch->operation, here);
    }
}

void ephemeral_follow(struct broker_shard *here)
{
    const struct ephemeral *self = ephemeral_of(here->node);

    if (self->batches.count > 0)
        ephemeral_apply_batches(here);
    if (self->answers.count > 0)
        answer_all(here);
}

bool ephemeral_is_due(const struct broker_shard *here)
{
    const struct ephemeral *self = ephemeral_of(here->node);

    return self->has_more || self->untold.len > 0 || self->set_requests.count > 0;
}

/* Numbers begin at 1, so that 0 can mean "nothing is acknowledged", also for the empty set. */
void ephemeral_node_init(struct node *node)
{
    struct ephemeral *self = node_service_new(node, SERVICE_EPHEMERAL, sizeof *self);

    self->number = 1;
    self->overdue = 1;
    timer_init(&self->timer, agreed_on_timer);
}

void ephemeral_node_free(struct node *node)
{
    struct ephemeral *self = ephemeral_of(node);

    mem_free(self->untold.bytes);
    mem_free(self->answers.items);
    mem_free(self->set_requests.items);
    mem_free(self->batches.items);
    mem_free(self->deleted[0].slots);
    mem_free(self->deleted[1].slots);
}
