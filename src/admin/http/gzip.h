/* SPDX-License-Identifier: Apache-2.0 */
/* Compresses the bodies of HTTP answers. */
#ifndef TOKKI_ADMIN_GZIP_H
#define TOKKI_ADMIN_GZIP_H

#include "admin/request/request.h"

/* A shorter body gains nothing. RabbitMQ has the same threshold. */
#define GZIP_BODY_MIN 300U

/* Returns whether the request's Accept-Encoding allows gzip. */
bool gzip_is_accepted(const struct request *request);

/* Returns the compressed form of `plain`, which has less than 4 GiB. The caller frees it with mem_free. */
char *gzip_compress(struct str plain, size_t *len);

/* Returns a source that compresses what `plain` yields, and that owns `plain`. */
struct answer_source *gzip_source_new(struct answer_source *plain);

#endif
