/* SPDX-License-Identifier: Apache-2.0 */
/* Runs seeded histories of a cluster, or the scripted scenarios. */
#include "sim.h"

#include <stdio.h>

struct totals totals;

void history_tell_totals(void)
{
    printf("%llu duplicates by their ids, %llu replaced messages\n", U(totals.duplicates),
           U(totals.replaced));
    printf("%llu simulated seconds, %llu starts, %llu checkpoints, %llu reads from a disk\n",
           U(totals.seconds), U(totals.starts), U(totals.checkpoints), U(totals.loads));
    printf("%llu groups: %llu handovers, %llu elections, %llu of them by a claim\n",
           U(totals.groups), U(totals.handovers), U(totals.elections), U(totals.claims));
    printf("%llu confirms, %llu deliveries, %llu of them again, %llu confirmed settles, %llu dead "
           "letters\n",
           U(totals.confirms), U(totals.deliveries), U(totals.redeliveries), U(totals.settles),
           U(totals.letters));
    printf("%llu disks went back, %llu messages were rescued\n", U(totals.restores),
           U(totals.rescued));
    printf("%llu deliveries were claimed from a new leader\n", U(totals.kept));
}

int main(int count, char **words)
{
    if (count > 1 && strcmp(words[1], "--scenarios") == 0)
        return scenarios_run(words[2]);
    if (count > 1 && strcmp(words[1], "--pairs") == 0)
        return pairs_run(words[2]);
    return seeds_run(count, words);
}
