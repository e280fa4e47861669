/* SPDX-License-Identifier: Apache-2.0 */
/* Each copied message has its old offset in the annotation x-stream-offset. One pass over the copy translates all offsets. */
#include "tools/ctl/move/offsets.h"

#include "base/escape.h"
#include "base/mem.h"
#include "core/amqp10/sections.h"
#include "storage/stream/chunk.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/move/stream_session.h"

#include <stdlib.h>

/* The copy has no more messages if none comes for so long. */
#define QUIET_MS 5000
#define NO_OFFSET (-1LL)

struct stored_offset {
    const char *consumer;
    long long old;
    long long copy; /* the last message of the copy that is not newer, or NO_OFFSET */
    bool is_exact;
};

struct translation {
    struct stored_offset *all; /* sorted by `old` */
    size_t count;
    size_t done;
    long long previous; /* the offset of the message that was read last, or NO_OFFSET */
};

const char *offsets_obstacle(const struct move *move)
{
    if (!side_is_tokkimq(&move->source) && side_hides_statistics(&move->source))
        return "the old broker lists them only while its statistics are on";
    if (!side_is_tokkimq(&move->source) && !(side_has_plugin(&move->source, "stream_management") &&
                                             side_is_at_least(&move->source, 3, 13)))
        return "the old broker lists them only with rabbitmq_stream_management, from RabbitMQ 3.13 "
               "on";
    if (move->target.overview && !side_speaks(&move->target, "stream"))
        return "rabbitmq_stream is not enabled at the new broker";
    return NULL;
}

json_t *offsets_read(struct move *move, const json_t *stream)
{
    struct side *source = &move->source;
    const char *of_vhost = side_path(source, "stream", json_string_in(stream, "vhost"));
    json_t *tracking = side_get(source, side_path(source, of_vhost, json_string_in(stream, "name")),
                                "tracking", NULL);
    json_t *offsets = tracking ? json_object() : NULL;

    json_object_update(offsets, json_object_get(tracking, "offsets"));
    json_decref(tracking);
    return offsets;
}

static int compare_offsets(const void *left, const void *right)
{
    const struct stored_offset *a = left;
    const struct stored_offset *b = right;

    return (a->old > b->old) - (a->old < b->old);
}

static long long old_offset_of(const struct chunk_entry *entry)
{
    struct amqp10_sections sections;
    struct amqp10_value annotations;
    struct amqp10_value offset;

    if (entry->is_batch)
        return NO_OFFSET;
    amqp10_sections_parse_head(entry->bytes, &sections);
    annotations = amqp10_decode(sections.annotations);
    offset = amqp10_find(&annotations, STR("x-stream-offset"));
    return amqp10_is_integer(&offset) ? offset.integer : NO_OFFSET;
}

/* False: the pass ends, because a message was published at the target. No consumer has seen that one, so none may skip it. */
static bool translate_chunk(struct translation *translation, struct str chunk)
{
    struct cursor in = cursor_of_str(chunk);
    const uint8_t *start = cursor_bytes(&in, CHUNK_HEADER_BYTES);
    struct chunk_header header;

    if (!start)
        return false;
    header = chunk_header_read(start);
    for (uint64_t i = 0; i < header.entries; i++) {
        struct chunk_entry entry = chunk_entry_read(&in);
        long long old = in.failed ? NO_OFFSET : old_offset_of(&entry);
        uint64_t offset = header.offset + i;
        if (old < 0)
            return false;
        while (translation->done < translation->count &&
               translation->all[translation->done].old <= old) {
            struct stored_offset *stored = &translation->all[translation->done++];
            stored->is_exact = stored->old == old;
            stored->copy = stored->is_exact ? (long long)offset : translation->previous;
        }
        translation->previous = (long long)offset;
    }
    return true;
}

static void translate(struct translation *translation, struct wire *wire, const char *stream)
{
    qsort(translation->all, translation->count, sizeof *translation->all, compare_offsets);
    stream_session_subscribe(wire, stream);
    while (translation->done < translation->count &&
           translate_chunk(translation, stream_session_read_chunk(wire, QUIET_MS)))
        ;
    while (translation->done < translation->count)
        translation->all[translation->done++].copy = translation->previous;
}

static void store(struct wire *wire, const json_t *stream, const struct stored_offset *stored)
{
    const char *name = json_string_in(stream, "name");
    char outcome[160] = "is not stored, because the copy has no message that is so old";
    uint64_t present;

    if (stream_session_query_offset(wire, name, stored->consumer, &present) &&
        (long long)present > stored->copy) {
        snprintf(outcome, sizeof outcome,
                 "is not needed, because the consumer has gone on at the new broker");
    } else if (stored->copy != NO_OFFSET) {
        stream_session_store_offset(wire, name, stored->consumer, (uint64_t)stored->copy);
        snprintf(outcome, sizeof outcome, "is now %lld%s", stored->copy,
                 stored->is_exact
                     ? ""
                     : ", an earlier message, so the consumer may get some messages again");
    }
    if (wire_works(wire))
        escape_print_line(stdout, "Stream '%s' in vhost '%s': the offset %lld of '%s' %s", name,
                          json_string_in(stream, "vhost"), stored->old, stored->consumer, outcome);
}

static int translate_and_store(struct move *move, const json_t *stream, json_t *offsets)
{
    struct translation translation = {
        .all = mem_alloc(json_object_size(offsets) * sizeof *translation.all),
        .previous = NO_OFFSET};
    int code = EXIT_SUCCESS;
    const char *consumer;
    struct wire wire;
    json_t *offset;

    json_object_foreach(offsets, consumer, offset)
    {
        translation.all[translation.count++] =
            (struct stored_offset){.consumer = consumer, .old = json_integer_value(offset)};
    }
    stream_session_open(&wire, move, &move->target, json_string_in(stream, "vhost"));
    translate(&translation, &wire, json_string_in(stream, "name"));
    for (size_t i = 0; i < translation.count; i++)
        store(&wire, stream, &translation.all[i]);
    if (!wire_works(&wire)) {
        print_errorf("cannot store the offsets of stream '%s' in vhost '%s' at %s: %s",
                     json_string_in(stream, "name"), json_string_in(stream, "vhost"),
                     move->target.shown, wire.error);
        code = EXIT_UNAVAILABLE;
    }
    stream_session_close(&wire);
    mem_free(translation.all);
    return code;
}

int offsets_copy(struct move *move, const json_t *stream)
{
    json_t *offsets = offsets_read(move, stream);
    int code = EXIT_SUCCESS;

    if (!offsets)
        code = side_complain(&move->source, "read the stored offsets of");
    else if (json_object_size(offsets) > 0)
        code = translate_and_store(move, stream, offsets);
    json_decref(offsets);
    return code;
}
