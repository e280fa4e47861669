/* SPDX-License-Identifier: Apache-2.0 */
/* Bounds the memory that the answers of a port take until they are sent. docs/limits.md has the rules. */
#ifndef TOKKI_ADMIN_ANSWER_BUDGET_H
#define TOKKI_ADMIN_ANSWER_BUDGET_H

#include "admin/json/json_meter.h"
#include "admin/request/operations.h"

#include <stdatomic.h>

/* What all requests of one port share. Owner: the port, which zeroes it. Thread: any. */
struct answer_budget {
    _Atomic uint64_t claimed_bytes;
    /* Returns the memory watermark. */
    uint64_t (*watermark)(void *context);
    void *context;
};

/* One request's part of it. Owner and thread: the request's. It begins zeroed. */
struct answer_claim {
    struct json_meter meter;
    struct answer_budget *budget; /* NULL: the answer is not measured */
    uint64_t bytes;               /* that it has of the budget */
    uint64_t limit;               /* that all claims together may reach by this one */
    bool is_crowded_out;          /* it would have fitted alone */
};

/* Measures the answer from here on, unless the request changes something, whose result must not be discarded, or is a
 * GET of the tools, whose listings and exports must always work. */
void answer_claim_begin(struct answer_budget *budget, struct answer_claim *claim,
                        const struct admin_operation *operation, const struct request *request);
/* Replaces an answer that did not fit by a refusal. */
void answer_claim_end(struct answer_claim *claim, struct request *request);
/* Call it when the answer is freed. */
void answer_claim_release(struct answer_claim *claim);

#endif
