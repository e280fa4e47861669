/* SPDX-License-Identifier: Apache-2.0 */
/* The codes above zstd are for applications, and have no name. */
#include "core/stream/raw_entry.h"

#include "core/content.h"
#include "core/table.h"

struct str raw_entry_properties(const struct chunk_entry *entry, uint64_t offset,
                                struct str more_headers, uint8_t out[RAW_ENTRY_PROPERTIES_MAX])
{
    static const char *const encodings[8] = {NULL, "gzip", "snappy", "lz4", "zstd"};
    struct content_props props = {.flags = CONTENT_HAS_HEADERS};
    uint8_t table[64 + RAW_ENTRY_MORE_MAX];
    struct writer headers = writer_of(table, sizeof table);
    struct writer w = writer_of(out, RAW_ENTRY_PROPERTIES_MAX);

    table_put_i64(&headers, STR("x-stream-offset"), (int64_t)offset);
    if (entry->is_batch)
        table_put_i32(&headers, RAW_ENTRY_BATCH_HEADER, entry->records);
    writer_str(&headers, more_headers);
    if (encodings[entry->compression]) {
        props.flags |= CONTENT_HAS_CONTENT_ENCODING;
        props.content_encoding = str_from_c(encodings[entry->compression]);
    }
    props.headers = writer_text(&headers);
    content_props_write(&w, &props);
    return writer_text(&w);
}
