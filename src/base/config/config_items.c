/* SPDX-License-Identifier: Apache-2.0 */
/* The list of items, and reading whole files for it. */
#include "base/config/config_items.h"

#include "base/array.h"
#include "base/config/config_internal.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/saved_text.h"
#include "base/url_secrets.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

/* No configuration is larger; a device or a log file given by mistake is. */
#define FILE_MAX ((size_t)4 << 20)

void config_items_add(struct config_items *items, struct str key, struct str value,
                      const char *file, uint32_t line)
{
    ARRAY_RESERVE(items->all, items->capacity, items->count + 1, 32);
    items->all[items->count++] = (struct config_item){
        .key = arena_copy(&items->arena, key),
        .value = arena_copy(&items->arena, value),
        .file = arena_copy(&items->arena, str_from_c(file)).data,
        .line = line,
    };
}

void config_items_append(struct config_items *items, const struct config_items *more)
{
    for (size_t i = 0; i < more->count; i++) {
        const struct config_item *item = &more->all[i];
        config_items_add(items, item->key, item->value, item->file, item->line);
        items->all[items->count - 1].is_term = item->is_term;
        items->all[items->count - 1].is_undefined = item->is_undefined;
        items->all[items->count - 1].is_secret = item->is_secret;
        items->all[items->count - 1].is_of_conf = item->is_of_conf;
        items->all[items->count - 1].is_literal = item->is_literal;
    }
}

void config_items_fini(struct config_items *items)
{
    mem_free(items->all);
    arena_fini(&items->arena);
    *items = (struct config_items){0};
}

const struct config_item *config_items_find(const struct config_items *items, struct str key)
{
    for (size_t i = items->count; i > 0; i--)
        if (str_equals(items->all[i - 1].key, key))
            return &items->all[i - 1];
    return NULL;
}

void config_complain(struct lines *errors, const char *file, uint32_t line, const char *format, ...)
{
    char reason[800];
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    url_secrets_hide_in(reason, sizeof reason);
    if (line > 0)
        lines_add(errors, "%s:%u: %s", file, line, reason);
    else
        lines_add(errors, "%s: %s", file, reason);
}

int config_refuse(struct config_error *error, const char *file, uint32_t line, const char *reason)
{
    *error = (struct config_error){.line = line};
    snprintf(error->file, sizeof error->file, "%s", file);
    snprintf(error->reason, sizeof error->reason, "%s", reason);
    return ERR_USAGE;
}

void config_warn(struct config_items *items, const char *format, ...)
{
    char line[800];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    items->warnings = arena_print(&items->arena, "%.*s%s\n", STR_ARG(items->warnings), line);
}

/* ---- names ---- */

struct str config_glob_literal(struct arena *arena, struct str path)
{
    char *pattern = arena_take(arena, 2 * path.len + 1);
    size_t len = 0;

    for (size_t i = 0; i < path.len; i++) {
        if (strchr("\\*?[{", path.data[i]))
            pattern[len++] = '\\';
        pattern[len++] = path.data[i];
    }
    return str_of(pattern, len);
}

static bool is_escaped_dot(struct str key, size_t at)
{
    return key.data[at] == '\\' && at + 1 < key.len && key.data[at + 1] == '.';
}

struct str config_key_cut(struct str *rest)
{
    struct str part = str_of(rest->data, 0);
    size_t taken;

    while (part.len < rest->len && rest->data[part.len] != '.')
        part.len += is_escaped_dot(*rest, part.len) ? 2 : 1;
    taken = MIN(part.len + 1, rest->len);
    *rest = str_of(rest->data + taken, rest->len - taken);
    return part;
}

struct str config_key_name(struct arena *arena, struct str part)
{
    char *name = arena_take(arena, part.len + 1);
    size_t len = 0;

    for (size_t i = 0; i < part.len; i++)
        if (!is_escaped_dot(part, i))
            name[len++] = part.data[i];
    return str_of(name, len);
}

/* ---- whole files ---- */

static int load(struct arena *arena, const char *path, bool is_text, struct str *out,
                struct config_error *error)
{
    FILE *file = fopen(path, "re");
    struct saved_text text = {0};
    int rc = file ? saved_text_read(file, FILE_MAX, &text) : -errno;
    const char *wrong = rc == 0 && is_text ? saved_text_normalize(&text) : NULL;

    *out = (struct str){NULL, 0};
    if (rc == ERR_TOO_BIG)
        rc = config_refuse(error, path, 0, "it is too large for a configuration file");
    else if (rc != 0)
        (void)config_refuse(error, path, 0, err_text(rc));
    else if (wrong)
        rc = config_refuse(error, path, 0, wrong);
    else
        *out = arena_copy(arena, str_of(text.data, text.len));
    saved_text_fini(&text);
    if (file)
        (void)fclose(file);
    return rc;
}

int config_load_file(struct arena *arena, const char *path, struct str *out,
                     struct config_error *error)
{
    return load(arena, path, false, out, error);
}

int config_load_text(struct arena *arena, const char *path, struct str *out,
                     struct config_error *error)
{
    return load(arena, path, true, out, error);
}
