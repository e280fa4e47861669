/* SPDX-License-Identifier: Apache-2.0 */
/* How the HTTP API names one binding among those from a source to a destination. */
#ifndef TOKKI_ADMIN_BINDING_KEY_H
#define TOKKI_ADMIN_BINDING_KEY_H

#include "base/str.h"

/* The binding's properties_key: its routing key, and behind a '~' a hash of its arguments when it has some. "~": it has
 * neither. Fits for any routing key. */
#define BINDING_KEY_MAX 800U
struct str binding_key(struct str routing_key, struct str arguments, char out[BINDING_KEY_MAX]);
/* A properties_key as a segment of a path, where it is quoted once more. */
struct str binding_key_in_path(struct str key, char out[3 * BINDING_KEY_MAX]);
/* What is left of the key when a client puts it into a path without quoting it once more, or takes the routing key for it. */
struct str binding_key_unquoted(struct str routing_key, struct str arguments,
                                char out[BINDING_KEY_MAX]);

#endif
