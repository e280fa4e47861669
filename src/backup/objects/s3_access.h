/* SPDX-License-Identifier: Apache-2.0 */
/* Where S3 requests go, and the credentials that sign them. Both come from settings, variables and one named file;
 * no metadata service or other address is ever asked. All errors are ERR_USAGE. */
#ifndef TOKKI_BACKUP_OBJECTS_S3_ACCESS_H
#define TOKKI_BACKUP_OBJECTS_S3_ACCESS_H

#include "backup/failure.h"
#include "backup/settings.h"
#include "base/arena.h"

/* The texts are in the caller's arena. */
struct s3_address {
    const char *bucket_url; /* It ends with a slash. */
    const char *prefix;     /* It is empty, or ends with a slash. */
    const char *region;
};

/* Returns the settings with what the environment adds, and with absolute paths. */
struct s3_settings s3_settings_complete(const struct s3_settings *settings, struct arena *arena);

/* `place` is s3://BUCKET or s3://BUCKET/PREFIX. */
MUST_CHECK int s3_address_parse(const char *place, const struct s3_settings *settings,
                                struct arena *arena, struct s3_address *out,
                                struct backup_failure *failure);

struct s3_credentials {
    char key_id[256];
    char secret[256];
    char token[8192]; /* It is empty unless the credentials are temporary. */
};

/* A file of credentials is read at each call, so a change counts at once. */
MUST_CHECK int s3_credentials_find(const struct s3_settings *settings, struct s3_credentials *out,
                                   struct backup_failure *failure);
/* Reads one profile from the text of an AWS credentials file. */
MUST_CHECK int s3_credentials_parse(struct str text, struct str profile, struct s3_credentials *out,
                                    struct backup_failure *failure);

#endif
