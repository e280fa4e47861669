/* SPDX-License-Identifier: Apache-2.0 */
/* Lines, one by one. */
#include "server/config/complaints.h"

#include "base/escape.h"
#include "base/log.h"

#include <stdio.h>

static void tell_each(struct lines *complaints, const char *event,
                      void (*tell)(const char *event, struct str line))
{
    struct str rest = lines_end(complaints);

    while (rest.len > 0)
        tell(event, lines_take(&rest));
}

static void print(const char *event, struct str line)
{
    (void)event;
    escape_print_line(stderr, "tokkimq: %.*s", STR_ARG(line));
}

void complaints_print(struct lines *complaints)
{
    tell_each(complaints, NULL, print);
}

static void put_in_log(const char *event, struct str line)
{
    log_error(event, "reason=\"%.*s\"", STR_ARG(line));
}

void complaints_log(const char *event, struct lines *complaints)
{
    tell_each(complaints, event, put_in_log);
}
