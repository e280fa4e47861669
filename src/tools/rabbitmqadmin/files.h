/* SPDX-License-Identifier: Apache-2.0 */
/* The files that commands of both versions read and write: payloads and definitions. */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_FILES_H
#define TOKKI_TOOLS_RABBITMQADMIN_FILES_H

#include "base/attr.h"

#include <jansson.h>
#include <stdio.h>

/* Returns the rest of a file. The caller frees it with mem_free. */
MUST_CHECK char *files_read_all(FILE *file, size_t *len);
/* The same for a path. NULL: the file cannot be opened, and that is printed. */
MUST_CHECK char *files_read(const char *path, size_t *len);
/* False: the reason is printed. */
MUST_CHECK bool files_write(const char *path, const void *data, size_t len);
/* Tells whether files_write could open the path, and changes nothing. False: the reason is printed. */
MUST_CHECK bool files_check_writable(const char *path);
/* Sets "payload" and "payload_encoding" of a message to be published. The bytes need not be text. */
void files_set_payload(json_t *message, const char *data, size_t len);

#endif
