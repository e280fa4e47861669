/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the management page's rules for single sign-on from the keys management.oauth_*. */
#ifndef TOKKI_SERVER_SIGN_ON_SETTINGS_H
#define TOKKI_SERVER_SIGN_ON_SETTINGS_H

#include "server/settings/settings.h"

/* Fills settings->http_policy.sign_on and settings->sign_on_warnings. It needs the result of oauth2_settings_take.
 * ERR_USAGE: this program was built without single sign-on, and `errors` says so. With `is_lenient` that is a warning. */
MUST_CHECK int sign_on_settings_take(struct settings *settings, bool is_lenient,
                                     struct lines *errors);

#endif
