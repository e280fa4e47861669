/* SPDX-License-Identifier: Apache-2.0 */
/* One GET request, which may be redirected. */
#include "server/node/definitions_download.h"

#include "base/err.h"
#include "base/log.h"

#define CONNECT_MS 30000U
#define TOTAL_MS 120000U
#define DOCUMENT_MAX (512U << 20)

int definitions_download(const struct settings *settings, struct patience patience,
                         struct http_reply *out, struct lines *errors)
{
    const struct http_client_settings options = {.connect_ms = CONNECT_MS,
                                                 .total_ms = TOTAL_MS,
                                                 .tls = settings->definitions_tls,
                                                 .redirects = REDIRECTS_TO_HTTPS};
    const struct http_request request = {
        .url = settings->definitions_url, .goes_on = patience.goes_on, .context = patience.context};
    struct http_client *client;
    int rc;

    log_info("downloading the definitions; the start waits for them", "key=%s timeout_s=%u",
             DEFINITIONS_URL_KEY, TOTAL_MS / 1000U);
    *out = (struct http_reply){.most = DOCUMENT_MAX};
    rc = http_client_new(&options, &client, out->error);
    if (rc == 0)
        rc = http_client_send(client, &request, out);
    http_client_free(client);
    if (rc != 0)
        lines_add(errors, "cannot download the definitions from " DEFINITIONS_URL_KEY ": %s",
                  out->error);
    else if (out->status / 100 != 2)
        lines_add(errors, "the server of " DEFINITIONS_URL_KEY " answers with the status %ld",
                  out->status);
    return rc == 0 && out->status / 100 == 2 ? 0 : ERR_REFUSED;
}
