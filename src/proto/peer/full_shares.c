/* SPDX-License-Identifier: Apache-2.0 */
/* A frame has a state and no change, so one that comes twice does no harm. */
#include "proto/peer/full_shares.h"

#include "base/mem.h"
#include "broker/limits/share.h"
#include "broker/state/peers.h"
#include "proto/peer/client.h"
#include "proto/peer/server.h"

/* The state of a vhost has these bits on the wire. See broker/limits/share_output.h for its stalls. */
enum state_bit { BIT_FULL, BIT_STALLS_LARGE, BIT_STALLS_ALL };
static_assert(BIT_STALLS_ALL + 1 == SHARE_STATE_BITS, "a server has one set for each bit");

static uint8_t state_of(const struct share *share)
{
    enum delivery_pause stall = share->output.stall;

    return (uint8_t)(share->is_full << BIT_FULL | (stall == PAUSE_LARGE) << BIT_STALLS_LARGE |
                     (stall == PAUSE_ALL) << BIT_STALLS_ALL);
}

static void send_state(struct peer_link *link, const struct share *share)
{
    uint32_t size = PEER_FRAME_HEADER + 18U + (uint32_t)share->vhost->name.len;
    struct writer w = writer_of(stream_reserve(&link->stream, size), size);

    peer_frame_begin(&w, PEER_FULL_SHARE, size - PEER_FRAME_HEADER);
    writer_u8(&w, share->told_state);
    writer_u64(&w, share->told_excess_bytes);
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
        uint64_t excess_bytes = share->excess_bytes;

        if (state == share->told_state && excess_bytes == share->told_excess_bytes &&
            !(state != 0 && is_timer))
            continue;
        share->told_state = state;
        share->told_excess_bytes = excess_bytes;
        send_to_all(links, share);
    }
}

static void count_peer(struct share *share, uint32_t bit, bool is_set)
{
    if (bit == BIT_FULL)
        share_count_peer(share, is_set);
    else
        share_output_count_peer(share, bit == BIT_STALLS_ALL ? PAUSE_ALL : PAUSE_LARGE, is_set);
}

/* Records the excess of the share on the server's node, and finds the largest one of all nodes. */
static void set_excess(struct peer_server *server, struct share *share, uint64_t bytes)
{
    uint64_t incarnation = share->vhost->incarnation;
    uint64_t largest = 0;

    mem_free(id_map_remove(&server->excesses, incarnation));
    if (bytes > 0) {
        uint64_t *stored = mem_alloc(sizeof *stored);

        *stored = bytes;
        id_map_add(&server->excesses, incarnation, stored);
    }
    LIST_FOR_EACH (link, &server->links->servers) {
        const uint64_t *stored =
            id_map_find(&CONTAINER_OF(link, struct peer_server, link)->excesses, incarnation);

        largest = MAX(largest, stored ? *stored : 0);
    }
    share->remote_excess_bytes = largest;
}

/* Bits are set before others are cleared, so that a pause has no gap when its level changes. */
enum link_progress full_shares_take(struct peer_server *server, struct cursor *in)
{
    uint32_t state = cursor_u8(in);
    uint64_t excess_bytes = cursor_u64(in);
    uint64_t incarnation = cursor_u64(in);
    struct str name = cursor_shortstr(in);
    struct id_map *sets = server->shares_by_bit;
    const struct vhost *vhost;
    struct share *full;

    if (in->failed)
        return LINK_BROKEN;
    vhost = catalog_find_vhost(server->node->catalog, name);
    for (uint32_t bit = 0; bit < SHARE_STATE_BITS; bit++) {
        if ((state >> bit & 1) && vhost && vhost->incarnation == incarnation &&
            !id_map_find(&sets[bit], incarnation)) {
            struct share *share = share_of(server->node, vhost);

            id_map_add(&sets[bit], incarnation, share);
            count_peer(share, bit, true);
        }
    }
    full = id_map_find(&sets[BIT_FULL], incarnation);
    if (full)
        set_excess(server, full, (state >> BIT_FULL & 1) ? excess_bytes : 0);
    for (uint32_t bit = 0; bit < SHARE_STATE_BITS; bit++)
        if (!(state >> bit & 1) && id_map_find(&sets[bit], incarnation))
            count_peer(id_map_remove(&sets[bit], incarnation), bit, false);
    return LINK_TAKEN;
}

static bool release(void *bit, struct id_slot slot)
{
    count_peer(slot.value, *(const uint32_t *)bit, false);
    return false;
}

void full_shares_forget(struct peer_server *server)
{
    const struct id_map *full = &server->shares_by_bit[BIT_FULL];

    for (uint32_t i = 0; i < full->capacity; i++)
        if (full->slots[i].value)
            set_excess(server, full->slots[i].value, 0);
    id_map_free_values(&server->excesses);
    for (uint32_t bit = 0; bit < SHARE_STATE_BITS; bit++) {
        struct id_map *set = &server->shares_by_bit[bit];

        id_map_filter(set, release, &bit);
        mem_free(set->slots);
        *set = (struct id_map){0};
    }
}
