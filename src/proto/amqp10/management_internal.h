/* SPDX-License-Identifier: Apache-2.0 */
/* One request to the management node, and its handlers. */
#ifndef TOKKI_SRC_PROTO_AMQP10_MANAGEMENT_INTERNAL_H
#define TOKKI_SRC_PROTO_AMQP10_MANAGEMENT_INTERNAL_H

#include "core/amqp10/fields.h"
#include "proto/amqp10/management.h"

enum status {
    STATUS_LATER = 0, /* an operation was started */
    STATUS_OK = 200,
    STATUS_CREATED = 201,
    STATUS_NO_CONTENT = 204,
    STATUS_BAD_REQUEST = 400,
    STATUS_FORBIDDEN = 403,
    STATUS_NOT_FOUND = 404,
    STATUS_CONFLICT = 409,
    STATUS_UNAVAILABLE = 503,
};

/* Owner: management_serve, on its stack. Made anew each time that the frame is handled. */
struct management_request {
    struct progress *progress;
    struct arena *arena;
    struct broker_shard *broker;
    struct vhost *vhost;
    struct str rest; /* of the path, behind what chose the handler */
    struct amqp10_value body;
    struct writer response; /* its body; without data: null */
};

/* A handler is called only while nothing is refused. With a refusal it returns STATUS_LATER, too. */
typedef enum status management_handler(struct management_request *request);
management_handler management_get_queue, management_put_queue, management_delete_queue,
    management_purge_queue, management_put_exchange, management_delete_exchange,
    management_get_bindings, management_post_binding, management_delete_binding;

/* These refuse the request when it is malformed. */
struct str management_name(struct management_request *request, struct str encoded);
struct str management_text(struct management_request *request, struct str key);
bool management_flag(struct management_request *request, struct str key, bool otherwise);
struct str management_arguments(struct management_request *request);

static inline bool management_is_refused(const struct management_request *request)
{
    return request->progress->refusal.code != REFUSAL_NONE;
}

static inline bool management_is_complete(const struct management_request *request)
{
    return request->progress->stage == STAGE_COMPLETE;
}

/* Room for the body of the response. */
struct writer *management_respond(struct management_request *request, size_t bytes);

/* The caller writes the value of this key of a map next. */
static inline struct writer *at_key(struct writer *w, const char *key)
{
    amqp10_put_string(w, str_from_c(key));
    return w;
}

#endif
