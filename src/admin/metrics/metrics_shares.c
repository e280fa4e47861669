/* SPDX-License-Identifier: Apache-2.0 */
/* The figures of the vhosts that have max-bytes. */
#include "admin/metrics/metrics_gathering.h"

#include "admin/metrics/metrics_page.h"
#include "broker/limits/share.h"

static void add_share(struct listing *listing, const struct share *share)
{
    struct share_figures *figures = listing_reserve(listing, sizeof *figures);
    uint64_t *bytes = listing_reserve(listing, SHARE_KINDS * sizeof *bytes);
    struct labels labels = {0};

    figures->limit_bytes = share->limit_bytes;
    figures->is_full = (share->vhost->alarms & ALARM_SHARE) != 0;
    labels_add(&labels, "vhost", share->vhost->name);
    gathering_add_named(listing, OF_SHARE, figures, &labels);
    for (enum share_kind kind = 0; kind < SHARE_KINDS; kind++) {
        bytes[kind] = share->bytes[kind];
        labels = (struct labels){0};
        labels_add(&labels, "vhost", share->vhost->name);
        labels_add(&labels, "kind", str_from_c(share_kind_name(kind)));
        gathering_add_named(listing, OF_SHARE_KIND, &bytes[kind], &labels);
    }
}

void gathering_add_shares(struct node *node, struct listing *listing)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&iter))) {
        const struct share *share = share_if_limited(vhost);
        if (share)
            add_share(listing, share);
    }
    reclaim_unpin(node->reclaim, &pin);
}
