/* SPDX-License-Identifier: Apache-2.0 */
/* Disk watch: publishers stop before the disk is full. */
#ifndef TOKKI_BROKER_DISK_WATCH_H
#define TOKKI_BROKER_DISK_WATCH_H

#include "broker/node/volumes.h"

struct disk_watch;

/* Look at the node's volumes now and then: less free than the limits say raises ALARM_DISK_FREE, as
 * RabbitMQ's disk_free_limit does; room again clears it. What the log has reserved ahead is not free any more,
 * so the limit is beyond it. Has a thread of its own, since the file system may be slow to answer. -errno. */
MUST_CHECK int disk_watch_start(struct node *node, struct volume_paths paths,
                                struct disk_watch **out);
/* Has a write to the data directory been under way for longer than a working disk takes? A disk that is only full does not
 * count. Thread: any. */
bool disk_watch_is_hung(const struct node *node);
/* NULL is fine. */
void disk_watch_stop(struct disk_watch *watch);

#endif
