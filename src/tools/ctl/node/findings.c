/* SPDX-License-Identifier: Apache-2.0 */
/* The exit code is that of the other health checks. */
#include "tools/ctl/node/findings.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "base/escape.h"
#include "tools/ctl/client/ask.h"

#include <stdio.h>
#include <stdlib.h>

static void print_finding(const json_t *finding)
{
    const char *vhost = json_string_in(finding, "vhost");
    const char *last_seen = json_string_in(finding, "last_seen");

    escape_print_line(stdout, "%s: %s", json_string_in(finding, "severity"),
                      json_string_in(finding, "text"));
    escape_print_line(stdout, "  %s", json_string_in(finding, "advice"));
    escape_print_line(stdout, "  (%s%s%s, since %s%s%s)", json_string_in(finding, "kind"),
                      vhost[0] ? ", vhost " : "", vhost, json_string_in(finding, "since"),
                      last_seen[0] ? ", last seen " : "", last_seen);
}

int show_findings(struct invocation *invocation, const struct command *command)
{
    struct answer answer;
    json_t *findings;
    int code = begin_command(invocation, command);

    if (code != EXIT_SUCCESS)
        return code;
    client_request(invocation, command->method, command->path, NULL, false, &answer);
    findings = answer.body;
    if (answer.status != 200 || answer.error[0]) {
        code = refuse_answer(invocation, command, &answer);
        json_decref(findings);
        return code;
    }
    for (size_t i = json_array_size(findings);
         invocation_option(invocation, "critical") && i-- > 0;)
        if (strcmp(json_string_in(json_array_get(findings, i), "severity"), "critical") != 0)
            json_array_remove(findings, i);
    if (invocation->format == FORMAT_JSON) {
        json_print(stdout, findings, JSON_COMPACT);
        putchar('\n');
    } else if (json_array_size(findings) == 0 && answer.lacks_nodes) {
        print_error("not all nodes have answered, so their findings are unknown");
    } else if (json_array_size(findings) == 0) {
        struct command chosen = *command;

        if (invocation_option(invocation, "critical"))
            chosen.done = "Node $N reported no findings that are critical";
        print_result(invocation, &chosen);
    } else {
        for (size_t i = 0; i < json_array_size(findings); i++)
            print_finding(json_array_get(findings, i));
    }
    /* A node that has just stopped answering is not found to be down for some seconds. */
    code = json_array_size(findings) > 0 || answer.lacks_nodes ? EXIT_UNAVAILABLE : EXIT_SUCCESS;
    json_decref(findings);
    return code;
}
