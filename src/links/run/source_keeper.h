/* SPDX-License-Identifier: Apache-2.0 */
/* A source keeper saves a link's source queue from expiry and auto-delete while the link cannot move messages.
 *
 * A link closes its source while the destination is unreachable, so that other consumers can have the messages. A stalled
 * one loses its consumer to a timeout. Before either happens, the keeper starts a placeholder on a second connection. That
 * is a consumer without credit, so it gets no message. Declarations would not do, because a quorum queue expires despite them.
 *
 * A placeholder hides from monitoring that the queue has no real consumer. So it stays only at a queue that may be
 * auto-delete, and visits any other for a moment every few seconds. One that stays is replaced regularly, so that it does
 * not keep the place of the single active consumer from others. */
#ifndef TOKKI_LINKS_RUN_SOURCE_KEEPER_H
#define TOKKI_LINKS_RUN_SOURCE_KEEPER_H

#include "links/endpoint/end.h"

struct bridge;

enum keeper_method { KEEPER_UNDECIDED, KEEPER_STAYS, KEEPER_VISITS, KEEPER_CANNOT_HELP };

/* Owner: a bridge. Thread: its shard. Freed by: source_keeper_stop. */
struct source_keeper {
    struct str
        queue; /* The name is borrowed from the bridge. It is empty for an AMQP 1.0 source. */
    struct end *placeholder; /* This end has the placeholder that stays. It may be NULL. */
    struct end *opening;     /* This end is being set up. It may be NULL. */
    struct timer timer;
    enum keeper_method method;
    /* The link's wait for its destination counts as an outage from this time on. It is 0 if the link does not wait. */
    uint64_t outage_ms;
    uint64_t progress_ms; /* The link was last seen to keep up with its source at this time. */
    uint64_t forwarded;   /* This is the mover's count at the last look. */
    uint64_t next_open_ms;
    uint32_t source_failures; /* The link's source has failed this often since the last release. */
    bool checks_consumer;     /* A request of the keeper is under way on the link's source. */
    /* If this is not empty, the link speaks AMQP 0-9-1 but its placeholders need AMQP 1.0. It lies in `definition_room`. */
    struct str amqp10_definition;
    char definition_room[END_AMQP10_DEFINITION_MAX];
};

/* Call this when the destination has failed, and when a new one is opened. */
void source_keeper_await_destination(struct bridge *bridge);
/* Call this when the destination takes messages, before a new source is opened. */
void source_keeper_note_destination(struct bridge *bridge);
/* Call this when a new source has declared `queue`. That name must stay valid as long as the bridge. */
void source_keeper_note_source(struct bridge *bridge, struct str queue);
void source_keeper_note_source_failure(struct bridge *bridge);
/* Returns whether the link should keep its consumer a little longer, because the keeper is not ready to take over. */
bool source_keeper_needs_time(const struct bridge *bridge);
/* Closes the keeper's connections. Call this when the link has a new consumer. */
void source_keeper_release(struct bridge *bridge);
/* Call this when the link will not reconnect by itself. */
void source_keeper_stop(struct bridge *bridge);

#endif
