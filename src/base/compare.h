/* SPDX-License-Identifier: Apache-2.0 */
/* These functions give qsort and bsearch an ascending order. */
#ifndef TOKKI_BASE_COMPARE_H
#define TOKKI_BASE_COMPARE_H

#include "base/str.h"

#include <stdint.h>
#include <string.h>

/* The items are of type uint64_t, or are structs that begin with one. */
static inline int compare_u64(const void *a, const void *b)
{
    const uint64_t *first = a;
    const uint64_t *second = b;

    return (*first > *second) - (*first < *second);
}

/* The items are of type struct str. */
static inline int compare_strs(const void *a, const void *b)
{
    return str_compare(*(const struct str *)a, *(const struct str *)b);
}

/* The items are pointers to C strings. */
static inline int compare_c_strings(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

#endif
