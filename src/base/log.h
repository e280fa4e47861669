/* SPDX-License-Identifier: Apache-2.0 */
/* The log for people: what can be said in it. Where it goes is in logger/logger.h. */
#ifndef TOKKI_BASE_LOG_H
#define TOKKI_BASE_LOG_H

#include "base/attr.h"
#include "base/str.h"

/* Severity, the levels of RabbitMQ. emergency to error = an operator must act; warn = degraded; info = life events;
 * debug = details for who looks for a fault. */
enum log_level {
    LOG_DEBUG,
    LOG_INFO,
    LOG_NOTICE,
    LOG_WARN,
    LOG_ERROR,
    LOG_CRITICAL,
    LOG_ALERT,
    LOG_EMERGENCY,
    LOG_NONE, /* as a threshold: nothing */
};

/* What a line is about. Each category can have a level and a file of its own: log.connection.level. */
enum log_category {
    LOG_DEFAULT,
    LOG_CONNECTION,
    LOG_CHANNEL,
    LOG_QUEUE,
    LOG_MIRRORING,
    LOG_FEDERATION,
    LOG_UPGRADE,
    LOG_RA,
    LOG_USER,
    LOG_AUDIT, /* written by logger/audit.h alone; its entries are JSON, and are never thinned out */
    LOG_CATEGORIES,
};

const char *log_category_name(enum log_category category);

/* "debug" to "emergency", or "none"; 0 or ERR_USAGE. */
MUST_CHECK int log_level_parse(struct str name, enum log_level *level);
const char *log_level_name(enum log_level level);

/* From now on every output takes lines of `level` and above, whatever their category. What the configuration has
 * switched off stays off, and the audit log keeps its level. Thread: any. */
void log_set_level(enum log_level level);

/* Does any output want such a line? */
bool log_is_on(enum log_category category, enum log_level level);

/* One entry, always on one line: control characters become '?'. No payloads, no secrets. A shard never waits for a
 * disk here: the text is copied, a thread writes it (logger/logger.h). Many equal ones in a second are counted instead.
 * Thread: any. */
PRINTF_LIKE(3, 4)
COLD void log_text(enum log_category category, enum log_level level, const char *format, ...);

/* The same of the default category, as a fixed message and "key=value ..." behind it. */
PRINTF_LIKE(3, 4)
COLD void log_line(enum log_level level, const char *message, const char *details, ...);

/* A warning that strangers cause as often as they like. A few of equal `message` (the same pointer) are written in a
 * while, then how many more there were. */
PRINTF_LIKE(2, 3)
COLD void log_warn_rarely(const char *message, const char *details, ...);

/* log_to(LOG_CONNECTION, LOG_INFO, "accepting AMQP connection (%s)", name) */
#define log_to(category, level, ...)                                                               \
    (log_is_on(category, level) ? log_text(category, level, __VA_ARGS__) : (void)0)

#define log_debug(...)                                                                             \
    (log_is_on(LOG_DEFAULT, LOG_DEBUG) ? log_line(LOG_DEBUG, __VA_ARGS__) : (void)0)
#define log_info(...) log_line(LOG_INFO, __VA_ARGS__)
#define log_warn(...) log_line(LOG_WARN, __VA_ARGS__)
#define log_error(...) log_line(LOG_ERROR, __VA_ARGS__)

/* Wait until all that was said is written, at most a second: for a process that is about to die. Safe in a signal
 * handler. */
void log_flush(void);

#endif
