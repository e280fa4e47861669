/* SPDX-License-Identifier: Apache-2.0 */
/* What a change of a queue's arguments comes to: the catalog command, and how it could cost messages. */
#ifndef TOKKI_BROKER_POLICY_ALTERATION_H
#define TOKKI_BROKER_POLICY_ALTERATION_H

#include "broker/policy/policy.h"
#include "core/catalog/catalog.h"
#include "core/refusal.h"

#define ALTERATION_RISKS_MAX 16U

struct alteration_request {
    struct policy_cache *policies;
    struct str vhost;
    const struct vhost_view *view;
    const struct queue_record *queue;
    struct str changes; /* a table of arguments to set; one with a void value is removed */
    bool ends_rollout;  /* declarations must have the new arguments from now on */
    struct str
        resumed_rollout; /* the former arguments for a queue that has none, as in its record */
    enum compatibility_level level; /* of a queue that becomes a quorum queue */
};

/* Owner: the caller of alteration_plan. Freed by: alteration_fini. */
struct alteration {
    struct catalog_queue_alter command; /* its strings are on the heap */
    bool changes_queue;
    bool changes_arguments;
    bool becomes_quorum;
    /* Each is a constant phrase for one way in which the queue could drop messages that it keeps today. */
    const char *risks[ALTERATION_RISKS_MAX];
    uint32_t risk_count;
};

/* `out` needs alteration_fini also after ERR_REFUSED. Thread: any reader of the view. */
MUST_CHECK int alteration_plan(const struct alteration_request *request, struct alteration *out,
                               struct refusal *refusal);
void alteration_fini(struct alteration *alteration);

/* Gives the queue the alterations that the view has for it, if it lacks any. Thread: the queue's shard. */
void alteration_follow(struct policy_cache *policies, const struct vhost_view *view,
                       struct queue *queue);

#endif
