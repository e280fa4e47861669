/* SPDX-License-Identifier: Apache-2.0 */
/* The beginning and the end of an undo.
 *
 * Each replica keeps a deleted queue by itself, and only the one that is being restored knows which messages are back. It is
 * marked, so that a further undo continues with it. The others stay until it is empty, because its node may fail. */
#include "admin/jobs/jobs.h"

#include "admin/json/json.h"
#include "admin/request/reach.h"
#include "base/err.h"
#include "base/percent.h"
#include "broker/ops/undo.h"

#include <stdio.h>

/* This holds two names of 255 bytes, percent-encoded. */
#define ADDRESS_MAX 2000U

/* `found` gets no texts. */
static int find_row(struct node *node, const json_t *order, struct undo_row *found)
{
    struct listing *listing;
    int rc = undo_list(node, &listing);

    if (rc != 0)
        return rc;
    rc = ERR_NOT_FOUND;
    for (size_t i = 0; i < listing->count; i++) {
        const struct undo_row *row = (const struct undo_row *)listing->rows + i;

        if (row->id != json_count(order, "queue_id"))
            continue;
        *found = (struct undo_row){.queue = row->queue, .id = row->id, .messages = row->messages};
        rc = 0;
    }
    listing_free(listing);
    return rc;
}

int job_begin_undo(struct node *node, const json_t *order, struct queue_ref *queue)
{
    struct undo_row row;
    int rc = find_row(node, order, &row);

    if (rc != 0)
        return rc;
    *queue = row.queue;
    return undo_mark_begun(node, row.queue);
}

/* A copy that is being restored is spared, because two undos that run at once on different nodes would otherwise discard each
 * other's messages. */
static void forget_other_copies(struct node *node, const struct program_access *program,
                                const json_t *order)
{
    char address[ADDRESS_MAX];
    struct writer w = writer_of(address, sizeof address);
    char query[64];

    (void)snprintf(query, sizeof query, "?id=%llu&if-unused=true",
                   (unsigned long long)json_count(order, "queue_id"));
    writer_str(&w, STR("/api/deleted-queues/"));
    percent_encode(&w, json_text(json_object_get(order, "vhost")));
    writer_u8(&w, '/');
    percent_encode(&w, json_text(json_object_get(order, "queue")));
    writer_str(&w, str_from_c(query));
    writer_u8(&w, 0);
    if (node->agreed && !w.failed)
        reach_delete(program, address);
}

int job_end_undo(struct node *node, const struct program_access *program, const json_t *order)
{
    struct undo_row row;
    int rc = find_row(node, order, &row);

    if (rc != 0 || row.messages > 0 || !(row.queue.incarnation & REMAINS_BIT))
        return rc == ERR_NOT_FOUND ? 0 : rc;
    /* The marked copy goes last. Until then it keeps another undo away from the others. */
    forget_other_copies(node, program, order);
    return undo_forget(node, row.queue, FORGET_KEPT);
}
