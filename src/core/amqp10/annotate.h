/* SPDX-License-Identifier: Apache-2.0 */
/* Annotations that a consumer adds to a message when it gives it back (the outcome `modified`). */
#ifndef TOKKI_SRC_CORE_AMQP10_ANNOTATE_H
#define TOKKI_SRC_CORE_AMQP10_ANNOTATE_H

#include "core/message.h"

/* For one message, all together. */
#define AMQP10_ANNOTATIONS_MAX 4096U

/* A queue gives a redelivery this hidden header if its delivery-count is not its x-delivery-count. */
#define AMQP10_FAILURES_HEADER "failures"
/* A node before 0.12.0 sets this visible one instead, which says how much lower the delivery-count is. */
#define AMQP10_RELEASES_HEADER "x-tokki-releases"
#define AMQP10_ANNOTATION_KEYS_MAX 32U
/* This is enough room for amqp10_put_delivery_time. */
#define AMQP10_DELIVERY_TIME_BYTES 64U

/* Is this an encoded map within the limits, whose keys are symbols that begin with "x-"? */
bool amqp10_annotations_are_valid(struct str annotations);
/* One map with all of `newer` and what else `older` has. w->failed: the result is not valid. */
void amqp10_merge_annotations(struct writer *w, struct str newer, struct str older);
/* Returns the x-opt-delivery-time of valid annotations as a Unix time, or 0. */
uint64_t amqp10_delivery_time_ms(struct str annotations);
/* Returns their x-opt-delivery-delay, or 0. */
uint64_t amqp10_delivery_delay_ms(struct str annotations);
/* Give `message` an image of its own with these valid annotations. Thread: the shard that it is on. */
void amqp10_annotate(struct shard *shard, struct pool *descriptors, struct message *message,
                     struct str annotations);
/* Returns these flags and values with valid annotations, on the heap. The result has no data if they are malformed. */
struct str amqp10_annotate_properties(struct str properties, struct str annotations);
/* Writes annotations that have only this x-opt-delivery-time. */
void amqp10_put_delivery_time(struct writer *w, uint64_t unix_ms);

#endif
