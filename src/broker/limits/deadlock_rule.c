/* SPDX-License-Identifier: Apache-2.0 */
/* The rule reads no clock and no node, so that a unit test can cover it. */
#include "broker/limits/deadlock_rule.h"

/* Buffers may take this part of the memory for messages without counting as a cause of the alarm. */
#define BUFFERS_PART 4U

static bool are_unfinished_the_cause(const struct deadlock_facts *facts)
{
    uint64_t room_bytes;

    if (facts->unfinished_bytes == 0 ||
        facts->overhead_bytes + facts->other_bytes >= facts->watermark_bytes)
        return false;
    room_bytes = facts->watermark_bytes - facts->overhead_bytes;
    return facts->unfinished_bytes >= room_bytes ||
           facts->other_bytes <= facts->paging_bytes + room_bytes / BUFFERS_PART;
}

bool deadlock_rule_is_met(struct deadlock_rule *rule, const struct deadlock_facts *facts,
                          uint64_t now_ms)
{
    bool is_hopeless = facts->paging_bytes > 0 && !facts->allows_pass;
    bool has_progress = facts->unfinished_bytes != rule->unfinished_bytes;

    if (!are_unfinished_the_cause(facts)) {
        *rule = (struct deadlock_rule){0};
        return false;
    }
    rule->unfinished_bytes = facts->unfinished_bytes;
    if (has_progress)
        rule->idle_at_ms = now_ms + DEADLOCK_IDLE_MS;
    if (rule->settled_at_ms == 0 || (!is_hopeless && now_ms < rule->idle_at_ms))
        rule->settled_at_ms = now_ms + DEADLOCK_SETTLE_MS;
    return now_ms >= rule->settled_at_ms;
}

void deadlock_rule_note_refusal(struct deadlock_rule *rule, uint64_t bytes, uint64_t now_ms)
{
    rule->unfinished_bytes -= bytes;
    rule->settled_at_ms = now_ms + DEADLOCK_SETTLE_MS;
}
