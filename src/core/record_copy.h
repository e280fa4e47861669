/* SPDX-License-Identifier: Apache-2.0 */
/* Copies a body from one message store to another. */
#ifndef TOKKI_CORE_RECORD_COPY_H
#define TOKKI_CORE_RECORD_COPY_H

#include "core/record.h"

/* Writes a parsed body again, for a store in which its chunks have these ids. */
void record_body_copy(uint8_t *to, const struct record_body *body, const uint64_t *chunk_ids);

#endif
