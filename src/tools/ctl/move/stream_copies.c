/* SPDX-License-Identifier: Apache-2.0 */
/* The offset of a stream's shovel outlives that shovel. The record says for which remote broker it holds. */
#include "tools/ctl/move/stream_copies.h"

#include "links/run/component.h"
#include "tools/ctl/move/shovels.h"
#include "tools/ctl/move/survey.h"

#include <stdlib.h>
#include <unistd.h>

#define OFFSETS "parameters/" COMPONENT_SHOVEL_OFFSET
#define RECORD_KIND "stream copy"
/* A copy that must have messages gets so many periods of the statistics to show them. */
#define PERIODS_FOR_A_COPY 3U

static bool lacks_shovel(const struct move *move, const json_t *queue)
{
    return object_says(queue, "type", "stream") &&
           !objects_find(move->survey.shovels, queue, "name");
}

static struct str remote_address(struct move *move)
{
    return arena_print(&move->source.arena, "%s:%u", move->address.uri.host,
                       (unsigned)move->address.uri.port);
}

static bool was_copied(struct move *move, const json_t *offsets, const json_t *stream)
{
    const char *vhost = json_string_in(stream, "vhost");
    const json_t *remote = record_get(move, RECORD_KIND, vhost, json_string_in(stream, "name"));

    return remote && str_equals(json_text(remote), remote_address(move)) &&
           json_object_get(json_object_get(offsets, vhost), shovels_name(move, stream));
}

/* An old count of 0 does not prove that a stream is empty. Returns for how many periods it must have stayed 0. */
static unsigned mark_streams(struct move *move, const json_t *offsets)
{
    unsigned periods = 0;

    FOR_EACH_OBJECT (stream, move->survey.queues) {
        const json_t *copy = objects_find(move->survey.target_queues, stream, "name");
        bool has_messages = object_number(copy, "messages") > 0;
        bool has_offset;

        if (!copy || !lacks_shovel(move, stream))
            continue;
        has_offset = was_copied(move, offsets, stream);
        json_object_set_new(
            stream, STREAM_RESUMES,
            json_boolean(has_offset && (has_messages || !json_object_get(copy, "messages"))));
        if (!has_messages)
            periods = MAX(periods, has_offset ? PERIODS_FOR_A_COPY : 1U);
    }
    return move->options.with_messages && !move->options.is_dry_run ? periods : 0;
}

static int count_again(struct move *move)
{
    json_t *queues;

    sleep((side_is_tokkimq(&move->target) ? TOKKIMQ_STATISTICS_MS : RABBITMQ_STATISTICS_MS) / 1000);
    queues = survey_queues(move, &move->target);
    if (!queues)
        return side_complain(&move->target, "read the queues of");
    json_decref(move->survey.target_queues);
    move->survey.target_queues = objects_index(queues);
    json_decref(queues);
    return EXIT_SUCCESS;
}

int stream_copies_survey(struct move *move)
{
    struct side *node = move_own_side(move);
    json_t *listed = node->overview ? side_get(node, OFFSETS, NULL, NULL) : json_array();
    json_t *offsets = objects_index(listed);
    int code = listed ? EXIT_SUCCESS : side_complain(node, "read the offsets of shovels from");

    for (unsigned waited = 0; code == EXIT_SUCCESS && waited < mark_streams(move, offsets);
         waited++)
        code = count_again(move);
    json_decref(offsets);
    json_decref(listed);
    return code;
}

int stream_copies_prepare(struct move *move)
{
    struct side *node = move_own_side(move);

    FOR_EACH_OBJECT (stream, move->survey.queues) {
        const char *vhost = json_string_in(stream, "vhost");

        if (!object_says(stream, "type", "stream") || survey_why_it_stays(move, stream))
            continue;
        if (lacks_shovel(move, stream) && !object_flag(stream, STREAM_RESUMES)) {
            const char *of_vhost = side_path(node, "/api/" OFFSETS, vhost);

            json_decref(side_call(node, "DELETE",
                                  side_path(node, of_vhost, shovels_name(move, stream)), NULL));
            if (node->status / 100 != 2 && node->status != 404)
                return side_complain(node, "delete the offset of a shovel on");
        }
        record_set(move, RECORD_KIND, vhost, json_string_in(stream, "name"),
                   json_of_text(remote_address(move)));
    }
    return record_save(move);
}
