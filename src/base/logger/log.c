/* SPDX-License-Identifier: Apache-2.0 */
/* From a call to an entry in the logger's queue; without a logger, to stderr. */
#include "base/log.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/escape.h"
#include "base/logger/format.h"
#include "base/logger/levels.h"
#include "base/logger/queue.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

static const char *const category_names[LOG_CATEGORIES] = {
    "default",    "connection", "channel", "queue", "mirroring",
    "federation", "upgrade",    "ra",      "user",  "audit",
};

const char *log_category_name(enum log_category category)
{
    return category_names[category];
}

/* What peers send can end up in a text: keep one entry on one line, and well-formed. */
static size_t make_plain(char *text, size_t len)
{
    struct str unsafe;

    while (len > 0 && text[len - 1] == ' ')
        len--;
    for (struct str rest = str_of(text, len); rest.len > 0;) {
        (void)escape_next(&rest, &unsafe);
        memset(text + len - rest.len - unsafe.len, '?', unsafe.len);
    }
    return len;
}

/* Before the logger starts and after it has ended: programs that have none, and unit tests. */
static void write_at_once(const struct log_entry *entry)
{
    static const struct log_format plain = LOG_FORMAT_DEFAULT;
    char line[LOG_LINE_MAX];
    size_t len = log_format_entry(&plain, entry, line, sizeof line);

    if (write(STDERR_FILENO, line, len) == -1)
        return; /* a log that cannot be written must not stop a program */
}

static void hand_over(struct log_entry *entry, const char *site)
{
    entry->len = (uint32_t)make_plain(entry->text, entry->len);
    entry->time_us = clock_read_ns(CLOCK_REALTIME) / 1000U;
    entry->thread = (uint32_t)gettid();
    entry->site = site;
    entry->outputs = log_levels_outputs(entry->category, entry->level, &entry->setup);
    if (!log_queue_push(entry))
        write_at_once(entry);
}

PRINTF_LIKE(2, 0)
static void add(struct log_entry *entry, const char *format, va_list args)
{
    size_t room = sizeof entry->text - entry->len;
    int n = vsnprintf(entry->text + entry->len, room, format, args);

    entry->len += (uint32_t)MIN((size_t)MAX(n, 0), room - 1);
}

void log_text(enum log_category category, enum log_level level, const char *format, ...)
{
    struct log_entry entry;
    va_list args;

    if (!log_is_on(category, level))
        return;
    entry.category = category;
    entry.level = level;
    entry.is_rare = false;
    entry.len = 0;
    va_start(args, format);
    add(&entry, format, args);
    va_end(args);
    hand_over(&entry, format);
}

PRINTF_LIKE(4, 0)
static void say(enum log_level level, bool is_rare, const char *message, const char *details,
                va_list args)
{
    struct log_entry entry;

    if (!log_is_on(LOG_DEFAULT, level))
        return;
    entry.category = LOG_DEFAULT;
    entry.level = level;
    entry.is_rare = is_rare;
    entry.len = (uint32_t)MIN((size_t)snprintf(entry.text, sizeof entry.text, "%s ", message),
                              sizeof entry.text - 1);
    add(&entry, details, args);
    hand_over(&entry, message);
}

void log_line(enum log_level level, const char *message, const char *details, ...)
{
    va_list args;

    va_start(args, details);
    say(level, false, message, details, args);
    va_end(args);
}

void log_warn_rarely(const char *message, const char *details, ...)
{
    va_list args;

    va_start(args, details);
    say(LOG_WARN, true, message, details, args);
    va_end(args);
}
