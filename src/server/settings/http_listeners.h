/* SPDX-License-Identifier: Apache-2.0 */
/* Which of their plain and TLS ports the management API and the metrics open. */
#ifndef TOKKI_MAIN_HTTP_LISTENERS_H
#define TOKKI_MAIN_HTTP_LISTENERS_H

#include "server/settings/settings.h"

/* Completes settings->management, settings->second_management and settings->metrics, after tls_options_take. */
void http_listeners_take(struct settings *settings);

#endif
