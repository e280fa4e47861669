/* SPDX-License-Identifier: Apache-2.0 */
/* The text ends as the server's does, because bridge_has_remote_crashed looks for that. */
#include "links/endpoint/silent_refusal.h"

#include <stdio.h>

/* The names that a refusal may quote, and its most likely code. */
struct subject {
    struct str name;
    struct str source; /* of a binding */
    int code;
};

static struct subject declared(struct str name, bool is_passive)
{
    return (struct subject){.name = name,
                            .code = is_passive ? AMQP_NOT_FOUND : AMQP_PRECONDITION_FAILED};
}

static struct subject subject_of(uint32_t method, const union amqp_args *args)
{
    switch (method) {
    case AMQP_QUEUE_DECLARE:
        return declared(args->queue_declare.queue, args->queue_declare.passive);
    case AMQP_EXCHANGE_DECLARE:
        return declared(args->exchange_declare.exchange, args->exchange_declare.passive);
    case AMQP_QUEUE_DELETE:
        return declared(args->queue_delete.queue, false);
    case AMQP_EXCHANGE_DELETE:
        return declared(args->exchange_delete.exchange, false);
    case AMQP_QUEUE_BIND:
        return (struct subject){args->queue_bind.queue, args->queue_bind.exchange, AMQP_NOT_FOUND};
    case AMQP_QUEUE_UNBIND:
        return (struct subject){args->queue_unbind.queue, args->queue_unbind.exchange,
                                AMQP_NOT_FOUND};
    case AMQP_EXCHANGE_BIND:
        return (struct subject){args->exchange_bind.destination, args->exchange_bind.source,
                                AMQP_NOT_FOUND};
    default:
        return (struct subject){0};
    }
}

void silent_refusal_expect(struct silent_refusal *refusal, const struct end *end, uint32_t method,
                           const union amqp_args *args)
{
    struct subject subject = subject_of(method, args);

    refusal->code = 0;
    if (subject.code == 0 ||
        (end_can_refuse(end, subject.name) && end_can_refuse(end, subject.source)))
        return;
    refusal->code = subject.code;
    snprintf(refusal->text, sizeof refusal->text,
             "RabbitMQ has refused %s of '%.*s'%s, and cannot give its reason for names outside "
             "ASCII: INTERNAL_ERROR",
             amqp_method_find(method)->name, STR_ARG(subject.name),
             subject.code == AMQP_NOT_FOUND ? " (not found?)" : "");
}
