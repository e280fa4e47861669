/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes what reads and repairs damaged files. The checksums are computed here, before the damage is done. */
#include "checks.h"
#include "base/bug.h"
#include "base/mem.h"
#include "core/recovery/doubt.h"
#include "storage/format/one_bit.h"
#include "storage/format/summed_json.h"
#include "storage/log/log_internal.h"
#include "storage/log/newest.h"
#include "storage/log/newest_batch.h"
#include "storage/log/salvage.h"
#include "storage/sim/disk_memory.h"
#include "storage/stream/archive_internal.h"
#include "storage/stream/mend.h"

/* These files have private parsers. */
#include "core/recovery/dropped_write.c"
#include "storage/log/lost_header.c"

#define SEED 42U
#define PART_NUMBER 1U
/* A repair tries 5,000 headers, so only the inputs with this first byte get one. */
#define WITH_REPAIR 'r'

static int replay_record(void *recovery, uint64_t id, const struct record_header *header,
                         const uint8_t *payload)
{
    (void)count_record(&(struct search){.recovery = recovery}, id, header, payload);
    return recovery_record(recovery, id, header, payload);
}

static void salvage(uint8_t *part, uint32_t size, bool repairs)
{
    static struct log log;
    struct damaged_part damaged;
    struct recovery recovery;
    uint64_t lost_bytes = 0;

    recovery_init(&recovery);
    recovery.recovers = true;
    recovery_salvage_from(&recovery, &log);
    recovery.log = NULL; /* This log only holds the rules. */
    repairs = repairs && salvage_repair(&log.salvage, part, size, SEED) != NO_BYTE;
    damaged = salvage_examine(&log.salvage, part, size, SEED, PART_NUMBER);
    BUG_ON(repairs && !damaged.is_proven && part_difference(part, SEED) != 0,
           "no checksum agrees with a repair");
    BUG_ON(salvage_walk(&log.salvage, &damaged, part, &lost_bytes, replay_record, &recovery) != 0 &&
               recovery.reason[0] == '\0',
           "a record is refused without a reason");
    BUG_ON(lost_bytes > size, "more is lost than the part has");
    recovery_finish(&recovery);
    recovery_free(&recovery);
}

/* The input is mode:8 offset:16 mask:8 and then the records. */
void check_damaged_part(struct str bytes)
{
    struct cursor in = cursor_of_str(bytes);
    bool repairs = cursor_u8(&in) == WITH_REPAIR;
    uint16_t offset = cursor_u16(&in);
    uint8_t mask = cursor_u8(&in);
    const struct part_header header = {
        .number = PART_NUMBER, .bytes = (uint32_t)cursor_left(&in) / RECORD_ALIGN * RECORD_ALIGN};
    uint32_t size = PART_HEADER_BYTES + header.bytes;
    uint8_t *part;

    if (header.bytes == 0)
        return;
    part = mem_alloc(size);
    memcpy(part + PART_HEADER_BYTES, in.pos, header.bytes);
    part_header_write(&header, SEED, part);
    part[offset % size] ^= mask;
    salvage(part, size, repairs);
    mem_free(part);
}

/* The first two bytes also choose the bit that flips. */
void check_summed_json(struct str bytes)
{
    struct str whole;
    char *text;

    if (bytes.len < sizeof(uint16_t))
        return;
    whole = summed_json_write(bytes);
    text = mem_alloc(whole.len);
    (void)summed_json_repair(memcpy(text, bytes.data, bytes.len), bytes.len);
    bit_flip(memcpy(text, whole.data, whole.len), load_u16(bytes.data) % (8 * whole.len));
    BUG_ON(!summed_json_repair(text, whole.len) || !str_equals(str_of(text, whole.len), whole),
           "a flipped bit is not repaired");
    mem_free(text);
    str_free(whole);
}

/* Gives the leading chunks their checksums, and returns their size. */
static size_t seal_chunks(uint8_t *chunks, size_t len)
{
    for (size_t at = 0;;) {
        size_t bytes = chunk_claimed_bytes(str_of(chunks + at, len - at));
        struct chunk_header header;

        if (bytes == 0 || bytes > len - at)
            return at;
        header = chunk_header_read(chunks + at);
        chunk_seal(chunks + at, &header, at);
        at += bytes;
    }
}

static struct disk *disk_with_file(const char *name, const uint8_t *content, size_t len)
{
    struct disk *disk = disk_memory_new();
    struct disk_file *file;

    BUG_ON(disk_open(disk, name, DISK_CREATE, &file) != 0 || disk_write(file, content, len, 0) != 0,
           "cannot write the file");
    disk_close(file);
    return disk;
}

/* The input is offset:8 mask:8, the header of the file, and then its chunks. */
void check_stream_file(struct str bytes)
{
    uint8_t content[DISK_ALIGN + UINT8_MAX + 1] = {0};
    struct cursor in = cursor_of_str(bytes);
    uint8_t offset = cursor_u8(&in);
    uint8_t mask = cursor_u8(&in);
    const uint8_t *header = cursor_bytes(&in, FILE_HEADER_BYTES);
    size_t len = cursor_left(&in);
    struct archive_file file = {.head_bytes = DISK_ALIGN};
    struct archive_surplus surplus = {0};
    struct archive_mending second = {0};
    char name[DISK_NAME_MAX];
    struct disk *disk;

    if (!header || len > UINT8_MAX)
        return;
    memcpy(content, header, FILE_HEADER_BYTES);
    file.end = seal_chunks(memcpy(content + DISK_ALIGN, in.pos, len), len);
    content[DISK_ALIGN + offset] ^= mask;
    archive_file_name(&file, name);
    disk = disk_with_file(name, content, DISK_ALIGN + len);
    BUG_ON(archive_find_surplus(disk, &surplus) != 0 || surplus.file.end > len,
           "a chunk leaves its file");
    BUG_ON(archive_mend_file(disk, &file, &(struct archive_mending){0}) != 0 ||
               archive_mend_file(disk, &file, &second) != 0 || second.has_lost ||
               second.repaired > 0,
           "a mended file is still damaged");
    disk_free(disk);
}

/* The input has changes to a segment with a seal and a batch, each of them block:8 offset:8 mask:8. */
void check_lost_header(struct str bytes)
{
    uint8_t blocks[3][FORMAT_BLOCK] = {0};
    struct segment_header header = {.number = 1, .bytes = sizeof blocks};
    struct cursor in = cursor_of_str(bytes);

    batch_header_write(&(struct batch_header){.segment = 1, .sequence = 1}, SEED, blocks[1]);
    batch_header_write(
        &(struct batch_header){
            .segment = 1, .sequence = 2, .bytes = PART_HEADER_BYTES + RECORD_ALIGN, .parts = 1},
        SEED, blocks[2]);
    part_header_write(&(struct part_header){.number = PART_NUMBER, .bytes = RECORD_ALIGN}, SEED,
                      blocks[2] + BATCH_HEADER_BYTES);
    for (const uint8_t *change; (change = cursor_bytes(&in, 3));)
        blocks[1 + change[0] % 2][change[1]] ^= change[2];
    if (read_batches((const uint8_t *)blocks, &header) != 0) {
        BUG_ON(bytes.len < 3, "an unchanged segment is refused");
        return;
    }
    BUG_ON(batch_header_read(blocks[1], format_seed(header.salt), &(struct batch_header){0}) != 0 &&
               batch_header_read(blocks[2], format_seed(header.salt), &(struct batch_header){0}) !=
                   0,
           "the salt fits no batch");
}

void check_newest_batch(struct str bytes)
{
    static struct log log = {.directory_id = 1};
    uint8_t content[32];
    struct writer w = writer_of(content, sizeof content);

    writer_str(&w, bytes);
    writer_u32(&w, format_crc(UINT32_MAX, bytes.data, bytes.len));
    if (w.failed)
        return;
    log.disk = disk_with_file(NEWEST_PREFIX "batch", content, writer_len(&w));
    log.newest_batch.sequence = 0;
    newest_batch_read(&log);
    if (bytes.len == 2 * sizeof(uint64_t))
        BUG_ON(log.newest_batch.sequence !=
                   (load_u64(bytes.data) == log.directory_id ? load_u64(bytes.data + 8) : 0),
               "the file is misread");
    disk_free(log.disk);
}
