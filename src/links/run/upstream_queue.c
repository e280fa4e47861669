/* SPDX-License-Identifier: Apache-2.0 */
/* A substitute is found at the upstream, so its replacement survives a restart. A former cluster name is in the link's claim. */
#include "links/run/upstream_queue.h"

#include "links/run/former_queue.h"
#include "links/run/upstream_mark.h"

#include <stdio.h>

/* A former queue that has delivered nothing for this long may be empty. */
#define QUIET_MS 500U
/* A queue's other consumer may be this link's last connection, which ends within a few heartbeats. So the link tries again
 * after pauses that double from this one. */
#define FIRST_PAUSE_MS 100U
/* After so many attempts, which take 3 s, the bound queue no longer waits for the former one. */
#define ATTEMPTS_IN_ORDER 5U
/* After 30 minutes, the link no longer reconnects for a replacement. */
#define ATTEMPTS_MAX 14U

static struct upstream_queue *queue_of(struct bridge *bridge)
{
    return &exchange_link_of(bridge)->queue;
}

static void try_counting(struct bridge *bridge, const char *name, end_replied *then)
{
    end_try(bridge->mover.source, AMQP_QUEUE_DECLARE,
            &(struct amqp_queue_declare){.queue = str_from_c(name), .passive = true}, then);
}

/* Returns true, and fails the link, if the request was refused with another code than `expected`. */
static bool has_failed(struct bridge *bridge, const struct end_reply *reply, int expected)
{
    if (reply->code == 0 || reply->code == expected)
        return false;
    end_fail(bridge->mover.source, "%.*s", STR_ARG(reply->text));
    return true;
}

/* If the link's user has no permission for the substitute's name, the link cannot have declared one. So 403 counts as 404. */
static bool has_search_failed(struct bridge *bridge, const struct end_reply *reply)
{
    return reply->code != AMQP_ACCESS_REFUSED && has_failed(bridge, reply, AMQP_NOT_FOUND);
}

static void finish(struct bridge *bridge)
{
    end_then(bridge->mover.source, queue_of(bridge)->then);
}

static void set_former(struct upstream_queue *queue, const char *name)
{
    if (strcmp(queue->former, name) == 0)
        return;
    memmove(queue->former, name, strlen(name) + 1);
    queue->reads_former = name[0] != '\0';
    queue->is_renamed = queue->is_former_quiet = false;
    queue->rival_seen_ms = 0;
    queue->attempts = 0;
}

void upstream_queue_inherit(struct upstream_queue *queue, const struct upstream_queue *predecessor)
{
    memcpy(queue->cluster_name, predecessor->cluster_name, sizeof queue->cluster_name);
    set_former(queue, predecessor->former);
    queue->is_renamed = predecessor->is_renamed;
    queue->was_used = predecessor->was_used;
    queue->is_recalled = predecessor->is_recalled;
}

/* ---- the name ---- */

/* The name is "federation: there -> cluster:vhost:exchange", without what is equal on both sides. */
bool upstream_queue_set_name(struct upstream_queue *queue, const struct bridge_plan *plan,
                             struct str upstream_exchange, const char *upstream_vhost,
                             const char *cluster_name)
{
    bool has_vhost = !str_equals(plan->vhost->name, str_from_c(upstream_vhost));
    bool has_name = has_vhost || !str_equals(plan->name, upstream_exchange);
    struct str vhost = has_vhost ? plan->vhost->name : STR("");
    struct str name = has_name ? plan->name : STR("");

    if (snprintf(queue->name, sizeof queue->name, "federation: %.*s -> %s%s%.*s%s%.*s",
                 STR_ARG(upstream_exchange), cluster_name, has_vhost ? ":" : "", STR_ARG(vhost),
                 has_name ? ":" : "", STR_ARG(name)) <= UPSTREAM_QUEUE_NAME_MAX)
        return true;
    queue->name[0] = '\0';
    return false;
}

/* Returns false, and fails the link, if the name is too long. */
static bool make_name(struct bridge *bridge, const char *cluster_name)
{
    struct exchange_link *link = exchange_link_of(bridge);

    if (upstream_queue_set_name(&link->queue, &bridge->plan, link->link.upstream_name,
                                bridge->mover.source->vhost, cluster_name))
        return true;
    end_fail(bridge->mover.destination, "the name of the upstream's queue would be too long");
    return false;
}

/* If the cluster's name is too long, the link keeps its present queue until the next rename. */
static void adopt_cluster_name(struct bridge *bridge, bool empties_present_queue)
{
    struct exchange_link *link = exchange_link_of(bridge);
    struct upstream_queue *queue = &link->queue;

    if (empties_present_queue) {
        set_former(queue, queue->name);
        queue->is_renamed = true;
    }
    if (!make_name(bridge, link->cluster_name)) {
        set_former(queue, "");
        return;
    }
    if (strcmp(queue->former, queue->name) == 0) /* The cluster has an earlier name again. */
        set_former(queue, "");
    memcpy(queue->cluster_name, link->cluster_name, sizeof link->cluster_name);
    queue->attempts = 0;
    finish(bridge);
}

static void warn_of_rival(const char *name)
{
    log_to(LOG_FEDERATION, LOG_WARN,
           "The upstream's queue '%s' is left to its other consumer, although it has this "
           "cluster's former name",
           name);
}

static void warn_of_other_mark(const char *name)
{
    log_to(LOG_FEDERATION, LOG_WARN,
           "The upstream's queue '%s' is left to another cluster that has used it; if that cluster "
           "is gone, move the queue's messages with a shovel, and delete it",
           name);
}

static void leave_to_other_consumer(struct bridge *bridge)
{
    struct upstream_queue *queue = queue_of(bridge);

    warn_of_rival(queue->name);
    set_former(queue, "");
    adopt_cluster_name(bridge, false);
}

static void warn_of_forbidden_queue(const char *name)
{
    log_to(LOG_FEDERATION, LOG_WARN,
           "The upstream's queue '%s' stays behind, because the link's user has no permission for "
           "this cluster's former name; move its messages with a shovel, and delete it",
           name);
}

/* The link cannot finish a replacement under a name that is refused. The queue with that name gets another chance as the
 * former queue, because the permissions may have changed since. */
static void leave_forbidden_name(struct bridge *bridge)
{
    struct upstream_queue *queue = queue_of(bridge);
    char unfinished[256];

    if (strcmp(queue->former, queue->name) == 0)
        upstream_queue_substitute(queue, unfinished);
    else
        memcpy(unfinished, queue->former, sizeof unfinished);
    queue->refused[0] = '\0';
    set_former(queue, "");
    adopt_cluster_name(bridge, true);
    if (unfinished[0] != '\0' && strcmp(unfinished, queue->name) != 0)
        warn_of_forbidden_queue(unfinished);
}

static void on_counted_before_rename(void *bridge, const struct end_reply *reply)
{
    if (!has_failed(bridge, reply, AMQP_NOT_FOUND))
        adopt_cluster_name(bridge, reply->code == 0);
}

/* An unfinished replacement must go on under the former name, so the link cannot bind a queue with the new one yet. */
static void await_other_consumer(struct bridge *bridge)
{
    struct upstream_queue *queue = queue_of(bridge);
    uint64_t now_ms = bridge_broker(bridge)->shard->now_ms;

    if (queue->awaits_rival_ms == 0)
        queue->awaits_rival_ms = now_ms + FORMER_QUEUE_LINGER_MS;
    if (now_ms < queue->awaits_rival_ms)
        end_fail(bridge->mover.source,
                 "the queue with this cluster's former name has another consumer; the link waits "
                 "%u s for that consumer to go",
                 FORMER_QUEUE_LINGER_MS / 1000);
    else
        leave_to_other_consumer(bridge);
}

/* If the other consumer is another cluster's link, only a queue with the new name collects for this one during the wait. */
static void on_substitute_counted_after_recall(void *bridge, const struct end_reply *reply)
{
    if (has_search_failed(bridge, reply))
        return;
    if (reply->code == 0)
        await_other_consumer(bridge);
    else
        adopt_cluster_name(bridge, true);
}

/* The link goes on under the former name, as if it had never stopped, and then follows the rename. But its node may be a copy
 * of a data directory whose original consumes from the queue, so the link never joins another consumer. */
static void on_counted_after_recall(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct upstream_queue *queue = queue_of(bridge);
    char substitute[256];

    if (has_failed(bridge, reply, AMQP_NOT_FOUND))
        return;
    if (reply->code != 0 && queue->former[0] == '\0')
        adopt_cluster_name(bridge, false);
    else if (reply->consumer_count == 0)
        finish(bridge);
    else if (queue->former[0] != '\0')
        await_other_consumer(bridge);
    else
        try_counting(bridge, upstream_queue_substitute(queue, substitute),
                     on_substitute_counted_after_recall);
}

/* The link would take the bindings and the backlog of another cluster if it went on under the former name. */
static void on_unmarked_before_rename(void *bridge, const struct end_reply *reply)
{
    struct upstream_queue *queue = queue_of(bridge);

    if (upstream_mark_has_others(reply)) {
        warn_of_other_mark(queue->name);
        if (!queue->is_renamed)
            set_former(queue, "");
        adopt_cluster_name(bridge, false);
    } else if (queue->is_recalled) {
        try_counting(bridge, queue->name, on_counted_after_recall);
    } else if (queue->former[0] == '\0') {
        try_counting(bridge, queue->name, on_counted_before_rename);
    } else {
        finish(bridge);
    }
}

void upstream_queue_name(struct bridge *bridge, end_replied *then)
{
    struct exchange_link *link = exchange_link_of(bridge);
    struct upstream_queue *queue = &link->queue;
    bool has_former_name = strcmp(queue->cluster_name, link->cluster_name) != 0;

    queue->then = then;
    /* A queue that this link has never used is another cluster's, such as the original of a restored copy. */
    if (!queue->was_used)
        adopt_cluster_name(bridge, false);
    else if (!make_name(bridge, queue->cluster_name))
        return;
    else if (has_former_name && strcmp(queue->refused, queue->name) == 0)
        leave_forbidden_name(bridge);
    else if (has_former_name)
        upstream_mark_remove(bridge->mover.source, queue->name, on_unmarked_before_rename);
    else
        finish(bridge);
}

/* ---- the arguments ---- */

static void try_declaring(struct bridge *bridge, const char *name, end_replied *then)
{
    static const char *const keys[][2] = {{"expires", "x-expires"},
                                          {"message-ttl", "x-message-ttl"},
                                          {"queue-type", "x-queue-type"},
                                          {"ha-policy", "x-ha-policy"}};
    struct amqp_queue_declare declare = {.queue = str_from_c(name), .durable = true};
    char arguments[BRIDGE_TABLE_MAX];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct table_value value;

    table_put_longstr(&w, STR("x-internal-purpose"), STR("federation"));
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        if (definition_find(bridge->plan.definition, keys[i][0], &value))
            table_put(&w, str_from_c(keys[i][1]), &value);
    declare.arguments = writer_text(&w);
    end_try(bridge->mover.source, AMQP_QUEUE_DECLARE, &declare, then);
}

const char *upstream_queue_substitute(const struct upstream_queue *queue, char text[256])
{
    snprintf(text, 256, "%s T", queue->name);
    return text;
}

static void bind_own_name(struct bridge *bridge, const char *former)
{
    struct upstream_queue *queue = queue_of(bridge);

    snprintf(queue->bound, sizeof queue->bound, "%s", queue->name);
    set_former(queue, former);
    finish(bridge);
}

static void bind_substitute(struct bridge *bridge, const char *former)
{
    struct upstream_queue *queue = queue_of(bridge);

    upstream_queue_substitute(queue, queue->bound);
    set_former(queue, former);
    finish(bridge);
}

static void keep_arguments(struct bridge *bridge, struct str reason)
{
    struct upstream_queue *queue = queue_of(bridge);

    /* The first attempts often meet the consumer of the link's former definition. */
    if (!queue->has_warned && (!queue->is_postponed || queue->attempts >= ATTEMPTS_IN_ORDER)) {
        log_to(LOG_FEDERATION, LOG_WARN, "The upstream's queue '%s' keeps its old arguments: %.*s",
               queue->name, STR_ARG(reason));
        queue->has_warned = true;
    }
    bind_own_name(bridge, "");
}

static void on_substitute_declared(void *bridge, const struct end_reply *reply)
{
    if (reply->code == 0)
        bind_substitute(bridge, queue_of(bridge)->name);
    else
        keep_arguments(bridge, reply->text);
}

static void on_write_probed(void *bridge, const struct end_reply *reply)
{
    char substitute[256];

    if (reply->code == AMQP_ACCESS_REFUSED)
        keep_arguments(bridge, reply->text);
    else
        try_declaring(bridge, upstream_queue_substitute(queue_of(bridge), substitute),
                      on_substitute_declared);
}

static void on_read_probed(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    char substitute[256];
    const struct amqp_queue_unbind unbind = {
        .queue = str_from_c(upstream_queue_substitute(queue_of(bridge), substitute)),
        .exchange = exchange_link_of(bridge)->link.upstream_name};

    if (reply->code == 0)
        end_fail(bridge->mover.source, "another link is replacing the upstream's queue");
    else if (reply->code == AMQP_ACCESS_REFUSED)
        keep_arguments(bridge, reply->text);
    else
        end_try(bridge->mover.source, AMQP_QUEUE_UNBIND, &unbind, on_write_probed);
}

/* A user may be allowed to declare the substitute, but not to bind it or to consume from it. Two requests for the missing
 * queue show that beforehand, because a broker checks permissions before it looks for a queue. */
static void declare_substitute(struct bridge *bridge)
{
    char substitute[256];
    const struct amqp_basic_consume consume = {
        .queue = str_from_c(upstream_queue_substitute(queue_of(bridge), substitute))};

    if (end_can_refuse(bridge->mover.source, consume.queue))
        end_try(bridge->mover.source, AMQP_BASIC_CONSUME, &consume, on_read_probed);
    else
        try_declaring(bridge, substitute, on_substitute_declared);
}

/* The link does not consume from the substitute until the outdated queue is empty. With x-expires, the substitute could
 * expire meanwhile, so a large backlog or a stalled destination postpones the replacement. */
static void begin_replacement(struct bridge *bridge)
{
    struct upstream_queue *queue = queue_of(bridge);
    bool may_expire = definition_number(bridge->plan.definition, "expires", 0) > 0;
    bool has_backlog =
        queue->outdated.message_count > BRIDGE_PREFETCH || bridge->mover.is_source_idle;

    queue->is_postponed = queue->outdated.consumer_count > 0 || (may_expire && has_backlog);
    if (!queue->is_postponed)
        declare_substitute(bridge);
    else if (queue->outdated.consumer_count > 0)
        keep_arguments(bridge, STR("it has another consumer"));
    else
        keep_arguments(bridge, STR("it is replaced when its backlog has been forwarded"));
}

static void on_substitute_counted_after_refusal(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct upstream_queue *queue = queue_of(bridge);

    if (has_search_failed(bridge, reply))
        return;
    queue->lacks_room = queue->outdated.code != 0;
    if (reply->code == 0) {
        queue->is_postponed = queue->lacks_room;
        bind_substitute(bridge, queue->lacks_room ? "" : queue->name);
    } else if (queue->lacks_room) {
        end_fail(bridge->mover.source, "%s", queue->refusal);
    } else if (federation_keeps_resources(&bridge->plan)) {
        keep_arguments(bridge, STR("resource-cleanup-mode is never"));
    } else {
        begin_replacement(bridge);
    }
}

static void on_counted_after_refusal(void *bridge, const struct end_reply *reply)
{
    struct upstream_queue *queue = queue_of(bridge);
    char substitute[256];

    if (has_failed(bridge, reply, AMQP_NOT_FOUND))
        return;
    queue->outdated = (struct end_reply){.code = reply->code,
                                         .message_count = reply->message_count,
                                         .consumer_count = reply->consumer_count};
    try_counting(bridge, upstream_queue_substitute(queue, substitute),
                 on_substitute_counted_after_refusal);
}

static void on_substitute_counted(void *bridge, const struct end_reply *reply)
{
    char substitute[256];

    if (!has_search_failed(bridge, reply))
        bind_own_name(bridge, reply->code == 0
                                  ? upstream_queue_substitute(queue_of(bridge), substitute)
                                  : "");
}

static bool is_former_forbidden(const struct upstream_queue *queue)
{
    return queue->is_renamed && strcmp(queue->refused, queue->former) == 0;
}

/* A forbidden queue is given up only now that the queue with the new name is known to work. */
static void bind_new_name(struct bridge *bridge)
{
    struct upstream_queue *queue = queue_of(bridge);

    if (is_former_forbidden(queue)) {
        warn_of_forbidden_queue(queue->former);
        set_former(queue, "");
    }
    bind_own_name(bridge, queue->former);
}

/* The former queue stays bound, so the link must not delete it, however quiet it is. */
static void bind_former_queue(struct bridge *bridge)
{
    struct upstream_queue *queue = queue_of(bridge);

    if (queue->attempts == ATTEMPTS_IN_ORDER)
        log_to(
            LOG_FEDERATION, LOG_WARN,
            "The link goes on with the upstream's queue '%s', because it cannot declare one with "
            "this cluster's new name: %s",
            queue->former, queue->refusal);
    memcpy(queue->bound, queue->former, sizeof queue->bound);
    queue->is_former_quiet = false;
    finish(bridge);
}

/* After a rename of the cluster, the upstream has refused the queue with the new name. If that exists with other arguments,
 * the link uses it as it is, because it replaces only one queue at a time. */
static void on_counted_after_rename(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct upstream_queue *queue = queue_of(bridge);

    if (has_failed(bridge, reply, AMQP_NOT_FOUND))
        return;
    queue->lacks_room = reply->code != 0;
    if (!queue->lacks_room)
        bind_new_name(bridge);
    else if (upstream_queue_awaits_rival(queue) || is_former_forbidden(queue))
        end_fail(bridge->mover.source, "%s", queue->refusal);
    else
        bind_former_queue(bridge);
}

static void on_declared(void *bridge, const struct end_reply *reply)
{
    struct upstream_queue *queue = queue_of(bridge);
    char substitute[256];

    queue->is_postponed = queue->lacks_room = false;
    if (has_failed(bridge, reply, AMQP_PRECONDITION_FAILED))
        return;
    snprintf(queue->refusal, sizeof queue->refusal, "%.*s", STR_ARG(reply->text));
    if (queue->is_renamed && reply->code == 0)
        bind_new_name(bridge);
    else if (queue->is_renamed)
        try_counting(bridge, queue->name, on_counted_after_rename);
    else if (reply->code == 0)
        try_counting(bridge, upstream_queue_substitute(queue, substitute), on_substitute_counted);
    else
        try_counting(bridge, queue->name, on_counted_after_refusal);
}

static void declare_own_name(struct bridge *bridge)
{
    try_declaring(bridge, queue_of(bridge)->name, on_declared);
}

/* ---- the former queue ---- */

static bool is_former_bound(const struct upstream_queue *queue)
{
    return strcmp(queue->bound, queue->former) == 0;
}

static void on_former_counted(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct upstream_queue *queue = queue_of(bridge);
    bool is_done = queue->is_former_quiet && reply->message_count + reply->consumer_count == 0;

    if (has_failed(bridge, reply, AMQP_NOT_FOUND))
        return;
    if (is_done && !(queue->is_renamed && federation_keeps_resources(&bridge->plan)))
        end_ask(bridge->mover.source, AMQP_QUEUE_DELETE,
                &(struct amqp_queue_delete){.queue = str_from_c(queue->former)}, NULL);
    if (reply->consumer_count == 0 && !is_former_bound(queue))
        queue->attempts = 0;
    if (queue->is_renamed && former_queue_has_rival(bridge, reply->consumer_count)) {
        warn_of_rival(queue->former);
        is_done = true;
    }
    queue->reads_former = queue->is_renamed ? !upstream_queue_awaits_rival(queue)
                                            : queue->attempts < ATTEMPTS_IN_ORDER;
    if (is_done || reply->code != 0)
        set_former(queue, "");
    declare_own_name(bridge);
}

/* Another cluster may have begun to use the queue since the rename. If none has, the link marks the queue again. */
static void on_former_unmarked(void *bridge, const struct end_reply *reply)
{
    struct upstream_queue *queue = queue_of(bridge);

    if (upstream_mark_has_others(reply)) {
        warn_of_other_mark(queue->former);
        set_former(queue, "");
        declare_own_name(bridge);
    } else {
        try_counting(bridge, queue->former, on_former_counted);
    }
}

void upstream_queue_declare(struct bridge *bridge, end_replied *then)
{
    struct upstream_queue *queue = queue_of(bridge);

    queue->then = then;
    if (queue->former[0] == '\0' || is_former_forbidden(queue))
        declare_own_name(bridge);
    else if (queue->is_renamed)
        upstream_mark_remove(bridge->mover.source, queue->former, on_former_unmarked);
    else
        try_counting(bridge, queue->former, on_former_counted);
}

/* ---- while the link runs ---- */

struct str upstream_queue_source(const struct upstream_queue *queue)
{
    return str_from_c(queue->reads_former ? queue->former : queue->bound);
}

bool upstream_queue_is_changing(struct bridge *bridge)
{
    const struct upstream_queue *queue = queue_of(bridge);
    struct str cluster_name = node_cluster_name(bridge_broker(bridge)->node);

    return (queue->former[0] != '\0' || queue->is_postponed ||
            !str_equals(cluster_name, str_from_c(queue->cluster_name))) &&
           queue->attempts < ATTEMPTS_MAX;
}

/* A reconnection returns the link's unsettled messages, which counts as a delivery. So it waits until there are none.
 * Without acknowledgements it would lose those in transit, so it waits for a pause. */
void upstream_queue_tick(struct bridge *bridge)
{
    struct upstream_queue *queue = queue_of(bridge);
    const struct mover *mover = &bridge->mover;
    uint64_t now_ms = bridge_broker(bridge)->shard->now_ms;

    former_queue_watch(bridge);
    if (bridge->state != BRIDGE_RUNNING || upstream_queue_awaits_rival(queue))
        return;
    if (mover->is_source_idle || mover->source->is_paused || mover->source->partial_bytes > 0 ||
        mover_unsettled(mover) > 0 ||
        now_ms < queue->started_ms + ((uint64_t)FIRST_PAUSE_MS << queue->attempts) ||
        ((queue->reads_former || mover->mode == ACK_NEVER) &&
         now_ms < MAX(queue->started_ms, queue->delivered_ms) + QUIET_MS))
        return;
    queue->is_former_quiet |= queue->reads_former && !is_former_bound(queue);
    queue->attempts++;
    bridge_stop(bridge, BRIDGE_SWITCHES);
}
