/* SPDX-License-Identifier: Apache-2.0 */
/* URLs as they may be shown: *** stands wherever a secret can. */
#ifndef TOKKI_BASE_URL_SECRETS_H
#define TOKKI_BASE_URL_SECRETS_H

#include "base/cursor.h"

/* These are hidden: the password; the user, except in AMQP's URIs, since it may be a token; the fragment; and the value of each
 * query parameter that is not known to be harmless. Of a URL whose parts are in doubt only the scheme is left.
 * ui/lib/secrets.js follows the same rules. */

/* How much room the hidden form of `len` bytes needs at most. */
#define URL_HIDDEN_MAX(len) (4 * (len) + 8)

/* The path of a webhook is often its only credential, so `hides_path` is for these. */
void url_secrets_hide(struct writer *out, struct str url, bool hides_path);
/* Does the same in place to each URL in a sentence or a setting. `size` is that of the buffer; what does not fit is cut off. */
void url_secrets_hide_in(char *text, size_t size);

#endif
