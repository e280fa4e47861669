/* SPDX-License-Identifier: Apache-2.0 */
/* Root runs the program by hand, on a machine where the installed broker runs as another user. */
#ifndef TOKKI_SERVER_SERVICE_USER_H
#define TOKKI_SERVER_SERVICE_USER_H

#include "server/config/configuration.h"

/* Root can read files that the service cannot. So if root checks the installed broker's configuration, the process
 * becomes the user of that broker. Call this before any file is read. Returns 0 or ERR_USAGE. */
MUST_CHECK int service_user_take_for_check(const struct options *options,
                                           const struct config_items *command_line,
                                           struct lines *errors);

/* The service cannot open the files that a broker of root leaves behind. So root's --recover of the installed
 * broker's data runs as that user. Any other start of root on a user's data gets a warning, since it may need root's rights.
 * Returns 0 or ERR_USAGE. */
MUST_CHECK int service_user_guard_data(const char *data_dir,
                                       const struct config_items *command_line,
                                       struct lines *errors);

/* After a failed start: if files of root in the data directory are closed to this user, this says how to get them back. */
void service_user_explain_failure(const char *data_dir, struct lines *errors);

#endif
