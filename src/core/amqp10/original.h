/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what a publisher of AMQP 1.0 has sent, where the properties of AMQP 0-9-1 do not tell it. */
#ifndef TOKKI_CORE_AMQP10_ORIGINAL_H
#define TOKKI_CORE_AMQP10_ORIGINAL_H

#include "core/amqp10/sections.h"

/* These return a value in a message's origin, borrowed. It is null if there is none. */
struct amqp10_value amqp10_original_property(struct str origin, enum amqp10_property field);
struct amqp10_value amqp10_original_annotation(struct str origin, struct str name);

#endif
