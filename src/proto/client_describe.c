/* SPDX-License-Identifier: Apache-2.0 */
/* A client as listings and the log show it. */
#include "proto/client_internal.h"

#include "broker/state/connection_name.h"
#include "broker/state/pid.h"

#include <stdarg.h>
#include <stdio.h>

#define LOG_TEXT_BYTES 768U

void client_describe(const struct connection *base, struct connection_description *out)
{
    const struct client *client = CONTAINER_OF(base, const struct client, base);

    *out = (struct connection_description){
        .protocol = base->port->protocol->title,
        .state = client->state == CLIENT_STARTING ? "starting" : "closed",
        .auth_mechanism = client->mechanism,
        .peer = &client->peer,
        .stream = &client->stream,
        .channels = base->session_count,
    };
    if (client->state == CLIENT_OPEN)
        flow_describe(&client->flow, false, out);
    client->ops->describe(client, out);
}

static void write_line(const struct client *client, enum log_level level, const char *verb,
                       const char *text)
{
    const struct connection_description about = {.peer = &client->peer, .stream = &client->stream};
    const struct connection *base = &client->base;
    struct connection_ends ends;
    struct connection_names names;
    char pid[PID_TEXT_MAX];
    char user[LOG_TEXT_BYTES] = "";

    if (!log_is_on(LOG_CONNECTION, level))
        return;
    ends = connection_ends_of(&about);
    connection_names_fill(&ends, &names);
    (void)connection_pid(client->broker->node, base->id, 0, pid);
    if (base->vhost)
        snprintf(user, sizeof user, ", vhost: '%.*s', user: '%s'", STR_ARG(base->vhost->name),
                 identity_text(&base->identity));
    log_text(LOG_CONNECTION, level, "%s%s connection %s (%s%s)%s%s", verb,
             client->title ? client->title : base->port->protocol->title, pid, names.name, user,
             text[0] ? ": " : "", text);
}

void client_log_end(struct client *client, enum log_level level, const char *reason)
{
    if (!client->has_log_end)
        write_line(client, level, "closing ", reason);
    client->has_log_end = true;
}

void client_log(const struct client *client, enum log_level level, const char *format, ...)
{
    char text[LOG_TEXT_BYTES];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    write_line(client, level, "", text);
}

void client_close_for(struct client *client, enum log_level level, const char *format, ...)
{
    char reason[LOG_TEXT_BYTES];
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    client_log_end(client, level, reason);
    client_close(client);
}
