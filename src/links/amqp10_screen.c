/* SPDX-License-Identifier: Apache-2.0 */
/* Each performative is written anew with only the fields that a shovel needs, so Proton decodes nothing of a stranger's. */
#include "links/amqp10_screen.h"

#include "base/err.h"
#include "core/amqp10/types.h"

#include <ctype.h>
#include <stdio.h>

#define PROTOCOL_HEADER STR("AMQP\0\1\0\0")
#define FRAME_HEAD_BYTES 8U
#define FRAME_MIN 512U
#define FIELDS_MAX 10U
#define FIRST_CODE 0x10U
#define STATE_RECEIVED 0x23U
#define TARGET 0x29U

enum performative { OPEN, BEGIN, ATTACH, FLOW, TRANSFER, DISPOSITION, DETACH, END, CLOSE, UNKNOWN };

/* A letter for each field: u uint, c channel, b boolean, s string, h handle, t terminus, d delivery state, - left out.
 * Capitals are mandatory. */
static const struct {
    const char *name;
    const char *fields;
} performatives[] = {
    {"amqp:open:list", "--u-u"},
    {"amqp:begin:list", "CUUU"},
    {"amqp:attach:list", "SHB--tt--u"},
    {"amqp:flow:list", "uUUUhuu"},
    {"amqp:transfer:list", "Hu--bb---b"},
    {"amqp:disposition:list", "BUubd"},
    {"amqp:detach:list", ""},
    {"amqp:end:list", ""},
    {"amqp:close:list", ""},
};

static enum performative kind_of(const struct amqp10_value *list)
{
    enum performative kind = OPEN;

    while (kind < UNKNOWN &&
           !amqp10_is_described_as(list, FIRST_CODE + kind, str_from_c(performatives[kind].name)))
        kind++;
    return list->type == AMQP10_LIST ? kind : UNKNOWN;
}

/* ---- writing ---- */

/* Only that it is there matters. */
static void put_terminus(struct writer *w)
{
    size_t mark;

    amqp10_put_descriptor(w, TARGET);
    mark = amqp10_begin(w, AMQP10_LIST);
    amqp10_put_string(w, STR("-"));
    amqp10_end(w, mark, 1);
}

static bool put_state(struct writer *w, const struct amqp10_value *state)
{
    static const char *const names[] = {"amqp:received:list", "amqp:accepted:list",
                                        "amqp:rejected:list", "amqp:released:list",
                                        "amqp:modified:list"};

    for (unsigned i = 0; i < ARRAY_LEN(names); i++)
        if (amqp10_is_described_as(state, STATE_RECEIVED + i, str_from_c(names[i]))) {
            amqp10_put_descriptor(w, (uint8_t)(STATE_RECEIVED + i));
            amqp10_end(w, amqp10_begin(w, AMQP10_LIST), 0);
            return true;
        }
    return false;
}

/* False: it has another type. */
static bool put_field(struct writer *w, char letter, const struct amqp10_value *value)
{
    switch (value->type == AMQP10_NULL ? '-' : tolower(letter)) {
    case 'u':
    case 'h':
        amqp10_put_number(w, AMQP10_UINT, tolower(letter) == 'h' ? 0 : (uint32_t)value->number);
        return value->type == AMQP10_UINT;
    case 'c':
        amqp10_put_number(w, AMQP10_USHORT, 0);
        return value->type == AMQP10_USHORT;
    case 'b':
        amqp10_put_boolean(w, value->number != 0);
        return value->type == AMQP10_BOOLEAN;
    case 's':
        amqp10_put_string(w, amqp10_text(value));
        return amqp10_is_text(value);
    case 't':
        put_terminus(w);
        return true;
    case 'd':
        return put_state(w, value);
    default:
        amqp10_put_null(w);
        return !isupper(letter);
    }
}

/* Without `fields` the frame is empty: a heartbeat. */
static bool write_head(enum performative kind, const struct amqp10_value *fields,
                       struct screened_frame *out)
{
    struct writer w = writer_of(out->head, sizeof out->head);
    struct writer size = w;

    writer_str(&w, STR("\0\0\0\0\2\0\0\0")); /* size, data offset, type, channel */
    if (fields) {
        const char *letters = performatives[kind].fields;
        size_t mark;
        amqp10_put_descriptor(&w, (uint8_t)(FIRST_CODE + kind));
        mark = amqp10_begin(&w, AMQP10_LIST);
        for (size_t i = 0; letters[i]; i++)
            if (!put_field(&w, letters[i], &fields[i]))
                return false;
        amqp10_end(&w, mark, (uint32_t)strlen(letters));
    }
    out->head_len = writer_len(&w);
    writer_u32(&size, (uint32_t)(out->head_len + out->payload.len));
    return !w.failed;
}

/* ---- checking ---- */

static int reject(struct screened_frame *out, const char *reason)
{
    snprintf(out->reason, sizeof out->reason, "%s", reason);
    return ERR_REFUSED;
}

static int explain_end(const struct amqp10_value *error, struct screened_frame *out)
{
    struct amqp10_value fields[2]; /* condition, description */

    amqp10_fields(error, fields, ARRAY_LEN(fields));
    if (!amqp10_is_text(&fields[0]))
        return reject(out, "the server has closed the link");
    snprintf(out->reason, sizeof out->reason, "%.*s - %.*s", STR_ARG(fields[0].bytes),
             STR_ARG(amqp10_text(&fields[1])));
    return ERR_REFUSED;
}

static bool is_in_order(struct amqp10_screen *screen, enum performative kind,
                        const struct amqp10_value *fields)
{
    bool was_in_message = screen->is_in_message;

    if (kind == ATTACH)
        screen->server_sends = !fields[2].number; /* role */
    if (kind == OPEN && fields[2].type != AMQP10_NULL && fields[2].number < FRAME_MIN)
        return false;
    if (kind <= ATTACH)
        return screen->step++ == kind + 1;
    if (kind != TRANSFER)
        return screen->step > BEGIN + 1;
    screen->is_in_message = fields[5].number && !fields[9].number; /* more, aborted */
    return screen->server_sends &&
           (was_in_message || fields[1].type != AMQP10_NULL); /* delivery-id */
}

static int screen_body(struct amqp10_screen *screen, struct cursor body, struct screened_frame *out)
{
    struct amqp10_value fields[FIELDS_MAX];
    struct amqp10_value list;
    enum performative kind = amqp10_read(&body, &list) ? kind_of(&list) : UNKNOWN;

    amqp10_fields(&list, fields, FIELDS_MAX);
    if (kind == DETACH || kind == END || kind == CLOSE)
        return explain_end(&fields[kind == DETACH ? 2 : 0], out);
    out->is_transfer = kind == TRANSFER;
    if (out->is_transfer)
        out->payload = cursor_str(&body, cursor_left(&body));
    if (kind == UNKNOWN || !write_head(kind, fields, out) || !is_in_order(screen, kind, fields))
        return reject(out, "the server sent a malformed or unexpected frame");
    return 0;
}

int amqp10_screen_frame(struct amqp10_screen *screen, struct str input, struct screened_frame *out)
{
    struct cursor in = cursor_of_str(input);
    size_t size = cursor_u32(&in);
    size_t offset = (size_t)cursor_u8(&in) * 4;

    *out = (struct screened_frame){.used = size};
    if (input.len < FRAME_HEAD_BYTES)
        return ERR_AGAIN;
    if (screen->step == 0 && str_starts_with(input, PROTOCOL_HEADER)) {
        screen->step++;
        out->used = PROTOCOL_HEADER.len;
        out->payload = PROTOCOL_HEADER;
        return 0;
    }
    if (screen->step == 0 || size > SCREEN_FRAME_MAX || offset < FRAME_HEAD_BYTES || offset > size)
        return reject(out, "the server does not speak AMQP 1.0, or needs SASL");
    if (input.len < size)
        return ERR_AGAIN;
    if (offset < size)
        return screen_body(screen, cursor_of(input.data + offset, size - offset), out);
    write_head(UNKNOWN, NULL, out);
    return 0;
}
