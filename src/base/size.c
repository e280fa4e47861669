/* SPDX-License-Identifier: Apache-2.0 */
/* The units are RabbitMQ's. */
#include "base/size.h"

#include "base/err.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* `b_base` is what the K of KB stands for. A letter alone is binary, as in RabbitMQ 3; RabbitMQ 4.2 makes it decimal. */
static int parse(const char *text, double b_base, uint64_t *bytes)
{
    static const char letters[] = "kmgtp";
    char *unit;
    double number = strtod(text, &unit);
    const char *letter = strchr(letters, tolower((unsigned char)*unit));

    if (unit == text || !letter)
        return ERR_USAGE;
    if (*unit++ != '\0') {
        bool is_b = strcasecmp(unit, "b") == 0;
        if (!is_b && *unit != '\0' && strcasecmp(unit, "i") != 0 && strcasecmp(unit, "ib") != 0)
            return ERR_USAGE;
        for (const char *step = letters; step <= letter; step++)
            number *= is_b ? b_base : 1024;
    }
    if (!(number == 0 || (number >= 1 && number < 9.2e18)))
        return ERR_USAGE;
    *bytes = (uint64_t)number;
    return 0;
}

int size_parse(const char *text, uint64_t *bytes)
{
    return parse(text, 1000, bytes);
}

int binary_size_parse(const char *text, uint64_t *bytes)
{
    return parse(text, 1024, bytes);
}

int memory_size_parse(const char *text, uint64_t total_bytes, uint64_t *bytes)
{
    char *end;
    double part = strtod(text, &end);

    if (*end == '\0' && part > 0 && part <= 1)
        *bytes = (uint64_t)(part * (double)total_bytes);
    else if (size_parse(text, bytes) != 0)
        return ERR_USAGE;
    return *bytes > 0 ? 0 : ERR_USAGE;
}
