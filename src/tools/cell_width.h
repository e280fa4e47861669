/* SPDX-License-Identifier: Apache-2.0 */
/* The tools measure the cells of all their tables here. */
#ifndef TOKKI_TOOLS_CELL_WIDTH_H
#define TOKKI_TOOLS_CELL_WIDTH_H

#include <stddef.h>

/* Returns how many columns the UTF-8 text takes on the standard output. On a terminal, a Korean syllable takes two and a
 * combining accent none. In a pipe or file each character counts as one, so that scripts get RabbitMQ's bytes.
 * `text` may be NULL. */
size_t cell_width_of(const char *text);

#endif
