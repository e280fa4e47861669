/* SPDX-License-Identifier: Apache-2.0 */
/* The columns that a request names, found quickly: a listing of 100,000 queues asks for each of its values. */
#ifndef TOKKI_ADMIN_COLUMNS_H
#define TOKKI_ADMIN_COLUMNS_H

#include <stdint.h>

#define COLUMN_PLACES 256U

/* A plain value, to copy and to drop. All 0: none are named. */
struct columns {
    const char *text; /* "name,messages_details.rate"; borrowed; NULL: none are named */
    /* By the name's hash: where one begins in `text`, plus 1; 0: none has this hash. */
    uint16_t starts[COLUMN_PLACES];
};

/* `text` must stay. */
struct columns columns_of(const char *text);
/* Is `name` one of them, or does one begin with it? */
bool columns_have(const struct columns *columns, const char *name);
/* "messages_details.rate" begins with "messages_details", and so does a list of columns whose first is that. */
bool column_begins(const char *column, const char *name);

#endif
