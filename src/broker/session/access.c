/* SPDX-License-Identifier: Apache-2.0 */
/* Checks of what a request names. The texts are RabbitMQ's. */
#include "broker/session/access.h"

#include "base/err.h"

int refuse_no_queue(struct refusal *refusal, struct str name, const struct vhost *vhost)
{
    return refuse(refusal, REFUSAL_NOT_FOUND, "no queue '%.*s' in vhost '%.*s'", STR_ARG(name),
                  STR_ARG(vhost->name));
}

int refuse_no_exchange(struct refusal *refusal, struct str name, const struct vhost *vhost)
{
    return refuse(refusal, REFUSAL_NOT_FOUND, "no exchange '%.*s' in vhost '%.*s'", STR_ARG(name),
                  STR_ARG(vhost->name));
}

int refuse_deleted_vhost(struct refusal *refusal, const struct vhost *vhost)
{
    return refuse(refusal, REFUSAL_CONNECTION_FORCED, "vhost '%.*s' is deleted",
                  STR_ARG(vhost->name));
}

int refuse_locked_queue(struct refusal *refusal, struct str name, const struct vhost *vhost)
{
    return refuse(refusal, REFUSAL_RESOURCE_LOCKED,
                  "cannot obtain exclusive access to locked queue '%.*s' in vhost '%.*s'. It could "
                  "be originally declared on another connection or the exclusive property value "
                  "does not match that of the original declaration.",
                  STR_ARG(name), STR_ARG(vhost->name));
}

bool queue_is_open_to(const struct queue_record *queue, struct requester by)
{
    return !queue->exclusive || (by.connection && queue->owner == by.connection->id);
}

int check_owner(const struct queue_record *queue, struct requester by, const struct vhost *vhost,
                struct refusal *refusal)
{
    if (queue_is_open_to(queue, by))
        return 0;
    return refuse_locked_queue(refusal, queue->name, vhost);
}

static const char *const words[] = {"configure", "write", "read"};

int check_permission(struct requester by, const struct vhost *vhost, enum permission what,
                     const char *kind, struct str name, struct refusal *refusal)
{
    /* The default exchange is matched as amq.default (reference, section 7). */
    struct str shown = name.len ? name : STR("amq.default");
    int rc = by.identity ? auth_may(by.identity, vhost, what, kind, shown) : 0;

    if (rc == 0)
        return 0;
    if (rc == ERR_AGAIN)
        return refuse(refusal, REFUSAL_LATER, "%s", "");
    return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                  "%s access to %s '%.*s' in vhost '%.*s' refused for user '%.*s'%s", words[what],
                  kind, STR_ARG(shown), STR_ARG(vhost->name), STR_ARG(identity_name(by.identity)),
                  rights_disclosure(by.identity->rights, (char[ANSWER_TEXT_MAX]){0}));
}

int check_topic(struct requester by, const struct vhost *vhost, enum permission what,
                const struct exchange *exchange, struct str key, struct refusal *refusal)
{
    int rc = 0;

    if (exchange->routes_as == EXCHANGE_TOPIC && by.identity)
        rc = auth_may_topic(by.identity, vhost, what, exchange->name, key);
    if (rc == 0)
        return 0;
    if (rc == ERR_AGAIN)
        return refuse(refusal, REFUSAL_LATER, "%s", "");
    return refuse(refusal, REFUSAL_ACCESS_REFUSED,
                  "%s access to topic '%.*s' in exchange '%.*s' in vhost '%.*s' refused for user "
                  "'%.*s'%s",
                  words[what], STR_ARG(key), STR_ARG(exchange->name), STR_ARG(vhost->name),
                  STR_ARG(identity_name(by.identity)),
                  rights_disclosure(by.identity->rights, (char[ANSWER_TEXT_MAX]){0}));
}

const struct queue_record *find_permitted_queue(struct broker_shard *here, struct requester by,
                                                const struct vhost *vhost, struct str name,
                                                struct refusal *refusal)
{
    const struct queue_record *queue;

    if (check_permission(by, vhost, PERMISSION_READ, "queue", name, refusal) != 0)
        return NULL;
    queue = by.identity ? view_find_queue(broker_view(here, vhost), name)
                        : view_find_any_queue(broker_view(here, vhost), name);
    if (!queue)
        (void)refuse_no_queue(refusal, name, vhost);
    return queue;
}

int find_readable_queue(struct broker_shard *here, struct requester by, const struct vhost *vhost,
                        struct str name, struct queue_ref *out, struct refusal *refusal)
{
    const struct queue_record *queue = find_permitted_queue(here, by, vhost, name, refusal);

    if (!queue)
        return ERR_REFUSED;
    *out = queue->ref;
    return check_owner(queue, by, vhost, refusal);
}

int check_consumers(const struct session *session, struct refusal *refusal)
{
    LIST_FOR_EACH (link, &session->subscriptions) {
        const struct subscription *consumer = CONTAINER_OF(link, struct subscription, link);

        if (!consumer->is_reply && !consumer->is_cancelling &&
            check_permission(session_requester(session), session->vhost, PERMISSION_READ, "queue",
                             consumer->queue_name, refusal) != 0)
            return ERR_REFUSED;
    }
    return 0;
}

int check_dead_letter_rights(struct requester by, const struct vhost *vhost, struct str queue,
                             struct str exchange, struct refusal *refusal)
{
    if (check_permission(by, vhost, PERMISSION_READ, "queue", queue, refusal) != 0)
        return ERR_REFUSED;
    return check_permission(by, vhost, PERMISSION_WRITE, "exchange", exchange, refusal);
}
