/* SPDX-License-Identifier: Apache-2.0 */
/* A frame has a state and no change, so one that comes twice does no harm. */
#include "proto/peer/full_shares.h"

#include "base/mem.h"
#include "broker/limits/share.h"
#include "broker/state/peers.h"
#include "proto/peer/client.h"
#include "proto/peer/server.h"

static void send_state(struct peer_link *link, const struct share *share)
{
    uint32_t size = PEER_FRAME_HEADER + 10U + (uint32_t)share->vhost->name.len;
    struct writer w = writer_of(stream_reserve(&link->stream, size), size);

    peer_frame_begin(&w, PEER_FULL_SHARE, size - PEER_FRAME_HEADER);
    writer_u8(&w, share->was_told_full);
    writer_u64(&w, share->vhost->incarnation);
    writer_shortstr(&w, share->vhost->name);
    stream_commit(&link->stream, size);
}

static void send_to_all(struct peer_links *links, const struct share *share)
{
    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        if (client->is_up && client->wire.version >= PEER_VERSION_0_12)
            send_state(&client->wire, share);
    }
}

void full_shares_send(struct peer_links *links, bool is_timer)
{
    uint64_t changes = shares_changes(links->node);

    if (!is_timer && changes == links->told_share_changes)
        return;
    links->told_share_changes = changes;
    for (struct share *share = shares_first(links->node); share; share = share->next) {
        bool is_full = share->is_full;
        if (is_full == share->was_told_full && !(is_full && is_timer))
            continue;
        share->was_told_full = is_full;
        send_to_all(links, share);
    }
}

enum link_progress full_shares_take(struct peer_server *server, struct cursor *in)
{
    bool is_full = cursor_u8(in) != 0;
    uint64_t incarnation = cursor_u64(in);
    struct str name = cursor_shortstr(in);
    const struct vhost *vhost;
    struct share *share;

    if (in->failed)
        return LINK_BROKEN;
    share = id_map_find(&server->full_shares, incarnation);
    vhost = catalog_find_vhost(server->node->catalog, name);
    if (share && !is_full) {
        share_count_peer(id_map_remove(&server->full_shares, incarnation), false);
    } else if (!share && is_full && vhost && vhost->incarnation == incarnation) {
        share = share_of(server->node, vhost);
        id_map_add(&server->full_shares, incarnation, share);
        share_count_peer(share, true);
    }
    return LINK_TAKEN;
}

static bool release(void *context, struct id_slot slot)
{
    (void)context;
    share_count_peer(slot.value, false);
    return false;
}

void full_shares_forget(struct peer_server *server)
{
    id_map_filter(&server->full_shares, release, NULL);
    mem_free(server->full_shares.slots);
    server->full_shares = (struct id_map){0};
}
