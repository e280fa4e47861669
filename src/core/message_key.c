/* SPDX-License-Identifier: Apache-2.0 */
/* A key is a hash of the value of the header x-deduplication-header. */
#include "core/message_key.h"

#include "core/message.h"
#include "core/table.h"

/* Any numbers, but always these: keys are in the log. */
#define FIRST_SEED 0x6475706C69636131U
#define SECOND_SEED 0x6475706C69636132U

/* Values are the same when they are the same Erlang term: whole numbers of any size, but not 1 and
 * 1.0, nor 1 and "1". */
struct message_key message_key_of(const struct table_value *value, struct str scope)
{
    const uint64_t second_seed = scope.len > 0 ? str_hash(scope, SECOND_SEED) : SECOND_SEED;
    uint8_t number[1 + 8 + 1];
    struct writer w = writer_of(number, sizeof number);
    struct str bytes;

    if (value->tag == 'S' || value->tag == 'x' || value->tag == 'A' || value->tag == 'F') {
        bytes = value->bytes;
    } else {
        bool is_real = value->tag == 'f' || value->tag == 'd';
        bool is_whole = table_tag_is_integer(value->tag) || value->tag == 'T';
        writer_u8(&w, is_whole ? 'l' : is_real ? 'd' : (uint8_t)value->tag);
        if (is_real)
            writer_bytes(&w, &value->real, sizeof value->real);
        else if (value->tag == 'T')
            writer_u64(&w, value->timestamp);
        else if (is_whole)
            writer_u64(&w, (uint64_t)value->integer);
        else if (value->tag == 't')
            writer_u8(&w, value->boolean);
        else if (value->tag == 'D')
            writer_u64(&w, (uint64_t)value->decimal.scale << 32 | value->decimal.digits);
        bytes = str_of(number, writer_len(&w));
    }
    return (struct message_key){{str_hash(bytes, FIRST_SEED ^ (bytes.data == (char *)number)) | 1,
                                 str_hash(bytes, second_seed)},
                                0};
}
