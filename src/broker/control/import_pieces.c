/* SPDX-License-Identifier: Apache-2.0 */
/* The commands of an import, gathered and written down in pieces. */
#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/control/import.h"
#include "core/catalog/command_codec.h"
#include "core/table.h"

/* Commands of one turn: 100 to 300 queues. */
#define PIECE_BYTES (8U * 1024)
/* A larger command has a piece for itself. So much of it fits into a setting; the rest is for the table around it. */
#define PART_MAX (SETTING_VALUE_MAX - 64)
/* The names take the rest. */
#define COMMAND_MAX (IMPORT_ARGUMENTS_MAX + 2048)

static struct import_piece *begin_piece(struct import *import, uint32_t capacity)
{
    struct import_piece *piece;

    ARRAY_RESERVE(import->pieces, import->capacity, import->count + 1, 16);
    piece = &import->pieces[import->count++];
    *piece = (struct import_piece){.commands = mem_alloc(capacity), .capacity = capacity};
    return piece;
}

/* Records have an incarnation; these are given theirs when they are applied. */
static void prepare(struct catalog_command *command)
{
    command->version = CATALOG_COMMAND_VERSION;
    if (command->kind == CATALOG_VHOST_ADD)
        command->vhost_add.incarnation = 1;
    else if (command->kind == CATALOG_EXCHANGE_DECLARE)
        command->exchange_declare.incarnation = 1;
    else if (command->kind == CATALOG_QUEUE_DECLARE)
        command->queue_declare.incarnation = 1;
}

int import_add(struct import *import, struct catalog_command *command)
{
    struct import_piece *piece = import->count > 0 ? &import->pieces[import->count - 1] : NULL;
    size_t size = 4 + catalog_command_size(command);
    struct writer w;

    if (size > (command->kind == CATALOG_SETTING_PUT ? PART_MAX : COMMAND_MAX))
        return ERR_TOO_BIG;
    prepare(command);
    if (!piece || piece->capacity - piece->bytes < size)
        piece = begin_piece(import, MAX(PIECE_BYTES, (uint32_t)size));
    w = writer_of(piece->commands + piece->bytes, size);
    writer_u32(&w, (uint32_t)size - 4);
    catalog_command_encode(command, &w);
    if (w.failed)
        return ERR_TOO_BIG;
    piece->bytes += (uint32_t)size;
    return 0;
}

void import_end_turn(struct import *import)
{
    if (import->count > 0)
        import->pieces[import->count - 1].capacity = import->pieces[import->count - 1].bytes;
}

void import_free(struct import *import)
{
    for (uint32_t i = 0; i < import->count; i++)
        mem_free(import->pieces[i].commands);
    mem_free(import->pieces);
    *import = (struct import){0};
}

/* ---- as a table ---- */

uint32_t import_piece_count_parts(const struct import_piece *piece)
{
    return (piece->bytes + PART_MAX - 1) / PART_MAX;
}

void import_piece_write(const struct import_piece *piece, uint32_t part, bool is_last,
                        struct writer *table)
{
    uint32_t parts = import_piece_count_parts(piece);
    uint32_t begin = part * PART_MAX;

    table_put_longstr(table, parts > 1 ? STR("part") : STR("commands"),
                      str_of(piece->commands + begin, MIN(piece->bytes - begin, PART_MAX)));
    if (parts > 1 && part == 0)
        table_put(table, STR("parts"), &(struct table_value){.tag = 'l', .integer = parts});
    if (is_last)
        table_put_bool(table, STR("is_last"), true);
}

uint32_t import_part_read_count(struct str table)
{
    struct table_value parts;

    if (!table_find(table, STR("parts"), &parts) || parts.tag != 'l' || parts.integer < 0)
        return 0;
    return (uint32_t)MIN(parts.integer, COMMAND_MAX / PART_MAX + 1);
}

struct str import_part_read(struct str table)
{
    struct str bytes = STR("");

    (void)table_find_longstr(table, STR("part"), &bytes);
    return bytes;
}

struct cursor import_piece_read(struct str table, bool *is_last)
{
    struct table_value value;
    struct str commands = {NULL, 0};

    (void)table_find_longstr(table, STR("commands"), &commands);
    if (is_last)
        *is_last = table_find(table, STR("is_last"), &value);
    return cursor_of_str(commands);
}

bool import_next_command(struct cursor *commands, struct catalog_command *out,
                         struct catalog_command_scratch *scratch)
{
    struct str bytes;

    if (cursor_left(commands) == 0)
        return false;
    bytes = cursor_longstr(commands);
    if (!commands->failed)
        commands->failed = catalog_command_decode(bytes, out, scratch) != 0;
    return !commands->failed;
}
