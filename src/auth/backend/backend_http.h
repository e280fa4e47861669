/* SPDX-License-Identifier: Apache-2.0 */
/* A backend that asks a service over HTTP, as RabbitMQ's does. */
#ifndef TOKKI_AUTH_BACKEND_HTTP_H
#define TOKKI_AUTH_BACKEND_HTTP_H

#include "auth/backend/backend.h"
#include "io/http_client.h"

/* All texts outlive it. */
struct http_backend_settings {
    const char *user_url;
    const char *vhost_url;
    const char *resource_url;
    const char *topic_url;
    const char *method;     /* "get" or "post" */
    bool discloses_reasons; /* Clients are told what follows "deny". */
    struct http_client_settings client;
};

/* ERR_USAGE: `error` says why not. */
MUST_CHECK int http_backend_new(const struct http_backend_settings *settings,
                                struct auth_backend **out, char error[HTTP_ERROR_MAX]);

#endif
