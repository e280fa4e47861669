/* SPDX-License-Identifier: Apache-2.0 */
/* --recover: catalog records whose predecessors were lost, and what is known of queues. */
#include "core/recovery/mend.h"

#include "base/err.h"
#include "core/queue/model/queue.h"
#include "core/stream/state.h"
#include "core/table.h"

#include <stdio.h>

/* How far a number that is made up here lies above all that were seen: records behind the damage carry numbers
 * in between. */
#define NUMBERS_APART (UINT64_C(1) << 36)
/* The name of an adopted queue fits, and so does its one argument. */
#define ADOPTED_TEXT_MAX 40U

void mend_note_queues(struct recovery *recovery, const struct catalog_command *command)
{
    if (command->kind == CATALOG_QUEUE_DECLARE)
        recovery_queue(recovery, command->queue_declare.incarnation)->is_known = true;
    for (size_t i = 0; command->kind == CATALOG_QUEUES_DELETE && i < command->queues_delete.count;
         i++)
        recovery_queue(recovery, command->queues_delete.queues[i].incarnation)->is_known = true;
}

static void apply(struct recovery *recovery, const struct catalog_command *command)
{
    struct catalog_result result;
    catalog_apply(recovery->catalog, command, &result);
}

/* ---- what was lost ---- */

static void make_vhost(struct recovery *recovery, struct str name)
{
    struct catalog_command add = {
        .version = CATALOG_COMMAND_VERSION,
        .kind = CATALOG_VHOST_ADD,
        .vhost = name,
        .vhost_add.incarnation = catalog_last_incarnation(recovery->catalog) + NUMBERS_APART,
    };

    apply(recovery, &add);
}

static int add_vhost(struct recovery *recovery, const struct catalog_command *command)
{
    make_vhost(recovery, command->vhost);
    apply(recovery, command);
    return recovery_bad(recovery, "the record of vhost '%.*s' is lost: the vhost was created again",
                        STR_ARG(command->vhost));
}

/* A queue of this name is there, and an older one: it had been deleted before. */
static int replace_queue(struct recovery *recovery, const struct catalog_command *command,
                         const struct queue_record *older)
{
    struct catalog_queue_id id = {command->queue_declare.name, older->ref.incarnation};
    struct catalog_command delete = {
        .version = CATALOG_COMMAND_VERSION,
        .kind = CATALOG_QUEUES_DELETE,
        .vhost = command->vhost,
        .queues_delete = {&id, 1},
    };

    if (id.incarnation >= command->queue_declare.incarnation)
        return 0; /* the record is older than the checkpoint */
    apply(recovery, &delete);
    apply(recovery, command);
    return recovery_bad(recovery, "the deletion of an earlier queue named '%.*s' is lost",
                        STR_ARG(command->queue_declare.name));
}

static int replace_exchange(struct recovery *recovery, const struct catalog_command *command,
                            const struct exchange *older)
{
    struct catalog_command delete = {
        .version = CATALOG_COMMAND_VERSION,
        .kind = CATALOG_EXCHANGE_DELETE,
        .vhost = command->vhost,
        .exchange_delete.name = command->exchange_declare.name,
    };

    if (older->incarnation >= command->exchange_declare.incarnation)
        return 0;
    apply(recovery, &delete);
    apply(recovery, command);
    return recovery_bad(recovery, "the deletion of an earlier exchange named '%.*s' is lost",
                        STR_ARG(command->exchange_declare.name));
}

static int existed(struct recovery *recovery, const struct catalog_command *command,
                   const struct catalog_result *result)
{
    if (command->kind == CATALOG_QUEUE_DECLARE)
        return replace_queue(recovery, command, result->queue);
    if (command->kind == CATALOG_EXCHANGE_DECLARE)
        return replace_exchange(recovery, command, result->exchange);
    return 0; /* a vhost, binding or setting that would have gone and come back */
}

static bool takes_away(const struct catalog_command *command)
{
    return command->kind == CATALOG_VHOST_DELETE || command->kind == CATALOG_EXCHANGE_DELETE ||
           command->kind == CATALOG_QUEUES_DELETE || command->kind == CATALOG_UNBIND ||
           command->kind == CATALOG_SETTING_DELETE;
}

int mend_catalog(struct recovery *recovery, const struct catalog_command *command,
                 const struct catalog_result *result)
{
    if (result->status != CATALOG_DONE && takes_away(command))
        return 0; /* what was to go is not there */
    switch (result->status) {
    case CATALOG_DONE:
    case CATALOG_MISSING:
        return 0;
    case CATALOG_EXISTED:
        return existed(recovery, command, result);
    case CATALOG_NO_VHOST:
        return add_vhost(recovery, command);
    case CATALOG_NO_USER:
        return recovery_bad(recovery, "settings of user '%.*s' are lost: the user is missing",
                            STR_ARG(command->setting.name));
    case CATALOG_SOURCE_NOT_FOUND:
    case CATALOG_DESTINATION_NOT_FOUND:
    case CATALOG_IN_USE:
    case CATALOG_REFUSED:
        break;
    }
    return recovery_bad(recovery, "the binding of '%.*s' to '%.*s' is lost: one of them is missing",
                        STR_ARG(command->binding.source), STR_ARG(command->binding.destination));
}

/* ---- queues, as people know them ---- */

struct naming {
    uint64_t incarnation;
    struct queue_title title;
};

static void take_name(void *context, const struct catalog_command *command)
{
    struct naming *naming = context;

    if (command->kind == CATALOG_QUEUE_DECLARE &&
        command->queue_declare.incarnation == naming->incarnation)
        (void)snprintf(naming->title.text, sizeof naming->title.text,
                       "queue '%.*s' in vhost '%.*s'", STR_ARG(command->queue_declare.name),
                       STR_ARG(command->vhost));
}

struct queue_title mend_name_queue(const struct recovery *recovery,
                                   const struct recovered_queue *lane)
{
    struct naming naming = {.incarnation = recovery_number(lane)};

    (void)snprintf(naming.title.text, sizeof naming.title.text, "queue %llu",
                   recovery_number(lane));
    catalog_emit(recovery->catalog, take_name, &naming);
    return naming.title;
}

struct queue_title mend_title_of(const struct queue *queue)
{
    struct str exchange = queue->settings.effective.dead_letter_exchange;
    bool is_delayed = queue_name_is_hidden(queue->name) && exchange.len > 0;
    struct str name = is_delayed ? exchange : queue->name;
    struct queue_title title;

    (void)snprintf(title.text, sizeof title.text, "%s '%.*s' in vhost '%.*s'",
                   is_delayed ? "delayed exchange" : "queue", STR_ARG(name), STR_ARG(queue->vhost));
    return title;
}

uint64_t mend_count_lost(const struct recovery *recovery, uint64_t incarnation)
{
    const struct recovered_queue *first = recovery_find(recovery, incarnation);
    uint64_t lost = 0;

    for (uint64_t i = 0; first && i <= first->last_lane; i++) {
        const struct recovered_queue *lane = recovery_find(recovery, incarnation | i << LANE_SHIFT);

        lost += lane ? lane->lost + lane->missing : 0;
    }
    return lost;
}

/* ---- queues whose record was lost ---- */

/* Count what all lanes of the queue have. `first` is its lane 0. */
static size_t count_messages(const struct recovery *recovery, const struct recovered_queue *first)
{
    size_t messages = 0;

    for (uint64_t i = 0; i <= first->last_lane; i++) {
        const struct recovered_queue *lane =
            recovery_find(recovery, first->incarnation | i << LANE_SHIFT);

        messages += lane ? lane->count - lane->gone : 0;
        for (size_t page = 0; lane && page < lane->page_count; page++)
            messages += bits_count(&lane->pages[page].page.live);
    }
    return messages;
}

/* Without damage, a queue that the catalog lacks was deleted with its vhost, and must not come back. */
static bool may_adopt(const struct recovery *recovery)
{
    return recovery->adopts && log_has_dropped(recovery->log);
}

static void declare_adopted(struct recovery *recovery, uint64_t incarnation, const char *name,
                            struct str arguments)
{
    const struct catalog_command declare = {
        .version = CATALOG_COMMAND_VERSION,
        .kind = CATALOG_QUEUE_DECLARE,
        .vhost = STR(ADOPTING_VHOST),
        .queue_declare = {.name = str_from_c(name),
                          .incarnation = incarnation,
                          .durable = true,
                          .arguments = arguments},
    };

    make_vhost(recovery, declare.vhost);
    apply(recovery, &declare);
}

/* Each lane becomes a priority, also one whose messages wait for their time. */
static int adopt_queue(struct recovery *recovery, const struct recovered_queue *queue,
                       size_t messages)
{
    uint8_t arguments[ADOPTED_TEXT_MAX];
    struct writer w = writer_of(arguments, sizeof arguments);
    char name[ADOPTED_TEXT_MAX];

    (void)snprintf(name, sizeof name, "queue-%llu", recovery_number(queue));
    if (queue->last_lane > 0)
        table_put_i32(&w, STR("x-max-priority"), (int32_t)queue->last_lane);
    declare_adopted(recovery, queue->incarnation, name, str_of(arguments, writer_len(&w)));
    return recovery_bad(recovery,
                        "the declaration of a queue is lost, and with it its name. Its %zu "
                        "messages are now in queue '%s' in vhost '" ADOPTING_VHOST "'",
                        messages, name);
}

/* Its messages are counted when its records are applied. */
static int adopt_stream(struct recovery *recovery, uint64_t incarnation)
{
    uint8_t arguments[ADOPTED_TEXT_MAX];
    struct writer w = writer_of(arguments, sizeof arguments);
    char name[ADOPTED_TEXT_MAX];

    (void)snprintf(name, sizeof name, "stream-%llu", (unsigned long long)incarnation);
    table_put_longstr(&w, STR("x-queue-type"), STR("stream"));
    declare_adopted(recovery, incarnation, name, str_of(arguments, writer_len(&w)));
    return recovery_bad(recovery,
                        "the declaration of a stream is lost, and with it its name. What is left "
                        "of it is now stream '%s' in vhost '" ADOPTING_VHOST "'",
                        name);
}

static int check_streams(struct recovery *recovery)
{
    uint64_t incarnation;

    for (uint32_t i = 0; (incarnation = stream_replay_incarnation_at(recovery->streams, i)); i++) {
        struct recovered_queue *stream =
            incarnation <= CATALOG_INCARNATION_MAX ? recovery_queue(recovery, incarnation) : NULL;

        if (stream && !stream->is_known) {
            stream->is_known = true;
            return adopt_stream(recovery, incarnation);
        }
    }
    return 0;
}

/* Those of which not even a declaration or a deletion was seen. */
int mend_check(struct recovery *recovery)
{
    if (may_adopt(recovery) && check_streams(recovery) != 0)
        return ERR_CORRUPT;
    for (size_t i = 0; i < recovery->queue_capacity; i++) {
        struct recovered_queue *queue = recovery->queues[i];
        size_t messages;
        if (!queue || queue->is_known || queue->incarnation > LANE_REST)
            continue;
        queue->is_known = true;
        messages = count_messages(recovery, queue);
        if (messages > 0 && may_adopt(recovery) && queue->deleted_s == 0)
            return adopt_queue(recovery, queue, messages);
        if (messages > 0)
            return recovery_bad(
                recovery,
                "queue %llu: its declaration is lost, and with it its name and %zu messages",
                recovery_number(queue), messages);
    }
    return 0;
}
