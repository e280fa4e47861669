/* SPDX-License-Identifier: Apache-2.0 */
/* An answer can be far larger than what it describes: each row may repeat a policy, a path or a column. Its memory counts
 * for the alarm, which blocks the publishers of all tenants. */
#include "admin/http/answer_budget.h"

#include "admin/json/json_text.h"
#include "base/mem.h"
#include "base/resident.h"

#define MIB (1ULL << 20)

/* A smaller answer needs no claim, so that large ones keep nobody from working. Claims grow by this much, too. */
#define UNCLAIMED_BYTES MIB
#define LIMIT_LEAST (64 * MIB)

/* Operators list all vhosts at once, and tenants must leave room for that. A node that asks for rows does not say for
 * whom. */
static uint64_t limit_for(const struct answer_budget *budget, const struct caller *caller,
                          bool is_get)
{
    uint64_t parts = caller->is_node ? 2 : is_get && (caller->tags & TAG_MONITORING) ? 1 : 4;
    uint64_t bytes = budget->watermark(budget->context) / parts;

    return MAX(bytes, LIMIT_LEAST);
}

static bool grow(struct json_meter *meter)
{
    struct answer_claim *claim = CONTAINER_OF(meter, struct answer_claim, meter);
    uint64_t more = meter->bytes + UNCLAIMED_BYTES - claim->bytes;

    claim->bytes += more;
    meter->granted = claim->bytes;
    if (atomic_fetch_add(&claim->budget->claimed_bytes, more) + more <= claim->limit)
        return true;
    claim->is_crowded_out = claim->bytes <= claim->limit;
    return false;
}

void answer_claim_begin(struct answer_budget *budget, struct answer_claim *claim,
                        const struct admin_operation *operation, const struct request *request)
{
    bool is_get = strcmp(operation->method, "GET") == 0;

    if (is_get ? request->caller.is_local : !operation->only_reads)
        return;
    *claim = (struct answer_claim){.meter = {.granted = UNCLAIMED_BYTES, .ask = grow},
                                   .budget = budget,
                                   .limit = limit_for(budget, &request->caller, is_get)};
    json_meter_start(&claim->meter);
}

/* Counts the text that is sent, if the meter has not seen it. */
static void count_text(const struct answer_claim *claim, const struct request *request)
{
    size_t len = request->text ? strlen(request->text) : 0;

    if (len > claim->meter.bytes)
        (void)json_meter_add(len - claim->meter.bytes);
    else if (request->answer && claim->bytes > 0 && !claim->meter.is_spent)
        (void)json_meter_add(json_dumpb(request->answer, NULL, 0, JSON_ANSWER_FLAGS));
}

static void refuse_size(const struct answer_claim *claim, struct request *request)
{
    mem_free(request->text);
    request->text = NULL;
    request->type = NULL;
    if (claim->is_crowded_out) {
        request_refuse_as(request, REQUEST_TOO_LARGE,
                          "Other large answers take the memory that this one needs; try again "
                          "later");
        request->status = 503;
    } else {
        request_refuse_as(request, REQUEST_TOO_LARGE,
                          "The answer needs too much memory (the limit on this node is %llu MiB); "
                          "ask for less, or raise vm_memory_high_watermark",
                          claim->limit / MIB);
    }
}

void answer_claim_end(struct answer_claim *claim, struct request *request)
{
    if (!claim->budget)
        return;
    count_text(claim, request);
    json_meter_stop();
    if (!claim->meter.is_spent)
        return;
    refuse_size(claim, request);
    answer_claim_release(claim);
}

void answer_claim_release(struct answer_claim *claim)
{
    /* Freed values stay in the heap of this connection's thread, where the next answer may not find them. Only an answer
     * near the limit is worth a trim, which holds up other threads. */
    if (claim->bytes > claim->limit / 2)
        resident_trim();
    if (claim->budget)
        atomic_fetch_sub(&claim->budget->claimed_bytes, claim->bytes);
    claim->bytes = 0;
}
