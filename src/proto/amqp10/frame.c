/* SPDX-License-Identifier: Apache-2.0 */
/* One table says which fields a frame has, which it must have, and which the engine gets. */
#include "proto/amqp10/frame.h"

#include "base/bug.h"
#include "core/amqp10/codes.h"

#define LOWER_CASE_BIT 0x20
#define DATA_OFFSET 2 /* in words of 4 bytes */
#define LIST_MARK (AMQP10_FRAME_HEADER + 4U)
#define ERROR_TEXT_MAX (FRAME_SIZE_MIN - 112U)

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
    [AMQP10_FLOW] = {STR("amqp:flow:list"), "iIiiiiiioo", NULL},
    [AMQP10_TRANSFER] = {STR("amqp:transfer:list"), "Iizioob.oo", NULL},
    [AMQP10_DISPOSITION] = {STR("amqp:disposition:list"), "oIio.", NULL},
    [AMQP10_DETACH] = {STR("amqp:detach:list"), "Io.", "++"},
    [AMQP10_END] = {STR("amqp:end:list"), ".", ""},
    [AMQP10_CLOSE] = {STR("amqp:close:list"), ".", ""},
    [STATE_RECEIVED] = {STR("amqp:received:list"), "", NULL},
    [OUTCOME_ACCEPTED] = {STR("amqp:accepted:list"), "", NULL},
    [OUTCOME_REJECTED] = {STR("amqp:rejected:list"), "", NULL},
    [OUTCOME_RELEASED] = {STR("amqp:released:list"), "", NULL},
    [OUTCOME_MODIFIED] = {STR("amqp:modified:list"), "oom", NULL},
    [TERMINUS_SOURCE] = {STR("amqp:source:list"), "si..o.sm...", NULL},
    [TERMINUS_TARGET] = {STR("amqp:target:list"), "si..o..", NULL},
    [TERMINUS_COORDINATOR] = {STR("amqp:coordinator:list"), "", NULL},
    [AMQP10_SASL_MECHANISMS] = {STR("amqp:sasl-mechanisms:list"), "", NULL},
    [AMQP10_SASL_INIT] = {STR("amqp:sasl-init:list"), "Sz", NULL},
    [AMQP10_SASL_RESPONSE] = {STR("amqp:sasl-response:list"), "z", NULL},
    [AMQP10_SASL_OUTCOME] = {STR("amqp:sasl-outcome:list"), "B", NULL},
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
    return is_sasl ? fields->kind >= AMQP10_SASL_MECHANISMS : fields->kind <= AMQP10_CLOSE;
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

bool frame_is_end(const struct frame *frame, struct frame_error *error)
{
    enum composite kind = frame->fields.kind;
    struct amqp10_value fields[2];

    if (kind != AMQP10_DETACH && kind != AMQP10_END && kind != AMQP10_CLOSE)
        return false;
    amqp10_fields(&frame->fields.at[kind == AMQP10_DETACH ? DETACH_ERROR : 0], fields,
                  ARRAY_LEN(fields));
    *error = (struct frame_error){amqp10_text(&fields[0]), amqp10_text(&fields[1])};
    return true;
}

/* ---- writing ---- */

size_t fields_begin(struct writer *w, enum composite kind)
{
    amqp10_put_descriptor(w, (uint8_t)kind);
    return amqp10_begin(w, AMQP10_LIST);
}

void frame_begin(struct writer *w, enum composite kind, uint16_t channel)
{
    writer_u32(w, 0);
    writer_u8(w, DATA_OFFSET);
    writer_u8(w, kind >= AMQP10_SASL_MECHANISMS);
    writer_u16(w, channel);
    fields_begin(w, kind);
}

struct str frame_end(struct writer *w, uint32_t count)
{
    amqp10_end(w, LIST_MARK, count);
    BUG_ON(w->failed, "a frame of %u fields has no room", count);
    store_u32(w->start, (uint32_t)writer_len(w));
    return writer_text(w);
}

/* This runs for every message, so it writes at fixed offsets and skips the general encoder. */
void frame_put_transfer(uint8_t head[TRANSFER_HEAD_BYTES], const struct transfer *transfer)
{
    const uint8_t list[] = {CODE_DESCRIBED,
                            CODE_ULONG8,
                            AMQP10_TRANSFER,
                            CODE_LIST8,
                            TRANSFER_HEAD_BYTES - LIST_MARK - 1,
                            TRANSFER_MORE + 1};

    store_u32(head, TRANSFER_HEAD_BYTES + transfer->payload_bytes);
    store_u16(head + 4, DATA_OFFSET << 8);
    store_u16(head + 6, transfer->channel);
    memcpy(head + 8, list, sizeof list);
    head[14] = CODE_UINT;
    store_u32(head + 15, transfer->handle);
    head[19] = CODE_UINT;
    store_u32(head + 20, transfer->id);
    head[24] = CODE_BINARY8; /* delivery-tag */
    head[25] = sizeof transfer->id;
    store_u32(head + 26, transfer->id);
    head[30] = CODE_UINT0; /* message-format */
    head[31] = transfer->is_settled ? CODE_TRUE : CODE_FALSE;
    head[32] = transfer->has_more ? CODE_TRUE : CODE_FALSE;
}

struct str frame_error_text(const struct amqp10_error *error)
{
    return str_valid_utf8(str_of(error->text, strnlen(error->text, ERROR_TEXT_MAX)));
}

static void put_error_info(struct writer *w, const struct disposition *disposition)
{
    size_t mark = amqp10_begin(w, AMQP10_MAP);
    bool has_queue = disposition->queue.len > 0;

    if (has_queue) {
        amqp10_put_symbol(w, STR("queue"));
        amqp10_put_string(w, str_valid_utf8(disposition->queue));
    }
    amqp10_put_symbol(w, STR("reason"));
    amqp10_put_symbol(w, str_from_c(disposition->reason));
    amqp10_end(w, mark, has_queue ? 4 : 2);
}

static void put_error(struct writer *w, const struct disposition *disposition)
{
    size_t mark = fields_begin(w, AMQP10_ERROR);

    amqp10_put_symbol(w, str_from_c(disposition->error->condition));
    amqp10_put_string(w, frame_error_text(disposition->error));
    if (disposition->reason)
        put_error_info(w, disposition);
    amqp10_end(w, mark, disposition->reason ? 3 : 2);
}

static void put_outcome(struct writer *w, const struct disposition *disposition)
{
    if (disposition->error) {
        size_t mark = fields_begin(w, disposition->outcome);
        put_error(w, disposition);
        amqp10_end(w, mark, 1);
    } else {
        amqp10_put_descriptor(w, (uint8_t)disposition->outcome);
        writer_u8(w, CODE_LIST0);
    }
}

struct str frame_of_disposition(uint8_t bytes[FRAME_SIZE_MIN], uint16_t channel,
                                const struct disposition *disposition)
{
    struct writer w = writer_of(bytes, FRAME_SIZE_MIN);

    frame_begin(&w, AMQP10_DISPOSITION, channel);
    amqp10_put_boolean(&w, disposition->is_receiver);
    amqp10_put_number(&w, AMQP10_UINT, disposition->first);
    amqp10_put_number(&w, AMQP10_UINT, disposition->first + disposition->count - 1);
    amqp10_put_boolean(&w, !disposition->is_unsettled);
    put_outcome(&w, disposition);
    return frame_end(&w, DISPOSITION_STATE + 1);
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
