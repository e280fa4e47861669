/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for each origin, and the order in which a message meets them. */
#include "broker/exchange/intake.h"

#include "base/err.h"
#include "broker/events/biography.h"
#include "broker/events/trace.h"
#include "broker/exchange/delayed_entry.h"
#include "broker/exchange/delivery_delay.h"
#include "broker/exchange/interceptors.h"
#include "broker/limits/disk_budget.h"
#include "broker/limits/share_growth.h"
#include "broker/limits/throttle.h"
#include "broker/session/outbox.h"
#include "broker/state/connection.h"
#include "core/image.h"
#include "core/image_limits.h"
#include "core/queue/features/keyed.h"

/* What happens to a message when publishing is paused, or a quota is used up. */
enum throttling {
    THROTTLE_PASSES,  /* it was admitted before, or has no publisher that could wait */
    THROTTLE_WAITS,   /* a pause holds it; over a quota it goes on, and its publisher waits */
    THROTTLE_FOLLOWS, /* it goes on, and its publisher waits */
    THROTTLE_REFUSES,
};

static const struct origin_rules {
    enum throttling throttling;
    bool is_new;    /* the broker sees it first now, so interceptors and the firehose apply */
    bool is_stored; /* it comes from a queue: its user-id was checked, its other keys served */
    bool has_grown; /* the broker may have added to its properties since it was admitted */
    const char *publisher; /* in traces, if its session has no connection */
} origins[] = {
    [ORIGIN_CLIENT] = {.throttling = THROTTLE_WAITS, .is_new = true},
    [ORIGIN_COMMIT] = {.throttling = THROTTLE_PASSES, .has_grown = true},
    [ORIGIN_API] = {.throttling = THROTTLE_REFUSES, .is_new = true, .publisher = BIOGRAPHY_BY_API},
    [ORIGIN_LINK] = {.throttling = THROTTLE_FOLLOWS, .is_new = true},
    [ORIGIN_WILL] = {.throttling = THROTTLE_PASSES, .is_new = true, .publisher = "MQTT will"},
    [ORIGIN_JOB] = {.throttling = THROTTLE_PASSES, .is_stored = true, .has_grown = true},
};

/* ---- checking ---- */

static int read_message(const struct session *session, struct intake *intake,
                        const struct message *message, struct refusal *refusal)
{
    struct publication *publication = &intake->publication;
    bool is_stored = origins[intake->origin].is_stored;
    int rc = publication_read(session, is_stored ? NULL : session->identity, message, publication,
                              refusal);

    if (UNLIKELY(rc == ERR_CORRUPT))
        return refuse(refusal, REFUSAL_SYNTAX_ERROR, "malformed content properties");
    if (UNLIKELY(message->length > IMAGE_PUBLISHED_MAX) &&
        (!origins[intake->origin].has_grown || message->length > IMAGE_DEAD_LETTER_MAX))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "the properties of the message are too large: with a body of up to 256 KiB "
                      "they may take %u bytes",
                      IMAGE_PUBLISHED_MAX);
    publication->mandatory = intake->mandatory;
    if (UNLIKELY(is_stored)) {
        publication->has_copies = false;
        publication->has_replies = false;
    }
    return rc;
}

static int ask_router(struct session *session, struct intake *intake)
{
    struct route_result *route = &session->broker->route;

    intake->router->route(intake->router, &intake->publication, route);
    session_set_route(session, session->vhost, route->queues, route->count);
    intake->result = (struct publish_result){.targets = route->count, .only_shard = UINT16_MAX};
    return 0;
}

/* A job was authorized for its queue when it began. A link needs the permission for the default exchange. */
static COLD int route_to_queue(struct session *session, struct intake *intake,
                               struct refusal *refusal)
{
    struct publication *publication = &intake->publication;
    const struct queue_record *queue;

    if (intake->origin == ORIGIN_LINK && intake->only_queue.len == 0)
        return ask_router(session, intake);
    publication->exchange = STR("");
    publication->routing_key = intake->only_queue;
    publication->has_copies = false;
    publication->has_replies = false;
    queue = view_find_queue(broker_route_view(session->broker, session->vhost), intake->only_queue);
    if (queue && !origins[intake->origin].is_stored)
        return session_route(session, publication, &intake->result, refusal);
    session_set_route(session, session->vhost, queue ? &queue->ref : NULL, queue != NULL);
    intake->result = (struct publish_result){.is_unroutable = intake->mandatory && !queue,
                                             .targets = queue != NULL,
                                             .only_shard = UINT16_MAX};
    return 0;
}

static int check_copies(struct session *session, const struct message *message,
                        struct refusal *refusal)
{
    struct route_cache *route = session->route;
    uint32_t copies;

    if (LIKELY(!share_if_limited(session->vhost)))
        return 0;
    copies = route_count_copies(session->broker->node, route->targets, route->count);
    route->copies = copies;
    if (!share_copies_fit(session->vhost, message, copies))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, COPIES_DO_NOT_FIT);
    session->broker->work += share_work_of_copies(session->vhost, message, copies);
    return 0;
}

static enum intake_verdict check_throttle(struct session *session, enum throttling throttling,
                                          struct refusal *refusal)
{
    if (throttling == THROTTLE_WAITS) {
        if (!throttle_is_paused(session))
            return INTAKE_ADMITTED;
        session->awaits_resume = true;
        return INTAKE_PAUSED;
    }
    if (throttling != THROTTLE_REFUSES)
        return INTAKE_ADMITTED;
    if (throttle_is_paused(session))
        refuse(refusal, REFUSAL_RESOURCE_LOCKED,
               "publishing to one of the message's queues is paused");
    else if (!throttle_try_count(session))
        refuse(refusal, REFUSAL_RESOURCE_LOCKED, "max-publish-rate is reached: try again later");
    else
        return INTAKE_ADMITTED;
    return INTAKE_REFUSED;
}

/* A client's transaction has got room for all its messages before it began. Those of MQTT are the broker's own. */
static bool is_being_committed(const struct session *session)
{
    return session->broker->stage.transaction != 0 && !session->events->is_mqtt;
}

/* Only clients can wait. The other origins are refused only if the message would not fit by itself. */
static COLD enum intake_verdict check_disk(struct session *session, enum publish_origin origin,
                                           const struct message *message, struct refusal *refusal)
{
    struct disk_need need = {0};
    enum disk_verdict verdict;

    if (is_being_committed(session))
        return INTAKE_ADMITTED;
    disk_need_add(&need, session, message);
    verdict = disk_budget_take(session->broker->node, need, "message", refusal);
    if (origin == ORIGIN_CLIENT && (verdict == DISK_LATER || verdict == DISK_ALARMED))
        return INTAKE_PAUSED;
    return verdict == DISK_GRANTED || verdict == DISK_LATER ? INTAKE_ADMITTED : INTAKE_REFUSED;
}

enum intake_verdict intake_check(struct session *session, struct intake *intake,
                                 struct message *message, struct refusal *refusal)
{
    const struct origin_rules *rules = &origins[intake->origin];
    const struct publication *publication = &intake->publication;
    int rc = read_message(session, intake, message, refusal);

    if (UNLIKELY(rc != 0))
        return INTAKE_REFUSED;
    if (UNLIKELY(publication->has_mqtt_headers) && !session->events->is_mqtt &&
        (intake->origin == ORIGIN_CLIENT || intake->origin == ORIGIN_API))
        publication_drop_mqtt_headers(session->broker, &intake->publication, message);
    if (UNLIKELY(publication->has_delivery_delay) && rules->is_new)
        delivery_delay_apply(session->broker, &intake->publication, message);
    if (UNLIKELY(interceptors_are_on(session->broker->node)) && rules->is_new)
        interceptors_apply(session->broker, &intake->publication, message);
    if (UNLIKELY(intake->origin != ORIGIN_CLIENT) && !intake->only_queue.data &&
        publication->props.hidden.len > 0 &&
        broker_view(session->broker, session->vhost)->has_outbox)
        outbox_drop_old_bcc(session->broker, &intake->publication, message);
    if (UNLIKELY(rules->publisher != NULL))
        trace_follow_as(session, rules->publisher);
    rc = UNLIKELY(intake->only_queue.data != NULL)
             ? route_to_queue(session, intake, refusal)
             : session_route(session, publication, &intake->result, refusal);
    if (UNLIKELY(rc != 0))
        return INTAKE_REFUSED;
    if (session->route->count > 1 && check_copies(session, message, refusal) != 0)
        return INTAKE_REFUSED;
    if (UNLIKELY(publication->delay_ms != 0) && intake->origin == ORIGIN_CLIENT) {
        intake->without_queue = delayed_exchange_without_queue(session);
        if (intake->without_queue)
            return INTAKE_NEEDS_QUEUE;
    }
    if (UNLIKELY(session->is_throttled)) {
        enum intake_verdict verdict = check_throttle(session, rules->throttling, refusal);
        if (verdict != INTAKE_ADMITTED)
            return verdict;
    }
    return UNLIKELY(message->body_bytes > DISK_BUDGET_SMALL_BYTES)
               ? check_disk(session, intake->origin, message, refusal)
               : INTAKE_ADMITTED;
}

/* ---- publishing ---- */

static inline bool count_and_copy(struct session *session, const struct intake *intake,
                                  struct message *message)
{
    const struct origin_rules *rules = &origins[intake->origin];

    if (UNLIKELY(session->trace != NULL) && rules->is_new)
        trace_publish(session, &intake->publication, message);
    return UNLIKELY(session->is_throttled) &&
           (rules->throttling == THROTTLE_WAITS || rules->throttling == THROTTLE_FOLLOWS) &&
           throttle_count(session);
}

bool intake_defer(struct session *session, const struct intake *intake, struct message *message)
{
    return count_and_copy(session, intake, message);
}

/* The mark gives the message another image, so the publication is read from that one. */
static COLD void mark_and_send(struct session *session, const struct publication *publication,
                               struct message *message)
{
    struct publication marked = *publication;

    biography_publish(session, trace_publisher(session), message);
    publication_follow(&marked, message);
    publication_send(session, &marked, message);
}

void intake_note_client_name(struct connection *connection, struct str name)
{
    connection->is_forwarder = str_starts_with(name, STR("Shovel ")) ||
                               str_starts_with(name, STR("Federation link of queue ")) ||
                               str_starts_with(name, STR("TokkiMQ migration"));
    connection->is_link =
        connection->is_forwarder || str_starts_with(name, STR("Federation link "));
}

static inline bool forwards_an_id(const struct session *session, const struct intake *intake)
{
    return session->connection && UNLIKELY(session->connection->is_forwarder) &&
           keyed_has_id(&intake->publication.props);
}

bool intake_publish(struct session *session, const struct intake *intake, struct message *message)
{
    bool is_over_quota = count_and_copy(session, intake, message);

    if (forwards_an_id(session, intake))
        image_mark_forwarded(message);
    if (UNLIKELY(session->trace != NULL))
        mark_and_send(session, &intake->publication, message);
    else
        publication_send(session, &intake->publication, message);
    return is_over_quota;
}

bool intake_is_repeatable(const struct session *session, const struct intake *intake)
{
    const struct publication *publication = &intake->publication;

    return !publication->has_replies && !publication->has_copies && !publication->wants_reply &&
           !publication->has_mqtt_headers && !publication->mandatory && publication->due_ms == 0 &&
           session->route->is_valid && session->route->copies == 1 &&
           !interceptors_are_on(session->broker->node) && !forwards_an_id(session, intake);
}
