/* SPDX-License-Identifier: Apache-2.0 */
/* The sentences of failures. */
#include "backup/failure.h"

#include "base/err.h"

#include <stdarg.h>
#include <stdio.h>

int backup_fail(struct backup_failure *failure, int code, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(failure->text, sizeof failure->text, format, args);
    va_end(args);
    return code;
}

int backup_fail_in_log(struct backup_failure *failure, int code, const struct log_error *error)
{
    const char *reason = error->reason[0] ? error->reason : err_text(code);

    if (error->file[0] == '\0')
        return backup_fail(failure, code, "%s", reason);
    return backup_fail(failure, code, "file %s, offset %llu: %s", error->file,
                       (unsigned long long)error->offset, reason);
}

int backup_fail_within(struct backup_failure *failure, int code, const char *format, ...)
{
    struct backup_failure inner = *failure;
    struct backup_failure outer;
    va_list args;

    va_start(args, format);
    (void)vsnprintf(outer.text, sizeof outer.text, format, args);
    va_end(args);
    return backup_fail(failure, code, "%s: %s", outer.text, inner.text);
}
