/* SPDX-License-Identifier: Apache-2.0 */
/* The header x-death has only the first time of a repeated death. AMQP 1.0 also tells the last, so a hidden header keeps it. */
#ifndef TOKKI_CORE_AMQP10_LAST_DEATHS_H
#define TOKKI_CORE_AMQP10_LAST_DEATHS_H

#include "core/content.h"

/* The hidden headers grow by at most so many bytes. */
#define LAST_DEATHS_BYTES 320U

/* Writes the hidden headers of `props` with the time of the newest entry of x-death. Returns false, and writes nothing, if
 * that death has happened only once. */
bool last_deaths_write(struct writer *w, const struct content_props *props, uint64_t time_s);

/* Returns the last time of this entry of x-death in seconds, or 0 if it is not known. */
uint64_t last_deaths_find(struct str hidden, struct str entry);

#endif
