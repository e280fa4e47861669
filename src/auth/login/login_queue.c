/* SPDX-License-Identifier: Apache-2.0 */
/* Waiting logins form a tree, by way in, address and user name. Each level is served round-robin. */
#include "auth/login/login_queue.h"

#include "base/mem.h"
#include "base/str.h"

/* Owner: the queue. Thread: the queue's. Freed by: login_queue_pop, with its last login. */
struct group {
    struct list link;  /* in the turns of its parent */
    struct list turns; /* groups of the next level; at the last level, logins */
    uint64_t id;       /* a hash of its key and those of its parents */
};

void login_queue_init(struct login_queue *queue)
{
    *queue = (struct login_queue){0};
    list_init(&queue->turns);
}

void login_queue_fini(struct login_queue *queue)
{
    mem_free(queue->groups.slots);
}

void login_queue_push(struct login_queue *queue, const uint64_t keys[LOGIN_LEVELS],
                      struct list *login)
{
    struct list *turns = &queue->turns;

    for (size_t level = 0; level < LOGIN_LEVELS; level++) {
        uint64_t id = str_hash(str_of(keys, (level + 1) * sizeof *keys), 0);
        struct group *group = id_map_find(&queue->groups, id);
        if (!group) {
            group = mem_alloc(sizeof *group);
            group->id = id;
            list_init(&group->link);
            list_init(&group->turns);
            list_push_back(turns, &group->link);
            id_map_add(&queue->groups, id, group);
        }
        turns = &group->turns;
    }
    list_init(login);
    list_push_back(turns, login);
}

static struct list *pop_from(struct login_queue *queue, struct list *turns, size_t level)
{
    struct list *first = list_pop_front(turns);
    struct group *group;
    struct list *login;

    if (!first || level == LOGIN_LEVELS)
        return first;
    group = CONTAINER_OF(first, struct group, link);
    login = pop_from(queue, &group->turns, level + 1);
    if (list_is_empty(&group->turns))
        mem_free(id_map_remove(&queue->groups, group->id));
    else
        list_push_back(turns, &group->link);
    return login;
}

struct list *login_queue_pop(struct login_queue *queue)
{
    return pop_from(queue, &queue->turns, 0);
}
