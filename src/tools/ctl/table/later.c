/* SPDX-License-Identifier: Apache-2.0 */
/* Commands of RabbitMQ's tools that wait for a feature. One that has a row in a table does not count here any more. */
#include "base/str.h"
#include "tools/ctl/cli/commands.h"

#include <string.h>

#define ERLANG "Erlang, which TokkiMQ does not use"

static const struct {
    const char *feature;
    unsigned tools;
    const char *names; /* with a space between them */
} missing[] = {
    {ERLANG, TOOL_CTL, "exec force_gc hipe_compile"},
    {ERLANG, TOOL_CTL | TOOL_DIAGNOSTICS, "schema_info"},
    {ERLANG, TOOL_DIAGNOSTICS,
     "erlang_version observer remote_shell maybe_stuck runtime_thread_stats"},
    {"Khepri, which TokkiMQ does not use; see force_boot and forget_cluster_node --offline",
     TOOL_CTL, "force_standalone_khepri_boot"},
};

const char *command_missing_feature(const char *name, unsigned tools)
{
    for (size_t i = 0; i < ARRAY_LEN(missing); i++)
        if ((missing[i].tools & tools) &&
            str_has_word(str_from_c(missing[i].names), str_from_c(name)))
            return missing[i].feature;
    return NULL;
}
