/* SPDX-License-Identifier: Apache-2.0 */
/* The command promote. */
#include "tools/ctl/queues/backup.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "base/escape.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/queues/backup_source.h"

static void tell_result(const struct invocation *invocation, const json_t *result, bool is_drill)
{
    const char *warning = json_string_in(result, "warning");
    char when[BACKUP_TIME_MAX];

    if (warning[0] != '\0')
        escape_print_line(stderr, "Warning: %s", warning);
    if (invocation->format == FORMAT_JSON) {
        json_print(stdout, result, JSON_COMPACT);
        putchar('\n');
    } else if (!invocation->is_quiet) {
        printf("The node serves clients with the backup of %s.\n%s\n",
               backup_time_text(json_count(result, "backup_time_ms"), when),
               is_drill
                   ? "This is a drill: a restart deletes its data, and makes it a standby again."
                   : "Keep all clients away from the old site.");
    }
}

int promote_standby(struct invocation *invocation, const struct command *command)
{
    bool is_drill = invocation_option(invocation, "drill") != NULL;
    bool is_forced = invocation_option(invocation, "force") != NULL;
    json_t *result = NULL;
    char path[100];
    int code;

    if (is_drill && is_forced)
        return refuse_usage(invocation, command, "--drill and --force exclude each other.");
    (void)snprintf(path, sizeof path, "%s%s%s", command->path, is_drill ? "?drill=true" : "",
                   is_forced ? "?force=true" : "");
    code = begin_command(invocation, command);
    if (code == EXIT_SUCCESS)
        code = ask_path(invocation, command, command->method, path, NULL, &result);
    if (code == EXIT_SUCCESS)
        tell_result(invocation, result, is_drill);
    json_decref(result);
    return code;
}
