/* SPDX-License-Identifier: Apache-2.0 */
/* The address of a forward proxy, as settings and tools take it. */
#ifndef TOKKI_IO_HTTP_PROXY_H
#define TOKKI_IO_HTTP_PROXY_H

/* Errors hide the login of each URL in their text, so this example has none. */
#define HTTP_PROXY_FORM "a URL such as http://proxy.example.com:3128"

/* The text may hold a password, so no error may quote it. */
bool http_proxy_is_valid(const char *url);

#endif
