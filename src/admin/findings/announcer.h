/* SPDX-License-Identifier: Apache-2.0 */
/* The announcer tells the beginning and end of each finding once for the cluster, in events and to a webhook. */
#ifndef TOKKI_ADMIN_ANNOUNCER_H
#define TOKKI_ADMIN_ANNOUNCER_H

#include "admin/request/request.h"
#include "io/tls_client.h"

/* Each node that has a webhook, or listeners for events, is a candidate. The candidates read each other's state in every
 * round. The one that has run longest announces, and the others copy what it has announced and what it still has to send.
 * So a successor repeats at most the last round. In a partition, each side announces what it sees.
 *
 * Thread: that of the findings. */
struct announcer;

/* `url` may be NULL, and is copied. The texts of `tls` and `stops` outlive the announcer. */
struct announcer *announcer_new(const char *url, const struct tls_client_options *tls,
                                const _Atomic bool *stops);
void announcer_free(struct announcer *announcer);

bool announcer_is_candidate(const struct announcer *announcer, const struct node *node);

/* `rows` are the findings of the cluster, and `peers` the answers of the other nodes by name. Returns the state that these
 * get as "announcer" from now on, which the caller owns. */
json_t *announcer_round(struct announcer *announcer, const struct request *request, json_t *rows,
                        json_t *peers);

#endif
