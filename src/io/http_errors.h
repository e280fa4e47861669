/* SPDX-License-Identifier: Apache-2.0 */
/* The failures of libcurl in an operator's words. */
#ifndef TOKKI_IO_HTTP_ERRORS_H
#define TOKKI_IO_HTTP_ERRORS_H

#include <curl/curl.h>

/* `os_error` is the request's CURLINFO_OS_ERRNO. Returns NULL for a rare failure, which keeps the library's text. */
const char *http_error_text(CURLcode code, long os_error);

#endif
