/* SPDX-License-Identifier: Apache-2.0 */
/* Annotations that the broker stores in a stream's entries for itself. No client gets them. */
#ifndef TOKKI_CORE_AMQP10_PRIVATE_H
#define TOKKI_CORE_AMQP10_PRIVATE_H

#include "core/amqp10/sections.h"

/* No private annotation is a text, so an application's text of the same name is left alone. */
bool amqp10_is_private_annotation(struct str name, bool is_text);

/* Has the broker written this section of annotations? It always begins with the exchange and the routing key. An entry of a
 * stream client is stored as it came, so its annotations mean nothing to the broker. */
bool amqp10_annotations_are_ours(struct str section);

/* Returns the section of annotations in the stored message `encoded` if some of them are private, else nothing. */
struct str amqp10_find_private_annotations(struct str encoded);

/* A quick test before amqp10_find_private_annotations: most messages of stream clients begin with a later section. */
static inline bool amqp10_may_have_annotations(struct str encoded)
{
    return encoded.len > 2 && (uint8_t)encoded.data[2] <= AMQP10_MESSAGE_ANNOTATIONS;
}

/* Writes `encoded` without its private annotations, which needs at most encoded.len bytes. */
void amqp10_write_public(struct writer *w, struct str encoded);

#endif
