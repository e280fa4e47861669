/* SPDX-License-Identifier: Apache-2.0 */
/* One table has the name of each reason for a drop, and its line in the log. */
#include "broker/state/drops.h"

#include "base/log.h"
#include "broker/state/node.h"
#include "broker/state/service.h"

/* The log limits the rate of each text by itself, so a flood of one reason does not hide another. */
static const struct {
    const char *name;
    const char *object;
    const char *text;
} reasons[DROP_REASONS] = {
    [DROP_DEAD_LETTER_CYCLE] =
        {"dead_letter_cycle", "queue",
         "a dead letter is dropped, because it would return to a queue in which it has died "
         "without being rejected; break the cycle of dead-letter exchanges"},
    [DROP_DEAD_LETTER_UNROUTABLE] =
        {"dead_letter_unroutable", "queue",
         "a dead letter is dropped, because the dead-letter exchange is missing or routes it "
         "nowhere; declare the exchange and bind a queue to it"},
    [DROP_DEAD_LETTER_REFUSED] =
        {"dead_letter_refused", "queue",
         "a dead letter is dropped, because a target queue is full or unavailable; check that "
         "queue, or use the dead-letter strategy at-least-once"},
    [DROP_DELIVERY_LIMIT] =
        {"delivery_limit", "queue",
         "a message is dropped, because it has exceeded the delivery limit of its queue; give the "
         "queue a dead-letter exchange to keep such messages"},
    [DROP_DELAYED_UNDELIVERABLE] =
        {"delayed_undeliverable", "exchange",
         "a delayed message is dropped, because no queue took it when its time had come; check "
         "the bindings of the exchange and their queues"},
    [DROP_TOO_COSTLY] =
        {"too_costly", "exchange",
         "an event, a trace or a message from an exchange that remembers is not passed on, because "
         "routing it takes too many steps or its copies do not fit into max-bytes; use fewer CC "
         "keys, headers or bindings"},
    [DROP_MQTT_TOO_LARGE] = {"mqtt_too_large", "client_id",
                             "a message is too large for an MQTT client and is dropped; raise the "
                             "client's Maximum Packet Size, or publish smaller messages"},
    [DROP_MQTT_INVALID_TOPIC] = {"mqtt_invalid_topic", "client_id",
                                 "a routing key is not a valid MQTT topic, so its message is "
                                 "dropped; publish with a key that is one"},
    [DROP_MQTT_WILL] = {"mqtt_will", "error",
                        "an MQTT will message could not be published and is lost; check what "
                        "the error names"},
    [DROP_DIRECT_REPLY] = {"direct_reply", "cause",
                           "a direct reply is dropped, because it has no queue to wait in; use a "
                           "reply queue for answers that must arrive"},
    [DROP_INTERNAL_OVERFLOW] = {.name = "internal_overflow"},
};

/* Owner: the node. Thread: any. */
struct drops {
    _Atomic uint64_t totals[DROP_REASONS];
};

static struct drops *drops_of(const struct node *node)
{
    return node->services[SERVICE_DROPS];
}

void drops_init(struct node *node)
{
    node_service_new(node, SERVICE_DROPS, sizeof(struct drops));
}

void drops_count(const struct node *node, enum drop_reason reason, uint64_t count)
{
    atomic_fetch_add_explicit(&drops_of(node)->totals[reason], count, memory_order_relaxed);
}

void drops_note(const struct node *node, enum drop_reason reason, struct str vhost,
                struct str object)
{
    drops_count(node, reason, 1);
    log_warn_rarely(reasons[reason].text, "%s='%.*s' vhost='%.*s' reason=%s",
                    reasons[reason].object, STR_ARG(object), STR_ARG(vhost), reasons[reason].name);
}

uint64_t drops_total(const struct node *node, enum drop_reason reason)
{
    return atomic_load_explicit(&drops_of(node)->totals[reason], memory_order_relaxed);
}

const char *drop_reason_name(enum drop_reason reason)
{
    return reasons[reason].name;
}
