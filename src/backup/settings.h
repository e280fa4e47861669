/* SPDX-License-Identifier: Apache-2.0 */
/* The configuration of backups: the keys tokkimq.backup.*. A text that is not set is NULL. */
#ifndef TOKKI_BACKUP_SETTINGS_H
#define TOKKI_BACKUP_SETTINGS_H

#include "io/tls_client.h"

/* The index of a repository lists all its backups, and is written twice for each new one. */
#define BACKUPS_KEPT_MAX 1000U

enum s3_addressing { S3_AUTO, S3_PATH_STYLE, S3_VIRTUAL_HOSTED };

/* The variables AWS_* fill in what is not set. */
struct s3_settings {
    const char *endpoint;
    const char *region;
    const char *proxy;   /* No variable sets it. It may hold a password. */
    uint32_t addressing; /* enum s3_addressing */
    const char *access_key_id;
    const char *secret_key;
    const char *credentials_file;
    struct tls_client_options tls;
};

struct backup_settings {
    const char *place; /* Scheduled backups go here. */
    uint32_t interval_s;
    uint32_t keep;
    uint32_t max_age_s; /* 0 means no limit. */
    const char *key_file;
    struct s3_settings s3;
};

#endif
