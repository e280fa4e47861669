/* SPDX-License-Identifier: Apache-2.0 */
/* Options may stand before and behind the command. */
#include "tools/ctl/cli/invocation.h"

#include "base/clock.h"
#include "base/escape.h"
#include "base/mem.h"
#include "base/spelling.h"
#include "tools/ctl/cli/aliases.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/cli/switch_word.h"

#include <errno.h>
#include <getopt.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    OPTION_FORMATTER = 256,
    OPTION_DATA_DIR,
    OPTION_COOKIE,
    OPTION_NO_HEADERS,
    OPTION_USER,
    OPTION_HASHED,
    OPTION_PRIORITY,
    OPTION_APPLY_TO,
    OPTION_GLOBAL,
    OPTION_LIMIT,
    OPTION_DELAY,
    OPTION_QUEUE_TIMEOUT,
    OPTION_OFFLINE,
    OPTION_ONLINE,
    OPTION_LOCAL,
    OPTION_ESCAPE_FORMULAS,
    OPTION_DRY_RUN,
    OPTION_SCRIPT_NAME,
    OPTION_PLUGINS_FILE,
    OPTION_PAD_TO_HEADER,
    OPTION_ALIASES_FILE,
    OPTION_NEEDLESS,
    OPTION_OWN
};

static bool read_format(const char *name, struct invocation *out)
{
    static const char *const names[] = {[FORMAT_TABLE] = "table",
                                        [FORMAT_JSON] = "json",
                                        [FORMAT_CSV] = "csv",
                                        [FORMAT_PRETTY] = "pretty_table",
                                        [FORMAT_ERLANG] = "erlang"};

    out->is_json_stream = strcmp(name, "json_stream") == 0;
    if (out->is_json_stream)
        name = names[FORMAT_JSON];
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(names[i], name) == 0) {
            out->format = (enum format)i;
            return true;
        }
    escape_print_line(stderr,
                      "Error: the formatter '%s' is not supported; use table, pretty_table, json, "
                      "json_stream, csv or "
                      "erlang",
                      name);
    return false;
}

static bool read_timeout(const char *text, long *out)
{
    char *end;

    *out = strcmp(text, "infinity") == 0 ? 0 : strtol(text, &end, 10);
    if (strcmp(text, "infinity") == 0 || (end != text && *end == '\0' && *out > 0))
        return true;
    return false;
}

static bool read_priority(const char *text, long long *out)
{
    char *end;

    *out = strtoll(text, &end, 10);
    if (end != text && *end == '\0')
        return true;
    return false;
}

static bool read_number(const char *text, long *out)
{
    char *end;

    errno = 0;
    *out = strtol(text, &end, 10);
    return end != text && *end == '\0' && *out >= 0 && errno == 0;
}

static bool read_seconds(const char *text, long *out_ms)
{
    long seconds;

    return read_number(text, &seconds) && !ckd_mul(out_ms, seconds, 1000);
}

/* All users of this machine see its command lines. Of this one they see the secret for a moment only, until it is
 * overwritten. */
static const char *take_secret(char *word, char **copy)
{
    free(*copy); /* the last one counts */
    *copy = strdup(word);
    if (!*copy)
        abort(); /* out of memory */
    explicit_bzero(word, strlen(word));
    return *copy;
}

static void choose_only(const char *which, bool is_on, struct invocation *out)
{
    if (is_on)
        out->only = which;
    else if (out->only && strcmp(out->only, which) == 0)
        out->only = NULL;
}

/* A switch is an option without a value. Returns false if there is no such switch. */
static bool take_switch(int option, bool is_on, struct invocation *out)
{
    switch (option) {
    case 's':
        out->is_silent = out->is_quiet = is_on;
        return true;
    case 'q':
        out->is_quiet = is_on;
        return true;
    case 'e':
        out->if_empty = is_on;
        return true;
    case 'u':
        out->if_unused = is_on;
        return true;
    case 'h':
        out->wants_help = is_on;
        return true;
    case OPTION_NO_HEADERS:
        out->is_silent |= is_on;
        return true;
    case OPTION_HASHED:
        out->is_hashed = is_on;
        return true;
    case OPTION_GLOBAL:
        out->is_global = is_on;
        return true;
    case OPTION_OFFLINE:
        out->is_offline = is_on;
        choose_only("offline", is_on, out);
        return true;
    case OPTION_ONLINE:
        choose_only("online", is_on, out);
        return true;
    case OPTION_LOCAL:
        choose_only("local", is_on, out);
        return true;
    case OPTION_ESCAPE_FORMULAS:
        out->escapes_formulas = is_on;
        return true;
    case OPTION_DRY_RUN:
        out->is_dry_run = is_on;
        return true;
    case OPTION_PAD_TO_HEADER:
        out->pads_to_header = is_on;
        return true;
    case 'l':
        return setenv("RABBITMQ_USE_LONGNAME", is_on ? "true" : "false", 1) == 0;
    default:
        return option == OPTION_NEEDLESS;
    }
}

/* False: its value is wrong, or there is no such option. */
static bool take_option(int option, struct invocation *out)
{
    switch (option) {
    case 'n':
        out->node = optarg;
        return true;
    case 'p':
        out->vhost = optarg;
        out->has_vhost = true;
        return true;
    case 't':
        out->has_timeout = true;
        return read_timeout(optarg, &out->timeout_s);
    case OPTION_FORMATTER:
        return read_format(optarg, out);
    case OPTION_DATA_DIR:
        out->data_dir = optarg;
        return true;
    case OPTION_COOKIE:
        out->cookie = take_secret(optarg, &out->own_cookie);
        return true;
    case OPTION_USER:
        out->user = optarg;
        return true;
    case OPTION_PRIORITY:
        return read_priority(optarg, &out->priority);
    case OPTION_APPLY_TO:
        out->apply_to = optarg;
        return true;
    case OPTION_LIMIT:
        return read_number(optarg, &out->limit);
    case OPTION_DELAY:
        return read_number(optarg, &out->delay_ms);
    case OPTION_QUEUE_TIMEOUT:
        return read_seconds(optarg, &out->queue_timeout_ms);
    case OPTION_SCRIPT_NAME:
        out->tools = tools_of(optarg);
        return true;
    case OPTION_PLUGINS_FILE:
        return setenv("RABBITMQ_ENABLED_PLUGINS_FILE", optarg, 1) == 0;
    case OPTION_ALIASES_FILE: /* aliases_expand has read it. */
        return true;
    default:
        return take_switch(option, true, out);
    }
}

/* ---- options that only one command has ---- */

/* "all", "unit=", "pid=/P", "protected?" */
static void add_own(struct invocation *out, const char *text, size_t len)
{
    struct own_option *own = &out->own[out->own_count++];
    size_t name = strcspn(text, "=?/ ");

    *own = (struct own_option){.has_value = name < len && text[name] == '=',
                               .is_boolean = name < len && text[name] == '?'};
    snprintf(own->name, sizeof own->name, "%.*s", (int)name, text);
    if (len > 2 && text[len - 2] == '/')
        own->letter = text[len - 1];
}

static void find_own(struct invocation *out)
{
    const struct command *command = out->command ? command_find(out->command, out->tools) : NULL;
    const char *text = command ? command->options : NULL;

    while (text && *text && out->own_count < OWN_OPTIONS_MAX) {
        size_t len = strcspn(text, " ");
        add_own(out, text, len);
        text += len + (text[len] == ' ');
    }
}

static void set_own_switch(struct own_option *own, bool is_on)
{
    if (own->is_boolean)
        own->value = is_on ? "true" : "false";
    else
        own->value = is_on ? "" : NULL;
}

static bool take_own(int option, struct invocation *out)
{
    for (size_t i = 0; i < out->own_count; i++)
        if (option == OPTION_OWN + (int)i || (out->own[i].letter && option == out->own[i].letter)) {
            /* The last filter alone would choose more messages than were meant. */
            if (out->own[i].value && strcmp(out->own[i].name, "filter") == 0) {
                fputs("Error: --filter may be given only once\n", stderr);
                return false;
            }
            if (optarg)
                out->own[i].value = optarg;
            else
                set_own_switch(&out->own[i], true);
            return true;
        }
    return false;
}

const char *invocation_option(const struct invocation *invocation, const char *name)
{
    for (size_t i = 0; i < invocation->own_count; i++)
        if (strcmp(invocation->own[i].name, name) == 0)
            return invocation->own[i].value;
    return NULL;
}

const char *invocation_option_or(const struct invocation *invocation, const char *name,
                                 const char *usual)
{
    const char *value = invocation_option(invocation, name);
    return value ? value : usual;
}

/* ---- all of it ---- */

static const struct option general[] = {
    {"node", required_argument, NULL, 'n'},
    {"vhost", required_argument, NULL, 'p'},
    {"timeout", required_argument, NULL, 't'},
    {"quiet", no_argument, NULL, 'q'},
    {"silent", no_argument, NULL, 's'},
    {"if-empty", no_argument, NULL, 'e'},
    {"if-unused", no_argument, NULL, 'u'},
    {"help", no_argument, NULL, 'h'},
    {"formatter", required_argument, NULL, OPTION_FORMATTER},
    {"data-dir", required_argument, NULL, OPTION_DATA_DIR},
    {"erlang-cookie", required_argument, NULL, OPTION_COOKIE},
    {"no-table-headers", no_argument, NULL, OPTION_NO_HEADERS},
    {"user", required_argument, NULL, OPTION_USER},
    {"pre-hashed-password", no_argument, NULL, OPTION_HASHED},
    {"priority", required_argument, NULL, OPTION_PRIORITY},
    {"apply-to", required_argument, NULL, OPTION_APPLY_TO},
    {"global", no_argument, NULL, OPTION_GLOBAL},
    {"limit", required_argument, NULL, OPTION_LIMIT},
    {"per-connection-delay", required_argument, NULL, OPTION_DELAY},
    {"queue-timeout", required_argument, NULL, OPTION_QUEUE_TIMEOUT},
    {"offline", no_argument, NULL, OPTION_OFFLINE},
    {"online", no_argument, NULL, OPTION_ONLINE},
    {"local", no_argument, NULL, OPTION_LOCAL},
    {"escape-formulas", no_argument, NULL, OPTION_ESCAPE_FORMULAS},
};

/* These must be spelled out, so that they make no abbreviation of the others ambiguous. The needless ones are about Erlang's
 * code and its stack traces, or RabbitMQ ignores them too; scripts pass them all the same. */
static const struct option unabbreviated[] = {
    {"dry-run", no_argument, NULL, OPTION_DRY_RUN},
    {"script-name", required_argument, NULL, OPTION_SCRIPT_NAME},
    {"enabled-plugins-file", required_argument, NULL, OPTION_PLUGINS_FILE},
    {"longnames", no_argument, NULL, 'l'},
    {"pad-to-header", no_argument, NULL, OPTION_PAD_TO_HEADER},
    {"aliases-file", required_argument, NULL, OPTION_ALIASES_FILE},
    {"printer", required_argument, NULL, OPTION_NEEDLESS},
    {"file", required_argument, NULL, OPTION_NEEDLESS},
    {"print-stacktrace", no_argument, NULL, OPTION_NEEDLESS},
    {"rabbitmq-home", required_argument, NULL, OPTION_NEEDLESS},
    {"plugins-dir", required_argument, NULL, OPTION_NEEDLESS},
};

#define GENERAL_LETTERS "n:p:t:qseuhl"

/* These are the tables for getopt_long. The command's own options come first, so they win. */
struct known_options {
    struct option all[OWN_OPTIONS_MAX + ARRAY_LEN(general) + ARRAY_LEN(unabbreviated) + 1];
    char letters[2 * OWN_OPTIONS_MAX + sizeof GENERAL_LETTERS + 1];
};

static bool is_cookie(const char *before, const char *word)
{
    /* getopt takes "--erl", too. */
    return strncmp(before, "--er", 4) == 0 || strncmp(word, "--er", 4) == 0;
}

/* The words as they were given: getopt reorders them. Behind the name of a user a password may stand. */
static void keep_words(int argc, char **argv, struct invocation *out)
{
    size_t len = 0;
    int hidden_from = argc;

    for (int i = 1; i < argc && len < sizeof out->given; i++) {
        const struct command *command = command_find(argv[i], out->tools);
        bool may_be_secret = argv[i][0] != '-' || strchr(argv[i], '{'); /* as --json={...} */
        bool is_hidden = (i > hidden_from && may_be_secret) || is_cookie(argv[i - 1], argv[i]);
        len += (size_t)snprintf(out->given + len, sizeof out->given - len, "%s%s", i > 1 ? " " : "",
                                is_hidden ? "***" : argv[i]);
        if (hidden_from == argc && command && command->has_password)
            hidden_from = i + 1;
        if (hidden_from == argc && command && command->has_secrets)
            hidden_from = i;
    }
}

/* getopt stands behind the word that is wrong, which may be an option's value. */
static bool refuse_option(char **argv, const struct option *options, struct invocation *out)
{
    const char *last = argv[optind - 1];
    struct spelling spelling = {.typed = spelling_option_name(last)};
    bool is_value = optarg && optarg == last;
    char text[500];

    if (strncmp(last, "--formatter", 11) == 0 || (is_value && strstr(argv[optind - 2], "--format")))
        return false; /* read_format has said more */
    snprintf(text, sizeof text, "Invalid options for this command:\n%s : %s",
             is_value ? argv[optind - 2] : last, is_value ? last : "");
    tell_arguments(out, text);
    /* optopt is set for a letter, and when the option exists but its value is missing. */
    for (; !is_value && optopt == 0 && options->name; options++)
        spelling_offer(&spelling, str_from_c(options->name));
    if (spelling_best(&spelling))
        fprintf(stderr, "Did you mean '--%s'?\n", spelling_best(&spelling));
    return false;
}

static bool is_spelled_out(const char *name, char *const *words)
{
    for (; *words; words++)
        if (str_equals(switch_word_read(*words).name, switch_name_read(name).name))
            return true;
    return false;
}

/* Before the command, getopt stops at the first word that is no option, and only general options may be abbreviated. */
static void list_options(const struct invocation *invocation, char *const *words, bool is_before,
                         struct known_options *out)
{
    struct option *next = out->all;
    char *letter = out->letters;

    *out = (struct known_options){0};
    if (is_before)
        *letter++ = '+';
    for (size_t i = 0; i < invocation->own_count; i++) {
        const struct own_option *own = &invocation->own[i];

        if (!is_before || is_spelled_out(own->name, words))
            *next++ = (struct option){own->name, own->has_value, NULL, OPTION_OWN + (int)i};
        if (own->letter)
            *letter++ = own->letter;
        if (own->letter && own->has_value)
            *letter++ = ':';
    }
    memcpy(letter, GENERAL_LETTERS, sizeof GENERAL_LETTERS);
    next = mempcpy(next, general, sizeof general);
    for (size_t i = 0; i < ARRAY_LEN(unabbreviated); i++)
        if (is_spelled_out(unabbreviated[i].name, words))
            *next++ = unabbreviated[i];
}

/* Takes a spelling of a switch that getopt does not know. Returns false if `word` is none. */
static bool take_spelling(const char *word, const struct option *option, struct invocation *out)
{
    const struct switch_word given = switch_word_read(word);

    for (; given.is_valid && option->name; option++) {
        const struct switch_word known = switch_name_read(option->name);
        bool is_on = given.is_on == known.is_on;

        if (option->has_arg || !str_equals(given.name, known.name))
            continue;
        if (option->val < OPTION_OWN)
            return take_switch(option->val, is_on, out);
        set_own_switch(&out->own[option->val - OPTION_OWN], is_on);
        return true;
    }
    return false;
}

/* getopt has refused the word before `optind`, or a letter of the word at `optind`. */
static bool take_refused(char **argv, const struct option *options, struct invocation *out)
{
    const char *word = argv[optind - 1];
    bool is_letter = optopt > 0 && optopt < OPTION_FORMATTER && !strchr(GENERAL_LETTERS, optopt);

    if (optopt == '?')
        return take_switch('h', true, out);
    if (is_letter)
        return false;
    /* In the table, --version would make the abbreviations of --vhost and --verbose ambiguous. */
    out->wants_version |= strcmp(word, "--version") == 0;
    return strcmp(word, "--version") == 0 || take_spelling(word, options, out);
}

static bool read_options(int argc, char **argv, bool is_before, struct invocation *out)
{
    struct known_options known;
    int option;

    list_options(out, argv, is_before, &known);
    optind = 0; /* glibc: begin anew */
    while ((option = getopt_long(argc, argv, known.letters, known.all, NULL)) != -1) {
        struct own_option *own = option >= OPTION_OWN ? &out->own[option - OPTION_OWN] : NULL;
        bool is_on;

        if (own && own->is_boolean && switch_value_read(argv[optind], &is_on)) {
            set_own_switch(own, is_on);
            optind++;
        } else if (option == '?' ? !take_refused(argv, known.all, out)
                                 : !take_own(option, out) && !take_option(option, out)) {
            return refuse_option(argv, known.all, out);
        }
    }
    return true;
}

/* The command says which options there are, so it is found first. Its own options pass for switches meanwhile. */
static int find_command(int argc, char **argv, struct invocation *out)
{
    struct known_options known;
    int option;

    list_options(out, argv, true, &known);
    optind = 0;
    while ((option = getopt_long(argc, argv, known.letters, known.all, NULL)) != -1)
        if (option == OPTION_SCRIPT_NAME)
            out->tools = tools_of(optarg);
    out->command = argv[optind];
    return optind;
}

/* The password of add_user, change_password and authenticate_user, which may wait for a node. hash_password waits for
 * nobody: its word is gone at once, with the process. */
static const char *take_argument(char *word, struct invocation *out)
{
    const struct command *command = command_find(out->command, out->tools);
    bool is_password = command && (out->count == 1 ? command->has_password
                                                   : out->count == 0 && command->has_secrets);

    return is_password ? take_secret(word, &out->own_password) : word;
}

bool invocation_read(int argc, char **argv, struct invocation *out)
{
    const char *slash = strrchr(argv[0], '/');
    int at;

    *out = (struct invocation){.vhost = "/", .timeout_s = 60, .apply_to = "all"};
    out->program = slash ? slash + 1 : argv[0];
    out->tools = tools_of(out->program);
    keep_words(argc, argv, out);
    opterr = 0;
    at = find_command(argc, argv, out);
    if (out->command && !command_find(out->command, out->tools))
        out->own_words = aliases_expand(&argc, argv, at);
    if (out->own_words) {
        argv = out->own_words;
        keep_words(argc, argv, out); /* Only the real command tells which words are passwords. */
        at = find_command(argc, argv, out);
    }
    find_own(out);
    if (!read_options(at, argv, true, out))
        return false;
    if (!out->command)
        return true;
    argc -= at;
    argv += at;
    if (!read_options(argc, argv, false, out))
        return false;
    for (; optind < argc; optind++) {
        if (out->count == ARGUMENTS_MAX) {
            fprintf(stderr, "Error: more than %u arguments\n", ARGUMENTS_MAX);
            return false;
        }
        out->arguments[out->count] = take_argument(argv[optind], out);
        out->count++;
    }
    return true;
}

void invocation_fini(struct invocation *invocation)
{
    free(invocation->own_cookie);
    free(invocation->own_password);
    mem_free(invocation->own_words);
}

bool invocation_has_timed_out(const struct invocation *invocation, uint64_t since_ms)
{
    return invocation->has_timeout && invocation->timeout_s > 0 &&
           (clock_mono_ms() - since_ms) / 1000 >= (uint64_t)invocation->timeout_s;
}
