/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL does the arithmetic. Its calls fail here only when memory is exhausted. */
#include "core/amqp10/sql_wide.h"

#include "base/bug.h"

#include <openssl/bn.h>

#define NO_MEMORY "OpenSSL has no memory for a large integer"
/* The MPI format is a length and a big-endian magnitude, whose first bit is the sign. */
#define MPI_LENGTH_BYTES 4U
#define MPI_SIGN 0x80U
#define LONG_BITS 63

static BIGNUM *new_number(const struct amqp10_value *value)
{
    bool is_negative = value->type == AMQP10_LONG && value->integer < 0;
    uint8_t magnitude[sizeof(uint64_t)];
    BIGNUM *number;

    store_u64(magnitude, is_negative ? 0 - value->number : value->number);
    number = value->bytes.len > 0
                 ? BN_mpi2bn((const uint8_t *)value->bytes.data, (int)value->bytes.len, NULL)
                 : BN_bin2bn(magnitude, sizeof magnitude, NULL);
    BUG_ON(!number, NO_MEMORY);
    if (is_negative)
        BN_set_negative(number, 1);
    return number;
}

static struct amqp10_value wide_of(const BIGNUM *number, uint8_t *room)
{
    return (struct amqp10_value){.type = AMQP10_ULONG,
                                 .bytes = str_of(room, (size_t)BN_bn2mpi(number, room))};
}

static struct amqp10_value value_of(const BIGNUM *number, struct arena *results)
{
    uint8_t bytes[sizeof(uint64_t)];

    if (BN_num_bits(number) > LONG_BITS)
        return wide_of(number, arena_take(results, (size_t)BN_bn2mpi(number, NULL)));
    (void)BN_bn2binpad(number, bytes, sizeof bytes);
    return (struct amqp10_value){.type = AMQP10_LONG,
                                 .number = BN_is_negative(number) ? 0 - load_u64(bytes)
                                                                  : load_u64(bytes)};
}

struct amqp10_value sql_wide_parse(const char *digits, struct writer *w)
{
    struct amqp10_value value;
    BIGNUM *number = NULL;

    BUG_ON(!BN_dec2bn(&number, digits), NO_MEMORY);
    value = wide_of(number, writer_reserve(w, (size_t)BN_bn2mpi(number, NULL)));
    BUG_ON(w->failed, "an integer takes more room than its digits");
    BN_free(number);
    return value;
}

long double sql_wide_to_real(const struct amqp10_value *wide)
{
    const uint8_t *bytes = (const uint8_t *)wide->bytes.data;
    long double real;

    if (wide->bytes.len <= MPI_LENGTH_BYTES)
        return (long double)wide->number;
    real = bytes[MPI_LENGTH_BYTES] & ~MPI_SIGN;
    for (size_t i = MPI_LENGTH_BYTES + 1; i < wide->bytes.len; i++)
        real = real * (UINT8_MAX + 1) + bytes[i];
    return bytes[MPI_LENGTH_BYTES] & MPI_SIGN ? -real : real;
}

int sql_wide_compare(const struct amqp10_value *a, const struct amqp10_value *b)
{
    BIGNUM *left = new_number(a);
    BIGNUM *right = new_number(b);
    int order = BN_cmp(left, right);

    BN_free(left);
    BN_free(right);
    return order;
}

static bool calculate(enum sql_kind how, BIGNUM *left, const BIGNUM *right, BN_CTX *scratch)
{
    switch (how) {
    case SQL_PLUS:
        return BN_add(left, left, right);
    case SQL_MINUS:
        return BN_sub(left, left, right);
    case SQL_TIMES:
        return BN_mul(left, left, right, scratch);
    default:
        return BN_mod(left, left, right, scratch);
    }
}

struct amqp10_value sql_wide_calculate(enum sql_kind how, const struct amqp10_value *a,
                                       const struct amqp10_value *b, struct arena *results)
{
    BIGNUM *left = new_number(a);
    BIGNUM *right = new_number(b);
    BN_CTX *scratch = BN_CTX_new();
    struct amqp10_value result;

    BUG_ON(!scratch || !calculate(how, left, right, scratch), NO_MEMORY);
    result = value_of(left, results);
    BN_CTX_free(scratch);
    BN_free(left);
    BN_free(right);
    return result;
}
