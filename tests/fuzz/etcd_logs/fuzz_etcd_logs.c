/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes a file of etcd's write-ahead log. The input is a row of records, type:8 length:8 data, which get frames with the
 * right checksums. The type 0 ends that row, and the rest of the input follows as it is. */
#include "cluster/etcd/member_wal.c"

/* A record of two bytes gets a frame of at most 24. */
#define GROWTH 12U

static void write_log(struct writer *w, struct cursor in)
{
    uint32_t crc = 0;
    uint8_t type;

    while ((type = cursor_u8(&in)) != 0) {
        struct str data = cursor_shortstr(&in);

        if (in.failed)
            return;
        write_frame(w, type, crc, data);
        crc = extend_crc(crc, data);
    }
    if (!in.failed)
        writer_str(w, cursor_str(&in, cursor_left(&in)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t room = GROWTH * size + 2 * (size_t)STATE_FRAME_BYTES_MAX;
    uint8_t *bytes = mem_alloc_zero(room);
    struct writer w = writer_of(bytes, room);
    struct wal_walk before = {0};
    struct wal_walk after = {0};
    FILE *file;
    int rc;

    write_log(&w, cursor_of(data, size));
    file = fmemopen(bytes, room, "r+");
    BUG_ON(!file, "no stream");
    rc = walk_file(&before, file);
    BUG_ON(commit_in(file) == 0 && rc != 0, "a damaged log is accepted");
    BUG_ON(walk_file(&after, file) != rc, "the log was readable, and is no longer");
    BUG_ON(after.term != before.term || after.vote != before.vote || after.commit < before.commit,
           "the member has forgotten its term, its vote or a commit");
    BUG_ON((after.end != before.end) != (after.commit != before.commit), "a frame is in vain");
    (void)fclose(file);
    mem_free(bytes);
    return 0;
}
