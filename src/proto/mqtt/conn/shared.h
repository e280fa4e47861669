/* SPDX-License-Identifier: Apache-2.0 */
/* Shared subscriptions: the members of "$share/group/filter" consume one queue. */
#ifndef TOKKI_MQTT_SHARED_H
#define TOKKI_MQTT_SHARED_H

#include "proto/mqtt/codec/topic.h"
#include "proto/mqtt/conn/session.h"

/* Each member has a binding of its own, with its client id as argument. The queue goes with the last binding. A
 * session writes a membership into its record first, so that the binding is removed after a crash, too. */

/* False: the name is too long. */
bool mqtt_share_queue_name(struct str filter, struct mqtt_name *out);

/* Returns whether this is the binding of a member. The results borrow from it. */
bool mqtt_share_read_member(const struct bind *bind, struct str *session_key, struct str *filter);
/* Returns a new request for the same binding. It borrows from `bind`. */
struct bind mqtt_share_copy_binding(const struct bind *bind);

bool mqtt_shares_have(const struct session_record *record, struct str filter);
/* Change the session's record in memory; `options` NULL: remove the filter. False: the record has no room. */
bool mqtt_shares_set(struct mqtt_session *session, struct str filter,
                     const struct mqtt_options *options);

/* Remove the session's binding, and the queue if that was the last. `operation` as for any request. */
void mqtt_share_leave(const struct mqtt_session *session, struct str filter,
                      const struct operation *operation);

/* Removes an imported binding whose session is not in the group. The queue stays, because the import may bring messages
 * and other members for it. */
void mqtt_share_undo_import(struct broker_shard *here, const struct bind *bind);

/* ---- steps (conn.h) ---- */

/* Declare, consume and bind. The consumer's context is a struct mqtt_source. */
MUST_CHECK int mqtt_share_join(struct mqtt_conn *conn, struct str filter,
                               const struct mqtt_options *options);
/* Join all that the record names. */
MUST_CHECK int mqtt_shares_resume(struct mqtt_conn *conn);
MUST_CHECK int mqtt_share_cancel(struct mqtt_conn *conn, struct str filter);

#endif
