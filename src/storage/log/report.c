/* SPDX-License-Identifier: Apache-2.0 */
/* The report of --recover: what was damaged, and what that has cost. */
#include "storage/log/report.h"

#include "base/log.h"
#include "storage/log/log_internal.h"

#include <stdarg.h>
#include <stdio.h>

#define REPORT_FILE "recover-report.txt"
#define LINE_BYTES 1200U

/* What a shortage of descriptors or memory has hidden may be no damage, and log_start will refuse to go on. */
static bool is_silent(const struct log *log)
{
    return log->settings.is_read_only || atomic_load(&log->disk->shortage) != 0;
}

void log_report_line(struct log *log, const char *format, ...)
{
    char line[LINE_BYTES];
    va_list args;
    size_t bytes;

    if (is_silent(log))
        return;
    if (!log->report) {
        if (disk_open(log->disk, REPORT_FILE, DISK_CREATE, &log->report) != 0)
            return;
        if (disk_size(log->report, &log->report_end) != 0)
            log->report_end = 0;
    }
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    bytes = strlen(line);
    line[bytes++] = '\n';
    if (disk_write(log->report, line, bytes, log->report_end) == 0)
        log->report_end += bytes;
}

static void add_error(struct log *log, const struct log_error *error)
{
    if (error->file[0] == '\0')
        log_report_line(log, "%s", error->reason);
    else
        log_report_line(log, "%s offset %llu: %s", error->file, (unsigned long long)error->offset,
                        error->reason);
}

void log_report(struct log *log, const struct log_error *error)
{
    log->has_dropped = true;
    if (is_silent(log))
        return;
    log_warn("recovery dropped damaged data; see recover-report.txt in the data directory",
             "file=%s offset=%llu reason='%s'", error->file, (unsigned long long)error->offset,
             error->reason);
    add_error(log, error);
}

void log_report_repair(struct log *log, const struct log_error *error)
{
    if (is_silent(log))
        return;
    log_warn("recovery repaired damaged data. Check the disk", "file=%s offset=%llu reason='%s'",
             error->file, (unsigned long long)error->offset, error->reason);
    add_error(log, error);
}

bool log_has_dropped(const struct log *log)
{
    return log->has_dropped;
}

bool log_has_lost_end(const struct log *log)
{
    return log->has_lost_end;
}

uint64_t log_whole_until_ms(const struct log *log)
{
    return log->whole_until_ms;
}

const char *log_report_name(const struct log *log)
{
    return log->report ? REPORT_FILE : NULL;
}
