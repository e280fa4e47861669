/* SPDX-License-Identifier: Apache-2.0 */
/* Text that users chose, made harmless for each kind of output. For URLs and HTTP headers there is percent.h.
 *
 * A character is unsafe when it can command a terminal, begin a line or reorder what stands around it: the C0 and C1
 * controls, DEL, the line and paragraph separators, and the bidirectional controls. Bytes that are not UTF-8 are unsafe,
 * too. All other text, of any language, passes unchanged. */
#ifndef TOKKI_BASE_ESCAPE_H
#define TOKKI_BASE_ESCAPE_H

#include "base/str.h"

#include <stdarg.h>
#include <stdio.h>

/* Takes the safe beginning off `*rest` and returns it. It also takes the unsafe character behind that, if there is
 * one; else `*unsafe` is empty. */
struct str escape_next(struct str *rest, struct str *unsafe);
bool escape_is_needed(struct str text);
/* `character` is one UTF-8 sequence, or one byte that begins none; that counts as U+FFFD. */
uint32_t escape_code_point(struct str character);

/* For a terminal or a text file: each byte of an unsafe character becomes \ooo. */
void escape_print(FILE *to, struct str text);
/* The same for a text of several lines: newlines and tabs stay. */
void escape_print_lines(FILE *to, struct str text);
/* Formats one line, escapes all of it and adds the newline. */
PRINTF_LIKE(2, 3) void escape_print_line(FILE *to, const char *format, ...);
PRINTF_LIKE(2, 0) void escape_vprint_line(FILE *to, const char *format, va_list args);

/* For serialised JSON, where only the C0 controls are escaped already: the others become \uXXXX. The value stays. */
void escape_print_json(FILE *to, struct str json);

/* One quoted field of CSV. With `guards_formulas`, an apostrophe keeps a spreadsheet from running a field that begins
 * with =, +, - or @. */
void escape_print_csv(FILE *to, struct str field, bool guards_formulas);

#endif
