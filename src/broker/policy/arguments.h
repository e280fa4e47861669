/* SPDX-License-Identifier: Apache-2.0 */
/* Arguments of declarations: what they must look like, what they mean, whether two are equal. */
#ifndef TOKKI_BROKER_ARGUMENTS_H
#define TOKKI_BROKER_ARGUMENTS_H

#include "core/catalog/catalog.h"
#include "core/queue/model/queue.h"
#include "core/refusal.h"
#include "core/table.h"

/* Check a new queue's arguments and fill the settings they determine. ERR_REFUSED: 406 with
 * RabbitMQ's text. */
MUST_CHECK int arguments_queue_settings(struct str name, struct str vhost, struct str arguments,
                                        struct queue_settings *settings, struct refusal *refusal);

/* Fill the settings that a queue's arguments determine. Those that would be refused have no effect. The caller sets
 * settings->level before. */
void arguments_apply(struct str arguments, struct queue_settings *settings);

/* The check step by step, for a queue that is there already and perhaps was declared under another
 * version: each call goes on behind what was refused last. */
struct argument_check {
    struct str name;
    struct str vhost;
    struct str arguments;
    struct table_iter entries;
    size_t rule;
    bool has_type; /* it was looked at */
};
void arguments_check_begin(struct argument_check *check, struct str name, struct str vhost,
                           struct str arguments);
/* ERR_REFUSED: one argument more is refused. 0: no other is. */
MUST_CHECK int arguments_check_next(struct argument_check *check, struct refusal *refusal);

/* A quorum queue or a stream is durable and shared, and its client names it (406). */
MUST_CHECK int arguments_check_flags(enum queue_type type, struct str name, struct str vhost,
                                     const struct queue_settings *settings, bool is_server_named,
                                     struct refusal *refusal);

/* Do the arguments declare a classic queue where `queue` is a quorum queue? */
bool arguments_take_quorum_for_classic(const struct queue_record *queue, struct str arguments);
/* Compares such a declaration only in the arguments that mean the same for both types. (406) */
MUST_CHECK int arguments_compare_relaxed(const struct queue_record *queue, struct str arguments,
                                         struct str vhost, struct refusal *refusal);

/* Returns whether a declaration equals what the queue was before an alteration whose rollout has not ended. */
bool arguments_match_former(const struct queue_record *queue, bool durable, bool auto_delete,
                            struct str arguments);
/* Is a redeclaration of `queue` equal to it? (406) */
MUST_CHECK int arguments_compare_queue(const struct queue_record *queue, bool durable,
                                       bool auto_delete, struct str arguments, struct str vhost,
                                       struct refusal *refusal);

/* The same two for exchanges; `type` is the name that the client gave. */
MUST_CHECK int arguments_check_exchange(struct str name, struct str vhost, enum exchange_type type,
                                        struct str arguments, struct refusal *refusal);
MUST_CHECK int arguments_compare_exchange(const struct exchange *exchange, struct str type,
                                          bool durable, bool auto_delete, bool internal,
                                          struct str arguments, struct str vhost,
                                          struct refusal *refusal);

/* Check a consumer's arguments, and fill its x-priority (0 when absent). */
MUST_CHECK int arguments_consumer(struct str arguments, struct str queue, struct str vhost,
                                  int32_t *priority, struct refusal *refusal);

/* The value of an `expiration` property in ms; 406 with RabbitMQ's text. */
MUST_CHECK int arguments_expiration(struct str text, uint64_t *ttl_ms, struct refusal *refusal);

#endif
