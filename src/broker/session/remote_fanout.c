/* SPDX-License-Identifier: Apache-2.0 */
/* The fan-out keeps the first target's reference to the message, and drops those of the others. */
#include "broker/session/remote_fanout.h"

#include "base/array.h"
#include "broker/session/mail.h"

#define TARGETS_MIN 16U
/* A fan-out is one mail, so the mailbox does not slow its publisher down. Its targets count this much in broker_shard.work
 * instead, so that one parse puts less than 100 kB on the link before other publishers' messages. */
#define TARGET_WORK 16U

HOT void remote_fanout_add(struct remote_fanout *fanout, struct broker_shard *here,
                           const struct publish_part *part, const struct queue_ref *target,
                           struct message *message)
{
    if (LIKELY(!remote_fanout_fits(here->node, target))) {
        publish_part_send(here, part, target, message);
        return;
    }
    if (publish_part_send_numbered(here, part, target, message))
        return;
    if (fanout->count == 0) {
        message_export(here->shard, &here->queues.descriptors, message);
        fanout->message = *message;
    } else {
        message_unref(here->shard, &here->queues.descriptors, message);
    }
    ARRAY_RESERVE(fanout->targets, fanout->capacity, fanout->count + 1, TARGETS_MIN);
    fanout->targets[fanout->count++] = *target;
}

HOT void remote_fanout_send(struct remote_fanout *fanout, struct session *session,
                            const struct publish_part *part)
{
    if (LIKELY(fanout->count == 0))
        return;
    for (uint32_t i = 0; i < fanout->count; i++)
        session_note_target(session, &fanout->targets[i]);
    session->broker->work += (uint64_t)fanout->count * TARGET_WORK;
    mail_fanout(session->broker, part, fanout);
}
