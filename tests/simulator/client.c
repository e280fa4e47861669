/* SPDX-License-Identifier: Apache-2.0 */
/* Requests as a protocol makes them. The model keeps what was answered.
 *
 * Queue q7 is bound to amq.topic with "q7.*", and message 12 for it has the routing key "q7.12". */
#include "simulator.h"

#include "base/mem.h"
#include "broker/exchange/intake.h"
#include "broker/control/draft.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/operation_setting.h"
#include "broker/ops/session_close.h"
#include "broker/session/publication.h"

#include <stdio.h>
#include <stdlib.h>

#define EXCHANGE STR("amq.topic")
#define PERSISTENT STR("\x10\x00\x02") /* properties: delivery-mode 2 */
#define KEY_BYTES 24U

struct broker_shard *client_enter(struct machine *machine)
{
    return machine_enter(machine, (uint16_t)(machine->node->settings.shards - 1));
}

struct vhost *client_vhost(const struct machine *machine)
{
    return catalog_find_vhost(machine->node->catalog, STR("/"));
}

struct machine *machine_of(const struct broker_shard *here)
{
    return &current_world->machines[here->node->home];
}

const struct queue_record *client_find(const struct machine *machine,
                                       const struct queue_model *queue)
{
    return view_find_queue(catalog_working_view(client_vhost(machine)), str_from_c(queue->name));
}

/* If it is gone already, it may have been on any machine. */
static void note_home(const struct machine *machine, struct queue_model *queue)
{
    const struct queue_record *record = client_find(machine, queue);
    queue->homes |= record ? 1U << queue_home(record) : UINT32_MAX;
}

struct operation client_ask(struct machine *machine, operation_step done, void *context)
{
    machine->unanswered++;
    return (struct operation){.done = done, .context = context};
}

bool client_take_answer(const struct operation *operation, const struct broker_shard *here)
{
    struct machine *machine = machine_of(here);
    bool is_done = machine->has_session && operation->refusal.code == 0;

    machine->unanswered--;
    machine->world->totals->answered += is_done;
    machine->world->totals->refused += !is_done;
    return is_done;
}

/* ---- queues ---- */

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    struct queue_model *queue = operation->context;

    if (!client_take_answer(operation, here))
        return;
    queue->in_doubt--;
    queue->is_declared = true;
    note_home(machine_of(here), queue);
}

void client_declare(struct machine *machine, struct queue_model *queue)
{
    struct queue_declare request = {
        .vhost = client_vhost(machine), .name = str_from_c(queue->name), .durable = true};

    if (queue->may_be_deleted)
        return;
    queue->in_doubt++;
    request.operation = client_ask(machine, on_declared, queue);
    queue_declare_start(client_enter(machine), &request);
}

static void on_bound(struct operation *operation, struct broker_shard *here)
{
    struct queue_model *queue = operation->context;

    if (!client_take_answer(operation, here))
        return;
    queue->is_bound = true;
    note_home(machine_of(here), queue);
}

void client_bind(struct machine *machine, struct queue_model *queue)
{
    struct bind request = {
        .vhost = client_vhost(machine), .source = EXCHANGE, .destination = str_from_c(queue->name)};
    char key[KEY_BYTES];

    (void)snprintf(key, sizeof key, "%s.*", queue->name);
    note_home(machine, queue);
    request.routing_key = str_from_c(key);
    request.operation = client_ask(machine, on_bound, queue);
    bind_start(client_enter(machine), &request);
}

static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    ((struct queue_model *)operation->context)->is_deleted |= client_take_answer(operation, here);
}

void client_delete(struct machine *machine, struct queue_model *queue)
{
    struct queue_delete request = {.vhost = client_vhost(machine), .name = str_from_c(queue->name)};

    queue->may_be_deleted = true;
    queue->may_return |= queue->in_doubt > 0;
    note_home(machine, queue);
    request.operation = client_ask(machine, on_deleted, queue);
    queue_delete_start(client_enter(machine), &request);
}

/* ---- messages ---- */

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    struct machine *machine = CONTAINER_OF(session, struct machine, session);
    struct world *world = machine->world;

    for (uint64_t i = answer == CONFIRM_ALL_UP_TO ? 0 : tag - 1; i < tag && machine->has_session;
         i++) {
        struct message_model *message = &world->model.messages[machine->numbers[i]];
        if (message->is_answered)
            continue;
        message->is_answered = true;
        message->is_confirmed = answer != CONFIRM_REFUSED;
        machine->unconfirmed--;
        world->totals->confirmed += message->is_confirmed;
        world->totals->nacked += !message->is_confirmed;
    }
}

/* False: no binding leads to a queue. */
static bool publish(struct machine *machine, struct str key)
{
    const struct message_draft draft = {EXCHANGE, key, PERSISTENT, key};
    struct broker_shard *here = client_enter(machine);
    struct draft_parts parts = {0};
    struct intake intake;
    struct refusal refusal;
    struct message message;

    BUG_ON(!draft_copy_body(&draft, &parts, here->shard), "the body is too long");
    message = draft_finish(&draft, &parts, here);
    intake_init(&intake, ORIGIN_CLIENT, true);
    BUG_ON(intake_check(&machine->session, &intake, &message, &refusal) != INTAKE_ADMITTED, "%s",
           refusal.text);
    if (intake.result.is_unroutable) {
        message_unref(here->shard, &here->queues.descriptors, &message);
        return false;
    }
    (void)intake_publish(&machine->session, &intake, &message);
    return true;
}

void client_publish(struct machine *machine, struct queue_model *queue)
{
    struct model *model = &machine->world->model;
    char key[KEY_BYTES];

    (void)snprintf(key, sizeof key, "%s.%u", queue->name, model->message_count);
    if (model->message_count == MESSAGES || !publish(machine, str_from_c(key)))
        return;
    note_home(machine, queue);
    machine->unconfirmed++;
    machine->numbers[machine->published++] = model->message_count;
    model->messages[model->message_count++] =
        (struct message_model){.queue = queue, .publisher = machine->index};
}

static void receive(struct model *model, struct queue_model *queue, struct str routing_key)
{
    struct message_model *message;
    char key[KEY_BYTES];
    uint32_t number;

    (void)snprintf(key, sizeof key, "%.*s", STR_ARG(routing_key));
    number = (uint32_t)strtoul(strchr(key, '.') + 1, NULL, 10);
    message = &model->messages[number];
    BUG_ON(message->queue != queue || message->is_received,
           "%s is in the wrong queue, or there twice", key);
    message->is_received = true;
    if (!message->is_confirmed)
        return;
    BUG_ON(number < queue->next[message->publisher], "%s was overtaken", key);
    queue->next[message->publisher] = number + 1;
}

static void on_got(struct operation *operation, struct broker_shard *here)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);
    struct queue_model *queue = operation->context;

    machine_of(here)->unanswered--;
    BUG_ON(operation->refusal.code != 0, "after healing: %s", operation->refusal.text);
    if (!get->found)
        return;
    receive(&current_world->model, queue, message_routing_key(&get->message));
    message_unref(here->shard, &here->queues.descriptors, &get->message);
    client_drain(machine_of(here), queue);
}

void client_drain(struct machine *machine, struct queue_model *queue)
{
    struct get request = {
        .vhost = client_vhost(machine), .queue_name = str_from_c(queue->name), .no_ack = true};

    request.operation = client_ask(machine, on_got, queue);
    get_start(client_enter(machine), &request);
}

/* ---- members ---- */

static void on_joined(struct operation *operation, struct broker_shard *here)
{
    struct machine *other = operation->context;

    if (client_take_answer(operation, here) && !other->is_member) {
        other->is_member = true;
        other->world->totals->joins++;
    }
}

void client_join(struct machine *machine, struct machine *other)
{
    const struct setting_change request = {.operation = client_ask(machine, on_joined, other),
                                           .setting = machine_setting(other)};

    setting_change_start(client_enter(machine), &request);
    mem_free((char *)request.setting.value.data);
}

static void on_forgotten(struct operation *operation, struct broker_shard *here)
{
    current_world->totals->forgets += client_take_answer(operation, here);
}

void client_forget(struct machine *machine, struct machine *other)
{
    const struct setting_change request = {
        .operation = client_ask(machine, on_forgotten, other),
        .setting = {.kind = SETTING_CLUSTER_NODE, .name = str_from_c(other->name)},
        .is_deletion = true};

    machine->world->model.forgotten |= 1U << other->index;
    queues_forget_lost(machine_enter(machine, CATALOG_SHARD), other->index);
    setting_change_start(client_enter(machine), &request);
}

/* ---- the session ---- */

void client_open(struct machine *machine)
{
    static const struct session_events events = {.confirm = on_confirm};

    session_open(&machine->session, client_enter(machine), NULL, client_vhost(machine), NULL,
                 &events);
    machine->session.is_confirming = true;
    machine->has_session = true;
    machine->published = 0;
}

static void on_closed(struct broker_shard *here, void *context)
{
    (void)context;
    machine_of(here)->unanswered--;
}

void client_close(struct machine *machine)
{
    (void)client_enter(machine);
    machine->has_session = false;
    machine->unconfirmed = 0;
    machine->unanswered++;
    session_close(&machine->session, on_closed, NULL);
}
