/* SPDX-License-Identifier: Apache-2.0 */
/* Sections and lines are those of RabbitMQ's tools. */
#include "tools/ctl/node/status.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "base/escape.h"
#include "base/text.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/rows.h"
#include "tools/ctl/format/terms.h"

#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- parts of answers ---- */

bool print_as_data(const struct invocation *invocation, const json_t *answer)
{
    if (invocation->format != FORMAT_JSON && invocation->format != FORMAT_ERLANG)
        return false;
    if (invocation->format == FORMAT_ERLANG)
        term_print(answer, stdout);
    else
        json_print(stdout, answer, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    putchar('\n');
    return true;
}

void print_heading(const char *text)
{
    printf(isatty(STDOUT_FILENO) ? "\n\033[1m%s\033[0m\n\n" : "\n%s\n\n", text);
}

/* ---- units ---- */

struct unit {
    const char *name;
    double bytes;
};

/* NULL: stderr says that there is no such unit. */
static const struct unit *unit_of(const struct invocation *invocation)
{
    static const struct unit units[] = {
        {"gb", 1e9}, {"mb", 1e6}, {"kb", 1e3}, {"bytes", 1}, {"b", 1}};
    const char *name = invocation_option(invocation, "unit");
    char text[200];

    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (!name || strcasecmp(units[i].name, name) == 0)
            return &units[i];
    snprintf(text, sizeof text, "\"unit '%s' is not supported. Please use one of: bytes, mb, gb\"",
             name);
    tell_arguments(invocation, text);
    return NULL;
}

static void print_size(const char *title, json_int_t bytes, const struct unit *unit)
{
    printf("%s: %.*f %s\n", title, unit->bytes > 1 ? 4 : 0, (double)bytes / unit->bytes,
           unit->name);
}

/* ---- sections ---- */

void print_listener(const json_t *listener, FILE *to)
{
    fprintf(to, "Interface: %s, port: %d, protocol: %s, purpose: %s\n",
            json_string_in(listener, "interface"), (int)json_integer_in(listener, "port"),
            json_string_in(listener, "protocol"), json_string_in(listener, "purpose"));
}

void alarm_text(const json_t *alarm, char *text, size_t cap)
{
    const char *resource = json_string_in(alarm, "resource");
    const char *title = strcmp(resource, "memory") == 0    ? "Memory"
                        : strcmp(resource, "disk") == 0    ? "Free disk space"
                        : strcmp(resource, "disk_io") == 0 ? "Unresponsive disk"
                                                           : "File descriptor";

    snprintf(text, cap, "%s alarm on node %s", title, json_string_in(alarm, "node"));
}

void print_alarm(const json_t *alarm, FILE *to)
{
    char text[500];

    alarm_text(alarm, text, sizeof text);
    fprintf(to, "%s\n", text);
}

void print_each(const json_t *array, void (*print)(const json_t *each, FILE *to))
{
    const json_t *each;
    size_t i;

    json_array_foreach(array, i, each) print(each, stdout);
    if (json_array_size(array) == 0)
        puts("(none)");
}

static void print_item(const json_t *text, FILE *to)
{
    escape_print_line(to, " * %s", json_string_value(text));
}

static void print_memory(const json_t *memory, const struct unit *unit)
{
    json_int_t total = json_integer_in(json_object_get(memory, "total"), "rss");
    const char *name;
    const json_t *value;

    json_object_foreach((json_t *)(uintptr_t)memory, name, value)
    {
        double bytes = (double)json_integer_value(value);
        if (json_is_integer(value))
            printf("%s: %.*f %s (%.2f%%)\n", name, unit->bytes > 1 ? 4 : 0, bytes / unit->bytes,
                   unit->name, total > 0 ? 100 * bytes / (double)total : 0);
    }
}

/* {"binary": {"bytes": 5, "percentage": 0.01}} */
static json_t *relative_memory(const json_t *memory)
{
    json_int_t total = json_integer_in(json_object_get(memory, "total"), "rss");
    json_t *parts = json_object();
    const char *name;
    const json_t *value;

    json_object_foreach((json_t *)(uintptr_t)memory, name, value)
    {
        double part = total > 0 ? 100 * (double)json_integer_value(value) / (double)total : 0;
        if (json_is_integer(value))
            json_object_set_new(parts, name,
                                json_pack("{s:I, s:f}", "bytes", json_integer_value(value),
                                          "percentage", round(100 * part) / 100));
    }
    return parts;
}

/* The one row of RabbitMQ's CSV: [{"binary.percentage": 0.01, "binary.bytes": 5}] */
static json_t *memory_rows(json_t *parts)
{
    json_t *row = json_object();
    const char *name;
    json_t *part;

    json_object_foreach(parts, name, part)
    {
        char title[100];
        snprintf(title, sizeof title, "%s.percentage", name);
        json_object_set(row, title, json_object_get(part, "percentage"));
        snprintf(title, sizeof title, "%s.bytes", name);
        json_object_set(row, title, json_object_get(part, "bytes"));
    }
    return json_pack("[o]", row);
}

static bool is_drained(const json_t *status)
{
    return json_is_true(json_object_get(status, "is_under_maintenance"));
}

static void print_runtime(const json_t *status)
{
    printf("OS PID: %d\nOS: %s\nUptime (seconds): %lld\nIs under maintenance?: %s\n"
           "RabbitMQ version: %s\nTokkiMQ version: %s\nNode name: %s\nCrypto library: %s\n",
           (int)json_integer_in(status, "pid"), json_string_in(status, "os"),
           json_integer_in(status, "uptime"), is_drained(status) ? "true" : "false",
           json_string_in(status, "rabbitmq_version"), json_string_in(status, "product_version"),
           json_string_in(status, "node"), json_string_in(status, "crypto_lib_version"));
}

static void print_plugins(const json_t *status)
{
    print_heading("Plugins");
    printf("Enabled plugin file: %s\nEnabled plugins:\n\n",
           json_string_in(status, "enabled_plugin_file"));
    print_each(json_object_get(status, "active_plugins"), print_item);
}

static void print_files(const json_t *status)
{
    print_heading("Data directory");
    printf("Node data directory: %s\n", json_string_in(status, "data_directory"));
    print_heading("Config files");
    print_each(json_object_get(status, "config_files"), print_item);
    print_heading("Log file(s)");
    print_each(json_object_get(status, "log_files"), print_item);
}

/* Only when it comes nearer. */
static void print_alarm_time(const json_t *status, const char *name)
{
    double seconds = json_number_value(json_object_get(status, name));

    if (seconds > 0)
        printf("Alarm in (seconds, at the present rate): %.0f\n", seconds);
}

static void print_resources(const json_t *status, const struct unit *unit)
{
    const json_t *memory = json_object_get(status, "memory");
    const json_t *files = json_object_get(status, "file_descriptors");

    print_heading("Memory");
    print_size("Total memory used", json_integer_in(json_object_get(memory, "total"), "rss"), unit);
    printf("Calculation strategy: %s\n", json_string_in(status, "vm_memory_calculation_strategy"));
    print_size("Memory high watermark", json_integer_in(status, "vm_memory_high_watermark_limit"),
               unit);
    print_alarm_time(status, "seconds_to_memory_alarm");
    putchar('\n');
    print_memory(memory, unit);
    print_heading("File Descriptors");
    printf("Total: %lld, limit: %lld\nSockets: %lld, limit: %lld\n",
           json_integer_in(files, "total_used"), json_integer_in(files, "total_limit"),
           json_integer_in(files, "sockets_used"), json_integer_in(files, "sockets_limit"));
    print_heading("Free Disk Space");
    print_size("Low free disk space watermark", json_integer_in(status, "disk_free_limit"), unit);
    print_size("Free disk space", json_integer_in(status, "disk_free"), unit);
    print_alarm_time(status, "seconds_to_disk_alarm");
}

/* Limits that are too low; which may be long before an alarm. */
void print_advice(const json_t *status, FILE *to)
{
    const json_t *advice;
    size_t i;

    json_array_foreach(json_object_get(status, "advice"), i, advice)
        escape_print_line(to, "Advice: %s.", json_string_value(advice));
}

static void print_totals(const json_t *totals)
{
    print_heading("Totals");
    printf("Connection count: %lld\nQueue count: %lld\nVirtual host count: %lld\n",
           json_integer_in(totals, "connection_count"), json_integer_in(totals, "queue_count"),
           json_integer_in(totals, "virtual_host_count"));
}

/* ---- commands ---- */

int show_status(struct invocation *invocation, const struct command *command)
{
    const struct unit *unit = unit_of(invocation);
    int code = unit ? begin_command(invocation, command) : EXIT_USAGE;
    char wait[NODE_WAIT_TEXT_MAX];
    json_t *status;

    if (code != EXIT_SUCCESS)
        return code;
    /* Scripts use this command to wait for a start, so it does not fail yet. */
    if (is_for_people(invocation) && !invocation->is_silent && node_describe_wait(invocation, wait))
        escape_print_line(stderr, "Warning: %s", wait);
    code = ask_path(invocation, command, command->method, command->path, NULL, &status);
    if (code != EXIT_SUCCESS)
        return code;
    if (!print_as_data(invocation, status)) {
        if (json_object_get(status, "pause_reason"))
            escape_print_line(stderr, "Warning: %s", json_string_in(status, "pause_reason"));
        print_heading("Runtime");
        print_runtime(status);
        print_plugins(status);
        print_files(status);
        print_heading("Alarms");
        print_each(json_object_get(status, "alarms"), print_alarm);
        print_resources(status, unit);
        if (json_array_size(json_object_get(status, "advice")) > 0)
            putchar('\n');
        print_advice(status, stdout);
        print_totals(json_object_get(status, "totals"));
        print_heading("Listeners");
        print_each(json_object_get(status, "listeners"), print_listener);
    }
    json_decref(status);
    return EXIT_SUCCESS;
}

int show_memory(struct invocation *invocation, const struct command *command)
{
    const struct unit *unit = unit_of(invocation);
    json_t *status;
    json_t *parts;
    json_t *rows;
    int code = unit ? ask_node(invocation, command, &status) : EXIT_USAGE;

    if (code != EXIT_SUCCESS)
        return code;
    parts = relative_memory(json_object_get(status, "memory"));
    rows = memory_rows(parts);
    if (!print_as_data(invocation, parts) && !rows_print_as_csv(rows, invocation))
        print_memory(json_object_get(status, "memory"), unit);
    json_decref(rows);
    json_decref(parts);
    json_decref(status);
    return EXIT_SUCCESS;
}

/* As lines of rabbitmq.conf. */
int show_settings(struct invocation *invocation, const struct command *command)
{
    json_t *settings;
    const json_t *row;
    size_t i;
    int code = ask_node(invocation, command, &settings);

    if (code != EXIT_SUCCESS)
        return code;
    if (!print_as_data(invocation, settings))
        json_array_foreach(settings, i, row)
        {
            const char *source = json_string_in(row, "source");
            escape_print_line(stdout, "%s = %s    # %s", json_string_in(row, "name"),
                              json_string_in(row, "value"), source[0] ? source : "default");
        }
    json_decref(settings);
    return EXIT_SUCCESS;
}

/* The lines are NAME=VALUE. The caller's. */
static json_t *variable_rows(const json_t *lines)
{
    json_t *rows = json_array();

    for (size_t i = 0; i < json_array_size(lines); i++) {
        struct str value = str_from_c(json_string_value(json_array_get(lines, i)));
        struct str name = text_cut(&value, '=');
        json_array_append_new(rows, json_pack("{s:o, s:o}", "variable", json_of_text(name), "value",
                                              json_of_text(value)));
    }
    return rows;
}

int show_lines(struct invocation *invocation, const struct command *command)
{
    json_t *lines;
    json_t *rows;
    const json_t *line;
    size_t i;
    int code = ask_node(invocation, command, &lines);

    if (code != EXIT_SUCCESS)
        return code;
    rows = variable_rows(lines);
    if (!print_as_data(invocation, lines) && !rows_print_as_csv(rows, invocation))
        json_array_foreach(lines, i, line) escape_print_line(stdout, "%s", json_string_value(line));
    json_decref(rows);
    json_decref(lines);
    return EXIT_SUCCESS;
}
