/* SPDX-License-Identifier: Apache-2.0 */
/* Signs a request for a time other than this machine's, which libcurl 7.88 cannot: it sends a given date twice. */
#ifndef TOKKI_BACKUP_OBJECTS_S3_SIGNATURE_H
#define TOKKI_BACKUP_OBJECTS_S3_SIGNATURE_H

#include "backup/objects/s3_access.h"

#define S3_SIGNATURE_HEADERS 3U

/* All is borrowed. */
struct s3_signed_request {
    const char *method;
    const char *url; /* Its path and its query are in the canonical form. */
    const char *body_hash;
    const char *region;
    const struct s3_credentials *credentials;
    int64_t time_s;
};

/* Returns the SHA-256 of `bytes` in hexadecimal digits. */
const char *s3_hash(struct arena *arena, struct str bytes);

/* Gives the headers Host, X-Amz-Date and Authorization. The caller sends those with the body's hash and the token. */
void s3_sign(const struct s3_signed_request *request, struct arena *arena,
             const char *headers[S3_SIGNATURE_HEADERS]);

#endif
