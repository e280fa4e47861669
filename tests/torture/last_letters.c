/* SPDX-License-Identifier: Apache-2.0 */
/* A deleted queue hands over each of its messages once and whole, and keeps it until the dead letter is confirmed. */
#include "torture.h"

#include "base/mem.h"
#include "core/queue/features/last_letters.h"
#include "core/queue/lane/dead.h"

/* Owner: the sim. Freed by: past_end_remains. */
struct last_letters {
    size_t count;
    struct last_letter {
        uint64_t position;
        uint32_t number;
        bool is_sent;
    } all[];
};

void last_letters_begin(struct sim *sim, const struct sim_queue *queue)
{
    struct last_letters *letters =
        mem_alloc_zero(sizeof *letters + queue->count * sizeof *letters->all);

    for (size_t i = 0; i < queue->count; i++)
        if (!queue->messages[i].is_retired && !queue->messages[i].is_outdated)
            letters->all[letters->count++] = (struct last_letter){
                .position = queue->messages[i].position, .number = queue->messages[i].number};
    sim->last_letters = letters;
    last_letters_give_up_all(sim->remains);
}

void last_letters_take(struct sim *sim, const struct message *message, uint64_t position)
{
    for (size_t i = 0; i < last_letters_left(sim); i++) {
        struct last_letter *letter = &sim->last_letters->all[i];

        if (letter->position != position || letter->is_sent)
            continue;
        body_check(sim, message, letter->number);
        letter->is_sent = true;
        torture_counts.letters[DEATH_QUEUE_DELETED]++;
        return;
    }
    CHECK(sim, sim->is_unreadable,
          "a deleted queue repeats a dead letter, or never had its message");
}

void last_letters_go_on(struct sim *sim)
{
    struct last_letters *letters = sim->last_letters;
    struct queue *queue = sim->remains;
    uint64_t unsent = 0;

    if (!letters || sim->is_unreadable)
        return;
    shard_current = queue->host->shard;
    for (size_t i = letters->count; i-- > 0;) {
        unsent += !letters->all[i].is_sent;
        if (!letters->all[i].is_sent || !hits(sim, 1, 3))
            continue;
        (void)queue_settle(queue, letters->all[i].position, 1, QUEUE_SETTLE_DEAD, NULL);
        letters->all[i] = letters->all[--letters->count];
    }
    CHECK(sim,
          last_letters_count(queue) == letters->count &&
              (queue->dead ? queue->dead->waiting : 0) == unsent,
          "a deleted queue has lost a message before its dead letter");
    CHECK(sim, unsent == 0 || list_is_linked(&queue->dead->link) || queue->host->loads > 0,
          "the dead letters of a deleted queue wait for nothing");
}

uint64_t last_letters_left(const struct sim *sim)
{
    return sim->last_letters ? sim->last_letters->count : 0;
}
