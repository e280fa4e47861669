/* SPDX-License-Identifier: Apache-2.0 */
/* AMQP cannot list bindings, but a server refuses to delete an exchange "if unused" while it has one. */
#include "links/run/upstream_mark.h"

#include "links/run/upstream_claim.h"

static struct str identity_at(const struct end *upstream, char text[UPSTREAM_CLAIM_ID_BYTES])
{
    return upstream_claim_identity(upstream->owner.site->broker->node, text);
}

void upstream_mark_add(struct end *upstream, const char *queue)
{
    char text[UPSTREAM_CLAIM_ID_BYTES];
    char arguments[64];
    struct writer w = writer_of(arguments, sizeof arguments);
    const struct amqp_queue_bind mark = {.queue = str_from_c(queue),
                                         .exchange = str_from_c(queue),
                                         .routing_key = identity_at(upstream, text)};

    if (mark.routing_key.len == 0)
        return;
    table_put_longstr(&w, STR("x-internal-purpose"), STR("federation"));
    end_try(upstream, AMQP_EXCHANGE_DECLARE,
            &(struct amqp_exchange_declare){.exchange = mark.exchange,
                                            .type = STR("fanout"),
                                            .durable = true,
                                            .auto_delete = true,
                                            .internal = true,
                                            .arguments = writer_text(&w)},
            NULL);
    end_try(upstream, AMQP_QUEUE_BIND, &mark, NULL);
}

void upstream_mark_remove(struct end *upstream, const char *queue, end_replied *then)
{
    char text[UPSTREAM_CLAIM_ID_BYTES];
    const struct amqp_queue_unbind mark = {.queue = str_from_c(queue),
                                           .exchange = str_from_c(queue),
                                           .routing_key = identity_at(upstream, text)};

    end_try(upstream, AMQP_QUEUE_UNBIND, &mark, NULL);
    end_try(upstream, AMQP_EXCHANGE_DELETE,
            &(struct amqp_exchange_delete){.exchange = mark.exchange, .if_unused = true}, then);
}

bool upstream_mark_has_others(const struct end_reply *reply)
{
    return reply->code == AMQP_PRECONDITION_FAILED;
}
