/* SPDX-License-Identifier: Apache-2.0 */
/* Of a delay and a time the later one counts, so a consumer can add a delay to the headers that it has received. */
#include "broker/exchange/delivery_delay.h"

#include "base/clock.h"
#include "base/mem.h"
#include "core/amqp10/annotate.h"
#include "core/image.h"
#include "core/queue/index/holds.h"
#include "core/table.h"

#define DELAY_HEADER STR("x-opt-delivery-delay")
#define TIME_HEADER STR("x-opt-delivery-time")
/* The time may be a wider number than the delay. */
#define MORE_BYTES 8U

/* A message of AMQP 1.0 also keeps its publisher's annotations, which receivers of that protocol get. */
static void annotate_time(struct broker_shard *here, struct message *message, int64_t unix_ms)
{
    uint8_t bytes[AMQP10_DELIVERY_TIME_BYTES];
    struct writer w = writer_of(bytes, sizeof bytes);

    amqp10_put_delivery_time(&w, (uint64_t)unix_ms);
    amqp10_annotate(here->shard, &here->queues.descriptors, message, writer_text(&w));
}

void delivery_delay_apply(struct broker_shard *here, struct publication *publication,
                          struct message *message)
{
    const struct str replaced[] = {DELAY_HEADER, TIME_HEADER};
    struct content_props props = publication->props;
    size_t room = props.headers.len + MORE_BYTES;
    struct table_value value;
    struct writer w;
    int64_t delay_ms;
    uint64_t due_ms;
    int64_t unix_ms;

    if (!table_find(props.headers, DELAY_HEADER, &value) ||
        !table_value_to_integer(&value, &delay_ms) || delay_ms <= 0)
        return;
    due_ms = clock_mono_ms() + 1 + MIN((uint64_t)delay_ms, (uint64_t)HOLD_MAX_MS);
    publication->due_ms = MAX(publication->due_ms, due_ms);
    w = writer_of(mem_alloc(room), room);
    table_copy_without(&w, props.headers, replaced, ARRAY_LEN(replaced));
    unix_ms = (int64_t)publication->due_ms + clock_wall_offset_ms();
    table_put_i64(&w, TIME_HEADER, unix_ms);
    props.headers = writer_text(&w);
    image_replace_properties(here->shard, &here->queues.descriptors, message, &props, MORE_BYTES);
    mem_free(w.start);
    if (props.origin.len > 0)
        annotate_time(here, message, unix_ms);
    publication_follow(publication, message);
}
