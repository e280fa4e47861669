/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's program: options and configuration, then it serves. */
#include "base/config/environment_file.h"
#include "base/err.h"
#include "base/escape.h"
#include "base/logger/logger.h"
#include "base/programs.h"
#include "cluster/net/cookie.h"
#include "server/config/complaints.h"
#include "server/config/configuration.h"
#include "server/config/encrypted_values.h"
#include "server/config/environment.h"
#include "server/config/start_check.h"
#include "server/node/definitions_file.h"
#include "server/node/enabled_plugins.h"
#include "server/node/renamed_host.h"
#include "server/process/detach.h"
#include "server/process/program.h"
#include "server/process/resource_check.h"
#include "server/process/service_user.h"

#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

/* Each connection needs a descriptor: take as many as the system grants. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
            log_warn("cannot raise the file descriptor limit; set it with LimitNOFILE or 'ulimit "
                     "-n'",
                     "error=%d", errno);
    }
}

static void print_warnings(const struct settings *settings)
{
    struct lines warnings = {0};

    start_check_warn(settings, &warnings);
    for (struct str rest = lines_end(&warnings); rest.len > 0;) {
        struct str warning = lines_take(&rest);
        escape_print_line(stdout, "Warning: %.*s", STR_ARG(warning));
    }
    lines_fini(&warnings);
}

/* The broker's life, with settings that are good. */
static int serve(struct configuration *configuration, int detached, struct lines *complaints)
{
    int rc = configuration_start_log(configuration, complaints);

    if (rc != 0)
        return rc;
    environment_report();
    settings_report(&configuration->settings);
    start_check_log(&configuration->settings);
    renamed_host_report(configuration->node_name, configuration->settings.data_dir);
    raise_descriptor_limit();
    rc = program_run(configuration, detached, complaints);
    if (rc != 0)
        service_user_explain_failure(configuration->settings.data_dir, complaints);
    return rc;
}

static void print_setting(void *context, const struct setting_row *row)
{
    (void)context;
    if (row->source[0] != '\0')
        escape_print_line(stdout, "%s = %s    # %s", row->name, row->value, row->source);
}

/* What is set where, what a lenient start passes over, and what would keep the node from starting. The exit code. */
static int check(struct configuration *configuration, struct lines *complaints)
{
    struct definitions_file definitions;
    struct lines missing = {0};
    char error[COOKIE_ERROR_MAX];
    int rc = definitions_file_read(&configuration->settings, &definitions, complaints);

    if (rc == 0)
        rc = definitions_file_foresee(&definitions, &configuration->settings, complaints);
    if (resource_check(&configuration->settings, str_from_c(configuration->node_name),
                       complaints) != 0)
        rc = ERR_USAGE;
    configuration_list(configuration, NULL, print_setting, NULL);
    print_warnings(&configuration->settings);
    if (cookie_check(environment_value("ERLANG_COOKIE"), error) != 0)
        escape_print_line(
            stdout, "Warning: %s; other nodes and remote tools cannot reach this node", error);
    settings_name_missing(&configuration->settings, &missing);
    enabled_plugins_name_lacking(&configuration->settings, &missing);
    if (missing.count > 0) {
        puts("Ignored, because this version does not support it:");
        escape_print_lines(stdout, lines_end(&missing));
        putchar('\n');
    }
    if (rc == 0)
        puts("The configuration is good.");
    lines_fini(&missing);
    definitions_file_fini(&definitions);
    return rc == 0 ? EXIT_SUCCESS : 2;
}

/* The exit code. */
static int serve_or_check(const struct options *options, const struct config_items *command_line,
                          struct lines *complaints)
{
    struct configuration configuration;
    int detached = options->is_detached ? detach_begin() : -1;
    int code;

    if (configuration_init(&configuration, options, command_line, complaints) != 0)
        return 2;
    if (!options->checks_config &&
        service_user_guard_data(configuration.settings.data_dir, command_line, complaints) != 0) {
        configuration_fini(&configuration);
        return EXIT_FAILURE;
    }
    if (options->checks_config)
        code = check(&configuration, complaints);
    else
        code = serve(&configuration, detached, complaints) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
    encrypted_values_hide(&configuration.settings.items, complaints);
    if (complaints->count > 0 && !options->checks_config && !configuration.logs_to_stderr)
        complaints_log("the node does not start", complaints);
    logger_stop();
    configuration_fini(&configuration);
    return code;
}

int main(int argc, char **argv)
{
    struct config_items command_line = {0};
    struct lines complaints = {0};
    struct options options;
    enum options_result result = options_parse(argc, argv, &options, &command_line);
    int code = result == OPTIONS_WRONG ? 2 : EXIT_SUCCESS;

    program_take_name();
    /* Large blocks go back to the system when a burst is over. Without this line glibc
     * raises the limit by itself. */
    (void)mallopt(M_MMAP_THRESHOLD, 256 * 1024);
    /* Without this a shard that reads a backlog gives the same memory back and takes it
     * again, 40 ns per message. */
    (void)mallopt(M_TRIM_THRESHOLD, 4 * 1024 * 1024);
    if (result == OPTIONS_RUN &&
        (service_user_take_for_check(&options, &command_line, &complaints) != 0 ||
         environment_file_load(&complaints) != 0))
        code = 2;
    else if (result == OPTIONS_RUN)
        code = serve_or_check(&options, &command_line, &complaints);
    complaints_print(&complaints);
    lines_fini(&complaints);
    config_items_fini(&command_line);
    return code;
}
