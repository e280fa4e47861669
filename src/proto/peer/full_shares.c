/* SPDX-License-Identifier: Apache-2.0 */
/* A frame has a state and no change, so one that comes twice does no harm. */
#include "proto/peer/full_shares.h"

#include "base/mem.h"
#include "broker/limits/share.h"
#include "broker/state/peers.h"
#include "proto/peer/client.h"
#include "proto/peer/server.h"

/* These numbers are on the wire. A stalled vhost (broker/limits/share_output.h) also counts as full. */
enum share_state { STATE_OPEN, STATE_FULL, STATE_STALLED };

static uint8_t state_of(const struct share *share)
{
    if (share_output_is_stalled(&share->output))
        return STATE_STALLED;
    return share->is_full ? STATE_FULL : STATE_OPEN;
}

static void send_state(struct peer_link *link, const struct share *share)
{
    uint32_t size = PEER_FRAME_HEADER + 10U + (uint32_t)share->vhost->name.len;
    struct writer w = writer_of(stream_reserve(&link->stream, size), size);

    peer_frame_begin(&w, PEER_FULL_SHARE, size - PEER_FRAME_HEADER);
    writer_u8(&w, share->told_state);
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
    uint64_t changes = shares_changes(links->node) + shares_output_changes(links->node);

    if (!is_timer && changes == links->told_share_changes)
        return;
    links->told_share_changes = changes;
    for (struct share *share = shares_first(links->node); share; share = share->next) {
        uint8_t state = state_of(share);
        if (state == share->told_state && !(state != STATE_OPEN && is_timer))
            continue;
        share->told_state = state;
        send_to_all(links, share);
    }
}

/* Adds the share to `set` or removes it. Returns false if nothing has changed. */
static bool set_member(struct id_map *set, struct share *share, bool is_member)
{
    uint64_t incarnation = share->vhost->incarnation;

    if (is_member == (id_map_find(set, incarnation) != NULL))
        return false;
    if (is_member)
        id_map_add(set, incarnation, share);
    else
        (void)id_map_remove(set, incarnation);
    return true;
}

enum link_progress full_shares_take(struct peer_server *server, struct cursor *in)
{
    uint8_t state = cursor_u8(in);
    uint64_t incarnation = cursor_u64(in);
    struct str name = cursor_shortstr(in);
    const struct vhost *vhost;
    struct share *share;

    if (in->failed)
        return LINK_BROKEN;
    share = id_map_find(&server->full_shares, incarnation);
    vhost = catalog_find_vhost(server->node->catalog, name);
    if (!share && state != STATE_OPEN && vhost && vhost->incarnation == incarnation)
        share = share_of(server->node, vhost);
    if (share && set_member(&server->full_shares, share, state != STATE_OPEN))
        share_count_peer(share, state != STATE_OPEN);
    if (share && set_member(&server->stalled_shares, share, state == STATE_STALLED))
        share_output_count_peer(share, state == STATE_STALLED);
    return LINK_TAKEN;
}

static bool release(void *context, struct id_slot slot)
{
    struct peer_server *server = context;

    share_count_peer(slot.value, false);
    if (set_member(&server->stalled_shares, slot.value, false))
        share_output_count_peer(slot.value, false);
    return false;
}

void full_shares_forget(struct peer_server *server)
{
    id_map_filter(&server->full_shares, release, server);
    mem_free(server->full_shares.slots);
    mem_free(server->stalled_shares.slots);
    server->full_shares = server->stalled_shares = (struct id_map){0};
}
