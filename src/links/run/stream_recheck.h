/* SPDX-License-Identifier: Apache-2.0 */
/* A recheck finds out whether a source accepts an offset, when an attach with one has lost its connection.
 *
 * RabbitMQ 3.13 cannot word a refusal that has a character beyond Latin-1 (end_can_refuse). Over AMQP 1.0 it then closes the
 * socket, so a queue that refuses an offset looks like a stream behind a failing network. The shovel therefore attaches without
 * an offset and without credit, which both accept. While that link stands, a second connection attaches with an offset.
 * If that attach crashes, the first link keeps an auto-delete queue alive. */
#ifndef TOKKI_LINKS_RUN_STREAM_RECHECK_H
#define TOKKI_LINKS_RUN_STREAM_RECHECK_H

#include "links/run/bridge.h"

/* {0} is ready. Owner: a shovel. Thread: its shard. Freed by: stream_recheck_end, or its own result. */
struct stream_recheck {
    struct bridge *bridge;
    struct end *end; /* This is NULL unless a recheck is under way. */
    void (*go_on)(struct bridge *bridge);
};

/* The bridge must be starting, and its source must be attached without credit. If the second attach succeeds, the bridge
 * restarts, so that it resumes the stream. Otherwise `go_on` is called, perhaps before this returns. */
void stream_recheck_start(struct stream_recheck *recheck, struct bridge *bridge,
                          void (*go_on)(struct bridge *bridge));
/* Call this when the bridge fails or stops. */
void stream_recheck_end(struct stream_recheck *recheck);

#endif
