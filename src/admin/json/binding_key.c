/* SPDX-License-Identifier: Apache-2.0 */
/* Clients take the key from a listing and put it into a path, so RabbitMQ's form matters, but not its hash. */
#include "admin/json/binding_key.h"

#include <ctype.h>
#include <stdio.h>

/* As in a form: RabbitMQ's clients quote it once more for a path. */
static size_t quote(struct str text, char *out)
{
    static const char digits[] = "0123456789ABCDEF";
    char *at = out;

    for (size_t i = 0; i < text.len; i++) {
        unsigned char c = (unsigned char)text.data[i];
        if (isalnum(c) || c == '.' || c == '_' || c == '-') {
            *at++ = (char)c;
        } else if (c == ' ') {
            *at++ = '+';
        } else {
            *at++ = '%';
            *at++ = digits[c >> 4];
            *at++ = digits[c & 15];
        }
    }
    return (size_t)(at - out);
}

/* `out` has the routing key in its first `len` bytes. */
static struct str add_arguments(struct str arguments, char out[BINDING_KEY_MAX], size_t len)
{
    if (arguments.len > 0)
        len += (size_t)snprintf(out + len, BINDING_KEY_MAX - len, "~%08x",
                                (uint32_t)str_hash(arguments, 0));
    else if (len == 0)
        out[len++] = '~';
    return str_of(out, len);
}

struct str binding_key(struct str routing_key, struct str arguments, char out[BINDING_KEY_MAX])
{
    return add_arguments(arguments, out, quote(routing_key, out));
}

struct str binding_key_in_path(struct str key, char out[3 * BINDING_KEY_MAX])
{
    return str_equals(key, STR("~")) ? key : str_of(out, quote(key, out));
}

struct str binding_key_unquoted(struct str routing_key, struct str arguments,
                                char out[BINDING_KEY_MAX])
{
    char *end = out;

    (void)str_place(routing_key, &end);
    return add_arguments(arguments, out, routing_key.len);
}
