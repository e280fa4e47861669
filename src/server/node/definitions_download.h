/* SPDX-License-Identifier: Apache-2.0 */
/* definitions.import_backend = https: the definitions of a start come from a web server. */
#ifndef TOKKI_SERVER_NODE_DEFINITIONS_DOWNLOAD_H
#define TOKKI_SERVER_NODE_DEFINITIONS_DOWNLOAD_H

#include "backup/objects/patience.h"
#include "io/http_client.h"
#include "server/settings/settings.h"

/* Errors name the key and never the URL, which may hold a password or a token. */
#define DEFINITIONS_URL_KEY "definitions.https.url"

/* Waits for the whole document, as long as `patience` lasts. The caller calls http_reply_fini. ERR_REFUSED: `errors` says why
 * there is none. */
MUST_CHECK int definitions_download(const struct settings *settings, struct patience patience,
                                    struct http_reply *out, struct lines *errors);

#endif
