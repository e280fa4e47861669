/* SPDX-License-Identifier: Apache-2.0 */
/* A source keeper saves a link's source queue from expiry and auto-delete while the link cannot move messages.
 *
 * A link closes its source while the destination is unreachable, so that other consumers can have the messages. A stalled
 * one loses its consumer to a timeout. Before either happens, the keeper opens a second connection, the watcher:
 *
 *   - The watcher declares the queue passively every few seconds, which keeps a classic queue from expiring.
 *   - A queue that may be auto-delete, or expires within seconds, gets a placeholder, which is a consumer without credit.
 *   - A quorum queue expires despite declarations, so a placeholder visits a queue with a known expiry now and then.
 *     It also visits an unused remote queue that may be a quorum queue, because AMQP does not show policies.
 *
 * At a local source, all these ends share the source's connection, so a connection limit keeps none of them out. A remote
 * placeholder lends its connection to nobody: a server closes it for a channel above its limit, which would delete the queue.
 *
 * No other queue gets a placeholder, because it keeps exclusive consumers out, and can become the single active one.
 * AMQP 1.0 neither declares nor describes a queue, so the watcher always speaks AMQP 0-9-1, which RabbitMQ has on the same port. */
#ifndef TOKKI_LINKS_RUN_SOURCE_KEEPER_H
#define TOKKI_LINKS_RUN_SOURCE_KEEPER_H

#include "links/run/queue_lifetime.h"

struct bridge;

/* Owner: a bridge. Thread: its shard. Freed by: source_keeper_stop. */
struct source_keeper {
    /* The name is borrowed from the bridge, or lies in `queue_room`. It is empty if the keeper cannot help. */
    struct str queue;
    char queue_room[UINT8_MAX];
    struct queue_lifetime lifetime;
    struct timer timer;
    /* The link's wait for its destination counts as an outage from this time on. It is 0 if the link does not wait. */
    uint64_t outage_ms;
    uint64_t progress_ms; /* The link was last seen to keep up with its source at this time. */
    uint64_t forwarded;   /* This is the mover's count at the last look. */
    bool owes_close;      /* source_keeper_delay_close has returned true in this outage. */
    bool checks_consumer; /* A request of the keeper is under way on the link's source. */

    /* Each of the three ends may be NULL. */
    struct end *watcher;
    struct end *placeholder;
    struct end *next_placeholder; /* It is being set up. */
    uint64_t next_watcher_ms;
    uint64_t next_placeholder_ms;
    uint32_t failures; /* So many watchers have failed in a row. */
    /* If this is not empty, placeholders need AMQP 1.0. It lies in `definition_room`. */
    struct str amqp10_definition;
    char definition_room[END_AMQP10_DEFINITION_MAX];
};

/* Call this when the destination has failed, and when a new one is opened. */
void source_keeper_await_destination(struct bridge *bridge);
/* Call this when the destination takes messages, before a new source is opened. */
void source_keeper_note_destination(struct bridge *bridge);
/* Call this when a new source has declared `queue`. That name must stay valid as long as the bridge. */
void source_keeper_note_source(struct bridge *bridge, struct str queue);
/* Call this before the source is closed because of an outage. It returns true if the keeper is not ready to take over,
 * and will close the source itself when it is. */
MUST_CHECK bool source_keeper_delay_close(struct bridge *bridge);
/* Closes the keeper's connections. Call this when the link has a new consumer. */
void source_keeper_release(struct bridge *bridge);
/* Call this when the link will not reconnect by itself. */
void source_keeper_stop(struct bridge *bridge);

#endif
