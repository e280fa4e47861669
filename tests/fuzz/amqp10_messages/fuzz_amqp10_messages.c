/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the conversion of messages both ways, and the filters of streams on them. */
#include "base/bug.h"
#include "base/mem.h"
#include "core/amqp10/convert.h"
#include "core/amqp10/data_sections.h"
#include "core/amqp10/private.h"
#include "proto/amqp10/address.h"
#include "proto/amqp10/filter.h"

/* Any valid properties give valid sections within their room. `sent`: what they were made of, or NULL. */
static void to_sections(struct str properties, const struct amqp10_sections *sent,
                        enum amqp10_purpose purpose)
{
    struct str body = sent ? sent->body : STR("body");
    struct amqp10_outgoing outgoing = {.draft = {STR("x"), STR("k"), properties, body},
                                       .body_bytes = body.len,
                                       .purpose = purpose};
    size_t room = amqp10_head_max(&outgoing.draft) + body.len;
    struct writer w = writer_of(mem_alloc(room), room);
    struct str footer = amqp10_write_head(&w, &outgoing);
    struct amqp10_sections got;

    writer_str(&w, body);
    writer_str(&w, footer);
    BUG_ON(w.failed || amqp10_sections_parse(writer_text(&w), &got) != 0,
           "bad sections were written");
    BUG_ON(sent && !(str_equals(got.before_body, sent->before_body) && str_equals(got.body, body) &&
                     str_equals(got.footer, sent->footer)),
           "the bare message has changed");
    mem_free(w.start);
}

static void from_sections(const struct amqp10_sections *sections)
{
    size_t room = amqp10_properties_max(sections, STR(""));
    struct writer w = writer_of(mem_alloc(room), room);

    amqp10_write_properties(&w, sections, STR(""));
    BUG_ON(w.failed, "the properties have no room");
    to_sections(writer_text(&w), sections, AMQP10_TO_DELIVER);
    to_sections(writer_text(&w), sections, AMQP10_TO_STORE);
    mem_free(w.start);
}

static void join_and_split(const struct amqp10_sections *sent)
{
    struct amqp10_sections joined = *sent;
    void *memory = amqp10_join_data(&joined);
    struct str layout = amqp10_layout_behind(joined.annotations);
    size_t room = joined.before_body.len + joined.body.len + layout.len;
    struct writer w = writer_of(mem_alloc(room), room);

    writer_str(&w, joined.before_body);
    writer_str(&w, joined.body);
    amqp10_split_data(&w, layout, joined.body.len);
    BUG_ON(!str_equals(writer_text(&w),
                       str_of(sent->before_body.data, sent->before_body.len + sent->body.len)),
           "the data sections have changed");
    mem_free(w.start);
    mem_free(memory);
}

/* A stream client may store any bytes. */
static void remove_private_annotations(struct str entry)
{
    struct writer w = writer_of(mem_alloc(entry.len + 1), entry.len);

    amqp10_write_public(&w, entry);
    BUG_ON(w.failed, "an entry has grown");
    mem_free(w.start);
}

/* The footer of a message is taken for a filter set, its body for an expression. */
static void apply_filters(const struct amqp10_sections *sections)
{
    struct amqp10_value set = amqp10_decode(sections->footer);
    uint8_t bytes[512];
    struct writer arguments = writer_of(bytes, sizeof bytes);
    struct refusal refusal;
    struct filter filter = {0};
    const char *error;

    if (filter_read(&set, true, &filter, &arguments, &refusal) == 0)
        filter_matches(&filter, sections, 1);
    filter_fini(&filter);
    filter.sql = sql_compile(sections->body, &error);
    filter_matches(&filter, sections, 1);
    filter_fini(&filter);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str input = str_of(data, size);
    struct amqp10_sections sections;
    struct content_props props;
    struct amqp10_address address;

    if (amqp10_sections_parse(input, &sections) == 0) {
        from_sections(&sections);
        join_and_split(&sections);
        apply_filters(&sections);
    }
    remove_private_annotations(input);
    apply_filters(&(struct amqp10_sections){.body = input});
    if (content_props_parse(input, &props) == 0 && !content_has_private_parts(&props))
        to_sections(input, NULL, AMQP10_TO_STORE);
    if (amqp10_address_parse(input, &address))
        BUG_ON(!str_is_utf8(address.key) || address.key.len > UINT8_MAX, "a bad key was taken");
    return 0;
}
