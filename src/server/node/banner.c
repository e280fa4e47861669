/* SPDX-License-Identifier: Apache-2.0 */
/* Ports, places and limits; behind them, which limits are too low. */
#include "server/node/banner.h"

#include "admin/server/server.h"
#include "admin/views/advice.h"
#include "base/escape.h"
#include "base/log.h"
#include "base/programs.h"
#include "broker/limits/alarm.h"
#include "server/config/configuration.h"
#include "server/node/http_ports.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#define MOTD_LINES_MAX 200U

/* ---- ports ---- */

static void print_address(const char *what, const char *scheme, const char *address, uint16_t port)
{
    if (port != 0)
        escape_print_line(stdout, "  %-15s %s://%s:%u", what, scheme,
                          address ? address : "localhost", port);
}

static void print_http_port(const struct settings *settings, struct admin_server *admin,
                            enum http_role role, const char *what)
{
    const struct http_setting *setting = http_setting_of(settings, role);
    const char *address = setting->address ? setting->address : settings->address;
    const char *tls_address = setting->tls_address ? setting->tls_address : settings->address;
    struct http_numbers numbers =
        admin ? admin_server_numbers(admin, role) : (struct http_numbers){0};

    print_address(what, "http", address, numbers.plain);
    print_address(what, "https", tls_address, numbers.tls);
}

static void print_port(const struct port *port, const char *what)
{
    char where[ADDRESS_TEXT_MAX];
    char host[INET6_ADDRSTRLEN];
    uint16_t number = address_host(listener_where(port->listener), host);
    bool is_everywhere = strcmp(host, "::") == 0 || strcmp(host, "0.0.0.0") == 0;

    address_format(listener_where(port->listener), where);
    if (is_everywhere)
        (void)snprintf(where, sizeof where, "*:%u", number);
    printf("  %-15s %s%s on %s\n", what, port->protocol->title, port->tls ? " over TLS" : "",
           where);
}

void banner_log_tls_listeners(const struct node *node)
{
    char where[ADDRESS_TEXT_MAX];

    for (uint32_t i = 0; i < node->port_count; i++) {
        const struct port *port = &node->ports[i];

        if (!port->tls || port->is_disabled)
            continue;
        address_format(listener_where(port->listener), where);
        log_info("started TLS (SSL) listener on", "%s protocol=%s", where, port_protocol(port));
    }
}

/* ---- limits ---- */

static void print_limits(const struct node *node)
{
    const struct limits *limits = node_limits(node);
    struct rlimit files = {0};

    (void)getrlimit(RLIMIT_NOFILE, &files);
    printf("  memory limit    %llu MiB of %llu\n"
           "  disk limit      %llu MB, %llu MB are free\n"
           "  open files      %llu\n\n",
           (unsigned long long)(limits->memory_bytes >> 20),
           (unsigned long long)(limits->memory_total_bytes >> 20),
           (unsigned long long)(limits->disk_free_bytes / 1000000),
           (unsigned long long)(atomic_load(&node->disk_free_bytes) / 1000000),
           (unsigned long long)files.rlim_cur);
}

/* Nobody may be there to see it: a log that is elsewhere has it, too. */
static void print_advice(const struct node *node, bool is_logged)
{
    struct lines advice = {0};
    struct str text;

    advice_add(node, &advice);
    text = lines_end(&advice);
    while (text.len > 0) {
        struct str line = lines_take(&text);
        escape_print_line(stdout, "  Advice: %.*s.", STR_ARG(line));
        if (is_logged)
            log_warn("a resource limit is low", "advice=\"%.*s\"", STR_ARG(line));
    }
    if (advice.count > 0)
        putchar('\n');
    lines_fini(&advice);
}

/* ---- tools ---- */

/* Whether the command rabbitmqctl is this file. */
static bool is_on_path(const char *tool)
{
    char path[PATH_MAX];
    struct stat found;
    struct stat own;

    return program_find_on_path("rabbitmqctl", path) && stat(path, &found) == 0 &&
           stat(tool, &own) == 0 && found.st_dev == own.st_dev && found.st_ino == own.st_ino;
}

static void print_for_shell(const char *word)
{
    putchar('\'');
    for (; *word != '\0'; word++) {
        if (*word == '\'')
            (void)fputs("'\\''", stdout);
        else
            putchar(*word);
    }
    putchar('\'');
}

/* Guides say "sudo rabbitmqctl", and sudo has a PATH of its own. */
static void print_tools(void)
{
    char directory[PATH_MAX];
    char tool[PATH_MAX];

    if (!program_directory(directory) || !program_find_beside("rabbitmqctl", tool) ||
        is_on_path(tool))
        return;
    printf("  To use rabbitmqctl and the other tools in another terminal:\n    export PATH=");
    print_for_shell(directory);
    printf(
        ":\"$PATH\"\n  Or once for all terminals, and for sudo:\n"
        "    for t in ctl admin -diagnostics -plugins -queues -streams -upgrade; do sudo ln -s ");
    print_for_shell(directory);
    printf("/rabbitmq$t /usr/local/bin; done\n\n");
}

static void print_message_of_the_day(const struct configuration *configuration)
{
    const struct config_item *item =
        setting_item_find(&configuration->settings.items, STR("motd_file"));
    FILE *file = item ? fopen(item->value.data, "re") : NULL;
    char line[LINE_MAX];

    if (item && !file)
        log_warn("cannot read the message of the day; check motd_file", "path='%s'",
                 item->value.data);
    if (!file)
        return;
    for (unsigned i = 0; i < MOTD_LINES_MAX && fgets(line, sizeof line, file); i++) {
        line[strcspn(line, "\r\n")] = '\0';
        escape_print_line(stdout, "  %s", line);
        log_info("message of the day", "text=\"%s\"", line);
    }
    putchar('\n');
    (void)fclose(file);
}

void banner_print(const struct configuration *configuration, const struct node *node,
                  struct admin_server *admin)
{
    const struct settings *settings = &configuration->settings;

    printf("\n  TokkiMQ %s\n\n", TOKKIMQ_VERSION);
    escape_print_line(stdout, "  node            %.*s", STR_ARG(node->settings.name));
    for (uint32_t i = 0; i < node->port_count; i++)
        print_port(&node->ports[i], i == 0 ? "listeners" : "");
    print_http_port(settings, admin, HTTP_MANAGEMENT, "management");
    print_http_port(settings, admin, HTTP_METRICS, "metrics");
    escape_print_line(stdout, "  data directory  %s", settings->data_dir);
    printf("  shards          %u\n", node->settings.shards);
    print_limits(node);
    print_message_of_the_day(configuration);
    print_tools();
    print_advice(node, !configuration->logs_to_stderr);
    fflush(stdout);
}
