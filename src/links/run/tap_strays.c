/* SPDX-License-Identifier: Apache-2.0 */
/* Most messages without a subscriber are spare copies, or their subscriber has left. A binding explains those. */
#include "links/run/tap_strays.h"

#include "base/mem.h"
#include "broker/session/deliver.h"
#include "links/run/forwarding.h"

#define UNBOUND_MAX 1024U
/* Routing by a set of bindings is slow, so a busy tap is only sampled. */
#define TESTS_PER_ROUND 100000U

void tap_strays_note_unbind(struct tap_strays *self, const struct topology_binding *binding)
{
    if (self->unbound.count == UNBOUND_MAX) {
        struct binding_set newer = {0};

        for (uint32_t i = UNBOUND_MAX / 2; i < UNBOUND_MAX; i++)
            binding_set_add(&newer, self->unbound.all[i]);
        binding_set_clear(&self->unbound);
        self->unbound = newer;
    }
    binding_set_add(&self->unbound, *binding);
}

static bool leads_to_tap(struct forwarding *forwarding, const struct binding_set *bindings,
                         const struct publication *publication)
{
    struct topology_targets queues = forwarding_route_in(
        forwarding, &(struct topology){.bindings = *bindings}, publication, false);
    bool has_tap = topology_targets_find(&queues, STR(FORWARDING_TAP)) != NULL;

    forwarding->strays.tested_bindings += bindings->count;
    mem_free(queues.all);
    return has_tap;
}

void tap_strays_check(struct forwarding *forwarding, const struct publication *publication)
{
    struct tap_strays *self = &forwarding->strays;

    if (self->round != forwarding->rounds)
        self->tested_bindings = 0;
    self->round = forwarding->rounds;
    if (publication->exchange.len == 0 || self->tested_bindings > TESTS_PER_ROUND ||
        leads_to_tap(forwarding, &forwarding->mirrored, publication) ||
        leads_to_tap(forwarding, &self->unbound, publication) ||
        leads_to_tap(forwarding, &forwarding->remote.bindings, publication))
        return;
    log_warn_rarely(
        "a message of the other broker matches no subscriber and is dropped, probably "
        "because that broker has removed its BCC header; move its publisher to this broker",
        "vhost='%.*s' exchange='%.*s' routing_key='%.*s'",
        STR_ARG(forwarding->bridge.plan.vhost->name), STR_ARG(publication->exchange),
        STR_ARG(publication->routing_key));
}

void tap_strays_clear(struct tap_strays *self)
{
    binding_set_clear(&self->unbound);
}
