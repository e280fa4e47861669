/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers behind dots, read from the end: the node's name may have dots, too. */
#include "broker/state/pid.h"

#include "base/err.h"
#include "base/text.h"

#include <stdio.h>

static struct str format(struct str node, const struct pid *pid, char text[PID_TEXT_MAX])
{
    int len =
        snprintf(text, PID_TEXT_MAX, "<%.*s.%llu.%llu.%u>", STR_ARG(node),
                 (unsigned long long)pid->started_s, (unsigned long long)pid->id, pid->channel);
    return str_of(text, (size_t)len);
}

struct str pid_format(const struct node *node, const struct pid *pid, char text[PID_TEXT_MAX])
{
    return format(node->settings.name, pid, text);
}

/* The number that ends at `*end`, behind a dot; `*end` moves to the dot. */
static bool take_number(const char *start, const char **end, uint64_t *out)
{
    const char *dot = memrchr(start, '.', (size_t)(*end - start));

    if (!dot || !text_to_number(str_of(dot + 1, (size_t)(*end - dot - 1)), UINT64_MAX, out))
        return false;
    *end = dot;
    return true;
}

int pid_parse(const struct node *node, struct str text, struct pid *out)
{
    const char *start = (const char *)text.data + 1;
    const char *end = start + text.len - 2;
    uint64_t channel;

    if (text.len < 3 || start[-1] != '<' || *end != '>' || !take_number(start, &end, &channel) ||
        !take_number(start, &end, &out->id) || !take_number(start, &end, &out->started_s))
        return ERR_CORRUPT;
    out->channel = (uint32_t)channel;
    return str_equals(str_of(start, (size_t)(end - start)), node->settings.name) ? 0
                                                                                 : ERR_NOT_FOUND;
}

struct str queue_pid(const struct node *node, uint64_t incarnation, char text[PID_TEXT_MAX])
{
    return copy_pid(node->settings.name, incarnation, text);
}

struct str copy_pid(struct str node, uint64_t incarnation, char text[PID_TEXT_MAX])
{
    return format(node, &(struct pid){.id = incarnation}, text);
}

struct str connection_pid(const struct node *node, uint64_t connection, uint32_t channel,
                          char text[PID_TEXT_MAX])
{
    return pid_format(node, &(struct pid){node->started_s, connection, channel}, text);
}
