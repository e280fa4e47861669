/* SPDX-License-Identifier: Apache-2.0 */
/* Layout, big-endian:
 *
 *     proposal   | version u8 = 1 | flags u8 | vhost's incarnation u64 | owner u64 | home u32 | record |
 *     state      | version u8 = 1 | last incarnation u64 | proposals, each a longstr |
 *
 *     flags      bit 0 it gets a new incarnation (the record has 1), 1 exclusive, 2 must be new, 3 must exist,
 *                4 the queue awaits its first group (since peer version 9)
 *     record     as in the log (core/catalog/command_codec.c) */
#include "cluster/metadata/proposal.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"

#define VERSION 1U
#define HEADER_BYTES 22U
#define STATE_HEADER_BYTES 9U

enum {
    FLAG_NEW = 1,
    FLAG_EXCLUSIVE = 2,
    FLAG_MUST_BE_NEW = 4,
    FLAG_MUST_EXIST = 8,
    FLAG_AWAITS_GROUP = 16
};

/* NULL: the command makes nothing that has one. */
static uint64_t *incarnation_of(struct catalog_command *command)
{
    switch (command->kind) {
    case CATALOG_VHOST_ADD:
        return &command->vhost_add.incarnation;
    case CATALOG_EXCHANGE_DECLARE:
        return &command->exchange_declare.incarnation;
    case CATALOG_QUEUE_DECLARE:
        return &command->queue_declare.incarnation;
    default:
        return NULL;
    }
}

static unsigned condition_flags(const struct catalog_command *command)
{
    if (command->kind != CATALOG_SETTING_PUT || command->setting.condition == SETTING_ANY)
        return 0;
    return command->setting.condition == SETTING_MUST_BE_NEW ? FLAG_MUST_BE_NEW : FLAG_MUST_EXIST;
}

/* What a record may say. Returns the flags that stand for the rest. */
static unsigned make_record(struct catalog_command *command)
{
    uint64_t *incarnation = incarnation_of(command);
    unsigned flags = condition_flags(command);

    if (incarnation && *incarnation == 0) {
        *incarnation = 1;
        flags |= FLAG_NEW;
    }
    if (command->kind == CATALOG_SETTING_PUT || command->kind == CATALOG_SETTING_DELETE)
        command->setting.condition = SETTING_ANY; /* a deletion has none */
    if (command->kind == CATALOG_QUEUE_DECLARE) {
        flags |= command->queue_declare.exclusive ? FLAG_EXCLUSIVE : 0U;
        flags |= command->queue_declare.awaits_group ? FLAG_AWAITS_GROUP : 0U;
        command->queue_declare.exclusive = false;
        command->queue_declare.owner = 0;
        command->queue_declare.home = 0;
    }
    return flags;
}

size_t proposal_size(const struct catalog_command *command)
{
    return HEADER_BYTES + catalog_command_size(command);
}

void proposal_encode(const struct catalog_command *command, struct writer *w)
{
    struct catalog_command record = *command;
    unsigned flags = make_record(&record);

    writer_u8(w, VERSION);
    writer_u8(w, (uint8_t)flags);
    writer_u64(w, command->vhost_incarnation);
    writer_u64(w, command->kind == CATALOG_QUEUE_DECLARE ? command->queue_declare.owner : 0);
    writer_u32(w, command->kind == CATALOG_QUEUE_DECLARE ? command->queue_declare.home : 0);
    catalog_command_encode(&record, w);
}

static int refine(struct catalog_command *out, unsigned flags, uint64_t owner, uint32_t home)
{
    uint64_t *incarnation = incarnation_of(out);
    unsigned possible = incarnation ? FLAG_NEW : 0U;

    if (out->kind == CATALOG_QUEUE_DECLARE) {
        possible |= out->queue_declare.durable ? FLAG_AWAITS_GROUP : FLAG_EXCLUSIVE;
        out->queue_declare.awaits_group = flags & FLAG_AWAITS_GROUP;
        out->queue_declare.exclusive = flags & FLAG_EXCLUSIVE;
        out->queue_declare.owner = owner;
        out->queue_declare.home = home;
    } else if (out->kind == CATALOG_SETTING_PUT) {
        possible |= FLAG_MUST_BE_NEW | FLAG_MUST_EXIST;
        out->setting.condition = flags & FLAG_MUST_BE_NEW  ? SETTING_MUST_BE_NEW
                                 : flags & FLAG_MUST_EXIST ? SETTING_MUST_EXIST
                                                           : SETTING_ANY;
    }
    if (incarnation && (flags & FLAG_NEW))
        *incarnation = 0;
    return flags & ~possible || (owner != 0 && !(flags & FLAG_EXCLUSIVE)) ||
                   (home != 0 && out->kind != CATALOG_QUEUE_DECLARE)
               ? ERR_CORRUPT
               : 0;
}

int proposal_decode(struct str bytes, struct catalog_command *out,
                    struct catalog_command_scratch *scratch)
{
    struct cursor in = cursor_of_str(bytes);
    unsigned version = cursor_u8(&in);
    unsigned flags = cursor_u8(&in);
    uint64_t vhost = cursor_u64(&in);
    uint64_t owner = cursor_u64(&in);
    uint32_t home = cursor_u32(&in);
    int rc = ERR_CORRUPT;

    if (!in.failed && version == VERSION)
        rc = catalog_command_decode(str_of(bytes.data + HEADER_BYTES, bytes.len - HEADER_BYTES),
                                    out, scratch);
    if (rc == 0)
        rc = refine(out, flags, owner, home);
    if (rc == 0)
        out->vhost_incarnation = vhost;
    return rc;
}

int proposal_apply(struct str bytes, struct catalog *catalog)
{
    struct catalog_command_scratch scratch;
    struct catalog_command command;
    struct catalog_result result;
    int rc = proposal_decode(bytes, &command, &scratch);

    if (rc != 0)
        return rc;
    catalog_apply(catalog, &command, &result);
    catalog_commit(catalog);
    return 0;
}

/* ---- all of a catalog ---- */

static void measure(void *context, const struct catalog_command *record)
{
    size_t *size = context;

    *size += 4 + proposal_size(record);
}

static void write_one(void *context, const struct catalog_command *record)
{
    struct writer *w = context;

    writer_u32(w, (uint32_t)proposal_size(record));
    proposal_encode(record, w);
}

struct str catalog_state_write(const struct catalog *catalog)
{
    size_t size = STATE_HEADER_BYTES;
    struct writer w;

    catalog_emit_all(catalog, measure, &size);
    w = writer_of(mem_alloc(size), size);
    writer_u8(&w, VERSION);
    writer_u64(&w, catalog_last_incarnation(catalog));
    catalog_emit_all(catalog, write_one, &w);
    BUG_ON(w.failed || writer_len(&w) != size, "a catalog of %zu bytes cannot be written", size);
    return str_of(w.start, size);
}

uint64_t catalog_state_last_incarnation(struct str state)
{
    struct cursor in = cursor_of_str(state);

    return cursor_u8(&in) == VERSION ? cursor_u64(&in) : 0;
}

int catalog_state_read(struct str state, struct catalog *catalog)
{
    struct catalog_command_scratch scratch;
    struct cursor in = cursor_of_str(state);
    unsigned version = cursor_u8(&in);
    uint64_t last = cursor_u64(&in);
    int rc = in.failed || version != VERSION ? ERR_CORRUPT : 0;

    catalog_set_replaying(catalog, true);
    while (rc == 0 && cursor_left(&in) > 0) {
        struct str bytes = cursor_longstr(&in);
        struct catalog_command command;
        struct catalog_result result;
        rc = in.failed ? ERR_CORRUPT : proposal_decode(bytes, &command, &scratch);
        if (rc == 0)
            catalog_apply(catalog, &command, &result);
    }
    catalog_set_replaying(catalog, false);
    catalog_reserve_incarnations(catalog, last);
    catalog_commit(catalog);
    return rc;
}
