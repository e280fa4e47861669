/* SPDX-License-Identifier: Apache-2.0 */
/* What the node counts, and how long it keeps samples. */
#ifndef TOKKI_SERVER_STATISTICS_SETTINGS_H
#define TOKKI_SERVER_STATISTICS_SETTINGS_H

#include "server/settings/settings.h"

void statistics_settings_take(struct settings *settings);

#endif
