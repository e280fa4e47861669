/* SPDX-License-Identifier: Apache-2.0 */
/* One table says which fields a frame has, which it must have, and which the engine gets. */
#include "proto/amqp10/frame.h"

#include "base/bug.h"

#define LOWER_CASE_BIT 0x20
#define DATA_OFFSET 2 /* in words of 4 bytes */
#define LIST_MARK (AMQP10_FRAME_HEADER + 4U)

static const uint8_t type_of_letter[] = {
    ['o'] = AMQP10_BOOLEAN, ['b'] = AMQP10_UBYTE,  ['h'] = AMQP10_USHORT, ['i'] = AMQP10_UINT,
    ['l'] = AMQP10_ULONG,   ['z'] = AMQP10_BINARY, ['s'] = AMQP10_STRING, ['m'] = AMQP10_MAP,
};

static const struct layout {
    struct str name;
    const char *types;     /* a letter for each field; upper case: mandatory; '.': any type */
    const char *to_engine; /* '+' for each field that it gets */
} layouts[] = {
    [AMQP10_OPEN] = {STR("amqp:open:list"), "ssihi....m", "--++"},
    [AMQP10_BEGIN] = {STR("amqp:begin:list"), "hIII", "-+++"},
    [AMQP10_ATTACH] = {STR("amqp:attach:list"), "SIobb..moil..m", "+++------+"},
    [AMQP10_FLOW] = {STR("amqp:flow:list"), "iIiiiiiioo", "+++++++-+"},
    [AMQP10_TRANSFER] = {STR("amqp:transfer:list"), "Iizioob.oo", "++--++---+"},
    [AMQP10_DISPOSITION] = {STR("amqp:disposition:list"), "oIio.", "++++"},
    [AMQP10_DETACH] = {STR("amqp:detach:list"), "Io", "++"},
    [AMQP10_END] = {STR("amqp:end:list"), "", ""},
    [AMQP10_CLOSE] = {STR("amqp:close:list"), "", ""},
    [OUTCOME_ACCEPTED] = {STR("amqp:accepted:list"), "", NULL},
    [OUTCOME_REJECTED] = {STR("amqp:rejected:list"), "", NULL},
    [OUTCOME_RELEASED] = {STR("amqp:released:list"), "", NULL},
    [OUTCOME_MODIFIED] = {STR("amqp:modified:list"), "oom", NULL},
    [TERMINUS_SOURCE] = {STR("amqp:source:list"), "si..o.sm...", NULL},
    [TERMINUS_TARGET] = {STR("amqp:target:list"), "si..o", NULL},
    [TERMINUS_COORDINATOR] = {STR("amqp:coordinator:list"), "", NULL},
    [AMQP10_SASL_INIT] = {STR("amqp:sasl-init:list"), "Sz", NULL},
    [AMQP10_SASL_RESPONSE] = {STR("amqp:sasl-response:list"), "z", NULL},
};

/* ---- reading ---- */

static enum composite kind_of(const struct amqp10_value *value)
{
    struct amqp10_value descriptor = amqp10_decode(value->descriptor);

    if (descriptor.type == AMQP10_ULONG && descriptor.number < ARRAY_LEN(layouts))
        return (enum composite)descriptor.number;
    for (enum composite kind = 0; kind < ARRAY_LEN(layouts); kind++)
        if (str_equals(amqp10_text(&descriptor), layouts[kind].name))
            return kind;
    return UNKNOWN_COMPOSITE;
}

/* Symbols pass for strings. */
static bool has_type(const struct amqp10_value *field, char letter)
{
    enum amqp10_type type = field->type == AMQP10_SYMBOL ? AMQP10_STRING : field->type;

    if (type == AMQP10_NULL)
        return letter < 'A' || letter > 'Z';
    return (letter == '.' ||
            (type == type_of_letter[letter | LOWER_CASE_BIT] && field->descriptor.len == 0)) &&
           (type < AMQP10_LIST || amqp10_is_valid(field));
}

/* Fields beyond the layout are neither read nor filled. */
static bool read_list(const struct amqp10_value *value, struct fields *out)
{
    struct amqp10_items items = amqp10_items_of(value);
    const char *types = layouts[out->kind = kind_of(value)].types;

    if (!types || value->type != AMQP10_LIST)
        return false;
    for (size_t i = 0; types[i]; i++) {
        amqp10_next(&items, &out->at[i]);
        if (!has_type(&out->at[i], types[i]))
            return false;
    }
    return !items.in.failed;
}

bool fields_read(const struct amqp10_value *value, struct fields *out)
{
    *out = (struct fields){0};
    if (read_list(value, out))
        return true;
    *out = (struct fields){0};
    return false;
}

static bool read_body(struct cursor *in, bool is_sasl, struct frame *out)
{
    const struct fields *fields = &out->fields;
    struct amqp10_value body;

    if (!amqp10_read(in, &body) || !read_list(&body, &out->fields))
        return false;
    out->payload = cursor_str(in, cursor_left(in));
    if (fields->kind == AMQP10_ATTACH && (fields->at[ATTACH_NAME].bytes.len > FRAME_NAME_MAX ||
                                          fields->at[ATTACH_NAME].type != AMQP10_STRING))
        return false;
    return is_sasl ? fields->kind >= AMQP10_SASL_INIT : fields->kind <= AMQP10_CLOSE;
}

enum frame_status frame_read(struct str input, uint32_t size_max, struct frame *out)
{
    struct cursor in = cursor_of_str(input);
    uint32_t offset;
    uint8_t type;

    out->size = cursor_u32(&in);
    offset = 4U * cursor_u8(&in);
    type = cursor_u8(&in);
    out->channel = cursor_u16(&in);
    out->fields.kind = UNKNOWN_COMPOSITE;
    if (in.failed)
        return FRAME_INCOMPLETE;
    if (out->size > size_max || offset < AMQP10_FRAME_HEADER || offset > out->size || type > 1)
        return FRAME_BAD_HEADER;
    if (input.len < out->size)
        return FRAME_INCOMPLETE;
    in = cursor_of(input.data + offset, out->size - offset);
    return offset == out->size || read_body(&in, type == 1, out) ? FRAME_COMPLETE : FRAME_BAD_BODY;
}

/* ---- writing ---- */

void frame_begin(struct writer *w, enum composite kind, uint16_t channel)
{
    writer_u32(w, 0);
    writer_u8(w, DATA_OFFSET);
    writer_u8(w, kind >= AMQP10_SASL_MECHANISMS);
    writer_u16(w, channel);
    amqp10_put_descriptor(w, (uint8_t)kind);
    amqp10_begin(w, AMQP10_LIST);
}

struct str frame_end(struct writer *w, uint32_t count)
{
    amqp10_end(w, LIST_MARK, count);
    BUG_ON(w->failed, "a frame of %u fields has no room", count);
    store_u32(w->start, (uint32_t)writer_len(w));
    return writer_text(w);
}

struct str frame_strip(const struct frame *frame, uint8_t bytes[FRAME_STRIPPED_MAX])
{
    const char *wanted = layouts[frame->fields.kind].to_engine;
    struct writer w = writer_of(bytes, FRAME_STRIPPED_MAX);
    uint32_t i;

    frame_begin(&w, frame->fields.kind, frame->channel);
    for (i = 0; wanted[i]; i++) {
        if (wanted[i] == '+' && frame_has(frame, i))
            writer_str(&w, frame->fields.at[i].encoded);
        else
            amqp10_put_null(&w);
    }
    return frame_end(&w, i);
}
