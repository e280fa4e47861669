/* SPDX-License-Identifier: Apache-2.0 */
/* Escapes are read and written in all versions, as RabbitMQ does, although STOMP 1.0 has none. */
#include "proto/stomp/codec.h"

#include "base/text.h"

/* ---- headers ---- */

/* The byte that "\" and `letter` stand for; 0: none. */
static char unescape_letter(char letter)
{
    return letter == 'n'    ? '\n'
           : letter == 'r'  ? '\r'
           : letter == 'c'  ? ':'
           : letter == '\\' ? '\\'
                            : 0;
}

static struct str unescape(struct str text, struct writer *w, struct stomp_frame *frame)
{
    size_t start = writer_len(w);

    for (size_t i = 0; i < text.len; i++) {
        char byte = text.data[i];
        if (byte == '\\' && i + 1 < text.len && unescape_letter(text.data[i + 1]))
            byte = unescape_letter(text.data[++i]);
        else if (byte == '\\')
            frame->has_bad_escape = true;
        writer_u8(w, (uint8_t)byte);
    }
    return str_of(w->start + start, writer_len(w) - start);
}

static struct str next_line(struct str *head)
{
    struct str line = text_cut(head, '\n');

    if (line.len > 0 && line.data[line.len - 1] == '\r')
        line.len--;
    return line;
}

static enum stomp_status read_head(struct str head, struct stomp_frame *out)
{
    struct writer w = writer_of(out->unescaped, sizeof out->unescaped);
    bool has_escapes = memchr(head.data, '\\', head.len) != NULL;
    uint32_t lines = 0;

    out->command = next_line(&head);
    out->header_count = 0;
    out->has_bad_escape = false;
    for (struct str line = next_line(&head); line.len > 0; line = next_line(&head)) {
        struct str value = line;
        struct str name = text_cut(&value, ':');
        if (name.len == line.len)
            return STOMP_BAD_HEADER;
        if (++lines > STOMP_HEADERS_MAX)
            return STOMP_TOO_MANY_HEADERS;
        if (has_escapes) {
            name = unescape(name, &w, out);
            value = unescape(value, &w, out);
        }
        if (!stomp_header(out, name).data)
            out->headers[out->header_count++] = (struct stomp_header){name, value};
    }
    return STOMP_FRAME;
}

struct str stomp_header(const struct stomp_frame *frame, struct str name)
{
    for (uint32_t i = 0; i < frame->header_count; i++)
        if (str_equals(frame->headers[i].name, name))
            return frame->headers[i].value;
    return str_of(NULL, 0);
}

void stomp_trim_values(struct stomp_frame *frame)
{
    for (uint32_t i = 0; i < frame->header_count; i++)
        while (text_skip(&frame->headers[i].value, STR(" ")))
            continue;
}

bool stomp_number(struct str value, uint64_t max, uint64_t *out)
{
    value = text_trim(value);
    (void)text_skip(&value, STR("+"));
    return text_to_number(value, max, out);
}

/* Python's clients write "True". */
bool stomp_flag(const struct stomp_frame *frame, struct str name, bool otherwise)
{
    struct str value = stomp_header(frame, name);

    if (str_equals(value, STR("true")) || str_equals(value, STR("True")))
        return true;
    return otherwise && !str_equals(value, STR("false")) && !str_equals(value, STR("False"));
}

/* ---- frames ---- */

size_t stomp_padding(struct str input)
{
    size_t n = 0;

    while (n < input.len &&
           (input.data[n] == '\n' || input.data[n] == '\r' || input.data[n] == '\0'))
        n++;
    return n;
}

static enum stomp_status find_head(struct str input, struct stomp_scan *scan)
{
    size_t end = MIN(input.len, (size_t)STOMP_HEAD_MAX);
    const char *text = input.data;

    for (size_t i = scan->searched; i < end; i++) {
        if (text[i] == '\0')
            return STOMP_BAD_HEADER;
        if (text[i] == '\n' && i >= 2 &&
            (text[i - 1] == '\n' || (text[i - 1] == '\r' && text[i - 2] == '\n'))) {
            scan->searched = scan->head_size = i + 1;
            return STOMP_FRAME;
        }
    }
    scan->searched = end;
    return end == STOMP_HEAD_MAX ? STOMP_TOO_MANY_HEADERS : STOMP_INCOMPLETE;
}

static enum stomp_status read_new_head(struct str input, struct stomp_scan *scan,
                                       struct stomp_frame *out)
{
    enum stomp_status status = find_head(input, scan);
    struct str length;
    uint64_t body_size;

    if (status == STOMP_FRAME)
        status = read_head(str_of(input.data, scan->head_size), out);
    if (status != STOMP_FRAME)
        return status;
    length = stomp_header(out, STR("content-length"));
    /* Some clients copy all headers of a MESSAGE into its ACK, which has no body. */
    if (!length.data || !str_equals(out->command, STR("SEND")))
        return STOMP_FRAME;
    if (!stomp_number(length, SIZE_MAX / 2, &body_size))
        return STOMP_BAD_LENGTH;
    scan->size = scan->head_size + (size_t)body_size + 1;
    return STOMP_FRAME;
}

static enum stomp_status find_end(struct str input, struct stomp_scan *scan)
{
    if (scan->size == 0) {
        const char *end = memchr(input.data + scan->searched, '\0', input.len - scan->searched);
        scan->searched = input.len;
        if (!end)
            return STOMP_INCOMPLETE;
        scan->size = (size_t)(end - input.data) + 1;
    }
    if (scan->size > input.len)
        return STOMP_INCOMPLETE;
    return input.data[scan->size - 1] == '\0' ? STOMP_FRAME : STOMP_BAD_END;
}

enum stomp_status stomp_parse(struct str input, size_t size_max, struct stomp_scan *scan,
                              struct stomp_frame *out)
{
    bool is_new = scan->head_size == 0;
    enum stomp_status status = STOMP_FRAME;

    input.len = MIN(input.len, size_max);
    if (is_new)
        status = read_new_head(input, scan, out);
    if (status == STOMP_FRAME)
        status = find_end(input, scan);
    if (status == STOMP_INCOMPLETE && (input.len == size_max || scan->size > size_max))
        return STOMP_TOO_LARGE;
    if (status != STOMP_FRAME)
        return status;
    out->size = scan->size;
    out->body = str_of(input.data + scan->head_size, scan->size - scan->head_size - 1);
    return is_new ? STOMP_FRAME : read_head(str_of(input.data, scan->head_size), out);
}

const char *stomp_status_text(enum stomp_status status)
{
    static const char *const texts[] = {
        [STOMP_FRAME] = "The frame is complete",
        [STOMP_INCOMPLETE] = "The frame is incomplete",
        [STOMP_TOO_LARGE] = "The frame is larger than max_frame_size",
        [STOMP_TOO_MANY_HEADERS] =
            "The frame has more than 128 headers, or more than 64 KiB of them",
        [STOMP_BAD_HEADER] = "Headers must be lines of name:value, followed by an empty line",
        [STOMP_BAD_LENGTH] = "Header 'content-length' is not a number",
        [STOMP_BAD_END] = "No NUL byte follows the body of 'content-length' bytes",
    };
    return texts[status];
}

/* ---- writing ---- */

void stomp_put_escaped(struct writer *w, struct str text)
{
    static const uint8_t letters[256] = {
        ['\n'] = 'n', ['\r'] = 'r', [':'] = 'c', ['\\'] = '\\', [0] = '0'};
    size_t start = 0;

    for (size_t i = 0; i < text.len; i++) {
        uint8_t letter = letters[(uint8_t)text.data[i]];
        if (LIKELY(letter == 0))
            continue;
        writer_bytes(w, text.data + start, i - start);
        if (text.data[i] != '\0')
            writer_bytes(w, (uint8_t[]){'\\', letter}, 2);
        start = i + 1;
    }
    writer_bytes(w, text.data + start, text.len - start);
}

void stomp_put_decimal(struct writer *w, uint64_t number)
{
    char digits[20];
    size_t at = sizeof digits;

    do {
        digits[--at] = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    writer_bytes(w, digits + at, sizeof digits - at);
}

void stomp_put_header(struct writer *w, struct str name, struct str value)
{
    stomp_put_escaped(w, name);
    writer_u8(w, ':');
    stomp_put_escaped(w, value);
    writer_u8(w, '\n');
}

void stomp_put_number(struct writer *w, struct str name, uint64_t number)
{
    stomp_put_escaped(w, name);
    writer_u8(w, ':');
    stomp_put_decimal(w, number);
    writer_u8(w, '\n');
}
