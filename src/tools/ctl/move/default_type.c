/* SPDX-License-Identifier: Apache-2.0 */
/* A client that names no type can redeclare its queue only while that queue has the default type. */
#include "tools/ctl/move/default_type.h"

#include <stdlib.h>

#define TYPE_KEY "default_queue_type"

/* The caller owns the result, which may be NULL. */
static json_t *read_vhost(const struct move *move, struct side *side)
{
    json_t *all;
    json_t *vhost;

    if (!move->options.vhost || !side->overview)
        return NULL;
    all = side_get(side, "vhosts", NULL, "name,description,tags,tracing,metadata");
    vhost = json_incref(objects_first(all, "name", move->options.vhost));
    json_decref(all);
    return vhost;
}

/* A vhost without a type has that of its node. RabbitMQ may name a type like "rabbit_quorum_queue". */
static const char *type_of(const struct side *side, const json_t *vhost)
{
    const char *type = json_string_in(json_object_get(vhost, "metadata"), TYPE_KEY);

    if (!type[0] || strcmp(type, "undefined") == 0)
        type = json_string_in(side->overview, TYPE_KEY);
    if (strstr(type, "quorum"))
        return "quorum";
    return strstr(type, "stream") ? "stream" : "classic";
}

const char *default_type_at_source(struct move *move)
{
    json_t *vhost = read_vhost(move, &move->source);
    const char *type = vhost ? type_of(&move->source, vhost) : "";

    json_decref(vhost);
    return type;
}

/* Lists the target's own queues that may have their type from its default. The caller owns the list. */
static json_t *find_conflicts(const struct move *move, const char *present)
{
    json_t *queues = json_object_get(move->survey.target_queues, move->options.vhost);
    json_t *of_source = objects_index(move->survey.queues);
    json_t *conflicts = json_array();
    const char *name;
    json_t *queue;

    json_object_foreach(queues, name, queue)
    {
        if (object_says(queue, "type", present) && object_flag(queue, "durable") &&
            !object_flag(queue, "exclusive") && !object_flag(queue, "auto_delete") &&
            !object_says(objects_find(of_source, queue, "name"), "type", present))
            json_array_append(conflicts, queue);
    }
    json_decref(of_source);
    return conflicts;
}

/* Freed by: change_fini. */
struct type_change {
    json_t *vhost; /* of the target */
    json_t *conflicts;
    const char *present;
    const char *wanted;
    bool is_needed;
};

static struct type_change find_change(struct move *move)
{
    struct type_change change = {.vhost = read_vhost(move, &move->target),
                                 .wanted = default_type_at_source(move)};

    change.present = type_of(&move->target, change.vhost);
    change.is_needed =
        change.vhost && change.wanted[0] && strcmp(change.present, change.wanted) != 0;
    if (change.is_needed)
        change.conflicts = find_conflicts(move, change.present);
    return change;
}

static void change_fini(struct type_change *change)
{
    json_decref(change->vhost);
    json_decref(change->conflicts);
}

void default_type_check(struct move *move)
{
    struct type_change change = find_change(move);
    bool is_possible = change.is_needed && json_array_size(change.conflicts) == 0;

    FOR_EACH_OBJECT (queue, change.conflicts)
        report_warn(&move->report, PART_CHANGES, queue,
                    "The default queue type is %s at the old broker, but stays %s at the new one, "
                    "where these queues may rely on it. Clients that move must set x-queue-type",
                    change.wanted, change.present);
    if (is_possible && move->options.with_definitions)
        report_note(&move->report, PART_CHANGES, change.vhost,
                    "The default queue type of the new broker's vhost becomes %s", change.wanted);
    else if (is_possible)
        report_warn(&move->report, PART_CHANGES, change.vhost,
                    "The default queue type is %s at the old broker and %s at the new one, which "
                    "may refuse declarations. --no-definitions does not change it",
                    change.wanted, change.present);
    change_fini(&change);
}

/* RabbitMQ resets the description and the tags unless the request repeats them. */
int default_type_import(struct move *move)
{
    struct type_change change = find_change(move);
    struct side *target = &move->target;
    int code = EXIT_SUCCESS;

    if (change.is_needed && json_array_size(change.conflicts) == 0) {
        json_t *answer;

        json_object_del(change.vhost, "metadata");
        json_object_set_new(change.vhost, TYPE_KEY, json_string(change.wanted));
        answer = side_call(target, "PUT", side_path(target, "/api/vhosts", move->options.vhost),
                           change.vhost);
        if (answer)
            printf("Default queue type: %s\n", change.wanted);
        else
            code = side_complain(target, "set the default queue type at");
        json_decref(answer);
    }
    change_fini(&change);
    return code;
}
