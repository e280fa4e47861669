/* SPDX-License-Identifier: Apache-2.0 */
/* getopt_long over one table of options; most of them are settings. */
#include "server/config/options.h"

#include "base/escape.h"
#include "base/spelling.h"
#include "server/config/settings_list.h"

#include <getopt.h>
#include <stdio.h>

enum option_code {
    OPTION_SETTING = 256, /* plus the place in `settings` */
    OPTION_CONFIG = 1000,
    OPTION_CHECK_CONFIG,
    OPTION_LIST_KEYS,
    OPTION_LENIENT,
    OPTION_DETACHED,
    OPTION_VERSION,
    OPTION_HELP,
};

/* Options that are settings, and their keys. An option without a value says "true". */
static const struct {
    const char *option;
    const char *key;
    int has_value;
} settings[] = {
    {"data-dir", "tokkimq.data_dir", required_argument},
    {"address", "tokkimq.address", required_argument},
    {"port", "listeners.tcp.default", required_argument},
    {"management-port", "management.tcp.port", required_argument},
    {"metrics-port", "prometheus.tcp.port", required_argument},
    {"shards", "tokkimq.shards", required_argument},
    {"spin", "tokkimq.spin", required_argument},
    {"memory-limit", "vm_memory_high_watermark.absolute", required_argument},
    {"queue-memory", "tokkimq.queue_memory", required_argument},
    {"undo-window", "undo_window", required_argument},
    {"disk-free-limit", "disk_free_limit.absolute", required_argument},
    {"log-segment-size", "tokkimq.log_segment_size", required_argument},
    {"log", "log.file", required_argument},
    {"log-level", "tokkimq.log_level", required_argument},
    {"node-name", "tokkimq.node_name", required_argument},
    {"recover", "tokkimq.recover", no_argument},
    {"standby", "tokkimq.standby", required_argument},
    {"witness", "tokkimq.witness", no_argument},
};

static const struct option other_options[] = {
    {"config", required_argument, NULL, OPTION_CONFIG},
    {"check-config", no_argument, NULL, OPTION_CHECK_CONFIG},
    {"list-keys", no_argument, NULL, OPTION_LIST_KEYS},
    {"lenient", no_argument, NULL, OPTION_LENIENT},
    {"detached", no_argument, NULL, OPTION_DETACHED},
    {"version", no_argument, NULL, OPTION_VERSION},
    {"help", no_argument, NULL, OPTION_HELP},
};

#define OPTION_COUNT (ARRAY_LEN(settings) + ARRAY_LEN(other_options))

static const char usage[] =
    "Usage: tokkimq [OPTION]...\n"
    "A message broker for applications written for RabbitMQ.\n"
    "\n"
    "  --config FILE         configuration file (default: $RABBITMQ_CONFIG_FILE, or\n"
    "                        /etc/rabbitmq/rabbitmq.conf); the options below override it\n"
    "  --check-config        check the configuration, and exit\n"
    "  --list-keys           print every configuration key and whether it works, and exit\n"
    "  --lenient             start even if settings need features that this version lacks\n"
    "  --detached            run in the background; exits with 0 once the node serves. Without\n"
    "                        --log, the log is DIR.log beside the data directory\n"
    "\n"
    "  --data-dir DIR        data directory (default: data)\n"
    "  --address IP          listen on this address only (default: all, IPv4 and IPv6)\n"
    "  --port N              AMQP port (default: 5672, or $RABBITMQ_NODE_PORT); 0 = any\n"
    "  --management-port N   port of the management API (default: 15672); 0 = any\n"
    "  --metrics-port N      port for Prometheus (default: 15692); 0 = any\n"
    "  --shards N            threads that serve clients (default: one per core)\n"
    "  --spin US             microseconds that a busy thread polls for more work before it\n"
    "                        sleeps (default: 50; 0: never poll)\n"
    "  --memory-limit X      memory high watermark, which blocks publishers: bytes, 512MiB,\n"
    "                        2GB, or a fraction of the memory such as 0.4 (the default)\n"
    "  --undo-window MS      how long a queue's purge or deletion can be undone (600000)\n"
    "  --queue-memory X      memory for queued messages, 1MiB or more; the rest is paged to\n"
    "                        disk (default: 40MiB)\n"
    "  --disk-free-limit X   free space below which publishers are blocked (default: 50MB)\n"
    "  --log-segment-size X  size of a message store file, 1MiB to 1GiB (default: 64MiB,\n"
    "                        less on a volume below 4GiB)\n"
    "  --recover             start with a damaged data directory: keep everything readable,\n"
    "                        and list what was dropped in recover-report.txt there\n"
    "  --log FILE            append the log to FILE (default: stderr)\n"
    "  --log-level LEVEL     debug, info, warning, error ... (default: info)\n"
    "  --node-name NAME      name of the node (default: rabbit@HOST, or $RABBITMQ_NODENAME)\n"
    "  --witness             only vote in the cluster: no queues, no listeners for clients\n"
    "  --standby PLACE       follow the backups in s3://BUCKET/PREFIX or a directory, and serve\n"
    "                        no clients until 'rabbitmqctl promote'\n"
    "  --version             print the version and exit\n"
    "  --help                print this help and exit\n";

static void fill_options(struct option options[OPTION_COUNT + 1])
{
    memset(options, 0, (OPTION_COUNT + 1) * sizeof *options);
    for (size_t i = 0; i < ARRAY_LEN(settings); i++)
        options[i] = (struct option){settings[i].option, settings[i].has_value, NULL,
                                     OPTION_SETTING + (int)i};
    memcpy(options + ARRAY_LEN(settings), other_options, sizeof other_options);
}

/* The option stands for the file: an error names it. */
static void add_setting(struct config_items *items, size_t number)
{
    char source[32];

    snprintf(source, sizeof source, "--%s", settings[number].option);
    config_items_add(items, str_from_c(settings[number].key), str_from_c(optarg ? optarg : "true"),
                     source, 0);
}

static enum options_result take(int code, struct options *out, struct config_items *items)
{
    switch (code) {
    case OPTION_CONFIG:
        out->config_file = optarg;
        return OPTIONS_RUN;
    case OPTION_CHECK_CONFIG:
        out->checks_config = true;
        return OPTIONS_RUN;
    case OPTION_LIST_KEYS:
        settings_print_keys();
        return OPTIONS_EXIT_OK;
    case OPTION_LENIENT:
        out->is_lenient = true;
        return OPTIONS_RUN;
    case OPTION_DETACHED:
        out->is_detached = true;
        return OPTIONS_RUN;
    case OPTION_VERSION:
        printf("TokkiMQ %s\n", TOKKIMQ_VERSION);
        return OPTIONS_EXIT_OK;
    case OPTION_HELP:
        fputs(usage, stdout);
        return OPTIONS_EXIT_OK;
    case '?':
        return OPTIONS_WRONG;
    default:
        add_setting(items, (size_t)(code - OPTION_SETTING));
        return OPTIONS_RUN;
    }
}

static void advise(const char *word, const struct option *options)
{
    struct spelling spelling = {.typed = spelling_option_name(word)};

    for (; options->name; options++)
        spelling_offer(&spelling, str_from_c(options->name));
    /* optopt is set when the option exists, and its value is what is wrong. */
    if (optopt == 0 && spelling_best(&spelling))
        fprintf(stderr, "Did you mean '--%s'?\n", spelling_best(&spelling));
    fputs("Try 'tokkimq --help'.\n", stderr);
}

/* getopt repeats a wrong word as it is, so it may only speak when all words are safe for a terminal. */
static int next_option(int argc, char **argv, const struct option *options)
{
    int code;

    opterr = 1;
    for (int i = 1; i < argc; i++)
        if (escape_is_needed(str_from_c(argv[i])))
            opterr = 0;
    /* _only: guides write "rabbitmq-server -detached". */
    code = getopt_long_only(argc, argv, "", options, NULL);
    if (code == '?' && !opterr)
        escape_print_line(stderr, "tokkimq: invalid option '%s'", argv[optind - 1]);
    if (code == '?')
        advise(argv[optind - 1], options);
    /* getopt takes the next option for a value that was left out, as by an empty shell variable. */
    if (code >= OPTION_SETTING && optarg && optarg == argv[optind - 1] &&
        str_starts_with(str_from_c(optarg), STR("--"))) {
        escape_print_line(stderr, "tokkimq: option '%s' needs a value, but '%s' follows it",
                          argv[optind - 2], optarg);
        return '?';
    }
    return code;
}

enum options_result options_parse(int argc, char **argv, struct options *out,
                                  struct config_items *items)
{
    enum options_result result = OPTIONS_RUN;
    struct option options[OPTION_COUNT + 1];
    int code;

    *out = (struct options){.arguments = argc > 0 ? argv + 1 : argv};
    fill_options(options);
    while (result == OPTIONS_RUN && (code = next_option(argc, argv, options)) != -1)
        result = take(code, out, items);
    if (result == OPTIONS_RUN && optind < argc) {
        escape_print_line(stderr, "tokkimq: unexpected argument '%s' (see tokkimq --help)",
                          argv[optind]);
        return OPTIONS_WRONG;
    }
    return result;
}
