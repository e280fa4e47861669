/* SPDX-License-Identifier: Apache-2.0 */
/* What would keep the node from starting is found before it starts, with the code that the start itself uses. */
#ifndef TOKKI_MAIN_START_CHECK_H
#define TOKKI_MAIN_START_CHECK_H

#include "server/settings/settings.h"

/* Tries the login backends, and the TLS files for the servers that the node depends on. No server is contacted. Every
 * reading of the configuration does this. ERR_USAGE: `errors` says what is wrong. */
MUST_CHECK int start_check_backends(const struct settings *settings, struct lines *errors);

/* Adds a line for each setting that is followed but unsafe, or that makes something fail later. */
void start_check_warn(const struct settings *settings, struct lines *warnings);
/* Logs the same lines. */
void start_check_log(const struct settings *settings);

#endif
