/* SPDX-License-Identifier: Apache-2.0 */
/* A traced queue tells its host what happens to marked messages (core/story.h). */
#ifndef TOKKI_CORE_QUEUE_STORIES_H
#define TOKKI_CORE_QUEUE_STORIES_H

#include "core/queue/lane/lane.h"
#include "core/story.h"

/* A message may end while its bytes are only on the disk. So the queue remembers the stories of so many; of the others it
 * tells only while they are in memory. */
#define STORIES_MAX 4096U

#define STORY_NO_POSITION UINT64_MAX

struct story_event {
    const struct story *story;
    const char *what;
    uint64_t position;   /* with its lane */
    bool is_dead_letter; /* it goes on to the dead-letter exchange */
};

static inline bool is_traced(const struct lane *lane)
{
    return UNLIKELY(lane->queue->settings.effective.is_traced);
}

/* The observer of a traced queue. */
extern const struct lane_observer stories_observer;

/* All are called before the change, and do nothing in a queue that is not traced. */

/* The session tells of that. The queue learns the story of one that came before a restart or a failover. */
void stories_deliver(struct lane *lane, uint64_t position, const struct message *message);
void stories_settle(struct lane *lane, uint64_t first, uint64_t count, enum queue_settle_how how);
void stories_purge(struct queue *queue);
void stories_delete(struct queue *queue);
/* `what` is the event, such as "moved". */
void stories_leave(struct lane *lane, uint64_t position, const char *what);

/* Those of a struct steering. NULL is fine. */
struct stories;
void stories_free(struct stories *stories);

#endif
