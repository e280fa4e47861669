/* SPDX-License-Identifier: Apache-2.0 */
/* The matches as a listing, and below it what all of them would lose. */
#include "tools/ctl/queues/preview.h"

#include "admin/json/json.h"
#include "base/escape.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/rows.h"

#include <stdio.h>
#include <stdlib.h>

static void print_sum(const json_t *answer)
{
    const json_t *dropped = json_object_get(answer, "messages_dropped");

    printf("%lld queues and %lld exchanges match.\n", json_integer_in(answer, "queue_count"),
           json_integer_in(answer, "exchange_count"));
    if (json_is_null(dropped) && json_integer_in(answer, "unknown_queue_count") > 0)
        printf("%lld queues do not report their length, so it is unknown how many messages would "
               "be dropped.\n",
               json_integer_in(answer, "unknown_queue_count"));
    else if (json_is_null(dropped))
        puts("Queues and streams that are over a limit of bytes or age would drop messages.");
    else if (json_integer_value(dropped) > 0)
        printf("%lld messages would be dropped.\n", (long long)json_integer_value(dropped));
}

static void warn_of_deletions(const json_t *matches)
{
    for (size_t i = 0; i < json_array_size(matches); i++) {
        const json_t *match = json_array_get(matches, i);
        const json_t *seconds = json_object_get(match, "seconds_to_deletion");

        if (json_is_number(seconds))
            escape_print_line(
                stderr,
                "Warning: queue '%s' would be deleted with its messages after %.10g s without use",
                json_string_in(match, "name"), json_number_value(seconds));
    }
}

int show_preview(struct invocation *invocation, const struct command *command)
{
    struct columns columns;
    json_t *answer;
    int code = ask_node(invocation, command, &answer);

    if (code != EXIT_SUCCESS)
        return code;
    columns_read(command->columns, &columns);
    rows_print(json_object_get(answer, "matches"), &columns, invocation, !invocation->is_silent);
    if (invocation->format == FORMAT_TABLE && !invocation->is_quiet && !invocation->is_silent)
        print_sum(answer);
    warn_of_deletions(json_object_get(answer, "matches"));
    json_decref(answer);
    return EXIT_SUCCESS;
}
