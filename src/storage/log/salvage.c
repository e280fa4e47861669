/* SPDX-License-Identifier: Apache-2.0 */
/* Finding the damage in a part, so that it costs only the records that it has hit.
 *
 * A CRC is linear. So if the differences in the checksums of the damaged messages add up to the difference in the part's
 * checksum, every other byte of the part is proven to be whole. If a rest remains, one wrong byte may explain it. Otherwise
 * nothing is proven, and the rules decide about each record. */
#include "storage/log/salvage.h"

#include "base/cursor.h"
#include "storage/format/one_bit.h"
#include "storage/log/log_internal.h"

/* Parts that are neighbours in the log differ by less in their numbers. */
#define NEAR_PARTS (1U << 20)
/* The same, unless segments between them are lost. */
#define NEAREST_PARTS (1U << 14)
/* The bytes of a part's header from the low half of its number up to its checksum. */
#define CHECKED_FROM_LOW_HALF 12U
/* Chance does not make so many headers of records follow each other. */
#define CHAIN_RECORDS 4U

void log_set_salvage_rules(struct log *log, const struct salvage_rules *rules)
{
    log->salvage = *rules;
}

/* ---- walking over damaged records ---- */

struct walk {
    const struct salvage_rules *rules;
    const uint8_t *records;
    uint32_t bytes;
    uint32_t used; /* only zeros follow */
};

struct found_record {
    struct record_header header;
    struct record_check check;
    uint32_t end; /* with its padding */
};

static struct walk walk_of(const struct salvage_rules *rules, const uint8_t *part, uint32_t bytes)
{
    struct walk walk = {rules, part + PART_HEADER_BYTES, bytes, bytes};

    while (walk.used > 0 && walk.records[walk.used - 1] == 0)
        walk.used--;
    return walk;
}

static bool read_record(const struct walk *walk, uint32_t at, struct found_record *out)
{
    const uint8_t *record = walk->records + at;

    *out = (struct found_record){0};
    if (record_header_read(record, walk->bytes - at, &out->header) != 0 ||
        load_u16(record + 6) != 0)
        return false;
    out->end = at + format_round_up(RECORD_HEADER_BYTES + out->header.bytes, RECORD_ALIGN);
    return walk->rules->inspect(&out->header, record + RECORD_HEADER_BYTES, &out->check);
}

/* Further damage may follow, so the records need not reach the end. A message may contain records, too: the rules know that. */
static bool records_begin_at(const struct walk *walk, uint32_t at)
{
    struct found_record record;

    for (uint32_t count = 0; at < walk->used && count < CHAIN_RECORDS; count++) {
        if (!read_record(walk, at, &record))
            return false;
        if (record.check.is_checked && !record.check.is_hit)
            break;
        at = record.end;
    }
    return true;
}

/* The first place from `at` on where records begin; else the end. */
static uint32_t search(const struct walk *walk, uint32_t at)
{
    while (at < walk->used && !records_begin_at(walk, at))
        at += RECORD_ALIGN;
    return at < walk->used ? at : walk->bytes;
}

static bool has_clean_padding(const struct walk *walk, uint32_t at,
                              const struct found_record *record)
{
    for (at += RECORD_HEADER_BYTES + record->header.bytes; at < record->end; at++)
        if (walk->records[at] != 0)
            return false;
    return true;
}

/* ---- where the damage is ---- */

struct survey {
    uint32_t records;
    uint32_t hits;
    uint32_t difference; /* what the damaged messages do to the part's checksum */
    /* There are bytes that are no record, padding that is not 0, or a wrong checksum that is no CRC32C. */
    bool has_other_damage;
    bool is_end_checked; /* The last record has a checksum of its own. */
};

static struct survey survey_of(const struct walk *walk)
{
    struct survey survey = {0};

    for (uint32_t at = 0; at < walk->bytes;) {
        struct found_record record;

        if (!read_record(walk, at, &record)) {
            survey.has_other_damage = true;
            at = search(walk, at + RECORD_ALIGN);
            continue;
        }
        survey.records++;
        survey.hits += record.check.is_hit;
        survey.is_end_checked = record.check.is_checked;
        survey.has_other_damage |= (record.check.is_hit && record.check.difference == 0) ||
                                   !has_clean_padding(walk, at, &record);
        survey.difference ^= crc_carry(
            record.check.difference, walk->bytes - at - RECORD_HEADER_BYTES - record.header.bytes);
        at = record.end;
    }
    return survey;
}

/* Reads the header of a part without checking its checksum. Returns false if its size or flags are impossible. */
static bool read_header(const uint8_t *at, uint32_t left, struct part_header *out)
{
    return part_header_read_unchecked(at, left, out) == 0 && out->bytes > 0;
}

static bool is_proven(const struct salvage_rules *rules, const uint8_t *at, uint32_t left,
                      uint32_t seed)
{
    struct part_header header;
    struct survey survey;
    struct walk walk;

    if (!read_header(at, left, &header))
        return false;
    walk = walk_of(rules, at, header.bytes);
    survey = survey_of(&walk);
    return !survey.has_other_damage && survey.difference == part_difference(at, seed);
}

/* ---- one wrong byte ---- */

/* A byte of the header may change what the checksum covers, so each value is tried. */
static uint32_t repair_header(uint8_t *at, uint32_t left, uint32_t seed)
{
    for (uint32_t i = 0; i < PART_CHECKED_BYTES; i++) {
        uint8_t found = at[i];

        for (uint32_t mask = 1; mask <= UINT8_MAX; mask++) {
            at[i] = (uint8_t)(found ^ mask);
            if (part_header_read(at, left, seed, &(struct part_header){0}) == 0)
                return i;
        }
        at[i] = found;
    }
    return NO_BYTE;
}

static uint32_t repair_records(const struct salvage_rules *rules, uint8_t *at, uint32_t bytes,
                               uint32_t seed, uint32_t difference)
{
    for (uint32_t i = PART_HEADER_BYTES + bytes; i-- > PART_HEADER_BYTES;) {
        difference = crc_carry_back(difference);
        if (difference > UINT8_MAX)
            continue;
        at[i] ^= (uint8_t)difference;
        if (is_proven(rules, at, PART_HEADER_BYTES + bytes, seed))
            return i;
        at[i] ^= (uint8_t)difference;
    }
    return NO_BYTE;
}

/* Damage within a message is proven as it is, and stays. Both checksums are CRC32C, so a wrong guess at a byte would satisfy
 * both, and an altered message would be delivered. */
uint32_t salvage_repair(const struct salvage_rules *rules, uint8_t *at, uint32_t left,
                        uint32_t seed)
{
    struct part_header header;
    uint32_t repaired;
    uint32_t of_messages;
    struct walk walk;

    if (!rules->inspect || left < PART_HEADER_BYTES || is_proven(rules, at, left, seed))
        return NO_BYTE;
    repaired = repair_header(at, left, seed);
    if (repaired != NO_BYTE || !read_header(at, left, &header))
        return repaired;
    repaired = repair_records(rules, at, header.bytes, seed, part_difference(at, seed));
    if (repaired != NO_BYTE)
        return repaired;
    walk = walk_of(rules, at, header.bytes);
    of_messages = survey_of(&walk).difference;
    return of_messages == 0 ? NO_BYTE
                            : repair_records(rules, at, header.bytes, seed,
                                             part_difference(at, seed) ^ of_messages);
}

/* ---- what is left ---- */

static bool is_near(uint64_t number, uint64_t near, uint64_t distance)
{
    return number < near + distance && number + distance > near;
}

/* One change to the low half of the number explains any wrong checksum. If the damage is elsewhere, it gives a far number. */
static bool number_may_be_hit(const uint8_t *at, const struct part_header *header, uint32_t seed,
                              uint64_t near)
{
    uint32_t difference = part_difference(at, seed);

    for (uint32_t i = 0; i < header->bytes + CHECKED_FROM_LOW_HALF; i++)
        difference = crc_carry_back(difference);
    return is_near(header->number ^ __builtin_bswap32(difference), near, NEAREST_PARTS);
}

struct damaged_part salvage_examine(const struct salvage_rules *rules, const uint8_t *at,
                                    uint32_t left, uint32_t seed, uint64_t near)
{
    struct damaged_part part = {.is_proven = is_proven(rules, at, left, seed)};
    struct survey survey;
    struct walk walk;

    part.has_header = read_header(at, left, &part.header) &&
                      (part.is_proven ||
                       (part.header.flags == 0 && is_near(part.header.number, near, NEAR_PARTS)));
    if (!part.has_header)
        part.header = (struct part_header){.bytes = MIN(left - PART_HEADER_BYTES, LOG_PART_BYTES)};
    walk = walk_of(rules, at, part.header.bytes);
    survey = survey_of(&walk);
    part.has_records = survey.records > 0;
    /* No part has the number 0, so that shows zeros which end within the header. */
    part.is_located =
        survey.has_other_damage || survey.hits > 0 || !part.has_header || part.header.number == 0;
    if (!part.is_proven && !part.is_located && number_may_be_hit(at, &part.header, seed, near))
        part.header.number = 0;
    return part;
}

/* Behind a part stands the number of the next one, or the zeros that fill its batch. Those zeros hide a sector of zeros, but
 * the sample shows it, since that covers the part's last word. */
static bool is_last_sector_destroyed(const uint8_t *at, uint32_t bytes, uint32_t left,
                                     uint64_t offset)
{
    uint32_t in_sector = (uint32_t)((offset + bytes) % DISK_SECTOR);
    bool has_sample = load_u32(at + PART_CHECKED_BYTES) != 0;
    uint64_t behind;

    if (in_sector == 0)
        return false;
    behind = load_u64(at + bytes);
    if (behind != 0)
        return !is_near(behind, load_u64(at), NEAR_PARTS);
    return left > bytes || (in_sector < bytes && are_zeros(at + bytes - in_sector, in_sector) &&
                            has_sample && !part_sample_agrees(at));
}

/* A destroyed stretch that begins behind the header of the last record may leave only records that look whole. */
void salvage_examine_end(const struct salvage_rules *rules, struct damaged_part *part,
                         const uint8_t *at, uint32_t left, uint64_t offset)
{
    const struct walk walk = walk_of(rules, at, part->header.bytes);

    if (part->is_proven || part->is_located || survey_of(&walk).is_end_checked)
        return;
    part->is_end_hit = is_last_sector_destroyed(at, PART_HEADER_BYTES + walk.bytes, left, offset);
    part->is_located = part->is_end_hit;
}

/* Damage is taken to come in stretches. So a record that looks whole can have been touched only at its end, where wrong padding
 * or bytes that are no record follow, and only if no checksum covers that end. */
static bool is_touched(const struct walk *walk, uint32_t at, const struct found_record *record)
{
    struct found_record next;

    if (record->check.is_checked)
        return record->check.is_hit;
    return !has_clean_padding(walk, at, record) ||
           (record->end < walk->bytes && !read_record(walk, record->end, &next));
}

int salvage_walk(const struct salvage_rules *rules, const struct damaged_part *part,
                 const uint8_t *at, uint64_t *lost_bytes, log_replay_fn fn, void *context)
{
    const struct walk walk = walk_of(rules, at, part->header.bytes);
    struct record_doubt doubt = {.was_searched = !part->has_header};
    int rc = 0;

    for (uint32_t offset = 0; offset < walk.bytes && rc == 0;) {
        const uint8_t *payload = walk.records + offset + RECORD_HEADER_BYTES;
        struct found_record record;

        if (!read_record(&walk, offset, &record)) {
            record.end = search(&walk, offset + RECORD_ALIGN);
            doubt.was_searched = true;
            *lost_bytes += record.end - offset;
        } else {
            doubt.may_be_hit = !part->is_located || is_touched(&walk, offset, &record) ||
                               (part->is_end_hit && record.end == walk.bytes);
            doubt.is_before_padding = !part->has_header && record.end >= walk.used;
            doubt.lost_bytes = *lost_bytes;
            if (part->is_proven || rules->admits(rules->context, &record.header, payload, &doubt))
                rc = fn(context, record_id(part->header.number, offset), &record.header, payload);
            else
                *lost_bytes += record.end - offset;
        }
        offset = record.end;
    }
    return rc;
}
