/* SPDX-License-Identifier: Apache-2.0 */
/* What --transformations does to exported definitions. */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_V2_TRANSFORMATIONS_H
#define TOKKI_TOOLS_RABBITMQADMIN_V2_TRANSFORMATIONS_H

#include "base/str.h"

#include <jansson.h>

/* `names` has commas between its items. False: one of them is unknown, and that is printed. */
MUST_CHECK bool v2_transform(json_t *definitions, struct str names);

#endif
