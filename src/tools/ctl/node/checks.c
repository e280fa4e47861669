/* SPDX-License-Identifier: Apache-2.0 */
/* Scripts look at the exit code; with --silent there is nothing else. */
#include "tools/ctl/node/checks.h"

#include "admin/json/json.h"
#include "admin/json/protocol_name.h"
#include "base/text.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/client/far_node.h"
#include "tools/ctl/format/rows.h"
#include "tools/ctl/node/status.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* ---- is it there? ---- */

static const char runs[] = "RabbitMQ on node $N is fully booted and running";
static const char runs_not[] =
    "RabbitMQ on node $N is not running or has not fully booted yet (check with is_booting)";
static const char boots[] = "RabbitMQ on node $N is booting";
static const char boots_not[] = "RabbitMQ on node $N is fully booted (check with is_running), "
                                "stopped or has not started booting yet";

/* Takes `details`, the members that the JSON form has beside the message. They may be NULL. */
PRINTF_LIKE(3, 4)
static int fail(const struct invocation *invocation, json_t *details, const char *format, ...)
{
    char line[3000];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (invocation->format == FORMAT_JSON)
        return refuse_as_json(invocation, line, details);
    if (!invocation->is_silent)
        print_error(line);
    json_decref(details);
    return EXIT_UNAVAILABLE;
}

static bool has_state(const json_t *node, const char *wanted)
{
    return strcmp(json_string_in(node, "state"), wanted) == 0;
}

/* Ask whether the node is in this state. Not EXIT_SUCCESS: it could not be asked. */
static int ask_state_is(struct invocation *invocation, const struct command *command,
                        const char *wanted, bool *is)
{
    json_t *node;
    int code = ask_node(invocation, command, &node);

    if (code != EXIT_SUCCESS)
        return code;
    *is = has_state(node, wanted);
    json_decref(node);
    return EXIT_SUCCESS;
}

int check_running(struct invocation *invocation, const struct command *command)
{
    json_t *node;
    int code = ask_node(invocation, command, &node);
    char text[500];

    if (code != EXIT_SUCCESS)
        return code;
    command_expand(invocation, runs_not, false, text, sizeof text);
    if (has_state(node, "running"))
        print_result(invocation, command);
    else if (json_object_get(node, "pause_reason"))
        code = fail(invocation, NULL, "%s: %s", text, json_string_in(node, "pause_reason"));
    else
        code = fail(invocation, NULL, "%s", text);
    json_decref(node);
    return code;
}

static int tell(const struct invocation *invocation, bool is, const char *yes, const char *no)
{
    char text[500];
    json_t *json;

    command_expand(invocation, is ? yes : no, false, text, sizeof text);
    json = json_pack("{s:b, s:s}", "result", is, "message", text);
    if (!print_as_data(invocation, json))
        puts(text);
    json_decref(json);
    return EXIT_SUCCESS;
}

int tell_running(struct invocation *invocation, const struct command *command)
{
    bool is;
    int code = ask_state_is(invocation, command, "running", &is);

    return code == EXIT_SUCCESS ? tell(invocation, is, runs, runs_not) : code;
}

int tell_booting(struct invocation *invocation, const struct command *command)
{
    bool is;
    int code = ask_state_is(invocation, command, "starting", &is);

    return code == EXIT_SUCCESS ? tell(invocation, is, boots, boots_not) : code;
}

/* ---- alarms ---- */

static void add_peer_alarms(json_t *status)
{
    (void)json_array_extend(json_object_get(status, "alarms"),
                            json_object_get(status, "peer_alarms"));
}

enum trouble { LOCAL_ALARMS, CLUSTER_ALARMS, LOCAL_ALARMS_AND_PARTITIONS };

static json_t *alarm_lines(const json_t *alarms)
{
    json_t *lines = json_array();
    const json_t *alarm;
    char text[500];
    size_t i;

    json_array_foreach(alarms, i, alarm)
    {
        alarm_text(alarm, text, sizeof text);
        json_array_append_new(lines, json_string(text));
    }
    return lines;
}

static int fail_for_alarms(const struct invocation *invocation, const json_t *status,
                           const json_t *remote)
{
    const json_t *local = json_object_get(status, "alarms");

    if (invocation->format == FORMAT_JSON)
        return fail(invocation,
                    json_pack("{s:o, s:o*}", "local", alarm_lines(local), "global",
                              remote ? alarm_lines(remote) : NULL),
                    "Node %s reported %salarms", invocation->node_name, remote ? "" : "local ");
    if (invocation->is_silent)
        return EXIT_UNAVAILABLE;
    for (size_t i = 0; i < json_array_size(local); i++)
        print_alarm(json_array_get(local, i), stderr);
    for (size_t i = 0; i < json_array_size(remote); i++)
        print_alarm(json_array_get(remote, i), stderr);
    if (json_array_size(local) > 0) /* The advice is about the node that was asked. */
        print_advice(status, stderr);
    return EXIT_UNAVAILABLE;
}

static int fail_on(struct invocation *invocation, const struct command *command,
                   enum trouble trouble)
{
    json_t *status;
    const json_t *remote;
    int code = ask_node(invocation, command, &status);

    if (code != EXIT_SUCCESS)
        return code;
    remote = trouble == CLUSTER_ALARMS ? json_object_get(status, "peer_alarms") : NULL;
    if (trouble == LOCAL_ALARMS_AND_PARTITIONS &&
        json_array_size(json_object_get(status, "partitions")) > 0)
        code = fail(invocation, NULL,
                    "cluster partition in effect: node %s cannot reach all running nodes (see "
                    "cluster_status)",
                    invocation->node_name);
    /* A script reads only one JSON object. */
    if (json_array_size(json_object_get(status, "alarms")) + json_array_size(remote) > 0 &&
        (code == EXIT_SUCCESS || invocation->format != FORMAT_JSON))
        code = fail_for_alarms(invocation, status, remote);
    if (code == EXIT_SUCCESS)
        print_result(invocation, command);
    json_decref(status);
    return code;
}

int check_alarms(struct invocation *invocation, const struct command *command)
{
    return fail_on(invocation, command, LOCAL_ALARMS);
}

int check_cluster_alarms(struct invocation *invocation, const struct command *command)
{
    return fail_on(invocation, command, CLUSTER_ALARMS);
}

int check_health(struct invocation *invocation, const struct command *command)
{
    return fail_on(invocation, command, LOCAL_ALARMS_AND_PARTITIONS);
}

/* As RabbitMQ's tool has it for scripts. */
static json_t *describe_alarms(const struct invocation *invocation, const json_t *status)
{
    const json_t *local = json_object_get(status, "alarms");
    const json_t *global = json_object_get(status, "peer_alarms");

    if (json_array_size(local) + json_array_size(global) == 0)
        return json_pack("{s:s, s:s, s:[]}", "result", "ok", "node", invocation->node_name,
                         "alarms");
    return json_pack("{s:s, s:o, s:o, s:o}", "result", "ok", "local", alarm_lines(local), "global",
                     alarm_lines(global), "message",
                     json_sprintf("Node %s reported alarms", invocation->node_name));
}

int list_alarms(struct invocation *invocation, const struct command *command)
{
    json_t *described;
    json_t *status;
    const json_t *alarms;
    const json_t *alarm;
    size_t i;
    int code = ask_node(invocation, command, &status);

    if (code != EXIT_SUCCESS)
        return code;
    alarms = json_object_get(status, "alarms");
    described = describe_alarms(invocation, status);
    add_peer_alarms(status);
    if (!print_as_data(invocation, described)) {
        json_array_foreach(alarms, i, alarm) print_alarm(alarm, stdout);
        if (json_array_size(alarms) == 0)
            print_result(invocation, command);
    }
    json_decref(described);
    json_decref(status);
    return EXIT_SUCCESS;
}

/* ---- listeners ---- */

/* With the keys in the order of RabbitMQ's CSV. The caller's. */
static json_t *listener_rows(const json_t *listeners)
{
    static const char *const keys[] = {"node", "protocol", "interface", "port", "purpose"};
    json_t *rows = json_array();

    for (size_t i = 0; i < json_array_size(listeners); i++) {
        json_t *row = json_object();
        for (size_t k = 0; k < ARRAY_LEN(keys); k++)
            json_object_set(row, keys[k], json_object_get(json_array_get(listeners, i), keys[k]));
        json_array_append_new(rows, row);
    }
    return rows;
}

int list_listeners(struct invocation *invocation, const struct command *command)
{
    json_t *status;
    json_t *answer;
    json_t *rows;
    const json_t *listener;
    size_t i;
    int code = ask_node(invocation, command, &status);

    if (code != EXIT_SUCCESS)
        return code;
    answer = json_pack("{s:s, s:s, s:O}", "result", "ok", "node", invocation->node_name,
                       "listeners", json_object_get(status, "listeners"));
    rows = listener_rows(json_object_get(status, "listeners"));
    if (!print_as_data(invocation, answer) && !rows_print_as_csv(rows, invocation))
        json_array_foreach(json_object_get(status, "listeners"), i, listener)
            print_listener(listener, stdout);
    json_decref(rows);
    json_decref(answer);
    json_decref(status);
    return EXIT_SUCCESS;
}

/* One text for a listener: its port, or its protocol. */
static void text_of_listener(const json_t *listener, const char *member, char *text, size_t cap)
{
    const json_t *value = json_object_get(listener, member);

    if (json_is_integer(value))
        snprintf(text, cap, "%d", (int)json_integer_value(value));
    else
        snprintf(text, cap, "%s", json_string_value(value));
}

static int check_listener(struct invocation *invocation, const struct command *command,
                          const char *member, const char *wanted)
{
    bool is_port = strcmp(member, "port") == 0;
    json_t *status;
    json_t *listeners;
    json_t *values;
    const json_t *listener;
    char found[500] = "";
    size_t len = 0;
    size_t i;
    bool is_there = false;
    int code = ask_node(invocation, command, &status);

    if (code != EXIT_SUCCESS)
        return code;
    listeners = json_object_get(status, "listeners");
    values = json_array();
    json_array_foreach(listeners, i, listener)
    {
        char text[60];
        text_of_listener(listener, member, text, sizeof text);
        is_there |= strcmp(text, wanted) == 0;
        if (text_list_has(str_from_c(found), str_from_c(text)) || len >= sizeof found)
            continue;
        len += (size_t)snprintf(found + len, sizeof found - len, "%s%s", len ? ", " : "", text);
        json_array_append(values, json_object_get(listener, member));
    }
    if (is_there)
        print_result(invocation, command);
    else
        code =
            fail(invocation,
                 json_pack("{s:o, s:O, s:O*}", "missing", json_of_text(str_from_c(wanted)),
                           is_port ? "ports" : "protocols", values, "listeners", listeners),
                 "No listener for %s %s is active on node %s. Found listeners %s: %s", member,
                 wanted, invocation->node_name,
                 is_port ? "that use the following ports" : "for the following protocols", found);
    json_decref(values);
    json_decref(status);
    return code;
}

int check_port_listener(struct invocation *invocation, const struct command *command)
{
    const char *port = invocation->arguments[0];

    if (port[0] == '\0' || port[strspn(port, "0123456789")] != '\0') {
        tell_arguments(invocation, "Bad argument: Argument must be a positive integer");
        return EXIT_DATA;
    }
    return check_listener(invocation, command, "port", port);
}

/* Older names stand for the same protocol. */
int check_protocol_listener(struct invocation *invocation, const struct command *command)
{
    struct str name = protocol_listed_name(str_from_c(invocation->arguments[0]));

    return check_listener(invocation, command, "protocol", name.data);
}

/* One that listens on all addresses is reached by this machine's own. */
static bool can_connect(const char *interface, int port)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    struct addrinfo *address;
    char service[12];
    char host[80];
    bool is_connected;
    int fd;

    snprintf(host, sizeof host, "%s", interface + (interface[0] == '['));
    host[strcspn(host, "]")] = '\0';
    if (strcmp(host, "::") == 0 || strcmp(host, "0.0.0.0") == 0)
        snprintf(host, sizeof host, "127.0.0.1");
    snprintf(service, sizeof service, "%d", port);
    if (getaddrinfo(host, service, &hints, &address) != 0)
        return false;
    fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    is_connected = fd >= 0 && connect(fd, address->ai_addr, address->ai_addrlen) == 0;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(address);
    return is_connected;
}

static int tell_connectivity(const struct invocation *invocation, json_t *listeners,
                             json_t *failures)
{
    char ports[200] = "";
    size_t len = 0;
    json_t *answer;

    if (json_array_size(failures) > 0) {
        (void)fail(invocation, json_pack("{s:O}", "failures", failures),
                   "Connection to ports of the following listeners on node %s failed: ",
                   invocation->node_name);
        for (size_t i = 0; invocation->format != FORMAT_JSON && !invocation->is_silent &&
                           i < json_array_size(failures);
             i++)
            print_listener(json_array_get(failures, i), stderr);
        return EXIT_UNAVAILABLE;
    }
    for (size_t i = 0; i < json_array_size(listeners) && len < sizeof ports; i++)
        len += (size_t)snprintf(ports + len, sizeof ports - len, "%s%lld", i ? ", " : "",
                                json_integer_in(json_array_get(listeners, i), "port"));
    answer = json_pack("{s:s, s:s, s:O*}", "result", "ok", "node", invocation->node_name,
                       "listeners", listeners);
    if (!print_as_data(invocation, answer) && !invocation->is_silent)
        printf("Successfully connected to ports %s on node %s.\n", ports, invocation->node_name);
    json_decref(answer);
    return EXIT_SUCCESS;
}

int check_connectivity(struct invocation *invocation, const struct command *command)
{
    const char *address = invocation_option(invocation, "address");
    json_t *status;
    json_t *failures;
    json_t *listener;
    size_t i;
    int code;

    if (!address && far_node_refuses(invocation))
        return EXIT_UNAVAILABLE;
    code = ask_node(invocation, command, &status);
    if (code != EXIT_SUCCESS)
        return code;
    failures = json_array();
    json_array_foreach(json_object_get(status, "listeners"), i, listener)
    {
        if (!can_connect(address ? address : json_string_in(listener, "interface"),
                         (int)json_integer_in(listener, "port")))
            json_array_append(failures, listener);
    }
    code = tell_connectivity(invocation, json_object_get(status, "listeners"), failures);
    json_decref(failures);
    json_decref(status);
    return code;
}

/* ---- the rest ---- */

int show_version(struct invocation *invocation, const struct command *command)
{
    json_t *overview;
    int code = ask_node(invocation, command, &overview);
    const json_t *version;
    json_t *answer;

    if (code != EXIT_SUCCESS)
        return code;
    version = json_object_get(overview, "rabbitmq_version");
    answer = json_pack("{s:s, s:O}", "result", "ok", "value", version);
    if (!print_as_data(invocation, answer))
        puts(json_string_value(version));
    json_decref(answer);
    json_decref(overview);
    return EXIT_SUCCESS;
}

int resolve_hostname(struct invocation *invocation, const struct command *command)
{
    const char *family = invocation_option(invocation, "address-family");
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_family = AF_INET};
    struct addrinfo *found;
    int rc;

    (void)command;
    if (family && strcasecmp(family, "ipv6") == 0)
        hints.ai_family = AF_INET6;
    rc = getaddrinfo(invocation->arguments[0], NULL, &hints, &found);
    if (rc != 0) {
        fprintf(stderr, "Error:\nHostname does not resolve (%s)\n", gai_strerror(rc));
        return EXIT_DATA;
    }
    for (const struct addrinfo *each = found; each; each = each->ai_next) {
        char text[80];
        if (getnameinfo(each->ai_addr, each->ai_addrlen, text, sizeof text, NULL, 0,
                        NI_NUMERICHOST) == 0)
            puts(text);
    }
    freeaddrinfo(found);
    return EXIT_SUCCESS;
}

/* What getaddrinfo reads; a node has no files of its own for it. */
int show_resolver(struct invocation *invocation, const struct command *command)
{
    json_t *resolver = json_pack("{s:[s], s:s, s:s, s:[]}", "lookup", "native", "hosts_file",
                                 "/etc/hosts", "resolv_conf", "/etc/resolv.conf", "hosts");
    int code = begin_command(invocation, command);
    json_t *answer = json_pack("{s:s, s:s, s:o}", "result", "ok", "node", invocation->node_name,
                               "resolver", resolver);

    json_object_update(answer, resolver); /* Scripts for earlier releases read them there. */
    if (code == EXIT_SUCCESS && !print_as_data(invocation, answer))
        puts("Runtime Hostname Resolver (inetrc) Settings\n\nLookup order: native\n"
             "Hosts file: /etc/hosts\nResolver conf file: /etc/resolv.conf\nCache size: \n\n"
             "inetrc File Host Entries\n\n(none)");
    json_decref(answer);
    return code;
}
