/* SPDX-License-Identifier: Apache-2.0 */
/* Rows of an answer as text: a table with tabs, JSON or CSV. */
#ifndef TOKKI_MAIN_CTL_ROWS_H
#define TOKKI_MAIN_CTL_ROWS_H

#include "tools/ctl/cli/invocation.h"
#include "tools/ctl/format/cell.h"

#define COLUMNS_MAX 64U

/* Columns of a listing, as a text with spaces between them: `title` when the answer has it by this name, `title=key`
 * when it has another there, `title='value` for what is always the same. */
struct columns {
    size_t count;
    bool keeps_order; /* of the answer's rows; else they are in the order of the first column */
    struct column all[COLUMNS_MAX];
};

void columns_read(const char *text, struct columns *out);
/* Those of `known` that are named. False: `unknown` has the names that are not known, with commas. */
MUST_CHECK bool columns_choose(const struct columns *known, const char *const *names, size_t count,
                               struct columns *out, char *unknown, size_t cap);

/* Print rows. Each is an object. */
void rows_print(const json_t *rows, const struct columns *columns,
                const struct invocation *invocation, bool has_header);
/* The same of an answer's text, in which each is an array of the columns' values. */
void rows_print_text(const char *text, const struct columns *columns,
                     const struct invocation *invocation, bool has_header);
/* With --formatter csv: print objects that have the same keys, which are the titles, and true. */
bool rows_print_as_csv(const json_t *rows, const struct invocation *invocation);

#endif
