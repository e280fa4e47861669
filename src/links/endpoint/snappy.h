/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes Snappy. Its library lacks the framing format that stream clients use, and needs the C++ runtime. */
#ifndef TOKKI_LINKS_ENDPOINT_SNAPPY_H
#define TOKKI_LINKS_ENDPOINT_SNAPPY_H

#include "base/cursor.h"

/* `packed` is in the framing format, or is one bare block. Returns false if it is malformed, or does not fit. */
MUST_CHECK bool snappy_decode(struct str packed, struct writer *out);

#endif
