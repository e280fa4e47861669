/* SPDX-License-Identifier: Apache-2.0 */
/* Each frame is written anew with only the fields that a shovel needs, so Proton decodes nothing of a stranger's. */
#include "links/client/amqp10_screen.h"

#include "base/err.h"
#include "proto/amqp10/frame.h"

#include <stdio.h>

static_assert(SCREEN_HEAD_MAX >= FRAME_STRIPPED_MAX, "room for the longest name of a link");

/* A letter for each field: + as it is, - left out, c channel 0, h handle 0, t terminus, s delivery state. */
static const char *const kept_fields[] = {
    [AMQP10_OPEN] = "--+-+",   [AMQP10_BEGIN] = "c+++",          [AMQP10_ATTACH] = "+h+--tt--+",
    [AMQP10_FLOW] = "++++h++", [AMQP10_TRANSFER] = "h+--++---+", [AMQP10_DISPOSITION] = "++++s",
};

/* ---- writing ---- */

/* Only that it is there matters. */
static void put_terminus(struct writer *w)
{
    size_t mark = fields_begin(w, TERMINUS_TARGET);

    amqp10_put_string(w, STR("-"));
    amqp10_end(w, mark, 1);
}

/* UNKNOWN_COMPOSITE: it is no delivery state. */
static enum composite state_of(const struct amqp10_value *value)
{
    struct fields state;

    fields_read(value, &state);
    return state.kind >= STATE_RECEIVED && state.kind <= OUTCOME_MODIFIED ? state.kind
                                                                          : UNKNOWN_COMPOSITE;
}

static void put_field(struct writer *w, char letter, const struct amqp10_value *value)
{
    if (letter == 'c')
        amqp10_put_number(w, AMQP10_USHORT, 0);
    else if (letter == '-' || value->type == AMQP10_NULL)
        amqp10_put_null(w);
    else if (letter == 'h')
        amqp10_put_number(w, AMQP10_UINT, 0);
    else if (letter == 't')
        put_terminus(w);
    else if (letter == 's')
        amqp10_end(w, fields_begin(w, state_of(value)), 0);
    else
        writer_str(w, value->encoded);
}

static void write_head(const struct fields *fields, struct screened_frame *out)
{
    const char *letters = kept_fields[fields->kind];
    struct writer w = writer_of(out->head, sizeof out->head);
    uint32_t i;

    frame_begin(&w, fields->kind, 0);
    for (i = 0; letters[i]; i++)
        put_field(&w, letters[i], &fields->at[i]);
    out->head_len = frame_end(&w, i).len;
}

/* ---- checking ---- */

static int reject(struct screened_frame *out, const char *reason)
{
    snprintf(out->reason, sizeof out->reason, "%s", reason);
    return ERR_REFUSED;
}

static int explain_end(const struct frame_error *error, struct screened_frame *out)
{
    if (error->condition.len == 0)
        return reject(out, "the server has closed the link");
    snprintf(out->reason, sizeof out->reason, "%.*s - %.*s", STR_ARG(error->condition),
             STR_ARG(error->text));
    return ERR_REFUSED;
}

static bool is_expected(struct amqp10_screen *screen, const struct frame *frame)
{
    bool was_in_message = screen->is_in_message;

    switch (frame->fields.kind) {
    case AMQP10_OPEN:
        return screen->step++ == SCREEN_OPEN &&
               frame_number_or(frame, OPEN_FRAME_MAX, UINT32_MAX) >= FRAME_SIZE_MIN;
    case AMQP10_BEGIN:
        return screen->step++ == SCREEN_BEGIN;
    case AMQP10_ATTACH:
        screen->server_sends = !frame_number(frame, ATTACH_IS_RECEIVER);
        return screen->step++ == SCREEN_ATTACH;
    case AMQP10_FLOW:
        return screen->step > SCREEN_BEGIN;
    case AMQP10_DISPOSITION:
        return screen->step > SCREEN_BEGIN &&
               (!frame_has(frame, DISPOSITION_STATE) ||
                state_of(&frame->fields.at[DISPOSITION_STATE]) != UNKNOWN_COMPOSITE);
    case AMQP10_TRANSFER:
        screen->is_in_message =
            frame_number(frame, TRANSFER_MORE) && !frame_number(frame, TRANSFER_ABORTED);
        return screen->server_sends && (was_in_message || frame_has(frame, TRANSFER_ID));
    default:
        return false;
    }
}

static int screen_body(struct amqp10_screen *screen, const struct frame *frame,
                       struct screened_frame *out)
{
    enum composite kind = frame->fields.kind;
    struct frame_error error;

    out->original = *frame;
    if (kind == UNKNOWN_COMPOSITE) {
        out->payload = AMQP10_EMPTY_FRAME;
        return 0;
    }
    if (frame_is_end(frame, &error))
        return explain_end(&error, out);
    if (!is_expected(screen, frame))
        return reject(out, "the server sent an unexpected frame");
    out->is_transfer = kind == AMQP10_TRANSFER;
    if (out->is_transfer)
        out->payload = frame->payload;
    write_head(&frame->fields, out);
    return 0;
}

int amqp10_screen_frame(struct amqp10_screen *screen, struct str input, struct screened_frame *out)
{
    struct frame frame;
    enum frame_status status = frame_read(input, SCREEN_FRAME_MAX, &frame);

    if (status == FRAME_INCOMPLETE)
        return ERR_AGAIN;
    *out = (struct screened_frame){.used = frame.size};
    if (screen->step == SCREEN_HEADER && str_starts_with(input, AMQP10_PROTOCOL_HEADER)) {
        screen->step++;
        out->payload = AMQP10_PROTOCOL_HEADER;
        out->used = out->payload.len;
        return 0;
    }
    if (screen->step == SCREEN_HEADER || status == FRAME_BAD_HEADER)
        return reject(out, "the server does not speak AMQP 1.0, or needs SASL");
    return status == FRAME_COMPLETE ? screen_body(screen, &frame, out)
                                    : reject(out, "the server sent a malformed frame");
}
