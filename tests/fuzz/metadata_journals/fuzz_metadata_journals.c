/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the journal of a node with an external etcd. The input is a row of contents, length:16 bytes, which become records with
 * the right checksums. The length 0 ends that row, and the rest of the input follows as it is. */
#include "cluster/metadata/metadata_journal.c"

#define HISTORY 7U

static struct str take_content(struct cursor *in)
{
    return cursor_str(in, cursor_u16(in));
}

static struct journal_batch write_journal(struct cursor in)
{
    struct journal_batch batch = first_batch(HISTORY, 1, take_content(&in));
    struct str content;
    struct writer w;

    for (uint64_t place = 2; (content = take_content(&in)).len > 0; place++)
        put_record(&batch, place, content);
    content = cursor_str(&in, cursor_left(&in));
    w = extend(&batch, content.len);
    writer_str(&w, content);
    return batch;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct journal_batch batch = write_journal(cursor_of(data, size));
    struct journaled_metadata found;
    struct journaled_metadata again;

    if (read_content(str_of(batch.bytes, batch.len), HISTORY, &found) == 0) {
        mem_free(batch.bytes);
        batch = first_batch(HISTORY, found.place, found.state);
        BUG_ON(read_content(str_of(batch.bytes, batch.len), HISTORY, &again) != 0,
               "the snapshot of a journal cannot be read");
        BUG_ON(again.place != found.place || again.ignored_bytes != 0, "a record is not whole");
        str_free(found.state);
        str_free(again.state);
    }
    mem_free(batch.bytes);
    return 0;
}
