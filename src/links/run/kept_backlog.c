/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge does not know why it leaves, so the scan after its end decides whether its backlog stays. */
#include "links/run/kept_backlog.h"

#include "base/mem.h"
#include "links/run/bridge_ends.h"

/* Owner: bridge_host.backlogs. Thread: that shard. Freed by: kept_backlog_take or drop. */
struct kept_backlog {
    struct list link;
    struct end *end;
    uint64_t bridge_id;
    uint64_t source_hash;
    uint64_t scan; /* the last one that wanted it */
    uint32_t turn; /* of the end's URI */
};

/* Two definitions with the same hash may share a backlog. A local URI can act with the permissions of the user who has defined
 * the shovel, so that user is part of the hash: another one must not get those messages. */
static uint64_t source_hash(const struct bridge_host *host, const struct bridge_plan *plan)
{
    struct str definition = plan->definition;
    uint64_t hash = str_hash(definition_bytes(definition, "src-exchange"), plan->incarnation);

    hash = str_hash(definition_bytes(definition, "src-exchange-key"), hash);
    for (size_t i = 0; i < definition_uri_count(definition, "src-uri"); i++) {
        struct str uri = definition_uri(definition, "src-uri", i);
        struct address address;

        hash = str_hash(uri, hash);
        if (plan_address(host, plan, uri, &address) && address.acts_for_author)
            hash = str_hash(plan->author, hash);
    }
    return hash;
}

static struct kept_backlog *find(struct bridge_host *host, const struct bridge_plan *plan,
                                 uint64_t id)
{
    LIST_FOR_EACH (link, &host->backlogs) {
        struct kept_backlog *self = CONTAINER_OF(link, struct kept_backlog, link);

        if (self->bridge_id == id && !plan->objection &&
            self->source_hash == source_hash(host, plan))
            return self;
    }
    return NULL;
}

static void forget(struct kept_backlog *self)
{
    list_remove(&self->link);
    mem_free(self);
}

static void drop(struct kept_backlog *self)
{
    end_close(self->end);
    forget(self);
}

static void on_failed(void *self, struct end *end, const char *reason)
{
    log_warn("a redefined shovel has lost its source, and the messages that waited there",
             "queue='%s' reason=\"%s\"", end->own_queue, reason);
    drop(self);
}

static void on_flow(void *self)
{
    (void)self;
}

void kept_backlog_add(struct bridge *bridge)
{
    static const struct end_events events = {.flow = on_flow, .failed = on_failed};
    struct end_owner owner = bridge_end_owner(bridge, &events);
    struct bridge_host *host = bridge->host;
    struct end *source = bridge->mover.source;
    struct kept_backlog *self;

    if (!bridge->mover.has_source || source->own_queue[0] == '\0' || source->has_failed)
        return;
    owner.context = self = mem_alloc(sizeof *self);
    *self = (struct kept_backlog){.end = end_open_heir(source, &owner),
                                  .bridge_id = bridge->id,
                                  .source_hash = source_hash(host, &bridge->plan),
                                  .scan = host->scan,
                                  .turn = bridge->turns[true]};
    list_push_back(&host->backlogs, &self->link);
}

struct end *kept_backlog_take(struct bridge *bridge, const struct end_owner *owner)
{
    struct kept_backlog *self = find(bridge->host, &bridge->plan, bridge->id);
    struct end *end;

    if (!self)
        return NULL;
    end = self->end;
    end->owner = *owner;
    bridge->turns[true] = self->turn;
    address_show(bridge_uri(bridge, true), bridge->source_uri);
    forget(self);
    return end;
}

void kept_backlog_want(struct bridge_host *host, const struct bridge_plan *plan, uint64_t id)
{
    struct kept_backlog *self = find(host, plan, id);

    if (self)
        self->scan = host->scan;
}

void kept_backlogs_drop_unwanted(struct bridge_host *host)
{
    LIST_FOR_EACH_SAFE (link, &host->backlogs) {
        struct kept_backlog *self = CONTAINER_OF(link, struct kept_backlog, link);

        if (self->scan != host->scan)
            drop(self);
    }
}
