/* SPDX-License-Identifier: Apache-2.0 */
/* Forms as browsers send them: application/x-www-form-urlencoded. */
#include "admin/request/form.h"

#include "base/mem.h"

#include <microhttpd.h>

char *form_field(struct str form, const char *name)
{
    size_t name_len = strlen(name);
    const char *end;

    if (form.len == 0)
        return NULL;
    end = form.data + form.len;
    for (const char *at = form.data; at < end;) {
        const char *stop = memchr(at, '&', (size_t)(end - at));
        size_t len = (size_t)((stop ? stop : end) - at);
        if (len > name_len && memcmp(at, name, name_len) == 0 && at[name_len] == '=') {
            char *value = mem_alloc_zero(len - name_len);
            memcpy(value, at + name_len + 1, len - name_len - 1);
            for (char *space = value; (space = strchr(space, '+'));)
                *space = ' ';
            (void)MHD_http_unescape(value);
            return value;
        }
        at += len + 1;
    }
    return NULL;
}

void form_forget(char *value)
{
    if (value)
        explicit_bzero(value, strlen(value));
    mem_free(value);
}
