/* SPDX-License-Identifier: Apache-2.0 */
/* One request to the management API. */
#ifndef TOKKI_MAIN_RABBITMQADMIN_REQUEST_H
#define TOKKI_MAIN_RABBITMQADMIN_REQUEST_H

#include "base/str.h"
#include "tools/rabbitmqadmin/options.h"

struct reply {
    long status;
    char *text; /* The caller frees it. */
    size_t len;
};

/* The address of `path`, which stands behind /api. The caller frees it. */
MUST_CHECK char *request_url(const struct admin_options *options, const char *path);
/* Sends a request, and takes any status for an answer. False: nobody answers, and that is printed. */
MUST_CHECK bool request_exchange(const struct admin_options *options, const char *method,
                                 const char *path, struct str body, struct reply *out);

/* `path` stands behind /api; `body` may be NULL. Returns the answer's text, which the caller frees; NULL: it was refused or
 * nobody answers, and that is told. */
char *request_send(const struct admin_options *options, const char *method, const char *path,
                   const char *body, size_t body_len, size_t *len);

/* A refused import or a failed validation has one mistake on each line. In any other reason a newline is part of a name. */
bool request_reason_is_list(const char *path, struct str reason);

#endif
