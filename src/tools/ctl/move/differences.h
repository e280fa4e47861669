/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of docs/differences.md. The build makes their C file with embed-differences. */
#ifndef TOKKI_TOOLS_CTL_MOVE_DIFFERENCES_H
#define TOKKI_TOOLS_CTL_MOVE_DIFFERENCES_H

#include <stddef.h>

struct difference {
    const char *section;
    const char *tokkimq;
    const char *rabbitmq;
};

extern const struct difference documented_differences[];
extern const size_t documented_difference_count;

#endif
