/* SPDX-License-Identifier: Apache-2.0 */
/* Lines are drawn as RabbitMQ's tools do it: with the terminal's own line characters, whatever its encoding. */
#include "tools/ctl/format/boxes.h"

#include "base/mem.h"
#include "tools/cell_width.h"

#include <stdio.h>

/* Between these a terminal shows letters as lines. */
#define LINES_ON "\033(0"
#define LINES_OFF "\033(B"
#define BOLD "\033[1m"
#define PLAIN "\033[0m"

static void print_line(const size_t *widths, size_t columns, char left, char middle, char right)
{
    fputs(LINES_ON, stdout);
    for (size_t i = 0; i < columns; i++) {
        putchar(i == 0 ? left : middle);
        for (size_t j = 0; j < widths[i] + 2; j++)
            putchar('q');
    }
    printf("%c" LINES_OFF "\n", right);
}

static void print_texts(char *const *texts, const size_t *widths, size_t columns, int is_title)
{
    for (size_t i = 0; i < columns; i++)
        printf(LINES_ON "x" LINES_OFF " %s%s%s%*s ", is_title ? BOLD : "", texts[i],
               is_title ? PLAIN : "", (int)(widths[i] - cell_width_of(texts[i])), "");
    puts(LINES_ON "x" LINES_OFF);
}

void boxes_print(char *const *texts, size_t columns, size_t rows)
{
    size_t *widths = mem_alloc_zero((columns + 1) * sizeof *widths);

    for (size_t i = 0; i < columns * rows; i++) {
        size_t width = cell_width_of(texts[i]);
        if (widths[i % columns] < width)
            widths[i % columns] = width;
    }
    print_line(widths, columns, 'l', 'w', 'k');
    for (size_t row = 0; row < rows; row++) {
        if (row > 0)
            print_line(widths, columns, 't', 'n', 'u');
        print_texts(texts + row * columns, widths, columns, row == 0);
    }
    print_line(widths, columns, 'm', 'v', 'j');
    mem_free(widths);
}
