/* SPDX-License-Identifier: Apache-2.0 */
/* Reads what both brokers have, and changes nothing. What a move itself has made there is left out. */
#ifndef TOKKI_TOOLS_CTL_MOVE_SURVEY_H
#define TOKKI_TOOLS_CTL_MOVE_SURVEY_H

#include "tools/ctl/move/move.h"

/* The consumer tags and client ids of a move begin with this. */
#define MOVE_MARK "tokkimq.migration"

/* By default, the counts in a listing are at most this old. */
#define RABBITMQ_STATISTICS_MS 6000U
#define TOKKIMQ_STATISTICS_MS 1000U
/* By default, a rate in RabbitMQ's listings covers this time. */
#define RABBITMQ_RATE_INTERVAL_MS 5000

/* Fills move->survey, or renews it, and reports what could not be read. Returns the exit code; errors are printed. */
MUST_CHECK int survey_take(struct move *move);
void survey_fini(struct survey *survey);
/* Lists the queues of one side. The caller owns the result, which is NULL after an error (side_call). */
json_t *survey_queues(const struct move *move, struct side *side);
/* Lists its policies in the same way. */
json_t *survey_policies(const struct move *move, struct side *side);
/* Lists the source's delayed exchanges that hold messages, with their number as "messages_delayed". It returns NULL
 * if the source does not answer. */
json_t *survey_delaying_exchanges(struct move *move);

/* Is the member `key` a name that only a broker gives? */
bool survey_is_reserved(const json_t *object, const char *key);
/* Says why the messages of a queue of the source will not move, or returns NULL. */
const char *survey_why_it_stays(const struct move *move, const json_t *queue);
/* Is it a stream that has messages at the target, which a new copy would repeat? */
bool survey_would_repeat(const struct move *move, const json_t *queue);
/* Names the feature of MQTT that the queue serves, if RabbitMQ lacks it. Otherwise it returns NULL. */
const char *survey_mqtt_extension(const json_t *queue);
/* Returns the definition of a policy, or of a parameter that is an operator policy. It is borrowed, or NULL. */
json_t *survey_policy_keys(const json_t *policy);
/* Returns a listed queue's argument "x-KEY", or else its policy's KEY. It is borrowed, or NULL. */
const json_t *survey_queue_rule(const json_t *queue, const char *key);
bool survey_grants_all(const json_t *permission);
bool survey_is_amqp10(const json_t *connection);
/* Returns the value of a key of the target's configuration, or "" unless the target is a running node of ours. */
const char *survey_setting(const struct move *move, const char *key);

#endif
