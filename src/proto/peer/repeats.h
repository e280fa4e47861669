/* SPDX-License-Identifier: Apache-2.0 */
/* The consumers of a broadcast share its large content, which crosses the link only twice.
 *
 * The sender notes a fingerprint of each large delivery. When it sees a fingerprint again, both ends keep that content in a
 * slot (KEEP), and further deliveries of the same bytes only name the slot (REPEAT). So messages with one consumer are never
 * kept. The sender alone decides what stays, and compares all bytes before it names a slot. Bytes are compared instead of
 * addresses, because each queue has a copy of its own once it has read a message back from the disk.
 *
 * The content is the body of a chained message, and the whole image of any other. Thread: the link shard. */
#ifndef TOKKI_PROTO_PEER_REPEATS_H
#define TOKKI_PROTO_PEER_REPEATS_H

#include "base/id_map.h"
#include "base/slot_table.h"
#include "proto/peer/link.h"

#define REPEAT_SLOTS 2048U

/* Owner: a peer_server. Freed by: repeat_sender_clear. */
struct repeat_sender {
    struct peer_link *link;
    struct id_map by_fingerprint;
    struct slot_table slots;
    struct list by_use; /* The entry that was used longest ago is first. */
    uint32_t kept_count;
    uint64_t kept_bytes;
};

void repeat_sender_init(struct repeat_sender *sender, struct peer_link *link);
/* Sends a large message (link_message_is_large), without its content if the other node still has that. The parameters
 * are those of link_send_message. */
void repeat_sender_send(struct repeat_sender *sender, enum peer_frame type, struct str head,
                        struct message *message, uint64_t left_ms);
/* Forgets the contents that have not been sent lately. Call this in each turn. */
void repeat_sender_expire(struct repeat_sender *sender);
void repeat_sender_clear(struct repeat_sender *sender);

/* Owner: a peer_client, which zeroes it. Freed by: repeat_receiver_clear, whenever its link closes. */
struct repeat_receiver {
    struct link_pieces *slots; /* This is NULL, or an array of REPEAT_SLOTS on the heap. */
};

/* Handles a KEEP or REPEAT frame. */
enum link_progress repeat_receiver_take(struct repeat_receiver *receiver, struct peer_link *link,
                                        enum peer_frame type, uint32_t slot);
void repeat_receiver_clear(struct repeat_receiver *receiver, struct shard *shard);

#endif
