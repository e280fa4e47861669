/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for policies and parameters. */
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/rows.h"
#include "tools/ctl/node/status.h"

#include "tools/ctl/queues/preview.h"

#include <stdio.h>
#include <string.h>

/* ---- bodies ---- */

/* An argument that is JSON; NULL: stderr says why not. */
static json_t *json_argument(const struct invocation *invocation, size_t argument)
{
    json_error_t error;
    json_t *value = json_loads(invocation->arguments[argument],
                               JSON_REJECT_DUPLICATES | JSON_DECODE_ANY, &error);

    if (!value)
        print_errorf("JSON decoding error. Reason: %s", error.text);
    return value;
}

static json_t *policy_body(const struct invocation *invocation)
{
    json_t *definition = json_argument(invocation, 2);
    json_t *pattern = definition ? text_of(invocation, 1) : NULL;

    if (pattern)
        return json_pack("{s:o, s:o, s:I, s:s}", "pattern", pattern, "definition", definition,
                         "priority", (json_int_t)invocation->priority, "apply-to",
                         invocation->apply_to);
    json_decref(definition);
    return NULL;
}

static json_t *preview_body(const struct invocation *invocation)
{
    json_t *body = policy_body(invocation);

    if (body)
        json_object_set_new(body, "name", json_string(invocation->arguments[0]));
    return body;
}

static json_t *parameter_body(const struct invocation *invocation)
{
    json_t *value = json_argument(invocation, 2);
    return value ? json_pack("{s:o}", "value", value) : NULL;
}

static json_t *global_parameter_body(const struct invocation *invocation)
{
    json_t *value = json_argument(invocation, 1);
    return value ? json_pack("{s:o}", "value", value) : NULL;
}

/* ---- which policies are for an object ---- */

#define POLICY_COLUMNS "vhost name pattern apply-to definition priority"

static int list_matching(struct invocation *invocation, const struct command *command)
{
    const char *type = invocation_option(invocation, "object-type");
    struct columns columns;
    json_t *rows;
    json_t *answer;
    int code;

    if (type && strcmp(type, "queue") != 0 && strcmp(type, "exchange") != 0) {
        tell_arguments(invocation, "Bad argument: the object type must be queue or exchange");
        return EXIT_DATA;
    }
    code = ask_node(invocation, command, &rows);
    if (code != EXIT_SUCCESS)
        return code;
    answer = json_pack("{s:s, s:O}", "result", "ok", "policies", rows);
    columns_read(POLICY_COLUMNS, &columns);
    columns.keeps_order = true; /* the highest priority first */
    if (invocation->format == FORMAT_TABLE)
        invocation->format = FORMAT_PRETTY;
    if (!print_as_data(invocation, answer))
        rows_print(rows, &columns, invocation, true);
    json_decref(answer);
    json_decref(rows);
    return EXIT_SUCCESS;
}

/* ---- the table ---- */

#define SET_USAGE                                                                                  \
    "[-p <vhost>] [--priority <priority>] [--apply-to <apply-to>] <name> <pattern> <definition>"
#define PREVIEW_COLUMNS "name type policy_now policy_after messages messages_dropped"

static const struct command commands[] = {
    {.name = "set_policy",
     .usage = SET_USAGE,
     .least = 3,
     .most = 3,
     .banner =
         "Setting policy \"$1\" for pattern \"$2\" to \"$3\" with priority \"$r\" for vhost \"$p\" "
         "...",
     .method = "PUT",
     .path = "/api/policies/$p/$1",
     .body = policy_body,
     .help = "set a policy for matching queues and exchanges, as JSON: {\"message-ttl\": 60000}"},
    {.name = "preview_policy",
     .usage = SET_USAGE,
     .least = 3,
     .most = 3,
     .banner = "What policy \"$1\" for pattern \"$2\" would do in vhost \"$p\" ...",
     .method = "POST",
     .path = "/api/policies/$p/preview",
     .body = preview_body,
     .run = show_preview,
     .columns = PREVIEW_COLUMNS,
     .help = "show which queues set_policy would match, and how many messages they would drop"},
    {.name = "clear_policy",
     .usage = "[-p <vhost>] <name>",
     .least = 1,
     .most = 1,
     .banner = "Clearing policy \"$1\" on vhost \"$p\" ...",
     .method = "DELETE",
     .path = "/api/policies/$p/$1",
     .help = "delete a policy"},
    {.name = "list_policies",
     .usage = "[-p <vhost>]",
     .banner = "Listing policies for vhost \"$p\" ...",
     .method = "GET",
     .path = "/api/policies/$p",
     .columns = POLICY_COLUMNS,
     .help = "list the policies of a virtual host"},
    {.name = "list_policies_that_match",
     .usage = "[-p <vhost>] [--object-type queue|exchange] <name>",
     .tools = TOOL_DIAGNOSTICS,
     .options = "object-type=",
     .least = 1,
     .most = 1,
     .banner = "Listing policies that match $o '$1' in vhost '$p' ...",
     .method = "GET",
     .path = "/api/vhosts/$p/policies/$o/$1",
     .run = list_matching,
     .has_csv = true,
     .missing = EXIT_DATA,
     .help = "list the policies that match a queue or exchange; the highest priority applies"},
    {.name = "set_operator_policy",
     .usage = SET_USAGE,
     .least = 3,
     .most = 3,
     .banner = "Setting operator policy override \"$1\" for pattern \"$2\" to \"$3\" with priority "
               "\"$r\" for vhost \"$p\" ...",
     .method = "PUT",
     .path = "/api/operator-policies/$p/$1",
     .body = policy_body,
     .help = "set an operator policy, whose limits users cannot exceed"},
    {.name = "preview_operator_policy",
     .usage = SET_USAGE,
     .least = 3,
     .most = 3,
     .banner = "What operator policy \"$1\" for pattern \"$2\" would do in vhost \"$p\" ...",
     .method = "POST",
     .path = "/api/operator-policies/$p/preview",
     .body = preview_body,
     .run = show_preview,
     .columns = PREVIEW_COLUMNS,
     .help = "show what set_operator_policy would match and drop"},
    {.name = "clear_operator_policy",
     .usage = "[-p <vhost>] <name>",
     .least = 1,
     .most = 1,
     .banner = "Clearing operator policy \"$1\" on vhost \"$p\" ...",
     .method = "DELETE",
     .path = "/api/operator-policies/$p/$1",
     .help = "delete an operator policy"},
    {.name = "list_operator_policies",
     .usage = "[-p <vhost>]",
     .banner = "Listing operator policy overrides for vhost \"$p\" ...",
     .method = "GET",
     .path = "/api/operator-policies/$p",
     .columns = POLICY_COLUMNS,
     .help = "list the operator policies of a virtual host"},

    {.name = "set_parameter",
     .usage = "[-p <vhost>] <component> <name> <value>",
     .least = 3,
     .most = 3,
     .banner =
         "Setting runtime parameter \"$2\" for component \"$1\" to \"$3\" in vhost \"$p\" ...",
     .method = "PUT",
     .path = "/api/parameters/$1/$p/$2",
     .body = parameter_body,
     .help = "set a runtime parameter of a component, as JSON"},
    {.name = "clear_parameter",
     .usage = "[-p <vhost>] <component> <name>",
     .least = 2,
     .most = 2,
     .banner = "Clearing runtime parameter \"$2\" for component \"$1\" on vhost \"$p\" ...",
     .method = "DELETE",
     .path = "/api/parameters/$1/$p/$2",
     .help = "delete a parameter"},
    {.name = "list_parameters",
     .usage = "[-p <vhost>] [--hide-secrets]",
     .options = "hide-secrets",
     .banner = "Listing runtime parameters for vhost \"$p\" ...",
     .method = "GET",
     .path = "/api/vhosts/$p/parameters?hide_secrets=$h",
     .columns = "component name value",
     .help = "list the runtime parameters of a virtual host"},
    {.name = "set_global_parameter",
     .usage = "<name> <value>",
     .least = 2,
     .most = 2,
     .banner = "Setting global runtime parameter \"$1\" to \"$2\" ...",
     .method = "PUT",
     .path = "/api/global-parameters/$1",
     .body = global_parameter_body,
     .help = "set a global parameter, as JSON"},
    {.name = "clear_global_parameter",
     .usage = "<name>",
     .least = 1,
     .most = 1,
     .banner = "Clearing global runtime parameter \"$1\" ...",
     .method = "DELETE",
     .path = "/api/global-parameters/$1",
     .help = "delete a global parameter"},
    {.name = "list_global_parameters",
     .usage = "",
     .banner = "Listing global runtime parameters ...",
     .method = "GET",
     .path = "/api/global-parameters",
     .columns = "name value",
     .help = "list global parameters"},
};

const struct command_table policy_commands = {"Policies and parameters", commands,
                                              ARRAY_LEN(commands)};
