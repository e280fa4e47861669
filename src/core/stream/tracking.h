/* SPDX-License-Identifier: Apache-2.0 */
/* Tracking: the last publishing ids and the stored offsets of one stream, by name. */
#ifndef TOKKI_CORE_STREAM_TRACKING_H
#define TOKKI_CORE_STREAM_TRACKING_H

#include "base/cursor.h"
#include "base/list.h"
#include "core/stream/requests.h"

/* Changes travel in the trailers of chunks, so they are as durable and as replicated as entries:
 *
 *     trailer   (kind:8 name shortstr value:64) ...
 */
#define TRACKING_ENTRY_MAX (2U + 255U + 8U)
/* Names of each kind. With one more, the stream forgets the one that was set longest ago. */
#define TRACKING_NAMES_MAX 65536U
/* Two names of senders are the same when so many bytes are. So a sender takes the place of the one before it. */
#define TRACKED_SOURCE_BYTES 8U

struct tracked {
    struct list link;
    enum tracked_kind kind;
    struct str name; /* behind this struct */
    uint64_t value;
};

/* Owner: a tape. Freed by: tracking_clear. */
struct tracking {
    void *tree; /* tsearch's */
    struct list
        by_age[TRACKED_ALL_KINDS]; /* of struct tracked; the one that was set longest ago first */
    uint32_t counts[TRACKED_ALL_KINDS];
    uint64_t *bytes;    /* where its memory is counted */
    uint64_t own_bytes; /* its part of that sum */
};

void tracking_init(struct tracking *tracking, uint64_t *bytes);
void tracking_clear(struct tracking *tracking);
/* NULL: the name is not known. */
const struct tracked *tracking_find(const struct tracking *tracking, enum tracked_kind kind,
                                    struct str name);
/* Returns the entry that would be forgotten if `name` were set now, or NULL. */
const struct tracked *tracking_find_evicted(const struct tracking *tracking, enum tracked_kind kind,
                                            struct str name);
/* Set all that a trailer says, up to its first malformed entry. */
void tracking_apply(struct tracking *tracking, struct str trailer);

void tracked_write(struct writer *w, const struct tracked *tracked);
/* Write all of it as trailers of at most TRACKING_EMIT_MAX bytes. */
#define TRACKING_EMIT_MAX 8192U
void tracking_emit(const struct tracking *tracking, void (*each)(void *context, struct str trailer),
                   void *context);

#endif
