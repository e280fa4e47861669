/* SPDX-License-Identifier: Apache-2.0 */
/* Plain text by a pattern, JSON by a map of fields; both are read anew for each line, beside the shards. */
#include "base/logger/format.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum field { FIELD_TIME, FIELD_LEVEL, FIELD_MSG, FIELD_DOMAIN, FIELD_PID, FIELD_VERBOSITY, FIELDS };

static const char *const field_names[FIELDS] = {"time",   "level", "msg",
                                                "domain", "pid",   "verbosity"};

/* ---- a text that grows ---- */

struct text {
    char *at;
    char *end;
};

static void put(struct text *out, const char *bytes, size_t len)
{
    size_t n = MIN(len, (size_t)(out->end - out->at));
    memcpy(out->at, bytes, n);
    out->at += n;
}

static void put_c(struct text *out, const char *text)
{
    put(out, text, strlen(text));
}

static void put_quoted(struct text *out, struct str text)
{
    put_c(out, "\"");
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '"' || text.data[i] == '\\')
            put_c(out, "\\");
        put(out, text.data + i, 1);
    }
    put_c(out, "\"");
}

/* ---- maps ---- */

/* "NAME", "NAME:NEW" or "NAME:-"; moves `*at` behind it. False: the end. */
static bool next_pair(const char **at, struct str *name, struct str *value)
{
    size_t len = strcspn(*at, " ");
    size_t key = strcspn(*at, ": ");

    if (**at == '\0')
        return false;
    *name = str_of(*at, key);
    *value = key < len ? str_of(*at + key + 1, len - key - 1) : *name;
    *at += len;
    *at += strspn(*at, " ");
    return true;
}

/* ---- values ---- */

/* Numbers of seconds since 1970 are numbers in JSON. */
static bool is_number(const struct log_format *format, enum field field)
{
    return field == FIELD_VERBOSITY || (field == FIELD_TIME && (format->time == LOG_TIME_USECS ||
                                                                format->time == LOG_TIME_SECS));
}

static void print_time(const struct log_format *format, uint64_t us, char *out, size_t cap)
{
    time_t seconds = (time_t)(us / 1000000);
    unsigned fraction = (unsigned)(us % 1000000);
    char date[32];
    char zone[8] = "";
    struct tm tm;

    if (format->time == LOG_TIME_USECS) {
        snprintf(out, cap, "%llu", (unsigned long long)us);
        return;
    }
    if (format->time == LOG_TIME_SECS) {
        snprintf(out, cap, format->is_json ? "%llu" : "%llu.%06u", (unsigned long long)seconds,
                 fraction);
        return;
    }
    localtime_r(&seconds, &tm);
    strftime(date, sizeof date,
             format->time == LOG_TIME_T ? "%Y-%m-%dT%H:%M:%S" : "%Y-%m-%d %H:%M:%S", &tm);
    strftime(zone, sizeof zone, "%z", &tm); /* +0100 */
    if (format->time == LOG_TIME_LAGER)
        snprintf(out, cap, "%s.%03u", date, fraction / 1000);
    else
        snprintf(out, cap, "%s.%06u%.3s:%s", date, fraction, zone, zone + 3);
}

static void print_level(const struct log_format *format, enum log_level level, char *out,
                        size_t cap)
{
    static const char *const names[][3] = {{"debug", "dbg", "dbug"},  {"info", "inf", "info"},
                                           {"notice", "ntc", "noti"}, {"warning", "wrn", "warn"},
                                           {"error", "err", "erro"},  {"critical", "crt", "crit"},
                                           {"alert", "alt", "alrt"},  {"emergency", "emg", "emgc"}};

    snprintf(out, cap, "%s", names[level][format->letters]);
    for (char *c = out; format->is_upper && *c; c++)
        *c = (char)toupper(*c);
}

/* The number that the map gives the level; "" when it has none. */
static void print_verbosity(const char *map, enum log_level level, char *out, size_t cap)
{
    struct str name;
    struct str value;
    enum log_level of;

    out[0] = '\0';
    while (next_pair(&map, &name, &value)) {
        bool is_rest = str_equals(name, STR("*"));
        if (is_rest ? out[0] == '\0' : log_level_parse(name, &of) == 0 && of == level)
            snprintf(out, cap, "%.*s", STR_ARG(value));
    }
}

/* Of all fields but msg. `pid`: who reads RabbitMQ's logs expects an Erlang process, and gets the thread in its form. */
static const char *print_field(const struct log_format *format, const struct log_entry *entry,
                               enum field field, char *out, size_t cap)
{
    switch (field) {
    case FIELD_TIME:
        print_time(format, entry->time_us, out, cap);
        break;
    case FIELD_LEVEL:
        print_level(format, entry->level, out, cap);
        break;
    case FIELD_DOMAIN:
        snprintf(out, cap, "rabbitmq%s%s", entry->category == LOG_DEFAULT ? "" : ".",
                 entry->category == LOG_DEFAULT ? "" : log_category_name(entry->category));
        break;
    case FIELD_PID:
        snprintf(out, cap, "<0.%u.0>", entry->thread);
        break;
    default:
        print_verbosity(format->verbosity_map, entry->level, out, cap);
    }
    return out;
}

static enum field find_field(struct str name)
{
    enum field field = FIELD_TIME;
    while (field < FIELDS && !str_equals(name, str_from_c(field_names[field])))
        field++;
    return field;
}

/* ---- plain text ---- */

static void put_variable(struct text *out, const struct log_format *format,
                         const struct log_entry *entry, struct str name)
{
    enum field field = find_field(name);
    char value[64];

    if (field == FIELD_MSG) {
        put(out, entry->text, entry->len);
    } else if (field < FIELDS) {
        put_c(out, print_field(format, entry, field, value, sizeof value));
    } else {
        put_c(out, "<unknown ");
        put(out, name.data, name.len);
        put_c(out, ">");
    }
}

static void put_pattern(struct text *out, const struct log_format *format,
                        const struct log_entry *entry)
{
    const char *at = format->pattern;

    while (*at) {
        size_t len = strcspn(at, "$");
        put(out, at, len);
        at += len;
        if (*at != '$')
            break;
        len = strspn(++at, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
        put_variable(out, format, entry, str_of(at, len));
        at += len;
    }
}

/* ---- JSON ---- */

static void put_member(struct text *out, const struct log_format *format,
                       const struct log_entry *entry, enum field field, struct str name)
{
    char value[64];
    bool is_first = out->at[-1] == '{';

    if (field != FIELD_MSG && print_field(format, entry, field, value, sizeof value)[0] == '\0')
        return;
    put_c(out, is_first ? "" : ",");
    put_quoted(out, name);
    put_c(out, ":");
    if (field == FIELD_MSG)
        put_quoted(out, str_of(entry->text, entry->len));
    else if (is_number(format, field))
        put_c(out, value);
    else
        put_quoted(out, str_from_c(value));
}

static void put_json(struct text *out, const struct log_format *format,
                     const struct log_entry *entry)
{
    const char *at = format->field_map;
    bool is_done[FIELDS + 1] = {false};
    bool drops_rest = false;
    struct str name;
    struct str value;

    put_c(out, "{");
    while (next_pair(&at, &name, &value)) {
        enum field field = find_field(name);
        bool is_dropped = str_equals(value, STR("-"));
        drops_rest |= str_equals(name, STR("*"));
        if (field < FIELDS && !is_dropped && !is_done[field])
            put_member(out, format, entry, field, value);
        is_done[field] = true;
    }
    for (enum field field = FIELD_TIME; field < FIELDS && !drops_rest; field++)
        if (!is_done[field])
            put_member(out, format, entry, field, str_from_c(field_names[field]));
    put_c(out, "}");
}

/* ---- a line ---- */

size_t log_format_entry(const struct log_format *format, const struct log_entry *entry, char *line,
                        size_t cap)
{
    struct text out = {line, line + cap - 1};
    const char *color = format->colors ? format->colors[entry->level] : "";

    if (entry->category == LOG_AUDIT) { /* it is a JSON object already, with its own time */
        put(&out, entry->text, entry->len);
        *out.at++ = '\n';
        return (size_t)(out.at - line);
    }
    put_c(&out, format->is_json ? "" : color);
    if (format->is_json)
        put_json(&out, format, entry);
    else
        put_pattern(&out, format, entry);
    put_c(&out, format->colors && !format->is_json ? "\033[0m" : "");
    *out.at++ = '\n';
    return (size_t)(out.at - line);
}

bool log_field_map_is_good(const char *text)
{
    struct str name;
    struct str value;

    while (next_pair(&text, &name, &value))
        if (name.len == 0 || value.len == 0 ||
            (str_equals(name, STR("*")) && !str_equals(value, STR("-"))))
            return false;
    return true;
}

bool log_verbosity_map_is_good(const char *text)
{
    struct str name;
    struct str value;
    enum log_level level;

    while (next_pair(&text, &name, &value)) {
        if (value.len == 0 || value.len > 9 || strspn(value.data, "0123456789") < value.len ||
            (!str_equals(name, STR("*")) && log_level_parse(name, &level) != 0))
            return false;
    }
    return true;
}
