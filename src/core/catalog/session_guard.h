/* SPDX-License-Identifier: Apache-2.0 */
/* A guard makes a change of an MQTT session's record, or of a retained message, depend on what its author has seen. */
#ifndef TOKKI_CORE_CATALOG_SESSION_GUARD_H
#define TOKKI_CORE_CATALOG_SESSION_GUARD_H

#include "core/catalog/catalog.h"

/* A change may wait in a partition while another node takes the session over. So its command has a second name: this
 * prefix, and then the "home" of the record that its author saw, in decimal. Such a command puts or deletes the record,
 * which has no second name, if that still has this home. Else the result is CATALOG_MISSING. The log never has a guard,
 * and releases before 0.12.0 know none.
 *
 * The guard of a retained message goes on with a space and the key of its publisher's session. */
#define SESSION_GUARD_PREFIX "at "

static inline bool setting_has_session_guard(const struct catalog_setting *command)
{
    return (command->kind == SETTING_MQTT_SESSION || command->kind == SETTING_MQTT_RETAINED) &&
           str_starts_with(command->second, STR(SESSION_GUARD_PREFIX));
}

/* A second kind of guard deletes a retained message only if it still has the "expires" that follows this prefix in decimal. */
#define EXPIRY_GUARD_PREFIX "until "

static inline bool setting_has_expiry_guard(const struct catalog_setting *command)
{
    return command->kind == SETTING_MQTT_RETAINED &&
           str_starts_with(command->second, STR(EXPIRY_GUARD_PREFIX));
}

/* A third kind changes a retained message, a pending change of one, or the note of its deletion, unless the cluster has
 * a later time than the one which follows this prefix in decimal. A message without a time counts as the earliest. */
#define TIME_GUARD_PREFIX "as of "
#define TIME_GUARD_FIELD STR("time")

static inline bool setting_has_time_guard(const struct catalog_setting *command)
{
    return (command->kind == SETTING_MQTT_RETAINED ||
            command->kind == SETTING_MQTT_PENDING_RETAINED ||
            command->kind == SETTING_MQTT_DELETED) &&
           str_starts_with(command->second, STR(TIME_GUARD_PREFIX));
}

static inline bool setting_has_guard(const struct catalog_setting *command)
{
    return setting_has_session_guard(command) || setting_has_expiry_guard(command) ||
           setting_has_time_guard(command);
}

#endif
