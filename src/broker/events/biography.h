/* SPDX-License-Identifier: Apache-2.0 */
/* Biographies: which messages are marked (core/story.h), and the events that are written of them. */
#ifndef TOKKI_BROKER_BIOGRAPHY_H
#define TOKKI_BROKER_BIOGRAPHY_H

#include "broker/session/session.h"

/* Who publishes or gets a message. */
struct biography_client {
    const struct vhost *vhost;
    const struct identity *identity; /* NULL: a tool */
    const char *connection;
};

#define BIOGRAPHY_BY_API "HTTP API"

/* After session_route: mark the message if a rule wants it. It has another image then. */
void biography_publish(struct session *session, const char *connection, struct message *message);
void biography_deliver(struct broker_shard *here, const struct biography_client *client,
                       struct str queue, const struct message *message);
/* queue_host_events.traced */
void biography_in_queue(struct queue *queue, const struct story_event *event);

/* Each event has this entry, which tells its vhost from a later one of the same name. */
#define BIOGRAPHY_VHOST_ID "vhost_id"
/* Returns 0 if there is no such vhost. Thread: a shard, or any under a pin. */
uint64_t biography_vhost_id(const struct node *node, struct str name);

/* The node's newest events (biography_log.h). Any thread. */
struct biography_log *biographies_of(const struct node *node);

void biographies_init(struct node *node);
void biographies_free(struct node *node);

#endif
