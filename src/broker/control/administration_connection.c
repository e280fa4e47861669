/* SPDX-License-Identifier: Apache-2.0 */
/* Administrators end connections: the walk of a listing, which other work interrupts, however many there are. */
#include "broker/control/administration.h"

#include "base/mem.h"
#include "broker/limits/entry.h"
#include "broker/stats/listing.h"

#define TIMEOUT_MS 30000U

/* Owner: its listing. */
struct ending {
    struct connection_filter filter;
    uint64_t limit;
    uint64_t closed;
    char reason[256]; /* the client gets no more */
    char user[];
};

static void end_one(struct listing *listing, struct connection *connection)
{
    struct ending *ending = listing->context;

    /* One that is not in a vhost yet is meant only when it is named. */
    if (ending->closed < ending->limit && (connection->vhost || ending->filter.id != 0) &&
        connection_is_meant(connection, &ending->filter) &&
        connection->events->close(connection, ending->reason))
        ending->closed++;
}

int connections_end(struct node *node, const struct connection_filter *filter, struct str reason,
                    uint64_t limit, uint64_t *closed)
{
    static const struct collector collector = {.connection = end_one};
    struct ending *ending = mem_alloc_zero(sizeof *ending + filter->user.len);
    char *user = ending->user;
    struct listing *listing;
    int rc;

    ending->filter = *filter;
    if (filter->user.data)
        ending->filter.user = str_place(filter->user, &user);
    ending->limit = limit ? limit : UINT64_MAX;
    memcpy(ending->reason, reason.data, str_cut_utf8(reason, sizeof ending->reason - 1).len);
    rc = listing_collect(node, &collector, ending, TIMEOUT_MS, &listing);
    *closed = rc == 0 ? ending->closed : 0;
    listing_free(listing);
    return rc;
}
