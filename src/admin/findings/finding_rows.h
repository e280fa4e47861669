/* SPDX-License-Identifier: Apache-2.0 */
/* Findings as JSON: a row for each object, which nodes exchange, and the entries that people read. */
#ifndef TOKKI_ADMIN_FINDING_ROWS_H
#define TOKKI_ADMIN_FINDING_ROWS_H

#include "admin/findings/tracker.h"

#include <jansson.h>

/* Which findings become rows. A string without data chooses all. */
struct row_choice {
    struct str vhost; /* Findings that are in no vhost are chosen too, unless there is a `name`. */
    struct str name;
    bool is_for_peer; /* It leaves out what each node finds by itself. */
    /* Of each cause and vhost, only the oldest so many become rows. The first row counts the rest in "unlisted". */
    uint64_t limit;
};

/* Returns an object that has the rows of the active findings by their ids. `date_offset_s` turns the tracker's times into dates. */
json_t *finding_rows_of(const struct tracker *tracker, const struct row_choice *choice,
                        struct str node, int64_t date_offset_s);
/* Adds the rows of another node. Events that two nodes have counted for one object add up. */
void finding_rows_merge(json_t *rows, json_t *more);

const struct finding_rule *finding_rule_of_row(const json_t *row);

/* A finding outlasts its symptom, so that it does not flap. Meanwhile its row says when the symptom was last seen. */
#define FINDING_SEEN_NOW UINT64_MAX
uint64_t finding_last_seen(const json_t *row);

/* Returns the entries for these rows, the worst first. Many rows of one cause become one entry, which lists at most `limit` of them. */
json_t *finding_entries(json_t *rows, uint64_t limit, bool with_templates);

#endif
