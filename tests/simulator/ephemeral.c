/* SPDX-License-Identifier: Apache-2.0 */
/* Clients with ephemeral queues (broker/metadata/ephemeral.h): each has a connection of its own, and one request at a time. */
#include "simulator.h"

#include "broker/metadata/ephemeral.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "proto/peer/client.h"

#include <stdio.h>

/* The first two bindings stay until their client removes them. Other clients delete "plain" and declare it again, and
 * "auto" is an auto-delete exchange, which takes the agreed way. */
static const struct {
    struct str exchange;
    struct str key;
} bindings[] = {{STR("amq.topic"), STR("a")},
                {STR("amq.topic"), STR("b")},
                {STR("plain"), STR("")},
                {STR("auto"), STR("")}};
#define STABLE_BINDINGS 2U

static const struct queue_record *find(const struct vhost_view *view, const struct subscriber *self)
{
    return view_find_queue(view, str_from_c(self->name));
}

static const struct binding *find_in(const struct vhost_view *view, const struct subscriber *self,
                                     uint32_t index)
{
    const struct queue_record *queue = find(view, self);
    const struct binding *binding;
    struct hamt_iter iter;

    if (!queue)
        return NULL;
    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding_to(view, &iter)))
        if (str_equals(binding->source, bindings[index].exchange) &&
            str_equals(binding->routing_key, bindings[index].key))
            break;
    return binding;
}

/* As clients of that machine see it. */
static const struct binding *find_binding(const struct machine *machine,
                                          const struct subscriber *self, uint32_t index)
{
    return find_in(catalog_view(client_vhost(machine)), self, index);
}

/* ---- requests ---- */

static struct operation ask(struct subscriber *self, operation_step done)
{
    struct operation operation = client_ask(self->machine, done, self);

    operation.by.connection = &self->connection;
    self->is_busy = true;
    return operation;
}

static bool take_answer(struct operation *operation, struct broker_shard *here)
{
    ((struct subscriber *)operation->context)->is_busy = false;
    return client_take_answer(operation, here);
}

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    struct subscriber *self = operation->context;

    self->is_leaving |= !take_answer(operation, here);
}

static void declare(struct subscriber *self, struct machine *machine)
{
    struct queue_declare request = {
        .vhost = client_vhost(machine), .exclusive = true, .is_server_named = true};

    self->machine = machine;
    connection_init(&self->connection);
    self->connection.id = 1 + (uint64_t)(self - machine->world->model.subscribers);
    (void)snprintf(self->name, sizeof self->name, "amq.gen-%u", (unsigned)self->connection.id);
    request.name = str_from_c(self->name);
    request.operation = ask(self, on_declared);
    queue_declare_start(client_enter(machine), &request);
}

/* NULL: the machine does not run, or has got neither the home's set nor a copy of it since it started. */
static const struct peer_client *informed_link(const struct machine *machine,
                                               const struct machine *home)
{
    const struct node *node = machine->node;
    const struct peer_client *client;

    if (!node || machine == home)
        return NULL;
    client = client_by_home(links_of(node->brokers[node_link_shard(node)]), home->index);
    return client && client->ephemeral.has_applied_any ? client : NULL;
}

/* The home may still take a node for stopped that has never reached it. Nobody tells a forgotten node anything, and
 * the others delete its queues before it hears of that. */
static bool must_know(const struct machine *machine, const struct machine *home)
{
    const struct peer_client *client = informed_link(machine, home);

    return client && client->version != 0 && !machine_is_forgotten(machine) &&
           !machine_is_forgotten(home);
}

void subscribers_check_starts(const struct machine *machine)
{
    struct world *world = machine->world;

    for (uint32_t i = 0; i < SUBSCRIBERS; i++) {
        const struct subscriber *self = &world->model.subscribers[i];
        const struct peer_client *client =
            self->machine ? informed_link(machine, self->machine) : NULL;

        if (!client || client->has_left || self->is_busy || self->is_leaving || self->has_left ||
            self->is_ended || self->in_doubt || !self->machine->node ||
            machine_is_forgotten(self->machine) || self->direct_ms >= machine->started_ms)
            continue;
        for (uint32_t k = 0; k < STABLE_BINDINGS; k++) {
            if (!(self->bound_directly >> k & 1))
                continue;
            BUG_ON(!find_binding(machine, self, k), "%s has started without binding %u of %s",
                   machine->name, k, self->name);
            world->totals->copies_checked += client->version == 0;
        }
    }
}

/* Else that node would confirm a message for this binding, and drop it. */
static void check_known_everywhere(struct subscriber *self)
{
    struct world *world = self->machine->world;

    world->totals->ephemeral_binds++;
    for (uint32_t i = 0; i < MACHINES; i++)
        BUG_ON(must_know(&world->machines[i], self->machine) &&
                   !find_binding(&world->machines[i], self, self->binding),
               "%s was bound on %s, and %s does not know it", self->name, self->machine->name,
               world->machines[i].name);
}

static void on_bound(struct operation *operation, struct broker_shard *here)
{
    struct subscriber *self = operation->context;
    const struct binding *binding;

    if (!take_answer(operation, here)) {
        self->in_doubt |= 1U << self->binding;
    } else if (!CONTAINER_OF(operation, struct bind, operation)->is_unbind) {
        self->bound |= 1U << self->binding;
        binding = find_in(catalog_working_view(client_vhost(self->machine)), self, self->binding);
        if (self->binding < STABLE_BINDINGS && binding && binding->is_ephemeral) {
            self->bound_directly |= 1U << self->binding;
            self->direct_ms = self->machine->world->now_ms;
            check_known_everywhere(self);
        }
    }
}

static void change_binding(struct subscriber *self, uint32_t index, bool is_unbind)
{
    const struct bind request = {.operation = ask(self, on_bound),
                                 .vhost = client_vhost(self->machine),
                                 .source = bindings[index].exchange,
                                 .destination = str_from_c(self->name),
                                 .routing_key = bindings[index].key,
                                 .is_unbind = is_unbind};

    self->binding = index;
    if (is_unbind) {
        self->bound &= ~(1U << index);
        self->bound_directly &= ~(1U << index);
    }
    bind_start(client_enter(self->machine), &request);
}

static void on_answered(struct operation *operation, struct broker_shard *here)
{
    (void)client_take_answer(operation, here);
}

static void change_exchange(struct machine *machine)
{
    uint32_t what = world_roll(machine->world, 5);
    const struct operation operation = client_ask(machine, on_answered, NULL);
    struct vhost *vhost = client_vhost(machine);

    if (what < 2)
        exchange_delete_start(client_enter(machine),
                              &(struct exchange_delete){operation, vhost, STR("plain"), what == 0});
    else
        exchange_declare_start(
            client_enter(machine),
            &(struct exchange_declare){.operation = operation,
                                       .vhost = vhost,
                                       .name = what == 2 ? STR("auto") : STR("plain"),
                                       .type = STR("fanout"),
                                       .auto_delete = what == 2});
}

void subscribers_work(struct machine *machine, struct subscriber *self)
{
    uint32_t what = world_roll(machine->world, 20);

    if (what == 0 && machine->node)
        change_exchange(machine);
    else if (!self->machine && machine->node)
        declare(self, machine);
    else if (!self->machine || self->is_busy || self->is_leaving)
        return;
    else if (what < 3)
        self->is_leaving = true;
    else
        change_binding(self, world_roll(machine->world, ARRAY_LEN(bindings)), what < 9);
}

/* ---- the end of a connection ---- */

void subscribers_leave(struct machine *machine)
{
    for (uint32_t i = 0; i < SUBSCRIBERS; i++) {
        struct subscriber *self = &machine->world->model.subscribers[i];

        if (self->machine != machine || self->has_left)
            continue;
        self->is_leaving |= atomic_load(&machine->node->shards->shards[0]->stop_requested);
        if (!self->is_leaving || self->is_busy)
            continue;
        self->has_left = true;
        exclusive_queues_delete_start(
            client_enter(machine),
            &(struct exclusive_queues_delete){.operation = ask(self, on_answered),
                                              .vhost = client_vhost(machine),
                                              .connection = &self->connection});
    }
}

/* ---- after healing ---- */

static void verify_bindings(const struct machine *machine, const struct subscriber *self)
{
    for (uint32_t i = 0; i < ARRAY_LEN(bindings); i++) {
        bool is_there = find_binding(machine, self, i) != NULL;

        BUG_ON(is_there != (find_binding(self->machine, self, i) != NULL),
               "%s and the home differ in binding %u of %s", machine->name, i, self->name);
        BUG_ON(i < STABLE_BINDINGS && !(self->in_doubt >> i & 1) &&
                   is_there != (self->bound >> i & 1),
               "binding %u of %s is not as its client was told", i, self->name);
    }
}

void subscribers_verify(const struct machine *machine)
{
    const struct vhost_view *view = catalog_view(client_vhost(machine));
    struct peer_facts facts;

    for (uint32_t i = 0; i < SUBSCRIBERS; i++) {
        const struct subscriber *self = &machine->world->model.subscribers[i];
        const struct queue_record *queue = self->machine ? find(view, self) : NULL;

        if (!self->machine)
            continue;
        if (machine_is_forgotten(self->machine)) {
            BUG_ON(queue && queue->is_ephemeral &&
                       !peer_find(machine->node, self->machine->index, &facts),
                   "%s has outlived its node on %s", self->name, machine->name);
        } else if (self->has_left || self->is_ended) {
            BUG_ON(queue, "%s has outlived its connection on %s", self->name, machine->name);
        } else {
            BUG_ON(!queue, "%s is lost on %s", self->name, machine->name);
            machine->world->totals->promoted += machine == self->machine &&
                                                ephemeral_is_own(machine->node, queue) &&
                                                !queue->is_ephemeral;
            verify_bindings(machine, self);
        }
    }
}
