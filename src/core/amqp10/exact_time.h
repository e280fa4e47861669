/* SPDX-License-Identifier: Apache-2.0 */
/* A timestamp of AMQP 1.0 has milliseconds, but the header that it becomes has only seconds. */
#ifndef TOKKI_SRC_CORE_AMQP10_EXACT_TIME_H
#define TOKKI_SRC_CORE_AMQP10_EXACT_TIME_H

#include "core/table.h"

/* If the header `name` has lost a part of a second, `*value` becomes the publisher's number of milliseconds. */
void amqp10_restore_exact_time(struct str origin_bytes, struct str name, struct table_value *value);

#endif
