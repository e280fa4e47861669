/* SPDX-License-Identifier: Apache-2.0 */
/* The number of findings of each kind and severity. Series are there at 0 too, so that alert rules see them end. */
#include "admin/metrics/metrics_gathering.h"

#include "admin/findings/findings.h"

static bool share_series(const struct finding_rule *one, const struct finding_rule *two)
{
    return one->is_critical == two->is_critical && strcmp(one->kind, two->kind) == 0;
}

void gathering_add_findings(const struct request *request, struct listing *listing)
{
    uint64_t *counts = listing_reserve(listing, FINDING_TYPES * sizeof *counts);

    findings_count(request, counts);
    for (size_t i = 0; i < FINDING_TYPES; i++) {
        struct labels labels = {0};
        size_t first = 0;

        while (first < i && !share_series(&finding_rules[first], &finding_rules[i]))
            first++;
        if (first < i) {
            counts[first] += counts[i];
            continue;
        }
        labels_add(&labels, "kind", str_from_c(finding_rules[i].kind));
        labels_add(&labels, "severity", str_from_c(finding_severity(&finding_rules[i])));
        gathering_add_named(listing, OF_FINDINGS, &counts[i], &labels);
    }
}
