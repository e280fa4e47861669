/* SPDX-License-Identifier: Apache-2.0 */
/* The queue, exchange or other node behind the address of a link. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "base/percent.h"
#include "broker/exchange/divided.h"
#include "broker/ops/divided_consume.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "broker/session/deliver.h"
#include "broker/session/whole_key.h"
#include "core/table.h"
#include "proto/amqp10/management.h"

/* A stream wants a prefetch count. Credit is what limits its deliveries. */
#define STREAM_PREFETCH UINT16_MAX
#define ARGUMENTS_MAX 65536U

static struct progress *progress_of(const struct amqp10_link *link)
{
    return &link->conn->progress;
}

static const struct vhost_view *view_of(const struct amqp10_link *link)
{
    return broker_view(link->session->core.broker, link->session->core.vhost);
}

static enum handled refuse_link(struct amqp10_link *link, enum refusal_code code, const char *text)
{
    refuse(&progress_of(link)->refusal, code, "%s", text);
    return DONE;
}

/* For names that the broker makes, which are short. */
static void set_queue_address(struct amqp10_link *link, struct str name)
{
    uint8_t bytes[4 * REPLY_TO_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);

    writer_str(&w, STR("/queues/"));
    percent_encode(&w, name);
    link->address_text = str_dup(writer_text(&w));
}

/* ---- declaring ---- */

static enum handled declare(struct amqp10_link *link, struct queue_declare request)
{
    request.vhost = link->session->core.vhost;
    request.operation = progress_operation(progress_of(link), STAGE_DECLARED);
    queue_declare_start(link->session->core.broker, &request);
    return AGAIN;
}

/* A queue that is there is used as it is. */
static enum handled declare_if_missing(struct amqp10_link *link, bool durable)
{
    struct progress *progress = progress_of(link);
    struct str name = link->address.key;

    if (progress->stage >= STAGE_DECLARED || view_find_queue(view_of(link), name) ||
        divided_first_queue(link->session->core.broker, link->session->core.vhost, name) ||
        name_check_queue(name, &progress->refusal) != 0)
        return DONE;
    return declare(link, (struct queue_declare){.name = name, .durable = durable});
}

static enum handled declare_own(struct amqp10_link *link)
{
    struct progress *progress = progress_of(link);
    struct bind bind = {.vhost = link->session->core.vhost,
                        .source = link->address.exchange,
                        .routing_key = link->address.key,
                        .destination = progress_queue_name(progress, STR("amq.gen-"))};
    struct str long_key;

    if (progress->stage < STAGE_DECLARED)
        return declare(link, (struct queue_declare){.name = bind.destination,
                                                    .exclusive = true,
                                                    .is_server_named = true,
                                                    .place_here = true});
    if (!link->own_queue.data)
        link->own_queue = str_dup(bind.destination);
    if (link->address.is_queue || progress->stage >= STAGE_BOUND)
        return DONE;
    bind.operation = progress_operation(progress, STAGE_BOUND);
    long_key = amqp10_address_long_key(&link->address, link->address_text);
    bind.arguments = whole_key_table(long_key);
    bind_start(link->session->core.broker, &bind);
    str_free(bind.arguments);
    str_free(long_key);
    return AGAIN;
}

/* ---- targets ---- */

static int check_write_permission(const struct amqp10_link *link, struct refusal *refusal)
{
    const struct session *core = &link->session->core;

    return check_permission(session_requester(core), core->vhost, PERMISSION_WRITE, "exchange",
                            link->address.exchange, refusal);
}

/* Each publish is checked again. */
static int check_target(const struct amqp10_link *link, struct refusal *refusal)
{
    const struct amqp10_address *address = &link->address;
    const struct session *core = &link->session->core;
    const struct exchange *exchange = view_find_exchange(view_of(link), address->exchange);
    struct requester by = session_requester(core);
    int rc = check_write_permission(link, refusal);
    struct str long_key;

    if (rc != 0)
        return rc;
    if (!exchange)
        return refuse_no_exchange(refusal, address->exchange, core->vhost);
    if (exchange->internal)
        return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                      "forbidden to publish to internal exchange '%.*s' in vhost '%.*s'",
                      STR_ARG(address->exchange), STR_ARG(core->vhost->name));
    if (address->is_queue && !view_find_queue(view_of(link), address->key) &&
        !str_starts_with(address->key, STR(REPLY_TO_PREFIX)))
        return refuse_no_queue(refusal, address->key, core->vhost);
    if (address->has_subject)
        return 0;
    long_key = amqp10_address_long_key(address, link->address_text);
    rc = check_topic(by, core->vhost, PERMISSION_WRITE, exchange,
                     long_key.data ? long_key : address->key, refusal);
    str_free(long_key);
    return rc;
}

/* ---- sources ---- */

static struct str queue_of(const struct amqp10_link *link)
{
    return link->own_queue.data ? link->own_queue : link->address.key;
}

static struct str tag_of(const struct amqp10_link *link)
{
    return str_valid_utf8(str_of(link->name.data, MIN(link->name.len, (size_t)UINT8_MAX)));
}

static void on_consuming(struct operation *operation, struct broker_shard *here)
{
    struct subscription *subscription =
        CONTAINER_OF(operation, struct consume, operation)->subscription;
    struct amqp10_link *link = operation->context;

    if (subscription)
        outgoing_subscribe(link, subscription);
    operation->context = progress_of(link);
    progress_done(operation, here);
}

static void start_consumer(struct amqp10_link *link, struct consume *consume)
{
    consume->session = &link->session->core;
    consume->tag = tag_of(link);
    consume->needs_credit = true;
    consume->no_ack = link->mode == SEND_SETTLED && !link->out.is_stream;
    consume->prefetch = link->out.is_stream ? STREAM_PREFETCH : 0;
    consume->operation = progress_operation(progress_of(link), STAGE_COMPLETE);
    consume->operation.done = on_consuming;
    consume->operation.context = link;
    divided_consume_start(consume->session->broker, consume);
}

static enum handled consume_with_terms(struct amqp10_link *link, const struct frame *attach,
                                       const struct fields *source)
{
    struct amqp10_value priority =
        amqp10_find(&attach->fields.at[ATTACH_PROPERTIES], STR("rabbitmq:priority"));
    struct amqp10_value timeout =
        amqp10_find(&attach->fields.at[ATTACH_PROPERTIES], STR("rabbitmq:consumer-timeout"));
    struct writer arguments = writer_of(mem_alloc(ARGUMENTS_MAX), ARGUMENTS_MAX);
    struct consume consume = {.queue_name = queue_of(link)};

    if (amqp10_is_integer(&priority)) {
        consume.priority = (int32_t)priority.integer;
        table_put_i32(&arguments, STR("x-priority"), consume.priority);
    }
    if (amqp10_is_integer(&timeout) && timeout.integer >= 0)
        table_put_i64(&arguments, STR("x-consumer-timeout"), timeout.integer);
    filter_fini(&link->out.filter);
    if (!link->out.is_stream ||
        filter_read(&source->at[SOURCE_FILTER], link->conn->settings->permits_undescribed_filters,
                    &link->out.filter, &arguments, &progress_of(link)->refusal) == 0) {
        consume.arguments = writer_text(&arguments);
        start_consumer(link, &consume);
    }
    mem_free(arguments.start);
    return AGAIN;
}

static enum handled consume_from(struct amqp10_link *link, const struct frame *attach,
                                 const struct fields *source)
{
    const struct session *core = &link->session->core;
    struct str name = divided_queue_to_read(core->broker, core->vhost, queue_of(link));
    const struct queue_record *queue = view_find_queue(view_of(link), name);

    link->out.is_stream = queue && queue->ref.type == QUEUE_STREAM;
    /* A JMS browser asks for this, and must not take the messages away. */
    if (queue && !link->out.is_stream && !link->own_queue.data &&
        str_equals(source->at[SOURCE_DISTRIBUTION].bytes, STR("copy")))
        return refuse_link(link, REFUSAL_NOT_IMPLEMENTED,
                           "only streams have the distribution-mode 'copy'");
    if (!session_has_room(core))
        return refuse_link(link, REFUSAL_RESOURCE_ERROR,
                           "the session has reached consumer_max_per_channel");
    return consume_with_terms(link, attach, source);
}

/* ---- other nodes ---- */

static bool has_capability(const struct fields *terminus, struct str name)
{
    const struct amqp10_value *capabilities =
        &terminus
             ->at[terminus->kind == TERMINUS_SOURCE ? SOURCE_CAPABILITIES : TARGET_CAPABILITIES];
    struct amqp10_items items = amqp10_items_of(capabilities);
    struct amqp10_value one = *capabilities;

    while (!str_equals(amqp10_text(&one), name))
        if (!amqp10_next(&items, &one))
            return false;
    return true;
}

static enum handled prepare_replies(struct amqp10_link *link)
{
    struct session *core = &link->session->core;
    char name[REPLY_TO_MAX];

    if (link->mode != SEND_SETTLED)
        return refuse_link(link, REFUSAL_SYNTAX_ERROR,
                           "a volatile queue needs the snd-settle-mode 'settled'");
    link->node = NODE_REPLIES;
    outgoing_subscribe(link, session_subscribe_to_replies(core, tag_of(link)));
    set_queue_address(link, reply_address_format(link->out.subscription, name));
    return DONE;
}

static enum handled prepare_management(struct amqp10_link *link)
{
    link->node = NODE_MANAGEMENT;
    link->address_text = str_dup(MANAGEMENT_ADDRESS);
    if (link->is_outgoing)
        link->mode = SEND_SETTLED;
    else
        link->message_max = MANAGEMENT_REQUEST_MAX;
    return DONE;
}

/* ---- which ---- */

static bool is_long_key_allowed(struct amqp10_link *link, struct str text)
{
    struct str key = amqp10_address_long_key(&link->address, text);
    int rc = whole_key_check(link->session->core.broker, key, &progress_of(link)->refusal);

    str_free(key);
    return rc == 0;
}

static bool read_address(struct amqp10_link *link, struct str text, bool is_dynamic)
{
    struct amqp10_address *address = &link->address;

    if (link->address_text.data)
        return true;
    if (is_dynamic)
        set_queue_address(link, progress_queue_name(progress_of(link), STR("amq.dyn-")));
    if (!amqp10_address_parse(is_dynamic ? link->address_text : text, address) ||
        (link->is_outgoing && !address->is_queue &&
         (!address->is_v1 || address->exchange.len == 0))) {
        refuse(&progress_of(link)->refusal, REFUSAL_SYNTAX_ERROR,
               "bad address '%.*s': %s, with percent-encoded names", STR_ARG(text),
               link->is_outgoing ? "receive from /queues/QUEUE"
                                 : "send to /queues/QUEUE or /exchanges/EXCHANGE/KEY");
        return false;
    }
    if (address->is_v1 && !link->conn->settings->permits_address_v1) {
        refuse(&progress_of(link)->refusal, REFUSAL_SYNTAX_ERROR,
               "amqp_address_v1_not_permitted: '%.*s' must begin with /exchanges/ or /queues/",
               STR_ARG(text));
        return false;
    }
    if (address->long_key_bytes > 0 && !is_long_key_allowed(link, text))
        return false;
    if (!is_dynamic)
        link->address_text = str_dup(text);
    return true;
}

static enum handled prepare_fixed(struct amqp10_link *link, const struct frame *attach,
                                  const struct fields *terminus)
{
    bool needs_own =
        terminus->at[TERMINUS_DYNAMIC].number || (link->is_outgoing && !link->address.is_queue);
    struct progress *progress = progress_of(link);

    /* A sender that is refused must not create a queue first. */
    if (needs_own && !link->is_outgoing && progress->stage < STAGE_DECLARED &&
        check_write_permission(link, &progress->refusal) != 0)
        return DONE;
    if (needs_own && declare_own(link) == AGAIN)
        return AGAIN;
    if (link->address.declares &&
        declare_if_missing(link, terminus->at[TERMINUS_DURABLE].number) == AGAIN)
        return AGAIN;
    if (progress->refusal.code != REFUSAL_NONE || progress->stage == STAGE_COMPLETE)
        return DONE;
    if (link->is_outgoing)
        return consume_from(link, attach, terminus);
    check_target(link, &progress->refusal);
    return DONE;
}

enum handled amqp10_prepare_node(struct amqp10_link *link, const struct frame *attach,
                                 const struct fields *terminus)
{
    struct str text = terminus->at[TERMINUS_ADDRESS].bytes;
    bool is_dynamic = terminus->at[TERMINUS_DYNAMIC].number;

    if (is_dynamic && link->is_outgoing && has_capability(terminus, STR(VOLATILE_QUEUE)))
        return prepare_replies(link);
    /* A queue in its place would give each message to only one of the subscribers. */
    if (is_dynamic && has_capability(terminus, STR("temporary-topic")))
        return refuse_link(link, REFUSAL_NOT_IMPLEMENTED, "temporary topics are not supported");
    if (str_equals(text, MANAGEMENT_ADDRESS))
        return prepare_management(link);
    if (!is_dynamic && !link->is_outgoing && text.len == 0) {
        link->node = NODE_RELAY;
        return DONE;
    }
    return read_address(link, text, is_dynamic) ? prepare_fixed(link, attach, terminus) : DONE;
}

/* ---- permissions that have changed ---- */

/* False: the backend has not answered yet. */
static bool detach_if_forbidden(struct amqp10_link *link)
{
    const struct session *core = &link->session->core;
    struct refusal refusal;
    int rc;

    if (link->node != NODE_FIXED || !amqp10_link_is_up(link))
        return true;
    rc = link->is_outgoing ? check_permission(session_requester(core), core->vhost, PERMISSION_READ,
                                              "queue", queue_of(link), &refusal)
                           : check_target(link, &refusal);
    if (rc != 0 && refusal.code == REFUSAL_ACCESS_REFUSED)
        amqp10_link_fail(link, amqp10_condition_of(&refusal), refusal.text);
    core->broker->work++;
    return rc == 0 || refusal.code != REFUSAL_LATER;
}

bool amqp10_detach_forbidden_links(struct amqp10_conn *conn)
{
    bool are_all_known = true;

    LIST_FOR_EACH (in_conn, &conn->sessions)
        LIST_FOR_EACH (at, &SESSION_OF(in_conn, in_conn)->links)
            are_all_known &= detach_if_forbidden(LINK_OF(at, in_session));
    return are_all_known;
}
