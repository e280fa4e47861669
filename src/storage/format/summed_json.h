/* SPDX-License-Identifier: Apache-2.0 */
/* A JSON object whose last member, "crc", is the checksum of all bytes before its comma. Any JSON reader can read it. */
#ifndef TOKKI_STORAGE_SUMMED_JSON_H
#define TOKKI_STORAGE_SUMMED_JSON_H

#include "base/str.h"

/* `object` is the text of an object with at least one member, up to its closing brace. The result is the caller's
 * (str_free). */
struct str summed_json_write(struct str object);
bool summed_json_is_whole(struct str text);
/* Corrects one flipped bit. Returns whether it has. */
bool summed_json_repair(char *text, size_t len);

#endif
