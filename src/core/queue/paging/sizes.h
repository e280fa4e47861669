/* SPDX-License-Identifier: Apache-2.0 */
/* A queue with x-max-length-bytes knows the size of each message, also in its pages. */
#ifndef TOKKI_CORE_QUEUE_PAGING_SIZES_H
#define TOKKI_CORE_QUEUE_PAGING_SIZES_H

#include "core/queue/lane/lane.h"

/* Messages leave a page without being read. If each counted for the average, a page that has lost its large messages
 * would count for too much, and the limit would drop other messages. The sizes take 4 bytes for each message unless
 * they are all equal, so the pages of other queues do without them. */

/* Gives a new page of the lane its sizes, if the queue needs them. */
void page_note_sizes(const struct lane *lane, struct entry_page *page,
                     const struct record_page_entry *entries);

/* Returns true if the queue lacks sizes that it needs, as after a start or under a new limit. It then reads some of
 * these pages, and their arrival makes it dirty. */
bool queue_request_sizes(struct queue *queue);

#endif
