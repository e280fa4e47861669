/* SPDX-License-Identifier: Apache-2.0 */
/* Runs seeded histories and tells their totals. */
#include "torture.h"

#include <stdio.h>

static void tell_of_lives(const struct torture_counts *counts)
{
    printf("%llu lives: %llu power cuts, %llu of them while recovering, %llu kills, %llu clean "
           "stops, %llu failed logs, %llu failed spills\n",
           U(counts->lives), U(counts->cuts), U(counts->second_cuts), U(counts->kills),
           U(counts->stops), U(counts->failures), U(counts->spill_failures));
    printf("%llu effects logged, %llu of them unsure at a cut; %llu transactions, %llu "
           "checkpoints, %llu messages recovered\n",
           U(counts->events), U(counts->unsure), U(counts->transactions), U(counts->checkpoints),
           U(counts->messages));
    printf("%llu shortages of descriptors or memory refused a call\n", U(counts->shortages));
    printf(
        "flipped bits: %llu in format files, %llu in checkpoints, %llu in segments, %llu in cold "
        "segments, %llu in pages; %llu were met and repaired\n",
        U(counts->flips[FLIP_FORMAT]), U(counts->flips[FLIP_CHECKPOINT]),
        U(counts->flips[FLIP_SEGMENT]), U(counts->flips[FLIP_COLD]), U(counts->flips[FLIP_PAGE]),
        U(counts->repairs));
    printf("%llu bits flipped in the last batch; %llu checkpoints were lost\n",
           U(counts->last_batch_flips), U(counts->lost_checkpoints));
    printf(
        "%llu wrong bytes, stretches and lost segments cost %llu messages, and left %llu; two bits "
        "in the last batch refused %llu starts, and %llu times the batch was copied\n",
        U(counts->damages), U(counts->damage_lost), U(counts->damage_kept),
        U(counts->last_writes_refused), U(counts->last_writes_kept));
}

static void tell_of_pages(const struct torture_counts *counts)
{
    printf("%llu pages left memory, %llu came back, %llu were there at a start; %llu gets waited, "
           "%llu queues were read to the end\n",
           U(counts->pages), U(counts->loaded), U(counts->restored_pages), U(counts->later),
           U(counts->drained));
    printf("%llu messages expired, %llu of them in pages, %llu after a delivery; %llu pages of a "
           "start had times\n",
           U(counts->expired), U(counts->expired_paged), U(counts->expired_returned),
           U(counts->unread_times));
    printf("%llu steps of the clock met %llu messages with times in pages\n",
           U(counts->clock_steps), U(counts->stepped_paged));
    printf("spill: %llu pages, %llu of them with messages of the log; %llu messages were delivered "
           "from it, %llu ended with it; %llu sweeps, which let go of %llu KiB, %llu segments "
           "cleaned, %llu stalls, not begun %llu times\n",
           U(counts->spilled_pages), U(counts->mixed_pages), U(counts->spilled_given),
           U(counts->transient_lost), U(counts->sweeps), U(counts->swept >> 10),
           U(counts->spill_cleaned), U(counts->stalls), U(counts->spill_refusals));
}

static void tell_of_rules(const struct torture_counts *counts)
{
    printf("%llu messages went by the length of their queue, %llu were refused; dead letters: %llu "
           "rejected, %llu expired, %llu too many, %llu came back too often\n",
           U(counts->cut), U(counts->refused), U(counts->letters[DEATH_REJECTED]),
           U(counts->letters[DEATH_EXPIRED]), U(counts->letters[DEATH_MAXLEN]),
           U(counts->letters[DEATH_DELIVERY_LIMIT]));
    printf("%llu dead letters came from deleted queues\n", U(counts->letters[DEATH_QUEUE_DELETED]));
    printf("%llu duplicates were dropped, %llu messages were replaced\n", U(counts->duplicates),
           U(counts->replaced));
    printf("%llu conversions, of which %llu were cut short, met %llu transient messages and %llu "
           "ids\n",
           U(counts->conversions), U(counts->cut_conversions), U(counts->converted_messages),
           U(counts->converted_ids));
    printf("%llu messages were shared with a fork\n", U(counts->shared));
    printf(
        "%llu messages were retired, %llu forgotten; %llu deleted queues were there at a start\n",
        U(counts->retired), U(counts->forgotten), U(counts->remains));
}

static void tell_of_disk(const struct torture_counts *counts)
{
    printf("cleaner: %llu segments emptied in %llu rounds, %llu KiB moved; the disk's use was "
           "looked at %llu times, at most %llu %% of the bound, %llu looks above half of it; "
           "%llu bounds would have been broken without the cleaner, %llu times it found no end\n",
           U(counts->cleaned), U(counts->rounds), U(counts->moved >> 10), U(counts->bounds),
           U(counts->bound_most), U(counts->bounds_near), U(counts->bounds_held),
           U(counts->restless));
    printf("the disk was full %llu times, and %llu times all queues were emptied meanwhile\n",
           U(counts->full_disks), U(counts->full_disks_emptied));
}

void history_tell_totals(void)
{
    const struct torture_counts *counts = &torture_counts;

    tell_of_lives(counts);
    tell_of_pages(counts);
    tell_of_rules(counts);
    tell_of_disk(counts);
}

int main(int count, char **words)
{
    return seeds_run(count, words);
}
