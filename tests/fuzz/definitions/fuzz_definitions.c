/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes definitions: whatever a file says becomes mistakes that are told, or commands that can be read back. */
#include "admin/definitions/definitions.h"
#include "admin/json/json_document.h"
#include "base/bug.h"
#include "base/mem.h"
#include "core/catalog/command_codec.h"

static void check_commands(const struct import *import)
{
    static struct catalog_command_scratch scratch;
    struct catalog_command command;

    for (uint32_t i = 0; i < import->count; i++) {
        struct cursor commands = cursor_of(import->pieces[i].commands, import->pieces[i].bytes);
        while (import_next_command(&commands, &command, &scratch))
            continue;
        BUG_ON(commands.failed, "a command of piece %u cannot be read back", i);
    }
}

static void check(const json_t *document, const struct str *vhost)
{
    struct definitions definitions;

    definitions_read(&document, 1, vhost, &(struct node_settings){0}, NULL, &definitions);
    check_commands(&definitions.import);
    (void)lines_end(&definitions.errors);
    (void)lines_end(&definitions.notes);
    definitions_fini(&definitions);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct str vhost = STR("v");
    struct saved_text text = {mem_alloc(size + (size == 0)), size};
    json_t *document = NULL;
    json_error_t error;

    if (size > 0)
        memcpy(text.data, data, size);
    if (json_document_prepare(&text, &error))
        document = json_document_parse(str_of(text.data, text.len), &error);
    saved_text_fini(&text);
    if (json_is_object(document)) {
        check(document, NULL);
        check(document, &vhost);
    }
    json_decref(document);
    return 0;
}
