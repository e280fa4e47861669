/* SPDX-License-Identifier: Apache-2.0 */
/* Two links that read one queue share its messages, so they may overlap. Links that read an exchange repeat messages
 * while they overlap, and miss them during a gap. So their publishers should pause. */
#include "tools/ctl/move/link_handover.h"

#include "links/run/component.h"
#include "tools/ctl/move/survey.h"
#include "tools/ctl/move/topology.h"

#include <stdlib.h>

static bool may_federate_exchanges(const json_t *policy, const json_t *upstream)
{
    const json_t *keys = survey_policy_keys(policy);

    return object_says(policy, "vhost", json_string_in(upstream, "vhost")) &&
           str_has_word(STR("all exchanges"), str_from_c(json_string_in(policy, "apply-to"))) &&
           (object_says(keys, "federation-upstream", json_string_in(upstream, "name")) ||
            json_object_get(keys, "federation-upstream-set") ||
            json_object_get(keys, "federation-upstream-pattern"));
}

bool link_handover_reads_exchange(const struct move *move, const json_t *link)
{
    const json_t *value = json_object_get(link, "value");
    struct str address = str_from_c(json_string_in(value, "src-address"));

    if (object_says(link, "component", COMPONENT_SHOVEL))
        return json_object_get(value, "src-exchange") ||
               str_starts_with(address, STR("/exchange/")) ||
               str_starts_with(address, STR("/topic/"));
    FOR_EACH_OBJECT (policy, move_defined(move, "policies"))
        if (may_federate_exchanges(policy, link))
            return true;
    return false;
}

void link_handover_check(struct move *move)
{
    struct move_report *report = &move->report;

    FOR_EACH_OBJECT (link, move->survey.links) {
        const json_t *arguments =
            json_object_get(json_object_get(link, "value"), "src-consumer-args");

        if (move->options.with_links)
            report_note(report, PART_MOVES, link, "Shovels and upstreams");
        else
            report_note(
                report, PART_STAYS, link,
                "Shovels and upstreams stay at the old broker until --with-links takes them");
        if (link_handover_reads_exchange(move, link))
            report_warn(report, PART_CLIENTS, link,
                        "These links read an exchange, and repeat its messages while both brokers "
                        "run them. Pause its publishers while they move, before the last step");
        if (json_object_get(arguments, "x-stream-offset"))
            report_warn(report, PART_CHANGES, link,
                        "These shovels may begin again at their x-stream-offset when they move");
    }
}

int link_handover_import(struct move *move)
{
    json_t *links = move->survey.links;
    int code = topology_import(move, json_pack("{s:O}", "parameters", links));

    if (code == EXIT_SUCCESS)
        printf("%zu shovels and upstreams imported. When they run, delete them at the old broker\n",
               json_array_size(links));
    return code;
}
