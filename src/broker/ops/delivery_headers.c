/* SPDX-License-Identifier: Apache-2.0 */
/* A consumer needs only the permission to read, so it must not set a header that the broker acts on. */
#include "broker/ops/delivery_headers.h"

#include "base/err.h"
#include "base/text.h"
#include "broker/ops/operation_delivery.h"
#include "broker/state/queue_names.h"
#include "core/amqp10/annotate.h"
#include "core/amqp10/fields.h"

#define RESERVED_NAMES                                                                             \
    "x-acquired-count x-basic-type x-biography x-cache-ttl x-cc x-correlation-id x-death "         \
    "x-deduplication-header x-delay x-delivery-count x-exchange x-message-id x-original-exchange " \
    "x-original-routing-key x-received-from x-reply-to-topic x-routed-by x-routing-key"
#define RESERVED_PREFIXES                                                                          \
    "x-amqp-1.0- x-first-death- x-last-death- x-last-value- x-mqtt- x-opt- x-recent-history- "     \
    "x-shovelled x-stream- x-tokki-"

static bool is_reserved(struct str name)
{
    for (struct str prefixes = STR(RESERVED_PREFIXES); prefixes.len > 0;)
        if (str_starts_with(name, text_cut(&prefixes, ' ')))
            return true;
    return str_has_word(STR(RESERVED_NAMES), name);
}

static bool steers_queue(const struct queue_effective *queue, struct str name)
{
    return str_equals(name, queue->group_header) || str_equals(name, queue->fair_header) ||
           str_equals(name, queue->rate_header) || str_equals(name, queue->last_value_header);
}

/* A subscription knows the name of its queue, which saves the costly search by handle. */
static bool find_queue_name(const struct session *session, struct queue_ref queue, struct str *name)
{
    LIST_FOR_EACH (link, &session->subscriptions) {
        const struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);

        *name = subscription->queue_name;
        if (subscription->queue.incarnation == queue.incarnation)
            return true;
    }
    return queue_names_find(session->broker, session->vhost, queue, name);
}

static struct queue_effective settings_of(const struct session *session, struct queue_ref queue)
{
    const struct vhost_view *view = broker_view(session->broker, session->vhost);
    struct str name;
    const struct queue_record *record =
        find_queue_name(session, queue, &name) ? view_find_queue(view, name) : NULL;

    return record
               ? policy_queue_effective(&session->broker->policies, view, name, record->arguments)
               : QUEUE_EFFECTIVE_DEFAULTS;
}

static int check_names(const struct queue_effective *queue, struct str headers,
                       struct refusal *refusal)
{
    struct table_value value;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &value)) {
        if (!str_starts_with(name, STR("x-")) || !str_is_utf8(name))
            return refuse(
                refusal, REFUSAL_PRECONDITION_FAILED,
                "cannot attach the header '%.*s': its name must be text that begins with 'x-'",
                STR_ARG(name));
        if (is_reserved(name) || steers_queue(queue, name))
            return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                          "cannot attach the header '%.*s': the broker uses it", STR_ARG(name));
    }
    return 0;
}

static int refuse_size(struct refusal *refusal)
{
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "cannot attach more than %u headers or %u bytes to a delivery",
                  AMQP10_ANNOTATION_KEYS_MAX, AMQP10_ANNOTATIONS_MAX);
}

int delivery_attach_headers(struct session *session, uint64_t tag, struct str headers,
                            struct refusal *refusal)
{
    uint8_t bytes[AMQP10_ANNOTATIONS_MAX];
    struct writer annotations = writer_of(bytes, sizeof bytes);
    struct queue_effective queue;
    struct ledger_run delivery;

    if (!ledger_find(&session->ledger, tag, &delivery))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "unknown delivery tag %llu",
                      (unsigned long long)tag);
    if (delivery.queue.type == QUEUE_STREAM)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "cannot attach headers to a message of a stream");
    queue = settings_of(session, delivery.queue);
    if (check_names(&queue, headers, refusal) != 0)
        return ERR_REFUSED;
    amqp10_put_table(&annotations, headers, AMQP10_SYMBOL);
    if (annotations.failed || !amqp10_annotations_are_valid(writer_text(&annotations)))
        return refuse_size(refusal);
    session_note_activity(session);
    session_annotate(session, tag, writer_text(&annotations), true);
    return 0;
}

int delivery_attach_by_name(struct session *session, struct str name, struct str arguments,
                            struct refusal *refusal)
{
    uint8_t bytes[AMQP10_ANNOTATIONS_MAX];
    struct writer headers = writer_of(bytes, sizeof bytes);
    struct str rest = name;
    struct str key;
    uint64_t tag;

    if (!text_skip(&rest, STR(DELIVERY_HEADER_PREFIX)) ||
        !text_to_number(text_cut(&rest, '.'), UINT64_MAX, &tag) ||
        (rest.len > 0 ? !memchr(rest.data, '=', rest.len) : arguments.len == 0))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "to attach headers, declare " DELIVERY_HEADER_PREFIX
                      "TAG.NAME=TEXT, or " DELIVERY_HEADER_PREFIX "TAG with arguments");
    if (rest.len == 0)
        return delivery_attach_headers(session, tag, arguments, refusal);
    key = text_cut(&rest, '=');
    table_put_longstr(&headers, key, rest);
    table_copy_without(&headers, arguments, &key, 1);
    return headers.failed ? refuse_size(refusal)
                          : delivery_attach_headers(session, tag, writer_text(&headers), refusal);
}
