/* SPDX-License-Identifier: Apache-2.0 */
/* Each attempt looks at the wanted links again, because a policy or an exchange may have come back. */
#include "links/run/queue_cleanup.h"

#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/state/peers.h"
#include "links/run/bridge_ends.h"
#include "links/run/component.h"
#include "links/run/host.h"

#include <stdio.h>

#define FIRST_RETRY_MS 250U
/* With doubling pauses these take about a minute. */
#define ATTEMPTS_MAX 8U
/* From this attempt on, a pause is longer than a link's reconnection. */
#define ATTEMPTS_OF_SECONDS 3U
/* From this attempt on, a pause is longer than the default reconnect-delay. */
#define ATTEMPTS_OF_RECONNECT_DELAY 5U
/* A link on another node has this long to begin consuming. */
#define REMOTE_START_MS 30000U
#define POLL_MS 250U
/* The cleanup waits this long for a link of this node that does not run. */
#define PATIENCE_MS 3600000U
/* The cleanup waits this long for an upstream that is away, if the link has ever used its queue. */
#define OUTAGE_MS 86400000U
/* A cleanup that has ended keeps a scan from resuming it for this long, while its claim is being dropped. */
#define LINGER_MS 30000U

/* What is known of the links that may use the queue. Of two answers the later one counts. */
enum successor {
    SUCCESSOR_NONE,
    SUCCESSOR_CONSUMES, /* So the queue's consumers tell whether it is needed. */
    SUCCESSOR_IS_REMOTE,
    SUCCESSOR_IS_DOWN,
    SUCCESSOR_IS_CERTAIN,
};

/* These are the queues that a link may leave. */
enum { NAME_OWN, NAME_SUBSTITUTE, NAME_BEFORE_RENAME, NAME_KINDS };

/* Owner: bridge_host.cleanups. Thread: that shard. Freed by: itself. */
struct queue_cleanup {
    struct list link;
    struct bridge_host *host;
    struct vhost *vhost;
    uint64_t link_id;
    struct address address;
    struct end *end; /* It is NULL between attempts. */
    struct timer timer;
    uint64_t started_ms;
    uint32_t attempts;
    uint32_t failures;        /* So many attempts have not reached the upstream. */
    enum successor successor; /* as the last search has found it */
    bool is_link_wanted;      /* Likewise: its link should run, perhaps with another definition. */
    struct str exchange;      /* This and the next are on the heap. */
    struct str upstream_exchange;
    char upstream_cluster[CLUSTER_NAME_MAX + 1];
    char shown_uri[ADDRESS_SHOWN_MAX];
    bool keeps_queues;  /* It only waits to hand over. */
    bool is_mode_never; /* Its own link has resource-cleanup-mode never. */
    bool is_vetoed;     /* The link of another upstream has that mode. */
    bool is_late;       /* It was resumed, or has waited a minute for the upstream. */
    bool counts_again;  /* One count without a consumer is not enough. */
    bool has_ended;
    struct upstream_queue queue;
    char names[NAME_KINDS][256];
    uint32_t name_count;
    uint32_t next; /* The attempt counts or deletes this one. */
};

static struct shard *shard_of(const struct queue_cleanup *self)
{
    return self->host->site.broker->shard;
}

static const struct node *node_of(const struct queue_cleanup *self)
{
    return self->host->site.broker->node;
}

/* The newest cleanup is the first of its list. */
static struct list *cleanups_of(struct bridge_host *host, struct str exchange)
{
    return &host->cleanups[str_hash(exchange, 0) % HOST_BUCKETS];
}

static bool is_for_queue(const struct queue_cleanup *self, const struct vhost *vhost,
                         struct str exchange, struct str upstream_exchange,
                         const char *upstream_vhost)
{
    return !self->has_ended && self->vhost == vhost && str_equals(self->exchange, exchange) &&
           str_equals(self->upstream_exchange, upstream_exchange) &&
           strcmp(self->address.uri.vhost, upstream_vhost) == 0;
}

/* ---- who else needs the queue ---- */

static bool may_be_at(const struct queue_cleanup *self, const char *cluster)
{
    return federation_may_be_same_cluster(str_from_c(self->upstream_cluster), str_from_c(cluster));
}

/* Different hosts may be the same broker, and different brokers may have the same cluster name. */
static enum successor judge_bridge(const struct queue_cleanup *self, struct bridge *bridge)
{
    const char *cluster = bridge ? exchange_link_of(bridge)->upstream_cluster : "";

    if (!bridge)
        return SUCCESSOR_IS_REMOTE;
    if (bridge->stop >= BRIDGE_LEAVES)
        return SUCCESSOR_IS_DOWN;
    if (!may_be_at(self, cluster))
        return SUCCESSOR_NONE;
    if (bridge->state != BRIDGE_RUNNING || bridge->mover.is_source_idle ||
        upstream_queue_is_changing(bridge))
        return SUCCESSOR_IS_DOWN;
    return SUCCESSOR_CONSUMES;
}

static void judge_plan(void *context, const struct bridge_plan *plan, uint64_t id)
{
    struct queue_cleanup *self = context;
    const struct uri *own = &self->address.uri;

    self->is_link_wanted |= id == self->link_id;
    if (!str_equals(definition_text(plan->definition, "exchange", plan->name),
                    self->upstream_exchange))
        return;
    for (size_t i = 0; i < definition_uri_count(plan->definition, "uri"); i++) {
        char why[URI_ERROR_MAX];
        struct uri uri;

        if (uri_parse(definition_uri(plan->definition, "uri", i), &uri, why) != 0 ||
            strcmp(uri.vhost, own->vhost) != 0)
            continue;
        if (strcmp(uri.host, own->host) == 0 && uri.port == own->port &&
            uri.has_address == own->has_address)
            self->successor = SUCCESSOR_IS_CERTAIN;
        else
            self->successor = MAX(self->successor, judge_bridge(self, host_find(self->host, id)));
    }
}

static enum successor find_successor(struct queue_cleanup *self)
{
    self->successor = SUCCESSOR_NONE;
    self->is_link_wanted = false;
    plans_visit_exchange(self->host, self->vhost, self->exchange, judge_plan, self);
    return self->successor;
}

/* This finds the links of any node, also those that have ended, as long as their upstream is defined. */
static bool is_vetoed_by_claim(const struct queue_cleanup *self)
{
    const struct setting *parameter;
    struct upstream_claim claim;
    struct hamt_iter iter;

    settings_iter_init(&iter, catalog_view(self->vhost)->settings, SETTING_PARAMETER);
    while ((parameter = setting_next(&iter))) {
        uint64_t id = federation_link_id(&exchange_link_kind, self->vhost->name, self->exchange,
                                         parameter->second, self->upstream_exchange);

        if (str_equals(parameter->name, STR(COMPONENT_UPSTREAM)) && id != self->link_id &&
            upstream_claim_find(node_of(self), id, &claim) && claim.keeps_queue &&
            upstream_claim_may_be_at(&claim, str_from_c(self->upstream_cluster),
                                     str_from_c(self->address.uri.vhost)))
            return true;
    }
    return false;
}

/* This finds the links of this node that have just ended, even if their vhost is deleted or they have no claim. */
static bool is_vetoed_by_cleanup(const struct queue_cleanup *self)
{
    LIST_FOR_EACH (link, cleanups_of(self->host, self->exchange)) {
        const struct queue_cleanup *other = CONTAINER_OF(link, struct queue_cleanup, link);

        if (other->is_mode_never && other->link_id != self->link_id &&
            is_for_queue(other, self->vhost, self->exchange, self->upstream_exchange,
                         self->address.uri.vhost) &&
            may_be_at(self, other->upstream_cluster))
            return true;
    }
    return false;
}

/* Once another link is known to need the upstream queues, this cleanup never deletes them, even if that link ends. */
static void look_at_other_links(struct queue_cleanup *self)
{
    self->keeps_queues |= find_successor(self) == SUCCESSOR_IS_CERTAIN;
    if (self->keeps_queues || !(is_vetoed_by_cleanup(self) || is_vetoed_by_claim(self)))
        return;
    self->keeps_queues = self->is_vetoed = true;
    log_to(LOG_FEDERATION, LOG_INFO,
           "The queue '%s' stays at the former upstream %s, because another upstream with "
           "resource-cleanup-mode never may use it",
           self->queue.name, self->shown_uri);
}

/* ---- the claim ---- */

static bool is_last_of_link(const struct queue_cleanup *self)
{
    LIST_FOR_EACH (link, cleanups_of(self->host, self->exchange)) {
        const struct queue_cleanup *other = CONTAINER_OF(link, struct queue_cleanup, link);

        if (other != self && other->link_id == self->link_id && !other->has_ended)
            return false;
    }
    return true;
}

/* The claim of a link with resource-cleanup-mode never stays as a veto. A successor that has ended meanwhile may have its
 * cleanup on another node, which still needs the claim. */
static void release_claim(struct queue_cleanup *self)
{
    bool has_lost_successor =
        find_successor(self) != SUCCESSOR_IS_CERTAIN && self->keeps_queues && !self->is_vetoed;

    if (!self->is_link_wanted && !self->is_mode_never && !has_lost_successor &&
        is_last_of_link(self))
        upstream_claim_drop(self->host, self->link_id);
}

/* ---- attempts ---- */

static void close_end(struct queue_cleanup *self)
{
    if (self->end)
        end_close(self->end);
    self->end = NULL;
}

static void cleanup_free(struct queue_cleanup *self)
{
    close_end(self);
    timer_stop(&shard_of(self)->timers, &self->timer);
    list_remove(&self->link);
    explicit_bzero(&self->address, sizeof self->address);
    str_free(self->exchange);
    str_free(self->upstream_exchange);
    mem_free(self);
}

static void wake_in(struct queue_cleanup *self, uint64_t ms)
{
    timer_start(&shard_of(self)->timers, &self->timer, shard_of(self)->now_ms + ms);
}

static void warn_of_queue(const struct queue_cleanup *self, const char *reason)
{
    if (!self->keeps_queues)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The queue '%s' stays at the former upstream %s; delete it there unless a link uses "
               "it: %s",
               self->queue.name, self->shown_uri, reason);
}

/* `reason` is NULL if the queue is gone or in use. */
static void finish(struct queue_cleanup *self, const char *reason)
{
    if (reason)
        warn_of_queue(self, reason);
    close_end(self);
    release_claim(self);
    self->has_ended = true;
    wake_in(self, LINGER_MS);
}

static void retry(struct queue_cleanup *self, const char *reason)
{
    if (self->attempts == ATTEMPTS_MAX) {
        finish(self, reason);
        return;
    }
    close_end(self);
    wake_in(self, (uint64_t)FIRST_RETRY_MS << self->attempts++);
}

/* Another cluster may have got this one's name meanwhile, and its link needs time to reconnect after an outage. So a late
 * cleanup counts the consumers twice, with a long pause in between. */
static void set_late(struct queue_cleanup *self)
{
    self->is_late = self->counts_again = true;
    self->attempts = ATTEMPTS_OF_RECONNECT_DELAY;
}

static void await_upstream(struct queue_cleanup *self, const char *reason)
{
    uint64_t age_ms = shard_of(self)->now_ms - self->started_ms;

    if (self->failures >= ATTEMPTS_MAX && (!self->queue.was_used || age_ms > OUTAGE_MS)) {
        finish(self, reason);
        return;
    }
    if (self->failures == ATTEMPTS_MAX)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The queue '%s' cannot be deleted at the former upstream %s yet; this node goes on "
               "trying for a day: %s",
               self->queue.name, self->shown_uri, reason);
    if (self->is_late || self->failures >= ATTEMPTS_MAX)
        set_late(self);
    close_end(self);
    wake_in(self, (uint64_t)FIRST_RETRY_MS << MIN(self->failures, ATTEMPTS_MAX - 1));
    self->failures++;
}

static void on_failed(void *self, struct end *end, const char *reason)
{
    (void)end;
    await_upstream(self, reason);
}

static void on_flow(void *self)
{
    (void)self;
}

/* A refusal for the substitute (" T") is ignored: if the link's user has no permission for that name, it has no such queue. */
static bool is_refused(const struct queue_cleanup *self, const struct end_reply *reply)
{
    return reply->code != 0 && reply->code != AMQP_NOT_FOUND && self->next != NAME_SUBSTITUTE;
}

static void delete_next(struct queue_cleanup *self);

static void on_deleted(void *context, const struct end_reply *reply)
{
    struct queue_cleanup *self = context;

    if (is_refused(self, reply))
        retry(self, "the upstream refuses to delete it");
    else if (++self->next < self->name_count)
        delete_next(self);
    else
        finish(self, NULL);
}

/* A collector is auto-delete, so it goes with its queue. */
static void delete_next(struct queue_cleanup *self)
{
    end_try(self->end, AMQP_QUEUE_DELETE,
            &(struct amqp_queue_delete){.queue = str_from_c(self->names[self->next])}, on_deleted);
}

/* The counts may have missed a link that is reconnecting. So a consumer that was seen must stay away for two attempts. */
static void begin_deleting(struct queue_cleanup *self)
{
    enum successor before = self->successor;
    bool counts_again = self->counts_again;

    self->next = 0;
    self->counts_again = false;
    look_at_other_links(self);
    if (self->keeps_queues || self->successor > before || counts_again)
        retry(self, "another link may need it");
    else
        delete_next(self);
}

static void count_next(struct queue_cleanup *self);

/* Without a successor, the consumer may be the connection of the link that has ended. It may also be the link of
 * another cluster, so the claim is given up at once. */
static void on_counted(void *context, const struct end_reply *reply)
{
    struct queue_cleanup *self = context;

    memcpy(self->upstream_cluster, self->end->cluster_name, sizeof self->upstream_cluster);
    if (reply->consumer_count > 0) {
        if (!self->is_link_wanted)
            upstream_claim_drop(self->host, self->link_id);
        self->counts_again = true;
        self->attempts = MAX(self->attempts, ATTEMPTS_OF_SECONDS);
    }
    if (reply->consumer_count > 0 && self->successor != SUCCESSOR_NONE)
        finish(self, NULL);
    else if (is_refused(self, reply))
        retry(self, "the upstream refuses to show it");
    else if (reply->consumer_count > 0)
        retry(self, "it has a consumer");
    else if (++self->next < self->name_count)
        count_next(self);
    else
        begin_deleting(self);
}

static void count_next(struct queue_cleanup *self)
{
    const struct amqp_queue_declare count = {.queue = str_from_c(self->names[self->next]),
                                             .passive = true};

    end_try(self->end, AMQP_QUEUE_DECLARE, &count, on_counted);
}

static void attempt(struct queue_cleanup *self)
{
    static const struct end_events events = {.flow = on_flow, .failed = on_failed};
    const struct end_owner owner = {.site = &self->host->site, .events = &events, .context = self};
    char why[END_ERROR_MAX];

    self->end = (address_is_local(&self->address) ? end_open_local : end_open_remote)(
        &owner, &self->address, STR("Federation cleanup"), why);
    if (!self->end) {
        await_upstream(self, why);
        return;
    }
    wake_in(self, REMOTE_START_MS);
    self->next = 0;
    count_next(self);
}

/* Such a node may not know that the policy has come back. */
static bool may_lag(const struct node *node)
{
    return node->agreed && (agreed_lacks_majority(node) || peers_are_ahead(node));
}

static void go_on(struct queue_cleanup *self)
{
    uint64_t age_ms = shard_of(self)->now_ms - self->started_ms;

    look_at_other_links(self);
    if (self->keeps_queues && !self->end && age_ms < REMOTE_START_MS)
        wake_in(self, REMOTE_START_MS);
    else if (self->keeps_queues)
        finish(self, NULL);
    else if (self->end)
        await_upstream(self, "the upstream does not answer");
    else if (self->successor == SUCCESSOR_IS_DOWN && age_ms > PATIENCE_MS)
        finish(self, "another link of its exchange does not run, and may need it");
    else if (self->successor == SUCCESSOR_IS_REMOTE && self->is_late)
        finish(self, "another link of its exchange runs on another node, and may need it");
    else if (self->successor == SUCCESSOR_IS_DOWN ||
             (self->successor == SUCCESSOR_IS_REMOTE && age_ms < REMOTE_START_MS))
        wake_in(self, MAX((uint64_t)POLL_MS, age_ms / 8));
    else if (self->is_late && may_lag(node_of(self)))
        wake_in(self, POLL_MS);
    else
        attempt(self);
}

/* The scan after a cleanup's end resumes it if its claim could not be dropped. */
static void on_timer(struct timer *timer)
{
    struct queue_cleanup *self = CONTAINER_OF(timer, struct queue_cleanup, timer);

    if (self->has_ended) {
        host_wake(self->host);
        cleanup_free(self);
    } else {
        go_on(self);
    }
}

/* ---- starting ---- */

/* This is what the cleanups of one link have in common. */
struct ended_link {
    struct bridge_host *host;
    struct vhost *vhost;
    uint64_t id;
    struct str exchange;
    struct str upstream_exchange;
    const struct upstream_queue *queue;
    const struct upstream_claim *claim; /* It is NULL if the link has none. */
    bool is_resumed;
};

static struct queue_cleanup *cleanup_new(const struct ended_link *ended)
{
    struct queue_cleanup *self = mem_alloc_zero(sizeof *self);

    self->host = ended->host;
    self->vhost = ended->vhost;
    self->link_id = ended->id;
    self->exchange = str_dup(ended->exchange);
    self->upstream_exchange = str_dup(ended->upstream_exchange);
    self->queue = *ended->queue;
    self->started_ms = shard_of(self)->now_ms;
    list_push_front(cleanups_of(self->host, self->exchange), &self->link);
    timer_init(&self->timer, on_timer);
    return self;
}

/* A link that ends has inherited what its earlier cleanups knew, so one cleanup for each URI is enough. */
static void free_earlier_cleanups(const struct queue_cleanup *self)
{
    LIST_FOR_EACH_SAFE (link, cleanups_of(self->host, self->exchange)) {
        struct queue_cleanup *other = CONTAINER_OF(link, struct queue_cleanup, link);

        if (other != self && other->link_id == self->link_id &&
            strcmp(other->shown_uri, self->shown_uri) == 0)
            cleanup_free(other);
    }
}

static void start_at(const struct ended_link *ended, const struct bridge_plan *plan, struct str uri,
                     struct str upstream_cluster)
{
    struct queue_cleanup *self = cleanup_new(ended);
    struct upstream_queue *queue = &self->queue;

    if (!plan_address(self->host, plan, uri, &self->address) ||
        !upstream_queue_set_name(queue, plan, self->upstream_exchange, self->address.uri.vhost,
                                 ended->queue->cluster_name)) {
        cleanup_free(self);
        return;
    }
    address_show(uri, self->shown_uri);
    snprintf(self->upstream_cluster, sizeof self->upstream_cluster, "%.*s",
             STR_ARG(upstream_cluster));
    self->keeps_queues = self->is_mode_never = federation_keeps_resources(plan);
    memcpy(self->names[NAME_OWN], queue->name, sizeof queue->name);
    upstream_queue_substitute(queue, self->names[NAME_SUBSTITUTE]);
    memcpy(self->names[NAME_BEFORE_RENAME], queue->former, sizeof queue->former);
    self->name_count = queue->is_renamed ? NAME_KINDS : NAME_BEFORE_RENAME;
    if (ended->is_resumed)
        set_late(self);
    free_earlier_cleanups(self);
    wake_in(self, POLL_MS);
}

/* Returns whether the claim has a place among the plan's URIs. */
static bool start_at_claimed_places(const struct ended_link *ended, const struct bridge_plan *plan)
{
    bool has_place = false;

    for (size_t i = 0; i < definition_uri_count(plan->definition, "uri"); i++) {
        struct str uri = definition_uri(plan->definition, "uri", i);
        struct str cluster;

        if (upstream_claim_has_place(ended->claim, uri, &cluster)) {
            start_at(ended, plan, uri, cluster);
            has_place = true;
        }
    }
    return has_place;
}

/* The claim may not have the URI of a running link yet. */
void queue_cleanup_start(struct exchange_link *link)
{
    const struct bridge *bridge = &link->link.bridge;
    struct upstream_claim claim;
    bool has_claim = upstream_claim_find(bridge_broker(bridge)->node, bridge->id, &claim);
    const struct ended_link ended = {.host = bridge->host,
                                     .vhost = bridge->plan.vhost,
                                     .id = bridge->id,
                                     .exchange = bridge->plan.name,
                                     .upstream_exchange = link->link.upstream_name,
                                     .queue = &link->queue,
                                     .claim = has_claim ? &claim : NULL};

    if (link->queue.cluster_name[0] == '\0')
        return;
    if (!has_claim || !start_at_claimed_places(&ended, &bridge->plan) ||
        bridge->state >= BRIDGE_RUNNING)
        start_at(&ended, &bridge->plan, bridge_uri(bridge, true),
                 str_from_c(link->upstream_cluster));
}

/* ---- resuming ---- */

struct resumption {
    struct ended_link ended;
    bool is_link_wanted;
    /* A restart ends a transient exchange, and its application may declare it again. So the backlog of a missing one stays. */
    bool has_exchange;
    bool is_mode_never; /* The upstream has that mode now. */
    bool has_started;
};

static void note_wanted_link(void *context, const struct bridge_plan *plan, uint64_t id)
{
    struct resumption *self = context;

    (void)plan;
    self->is_link_wanted |= id == self->ended.id;
}

static void resume_with_upstream(void *context, const struct bridge_plan *plan, uint64_t id)
{
    struct resumption *self = context;
    const struct upstream_claim *claim = self->ended.claim;

    (void)id;
    self->is_mode_never = federation_keeps_resources(plan);
    if (self->has_exchange && !self->is_mode_never && !claim->keeps_queue &&
        !claim->is_of_original && !plan->objection)
        self->has_started = start_at_claimed_places(&self->ended, plan);
}

static bool has_cleanup(struct bridge_host *host, const struct upstream_claim *claim)
{
    LIST_FOR_EACH (link, cleanups_of(host, claim->exchange))
        if (CONTAINER_OF(link, struct queue_cleanup, link)->link_id == claim->link_id)
            return true;
    return false;
}

static const char *reason_to_give_up(const struct resumption *self)
{
    if (self->ended.claim->is_of_original)
        return "this node had another name then";
    return self->has_exchange ? "the upstream no longer has the link's URI"
                              : "the exchange is gone, but may be declared again";
}

/* A cleanup that has ended from its start keeps the next scans from repeating the warning. */
static void give_up_claim(const struct resumption *resumption)
{
    const struct upstream_claim *claim = resumption->ended.claim;
    struct queue_cleanup *self = cleanup_new(&resumption->ended);

    if (!claim->keeps_queue && !resumption->is_mode_never)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The exchange '%.*s' in vhost '%.*s' may have left a queue at its former upstream "
               "'%.*s'; delete that queue there unless a link uses it: %s",
               STR_ARG(claim->exchange), STR_ARG(claim->vhost), STR_ARG(claim->upstream),
               reason_to_give_up(resumption));
    finish(self, NULL);
}

void queue_cleanup_resume(struct bridge_host *host, struct vhost *vhost,
                          const struct upstream_claim *claim)
{
    struct upstream_queue queue = {0};
    struct resumption self = {.ended = {.host = host,
                                        .vhost = vhost,
                                        .id = claim->link_id,
                                        .exchange = claim->exchange,
                                        .upstream_exchange = claim->upstream_exchange,
                                        .queue = &queue,
                                        .claim = claim,
                                        .is_resumed = true}};
    bool is_veto;

    if (has_cleanup(host, claim))
        return;
    plans_visit_exchange(host, vhost, claim->exchange, note_wanted_link, &self);
    if (self.is_link_wanted)
        return;
    self.has_exchange = view_find_exchange(catalog_view(vhost), claim->exchange) != NULL;
    upstream_claim_recall(claim, &queue);
    plans_visit_upstream(host, vhost, claim->exchange, claim->upstream, resume_with_upstream,
                         &self);
    is_veto = claim->keeps_queue && self.is_mode_never && self.has_exchange;
    if (!self.has_started && !is_veto)
        give_up_claim(&self);
}

/* ---- for links and hosts ---- */

void queue_cleanup_hand_over(struct exchange_link *successor)
{
    const struct bridge *bridge = &successor->link.bridge;

    LIST_FOR_EACH (link, cleanups_of(bridge->host, bridge->plan.name)) {
        const struct queue_cleanup *self = CONTAINER_OF(link, struct queue_cleanup, link);

        if (is_for_queue(self, bridge->plan.vhost, bridge->plan.name, successor->link.upstream_name,
                         bridge->mover.source->vhost)) {
            upstream_queue_inherit(&successor->queue, &self->queue);
            return;
        }
    }
}

/* The claim of a link that goes on has only the URIs of its new definition, so it cannot resume this cleanup. */
static bool is_abandoned_by_stop(struct queue_cleanup *self)
{
    struct upstream_claim claim;

    return !self->has_ended && find_successor(self) != SUCCESSOR_IS_CERTAIN &&
           (self->is_link_wanted || !upstream_claim_find(node_of(self), self->link_id, &claim));
}

void queue_cleanups_stop(struct bridge_host *host)
{
    for (uint32_t i = 0; i < HOST_BUCKETS; i++)
        LIST_FOR_EACH_SAFE (link, &host->cleanups[i]) {
            struct queue_cleanup *self = CONTAINER_OF(link, struct queue_cleanup, link);

            if (is_abandoned_by_stop(self))
                warn_of_queue(self, "this node stops");
            cleanup_free(self);
        }
}
