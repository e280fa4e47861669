/* SPDX-License-Identifier: Apache-2.0 */
/* Any bytes as a string of JSON. */
#ifndef TOKKI_ADMIN_JSON_BASE64_H
#define TOKKI_ADMIN_JSON_BASE64_H

#include "base/str.h"

#include <jansson.h>

/* The caller's. */
json_t *base64_json(struct str bytes);
/* The bytes of base64; the caller's (heap). False: it is none. */
bool base64_read(struct str text, struct str *out);

#endif
