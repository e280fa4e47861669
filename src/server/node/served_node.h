/* SPDX-License-Identifier: Apache-2.0 */
/* From settings to a node that serves clients, and back. */
#ifndef TOKKI_MAIN_SERVED_NODE_H
#define TOKKI_MAIN_SERVED_NODE_H

#include "backup/objects/patience.h"
#include "broker/node/recover.h"
#include "base/stop_guard.h"
#include "broker/node/disk_watch.h"
#include "broker/state/node.h"
#include "server/node/partition_watch.h"
#include "server/settings/settings.h"

/* Owner: program.c. All 0: it does not run. */
struct served_node {
    struct node *node;
    struct disk_watch *watch;
    struct span_export *spans;
    struct trust_store *trust_store;
    struct definitions_queues *queues;  /* NULL: no definitions wait for other nodes */
    struct partition_watch *partitions; /* NULL: it never pauses */
};

/* A node's place in its cluster. */
struct cluster_seat {
    const struct cookie *cookie; /* of its links; NULL: it can never be in one */
    struct agreed *agreed;       /* complete (broker/metadata/agreed.h); NULL: it is in none */
    uint32_t home;
    uint64_t history;            /* roll.cluster */
    struct metadata_check check; /* whoever has asked for the seat frees its authors */
};

/* How many threads serve clients. */
uint16_t shards_of(const struct settings *settings);
/* How many write to the log. */
uint16_t log_streams_of(const struct settings *settings);
/* Sees the node when it runs and has no clients yet, and NULL when it does not serve after all. */
struct node_preparation {
    void (*run)(void *context, struct node *node);
    void *context;
    const char *plugins_file; /* says which protocols it speaks */
    bool runs_links;          /* shovels and federation */
    bool is_first_start;      /* The node had no data, as after it has joined a cluster. */
    struct patience patience; /* It limits the wait for definitions from a web server. */
};

/* Load what the logs hold, listen, start all threads. Takes the logs and the seat. What is wrong is in `errors`, and nothing is left.
 * `settings` and `name` must live until the end. */
MUST_CHECK int served_node_start(const struct settings *settings, struct str name,
                                 const struct cluster_seat *seat, struct log *log,
                                 struct log *spill, const struct node_preparation *preparation,
                                 struct served_node *out, struct lines *errors);
/* The node is about to stop, so its stores must not wait for descriptors without end, nor HTTP logins for their backend: a
 * request that waits for them would hold up the stop. It does nothing while no node runs. */
void served_node_limit_waiting(const struct served_node *self);
/* Returns the log's failure, or 0. If `guard` has abandoned a thread, the node's data is closed all the same, but its memory
 * and the lock of its directory stay until the process ends. */
int served_node_stop(struct served_node *self, const struct settings *settings,
                     struct stop_guard *guard);

#endif
