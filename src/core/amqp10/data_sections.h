/* SPDX-License-Identifier: Apache-2.0 */
/* A body of several data sections. Other protocols get their contents joined, and AMQP 1.0 gets the sections back. */
#ifndef TOKKI_CORE_AMQP10_DATA_SECTIONS_H
#define TOKKI_CORE_AMQP10_DATA_SECTIONS_H

#include "core/amqp10/sections.h"

/* The *layout* says where the body was divided. It has this for each data section:
 *
 *     the bytes before its content, as a shortstr | size of the content:32
 *
 * The layout follows the section of annotations, or a null in its place. A node that does not know it ignores these bytes,
 * and delivers one data section. */

/* Makes one data section of several, and adds the layout. Returns the memory that `sections` then borrows from, which the
 * caller frees, or NULL if there was nothing to join. */
MUST_CHECK void *amqp10_join_data(struct amqp10_sections *sections);

/* Return the layout behind these annotations, or in these properties (flags and values). Most messages have none. */
struct str amqp10_layout_behind(struct str annotations);
struct str amqp10_layout_of(struct str properties);

/* `w` ends with the joined data section, and needs room for layout.len more bytes. Replaces it with the original ones. */
void amqp10_split_data(struct writer *w, struct str layout, size_t body_bytes);

#endif
