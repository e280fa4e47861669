/* SPDX-License-Identifier: Apache-2.0 */
/* A table of names. */
#include "tools/ctl/cli/tools.h"

#include "base/attr.h"

#include <string.h>

static const struct {
    const char *name;
    enum tool tool;
} tools[] = {
    {"rabbitmqctl", TOOL_CTL},          {"rabbitmq-diagnostics", TOOL_DIAGNOSTICS},
    {"rabbitmq-plugins", TOOL_PLUGINS}, {"rabbitmq-queues", TOOL_QUEUES},
    {"rabbitmq-streams", TOOL_STREAMS}, {"rabbitmq-upgrade", TOOL_UPGRADE},
};

unsigned tools_of(const char *program)
{
    for (size_t i = 0; i < ARRAY_LEN(tools); i++)
        if (strcmp(tools[i].name, program) == 0)
            return tools[i].tool;
    return TOOL_ALL;
}
