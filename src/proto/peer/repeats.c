/* SPDX-License-Identifier: Apache-2.0 */
/* The sender keeps the contents that it has repeated lately, and the receiver's slots mirror them. */
#include "proto/peer/repeats.h"

#include "base/mem.h"
#include "broker/state/memory_use.h"
#include "broker/state/peers.h"
#include "io/shard.h"
#include "proto/peer/links_internal.h"

/* A fingerprint covers so many bytes at each end of the content. */
#define SAMPLE_BYTES 2048U
#define IDLE_MS 1000U
/* A link keeps at most this fraction of the node's room for messages. */
#define ROOM_DIVISOR 16U
/* So many contents are kept whatever their size, since some consumers are a message ahead of the others. */
#define KEPT_MIN 2U

struct entry {
    struct list link;
    uint64_t fingerprint;
    uint64_t used_ms;
    uint32_t slot;
    struct link_pieces kept; /* This is empty until the fingerprint comes a second time. */
};

/* ---- contents ---- */

static uint64_t size_of(const struct link_pieces *pieces)
{
    return pieces->body_bytes + (pieces->image ? pieces->image->used : 0);
}

static struct link_pieces share_pieces(struct shard *shard, const struct link_pieces *pieces)
{
    return (struct link_pieces){
        .chunks = message_copy_chain(shard, pieces->chunks, pieces->chunk_count),
        .chunk_count = pieces->chunk_count,
        .chunk_capacity = pieces->chunk_count,
        .body_bytes = pieces->body_bytes,
        .image = pieces->image ? block_hold(shard, pieces->image) : NULL,
    };
}

static struct str image_of(const struct message *message)
{
    return str_of(message_image(message), message_image_len(message));
}

static struct str chunk_at(const struct message_chunk *chunks, uint32_t i)
{
    return str_of(chunks[i].block->data, chunks[i].length);
}

/* An image is copied, because its block may be far larger. */
static struct link_pieces keep_content(struct shard *shard, const struct message *message)
{
    if (!(message->flags & MESSAGE_CHAINED))
        return (struct link_pieces){.image = block_copy_of(shard, image_of(message))};
    return share_pieces(shard, &(struct link_pieces){.chunks = message->shared->chunks,
                                                     .chunk_count = message->shared->chunk_count,
                                                     .body_bytes = message->body_bytes});
}

static uint64_t hash_ends(struct str first, struct str last, uint64_t seed)
{
    size_t tail = MIN(last.len, (size_t)SAMPLE_BYTES);

    seed = str_hash(str_of(first.data, MIN(first.len, (size_t)SAMPLE_BYTES)), seed);
    return str_hash(str_of(last.data + last.len - tail, tail), seed);
}

static uint64_t fingerprint_of(const struct message *message)
{
    const struct message_shared *shared = message->shared;

    if (!(message->flags & MESSAGE_CHAINED))
        return hash_ends(image_of(message), image_of(message), message->body_bytes);
    return hash_ends(chunk_at(shared->chunks, 0), chunk_at(shared->chunks, shared->chunk_count - 1),
                     (uint64_t)shared->chunk_count << 32 | message->body_bytes);
}

/* Equal bodies that are cut into different chunks count as different. */
static bool has_content(const struct message *message, const struct link_pieces *kept)
{
    if (!(message->flags & MESSAGE_CHAINED))
        return kept->image &&
               str_equals(image_of(message), str_of(kept->image->data, kept->image->used));
    if (message->shared->chunk_count != kept->chunk_count)
        return false;
    for (uint32_t i = 0; i < kept->chunk_count; i++) {
        struct str ours = chunk_at(message->shared->chunks, i);
        struct str theirs = chunk_at(kept->chunks, i);

        if (ours.len != theirs.len || (ours.data != theirs.data && !str_equals(ours, theirs)))
            return false;
    }
    return true;
}

/* ---- the sender ---- */

void repeat_sender_init(struct repeat_sender *sender, struct peer_link *link)
{
    *sender = (struct repeat_sender){.link = link};
    list_init(&sender->by_use);
}

static void name_slot(struct repeat_sender *sender, enum peer_frame type, const struct entry *entry)
{
    link_send_note(sender->link, type, &(struct peer_note){.count = entry->slot});
}

/* This must not come between a message's pieces and its frame, since the receiver would keep those pieces. */
static void empty_slot(struct repeat_sender *sender, struct entry *entry)
{
    if (size_of(&entry->kept) == 0)
        return;
    sender->kept_count--;
    sender->kept_bytes -= size_of(&entry->kept);
    link_pieces_free(sender->link->links->here->shard, &entry->kept);
    name_slot(sender, PEER_KEEP, entry);
}

static void forget_oldest(struct repeat_sender *sender)
{
    struct entry *entry = CONTAINER_OF(list_pop_front(&sender->by_use), struct entry, link);

    empty_slot(sender, entry);
    (void)id_map_remove(&sender->by_fingerprint, entry->fingerprint);
    slot_table_remove(&sender->slots, entry->slot);
    mem_free(entry);
}

static void mark_used(struct repeat_sender *sender, struct entry *entry)
{
    entry->used_ms = sender->link->stream.shard->now_ms;
    list_push_back(&sender->by_use, &entry->link);
}

static void add_fingerprint(struct repeat_sender *sender, uint64_t fingerprint)
{
    struct entry *entry = mem_alloc_zero(sizeof *entry);

    if (sender->by_fingerprint.count == REPEAT_SLOTS)
        forget_oldest(sender);
    entry->fingerprint = fingerprint;
    entry->slot = slot_table_add(&sender->slots, entry);
    id_map_add(&sender->by_fingerprint, fingerprint, entry);
    mark_used(sender, entry);
}

/* `entry` is the newest one, so KEPT_MIN protects it while older ones make room. */
static void send_and_keep(struct repeat_sender *sender, struct entry *entry,
                          struct message *message)
{
    struct peer_link *link = sender->link;
    uint64_t room = node_message_room(link->links->node) / ROOM_DIVISOR;

    empty_slot(sender, entry);
    entry->kept = keep_content(link->stream.shard, message);
    sender->kept_count++;
    sender->kept_bytes += size_of(&entry->kept);
    while (sender->kept_bytes > room && sender->kept_count > KEPT_MIN)
        forget_oldest(sender);
    link_send_content(link, message);
    name_slot(sender, PEER_KEEP, entry);
}

void repeat_sender_send(struct repeat_sender *sender, enum peer_frame type, struct str head,
                        struct message *message, uint64_t left_ms)
{
    struct peer_link *link = sender->link;
    uint64_t fingerprint = fingerprint_of(message);
    struct entry *entry = id_map_find(&sender->by_fingerprint, fingerprint);

    if (!entry) {
        if (link_is_open(link) && link->version >= PEER_VERSION_0_12)
            add_fingerprint(sender, fingerprint);
        link_send_message(link, type, head, message, left_ms);
        return;
    }
    list_remove(&entry->link);
    mark_used(sender, entry);
    if (has_content(message, &entry->kept))
        name_slot(sender, PEER_REPEAT, entry);
    else
        send_and_keep(sender, entry, message);
    link_send_after_content(link, type, head, message, left_ms);
}

void repeat_sender_expire(struct repeat_sender *sender)
{
    while (!list_is_empty(&sender->by_use) &&
           CONTAINER_OF(sender->by_use.next, struct entry, link)->used_ms + IDLE_MS <
               sender->link->stream.shard->now_ms)
        forget_oldest(sender);
}

void repeat_sender_clear(struct repeat_sender *sender)
{
    while (!list_is_empty(&sender->by_use))
        forget_oldest(sender);
    id_map_free_values(&sender->by_fingerprint);
    slot_table_fini(&sender->slots);
}

/* ---- the receiver ---- */

enum link_progress repeat_receiver_take(struct repeat_receiver *receiver, struct peer_link *link,
                                        enum peer_frame type, uint32_t slot)
{
    struct shard *shard = link->stream.shard;
    struct link_pieces *kept;

    if (slot >= REPEAT_SLOTS)
        return LINK_BROKEN;
    if (!receiver->slots)
        receiver->slots = mem_alloc_zero(REPEAT_SLOTS * sizeof *receiver->slots);
    kept = &receiver->slots[slot];
    if (type == PEER_KEEP) {
        link_pieces_free(shard, kept);
        *kept = share_pieces(shard, &link->pieces);
        return LINK_TAKEN;
    }
    if (size_of(kept) == 0 || size_of(&link->pieces) > 0)
        return LINK_BROKEN;
    link->pieces = share_pieces(shard, kept);
    return LINK_TAKEN;
}

void repeat_receiver_clear(struct repeat_receiver *receiver, struct shard *shard)
{
    for (uint32_t slot = 0; receiver->slots && slot < REPEAT_SLOTS; slot++)
        link_pieces_free(shard, &receiver->slots[slot]);
    mem_free(receiver->slots);
    receiver->slots = NULL;
}
