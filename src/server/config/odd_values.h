/* SPDX-License-Identifier: Apache-2.0 */
/* Values that RabbitMQ starts with although they mean nothing: -1 or 0 for a time or a limit, and an empty text. */
#ifndef TOKKI_SERVER_ODD_VALUES_H
#define TOKKI_SERVER_ODD_VALUES_H

#include "base/config/config_items.h"
#include "base/config/setting_key.h"

/* Does the item count as not set, with a warning? Any other value that `key` does not take stops the start. */
bool odd_value_is_ignored(const struct config_item *item, const struct setting_key *key);

#endif
