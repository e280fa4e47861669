/* SPDX-License-Identifier: Apache-2.0 */
/* The roll: the nodes of a cluster as one of them knew them last, in a file of its data directory. By it a start finds the others. */
#ifndef TOKKI_CLUSTER_ROLL_H
#define TOKKI_CLUSTER_ROLL_H

#include "base/config/node_place.h"
#include "base/str.h"

#include <jansson.h>
#include <stdint.h>

#define ROLL_HOST_MAX 256U
/* With this file beside it, as with RabbitMQ's, a start does not wait for others. Each line of it is the home of a node that was
 * forgotten offline. */
#define CLUSTER_FORCE_FILE "force_load"
/* A node notes here how far it has seen the metadata (server/cluster/cluster_stamp.h). */
#define CLUSTER_STAMP_FILE "cluster.stamp"
/* More than a cluster can have. */
#define ROLL_MAX 256U

struct roll_node {
    char name[NODE_NAME_MAX]; /* rabbit@a */
    char host[ROLL_HOST_MAX]; /* where others reach its door */
    uint16_t port;
    uint32_t home; /* of its queues (broker/state/peers.h) */
    bool is_ram;   /* a word for listings */
    bool is_witness;
};

/* Owner: the caller. All 0: no cluster. Freed by: roll_fini. */
struct roll {
    /* A history is the one sequence of changes that the nodes agree on. A node that goes on without a majority begins a new one. */
    uint64_t cluster; /* random number of the history */
    uint32_t
        generation; /* 1 for a new cluster, and higher for each new history; 0: begun by an older version */
    bool has_external_etcd;
    uint32_t count;
    struct roll_node *nodes; /* heap */
};

void roll_fini(struct roll *roll);
/* Fills `to`. */
void roll_copy(const struct roll *from, struct roll *to);
/* Replaces one of the same name. */
void roll_add(struct roll *roll, const struct roll_node *node);
void roll_remove(struct roll *roll, const char *name);
/* NULL: it is not there. */
const struct roll_node *roll_find(const struct roll *roll, const char *name);
/* A node keeps its home when it is renamed, and gets a new one when it joins anew. */
const struct roll_node *roll_find_home(const struct roll *roll, uint32_t home);
bool roll_equals(const struct roll *a, const struct roll *b);

/* As JSON: [{"name", "host", "port", "home", "type"}]; the caller's. */
json_t *roll_describe(const struct roll *roll);
/* The whole roll as an object, with that list as "nodes"; the caller's. */
json_t *roll_write(const struct roll *roll);
/* And back. Entries that are not valid are left out. */
void roll_read(const json_t *object, struct roll *out);

/* No file: 0, and an empty roll. Errors: ERR_CORRUPT, -errno. */
MUST_CHECK int roll_load(const char *directory, struct roll *out);
/* Synced; an empty one is no file. Errors: -errno. */
MUST_CHECK int roll_save(const char *directory, const struct roll *roll);

#endif
