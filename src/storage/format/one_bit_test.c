/* SPDX-License-Identifier: Apache-2.0 */
/* Each bit of each thing with a checksum is flipped in turn and found again; two bits are never taken for one. */
#include "storage/format/one_bit.h"

#include "storage/format/format.h"
#include "storage/format/summed_json.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define BYTES 200U
#define PAYLOAD_BYTES 96U
#define SEED 4711U

static void fill(uint8_t data[BYTES])
{
    for (size_t i = 0; i < BYTES; i++)
        data[i] = (uint8_t)(i * 37);
}

static void check_bits(const uint8_t whole[BYTES], size_t first, size_t end,
                       uint64_t (*repair)(uint8_t *data))
{
    uint8_t data[BYTES];

    for (uint64_t bit = 8 * first; bit < 8 * end; bit++) {
        memcpy(data, whole, BYTES);
        bit_flip(data, bit);
        assert_int_equal(repair(data), bit);
        assert_memory_equal(data, whole, BYTES);
        if (bit == 8 * first)
            continue;
        bit_flip(data, bit);
        bit_flip(data, 8 * first);
        assert_int_equal(repair(data), NO_BIT);
    }
}

static uint64_t repair_batch(uint8_t *data)
{
    return batch_header_repair(data, SEED);
}

static uint64_t repair_part(uint8_t *data)
{
    return part_repair(data, BYTES, SEED, true);
}

static uint64_t repair_frame(uint8_t *data)
{
    return frame_repair(data, BYTES);
}

static void test_a_batch_header(void **state)
{
    uint8_t data[BYTES];
    (void)state;

    fill(data);
    batch_header_write(&(struct batch_header){1, 2, 3, 4, 5}, SEED, data);
    check_bits(data, 0, BATCH_HEADER_BYTES, repair_batch);
}

/* The last four bytes of its header are not under the CRC. */
static void test_a_part(void **state)
{
    uint8_t data[BYTES];
    (void)state;

    fill(data);
    part_header_write(&(struct part_header){7, PAYLOAD_BYTES, 1, 0}, SEED, data);
    check_bits(data, 0, PART_HEADER_BYTES - 4, repair_part);
    check_bits(data, PART_HEADER_BYTES, PART_HEADER_BYTES + PAYLOAD_BYTES, repair_part);
}

/* Damage that gives the CRC of one flipped bit is made by adding a multiple of the polynomial to that bit. */
static void test_a_torn_part_does_not_pass_for_a_flipped_bit(void **state)
{
    static const uint8_t polynomial[] = {0xF1, 0x76, 0xEC, 0x05, 0x01};
    uint8_t data[BYTES];
    (void)state;

    fill(data);
    part_header_write(&(struct part_header){7, PAYLOAD_BYTES, 1, 0}, SEED, data);
    for (size_t i = 0; i < sizeof polynomial; i++)
        data[PART_HEADER_BYTES + i] ^= polynomial[i];
    bit_flip(data, 8 * (PART_HEADER_BYTES + 20));
    assert_true(part_repair(data, BYTES, SEED, true) == NO_BIT);
    assert_true(part_repair(data, BYTES, SEED, false) == NO_BIT);
    memset(data + PART_CHECKED_BYTES, 0, PART_HEADER_BYTES - PART_CHECKED_BYTES); /* as in 0.11.0 */
    assert_true(part_repair(data, BYTES, SEED, true) == NO_BIT);
    assert_true(part_repair(data, BYTES, SEED, false) != NO_BIT);
}

static void test_a_frame(void **state)
{
    uint8_t data[BYTES];
    (void)state;

    fill(data);
    frame_header_write(&(struct frame_header){7, 3, PAYLOAD_BYTES, FRAME_RECORDS, 0}, data);
    check_bits(data, 0, FRAME_HEADER_BYTES + PAYLOAD_BYTES, repair_frame);
}

static void test_json(void **state)
{
    struct str whole = summed_json_write(STR("{\"cluster\": 4711, \"nodes\": [\"rabbit@a\"]}"));
    char text[BYTES];
    (void)state;

    memcpy(text, whole.data, whole.len);
    assert_false(summed_json_repair(text, whole.len));
    for (uint64_t bit = 0; bit < 8 * whole.len; bit++) {
        bit_flip((uint8_t *)text, bit);
        assert_false(summed_json_is_whole(str_of(text, whole.len)));
        assert_true(summed_json_repair(text, whole.len));
        assert_memory_equal(text, whole.data, whole.len);
    }
    str_free(whole);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_batch_header),
        cmocka_unit_test(test_a_part),
        cmocka_unit_test(test_a_torn_part_does_not_pass_for_a_flipped_bit),
        cmocka_unit_test(test_a_frame),
        cmocka_unit_test(test_json),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
