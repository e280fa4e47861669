/* SPDX-License-Identifier: Apache-2.0 */
/* The report of the checks before a move. The dry run prints all of it, and the move itself the warnings. */
#ifndef TOKKI_TOOLS_CTL_MOVE_REPORT_H
#define TOKKI_TOOLS_CTL_MOVE_REPORT_H

#include "base/attr.h"

#include <jansson.h>

enum report_part {
    PART_BROKERS,
    PART_UNSEEN,
    PART_LACKING,
    PART_CLIENTS,
    PART_DIFFERENCES,
    PART_MOVES,
    PART_CHANGES,
    PART_REPLACED,
    PART_STAYS,
    PART_LIMITS,
    PART_STEPS,
    REPORT_PARTS,
};

/* Owner: the command. Freed by: move_report_fini. A zeroed struct is an empty report. */
struct move_report {
    json_t *parts[REPORT_PARTS]; /* Each maps a sentence to its finding. */
    size_t warnings;
};

/* Adds a sentence about `object`, or about nothing in particular if that is NULL. Equal sentences become one finding, which lists
 * the name, vhost and message count of each object. */
PRINTF_LIKE(4, 5)
void report_note(struct move_report *report, enum report_part part, const json_t *object,
                 const char *format, ...);
/* The same for what needs the operator's attention. */
PRINTF_LIKE(4, 5)
void report_warn(struct move_report *report, enum report_part part, const json_t *object,
                 const char *format, ...);

void report_print_text(const struct move_report *report);
/* `totals` become a member of the output. */
void report_print_json(const struct move_report *report, json_t *totals);
/* Prints the warnings on stderr, and what else is replaced or stays behind on stdout. */
void report_print_brief(const struct move_report *report);
void move_report_fini(struct move_report *report);

#endif
