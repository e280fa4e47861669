/* SPDX-License-Identifier: Apache-2.0 */
/* A row of a listing: a JSON object that gets only the columns that are asked for. */
#ifndef TOKKI_ADMIN_ROW_H
#define TOKKI_ADMIN_ROW_H

#include "admin/request/request.h"

/* Takes `value`. */
void row_add(const struct request *request, json_t *row, const char *column, json_t *value);
/* Without data, and a NULL word: null. */
void row_add_text(const struct request *request, json_t *row, const char *column, struct str text);
void row_add_word(const struct request *request, json_t *row, const char *column, const char *word);
void row_add_number(const struct request *request, json_t *row, const char *column,
                    uint64_t number);
/* Of 1: what is no number of things. */
void row_add_share(const struct request *request, json_t *row, const char *column, double share);
/* "2026-01-31T12:00:00.000+00:00", from seconds since 1970; 0: null. */
json_t *row_time(uint64_t at_s);
void row_add_time(const struct request *request, json_t *row, const char *column, uint64_t at_s);
void row_add_flag(const struct request *request, json_t *row, const char *column, bool flag);

#endif
