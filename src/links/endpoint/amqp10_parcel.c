/* SPDX-License-Identifier: Apache-2.0 */
/* The sections stay in the parcel's properties as its origin, so no field is lost. */
#include "links/endpoint/amqp10_parcel.h"

#include "base/mem.h"
#include "core/amqp10/convert.h"
#include "core/amqp10/data_sections.h"
#include "core/long_key.h"
#include "core/stream/raw_entry.h"
#include "core/table.h"
#include "links/endpoint/amqp10_fields.h"

/* Our brokers and RabbitMQ say in annotations how a message was published. */
static struct str annotated_name(const struct amqp10_sections *sections, struct str key,
                                 char room[UINT8_MAX])
{
    struct amqp10_value map = amqp10_decode(sections->annotations);
    struct amqp10_value value = amqp10_find(&map, key);

    return amqp10_is_text(&value) ? long_key_shorten(value.bytes, room) : STR("");
}

static uint32_t failed_deliveries(const struct amqp10_sections *sections)
{
    struct amqp10_value list = amqp10_decode(sections->header);
    struct amqp10_value fields[AMQP10_HEADER_FIELDS];
    const struct amqp10_value *count = &fields[AMQP10_DELIVERY_COUNT];

    amqp10_fields(&list, fields, ARRAY_LEN(fields));
    return count->type == AMQP10_UINT ? (uint32_t)count->number : 0;
}

bool amqp10_parcel_init(struct amqp10_parcel *out, const struct end *source,
                        struct amqp10_sections sections, struct str more_headers)
{
    const struct compatibility *level = node_compatibility(source->owner.site->broker->node);
    void *joined = level->has_amqp10_plugin ? NULL : amqp10_join_data(&sections);
    size_t room = amqp10_properties_max(&sections, more_headers);
    struct writer w = writer_of(mem_alloc(room + 2 * (size_t)UINT8_MAX), room);
    char *short_names = (char *)w.start + room;

    amqp10_write_properties(&w, &sections, more_headers);
    out->properties = w.start;
    out->joined_body = joined;
    out->parcel = (struct parcel){
        .message.exchange = annotated_name(&sections, STR("x-exchange"), short_names),
        .message.routing_key =
            annotated_name(&sections, STR("x-routing-key"), short_names + UINT8_MAX),
        .message.properties = writer_text(&w),
        .message.body = sections.body,
        .failed_deliveries = failed_deliveries(&sections),
        .needs_amqp10 = amqp10_fields_need_protocol(&sections),
    };
    out->parcel.is_exotic = out->parcel.needs_amqp10 && amqp10_fields_are_exotic(&sections);
    return !w.failed;
}

void amqp10_parcel_of_entry(struct amqp10_parcel *out, const struct end *source,
                            const struct chunk_entry *entry, uint64_t offset)
{
    uint8_t table[32];
    struct writer headers = writer_of(table, sizeof table);
    struct amqp10_sections sections;

    table_put_i64(&headers, STR("x-stream-offset"), (int64_t)offset);
    if (!entry->is_batch && amqp10_sections_parse(entry->bytes, &sections) == 0) {
        if (amqp10_parcel_init(out, source, sections, writer_text(&headers)))
            return;
        amqp10_parcel_fini(out);
    }
    *out = (struct amqp10_parcel){.properties = mem_alloc(RAW_ENTRY_PROPERTIES_MAX),
                                  .parcel.is_raw_entry = true};
    out->parcel.message = (struct message_draft){
        STR(""), STR(""), raw_entry_properties(entry, offset, STR(""), out->properties),
        entry->bytes};
}

void amqp10_parcel_fini(struct amqp10_parcel *made)
{
    mem_free(made->properties);
    mem_free(made->joined_body);
}
