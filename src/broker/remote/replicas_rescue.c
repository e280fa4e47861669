/* SPDX-License-Identifier: Apache-2.0 */
/* Committed messages that a replica must give up go to a rescue queue, where an operator can read them (cluster/replica/rescue.c).
 * The broker publishes them as a client with confirms would. A shard works on one batch at a time. */
#include "base/log.h"
#include "base/mem.h"
#include "broker/remote/replicas_internal.h"
#include "broker/session/session.h"
#include "core/table.h"

#define NAME_MAX_BYTES 255U
/* A declaration that was refused is tried again after this time. */
#define DECLARE_AGAIN_MS 2000U

/* Owner: the shard's replicas. Thread: the shard's. Freed by: replicas_rescue_free. */
struct rescue_publisher {
    struct session session;
    struct queue_ref source; /* the replica that the open batch comes from ... */
    struct queue_ref target; /* ... and its rescue queue */
    bool has_batch;
    bool was_refused;
    bool is_declaring;
    uint64_t declare_ms; /* no declaration begins before this time */
};

struct rescue_name {
    char text[NAME_MAX_BYTES + 1];
};

/* Queues whose names differ only in their last bytes may share a rescue queue. The cut does not split a character. */
static struct str name_for(const struct queue *queue, struct rescue_name *name)
{
    size_t len = MIN(queue->name.len, NAME_MAX_BYTES - strlen(RESCUE_QUEUE_PREFIX));

    while (len > 0 && len < queue->name.len && (queue->name.data[len] & 0xC0) == 0x80)
        len--;
    memcpy(name->text, RESCUE_QUEUE_PREFIX, strlen(RESCUE_QUEUE_PREFIX));
    memcpy(name->text + strlen(RESCUE_QUEUE_PREFIX), queue->name.data, len);
    return str_of(name->text, strlen(RESCUE_QUEUE_PREFIX) + len);
}

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    (void)tag;
    CONTAINER_OF(session, struct rescue_publisher, session)->was_refused |=
        answer == CONFIRM_REFUSED;
}

static struct rescue_publisher *publisher_of(struct replicas *replicas)
{
    static const struct session_events events = {.confirm = on_confirm};

    if (!replicas->rescue) {
        replicas->rescue = mem_alloc_zero(sizeof *replicas->rescue);
        session_open(&replicas->rescue->session, replicas->here, NULL, NULL, NULL, &events);
        replicas->rescue->session.is_confirming = true;
    }
    return replicas->rescue;
}

/* ---- the rescue queue ---- */

void replicas_rescue_declared(struct broker_shard *here, struct str name,
                              const struct refusal *refusal)
{
    replicas_here(here)->rescue->is_declaring = false;
    if (refusal->code == 0)
        return;
    replicas_here(here)->rescue->declare_ms = here->shard->now_ms + DECLARE_AGAIN_MS;
    log_warn_rarely("a rescue queue cannot be declared; the replica keeps its messages and stays "
                    "out of sync until it can. This is retried; remove the cause",
                    "queue='%.*s' reason='%s'", STR_ARG(name), refusal->text);
}

static void declare(struct broker_shard *here, const struct queue *source, struct str name)
{
    struct rescue_publisher *publisher = replicas_here(here)->rescue;

    if (publisher->is_declaring || here->shard->now_ms < publisher->declare_ms)
        return;
    publisher->is_declaring = true;
    replicas_here(here)->declare_rescue_queue(
        here, catalog_find_vhost(here->node->catalog, source->vhost), name);
}

/* ---- what replicas ask ---- */

bool replicas_may_rescue(struct replica *replica)
{
    struct replicas *replicas = replicas_of(replica->host);
    struct rescue_publisher *publisher = publisher_of(replicas);
    const struct vhost_view *view = replicas_view(replicas->here, replica->queue);
    const struct queue_record *target;
    struct rescue_name buffer;
    struct str name = name_for(replica->queue, &buffer);

    if (!view || publisher->has_batch || publisher->is_declaring ||
        node_alarms(replicas->here->node) != 0)
        return false;
    publisher->source = replica->queue->ref;
    if (replica->queue->is_memory)
        return true;
    target = view_find_queue(view, name);
    if (!target) {
        declare(replicas->here, replica->queue, name);
        return false;
    }
    publisher->target = target->ref;
    return true;
}

void replicas_rescue(struct replica *replica, struct message *message)
{
    struct replicas *replicas = replicas_of(replica->host);
    struct rescue_publisher *publisher = replicas->rescue;
    struct message copy;

    publisher->has_batch = true;
    if (replica->queue->is_memory)
        return; /* its records are of no use to an operator, and their loss costs no message */
    copy = message_reference(replicas->here->shard, message);
    copy.expires_ms = 0;
    copy.state = MESSAGE_READY;
    copy.flags &= (uint8_t) ~(MESSAGE_REDELIVERED | MESSAGE_DELAYED);
    copy.flags |= MESSAGE_PERSISTENT;
    session_publish_to(&publisher->session, &publisher->target, 1, &copy);
}

void replicas_rescued(struct replica *replica, uint64_t count, bool is_committed)
{
    const struct queue *queue = replica->queue;
    struct rescue_name buffer;
    struct str name = name_for(queue, &buffer);

    if (queue->is_memory)
        return;
    if (count > 0 && !is_committed)
        log_warn("this replica had messages from the last moment before a crash that the new "
                 "leader lacks. They were not confirmed "
                 "unless the leader's disk has lost writes; to be safe, this node has moved them "
                 "to a rescue queue",
                 "queue='%.*s' vhost='%.*s' messages=%llu rescue_queue='%.*s'",
                 STR_ARG(queue->name), STR_ARG(queue->vhost), (unsigned long long)count,
                 STR_ARG(name));
    else if (count > 0)
        log_error("the leader's disk went back in time, so committed messages are missing from the "
                  "queue; this node has moved them to a rescue queue: check them and publish them "
                  "again",
                  "queue='%.*s' vhost='%.*s' messages=%llu rescue_queue='%.*s'",
                  STR_ARG(queue->name), STR_ARG(queue->vhost), (unsigned long long)count,
                  STR_ARG(name));
}

/* ---- life ---- */

void replicas_rescue_turn(struct replicas *replicas)
{
    struct rescue_publisher *publisher = replicas->rescue;
    const struct queue *source;

    if (!publisher->has_batch || confirms_count(&publisher->session.confirms) > 0)
        return;
    source = queue_find(&replicas->here->queues, publisher->source);
    if (source && source->copy && publisher->was_refused)
        log_warn_rarely("a rescue queue refuses messages; the replica keeps them and tries again. "
                        "Check the rescue queue's length limit and operator policy",
                        "queue='%.*s' vhost='%.*s'", STR_ARG(source->name), STR_ARG(source->vhost));
    if (source && source->copy)
        replica_rescued(replica_of(source), !publisher->was_refused);
    publisher->has_batch = false;
    publisher->was_refused = false;
}

void replicas_rescue_free(struct replicas *replicas)
{
    if (replicas->rescue)
        session_end(&replicas->rescue->session);
    mem_free(replicas->rescue);
}
