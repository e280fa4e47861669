/* SPDX-License-Identifier: Apache-2.0 */
/* A connection of any protocol, as the broker sees it. */
#ifndef TOKKI_BROKER_CONNECTION_H
#define TOKKI_BROKER_CONNECTION_H

#include "auth/login/identity.h"
#include "base/list.h"

struct connection;
struct connection_description;
struct port;
struct rights_watch;
struct stream;
struct usage;

/* The memory that a connection holds for unfinished messages and open transactions. */
struct unfinished {
    uint64_t own_bytes;
    uint64_t pinned_bytes; /* Other connections may pin the same receive blocks. */
};

/* What a protocol does for its connections, on the connection's shard. Only the last three may be NULL. */
struct connection_events {
    /* The node stops: tell the client and end. */
    void (*stop)(struct connection *connection);
    /* An administrator ends it: tell the client (320). False: it ends already. */
    bool (*close)(struct connection *connection, const char *reason);
    /* The alarms may have changed, or a mailbox has room: look whether to go on. */
    void (*unblock)(struct connection *connection);
    /* It is listed: fill all of `out` (description.h). */
    void (*describe)(const struct connection *connection, struct connection_description *out);
    /* Adds what the connection holds to `out` (limits/deadlock.h). A closing connection adds nothing. */
    void (*count_unfinished)(struct connection *connection, struct unfinished *out);
    /* Tells the client `reason` and closes the connection, which frees that memory. */
    void (*refuse_unfinished)(struct connection *connection, const char *reason);
    /* Returns the size of the deliveries that have waited this long to enter the output. May be NULL. */
    uint64_t (*stalled_bytes)(struct connection *connection, uint64_t for_ms);
    /* Logs `reason` and closes the socket at once, which frees the unsent output. */
    void (*drop)(struct connection *connection, const char *reason);
};

/* What a connection has published to durable queues, and may not be safe yet (session/client_ack.h). */
struct connection_safety {
    struct list sessions; /* those that may wait for the confirms of such messages */
    uint64_t shards;      /* bit i: such a message went to shard i, and no fence has followed it */
    uint64_t fence;       /* its acknowledgements wait until this one has passed */
    uint32_t held_back;   /* not 0: the protocol holds frames back, which may be such messages */
    bool
        has_deferred; /* some may have no record yet: they are in a stream, or older than `consumes` */
    bool is_unknown; /* no confirm will say when some of them are safe */
    bool consumes;   /* it has asked for deliveries that it must acknowledge */
};

/* A connection of any protocol, as the broker sees it. Owner: the protocol. Thread: its shard. */
struct connection {
    struct list link;    /* on broker_shard->connections */
    struct list blocked; /* linked while an alarm or a full mailbox stops it (alarm.h) */
    struct list exclusive_queues;
    const struct connection_events *events;
    uint64_t id;                       /* owner of exclusive queues */
    uint64_t connected_ms;             /* since 1970 */
    struct identity identity;          /* the protocol's, from a login on */
    struct rights_watch *rights_watch; /* rights_watch.h; NULL: the catalog knows the user */
    struct vhost *vhost;               /* from connection_enter on, like those below */
    struct usage *vhost_usage;
    struct usage *user_usage;
    const struct stream *stream; /* its bytes are counted; the protocol's */
    struct port *port;           /* where it came in; NULL: it is no client */
    struct list sessions;
    struct list active_sessions; /* session_note_activity */
    struct connection_safety safety;
    bool has_departed;    /* its client has left, and its publishes wait (limits/departed.h) */
    bool is_broadcasting; /* its input waits for its last publish (session/broadcast.h) */
    bool had_auto_delete; /* one of its exclusive queues may have ended by itself */
    bool is_forwarder;    /* it brings messages from other queues (exchange/intake.h) */
    bool is_link;         /* A shovel or federation link has opened it (limits/link_memory.h). */
    uint32_t session_count;
    uint32_t channel_count; /* the sessions that users see as channels */
    uint32_t
        label; /* in node_settings.protocol_labels; the first until its protocol says otherwise */
    struct list changed;     /* on the sampler's list */
    struct history *history; /* of its bytes; NULL: it had no traffic */
};

/* All links and lists of a new connection, as the broker needs them. */
void connection_init(struct connection *connection);

#endif
