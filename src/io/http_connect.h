/* SPDX-License-Identifier: Apache-2.0 */
/* Gives libcurl its connections from base/connect_race.h. libcurl 7 races only IPv6 against IPv4, and spends half of its
 * timeout on a silent address before it tries the next one of the same family. */
#ifndef TOKKI_IO_HTTP_CONNECT_H
#define TOKKI_IO_HTTP_CONNECT_H

#include "base/descriptors.h"

#include <curl/curl.h>

struct http_connect {
    /* The broker loads libcurl at run time, while the tools link it. */
    CURLcode (*set)(CURL *handle, CURLoption option, ...);
    CURLcode (*perform)(CURL *handle);
    uint32_t connect_ms; /* 0 leaves the limit to the system. */
    uint32_t total_ms;   /* 0 means no limit. */
    uint32_t silence_ms; /* See socket_limit_silence. */
    enum descriptor_user user;
    bool (*goes_on)(void *context); /* See struct connect_race. */
    void *context;
};

/* This is curl_easy_perform with the timeouts of `how`. `*os_error` gets the errno of a failed TCP connect, or 0. */
CURLcode http_connect_and_perform(CURL *handle, const struct http_connect *how, long *os_error);

#endif
