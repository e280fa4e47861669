/* SPDX-License-Identifier: Apache-2.0 */
/* Resumes the cleanup of a claim whose link has ended, after a restart or on another node, or gives the claim up. */
#include "links/run/queue_cleanup_internal.h"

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
        self->has_started = cleanup_start_at_claimed_places(&self->ended, plan);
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

static void give_up_claim(const struct resumption *resumption)
{
    const struct upstream_claim *claim = resumption->ended.claim;

    if (!claim->keeps_queue && !resumption->is_mode_never)
        log_to(LOG_FEDERATION, LOG_WARN,
               "The exchange '%.*s' in vhost '%.*s' may have left a queue at its former upstream "
               "'%.*s'; delete that queue there unless a link uses it: %s",
               STR_ARG(claim->exchange), STR_ARG(claim->vhost), STR_ARG(claim->upstream),
               reason_to_give_up(resumption));
    cleanup_add_ended(&resumption->ended);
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
