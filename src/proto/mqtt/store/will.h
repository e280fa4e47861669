/* SPDX-License-Identifier: Apache-2.0 */
/* Publishing a will. Its connection is gone, so the caller checks the permission. */
#ifndef TOKKI_MQTT_WILL_H
#define TOKKI_MQTT_WILL_H

#include "proto/mqtt/store/service.h"

/* What a will has not reached because nodes are down. A will has no publisher that could send it again.
 * If all is 0, nothing is left. Freed by: mem_free(queues). */
struct will_rest {
    uint64_t *queues; /* their incarnations, sorted */
    uint32_t count;
    bool must_retain;
    uint64_t replaces; /* the hash of the retained message that it was to replace */
};

static inline bool will_rest_is_empty(const struct will_rest *rest)
{
    return rest->count == 0 && !rest->must_retain;
}

/* Returns the stored form on the heap. */
MUST_CHECK struct str will_rest_pack(const struct will_rest *rest);
/* The result is empty if `packed` is. */
MUST_CHECK struct will_rest will_rest_unpack(struct str packed);

struct will_attempt {
    struct vhost *vhost;
    struct str session_key; /* as for retained_put */
    struct str client_id;
    struct str packed;     /* message.h */
    struct will_rest only; /* the rest of an earlier attempt; empty at the first one */
};

/* `attempt` is copied. `operation` ends when all queues have answered, and is never refused. */
void mqtt_will_publish(struct mqtt_shard *shard, const struct will_attempt *attempt,
                       const struct operation *operation);
/* The `done` of that operation must call this once, and owns the result. */
MUST_CHECK struct will_rest mqtt_will_take_rest(const struct operation *operation);

#endif
