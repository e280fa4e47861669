/* SPDX-License-Identifier: Apache-2.0 */
/* One look at the node for the symptoms of findings. They are the rows of a listing. */
#ifndef TOKKI_ADMIN_SYMPTOMS_H
#define TOKKI_ADMIN_SYMPTOMS_H

#include "admin/findings/tracker.h"
#include "admin/request/request.h"
#include "broker/stats/listing.h"

/* What is costly to find out, kept between rounds. {0} is the start. Thread: that of the findings. */
struct symptom_memory {
    json_t *certificates; /* the end of each file, by its path */
    uint64_t certificates_ms;
    json_t *routes;          /* of dead letters, by vhost; finding them visits every queue */
    uint64_t routes_version; /* of the catalog */
    uint64_t
        healthy_version; /* of the catalog and the links, when all replicas were last found in order */
};

/* Adds a symptom, and copies its names. It is valid until the next one. */
struct symptom *symptom_add(struct listing *symptoms, enum finding_type type, struct str vhost,
                            struct str name);

static inline void symptom_set_figures(struct symptom *symptom, uint64_t first, uint64_t second)
{
    symptom->figures[0] = (double)first;
    symptom->figures[1] = (double)second;
}

/* symptoms_traffic.c: asks the shards about queues, exchanges and clients. `last_tick` is that of the round before.
 * NULL: the shards do not answer. */
struct listing *symptoms_of_traffic(struct node *node, uint64_t last_tick);

/* symptoms_node.c: adds those of the node, the cluster, replicas, vhosts and links. */
void symptoms_add_of_node(struct request *request, struct symptom_memory *memory,
                          struct listing *symptoms);

/* symptoms_excuses.c: excuses those that a policy silences, and those of queues that park dead letters. */
void symptoms_excuse(const struct node *node, struct symptom_memory *memory,
                     struct listing *symptoms);

#endif
