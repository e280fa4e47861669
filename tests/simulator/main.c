/* SPDX-License-Identifier: Apache-2.0 */
/* usage: cluster-simulator FIRST_SEED HISTORIES; a single history is run with the nodes' log. */
#include "simulator.h"

#include "base/log.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char hint[80];

static void on_abort(int number)
{
    (void)number;
    (void)!write(STDERR_FILENO, hint, strlen(hint));
}

int main(int argc, char **argv)
{
    unsigned long first = argc == 3 ? strtoul(argv[1], NULL, 10) : 0;
    unsigned long count = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;
    struct totals totals = {0};

    if (count == 0) {
        fputs("usage: cluster-simulator FIRST_SEED HISTORIES\n", stderr);
        return EXIT_FAILURE;
    }
    signal(SIGPIPE, SIG_IGN);
    signal(SIGABRT, on_abort);
    log_set_level(count == 1 ? LOG_INFO : LOG_ERROR);
    for (unsigned long seed = first; seed < first + count; seed++) {
        (void)snprintf(hint, sizeof hint, "FAIL: repeat it with: cluster-simulator %lu 1\n", seed);
        history_run(seed, &totals);
    }
    printf("%lu histories: %lu requests answered, %lu refused; %lu messages confirmed, %lu nacked; "
           "%lu crashes, %lu joins, %lu forgets; %lu ephemeral binds, %lu queues promoted, "
           "%lu bindings found in copies, %lu queues ended with an absent node\n",
           count, totals.answered, totals.refused, totals.confirmed, totals.nacked, totals.crashes,
           totals.joins, totals.forgets, totals.ephemeral_binds, totals.promoted,
           totals.copies_checked, totals.ended_in_absence);
    puts("1 passed, 0 failed, 0 skipped"); /* a history that fails ends the program */
    return EXIT_SUCCESS;
}
