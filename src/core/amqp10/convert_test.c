/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the conversion: both round trips, and what is refused. */
#include "core/amqp10/convert.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/table.h"
#include "io/shard_fixture.h"

/* Sections, with the letters that their codes happen to be. */
#define HEADER "\0Sp\xC0\6\3\x41\x50\7\x52\x63"
#define FOR_ONE_HOP "\0Sq\xC1\5\2\xA3\1h\x40"
#define ANNOTATIONS "\0Sr\xC1\x08\2\xA3\3x-k\x53\5"
#define PROPERTIES "\0Ss\xC0\x17\5\x53\x2A\x40\x40\xA1\1s\xA1\x0D/queues/x%2Fy"
#define APPLICATION "\0St\xC1\6\2\xA1\1n\x54\xFF"
#define DATA "\0Su\xA0\2hi"
#define VALUE "\0Sw\xA1\2hi"
#define FOOTER "\0Sx\xC1\1\0"

struct fixture {
    struct shard_set *set;
    struct shard *shard;
    struct pool pool;
    uint8_t *bytes;
};

static int set_up(void **state)
{
    struct fixture *f = *state = mem_alloc_zero(sizeof *f);

    f->set = shards_open(1);
    f->shard = shards_go(f->set, 0);
    pool_init(&f->pool, sizeof(struct message_shared), 16);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(shards_settle(f->set), 0);
    pool_fini(&f->pool);
    shards_close(f->set);
    mem_free(f->bytes);
    mem_free(f);
    return 0;
}

/* Takes the message. */
static struct str encode(struct fixture *f, struct message message, enum amqp10_purpose purpose)
{
    size_t room = amqp10_sections_max(&message);
    struct writer w = writer_of(f->bytes = mem_resize(f->bytes, room), room);

    amqp10_write_sections(&w, &message, purpose);
    assert_false(w.failed);
    message_unref(f->shard, &f->pool, &message);
    return writer_text(&w);
}

static struct message through_stream(struct fixture *f, struct message message, struct str more)
{
    struct amqp10_incoming incoming = {.more_headers = more};

    assert_int_equal(amqp10_message_from_stored(f->shard, &f->pool,
                                                encode(f, message, AMQP10_TO_STORE), &incoming,
                                                &message),
                     0);
    return message;
}

static struct message publish(struct fixture *f, struct str encoded)
{
    struct amqp10_sections sections;
    struct message message;

    assert_int_equal(amqp10_sections_parse(encoded, &sections), 0);
    assert_int_equal(
        amqp10_message_new(f->shard, &f->pool, &sections, &(struct amqp10_incoming){0}, &message),
        0);
    return message;
}

static void assert_round_trip(struct fixture *f, struct content_props props, struct str body)
{
    uint8_t bytes[2][512];
    struct writer before = writer_of(bytes[0], sizeof bytes[0]);
    struct writer after = writer_of(bytes[1], sizeof bytes[1]);
    struct message message;

    content_props_write(&before, &props);
    message = image_new(f->shard, &f->pool,
                        &(struct message_draft){STR("x"), STR("\xFF"), writer_text(&before), body});
    message = through_stream(f, message, STR(""));
    assert_int_equal(content_props_parse(message_properties(&message), &props), 0);
    props.origin = STR("");
    content_props_write(&after, &props);
    assert_true(str_equals(writer_text(&before), writer_text(&after)));
    assert_true(str_equals(message_exchange(&message), STR("x")));
    assert_true(str_equals(message_routing_key(&message), STR("\xFF")));
    assert_int_equal(message.body_bytes, body.len);
    message_unref(f->shard, &f->pool, &message);
}

static void streams_keep_every_set_of_properties(void **state)
{
    struct content_props props = {
        .delivery_mode = 2,
        .priority = 9,
        .timestamp = 1700000000,
        .content_type = STR("a/b"),
        .content_encoding = STR("gzip"),
        .headers = STR("\3x-kb\xFF\1nS\0\0\0\1v"),
        .correlation_id = STR("urn:uuid:550e8400-e29b-41d4-a716-446655440000"),
        .reply_to = STR("/queues/a b"),
        .expiration = STR("500"),
        .message_id = STR(""),
        .type = STR("t"),
        .user_id = STR("u"),
        .app_id = STR("app"),
        .cluster_id = STR("c"),
    };

    for (unsigned flags = 0; flags <= CONTENT_HAS_ALL; flags += CONTENT_HAS_CLUSTER_ID) {
        props.flags = (uint16_t)flags;
        assert_round_trip(*state, props, STR("body"));
    }
}

static void streams_keep_odd_headers_and_long_bodies(void **state)
{
    static const char long_body[600000];
    const struct str headers[] = {
        STR(""),
        STR("\1nF\0\0\0\7\1mA\0\0\0\0"),
        STR("\1nD\2\0\0\1\1"),
        STR("\1nS\0\0\0\1\xFF"),
        STR("\12x-exchangeV"),
        STR("\7x-deathA\0\0\0\5F\0\0\0\0"),
    };

    for (size_t i = 0; i < ARRAY_LEN(headers); i++)
        assert_round_trip(
            *state, (struct content_props){.flags = CONTENT_HAS_HEADERS, .headers = headers[i]},
            STR(""));
    assert_round_trip(*state, (struct content_props){0}, str_of(long_body, sizeof long_body));
}

static void bare_messages_stay_as_they_are(void **state)
{
    const struct str all[] = {STR(DATA),       STR(DATA DATA),
                              STR(VALUE),      STR("\0Su\xB0\0\0\0\0"),
                              STR("\0Su\x40"), STR(PROPERTIES APPLICATION DATA FOOTER)};

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        struct message message =
            through_stream(*state, publish(*state, all[i]), STR("\17x-stream-offsetb\7"));
        struct str got = encode(*state, message, AMQP10_TO_DELIVER);
        struct amqp10_sections sections;
        struct amqp10_value annotations;
        assert_int_equal(amqp10_sections_parse(got, &sections), 0);
        assert_ptr_equal(sections.before_body.data + all[i].len, got.data + got.len);
        assert_memory_equal(sections.before_body.data, all[i].data, all[i].len);
        annotations = amqp10_decode(sections.annotations);
        assert_int_equal(amqp10_find(&annotations, STR("x-stream-offset")).integer, 7);
    }
}

static void sections_become_properties(void **state)
{
    struct fixture *f = *state;
    struct message message =
        publish(f, STR(HEADER FOR_ONE_HOP ANNOTATIONS PROPERTIES APPLICATION VALUE));
    struct content_props props;

    assert_int_equal(content_props_parse(message_properties(&message), &props), 0);
    assert_true(content_is_persistent(&props));
    assert_int_equal(props.priority, 7);
    assert_true(str_equals(props.expiration, STR("99")));
    assert_true(str_equals(props.message_id, STR("42")));
    assert_true(str_equals(props.reply_to, STR("x/y")));
    assert_true(str_equals(props.type, STR("amqp-1.0")));
    assert_true(str_equals(props.headers, STR("\3x-kl\0\0\0\0\0\0\0\5\1nI\xFF\xFF\xFF\xFF")));
    message_unref(f->shard, &f->pool, &message);
}

static void bad_sections_are_refused(void **state)
{
    const struct str all[] = {
        STR(""),
        STR("text"),
        STR(HEADER),
        STR(DATA HEADER),
        STR(VALUE VALUE),
        STR(DATA VALUE),
        STR(DATA "\0"),
        STR("\0Su\xA0\3hi"),
        STR("\0Sr\xC1\2\1\x40" DATA),
        STR("\0Ss\xC0\5\1\xE0\2\xFF\x40" DATA),
    };
    struct amqp10_sections sections;

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        assert_int_equal(amqp10_sections_parse(all[i], &sections), ERR_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(streams_keep_every_set_of_properties),
        cmocka_unit_test(streams_keep_odd_headers_and_long_bodies),
        cmocka_unit_test(bare_messages_stay_as_they_are),
        cmocka_unit_test(sections_become_properties),
        cmocka_unit_test(bad_sections_are_refused),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
