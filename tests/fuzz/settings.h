/* SPDX-License-Identifier: Apache-2.0 */
/* What the fuzzers of configuration files share: what was read becomes settings, or a mistake that is told. */
#ifndef TOKKI_FUZZ_SETTINGS_H
#define TOKKI_FUZZ_SETTINGS_H

#include "base/bug.h"
#include "base/config/config_internal.h"
#include "base/lines.h"
#include "base/mem.h"
#include "base/saved_text.h"
#include "server/config/settings_list.h"

#include <stdlib.h>
#include <string.h>

typedef int config_reader(struct config_items *items, struct str text, const char *path,
                          struct lines *errors);

static inline void check_row(void *context, const struct setting_row *row)
{
    (void)context;
    BUG_ON(!row->name[0], "a setting without a name");
}

/* A file ends at its last byte, so it is copied: ASan sees who reads on. */
static inline void check_text(config_reader *read, const char *data, size_t size)
{
    struct settings settings = {0};
    struct lines errors = {0};
    int rc;
    char *text = malloc(size + (size == 0));

    memcpy(text, data, size);
    rc = read(&settings.items, str_of(text, size), "file", &errors);
    /* Each item takes milliseconds to become a setting, so most long files are only parsed. */
    if (rc == 0 && (settings.items.count <= 2 || size % 16 == 5))
        rc = settings_take_items(&settings, 1ULL << 34, true, &errors);
    BUG_ON((rc != 0) != (errors.count > 0), "a mistake and no line, or a line and no mistake");
    /* The list has a row for each key and takes 100 times as long as the rest, so few inputs get one. */
    if (rc == 0 && settings.items.count < 4 && size % 128 == 37)
        settings_list(&settings, &settings, NULL, check_row, NULL);
    lines_fini(&errors);
    settings_fini(&settings);
    free(text);
}

/* `data` is a file as it was saved, in any encoding, that `read` reads. */
static inline void check_configuration(config_reader *read, const uint8_t *data, size_t size)
{
    struct saved_text text = {mem_alloc(size + (size == 0)), size};

    if (size > 0)
        memcpy(text.data, data, size);
    if (!saved_text_normalize(&text))
        check_text(read, text.data, text.len);
    saved_text_fini(&text);
}

#endif
