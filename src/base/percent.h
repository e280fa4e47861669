/* SPDX-License-Identifier: Apache-2.0 */
/* Percent-encoding of names in addresses (RFC 3986, 2.1). */
#ifndef TOKKI_SRC_BASE_PERCENT_H
#define TOKKI_SRC_BASE_PERCENT_H

#include "base/cursor.h"

/* All but letters, digits and "-._~" is encoded. */
size_t percent_encoded_len(struct str text);
void percent_encode(struct writer *w, struct str text);
/* Returns what it has written. A bad escape latches w->failed. */
struct str percent_decode(struct writer *w, struct str text);

#endif
