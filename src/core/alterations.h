/* SPDX-License-Identifier: Apache-2.0 */
/* What a queue remembers of the arguments and the type that it had before alter_queue changed them. */
#ifndef TOKKI_CORE_ALTERATIONS_H
#define TOKKI_CORE_ALTERATIONS_H

#include <stdint.h>

/* A queue is altered in place, so its older messages are still stored by the rules of their time. The catalog has this
 * struct, and the queue has a copy. It is all zero for a queue that was never altered. */
struct alterations {
    uint32_t count;
    uint8_t last_lane;     /* the highest lane that it needed before; no lane is ever removed */
    uint8_t highest_level; /* enum compatibility_level: the highest that it had before */
    bool is_converted;     /* it once had another type */
};

#endif
