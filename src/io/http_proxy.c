/* SPDX-License-Identifier: Apache-2.0 */
/* The port is required, because libcurl's default of 1080 would surprise. A proxy behind TLS is refused, because it would
 * get the TLS options of the server. */
#include "io/http_proxy.h"

#include "base/text.h"

bool http_proxy_is_valid(const char *url)
{
    struct str rest = str_from_c(url);
    const char *colon;
    uint64_t port;

    if (!text_skip(&rest, STR("http://")) || strpbrk(rest.data, " \t\r\n?#"))
        return false;
    rest.len -= rest.len > 0 && rest.data[rest.len - 1] == '/';
    if (memchr(rest.data, '/', rest.len))
        return false;
    if (memchr(rest.data, '@', rest.len))
        (void)text_cut(&rest, '@');
    colon = memrchr(rest.data, ':', rest.len);
    if (!colon || colon == rest.data || memchr(rest.data, '@', rest.len))
        return false;
    (void)text_skip(&rest, str_of(rest.data, (size_t)(colon + 1 - rest.data)));
    return text_to_number(rest, UINT16_MAX, &port) && port > 0;
}
