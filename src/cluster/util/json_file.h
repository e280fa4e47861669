/* SPDX-License-Identifier: Apache-2.0 */
/* Small JSON files in the data directory, which are replaced as a whole. */
#ifndef TOKKI_CLUSTER_JSON_FILE_H
#define TOKKI_CLUSTER_JSON_FILE_H

#include "base/attr.h"

#include <jansson.h>

/* `*out` is the caller's, or NULL if there is no such file. Errors: ERR_CORRUPT, -errno. */
MUST_CHECK int json_file_load(const char *directory, const char *name, json_t **out);
/* Takes `json`, an object with members; NULL removes the file. The change is synced. Errors: -errno. */
MUST_CHECK int json_file_save(const char *directory, const char *name, json_t *json);

#endif
