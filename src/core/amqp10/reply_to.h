/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a reply-to address that the properties of AMQP 0-9-1 have no room for. */
#ifndef TOKKI_CORE_AMQP10_REPLY_TO_H
#define TOKKI_CORE_AMQP10_REPLY_TO_H

#include "base/str.h"

/* Returns the address in a message's origin, borrowed. It is empty if there is none. */
struct str amqp10_original_reply_to(struct str origin);

#endif
