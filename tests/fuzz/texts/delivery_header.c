/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the queue name by which a consumer attaches a header to a delivery. */
#include "checks.h"
#include "core/amqp10/types.h"
#include "broker/ops/delivery_headers.h"
#include "base/err.h"
#include "base/text.h"
#include "broker/ops/operation_delivery.h"
#include "broker/state/queue_names.h"
#include "core/amqp10/annotate.h"
#include "core/amqp10/fields.h"

#define OPEN_TAG 1U

static void check_attached(uint64_t tag, struct str annotations)
{
    struct amqp10_value map = amqp10_decode(annotations);

    BUG_ON(tag != OPEN_TAG, "another delivery gets the header");
    BUG_ON(amqp10_find(&map, STR("x-death")).type != AMQP10_NULL, "a consumer sets x-death");
}

/* The session has no broker, so its queue has the default settings. */
#define broker_view(broker, vhost) ((const struct vhost_view *)NULL)
#define queue_names_find(broker, vhost, queue, name) false
#define session_note_activity(session) (void)(session)
#define session_annotate(session, tag, annotations, is_for_any_queue)                              \
    check_attached(tag, annotations)
#include "broker/ops/delivery_headers.c"

void check_delivery_header(struct str name)
{
    static struct session session;
    struct refusal refusal = {0};

    if (name.len > UINT8_MAX || !str_starts_with(name, STR(DELIVERY_HEADER_PREFIX)))
        return;
    list_init(&session.subscriptions);
    if (!ledger_has(&session.ledger, OPEN_TAG))
        ledger_add(&session.ledger, OPEN_TAG, (struct queue_ref){0}, (struct consumer_ref){0}, 0);
    BUG_ON(delivery_attach_by_name(&session, name, STR("\3x-at\1"), &refusal) != 0 &&
               refusal.text[0] == '\0',
           "a header is refused without a reason");
}
