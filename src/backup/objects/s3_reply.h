/* SPDX-License-Identifier: Apache-2.0 */
/* The two XML documents that S3 sends us: an error, and a page of a listing. */
#ifndef TOKKI_BACKUP_OBJECTS_S3_REPLY_H
#define TOKKI_BACKUP_OBJECTS_S3_REPLY_H

#include "backup/objects/object_store.h"

/* Both texts are printable ASCII. */
struct s3_error {
    char code[64];
    char message[300];
};

/* Returns false, and empty texts, if the body is no error document. */
bool s3_reply_read_error(struct str body, struct s3_error *out);

#define S3_TOKEN_MAX 4096U

/* Calls `each` with the keys below `prefix`, without that prefix. `next` gets the token of the next page, and is empty after
 * the last one. Returns false if the page is malformed or incomplete. */
bool s3_reply_read_page(struct str body, struct str prefix, object_listed_fn *each, void *context,
                        char next[S3_TOKEN_MAX]);

/* Returns the Unix time of a text in UTC, or 0. `format` is that of strptime. */
uint64_t s3_reply_read_time(const char *text, const char *format);

#endif
