/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a vhost's topology from the management API of another broker, on a worker thread.
 * Each reading also sets the policies that the forwarding's queues need there (own_policies.h). */
#ifndef TOKKI_LINKS_RUN_TOPOLOGY_FETCH_H
#define TOKKI_LINKS_RUN_TOPOLOGY_FETCH_H

#include "links/endpoint/end.h"
#include "links/run/topology.h"

struct topology_fetch;

/* This runs on the site's shard. It takes the content of `topology`, unless there is an `error`. */
typedef void topology_fetched(void *context, const struct topology *topology, const char *error);

/* `address` has the vhost and the TLS options. Returns NULL if no thread can start. */
MUST_CHECK struct topology_fetch *topology_fetch_new(struct end_site *site, struct str url,
                                                     const struct address *address,
                                                     topology_fetched *fetched, void *context);
/* Starts one reading. The one before must have ended. */
void topology_fetch_start(struct topology_fetch *fetch);
/* Instead of a reading, this deletes those policies. `done` gets an empty topology. No reading may follow. */
void topology_fetch_delete_policies(struct topology_fetch *fetch, topology_fetched *done);
/* Within the callback, this names a policy that could not be set or deleted, and why, or returns NULL. */
const char *topology_fetch_refusal(const struct topology_fetch *fetch);
/* The owner gets no further call. `fetch` may be NULL. */
void topology_fetch_close(struct topology_fetch *fetch);

#endif
