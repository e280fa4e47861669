/* SPDX-License-Identifier: Apache-2.0 */
/* The queues and bindings that destinations stand for. */
#include "proto/stomp/conn.h"

#include "base/mem.h"
#include "base/text.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "broker/policy/arguments.h"
#include "broker/session/whole_key.h"
#include "core/table.h"
#include "proto/stomp/mapping.h"

enum stomp_result stomp_read_destination(struct stomp_conn *conn, const struct stomp_frame *frame,
                                         struct stomp_destination *out)
{
    struct str text = stomp_header(frame, STR("destination"));
    bool is_valid = stomp_destination_parse(text, str_from_c(conn->settings->topic_exchange), out);
    struct refusal refusal;

    if (is_valid && out->long_key.len > 0 &&
        whole_key_check(conn->client.broker, out->long_key, &refusal) != 0)
        return stomp_reject(conn, "Invalid destination", "%s\n", refusal.text);
    if (is_valid && out->kind != STOMP_TO_TEMP_QUEUE)
        return FRAME_DONE;
    if (is_valid)
        return stomp_reject(conn, "Invalid destination",
                            "'%.*s' is not a valid destination for '%.*s'\n", STR_ARG(text),
                            STR_ARG(frame->command));
    if (!text.data)
        return stomp_reject(conn, "Missing destination",
                            "\"%.*s\" must include a 'destination' header\n",
                            STR_ARG(frame->command));
    if (out->type)
        return stomp_reject(conn, "Invalid destination", "'%.*s' is not a valid %s destination\n",
                            STR_ARG(out->path), out->type);
    return stomp_reject(conn, "Unknown destination",
                        "'%.*s' is not a valid destination.\nValid destination types are: "
                        "/temp-queue, /exchange, /topic, /queue, /amq/queue, /reply-queue/.\n",
                        STR_ARG(text));
}

bool stomp_is_durable(const struct stomp_frame *frame)
{
    return stomp_flag(frame, STR("durable"), false) || stomp_flag(frame, STR("persistent"), false);
}

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    struct stomp_conn *conn = STOMP_OF((struct client *)operation->context, client);
    const struct queue_declare *request = CONTAINER_OF(operation, struct queue_declare, operation);

    conn->progress.has_new_queue = request->was_created && conn->progress.queue.data;
    stomp_operation_done(operation, here);
}

static void copy_arguments(struct writer *w, struct str table, bool of_rabbitmq)
{
    struct str headers =
        STR("x-dead-letter-exchange x-dead-letter-routing-key x-expires x-max-age x-max-length "
            "x-max-length-bytes x-max-priority x-message-ttl x-queue-type "
            "x-stream-filter-size-bytes x-stream-max-segment-size-bytes");
    struct table_value value;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, table);
    while (table_next(&iter, &name, &value))
        if (str_has_word(headers, name) == of_rabbitmq)
            table_put(w, name, &value);
}

static bool is_equivalent(const struct queue_record *queue, struct str arguments)
{
    struct refusal ignored;

    return arguments_compare_queue(queue, queue->durable, queue->auto_delete, arguments, STR(""),
                                   &ignored) == 0;
}

/* RabbitMQ takes only some arguments from headers, so its clients need not agree on the others. If only those differ from
 * the queue's, the request gets the queue's. */
static void start_declare(struct broker_shard *here, struct queue_declare request)
{
    const struct queue_record *queue =
        view_find_queue(broker_view(here, request.vhost), request.name);
    struct writer w = {0};

    if (queue && !is_equivalent(queue, request.arguments)) {
        size_t room = request.arguments.len + queue->arguments.len;

        w = writer_of(mem_alloc(room), room);
        copy_arguments(&w, request.arguments, true);
        copy_arguments(&w, queue->arguments, false);
        if (is_equivalent(queue, writer_text(&w)))
            request.arguments = writer_text(&w);
    }
    queue_declare_start(here, &request);
    mem_free(w.start);
}

/* `request` has the defaults, which the frame's headers change. */
static enum stomp_result declare(struct stomp_conn *conn, const struct stomp_frame *frame,
                                 struct queue_declare request)
{
    uint8_t table[STOMP_TABLE_MAX];
    struct writer w = writer_of(table, sizeof table);
    const struct stomp_header *wrong = stomp_read_queue_arguments(frame, &w);
    struct refusal refusal;

    if (name_check_queue(request.name, &refusal) != 0)
        return stomp_refuse(conn, &refusal);
    if (wrong)
        return stomp_reject_header(conn, wrong->name);
    request.vhost = conn->session.vhost;
    request.arguments = str_of(table, writer_len(&w));
    request.exclusive = stomp_flag(frame, STR("exclusive"), request.exclusive);
    request.auto_delete = stomp_flag(frame, STR("auto-delete"), request.auto_delete);
    request.operation = stomp_operation(conn, STAGE_DECLARED);
    request.operation.done = on_declared;
    start_declare(conn->client.broker, request);
    return FRAME_AGAIN;
}

/* ---- /queue/ ---- */

/* Fills `*at` with where the hash is, or belongs. */
static bool find_declared(const struct stomp_declared *declared, uint64_t hash, size_t *at)
{
    *at = 0;
    for (size_t above = declared->count; *at < above;) {
        size_t middle = *at + (above - *at) / 2;
        if (declared->hashes[middle] < hash)
            *at = middle + 1;
        else
            above = middle;
    }
    return *at < declared->count && declared->hashes[*at] == hash;
}

static void insert_declared(struct stomp_declared *declared, uint64_t hash, size_t at)
{
    declared->hashes = mem_resize(declared->hashes, (declared->count + 1) * sizeof hash);
    memmove(&declared->hashes[at + 1], &declared->hashes[at], (declared->count - at) * sizeof hash);
    declared->hashes[at] = hash;
    declared->count++;
}

/* As in RabbitMQ, durable:false also makes exclusive and auto-delete the defaults. RabbitMQ reads persistent:false in the same way,
 * and so loses the messages when their sender leaves. Here that header only accepts a transient queue that exists. */
static struct queue_declare shared_defaults(const struct stomp_conn *conn,
                                            const struct stomp_frame *frame, struct str name)
{
    const struct queue_record *queue =
        view_find_queue(broker_view(conn->client.broker, conn->session.vhost), name);
    bool is_durable =
        stomp_flag(frame, STR("durable"),
                   !queue || queue->durable || stomp_flag(frame, STR("persistent"), true));

    return (struct queue_declare){.name = name,
                                  .durable = is_durable,
                                  .exclusive = !is_durable && (!queue || queue->exclusive),
                                  .auto_delete = !is_durable && (!queue || queue->auto_delete)};
}

enum stomp_result stomp_declare_shared(struct stomp_conn *conn, const struct stomp_frame *frame,
                                       struct str name)
{
    uint64_t hash = str_hash(name, conn->client.base.id);
    size_t at;
    bool is_known = find_declared(&conn->declared, hash, &at);

    if (conn->progress.stage < STAGE_DECLARED && (!is_known || conn->progress.has_missed_queue))
        return declare(conn, frame, shared_defaults(conn, frame, name));
    conn->progress.has_skipped_declare = conn->progress.stage == STAGE_NEW;
    if (!is_known) {
        insert_declared(&conn->declared, hash, at);
        stomp_keep(conn, sizeof hash);
    }
    return FRAME_DONE;
}

/* ---- /topic/ and /exchange/ ---- */

/* The first name stays when the declare is repeated: the authorization backend was asked about that one. */
static struct str keep_name(struct stomp_conn *conn, struct str name)
{
    if (!conn->progress.queue.data)
        conn->progress.queue = str_dup(name);
    return conn->progress.queue;
}

static enum stomp_result declare_for_subscription(struct stomp_conn *conn,
                                                  const struct stomp_frame *frame,
                                                  const struct stomp_destination *destination)
{
    struct queue_declare request = {.durable = stomp_is_durable(frame), .auto_delete = true};
    struct str name = stomp_header(frame, STR("x-queue-name"));
    char text[GENERATED_NAME_MAX];

    if (name.len > STOMP_NAME_MAX || !str_is_utf8(name))
        return stomp_reject_header(conn, STR("x-queue-name"));
    if (name.len == 0 && request.durable) {
        name = stomp_durable_queue_name(destination->key, stomp_header(frame, STR("id")), text);
    } else if (name.len == 0) {
        name = name_generate(STR(STOMP_QUEUE_PREFIX), text);
        /* Exclusive, so that it also goes when the binding fails and it never gets its consumer. */
        request.exclusive =
            destination->kind == STOMP_TO_EXCHANGE || stomp_flag(frame, STR("auto-delete"), true);
        request.is_server_named = true;
        request.place_here = true;
    }
    request.name = keep_name(conn, name);
    return declare(conn, frame, request);
}

enum stomp_result stomp_declare_bound(struct stomp_conn *conn, const struct stomp_frame *frame,
                                      const struct stomp_destination *destination)
{
    struct bind request = {
        .vhost = conn->session.vhost,
        .source = destination->exchange,
        .destination = conn->progress.queue,
        .routing_key = destination->key,
    };

    if (conn->progress.stage >= STAGE_BOUND)
        return FRAME_DONE;
    if (conn->progress.stage < STAGE_DECLARED)
        return declare_for_subscription(conn, frame, destination);
    request.operation = stomp_operation(conn, STAGE_BOUND);
    request.arguments = whole_key_table(destination->long_key);
    bind_start(conn->client.broker, &request);
    str_free(request.arguments);
    return FRAME_AGAIN;
}

enum stomp_result stomp_delete_new_queue(struct stomp_conn *conn)
{
    const struct queue_record *queue = view_find_queue(
        broker_view(conn->client.broker, conn->session.vhost), conn->progress.queue);
    /* Another client may have subscribed meanwhile, but a quorum queue refuses that condition. */
    struct queue_delete request = {.vhost = conn->session.vhost,
                                   .name = conn->progress.queue,
                                   .if_unused = !queue || queue->ref.type != QUEUE_QUORUM};

    conn->progress.has_new_queue = false;
    request.operation = stomp_operation(conn, STAGE_COMPLETE);
    queue_delete_start(conn->client.broker, &request);
    return FRAME_AGAIN;
}

/* ---- /temp-queue/ ---- */

enum stomp_result stomp_declare_temporary(struct stomp_conn *conn)
{
    struct queue_declare request = {.vhost = conn->session.vhost,
                                    .exclusive = true,
                                    .auto_delete = true,
                                    .is_server_named = true,
                                    .place_here = true};
    char text[GENERATED_NAME_MAX];

    if (conn->progress.stage >= STAGE_REPLY_QUEUE_DECLARED)
        return FRAME_DONE;
    request.name = keep_name(conn, name_generate(STR("amq.gen-"), text));
    request.operation = stomp_operation(conn, STAGE_REPLY_QUEUE_DECLARED);
    queue_declare_start(conn->client.broker, &request);
    return FRAME_AGAIN;
}
