/* SPDX-License-Identifier: Apache-2.0 */
/* The command tries the stream port itself, so that a stream still moves where that port is closed. */
#include "tools/ctl/move/batches.h"

#include "storage/stream/chunk.h"
#include "tools/ctl/move/stream_session.h"
#include "tools/ctl/move/survey.h"

/* The stream has no more messages if none comes for so long. */
#define QUIET_MS 2000

/* Returns NULL if the stream can be read. An obstacle that would meet all streams also goes to `common`. */
static const char *try_stream(struct move *move, const json_t *stream, const char **common)
{
    const char *obstacle = NULL;
    struct wire wire;

    stream_session_open(&wire, move, &move->source, json_string_in(stream, "vhost"));
    stream_session_subscribe(&wire, json_string_in(stream, "name"));
    if (!wire_works(&wire))
        obstacle = arena_copy(&move->source.arena, str_from_c(wire.error)).data;
    if (!wire.has_received)
        *common = obstacle;
    stream_session_close(&wire);
    return obstacle;
}

/* A copy keeps its protocol, so that the last step knows whether batches may be missing. */
void batches_try_stream_port(struct move *move)
{
    const json_t *listener =
        side_listener(&move->source, move->address.uri.is_tls ? "stream/ssl" : "stream");
    const char *common =
        listener ? NULL : "the old broker has no stream listener that fits the URI's scheme";

    if (side_is_tokkimq(&move->source)) /* It delivers everything over AMQP. */
        return;
    FOR_EACH_OBJECT (stream, move->survey.queues) {
        const json_t *shovel = objects_find(move->survey.shovels, stream, "name");
        long long port =
            shovel ? object_number(shovel, STREAM_PORT) : object_number(listener, "port");
        const char *obstacle = common;

        if (!object_says(stream, "type", "stream"))
            continue;
        if (shovel)
            obstacle = port != 0 ? NULL : "an earlier run could not use the stream port";
        else if (!obstacle)
            obstacle = try_stream(move, stream, &common);
        if (obstacle)
            json_object_set_new(stream, STREAM_PORT_OBSTACLE, json_string(obstacle));
        else
            json_object_set_new(stream, STREAM_PORT, json_integer(port));
    }
}

/* It reads about `length` messages at most, so a client that still publishes cannot keep it going. */
static long long count_compressed(struct wire *wire, long long length)
{
    long long count = 0;

    while (length > 0) {
        struct cursor in = cursor_of_str(stream_session_read_chunk(wire, QUIET_MS));
        const uint8_t *start = cursor_bytes(&in, CHUNK_HEADER_BYTES);
        struct chunk_header header;
        if (!start)
            break;
        header = chunk_header_read(start);
        length -= MAX(header.records, 1U);
        for (unsigned i = 0; i < header.entries && !in.failed; i++) {
            struct chunk_entry entry = chunk_entry_read(&in);
            count += entry.compression != 0 ? entry.records : 0;
        }
    }
    return count;
}

static void count_in_stream(struct move *move, struct queue_account *stream, long long length)
{
    struct wire wire;

    stream_session_open(&wire, move, &move->source, json_string_in(stream->queue, "vhost"));
    stream_session_subscribe(&wire, json_string_in(stream->queue, "name"));
    stream->left = count_compressed(&wire, length);
    if (!wire_works(&wire))
        stream->why = arena_print(&move->source.arena,
                                  "compressed batches would be missing, and cannot be counted: %s",
                                  wire.error)
                          .data;
    else if (stream->left > 0)
        stream->why = "they are in compressed batches, which RabbitMQ does not deliver over AMQP";
    stream_session_close(&wire);
}

/* A stream is read only if it is longer than its copy. That alone proves no loss, since stored offsets count too. */
void batches_count(struct move *move, struct account *account)
{
    json_t *queues;
    json_t *listed;

    if (side_is_tokkimq(&move->source) || !side_speaks(&move->source, "stream"))
        return;
    queues = survey_queues(move, &move->source);
    listed = objects_index(queues ? queues : move->survey.queues);
    for (size_t i = 0; i < account->count; i++) {
        struct queue_account *each = &account->queues[i];
        long long length = object_number(objects_find(listed, each->queue, "name"), "messages");
        if (each->outcome == OUTCOME_FOLLOWED && length > each->moved &&
            object_number(each->queue, STREAM_PORT) == 0)
            count_in_stream(move, each, length);
    }
    json_decref(listed);
    json_decref(queues);
}
