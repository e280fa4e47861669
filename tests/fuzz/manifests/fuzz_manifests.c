/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the manifest of a backup. The input gets the right checksum, since nothing else would pass it. */
#include "backup/manifest.c"

#include "base/bug.h"

static void check_manifest(const struct manifest *manifest)
{
    struct str written = manifest_write(manifest);
    struct backup_failure failure;
    struct manifest again;

    for (size_t i = 0; i < manifest->count; i++) {
        const struct backup_piece *piece = &manifest->pieces[i];

        BUG_ON(ranges_end(&piece->ranges) > piece->size, "a range lies behind its file's end");
        BUG_ON(strchr(piece->name, '/') || strchr(piece->file, '/'), "a name leads elsewhere");
        BUG_ON(manifest_find(manifest, piece->name, piece->is_head) != piece, "a piece is lost");
    }
    BUG_ON(manifest_read(written, &again, &failure) != 0, "%s", failure.text);
    BUG_ON(again.count != manifest->count || manifest_bytes(&again) != manifest_bytes(manifest),
           "it has changed");
    manifest_fini(&again);
    str_free(written);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *object = mem_alloc(size + 1);
    struct backup_failure failure;
    struct manifest manifest;
    struct str text;

    if (size > 0)
        memcpy(object, data, size);
    object[size] = '}';
    text = summed_json_write(str_of(object, size + 1));
    if (manifest_read(text, &manifest, &failure) == 0) {
        check_manifest(&manifest);
        manifest_fini(&manifest);
    }
    str_free(text);
    mem_free(object);
    return 0;
}
