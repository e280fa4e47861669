/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out which other links may use the upstream queue that a cleanup is about to delete. */
#include "links/run/queue_cleanup_internal.h"

#include "links/run/component.h"

bool cleanup_is_for_queue(const struct queue_cleanup *self, const struct vhost *vhost,
                          struct str exchange, struct str upstream_exchange,
                          const char *upstream_vhost)
{
    return !self->has_ended && self->vhost == vhost && str_equals(self->exchange, exchange) &&
           str_equals(self->upstream_exchange, upstream_exchange) &&
           strcmp(self->address.uri.vhost, upstream_vhost) == 0;
}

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

enum successor cleanup_find_successor(struct queue_cleanup *self)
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
            upstream_claim_find(cleanup_node(self), id, &claim) && claim.keeps_queue &&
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
            cleanup_is_for_queue(other, self->vhost, self->exchange, self->upstream_exchange,
                                 self->address.uri.vhost) &&
            may_be_at(self, other->upstream_cluster))
            return true;
    }
    return false;
}

void cleanup_look_at_other_links(struct queue_cleanup *self)
{
    self->keeps_queues |= cleanup_find_successor(self) == SUCCESSOR_IS_CERTAIN;
    if (self->keeps_queues || !(is_vetoed_by_cleanup(self) || is_vetoed_by_claim(self)))
        return;
    self->keeps_queues = self->is_vetoed = true;
    log_to(LOG_FEDERATION, LOG_INFO,
           "The queue '%s' stays at the former upstream %s, because another upstream with "
           "resource-cleanup-mode never may use it",
           self->queue.name, self->shown_uri);
}
