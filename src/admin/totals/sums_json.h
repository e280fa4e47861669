/* SPDX-License-Identifier: Apache-2.0 */
/* How a node asks another for its part of the sums, and how that part travels. */
#ifndef TOKKI_ADMIN_SUMS_JSON_H
#define TOKKI_ADMIN_SUMS_JSON_H

#include "admin/request/request.h"
#include "broker/stats/listing.h"

#define SUMS_PATH_MAX 400U

/* The path names the times of the samples, so that all nodes take the same. */
void sums_path_write(enum tally_kind kind, const struct sample_ranges *ranges,
                     char path[SUMS_PATH_MAX]);
/* False: it is malformed, or comes from a version with other counters. */
MUST_CHECK bool sums_path_read(const struct request *request, enum tally_kind *kind,
                               struct sample_ranges *ranges);

/* An array of numbers; the caller's. */
json_t *reading_to_json(const struct reading *reading, const struct sample_ranges *ranges);
/* Leaves out the counters that an older node of the cluster would refuse. */
json_t *sum_to_json(const struct node *node, const struct reading *sum,
                    const struct sample_ranges *ranges);
/* The listing's. NULL: it is malformed, or the listing has too many samples. `complete_s` travels beside the
 * array, because older nodes refuse an array of another length. */
const struct reading *reading_from_json(struct listing *listing, const json_t *json,
                                        uint64_t complete_s);

#endif
