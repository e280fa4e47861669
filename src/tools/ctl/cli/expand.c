/* SPDX-License-Identifier: Apache-2.0 */
/* Banners, messages and paths of commands have places for what the command line says. */
#include "tools/ctl/cli/commands.h"

#include <stdio.h>
#include <string.h>

struct text {
    char *at;
    char *end; /* room for the NUL is behind */
};

static void add_char(struct text *out, char c)
{
    if (out->at < out->end)
        *out->at++ = c;
}

static void add_text(struct text *out, const char *text, bool is_path)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    static const char digits[] = "0123456789ABCDEF";

    for (; *text; text++) {
        if (!is_path || strchr(plain, *text)) {
            add_char(out, *text);
        } else {
            add_char(out, '%');
            add_char(out, digits[(unsigned char)*text >> 4]);
            add_char(out, digits[(unsigned char)*text & 15]);
        }
    }
}

static void add_conditions(struct text *out, const struct invocation *invocation, bool is_path)
{
    char text[80];

    if (is_path)
        snprintf(text, sizeof text, "?if-empty=%s&if-unused=%s",
                 invocation->if_empty ? "true" : "false", invocation->if_unused ? "true" : "false");
    else
        snprintf(text, sizeof text, "%s%s", invocation->if_empty ? "if queue is empty " : "",
                 invocation->if_unused ? "if queue is unused " : "");
    add_text(out, text, false);
}

static void add_connections_path(struct text *out, const struct invocation *invocation)
{
    if (!invocation->is_global) {
        add_text(out, "vhosts/", false);
        add_text(out, invocation->vhost, true);
        add_text(out, "/", false);
    }
    add_text(out, "connections?columns=pid", false);
    /* As in RabbitMQ, --global means all virtual hosts of one node. */
    add_text(out, invocation->is_global ? "&only=local" : "", false);
}

static void add_connections(struct text *out, const struct invocation *invocation)
{
    char limit[32] = "all";

    if (invocation->limit > 0)
        snprintf(limit, sizeof limit, "%ld", invocation->limit);
    add_text(out, limit, false);
    add_text(out, " connections", false);
    if (!invocation->is_global || invocation->node) {
        add_text(out, invocation->is_global ? " to node " : " in vhost ", false);
        add_text(out, invocation->is_global ? invocation->node : invocation->vhost, false);
    }
    add_text(out, invocation->is_global ? " (across all vhosts)" : "", false);
}

/* "all" has its own words. */
static void add_named(struct text *out, const char *name, const char *all, const char *before,
                      const char *behind)
{
    char text[500];

    snprintf(text, sizeof text, "%s\"%s\"%s", before, name, behind);
    add_text(out, strcmp(name, "all") == 0 ? all : text, false);
}

static void add_place(struct text *out, const struct invocation *invocation, char place,
                      bool is_path)
{
    const char *text;
    char number[32];

    switch (place) {
    case 'p':
        add_text(out, invocation->vhost, is_path);
        break;
    case 'u':
        add_text(out, invocation->user ? invocation->user : "guest", is_path);
        break;
    case 't':
        snprintf(number, sizeof number, "%ld.0", invocation->timeout_s);
        add_text(out, invocation->timeout_s ? number : "infinity", is_path);
        break;
    case 'r':
        snprintf(number, sizeof number, "%lld", invocation->priority);
        add_text(out, number, is_path);
        break;
    case 'N':
        add_text(out, invocation->node_name, is_path);
        break;
    case 'n':
        snprintf(number, sizeof number, "%lld", invocation->counted);
        add_text(out, number, is_path);
        break;
    case 'T':
        snprintf(number, sizeof number, "%ld", invocation->timeout_s);
        add_text(out, invocation->timeout_s ? number : "infinity", is_path);
        break;
    case 'm':
        add_text(out, invocation->count > 1 ? " bytes" : "", is_path);
        break;
    case 'd':
        add_text(out, invocation->count > 1 ? " times the total RAM" : " bytes", is_path);
        break;
    case 'f':
        add_named(out, invocation->arguments[0], "all feature flags", "feature flag ", "");
        break;
    case 'x':
        if (invocation->count > 1)
            add_named(out, invocation->arguments[1], "on \"all\" ", "on ", " ");
        break;
    case 'L':
        add_named(out, invocation->arguments[1], "all limits", "", " limit");
        break;
    case 'o':
        text = invocation_option(invocation, "object-type");
        add_text(out, text ? text : "queue", is_path);
        break;
    case 's':
        text = invocation_option(invocation, "stream");
        add_text(out, text ? text : "", is_path);
        break;
    case 'l':
        add_text(out, invocation->arguments[invocation->count - 1], is_path);
        break;
    case 'i':
        add_conditions(out, invocation, is_path);
        break;
    case 'U':
        add_text(out, invocation_option(invocation, "used") ? "/used" : "", false);
        break;
    case 'h':
        add_text(out, invocation_option(invocation, "hide-secrets") ? "true" : "false", is_path);
        break;
    case 'q':
        snprintf(number, sizeof number, "%ld", invocation->queue_timeout_ms);
        add_text(out, number, is_path);
        break;
    case 'c':
        if (is_path)
            add_connections_path(out, invocation);
        else
            add_connections(out, invocation);
        break;
    case 'a':
    case '*':
        for (size_t i = place == '*'; i < invocation->count; i++) {
            add_text(out, i > (place == '*') ? ", " : "", is_path);
            add_text(out, invocation->arguments[i], is_path);
        }
        break;
    default:
        if ((size_t)(place - '1') < invocation->count)
            add_text(out, invocation->arguments[place - '1'], is_path);
        else if (is_path)
            out->at--; /* the '/' before it */
    }
}

void command_expand(const struct invocation *invocation, const char *text, bool is_path, char *out,
                    size_t cap)
{
    struct text to = {out, out + cap - 1};

    for (; *text; text++) {
        if (*text != '$')
            add_char(&to, *text);
        else
            add_place(&to, invocation, *++text, is_path);
    }
    *to.at = '\0';
}
