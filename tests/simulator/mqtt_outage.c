/* SPDX-License-Identifier: Apache-2.0 */
/* A clean MQTT session is on a machine that falls silent. Publishes for it are confirmed with QoS 0 and refused with
 * QoS 1, whether they were on the link when it failed or come later. */
#include "simulator.h"

#include "broker/control/draft.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/session_close.h"
#include "core/mqtt_names.h"

static const char *const queue_names[] = {MQTT_QUEUE_PREFIX "cleanqos0",
                                          MQTT_QUEUE_PREFIX "cleanqos1"};

static void on_answer(struct operation *operation, struct broker_shard *here)
{
    (void)client_take_answer(operation, here);
}

static struct operation ask_as_subscriber(struct machine *victim)
{
    struct operation operation = client_ask(victim, on_answer, NULL);

    operation.by.connection = &victim->world->model.mqtt_subscriber;
    return operation;
}

void mqtt_outage_prepare(struct machine *victim)
{
    struct connection *connection = &victim->world->model.mqtt_subscriber;

    connection_init(connection);
    connection->id = SUBSCRIBERS + 1;
    for (size_t qos = 0; qos < ARRAY_LEN(queue_names); qos++) {
        const struct queue_declare declare = {.operation = ask_as_subscriber(victim),
                                              .vhost = client_vhost(victim),
                                              .name = str_from_c(queue_names[qos]),
                                              .exclusive = true};

        queue_declare_start(client_enter(victim), &declare);
        outage_await_answer(victim);
    }
}

/* The publishes alternate between the two queues, and their tags begin at 1. */
static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    uint64_t qos = (tag - 1) % ARRAY_LEN(queue_names);

    BUG_ON((answer == CONFIRM_REFUSED) != (qos > 0), "a publish to %s of a silent machine was %s",
           queue_names[qos], qos > 0 ? "confirmed" : "refused");
    machine_of(session->broker)->unanswered--;
}

static void publish_to_both(struct machine *machine, struct session *session)
{
    for (size_t qos = 0; qos < ARRAY_LEN(queue_names); qos++) {
        struct str name = str_from_c(queue_names[qos]);
        const struct message_draft draft = {STR(""), name, STR("\0\0"), name};
        struct broker_shard *here = client_enter(machine);
        const struct queue_record *queue = view_find_queue(catalog_view(session->vhost), name);
        struct draft_parts parts = {0};
        struct message message;

        BUG_ON(!queue, "%s has ended too early", queue_names[qos]);
        BUG_ON(!draft_copy_body(&draft, &parts, here->shard), "the body is too long");
        message = draft_finish(&draft, &parts, here);
        machine->unanswered++;
        session_publish_to(session, &queue->ref, 1, &message);
    }
    outage_await_answer(machine);
}

static void on_closed(struct broker_shard *here, void *context)
{
    (void)context;
    machine_of(here)->unanswered--;
}

void mqtt_outage_check(struct machine *victim, struct machine *other)
{
    static const struct session_events events = {.confirm = on_confirm};
    struct model *model = &victim->world->model;
    struct exclusive_queues_delete delete = {.vhost = client_vhost(victim),
                                             .connection = &model->mqtt_subscriber};
    struct session *session = &model->mqtt_publisher;

    session_open(session, client_enter(other), NULL, client_vhost(other), NULL, &events);
    session->is_confirming = true;
    publish_to_both(other, session);
    publish_to_both(other, session);
    (void)client_enter(other);
    other->unanswered++;
    session_close(session, on_closed, NULL);
    outage_await_answer(other);
    delete.operation = ask_as_subscriber(victim);
    exclusive_queues_delete_start(client_enter(victim), &delete);
}
