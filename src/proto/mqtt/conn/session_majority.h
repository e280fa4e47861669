/* SPDX-License-Identifier: Apache-2.0 */
/* What a session does while its node has no majority, or may just have lost it. */
#ifndef TOKKI_MQTT_SESSION_MAJORITY_H
#define TOKKI_MQTT_SESSION_MAJORITY_H

#include "proto/mqtt/conn/session.h"

/* Without a majority no record can be agreed. A clean session has no messages that two nodes could disagree about, so its
 * client connects all the same, and the record follows when the majority is back. Of two nodes that have admitted the same
 * client id meanwhile, the one with the older connection then gives up. Until then, the will is only on this node's disk.
 *
 * The home of a stored session keeps its changes as pending (session_record.h), so a persistent one can resume there. If the other nodes
 * have a majority and take the session meanwhile, the home gives up when it learns of that.
 *
 * Any other CONNECT is refused, and must leave no trace. A change that times out still takes effect later, so a CONNECT that
 * would close a connection or end a session first makes sure that the majority answers. */

static inline bool session_record_is_clean(const struct session_record *record)
{
    return record->expiry_s == 0 && record->shares.len == 0;
}

/* May the waiting CONNECT begin a session here, although another node's record `stored` cannot be replaced now? */
bool mqtt_majority_lets_pass(const struct mqtt_session *session,
                             const struct session_record *stored);
/* From now on this node ignores that record of another node, as long as it stays the same. */
void mqtt_majority_pass(struct mqtt_session *session, const struct session_record *stored);
/* Returns true if this node keeps its clean session although the catalog has another node's record `stored`, which may be NULL. */
bool mqtt_majority_passes_over(struct mqtt_session *session, const struct session_record *stored);
/* Returns true if the changed record must be written as pending. The session then wakes up to try the cluster again. */
bool mqtt_majority_keeps_record_pending(struct mqtt_session *session);
/* Returns true if the changed record must not be written yet. The session then wakes up to try again. */
bool mqtt_majority_holds_record(struct mqtt_session *session);

/* Keeps the will on this node's disk while the record is held, and removes it afterwards. Returns true if it has begun to write. */
bool mqtt_majority_keep_will(struct mqtt_session *session);
/* The node has found that will at its start. The session publishes it, unless its client has connected again since. */
void mqtt_majority_recover_will(struct mqtt_session *session,
                                const struct session_record *unagreed);

/* Refuses the waiting CONNECT (`session->next`) if it needs a majority and this node has none. Returns true if it has begun
 * to ask etcd whether there is one; the session takes its next step after the answer. */
bool mqtt_majority_check_next(struct mqtt_session *session);
/* Keeps an ended session until a write that has timed out can no longer arrive, so that its record is deleted. A record
 * without a session would count as that of a crash, and its will would be published. Returns true if it has begun to ask
 * etcd for the changes that this node has missed. */
bool mqtt_majority_await_late_write(struct mqtt_session *session);

#endif
