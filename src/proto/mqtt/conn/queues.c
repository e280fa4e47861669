/* SPDX-License-Identifier: Apache-2.0 */
/* Declaring, consuming and binding the queues of a session. */
#include "proto/mqtt/conn/queues.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "broker/session/far.h"
#include "broker/state/names.h"
#include "core/catalog/binding.h"
#include "core/catalog/replicated.h"
#include "core/routing/topic.h"
#include "core/table.h"
#include "proto/mqtt/conn/conn.h"
#include "proto/mqtt/conn/delivery.h"

#include <stdio.h>

#define VARIANT_MAX 99U
/* A variant is the number in a queue's name. This bit marks a random one (adapt_queue_names); the others are at most VARIANT_MAX. */
#define VARIANT_RANDOM 0x80000000U
#define ARGUMENTS_ROOM 64U
#define BINDING_KEY_ROOM (32U + UINT8_MAX)
/* No filter has this spelling, so all of them count as others. */
#define NO_SPELLING UINT64_MAX

/* ---- names ---- */

static bool is_spare_queue(enum mqtt_queue kind)
{
    return kind >= MQTT_QUEUE_SPARE_QOS0;
}

/* The queue for QoS 1 is the next kind. */
static enum mqtt_queue queue_for_qos0(bool is_spare)
{
    return is_spare ? MQTT_QUEUE_SPARE_QOS0 : MQTT_QUEUE_QOS0;
}

static uint8_t qos_of_queue(enum mqtt_queue kind)
{
    return (uint8_t)(kind - queue_for_qos0(is_spare_queue(kind)));
}

struct str mqtt_queue_name(struct str session_key, uint32_t variant, enum mqtt_queue kind,
                           struct mqtt_name *out)
{
    char suffix[32];

    if (variant == 0)
        snprintf(suffix, sizeof suffix, "qos%u", kind);
    else if (variant & VARIANT_RANDOM) /* Policies often match the end of the name. */
        snprintf(suffix, sizeof suffix, "-%uqos%u", variant, kind);
    else
        snprintf(suffix, sizeof suffix, "qos%u-%u", kind, variant);
    if (variant & VARIANT_RANDOM) /* The variant alone makes the name unique. */
        session_key =
            str_cut_utf8(session_key, UINT8_MAX - strlen(MQTT_QUEUE_PREFIX) - strlen(suffix));
    mqtt_name_join(out, STR(MQTT_QUEUE_PREFIX), session_key, str_from_c(suffix));
    return mqtt_name_str(out);
}

static uint32_t variant_of(const struct mqtt_session *session, enum mqtt_queue kind)
{
    return is_spare_queue(kind) ? session->spare_variant : session->record.variant;
}

struct str mqtt_own_queue_name(const struct mqtt_session *session, enum mqtt_queue kind,
                               struct mqtt_name *out)
{
    return mqtt_queue_name(session->item.key, variant_of(session, kind), qos_of_queue(kind), out);
}

const struct queue_record *mqtt_queue_find(const struct mqtt_session *session, enum mqtt_queue kind)
{
    struct mqtt_name name;

    if (is_spare_queue(kind) && session->spare_variant == 0)
        return NULL;
    return view_find_queue(broker_view(session->shard->broker, session->vhost),
                           mqtt_own_queue_name(session, kind, &name));
}

const struct queue_record *mqtt_any_durable_queue(const struct mqtt_session *session)
{
    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS2; kind++) {
        const struct queue_record *queue = mqtt_queue_find(session, kind);
        if (queue && queue->durable)
            return queue;
    }
    return NULL;
}

bool mqtt_has_usual_queue(const struct mqtt_session *session)
{
    return (session->record.variant & VARIANT_RANDOM) == 0 &&
           (mqtt_queue_find(session, MQTT_QUEUE_QOS0) || mqtt_queue_find(session, MQTT_QUEUE_QOS1));
}

uint32_t mqtt_subscription_queues(const struct mqtt_session *session)
{
    uint32_t queues = 0;

    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1; kind++) {
        const struct queue_record *queue = mqtt_queue_find(session, kind);
        if (queue && queue->durable)
            queues |= 1U << kind;
    }
    return queues;
}

/* Of an older record only this can be told: nothing is left that the client could resume. */
bool mqtt_has_lost_queue(const struct mqtt_session *session)
{
    if (session->record.queues == SESSION_QUEUES_UNKNOWN)
        return !mqtt_any_durable_queue(session) && session->record.shares.len == 0;
    return (session->record.queues & ~mqtt_subscription_queues(session)) != 0;
}

bool mqtt_has_unreachable_queue(const struct mqtt_session *session)
{
    struct broker_shard *here = session->shard->broker;

    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1; kind++) {
        const struct queue_record *queue = mqtt_queue_find(session, kind);

        if (queue && queue->durable && far_is_unlinked(here->node, queue->ref) &&
            !view_find_replicated(broker_view(here, session->vhost), queue->ref.incarnation))
            return true;
    }
    return false;
}

static bool is_topic_binding(const struct vhost_view *view, const struct binding *binding)
{
    const struct exchange *source = view_find_exchange(view, binding->source);

    return source && source->ops == &topic_exchange_ops;
}

/* After a change of mqtt.exchange, all subscriptions are bindings from the former exchange. */
static bool is_bound_elsewhere(const struct mqtt_session *session)
{
    const struct vhost_view *view = broker_view(session->shard->broker, session->vhost);
    bool has_other = false;

    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1; kind++) {
        const struct queue_record *queue = mqtt_queue_find(session, kind);
        const struct binding *binding;
        struct hamt_iter iter;

        if (!queue || !queue->durable)
            continue;
        hamt_iter_init(&iter, &queue->bindings_to);
        while ((binding = view_next_binding_to(view, &iter))) {
            if (str_equals(binding->source, session->shard->exchange))
                return false;
            has_other |= is_topic_binding(view, binding);
        }
    }
    return has_other;
}

bool mqtt_has_lost_subscriptions(const struct mqtt_session *session)
{
    return mqtt_has_lost_queue(session) || is_bound_elsewhere(session);
}

void mqtt_choose_queue_names(struct mqtt_session *session)
{
    session->record.variant = 0;
    while (session->record.variant < VARIANT_MAX &&
           (mqtt_queue_find(session, MQTT_QUEUE_QOS0) || mqtt_queue_find(session, MQTT_QUEUE_QOS1)))
        session->record.variant++;
}

static bool has_exclusive_queue(const struct mqtt_session *session)
{
    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1; kind++) {
        const struct queue_record *queue = mqtt_queue_find(session, kind);
        if (queue && queue->exclusive)
            return true;
    }
    return false;
}

bool mqtt_avoid_foreign_queues(struct mqtt_session *session)
{
    uint32_t variant = session->record.variant;

    if (!has_exclusive_queue(session) || mqtt_any_durable_queue(session))
        return false;
    mqtt_choose_queue_names(session);
    session->is_dirty |= session->record.variant != variant;
    return session->record.variant != variant;
}

static uint32_t random_variant(void)
{
    return (uint32_t)token_generate() | VARIANT_RANDOM;
}

/* The nodes need no etcd for exclusive queues whose names nobody can guess (broker/metadata/ephemeral.h). So a clean session
 * gets such names if it declares its first queue during an outage. */
static void adapt_queue_names(struct mqtt_session *session)
{
    const struct agreed *agreed = session->shard->broker->node->agreed;
    bool needs_random = agreed && session->record.expiry_s == 0 && agreed_is_alone(agreed);

    if (needs_random == ((session->record.variant & VARIANT_RANDOM) != 0) ||
        mqtt_queue_find(session, MQTT_QUEUE_QOS0) || mqtt_queue_find(session, MQTT_QUEUE_QOS1))
        return;
    if (needs_random)
        session->record.variant = random_variant();
    else
        mqtt_choose_queue_names(session);
    mqtt_session_note_change(session);
}

/* ---- queues ---- */

void mqtt_queue_declare_durable(struct mqtt_conn *conn, struct str name,
                                const struct operation *operation)
{
    struct queue_declare request = {
        .operation = *operation, .vhost = conn->channel.vhost, .name = name, .durable = true};
    uint8_t arguments[ARGUMENTS_ROOM];
    struct writer w = writer_of(arguments, sizeof arguments);

    request.is_internal = mqtt_names_state_queue(name);
    if (conn->shard->settings->has_quorum_queues)
        table_put_longstr(&w, STR("x-queue-type"), STR("quorum"));
    else
        request.place_here = true;
    request.arguments = str_of(arguments, writer_len(&w));
    queue_declare_start(conn->client.broker, &request);
}

/* A permission may cover only the usual names. The client then has to wait for the majority, and is told so. */
static void on_declared(struct operation *operation, struct broker_shard *here)
{
    struct refusal outage;

    if (CONTAINER_OF(operation, struct queue_declare, operation)->is_server_named &&
        operation->refusal.code == REFUSAL_ACCESS_REFUSED && agreed_check(here->node, &outage) != 0)
        operation->refusal = outage;
    mqtt_request_done(operation, here);
}

static void declare(struct mqtt_conn *conn, enum mqtt_queue kind, struct str name)
{
    struct queue_declare request = {.operation = client_operation(&conn->client, on_declared),
                                    .vhost = conn->channel.vhost,
                                    .name = name,
                                    .exclusive = true,
                                    .is_server_named =
                                        (variant_of(conn->session, kind) & VARIANT_RANDOM) != 0};
    uint32_t backlog_max = conn->shard->settings->qos0_backlog_max;
    uint8_t arguments[ARGUMENTS_ROOM];
    struct writer w = writer_of(arguments, sizeof arguments);

    if (conn->session->record.expiry_s > 0) {
        mqtt_queue_declare_durable(conn, name, &request.operation);
        return;
    }
    if (qos_of_queue(kind) == 0 && backlog_max > 0)
        table_put_i64(&w, STR("x-max-length"), backlog_max);
    request.arguments = str_of(arguments, writer_len(&w));
    queue_declare_start(conn->client.broker, &request);
}

int mqtt_consume(struct mqtt_conn *conn, struct str name, uint32_t prefetch, operation_step done)
{
    struct consume request = {.session = &conn->channel,
                              .queue_name = name,
                              .tag = name,
                              .no_ack = prefetch == 0,
                              .prefetch = prefetch};

    if (session_find_subscription(&conn->channel, name))
        return 0;
    request.operation = client_operation(&conn->client, done);
    consume_start(conn->client.broker, &request);
    return ERR_AGAIN;
}

void mqtt_queue_count(struct mqtt_conn *conn, enum mqtt_queue kind, operation_step done)
{
    struct mqtt_name name;
    const struct queue_declare request = {.operation = {.done = done, .context = conn},
                                          .vhost = conn->channel.vhost,
                                          .name = mqtt_own_queue_name(conn->session, kind, &name),
                                          .passive = true,
                                          .ignores_owner = true};

    client_wait(&conn->client);
    queue_declare_start(conn->client.broker, &request);
}

/* Only the consumer's context tells a spare queue from the others. */
static void mark_as_spare(struct subscription *consumer, uint8_t qos)
{
    struct mqtt_source *source = mem_resize(consumer->context, sizeof *source);

    *source = (struct mqtt_source){.options = {.qos = qos, .is_spare = true}};
    consumer->context = source;
}

int mqtt_queue_consume(struct mqtt_conn *conn, enum mqtt_queue kind)
{
    struct mqtt_name text;
    struct str name;
    int rc;

    adapt_queue_names(conn->session);
    if (is_spare_queue(kind) && conn->session->spare_variant == 0)
        conn->session->spare_variant = random_variant();
    name = mqtt_own_queue_name(conn->session, kind, &text);
    if (!mqtt_queue_find(conn->session, kind)) {
        declare(conn, kind, name);
        return ERR_AGAIN;
    }
    if (conn->is_connected)
        mqtt_session_set_queues(conn->session, conn->session->record.queues |
                                                   mqtt_subscription_queues(conn->session));
    rc = mqtt_consume(conn, name, qos_of_queue(kind) == 0 ? 0 : conn->window, mqtt_request_done);
    if (rc == 0 && is_spare_queue(kind))
        mark_as_spare(session_find_subscription(&conn->channel, name), qos_of_queue(kind));
    return rc;
}

/* ---- bindings ---- */

/* A walk over the bindings from the MQTT exchange to one queue of a session. */
struct binding_walk {
    const struct vhost_view *view;
    struct hamt_iter iter;
    struct str exchange;
};

static void walk_begin(struct binding_walk *walk, const struct mqtt_conn *conn,
                       enum mqtt_queue kind)
{
    static const struct hamt none;
    const struct mqtt_session *session = conn->session;
    const struct queue_record *queue = mqtt_queue_find(session, kind);

    walk->view = broker_view(session->shard->broker, session->vhost);
    walk->exchange = conn->shard->exchange;
    hamt_iter_init(&walk->iter, queue ? &queue->bindings_to : &none);
}

static const struct binding *walk_next(struct binding_walk *walk)
{
    const struct binding *binding;

    do
        binding = view_next_binding_to(walk->view, &walk->iter);
    while (binding && !str_equals(binding->source, walk->exchange));
    return binding;
}

static struct str key_of(const struct binding *binding)
{
    return long_key_whole(binding->routing_key, binding->arguments);
}

static struct mqtt_options options_of(const struct binding *binding, enum mqtt_queue kind)
{
    struct mqtt_options options = mqtt_options_read(binding->arguments);

    options.is_spare = is_spare_queue(kind);
    if (mqtt_queue_of(&options) != kind)
        options.qos = qos_of_queue(kind);
    return options;
}

/* Unless the record rules it out, each dot of a key may have been a dot in its filter. */
void mqtt_bindings_load(struct mqtt_conn *conn)
{
    uint32_t dots = conn->session->record.has_only_slashes ? 0 : UINT32_MAX;
    const struct binding *binding;
    struct binding_walk walk;

    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1; kind++)
        for (walk_begin(&walk, conn, kind); (binding = walk_next(&walk));)
            mqtt_filters_append(&conn->filters, key_of(binding),
                                mqtt_key_slashes(key_of(binding), dots), options_of(binding, kind));
    mqtt_filters_sort(&conn->filters);
}

/* The bindings of a former mqtt.exchange count too, since their messages are still in the queues. */
int mqtt_bindings_check(struct mqtt_conn *conn, uint32_t variant)
{
    const struct vhost_view *view = broker_view(conn->client.broker, conn->channel.vhost);
    struct mqtt_request *request = conn->request;
    const struct binding *binding;
    struct hamt_iter iter;
    struct mqtt_name name;
    uint32_t seen = 0;
    int rc = 0;

    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1; kind++) {
        const struct queue_record *queue =
            view_find_queue(view, mqtt_queue_name(conn->session_key, variant, kind, &name));
        if (!queue || !queue->durable)
            continue;
        hamt_iter_init(&iter, &queue->bindings_to);
        while (rc == 0 && (binding = view_next_binding_to(view, &iter))) {
            if ((!str_equals(binding->source, conn->shard->exchange) &&
                 !is_topic_binding(view, binding)) ||
                seen++ < request->checked_bindings)
                continue;
            rc = mqtt_check_topic(conn, PERMISSION_READ, key_of(binding), &request->refusal);
            request->checked_bindings += rc == 0;
        }
    }
    return rc;
}

static int start_bind(struct mqtt_conn *conn, struct bind *request)
{
    request->operation = mqtt_request_operation(conn);
    request->vhost = conn->channel.vhost;
    request->source = conn->shard->exchange;
    bind_start(conn->client.broker, request);
    return ERR_AGAIN;
}

static bool has_only_qos(const struct mqtt_options *options)
{
    return mqtt_options_equal(
        *options, (struct mqtt_options){.qos = options->qos, .is_spare = options->is_spare});
}

/* The queue tells QoS 0 and 1, so most bindings of MQTT 3 need no arguments. The caller frees the result. */
static struct str new_arguments(struct str key, const struct mqtt_options *options, bool is_mqtt_5)
{
    size_t room = BINDING_KEY_ROOM + MQTT_OPTIONS_ROOM + LONG_KEY_FIELD_BYTES + key.len;
    struct writer w = writer_of(mem_alloc(room), room);
    char short_key[UINT8_MAX];

    if (is_mqtt_5)
        table_put_longstr(&w, STR("x-binding-key"), long_key_shorten(key, short_key));
    if (is_mqtt_5 || options->qos == 2 || !has_only_qos(options))
        mqtt_options_write(&w, options, true);
    if (key.len > UINT8_MAX)
        table_put_longstr(&w, LONG_KEY_FIELD, key);
    return writer_text(&w);
}

static int add_binding(struct mqtt_conn *conn, struct str key, const struct mqtt_options *options)
{
    char room[UINT8_MAX];
    struct bind request = {.routing_key = long_key_shorten(key, room),
                           .arguments = new_arguments(key, options, conn->version == MQTT_5)};
    struct mqtt_name name;
    int rc;

    request.destination = mqtt_own_queue_name(conn->session, mqtt_queue_of(options), &name);
    rc = start_bind(conn, &request);
    str_free(request.arguments);
    return rc;
}

/* What a session has bound with one key. */
struct bound {
    bool has_wanted;             /* a binding has the wanted options */
    const struct binding *stale; /* one with other options; or NULL */
};

/* The binding that add_binding makes for any version of MQTT, or NULL. */
static const struct binding *find_own(const struct mqtt_conn *conn, const struct exchange *exchange,
                                      struct str key, const struct mqtt_options *options)
{
    const struct queue_record *queue = mqtt_queue_find(conn->session, mqtt_queue_of(options));
    const struct binding *binding = NULL;
    char room[UINT8_MAX];

    for (unsigned is_mqtt_5 = 0; queue && !binding && is_mqtt_5 < 2; is_mqtt_5++) {
        struct str arguments = new_arguments(key, options, is_mqtt_5 == 1);

        binding = binding_find(exchange, queue, long_key_shorten(key, room), arguments);
        str_free(arguments);
    }
    return binding;
}

/* Finds the bindings that the connection expects. Returns false unless the exchange confirms that there are no others:
 * an AMQP client or an administrator may have bound the session's queues, too. */
static bool look_up_bound(const struct mqtt_conn *conn, struct str key, uint64_t spelling,
                          const struct mqtt_options *wanted, bool is_spare, struct bound *out)
{
    const struct mqtt_session *session = conn->session;
    const struct exchange *exchange = view_find_exchange(
        broker_view(session->shard->broker, session->vhost), conn->shard->exchange);
    const struct mqtt_options *known = mqtt_filters_find(&conn->filters, key);
    uint32_t count = 0;

    if (!exchange || exchange->ops != &topic_exchange_ops)
        return false;
    *out = (struct bound){.has_wanted = wanted && find_own(conn, exchange, key, wanted)};
    if (known && known->is_spare == is_spare && !(wanted && mqtt_options_equal(*wanted, *known)) &&
        !mqtt_filters_others_need(&conn->filters, key, spelling, *known))
        out->stale = find_own(conn, exchange, key, known);
    for (unsigned kind = queue_for_qos0(is_spare); kind <= queue_for_qos0(is_spare) + 1U; kind++) {
        const struct queue_record *queue = mqtt_queue_find(session, kind);
        count += queue ? topic_count_bindings(exchange, key, queue->mark) : 0;
    }
    return count == (out->has_wanted ? 1U : 0U) + (out->stale ? 1U : 0U);
}

static struct bound search_bound(const struct mqtt_conn *conn, struct str key, uint64_t spelling,
                                 const struct mqtt_options *wanted, bool is_spare)
{
    const struct binding *binding;
    struct binding_walk walk;
    struct bound bound = {0};

    for (unsigned kind = queue_for_qos0(is_spare); kind <= queue_for_qos0(is_spare) + 1U; kind++) {
        for (walk_begin(&walk, conn, kind); (binding = walk_next(&walk));) {
            if (!str_equals(key_of(binding), key))
                continue;
            if (wanted && mqtt_options_equal(*wanted, options_of(binding, kind)))
                bound.has_wanted = true;
            else if (!mqtt_filters_others_need(&conn->filters, key, spelling,
                                               options_of(binding, kind)))
                bound.stale = binding;
        }
    }
    return bound;
}

static struct bound find_bound(const struct mqtt_conn *conn, struct str key, uint64_t spelling,
                               const struct mqtt_options *wanted, bool is_spare)
{
    struct bound bound;

    return look_up_bound(conn, key, spelling, wanted, is_spare, &bound)
               ? bound
               : search_bound(conn, key, spelling, wanted, is_spare);
}

bool mqtt_bindings_have(const struct mqtt_conn *conn, struct str key,
                        const struct mqtt_options *options)
{
    return find_bound(conn, key, NO_SPELLING, options, options->is_spare).has_wanted;
}

const struct binding *mqtt_bindings_find_unused(const struct mqtt_conn *conn, struct str key)
{
    return find_bound(conn, key, NO_SPELLING, NULL, false).stale;
}

/* The new binding comes before the old one goes, so no message is lost in between. */
int mqtt_bindings_set(struct mqtt_conn *conn, struct str key, uint64_t spelling,
                      const struct mqtt_options *options, bool is_spare)
{
    struct bound bound = find_bound(conn, key, spelling, options, is_spare);

    if (options && !bound.has_wanted)
        return add_binding(conn, key, options);
    if (!bound.stale)
        return 0;
    return start_bind(conn, &(struct bind){.destination = bound.stale->destination,
                                           .routing_key = bound.stale->routing_key,
                                           .arguments = bound.stale->arguments,
                                           .is_unbind = true});
}
