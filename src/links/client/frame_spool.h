/* SPDX-License-Identifier: Apache-2.0 */
/* A frame spool keeps the frames that a paused link has received, in their order. They wait on the disk, or in memory
 * while the disk has no room. Spools stop growing well before an alarm. */
#ifndef TOKKI_LINKS_CLIENT_FRAME_SPOOL_H
#define TOKKI_LINKS_CLIENT_FRAME_SPOOL_H

#include "broker/state/broker_shard.h"

struct frame_spool;
struct share;

/* This is what all spools of a node share. Owner: struct bridges. Thread: any. */
struct spool_space {
    const char *directory; /* If this is NULL, spools stay in memory. */
    _Atomic uint64_t disk_bytes;
    _Atomic uint64_t memory_bytes;
};

/* This is what the spools of one shard share. Owner: its end_site. Thread: that shard. Freed by: spool_site_fini. */
struct spool_site {
    struct broker_shard *broker;
    struct spool_space *space;
    struct workers *workers; /* The first write starts them. */
    uint32_t jobs;           /* The shard must run until these reads and writes have ended. */
};

/* This says whose limits a spool keeps to. */
struct spool_account {
    struct spool_site *site;
    struct share *share; /* It is that of the link's vhost, or NULL for a static shovel. */
};

/* Call this when the site has neither spools nor jobs. Any thread. */
void spool_site_fini(struct spool_site *site);

/* `changed` is called after each read or write of the disk, and may free the spool. Thread: the site's shard. */
MUST_CHECK struct frame_spool *frame_spool_new(struct spool_account account,
                                               void (*changed)(void *context), void *context);
void frame_spool_free(struct frame_spool *spool);

/* Copies the frame into memory, even if the spool has no room. */
void frame_spool_add(struct frame_spool *spool, struct str frame);
/* Starts to move frames from memory to the disk. Call it after adding some, after `changed`, and every few seconds. */
void frame_spool_flush(struct frame_spool *spool);
/* Takes the oldest frames out of a spool that is not empty. The caller frees `*frames` with str_free.
 * Errors: ERR_AGAIN until `changed`, or the -errno of a failed read. */
MUST_CHECK int frame_spool_take(struct frame_spool *spool, struct str *frames);

uint64_t frame_spool_bytes(const struct frame_spool *spool);
bool frame_spool_has_room(const struct frame_spool *spool);
/* Returns whether the spool has a file, and the node has a disk alarm that it would not have without such files. */
bool frame_spool_causes_alarm(const struct frame_spool *spool);

#endif
