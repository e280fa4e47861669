/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ's order of things: an output's own level, or else the default one; a category's level wins over both. */
#include "server/settings/log_settings.h"

#include "base/logger/journal.h"
#include "server/settings/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DIRECTORY "/var/log/rabbitmq"
#define LOCAL_SYSLOG "/dev/log"

struct build {
    const struct config_items *items;
    struct str node_name;
    struct arena *arena;
    struct logger_setup *out;
    const char *flags; /* $RABBITMQ_LOG */
};

/* ---- looking values up ---- */

static const struct config_item *find_item(const struct build *build, const char *begin,
                                           const char *end)
{
    char name[SETTING_NAME_MAX];

    snprintf(name, sizeof name, "%s%s", begin, end);
    return setting_item_find(build->items, str_from_c(name));
}

/* The value of the key `begin` + `end`, or `otherwise`. */
static const char *look_up(const struct build *build, const char *begin, const char *end,
                           const char *otherwise)
{
    const struct config_item *item = find_item(build, begin, end);
    return item ? item->value.data : otherwise;
}

static bool is_true(const char *text)
{
    return strcmp(text, "true") == 0 || strcmp(text, "on") == 0;
}

static enum log_level level_of(const char *text, enum log_level otherwise)
{
    enum log_level level;
    return text && log_level_parse(str_from_c(text), &level) == 0 ? level : otherwise;
}

/* $RABBITMQ_LOG is "debug,connection=warning,+json": the value of `name`, where a lone level has the name "". The last
 * one counts. */
static struct str find_flag(const struct build *build, struct str name)
{
    struct str found = str_of(NULL, 0);

    for (const char *at = build->flags; *at; at += *at == ',') {
        size_t len = strcspn(at, ",");
        struct str part = str_of(at, len);
        size_t key = strcspn(at, "=,");
        enum log_level level;
        if (key < len && str_equals(str_of(at, key), name))
            found = str_of(at + key + 1, len - key - 1);
        else if (name.len == 0 && log_level_parse(part, &level) == 0)
            found = part;
        else if (key == len && len > 1 && str_equals(str_of(at + 1, len - 1), name))
            found = str_of(at, 1); /* + or - */
        at += len;
    }
    return found;
}

/* Is the flag on? */
static bool has_flag(const struct build *build, struct str name)
{
    return str_equals(find_flag(build, name), STR("+"));
}

/* The level of whatever has none of its own. */
static enum log_level default_level(const struct build *build)
{
    struct str level = find_flag(build, STR(""));
    enum log_level parsed;

    if (level.len > 0 && log_level_parse(level, &parsed) == 0)
        return parsed;
    return level_of(look_up(build, "log.default", ".level", NULL), LOG_INFO);
}

/* ---- what a line looks like ---- */

/* "\\033[0m" in a file is an escape sequence. */
static const char *unescape(struct arena *arena, const char *text)
{
    char *copy = arena_take(arena, strlen(text) + 1);
    char *to = copy;

    while (*text) {
        size_t len = strncmp(text, "\\033", 4) == 0 ? 4 : strncmp(text, "\\e", 2) == 0 ? 2 : 0;
        *to++ = len ? '\033' : *text;
        text += len ? len : 1;
    }
    return copy;
}

static const char *const *colors_of(const struct build *build)
{
    static const struct {
        const char *level;
        const char *sequence;
    } defaults[LOG_NONE] = {
        {".debug", "\033[38;5;246m"},          {".info", ""},
        {".notice", "\033[38;5;87m"},          {".warning", "\033[38;5;214m"},
        {".error", "\033[38;5;160m"},          {".critical", "\033[1;37m\033[48;5;20m"},
        {".alert", "\033[1;37m\033[48;5;93m"}, {".emergency", "\033[1;37m\033[48;5;196m"},
    };
    const char **colors = arena_take(build->arena, sizeof *colors * LOG_NONE);

    for (size_t i = 0; i < LOG_NONE; i++)
        colors[i] = unescape(build->arena, look_up(build, "log.console.color_esc_seqs",
                                                   defaults[i].level, defaults[i].sequence));
    return colors;
}

static enum log_time_format time_format_of(const char *text)
{
    static const char *const names[] = {"rfc3339_space", "rfc3339_T", "epoch_usecs", "epoch_secs",
                                        "lager_default"};
    size_t i = 0;

    while (i + 1 < ARRAY_LEN(names) && strcmp(names[i], text) != 0)
        i++;
    return (enum log_time_format)i;
}

/* `begin` is "log.file.formatter". */
static struct log_format format_of(const struct build *build, const char *begin,
                                   const char *pattern)
{
    const char *kind = has_flag(build, STR("json")) ? "json" : "plaintext";
    const char *level = look_up(build, begin, ".level_format", "lc");

    return (struct log_format){
        .is_json = strcmp(look_up(build, begin, "", kind), "json") == 0,
        .time = time_format_of(look_up(build, begin, ".time_format", "rfc3339_space")),
        .letters = level[2] == '3'   ? LOG_LETTERS_3
                   : level[2] == '4' ? LOG_LETTERS_4
                                     : LOG_LETTERS_ALL,
        .is_upper = level[0] == 'u',
        .pattern = look_up(build, begin, ".plaintext.format", pattern),
        .field_map = look_up(build, begin, ".json.field_map", "time level msg"),
        .verbosity_map = look_up(build, begin, ".json.verbosity_map", ""),
    };
}

/* ---- outputs ---- */

/* All categories at `level`. */
static struct log_output_setup *add_output(const struct build *build, enum log_output_kind kind,
                                           enum log_level level)
{
    struct log_output_setup *output = &build->out->outputs[build->out->count++];

    *output = (struct log_output_setup){.kind = kind, .rotation.date = ""};
    for (size_t i = 0; i < LOG_CATEGORIES; i++)
        output->levels.of[i] = level;
    return output;
}

static void add_console(const struct build *build, const char *stdio)
{
    bool is_stderr = strcmp(look_up(build, "log.console", ".stdio", stdio), "stderr") == 0;
    enum log_level level =
        level_of(look_up(build, "log.console", ".level", NULL), default_level(build));
    struct log_output_setup *output =
        add_output(build, is_stderr ? LOG_TO_STDERR : LOG_TO_STDOUT, level);

    output->format = format_of(build, "log.console.formatter", LOG_PATTERN_DEFAULT);
    if (isatty(is_stderr ? STDERR_FILENO : STDOUT_FILENO) &&
        !str_equals(find_flag(build, STR("color")), STR("-")) &&
        is_true(look_up(build, "log.console", ".use_colors", "true")))
        output->format.colors = colors_of(build);
}

static const char *in_directory(const struct build *build, const char *file)
{
    const char *directory = look_up(build, "log.dir", "", DIRECTORY);
    return file[0] == '/' ? file : arena_print(build->arena, "%s/%s", directory, file).data;
}

/* `begin` is "log.file" or that of a category; "log.default.rotation" counts for all files. */
static struct log_rotation rotation_of(const struct build *build, const char *begin)
{
    const char *common = "log.default.rotation";
    const char *size =
        look_up(build, begin, ".rotation.size", look_up(build, common, ".size", "0"));
    const char *count =
        look_up(build, begin, ".rotation.count", look_up(build, common, ".count", "0"));
    const char *compress =
        look_up(build, begin, ".rotation.compress", look_up(build, common, ".compress", "false"));

    return (struct log_rotation){
        .size_bytes = strtoull(size, NULL, 10),
        .count = (uint32_t)MIN(strtoull(count, NULL, 10), 1000ULL),
        .date = look_up(build, begin, ".rotation.date", look_up(build, common, ".date", "")),
        .compresses = is_true(compress),
    };
}

static struct log_output_setup *add_file(const struct build *build, const char *begin,
                                         const char *path, enum log_level level)
{
    struct log_output_setup *output = add_output(build, LOG_TO_FILE, level);

    output->path = path;
    output->rotation = rotation_of(build, begin);
    output->format = format_of(build, "log.file.formatter", LOG_PATTERN_DEFAULT);
    return output;
}

/* Who names no file gets NODE.log. What the command line or a variable names is relative to where the broker starts. */
static void add_main_file(const struct build *build, const struct config_item *item)
{
    const char *path;

    if (!item)
        path = in_directory(build,
                            arena_print(build->arena, "%.*s.log", STR_ARG(build->node_name)).data);
    else if (item->file[0] == '-' || item->file[0] == '$')
        path = item->value.data;
    else
        path = in_directory(build, item->value.data);
    add_file(build, "log.file", path,
             level_of(look_up(build, "log.file", ".level", NULL), default_level(build)));
}

/* A machine's own syslog listens on a socket; RabbitMQ can only reach one that takes UDP. */
static struct log_syslog_setup syslog_of(const struct build *build)
{
    const char *transport = look_up(build, "log.syslog", ".transport", NULL);
    const char *host =
        look_up(build, "log.syslog", ".ip", look_up(build, "log.syslog", ".host", NULL));
    const char *port = look_up(build, "log.syslog", ".port", NULL);
    bool has_tls = str_has_word(STR("tls ssl"), str_from_c(transport));
    bool is_local = !transport && !host && !port && access(LOCAL_SYSLOG, W_OK) == 0;
    size_t name = strcspn(build->node_name.data, "@");
    struct log_syslog_setup syslog = {
        .transport = is_local                                     ? LOG_SYSLOG_LOCAL
                     : transport && strcmp(transport, "tcp") == 0 ? LOG_SYSLOG_TCP
                     : has_tls                                    ? LOG_SYSLOG_TLS
                                                                  : LOG_SYSLOG_UDP,
        .is_rfc5424 =
            strcmp(look_up(build, "log.syslog", ".protocol", has_tls ? "rfc5424" : "rfc3164"),
                   "rfc5424") == 0,
        .identity = look_up(build, "log.syslog", ".identity",
                            arena_copy(build->arena, str_of(build->node_name.data, name)).data),
        .host = is_local ? LOCAL_SYSLOG
                : host   ? host
                         : "127.0.0.1",
        .port = port ? port : "514",
    };

    (void)!log_facility_parse(str_from_c(look_up(build, "log.syslog", ".facility", "daemon")),
                              &syslog.facility);
    return syslog;
}

static void add_syslog(const struct build *build)
{
    struct log_output_setup *output =
        add_output(build, LOG_TO_SYSLOG,
                   level_of(look_up(build, "log.syslog", ".level", NULL), default_level(build)));

    output->format = format_of(build, "log.syslog.formatter", "$msg");
    output->syslog = syslog_of(build);
}

static void add_journal(const struct build *build)
{
    struct log_output_setup *output =
        add_output(build, LOG_TO_SYSLOG,
                   level_of(look_up(build, "log.journald", ".level", NULL), default_level(build)));

    output->format = format_of(build, "log.journald.formatter", "$msg");
    output->syslog = (struct log_syslog_setup){
        .transport = LOG_SYSLOG_JOURNAL,
        .host = LOG_JOURNAL_SOCKET,
        .fields = look_up(build, "log.journald", ".fields", LOG_JOURNAL_FIELDS_DEFAULT)};
}

/* Whoever builds the outputs gives it a sink (log_exchange.h). */
static void add_exchange(const struct build *build)
{
    struct log_output_setup *output =
        add_output(build, LOG_TO_SINK,
                   level_of(look_up(build, "log.exchange", ".level", NULL), default_level(build)));

    output->format = format_of(build, "log.exchange.formatter", LOG_PATTERN_DEFAULT);
}

/* ---- which outputs there are ---- */

/* An output with a level is on, unless something says that it is off. */
static bool is_on(const struct build *build, const char *begin)
{
    const char *text = look_up(build, begin, "", NULL);

    if (text)
        return is_true(text);
    return level_of(look_up(build, begin, ".level", NULL), LOG_NONE) != LOG_NONE;
}

/* A directory or a rotation makes no sense without a file, unless there are other outputs. */
static bool wants_file(const struct build *build)
{
    static const char *const keys[] = {".dir", ".file.rotation.size", ".file.rotation.date",
                                       ".default.rotation.size", ".default.rotation.date"};
    const char *file = look_up(build, "log.file", "", NULL);

    if (file)
        return strcmp(file, "false") != 0;
    if (is_on(build, "log.file"))
        return true;
    for (size_t i = 0; i < ARRAY_LEN(keys) && build->out->count == 0; i++)
        if (find_item(build, "log", keys[i]))
            return true;
    return false;
}

/* $RABBITMQ_LOGS takes the place of all others. */
static void add_named_output(const struct build *build, const struct config_item *item)
{
    if (strcmp(item->value.data, "-") == 0)
        add_console(build, "stdout");
    else if (strcmp(item->value.data, "-stderr") == 0)
        add_console(build, "stderr");
    else if (str_starts_with(item->value, STR("syslog:")))
        add_syslog(build);
    else if (str_starts_with(item->value, STR("journald:")))
        add_journal(build);
    else
        add_main_file(build, item);
}

static void add_main_outputs(const struct build *build)
{
    const struct config_item *logs = find_item(build, "tokkimq.logs", "");

    if (logs) {
        add_named_output(build, logs);
        return;
    }
    if (is_on(build, "log.console"))
        add_console(build, "stdout");
    if (is_on(build, "log.syslog"))
        add_syslog(build);
    if (is_on(build, "log.journald"))
        add_journal(build);
    if (wants_file(build))
        add_main_file(build, find_item(build, "log.file", ""));
    if (build->out->count == 0)
        add_console(build, "stderr");
    /* Beside another one: it has no line of a node that does not start. */
    if (is_on(build, "log.exchange"))
        add_exchange(build);
}

/* ---- categories ---- */

static struct log_output_setup *file_output(const struct build *build, const char *begin,
                                            const char *path)
{
    for (size_t i = 0; i < build->out->count; i++) {
        struct log_output_setup *output = &build->out->outputs[i];
        if (output->kind == LOG_TO_FILE && strcmp(output->path, path) == 0)
            return output;
    }
    return add_file(build, begin, path, LOG_NONE);
}

/* One with a file is in that file only. */
static void add_category(const struct build *build, enum log_category category, size_t main_count)
{
    const char *name = log_category_name(category);
    const char *begin = arena_print(build->arena, "log.%s", name).data;
    const char *file = look_up(build, begin, ".file", NULL);
    struct str flag = find_flag(build, str_from_c(name));
    const char *text =
        flag.len > 0 ? arena_copy(build->arena, flag).data : look_up(build, begin, ".level", NULL);
    struct logger_setup *out = build->out;

    for (size_t i = 0; i < main_count; i++)
        out->outputs[i].levels.of[category] =
            file ? LOG_NONE : level_of(text, out->outputs[i].levels.of[category]);
    if (file)
        file_output(build, begin, in_directory(build, file))->levels.of[category] =
            level_of(text, default_level(build));
}

/* Scripts read the main outputs, so these get audit records only when log.audit.level asks for that. No other level
 * applies: an operator who quiets the log must not lose the audit log with it. */
static void add_audit(const struct build *build, size_t main_count)
{
    const char *file = look_up(build, "log.audit", ".file", NULL);
    const char *text = look_up(build, "log.audit", ".level", NULL);
    bool has_syslog = is_true(look_up(build, "log.audit", ".syslog", "false"));
    enum log_level level = level_of(text, LOG_INFO);
    struct logger_setup *out = build->out;
    size_t shared_count = out->count;

    for (size_t i = 0; i < shared_count; i++) {
        /* Tenants may be able to read the log exchange. */
        bool is_wanted =
            text && !file && !has_syslog && i < main_count && out->outputs[i].kind != LOG_TO_SINK;
        out->outputs[i].levels.of[LOG_AUDIT] = is_wanted ? level : LOG_NONE;
    }
    if (file)
        file_output(build, "log.audit", in_directory(build, file))->levels.of[LOG_AUDIT] = level;
    if (has_syslog) {
        struct log_output_setup *output = add_output(build, LOG_TO_SYSLOG, LOG_NONE);
        output->syslog = syslog_of(build);
        output->levels.of[LOG_AUDIT] = level;
    }
    /* The notice about lost lines is JSON where all other lines are. */
    for (size_t i = shared_count; i < out->count; i++) {
        out->outputs[i].format = (struct log_format)LOG_FORMAT_DEFAULT;
        out->outputs[i].format.is_json = true;
    }
}

/* --log-level wins over all that files say. */
static void set_all(struct logger_setup *out, enum log_level level)
{
    for (size_t i = 0; i < out->count; i++)
        for (size_t category = 0; category < LOG_CATEGORIES; category++)
            if (out->outputs[i].levels.of[category] != LOG_NONE)
                out->outputs[i].levels.of[category] = level;
}

void log_settings_build(const struct config_items *items, struct str node_name, struct arena *arena,
                        struct logger_setup *out)
{
    struct build build = {.items = items, .node_name = node_name, .arena = arena, .out = out};
    const char *level;
    size_t main_count;

    *out = (struct logger_setup){0};
    build.flags = look_up(&build, "tokkimq.log", "", "");
    add_main_outputs(&build);
    main_count = out->count;
    for (enum log_category i = LOG_DEFAULT + 1; i < LOG_AUDIT; i++)
        add_category(&build, i, main_count);
    level = look_up(&build, "tokkimq.log_level", "", NULL);
    if (level)
        set_all(out, level_of(level, LOG_INFO));
    add_audit(&build, main_count);
}
