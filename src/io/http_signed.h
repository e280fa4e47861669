/* SPDX-License-Identifier: Apache-2.0 */
/* Requests to S3: each has credentials of its own for AWS's signature, and tells three headers of its response. */
#ifndef TOKKI_IO_HTTP_SIGNED_H
#define TOKKI_IO_HTTP_SIGNED_H

#include "io/http_client.h"

#define HTTP_ETAG_MAX 200U

/* The texts are borrowed for the call. */
struct http_signed {
    const char *scope; /* "aws:amz:REGION:SERVICE" */
    const char *key_id;
    const char *secret;
    uint32_t stall_s; /* The request fails when next to no byte has moved for so long. */

    /* These three are headers of the response, or empty. */
    char etag[HTTP_ETAG_MAX];
    char date[40];
    char retry_after[40];
};

/* Like http_client_send, but it follows no redirect. The client keeps the credentials, so it must send no unsigned request. */
MUST_CHECK int http_client_send_signed(struct http_client *client,
                                       const struct http_request *request,
                                       struct http_signed *signing, struct http_reply *reply);

#endif
