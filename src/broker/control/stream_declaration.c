/* SPDX-License-Identifier: Apache-2.0 */
/* An option is the argument of the same name with "x-" in front. */
#include "broker/control/stream_declaration.h"

#include "base/text.h"
#include "core/table.h"

#define LOCATOR "x-queue-leader-locator"

static const struct option {
    const char *argument;
    bool is_number;
    uint64_t least;
} known[] = {
    {"x-max-length-bytes", true, 0},
    {"x-max-age", false, 0},
    {"x-stream-max-segment-size-bytes", true, 0},
    {"x-stream-filter-size-bytes", true, 0},
    {"x-stream-initial-offset", true, 0},
    {"x-initial-cluster-size", true, 1},
    {LOCATOR, false, 0},
};

/* AMQP drops line breaks from names, so its clients could not use a stream that has one. */
int stream_name_check(struct str name, struct refusal *refusal)
{
    if (name.len == 0 || name.len > STREAM_NAME_MAX || !str_is_utf8(name) ||
        memchr(name.data, '\n', name.len) || memchr(name.data, '\r', name.len))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "a stream name must be 1 to %u bytes of UTF-8 without a line break",
                      STREAM_NAME_MAX);
    if (str_starts_with(name, STR("amq.")))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "stream name '%.*s' contains reserved prefix 'amq.*'", STR_ARG(name));
    return 0;
}

static bool put_option(struct writer *w, const struct option *option,
                       const struct table_value *value)
{
    uint64_t number;

    if (!option->is_number || value->tag != 'S')
        table_put(w, str_from_c(option->argument), value);
    else if (text_to_number(value->bytes, INT64_MAX, &number) && number >= option->least)
        table_put_i64(w, str_from_c(option->argument), (int64_t)number);
    else
        return false;
    return !w->failed;
}

int stream_arguments_make(struct str options, struct stream_arguments *out, struct refusal *refusal)
{
    struct writer w = writer_of(out->room, sizeof out->room);
    struct table_value value;

    table_put_longstr(&w, STR("x-queue-type"), STR("stream"));
    for (const struct option *option = known; option < known + ARRAY_LEN(known); option++) {
        const char *name = option->argument + strlen("x-");
        bool is_given = table_find(options, str_from_c(name), &value) ||
                        table_find(options, str_from_c(option->argument), &value);
        if (is_given && !put_option(&w, option, &value))
            return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                          "invalid value for the stream argument '%s'", name);
    }
    out->table = writer_text(&w);
    return 0;
}

void stream_arguments_balance(struct stream_arguments *arguments)
{
    size_t used = arguments->table.len;
    struct writer w = writer_of(arguments->room + used, sizeof arguments->room - used);
    struct table_value given;

    if (table_find(arguments->table, STR(LOCATOR), &given))
        return;
    table_put_longstr(&w, STR(LOCATOR), STR("balanced"));
    if (!w.failed) /* Only an invalid value is long enough to fill the room. */
        arguments->table.len += writer_len(&w);
}
