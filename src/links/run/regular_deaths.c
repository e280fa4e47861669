/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ 4 accepts a death with missing or further fields, but then disconnects each consumer of AMQP 0-9-1. */
#include "links/run/regular_deaths.h"

#include "base/text.h"

#define DEATHS STR("x-death")
#define EXPIRATION STR("original-expiration")
/* The required fields take less than this if their values are empty. */
#define EMPTY_DEATH_BYTES 128U

static const struct {
    const char *name;
    char tag;
} required[] = {{"queue", 'S'}, {"reason", 'S'},   {"count", 'l'},
                {"time", 'T'},  {"exchange", 'S'}, {"routing-keys", 'A'}};

static bool find_required(struct str death, size_t field, struct table_value *value)
{
    if (!table_find(death, str_from_c(required[field].name), value))
        return false;
    if (required[field].tag == 'l')
        return table_tag_is_integer(value->tag) && value->integer >= 0;
    return value->tag == required[field].tag && (value->tag != 'S' || str_is_utf8(value->bytes));
}

static bool find_expiration(struct str death, struct str *text)
{
    return table_find_longstr(death, EXPIRATION, text) &&
           text_to_number(*text, UINT32_MAX, &(uint64_t){0});
}

static bool is_regular(struct str death)
{
    struct table_value value;
    struct table_iter iter;
    struct str text;
    size_t count = 0;

    for (size_t i = 0; i < ARRAY_LEN(required); i++)
        if (!find_required(death, i, &value))
            return false;
    table_iter_init(&iter, death);
    while (table_next(&iter, &text, &value))
        count++;
    return count == ARRAY_LEN(required) + find_expiration(death, &text);
}

static struct table_value empty_value(char tag)
{
    if (tag == 'S' || tag == 'A')
        return (struct table_value){.tag = tag, .bytes = STR("")};
    return (struct table_value){.tag = tag, .integer = 0};
}

static void put_regular(struct writer *w, struct str death)
{
    struct table_value value;
    struct str expiration;
    size_t mark = array_begin_nested(w, 'F');

    for (size_t i = 0; i < ARRAY_LEN(required); i++) {
        if (!find_required(death, i, &value))
            value = empty_value(required[i].tag);
        table_put(w, str_from_c(required[i].name), &value);
    }
    if (find_expiration(death, &expiration))
        table_put_longstr(w, EXPIRATION, expiration);
    table_end(w, mark);
}

bool regular_deaths_apply(struct rewrite *rewrite, struct str *properties)
{
    struct content_props props;
    struct table_value deaths;
    struct table_value death;
    struct table_iter iter;
    size_t irregular = 0;
    size_t mark;

    if (content_props_parse(*properties, &props) != 0 ||
        !table_find(props.headers, DEATHS, &deaths) || deaths.tag != 'A')
        return false;
    table_iter_init(&iter, deaths.bytes);
    while (array_next(&iter, &death))
        irregular += death.tag == 'F' && !is_regular(death.bytes);
    if (irregular == 0 || !rewrite_begin(rewrite, *properties, irregular * EMPTY_DEATH_BYTES))
        return false;
    mark = table_begin_nested(&rewrite->headers, DEATHS, 'A');
    table_iter_init(&iter, deaths.bytes);
    while (array_next(&iter, &death))
        if (death.tag == 'F')
            put_regular(&rewrite->headers, death.bytes);
    table_end(&rewrite->headers, mark);
    *properties = rewrite_finish(rewrite);
    return true;
}
