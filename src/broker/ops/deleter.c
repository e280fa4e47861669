/* SPDX-License-Identifier: Apache-2.0 */
/* The name is only in the leader's memory. After a failover the events name the broker. */
#include "broker/ops/deleter.h"

#include "base/mem.h"
#include "core/queue/model/extension.h"

/* Owner: its queue. Freed by: queue_free, or the next deleter_note. */
struct deleter {
    struct queue_extension extension;
    struct str name;
    char text[];
};

static void deleter_free(struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, deleter_free);

    if (!extension)
        return;
    queue_remove_extension(queue, extension);
    mem_free(CONTAINER_OF(extension, struct deleter, extension));
}

void deleter_note(struct queue *queue, struct str name)
{
    struct deleter *deleter = mem_alloc(sizeof *deleter + name.len);
    char *at = deleter->text;

    deleter->name = str_place(name, &at);
    deleter_free(queue);
    queue_add_extension(queue, &deleter->extension, deleter_free);
}

struct str deleter_name(const struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, deleter_free);

    return extension ? CONTAINER_OF(extension, struct deleter, extension)->name : STR("");
}
