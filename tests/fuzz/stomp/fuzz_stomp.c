/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes a STOMP frame on its way to AMQP properties and back. */
#include "base/bug.h"
#include "core/table.h"
#include "proto/stomp/destination.h"
#include "proto/stomp/mapping.h"

#define FRAME_MAX 3000U

static void check_rewritten(const struct stomp_frame *frame)
{
    uint8_t bytes[2 * FRAME_MAX + 16];
    struct writer w = writer_of(bytes, sizeof bytes);
    struct stomp_frame again;

    /* Only a SEND obeys its content-length. */
    writer_str(&w, str_equals(frame->command, STR("SEND")) ? STR("SEND\n") : STR("ACK\n"));
    for (uint32_t i = 0; i < frame->header_count; i++)
        stomp_put_header(&w, frame->headers[i].name, frame->headers[i].value);
    writer_u8(&w, '\n');
    writer_str(&w, frame->body);
    writer_u8(&w, 0);
    BUG_ON(stomp_parse(str_of(bytes, writer_len(&w)), sizeof bytes, &(struct stomp_scan){0},
                       &again) != STOMP_FRAME,
           "what was written is no frame");
    BUG_ON(again.header_count != frame->header_count || !str_equals(again.body, frame->body),
           "it is another frame");
    for (uint32_t i = 0; i < frame->header_count; i++)
        BUG_ON(!str_equals(stomp_header(&again, frame->headers[i].name), frame->headers[i].value),
               "header %u differs", i);
}

/* Also those that an AMQP client could have sent. */
static bool check_delivery(struct str properties)
{
    static uint8_t head[STOMP_TABLE_MAX * STOMP_HEADER_GROWTH];
    struct writer w = writer_of(head, MIN(sizeof head, properties.len * STOMP_HEADER_GROWTH + 200));
    struct content_props props;

    if (content_props_parse(properties, &props) != 0)
        return false;
    stomp_put_properties(&w, &props);
    BUG_ON(w.failed, "the headers have no room");
    BUG_ON(memchr(head, 0, writer_len(&w)) || memmem(head, writer_len(&w), "\n\n", 2),
           "a header ends the head");
    return true;
}

static void check_mapping(const struct stomp_frame *frame)
{
    static uint8_t table[STOMP_TABLE_MAX], properties[STOMP_TABLE_MAX];
    struct writer w = writer_of(table, sizeof table);
    struct content_props props;

    if (!stomp_read_queue_arguments(frame, &w) && !stomp_read_consumer_arguments(frame, &w))
        BUG_ON(w.failed || table_validate(str_of(table, writer_len(&w))) != 0,
               "arguments are no table");
    w = writer_of(table, sizeof table);
    if (stomp_read_properties(frame, &w, &props))
        return;
    w = writer_of(properties, sizeof properties);
    content_props_write(&w, &props);
    BUG_ON(w.failed || !check_delivery(str_of(properties, writer_len(&w))),
           "properties are broken");
}

static void check_destination(struct str text)
{
    uint8_t bytes[11 + 6 * STOMP_NAME_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    struct stomp_destination destination;

    if (!stomp_destination_parse(text, STR("t"), &destination))
        return;
    stomp_destination_put(&w, destination.exchange, destination.key, STR("t"));
    BUG_ON(w.failed || destination.key.len > STOMP_NAME_MAX, "the destination is too long");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct stomp_frame whole, pieces;
    size_t padding = stomp_padding(str_of(data, size));
    struct str input = str_of(data + padding, size - padding);
    struct stomp_scan scan = {0};
    enum stomp_status status = stomp_parse(input, FRAME_MAX, &(struct stomp_scan){0}, &whole);
    enum stomp_status other =
        stomp_parse(str_of(input.data, input.len / 2), FRAME_MAX, &scan, &pieces);

    (void)check_delivery(str_of(data, size));
    if (other == STOMP_INCOMPLETE || other == STOMP_FRAME)
        other = stomp_parse(input, FRAME_MAX, &scan, &pieces);
    BUG_ON(status != other, "%d at once, %d in pieces", status, other);
    if (status != STOMP_FRAME)
        return 0;
    BUG_ON(whole.size != pieces.size || whole.size > input.len, "a frame of %zu bytes", whole.size);
    check_rewritten(&pieces);
    check_mapping(&whole);
    check_destination(stomp_header(&whole, STR("destination")));
    return 0;
}
