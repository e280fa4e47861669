/* SPDX-License-Identifier: Apache-2.0 */
/* --by-source asks another path, which has more columns. */
#include "tools/ctl/node/auth_attempts.h"

#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/rows.h"
#include "tools/ctl/node/status.h"

#include <stdio.h>
#include <stdlib.h>

#define COUNTS "protocol auth_attempts auth_attempts_failed auth_attempts_succeeded"

static void print_attempts(const struct invocation *invocation, json_t *attempts, bool by_source)
{
    struct columns columns;
    json_t *answer = json_pack("{s:s, s:s, s:O}", "result", "ok", "node", invocation->node_name,
                               "attempts", attempts);

    columns_read(by_source ? "remote_address username " COUNTS : COUNTS, &columns);
    if (print_as_data(invocation, answer))
        ;
    else if (json_array_size(attempts) > 0 || invocation->format == FORMAT_CSV)
        rows_print(attempts, &columns, invocation, !invocation->is_silent);
    else if (!invocation->is_silent)
        printf("Node %s reported no authentication attempt stats\n", invocation->node_name);
    json_decref(answer);
}

int list_auth_attempts(struct invocation *invocation, const struct command *command)
{
    struct command request = *command;
    bool by_source = invocation_option(invocation, "by-source") != NULL;
    json_t *attempts;
    int code;

    if (by_source)
        request.path = "/api/auth/attempts/$N/source";
    code = ask_node(invocation, &request, &attempts);
    if (code != EXIT_SUCCESS)
        return code;
    print_attempts(invocation, attempts, by_source);
    json_decref(attempts);
    return EXIT_SUCCESS;
}
