/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the text of a refusal. */
#include "core/refusal.h"

#include "base/err.h"
#include "base/str.h"

#include <stdarg.h>
#include <stdio.h>

int refuse(struct refusal *refusal, enum refusal_code code, const char *fmt, ...)
{
    va_list args;
    refusal->code = (int)code;
    va_start(args, fmt);
    if (vsnprintf(refusal->text, sizeof refusal->text, fmt, args) >= REFUSAL_TEXT_MAX)
        refusal->text[str_cut_utf8(str_from_c(refusal->text), REFUSAL_TEXT_MAX).len] = '\0';
    va_end(args);
    return ERR_REFUSED;
}
