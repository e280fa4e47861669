/* SPDX-License-Identifier: Apache-2.0 */
/* The cookie: the secret that all nodes of a cluster and their administrators share, in a file as RabbitMQ has it. */
#ifndef TOKKI_CLUSTER_COOKIE_H
#define TOKKI_CLUSTER_COOKIE_H

#include "base/attr.h"

#include <stddef.h>
#include <stdint.h>

#define COOKIE_MAX 255U
#define COOKIE_HASH_MAX 25U
#define COOKIE_ERROR_MAX 5000U

/* Owner: the caller, who overwrites it when it is not needed any more. */
struct cookie {
    char text[COOKIE_MAX + 1];
    struct authority_cache *cache; /* Copies share it. NULL: the key is derived for each use. */
};

/* Errors of both: ERR_NOT_FOUND, ERR_REFUSED (others may read the file, too), ERR_USAGE (too long, or nothing), -errno;
 * `error` says which file.
 *
 * The cookie of a node that this user runs: `named` (NULL: none was), else .erlang.cookie in his home directory. The file is
 * made when there is none. */
MUST_CHECK int cookie_of_node(const char *named, struct cookie *out, char error[COOKIE_ERROR_MAX]);
/* Says what cookie_of_node would find wrong with an existing cookie. It makes no file. */
MUST_CHECK int cookie_check(const char *named, char error[COOKIE_ERROR_MAX]);
/* The cookie that his tools show. Root's tools show that of the installed node, if there is one. */
MUST_CHECK int cookie_of_tool(const char *named, struct cookie *out, char error[COOKIE_ERROR_MAX]);
/* The file that cookie_of_tool reads when no cookie is named. */
void cookie_file_of_tool(char *path, size_t cap);

/* Writes the Base64 of its MD5, by which administrators of RabbitMQ compare the cookies of nodes. */
void cookie_hash(const struct cookie *cookie, char hash[COOKIE_HASH_MAX]);

/* Another secret for each `number`, which all who have `cookie` can compute. */
void cookie_derive(const struct cookie *cookie, uint64_t number, struct cookie *out);

#endif
