/* SPDX-License-Identifier: Apache-2.0 */
/* A stream as the stream protocol and rabbitmq-streams declare it: by a name, and options that are text. */
#ifndef TOKKI_BROKER_STREAM_DECLARATION_H
#define TOKKI_BROKER_STREAM_DECLARATION_H

#include "core/catalog/catalog.h"
#include "core/refusal.h"

#define STREAM_NAME_MAX 255U
/* The highest stream.max_super_stream_partitions. A user's cache (auth/login/rights.c) must hold two answers for each. */
#define PARTITIONS_MAX 2000U

/* NULL also for a queue of another type. */
static inline const struct queue_record *view_find_stream(const struct vhost_view *view,
                                                          struct str name)
{
    const struct queue_record *queue = view_find_queue(view, name);

    return queue && queue->ref.type == QUEUE_STREAM ? queue : NULL;
}

/* 406 unless a stream or super stream may have this name. */
MUST_CHECK int stream_name_check(struct str name, struct refusal *refusal);

struct stream_arguments {
    struct str table; /* in `room` */
    uint8_t room[512];
};

/* Make the arguments of a queue_declare from a table of options such as "max-age". Unknown ones are ignored, as by
 * RabbitMQ. 406: a number is none. The declaration checks the rest. */
MUST_CHECK int stream_arguments_make(struct str options, struct stream_arguments *out,
                                     struct refusal *refusal);

/* The leaders of a super stream's partitions are spread over the nodes, unless the arguments name a locator. */
void stream_arguments_balance(struct stream_arguments *arguments);

#endif
