/* SPDX-License-Identifier: Apache-2.0 */
/* A value is made only when its column is wanted: a listing may have 100,000 rows. */
#include "admin/request/row.h"

#include <time.h>

void row_add(const struct request *request, json_t *row, const char *column, json_t *value)
{
    if (request_wants(request, column))
        json_object_set_new_nocheck(row, column, value);
    else
        json_decref(value);
}

void row_add_text(const struct request *request, json_t *row, const char *column, struct str text)
{
    if (request_wants(request, column))
        json_object_set_new_nocheck(row, column, text.data ? json_of_text(text) : json_null());
}

void row_add_word(const struct request *request, json_t *row, const char *column, const char *word)
{
    if (request_wants(request, column))
        json_object_set_new_nocheck(row, column, word ? json_string_nocheck(word) : json_null());
}

void row_add_number(const struct request *request, json_t *row, const char *column, uint64_t number)
{
    if (request_wants(request, column))
        json_object_set_new_nocheck(row, column, json_integer((json_int_t)number));
}

void row_add_share(const struct request *request, json_t *row, const char *column, double share)
{
    if (request_wants(request, column))
        json_object_set_new_nocheck(row, column, json_real(share));
}

void row_add_flag(const struct request *request, json_t *row, const char *column, bool flag)
{
    if (request_wants(request, column))
        json_object_set_new_nocheck(row, column, json_boolean(flag));
}

json_t *row_time(uint64_t at_s)
{
    time_t at = (time_t)at_s;
    char text[32];
    struct tm tm;

    if (at_s == 0 || !gmtime_r(&at, &tm) ||
        strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S.000+00:00", &tm) == 0)
        return json_null();
    return json_string(text);
}

void row_add_time(const struct request *request, json_t *row, const char *column, uint64_t at_s)
{
    if (request_wants(request, column))
        row_add(request, row, column, row_time(at_s));
}
