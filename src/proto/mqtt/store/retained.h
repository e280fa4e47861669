/* SPDX-License-Identifier: Apache-2.0 */
/* Retained messages are settings of their vhost: durable, and the same on all nodes of a cluster that have a majority. */
#ifndef TOKKI_MQTT_RETAINED_H
#define TOKKI_MQTT_RETAINED_H

#include "proto/mqtt/codec/codec.h"
#include "proto/mqtt/store/service.h"

/* May `message` replace what `key` has, within mqtt.max_retained_bytes? If not, expired messages are swept. */
bool retained_has_room(struct mqtt_shard *shard, const struct vhost *vhost, struct str key,
                       const struct mqtt_message *message);
/* A will may be noticed long after its client has gone, and come back through another node. */
enum retained_origin { RETAINED_BY_PUBLISH, RETAINED_BY_WILL };

/* Store `message` (borrowed); an empty payload deletes. `operation` ends before the change is durable.
 * A change can wait in a partition, and must not replace what its client has retained through another node meanwhile.
 * So it depends on the stored session `session_key`, unless that is empty. Without a majority, the change is kept as
 * pending where that is possible. */
void retained_put(struct broker_shard *here, const struct vhost *vhost, struct str key,
                  const struct mqtt_message *message, enum retained_origin origin,
                  struct str session_key, const struct operation *operation);
/* If the majority was lost while that operation waited, this keeps its change as pending and returns true. Its `done` is then
 * called once more. */
MUST_CHECK bool retained_retry_as_pending(struct broker_shard *here, const struct operation *ended);
/* Returns whether that operation has stored no message because another node had taken the session. */
bool retained_was_overtaken(const struct operation *operation);
/* Returns 0 if the key has no message. */
uint64_t retained_size(struct broker_shard *here, const struct vhost *vhost, struct str key);
/* The packed message (message.h) on the heap, and its time left (0: no limit). No data: there is none. */
MUST_CHECK struct str retained_get(struct broker_shard *here, const struct vhost *vhost,
                                   struct str key, uint64_t *ttl_ms);

/* Keys as short strings in a row. Freed by: mem_free(data). */
struct key_list {
    char *data;
    size_t len;
    size_t capacity;
};

/* Find the keys that have a message and match a pattern. */
struct retained_search {
    struct operation operation;
    struct retained_index *index;
    struct retained_cursor cursor;
    struct deferred slice;
    struct key_list found; /* result; `done` takes it */
};
void retained_search_start(struct broker_shard *here, const struct retained_search *request);

/* ---- on any thread ---- */

/* A retained message that is kept outside of the catalog. */
struct saved_retained {
    struct str packed; /* message.h describes this form. */
    uint64_t time_ms;  /* This orders the changes of a topic. It is 0 if the message has no time. */
    uint64_t expires_ms; /* This is a date, or 0 if the message does not expire. */
};

/* Returns true if `own` has a message under `key`, and `other` has neither that message nor a later change. `other` may be
 * NULL. The caller then frees out->packed. */
MUST_CHECK bool retained_find_given_up(const struct vhost_view *own, const struct vhost_view *other,
                                       struct str key, struct saved_retained *out);

typedef void retained_setting_fn(void *context, struct str second, struct str value);
/* Calls `each` with the settings that store the message at the node `home`, in the order in which they must be put. They
 * replace no later message. Their name is the topic's key. All nodes must know time guards. */
void retained_list_settings(const struct saved_retained *saved, uint32_t home,
                            retained_setting_fn *each, void *context);

/* ---- on the catalog shard ---- */

/* The node starts: index what the vhost has. */
void retained_load(struct retained_index *index, struct broker_shard *here,
                   const struct vhost *vhost);
/* The clock has stepped: a restart and other nodes must find the new dates of what this node has written. */
void retained_step_clock(struct broker_shard *here);
/* No thread runs any more. */
void retained_stop_timers(struct retained_index *index, struct broker_shard *here);
/* The message of `key`, or its pending change, has changed. */
void retained_follow(struct retained_index *index, struct broker_shard *here,
                     const struct vhost *vhost, struct str key);

#endif
