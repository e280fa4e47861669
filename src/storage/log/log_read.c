/* SPDX-License-Identifier: Apache-2.0 */
/* Reading single records by their identity, after a replay. */
#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "storage/format/one_bit.h"
#include "storage/log/moved_part.h"
#include "storage/log/log_internal.h"

static bool is_whole(const struct log *log, const struct part_place *place)
{
    struct part_header header;

    return part_header_read(log->reader.data + place->offset, PART_HEADER_BYTES + place->bytes,
                            log->slots[place->segment]->seed, &header) == 0 &&
           header.number == place->number &&
           place->is_packed == ((header.flags & PART_PACKED) != 0);
}

/* ERR_CORRUPT: more than one bit is wrong. */
static int repair(struct log *log, const struct part_place *place, const char *name,
                  struct log_error *error)
{
    uint64_t bit = part_repair(log->reader.data + place->offset, PART_HEADER_BYTES + place->bytes,
                               log->slots[place->segment]->seed, false);
    struct log_error note;
    int rc;

    if (bit == NO_BIT || !is_whole(log, place))
        return ERR_CORRUPT;
    rc = segment_reader_write_back(&log->reader, place->offset + bit / 8);
    if (rc != 0)
        return log_error_set(error, rc, name, place->offset, "cannot be repaired: %s",
                             err_text(rc));
    (void)log_error_set(&note, 0, name, place->offset + bit / 8, "a flipped bit was repaired");
    log_report_repair(log, &note);
    return 0;
}

static int load_part(struct log *log, const struct part_place *place, const char *name,
                     struct log_error *error)
{
    struct segment_reader *reader = &log->reader;
    uint64_t end = (uint64_t)place->offset + PART_HEADER_BYTES + place->bytes;
    int rc = segment_reader_open(reader, log, log->slots[place->segment]->header.number);

    if (rc == 0)
        rc = segment_reader_load_from(reader, place->offset);
    if (rc == 0)
        rc = segment_reader_load(reader, end);
    if (rc != 0)
        return log_error_set(error, rc, name, place->offset, "cannot be read: %s", err_text(rc));
    if (end > reader->loaded)
        return log_error_set(error, ERR_CORRUPT, name, place->offset, "the file is truncated");
    if (reader->checked == place->number)
        return 0;
    if (!is_whole(log, place))
        rc = log->settings.recovers ? repair(log, place, name, error) : ERR_CORRUPT;
    reader->checked = place->number;
    reader->is_checked_damaged = rc != 0;
    return rc == ERR_CORRUPT ? 0 : rc;
}

/* The records of a damaged part are still in their places. If it is packed, its directory must say where. */
static bool has_findable_records(const struct log *log, const struct part_place *place)
{
    return !place->is_packed ||
           moved_part_is_ordered(log->reader.data + place->offset + PART_HEADER_BYTES,
                                 place->bytes);
}

static int read_part(struct log *log, const struct part_place *place, bool takes_damaged,
                     struct log_error *error)
{
    char name[DISK_NAME_MAX];
    int rc;

    segment_name(log->slots[place->segment]->header.number, name);
    rc = load_part(log, place, name, error);
    if (rc != 0 || !log->reader.is_checked_damaged ||
        (takes_damaged && has_findable_records(log, place)))
        return rc;
    return log_error_set(error, ERR_CORRUPT, name, place->offset,
                         "part %llu, which holds live messages, is damaged",
                         (unsigned long long)place->number);
}

void log_locate(struct log *log, uint64_t id, struct log_error *error)
{
    struct part_place place;

    error->file[0] = '\0';
    error->offset = 0;
    pthread_mutex_lock(&log->mutex);
    if (part_places_find(&log->places, record_id_part(id), &place)) {
        segment_name(log->slots[place.segment]->header.number, error->file);
        error->offset = place.offset;
        if (!place.is_packed)
            error->offset += PART_HEADER_BYTES + record_id_offset(id);
    }
    pthread_mutex_unlock(&log->mutex);
}

static int record_at(const struct part_place *place, const uint8_t *records, uint32_t offset,
                     struct record_header *header, const uint8_t **payload)
{
    if (place->is_packed)
        return moved_part_find(records, place->bytes, offset, header, payload);
    if (offset >= place->bytes ||
        record_header_read(records + offset, place->bytes - offset, header) != 0)
        return ERR_CORRUPT;
    *payload = records + offset + RECORD_HEADER_BYTES;
    return 0;
}

static int read_record(struct log *log, uint64_t id, bool takes_damaged,
                       struct record_header *header, const uint8_t **payload,
                       struct log_error *error)
{
    struct part_place place;
    uint32_t offset = record_id_offset(id);
    int rc;

    if (!part_places_find(&log->places, record_id_part(id), &place))
        return log_error_set(error, ERR_NOT_FOUND, "", 0, "part %llu is not in the message store",
                             (unsigned long long)record_id_part(id));
    rc = read_part(log, &place, takes_damaged, error);
    if (rc != 0)
        return rc;
    if (record_at(&place, log->reader.data + place.offset + PART_HEADER_BYTES, offset, header,
                  payload) != 0)
        return log_error_set(error, ERR_CORRUPT, "", place.offset, "part %llu has no record at %u",
                             (unsigned long long)record_id_part(id), offset);
    return 0;
}

int log_read(struct log *log, uint64_t id, struct record_header *header, const uint8_t **payload,
             struct log_error *error)
{
    return read_record(log, id, false, header, payload, error);
}

int log_read_unchecked(struct log *log, uint64_t id, struct record_header *header,
                       const uint8_t **payload, struct log_error *error)
{
    return read_record(log, id, true, header, payload, error);
}
