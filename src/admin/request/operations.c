/* SPDX-License-Identifier: Apache-2.0 */
/* The first row whose method and path match is the route of a request. */
#include "admin/request/operations.h"

#include "base/text.h"
#include <stdio.h>

/* Up to the next '/' or the end; moves `path` there and `text` behind what it wrote. */
static struct str decode_segment(const char **path, char **text)
{
    const char *in = *path;
    char *out = *text;
    struct str segment;

    while (*in != '\0' && *in != '/') {
        uint8_t byte;
        bool is_escape = *in == '%' && text_to_hex_byte(str_of(in + 1, strnlen(in + 1, 2)), &byte);
        *out++ = is_escape ? (char)byte : *in;
        in += is_escape ? 3 : 1;
    }
    segment = str_of(*text, (size_t)(out - *text));
    *path = in;
    *text = out;
    return segment;
}

static bool path_matches(const char *pattern, const char *path, char *text, struct str *names)
{
    while (*pattern != '\0') {
        if (*pattern == '*') { /* may be empty: the default exchange is */
            *names++ = decode_segment(&path, &text);
            pattern++;
        } else if (*pattern++ != *path++) {
            return false;
        }
    }
    return *path == '\0';
}

const struct admin_operation *operation_find(const struct route_table *const *routes,
                                             const char *method, const char *path, char *text,
                                             struct str names[REQUEST_NAMES_MAX],
                                             char methods[OPERATION_METHODS_MAX])
{
    methods[0] = '\0';
    for (; *routes; routes++) {
        for (size_t i = 0; i < (*routes)->count; i++) {
            const struct admin_operation *row = &(*routes)->rows[i];
            size_t len = strlen(methods);
            /* An earlier row may have filled some. */
            memset(names, 0, REQUEST_NAMES_MAX * sizeof *names);
            if (!path_matches(row->path, path, text, names))
                continue;
            if (strcmp(row->method, method) == 0 ||
                (row->is_redirect && strcmp(method, "OPTIONS") != 0))
                return row;
            if (strstr(methods, row->method))
                continue;
            (void)snprintf(methods + len, OPERATION_METHODS_MAX - len, "%s%s", len ? ", " : "",
                           row->method);
        }
    }
    return NULL;
}
