/* SPDX-License-Identifier: Apache-2.0 */
/* Where a shovel goes on in a stream, which unlike a queue does not remember what was acknowledged. */
#ifndef TOKKI_SRC_LINKS_STREAM_OFFSET_H
#define TOKKI_SRC_LINKS_STREAM_OFFSET_H

#include "links/run/bridge.h"

/* It is also stored: as the parameter COMPONENT_SHOVEL_OFFSET with the shovel's name, or for a static one as a global parameter.
 * All 0: the source is no stream. Owner: a shovel. Freed by: stream_offset_fini. */
struct stream_offset {
    struct str arguments;         /* heap: those of the consumer */
    struct stream_mark delivered; /* last on this connection */
    int64_t next;                 /* all before it is confirmed; -1: not known */
    struct stream_mark mark;      /* the message at `next`, or the one before it */
    int64_t stored;
    int64_t
        stream; /* the incarnation of the stream that `next` is of; 0: not known; -1: it is of another cluster */
    /* The stream has that incarnation. It may still have lost its end, as after a restore, which only `mark` can show. */
    bool is_same_stream;
    /* An imported offset may come from another cluster, where an equal incarnation means another stream. */
    bool is_imported;
    bool has_new_filter; /* The consumer has a filter that `mark` is not known to pass. */
    uint64_t next_store_ms;
    /* This removes STREAM_WRITTEN_HEADER from the deliveries of a stream of TokkiMQ. */
    struct rewrite rewrite;
    /* A shovel that begins at the stream's end knows no offset before its first message, so it resumes by time. All these
     * times are of our own clock, in seconds since 1970. The source is only told the difference between two of them. */
    int64_t asked_s;    /* The bridge asked for its first consumer then. */
    int64_t since_s;    /* The shovel must move all later messages. 0: not known */
    int64_t reply_by_s; /* If this is not 0, the consumer that is starting has asked for an age. */
    int64_t
        slack_s; /* The age has this much in addition, because the source has been slow to reply. */

    /* A definition without x-stream-offset does not say whether its source is a stream, and neither does AMQP. So a remote
     * source is presumed to be one for as long as its deliveries have offsets. A queue that is filled from a stream has
     * them too, and therefore the presumption needs a server that refuses to resume a queue at an offset, that reports
     * its streams, or that has refused a probe (stream_probe.h). Only the last two show a stream before its first delivery.
     * RabbitMQ 3.13 takes no probe over AMQP 1.0, so a silent source there counts as a stream until it refuses to resume. */
    bool detects_streams; /* The owner may set this. */
    bool is_presumed;
    bool is_probing;       /* The consumer that is starting has the probe's argument. */
    bool skips_probe;      /* The next consumer goes without it. */
    bool is_proven;        /* The server has refused a probe. This is stored with the offset. */
    bool is_refuted;       /* The server has refused an offset. */
    bool may_crash_server; /* Either refusal would come as an internal error (end_can_refuse). */
    /* An attach of AMQP 1.0 has failed while `may_crash_server` was set, so the source may be a queue (stream_recheck.h). Until
     * the bridge restarts, its consumers have no offset, and their deliveries leave the position as it is. */
    bool is_in_doubt;
    int64_t
        detected_at; /* This number stands for the stream's cluster. It is 0 if the definition has an offset. */
    struct str
        elsewhere; /* heap: a table of the positions in the clusters that other URIs lead to, by `detected_at` */
    uint32_t polls_left; /* If this is not 0, the first delivery is due within so many polls. */
    uint64_t next_poll_ms;
};

/* Returns how long a new bridge waits, so that a predecessor on another node can store its last offset. Nodes do not
 * tell each other when a bridge has stopped. If the predecessor takes longer, messages repeat, but none is lost. */
uint32_t stream_offset_handover_ms(const struct node *node, const struct bridge_plan *plan);
/* Returns whether a shovel's definition has x-stream-offset. */
bool stream_offset_is_given(struct str definition);
/* Returns whether the definition or the stored offset proves that the source is meant to be a stream. */
bool stream_offset_expects_stream(const struct bridge *bridge);
/* A new consumer starts. Returns its arguments. */
struct str stream_offset_begin(struct stream_offset *offset, struct bridge *bridge);
/* An owner that sets `detects_streams` calls this with the reply to each new consumer. It returns true if the source has
 * refused only a probe, and the owner must begin another consumer. */
MUST_CHECK bool stream_offset_note_reply(struct stream_offset *offset, struct bridge *bridge,
                                         const struct end_reply *reply);
/* Call this when a consumer has started. It returns true if the consumer may have begun too far on, and has restarted the bridge. */
bool stream_offset_restart_if_late(struct stream_offset *offset, struct bridge *bridge);
/* A consumer that begins within a batch gets all of it. Returns how many of its records were not asked for. */
int64_t stream_offset_records_to_skip(const struct stream_offset *offset, int64_t first,
                                      int64_t count);
/* Before the mover gets the delivery. False: it is not to be forwarded. Either it was asked for only to know the stream
 * again, or the stream has been replaced. Then the source is closed, so that the next consumer begins at the first message.
 * The parcel may get other properties, which are valid until the next call. */
MUST_CHECK bool stream_offset_note(struct stream_offset *offset, struct bridge *bridge,
                                   struct parcel *parcel, uint64_t tag);
/* The mover's counts have changed, or time has passed. */
void stream_offset_update(struct stream_offset *offset, struct bridge *bridge);
/* Call this when the source fails. It returns true if a stream has only refused the probe, or a queue an offset. */
bool stream_offset_expects_failure(struct stream_offset *offset, struct bridge *bridge,
                                   const char *reason);
/* bridge_kind.failed */
void stream_offset_note_failure(struct stream_offset *offset, struct bridge *bridge);
/* bridge_kind.stopping */
void stream_offset_stop(struct stream_offset *offset, struct bridge *bridge);
void stream_offset_fini(struct stream_offset *offset);

#endif
