/* SPDX-License-Identifier: Apache-2.0 */
/* Single active consumer of a stream: the leader tells the members of a group whose turn it is. */
#include "base/mem.h"
#include "core/image.h"
#include "core/queue/model/copy_events.h"
#include "core/stream/internal.h"
#include "core/stream/reader.h"

/* Owner: its stream. Freed by: its last member's leaving. */
struct stream_group {
    struct list link; /* on stream->groups */
    struct str name;  /* heap */
    uint64_t partition;
    struct list members; /* the oldest first */
    uint32_t count;
    struct stream_reader *chosen; /* who should be active */
    struct stream_reader *active; /* who was told so; or NULL */
    bool is_ending;               /* `active` was told that its turn ends */
    bool is_inherited;            /* only an earlier leader has told `active` anything */
};

static void choose(struct stream_group *group)
{
    struct list *link = group->members.next;

    for (uint64_t i = 0; i < group->partition % group->count; i++)
        link = link->next;
    group->chosen = CONTAINER_OF(link, struct stream_reader, member);
    queue_mark_dirty(group->chosen->consumer->queue);
}

static struct stream_group *find_or_make(struct stream_queue *stream, struct str name,
                                         uint64_t partition)
{
    struct stream_group *group;

    LIST_FOR_EACH (link, &stream->groups) {
        group = CONTAINER_OF(link, struct stream_group, link);
        if (str_equals(group->name, name))
            return group;
    }
    group = mem_alloc(sizeof *group);
    *group = (struct stream_group){.name = str_dup(name), .partition = partition};
    list_init(&group->members);
    list_push_back(&stream->groups, &group->link);
    return group;
}

void stream_group_join(struct stream_reader *reader, struct str name, uint64_t partition)
{
    struct stream_group *group = reader->group =
        find_or_make(reader->cursor.stream, name, partition);
    struct list *at = &group->members;

    /* Members reach a new leader in any order. */
    while (at->prev != &group->members &&
           CONTAINER_OF(at->prev, struct stream_reader, member)->consumer->seniority >
               reader->consumer->seniority)
        at = at->prev;
    list_insert_before(at, &reader->member);
    group->count++;
    choose(group);
}

bool stream_reader_is_member(const struct consumer *consumer)
{
    return consumer->reader->group != NULL;
}

void stream_reader_keep_turn(struct consumer *consumer)
{
    consumer->reader->group->active = consumer->reader;
    consumer->reader->group->is_inherited = true;
}

void stream_group_leave(struct stream_reader *reader)
{
    struct stream_group *group = reader->group;

    list_remove(&reader->member);
    if (group->active == reader)
        group->active = NULL;
    if (--group->count > 0) {
        choose(group);
        return;
    }
    list_remove(&group->link);
    str_free(group->name);
    mem_free(group);
}

static void tell(struct stream_reader *reader, enum stream_turn turn)
{
    struct queue *queue = reader->consumer->queue;
    uint8_t body = (uint8_t)turn;
    struct message message;

    if (!queue_serves(queue) || !reader_is_ready(reader))
        return;
    reader->group->active = reader;
    reader->group->is_inherited = false;
    reader->group->is_ending = turn == STREAM_TURN_ENDS;
    message =
        image_new(queue->host->shard, &queue->host->descriptors,
                  &(struct message_draft){.properties = NO_PROPERTIES, .body = str_of(&body, 1)});
    reader_deliver(reader, &message, 0);
}

void stream_group_dispatch(struct stream_reader *reader)
{
    struct stream_group *group = reader->group;

    if (group->active && group->is_ending && group->active->consumer->unacked == 0)
        group->active = NULL;
    if (reader == group->chosen &&
        (!group->active || (reader == group->active && group->is_inherited)))
        tell(reader, STREAM_TURN_BEGINS);
    else if (reader == group->active && reader != group->chosen && !group->is_ending)
        tell(reader, STREAM_TURN_ENDS);
}

void stream_groups_end(struct stream_queue *stream)
{
    while (!list_is_empty(&stream->groups))
        consumer_evict(
            CONTAINER_OF(stream->groups.next, struct stream_group, link)->chosen->consumer);
}
