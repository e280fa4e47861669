/* SPDX-License-Identifier: Apache-2.0 */
/* The version of such a record is the oldest format that can hold its command. */
#include "core/catalog/stage_catalog.h"

#include "base/bug.h"
#include "core/catalog/command_codec.h"

lsn_t stage_catalog(struct stage *stage, const struct catalog_command *command)
{
    uint32_t size = (uint32_t)catalog_command_size(command);
    uint64_t id;
    struct writer w = writer_of(
        log_append(stage->stream, RECORD_CATALOG, catalog_command_format(command), size, &id),
        size);

    catalog_command_encode(command, &w);
    BUG_ON(w.failed, "catalog command of kind %u for the log", command->kind);
    if (command->kind == CATALOG_QUEUE_DECLARE)
        log_note_vital(stage->stream->log);
    stage->is_urgent = true;
    return stage->stream->last;
}
