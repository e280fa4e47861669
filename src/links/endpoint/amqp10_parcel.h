/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a parcel of an AMQP 1.0 message, or of a stream's entry. */
#ifndef TOKKI_LINKS_ENDPOINT_AMQP10_PARCEL_H
#define TOKKI_LINKS_ENDPOINT_AMQP10_PARCEL_H

#include "core/amqp10/sections.h"
#include "links/endpoint/end.h"
#include "storage/stream/chunk.h"

/* The parcel also borrows from the bytes that it was made of. Freed by: amqp10_parcel_fini, also after a failure. */
struct amqp10_parcel {
    struct parcel parcel;
    void *properties;
    void *joined_body;
};

/* `more_headers` are table entries. Returns false if the properties are too large. */
MUST_CHECK bool amqp10_parcel_init(struct amqp10_parcel *out, const struct end *source,
                                   struct amqp10_sections sections, struct str more_headers);
/* A batch, or an entry that is no AMQP 1.0 message, becomes the body as it is. */
void amqp10_parcel_of_entry(struct amqp10_parcel *out, const struct end *source,
                            const struct chunk_entry *entry, uint64_t offset);
void amqp10_parcel_fini(struct amqp10_parcel *made);

#endif
