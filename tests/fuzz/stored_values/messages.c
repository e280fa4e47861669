/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes stored messages: hidden headers, the records of an exchange's memory, entries of streams, and annotations. */
#include "../idle_shard.h"
#include "checks.h"
#include "base/mem.h"
#include "core/amqp10/annotate.h"
#include "core/amqp10/convert.h"
#include "core/amqp10/death_times.h"
#include "core/amqp10/exact_time.h"
#include "core/memory_record.h"
#include "core/table.h"

#define NOW_MS 1769855400123U

/* No message here is shared, or large enough to be chained, so none needs a descriptor. */
#define NO_DESCRIPTORS NULL
#define INPUT_BYTES_MAX 8192U

static struct content_props valid_properties(struct str properties)
{
    struct content_props props;

    BUG_ON(content_props_parse(properties, &props) != 0, "broken properties were written");
    return props;
}

static void check_death_times(struct content_props props)
{
    size_t room = props.hidden.len + DEATH_TIMES_BYTES;
    struct writer w = writer_of(mem_alloc(room), room);
    struct death_times times;

    death_times_write(&w, &props, NOW_MS);
    props.hidden = writer_text(&w);
    BUG_ON(w.failed || table_validate(props.hidden) != 0, "broken hidden headers were written");
    death_times_read(&props, &times);
    BUG_ON(times.count == 0 || times.all[0].last_ms != NOW_MS, "the newest death is lost");
    mem_free(w.start);
}

static void check_deliveries(const struct message *message)
{
    size_t room = amqp10_sections_max(message);
    uint8_t *bytes = mem_alloc(room);

    for (enum amqp10_purpose purpose = AMQP10_TO_DELIVER; purpose <= AMQP10_TO_STORE; purpose++) {
        struct writer w = writer_of(bytes, room);

        amqp10_write_sections(&w, message, purpose);
        BUG_ON(w.failed ||
                   amqp10_sections_parse(writer_text(&w), &(struct amqp10_sections){0}) != 0,
               "broken sections were written for purpose %d", (int)purpose);
    }
    mem_free(bytes);
}

void check_stored_properties(struct str properties)
{
    const struct message_draft draft = {STR("x"), STR("k"), properties, STR("body")};
    struct memory_record record;
    struct content_props props;
    struct message message;

    if (properties.len > INPUT_BYTES_MAX || content_props_parse(properties, &props) != 0)
        return;
    check_death_times(props);
    message = image_new(idle_shard(), NO_DESCRIPTORS, &draft);
    if (memory_record_read(&message, &record) && memory_kind_has_message(record.kind)) {
        memory_record_unwrap(idle_shard(), NO_DESCRIPTORS, &message);
        BUG_ON(valid_properties(message_properties(&message)).headers.len >= props.headers.len,
               "a message keeps the header of its record");
    }
    if (props.origin.len == 0) /* An origin is delivered as it is. */
        check_deliveries(&message);
    message_unref(idle_shard(), NO_DESCRIPTORS, &message);
}

/* The first byte has the options of the conversion. */
void check_stream_entry(struct str entry)
{
    struct cursor in = cursor_of_str(entry);
    uint8_t options = cursor_u8(&in);
    const struct amqp10_incoming incoming = {.exchange = STR("x"),
                                             .routing_key = STR("k"),
                                             .more_headers = STR(""),
                                             .has_v1_reply_to = options & 1,
                                             .joins_data = options & 2,
                                             .packs_sections = options & 4,
                                             .is_of_batch = options & 8};
    struct content_props props;
    struct message message;

    if (in.failed || entry.len > INPUT_BYTES_MAX ||
        amqp10_message_from_stored(idle_shard(), NO_DESCRIPTORS, cursor_str(&in, cursor_left(&in)),
                                   &incoming, &message) != 0)
        return;
    props = valid_properties(message_properties(&message));
    amqp10_restore_exact_time(props.origin, STR("t"), &(struct table_value){.tag = 'T'});
    check_death_times(props);
    check_deliveries(&message);
    message_unref(idle_shard(), NO_DESCRIPTORS, &message);
}

/* The input is a short string with the annotations, and then the properties that get them. */
void check_annotations(struct str bytes)
{
    struct cursor in = cursor_of_str(bytes);
    struct str annotations = cursor_shortstr(&in);
    struct str annotated;

    if (in.failed || !amqp10_annotations_are_valid(annotations))
        return;
    (void)amqp10_delivery_time_ms(annotations);
    (void)amqp10_delivery_delay_ms(annotations);
    annotated = amqp10_annotate_properties(cursor_str(&in, cursor_left(&in)), annotations);
    if (annotated.data)
        (void)valid_properties(annotated);
    str_free(annotated);
}
