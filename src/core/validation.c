/* SPDX-License-Identifier: Apache-2.0 */
/* What does not fit into the refusal is cut. */
#include "core/validation.h"

#include "base/err.h"

#include <stdio.h>
#include <string.h>

void validation_vadd(struct refusal *refusal, const char *format, va_list args)
{
    size_t len;

    if (refusal->code == 0)
        refuse(refusal, REFUSAL_PRECONDITION_FAILED, "Validation failed\n\n");
    len = strlen(refusal->text);
    (void)vsnprintf(refusal->text + len, sizeof refusal->text - len, format, args);
    for (; refusal->text[len] != '\0'; len++)
        if (refusal->text[len] == '\n')
            refusal->text[len] = ' ';
    (void)snprintf(refusal->text + len, sizeof refusal->text - len, "%s", "\n");
}

void validation_add(struct refusal *refusal, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    validation_vadd(refusal, format, args);
    va_end(args);
}

int validation_refuse(struct refusal *refusal, const char *format, ...)
{
    va_list args;

    refusal->code = 0;
    va_start(args, format);
    validation_vadd(refusal, format, args);
    va_end(args);
    return ERR_REFUSED;
}
