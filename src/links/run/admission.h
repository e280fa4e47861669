/* SPDX-License-Identifier: Apache-2.0 */
/* Admission limits how many large messages the links of a shard move at once.
 *
 * A link holds up to three copies of a message, and none can be paged out. If those may not fit below the watermark, it
 * pauses its source at the beginning of a large message. The waiting links of a vhost then take turns, so no link waits for
 * those of another vhost. A message counts only for some seconds, because its link may be stalled. */
#ifndef TOKKI_LINKS_RUN_ADMISSION_H
#define TOKKI_LINKS_RUN_ADMISSION_H

#include "links/endpoint/end.h"

/* This is the memory that one shovel or federation link has reserved for large messages, and its place in the waiting line.
 * Owner: the link's struct mover, from the opening of its source to the closing. Thread: the link's shard. */
struct admission {
    struct end_site *site;
    void (*admitted)(struct admission *admission);
    struct list link;          /* It is on end_site.waiting_links until it is admitted. */
    struct list turn;          /* It is on end_site.turns while it has its vhost's turn. */
    const struct vhost *vhost; /* It is NULL for a static shovel. */
    uint64_t next_bytes;       /* This is the size of the large message that is arriving, or 0. */
    uint64_t counted_bytes;    /* This is its part of end_site.admitted_bytes. */
    struct timer wake;
    struct timer expiry;
};

/* `admitted` is called from a timer when a wait has ended. */
void admission_init(struct admission *admission, struct end_site *site,
                    void (*admitted)(struct admission *admission));
void admission_fini(struct admission *admission);

/* Reserves `bytes` for the next message, or makes the link wait. A further call for the same message may raise the size. */
void admission_request(struct admission *admission, const struct vhost *vhost, uint64_t bytes);
/* The next message has arrived. It may have done so without admission, if it was already read. */
void admission_note_arrival(struct admission *admission);
/* Shrinks the link's reservation to `held_bytes`, the size of its messages that the destination has not taken yet, plus
 * an admitted message that is still arriving. Waiting links may get the freed room. */
void admission_release(struct admission *admission, uint64_t held_bytes);

static inline bool admission_waits(const struct admission *admission)
{
    return list_is_linked(&admission->link);
}

#endif
