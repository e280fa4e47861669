/* SPDX-License-Identifier: Apache-2.0 */
/* Figures for Prometheus: all that one scrape wants to know, gathered once, as rows of numbers with labels. */
#ifndef TOKKI_ADMIN_METRICS_FIGURES_H
#define TOKKI_ADMIN_METRICS_FIGURES_H

#include "admin/request/request.h"
#include "base/histogram.h"
#include "core/counters.h"

/* Whose figures a row has. */
enum metric_subject {
    OF_BUILD,    /* no figures */
    OF_IDENTITY, /* likewise */
    OF_NODE,
    OF_PROTOCOL,
    OF_LOGINS,         /* struct login_figures, of one protocol */
    OF_QUEUE_TYPE,     /* struct kind_figures */
    OF_DEAD_LETTERS,   /* likewise */
    OF_DROP_REASON,    /* a count */
    OF_STREAM_ANSWERS, /* a count for each response code */
    OF_PEER,           /* the state of the link to another node */
    OF_MESSAGE_SIZES,
    OF_SYNC_TIMES,
    OF_SHARD,
    OF_CONNECTION,
    OF_CHANNEL,
    OF_EXCHANGE,
    OF_QUEUE,
    OF_REPLICA,    /* this node's member of a quorum queue */
    OF_STREAM_LAG, /* of a stream with consumers on this node: a count */
    OF_VHOST,
    OF_DECLARED_EXCHANGE,
    OF_LOGIN_SOURCE,
    OF_DYNAMIC_SHOVELS, /* of one status: a count, like the next two */
    OF_STATIC_SHOVELS,
    OF_FEDERATION_LINKS,
    OF_BRIDGE,
    OF_SHARE,      /* a vhost with max-bytes */
    OF_SHARE_KIND, /* the bytes of one kind in such a vhost */
    OF_FINDINGS,   /* a count for each kind and severity */
    OF_BACKUPS,    /* the age of the last one, if they are scheduled */
    /* These four have the values of a struct pair_count. */
    OF_CHANNEL_EXCHANGE,
    OF_CHANNEL_QUEUE,
    OF_CHANNEL_QUEUE_EXCHANGE,
    OF_QUEUE_EXCHANGE,
    METRIC_SUBJECTS,
};
#define SUBJECT_BIT(subject) (UINT64_C(1) << (subject))

/* Of the structs below every member is a uint64_t: they are added up as such. */

struct node_figures {
    struct counters counted;
    uint64_t connections;
    uint64_t channels;
    uint64_t consumers;
    uint64_t queues;
    uint64_t open_files;
    uint64_t open_sockets;
    uint64_t files_max;
    uint64_t memory_bytes;
    uint64_t memory_max_bytes;
    uint64_t disk_free_bytes;
    uint64_t disk_free_min_bytes;
    uint64_t started_s;
    uint64_t uptime_s;
    uint64_t unreachable_peers;
    uint64_t memory_alarm;
    uint64_t disk_alarm;
    uint64_t files_alarm;
    uint64_t log_syncs;
    uint64_t log_sync_ns;
    uint64_t log_written_bytes;
    uint64_t log_read_bytes;
    uint64_t log_bytes;
    uint64_t cleaned_segments;
    uint64_t moved_bytes;
    uint64_t set_aside;
    uint64_t elections;
    uint64_t unsynced_elections;
    uint64_t rescued_messages;
    uint64_t unavailable_queues;
    uint64_t degraded_queues;
    uint64_t unsynced_replicas;
    uint64_t etcd_voters_online;
    uint64_t etcd_voters_missing;
    uint64_t stream_lag;
    uint64_t queue_bytes;      /* resident memory has four parts: messages and queues ... */
    uint64_t passing_bytes;    /* ... what is on its way: input, output, records of the log ... */
    uint64_t connection_bytes; /* ... connections and channels themselves ... */
    uint64_t other_bytes;      /* ... and the rest */
};

struct protocol_figures {
    struct counters counted;
    uint64_t delivered;
    uint64_t connections;
    uint64_t publishers;
    uint64_t consumers;
};

struct bridge_figures {
    uint64_t running;
    uint64_t forwarded;
    uint64_t pending;
};

struct share_figures {
    uint64_t limit_bytes;
    uint64_t is_full;
};

struct kind_figures {
    struct counters counted;
    uint64_t delivered;
};

struct shard_figures {
    uint64_t turns;
    uint64_t busy_ns;
};

struct connection_figures {
    uint64_t received_bytes;
    uint64_t sent_bytes;
    uint64_t channels;
};

struct channel_figures {
    uint64_t consumers;
    uint64_t unacked;
    uint64_t unconfirmed;
    uint64_t kept_publishes;
    uint64_t kept_settles;
    uint64_t prefetch;
    uint64_t global_prefetch;
    uint64_t published;
    uint64_t confirmed;
    uint64_t returned;
    uint64_t dropped;
    uint64_t got;
    uint64_t got_no_ack;
    uint64_t got_nothing;
    uint64_t delivered;
    uint64_t delivered_no_ack;
    uint64_t redelivered;
    uint64_t acked;
};

struct exchange_figures {
    uint64_t published;
    struct publish_outcomes outcomes;
};

/* The queue is its own log (cluster/replica/README.md): an entry is a message, and the log keeps only the live ones. */
struct replica_figures {
    uint64_t epoch;
    uint64_t added;     /* messages since the replica was made; of these ... */
    uint64_t committed; /* ... only a leader has others ... */
    uint64_t gone;      /* ... and these have left it */
    uint64_t commit_ns; /* in a sum: the longest */
};

struct queue_figures {
    uint64_t ready;
    uint64_t unacked;
    uint64_t messages;
    uint64_t consumers;
    uint64_t capacity_ppm; /* millionths */
    uint64_t segments;     /* of a stream */
    uint64_t published;
    uint64_t got;
    uint64_t got_no_ack;
    uint64_t got_nothing;
    uint64_t delivered;
    uint64_t delivered_no_ack;
    uint64_t redelivered;
    uint64_t acked;
    uint64_t disk_reads;
    uint64_t disk_writes;
    /* By a walk over the messages (core/queue/paging/measure.h): */
    uint64_t bytes;
    uint64_t ready_bytes;
    uint64_t unacked_bytes;
    uint64_t persistent;
    uint64_t persistent_bytes;
    uint64_t in_memory;
    uint64_t ready_in_memory;
    uint64_t unacked_in_memory;
    uint64_t bytes_in_memory;
    uint64_t paged_out;
    uint64_t paged_out_bytes;
    uint64_t memory;
    uint64_t oldest_age_s;   /* in a sum, the highest */
    uint64_t head_timestamp; /* 0: none */
};

struct login_figures {
    uint64_t all;
    uint64_t succeeded;
    uint64_t failed;
};

struct declared_figures {
    uint64_t bindings;
};

/* One object. Owner: the figures. */
struct figures_row {
    enum metric_subject subject;
    uint32_t channel;
    uint64_t id;             /* of a connection, a shard */
    struct str vhost;        /* of a queue, an exchange; or whose row it is */
    struct str name;         /* likewise */
    enum queue_type type;    /* of a queue */
    bool is_follower;        /* a stream's replica: it has only the figures of its readers */
    struct str labels;       /* vhost="/",queue="q" */
    const uint64_t *numbers; /* the subject's struct */
};

/* What a scrape asks for. */
struct figures_wish {
    uint64_t subjects; /* SUBJECT_BITs */
    bool sums; /* no rows of connections, channels, exchanges and queues, but one for all of each */
    bool has_pairs;           /* One of the subjects is a pair of objects. */
    bool walks_messages;      /* queues tell what only a walk finds out */
    bool parts_memory;        /* connections tell what they take */
    const struct str *vhosts; /* only queues in these; NULL: in all */
    size_t vhost_count;
    const struct pattern *queues;      /* only queues whose names match; NULL: all */
    const struct pattern *not_in_sums; /* queues that the sums leave out; or NULL */
    const char *endpoint;              /* by RabbitMQ's name: "aggregated" */
};

/* Does the scrape ask for this vhost, and for this queue unless that is NULL? */
bool figures_wish_has(const struct figures_wish *wish, struct str vhost, const struct str *queue);

/* Owner: who asked. Freed by: figures_free. */
struct figures {
    struct listing *listing;
    struct figures_row *rows;          /* by subject, then by name */
    size_t first[METRIC_SUBJECTS + 1]; /* where those of a subject begin */
};

/* False: the request is refused. */
MUST_CHECK bool figures_collect(struct request *request, const struct figures_wish *wish,
                                struct figures *out);
void figures_free(struct figures *figures);

#endif
