/* SPDX-License-Identifier: Apache-2.0 */
/* The tool that reads the backup is the sender: it sends again what was refused, so nothing is kept here. */
#include "broker/remote/restored.h"

#include "broker/metadata/slots.h"
#include "broker/remote/publish_numbered.h"
#include "broker/session/publish_internal.h"
#include "broker/state/peers.h"
#include "core/catalog/replicated.h"

/* A lane keeps the receipts of so many numbers, so that some are left when a new leader cuts off the last batch. */
#define KEPT_NUMBERS 1024U

bool restored_are_numbered(const struct node *node)
{
    return !peers_have_older(node, PEER_VERSION_0_12);
}

void restored_publish(struct session *session, const struct publication *publication,
                      struct message *message, struct sender_id sender, uint64_t number,
                      uint64_t previous)
{
    struct broker_shard *here = session->broker;
    const struct queue_ref target = session->route->targets[0];
    const struct replicated_queue *replicated =
        view_find_replicated(catalog_view(session->vhost), target.incarnation);
    const struct publish_part part = part_of(session, count_confirm(session, 1));
    struct numbered_publish publish = {
        .leader = replicated ? replicated->placement.leader : target,
        .tag = {sender, number, previous, number - MIN(number, (uint64_t)KEPT_NUMBERS),
                replicated ? replicated->group.epoch : 0},
        .session = part.session,
        .seq = part.seq,
    };

    publication_apply(session, publication, message);
    publish.message = message_for(&target, message);
    if (publish.leader.slot >= LOST_SLOT) {
        publish_part_drop(here, &part, &publish.message, true);
        return;
    }
    if (publish.leader.shard != here->shard->id)
        session_note_target(session, &publish.leader);
    publish_numbered(here, &publish);
}
