/* SPDX-License-Identifier: Apache-2.0 */
/* --formatter pretty_table: a table in boxes. */
#ifndef TOKKI_MAIN_CTL_BOXES_H
#define TOKKI_MAIN_CTL_BOXES_H

#include <stddef.h>

/* Print `rows` rows of `columns` texts each, one behind the other; the first row holds the titles. */
void boxes_print(char *const *texts, size_t columns, size_t rows);

#endif
