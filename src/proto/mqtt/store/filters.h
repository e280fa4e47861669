/* SPDX-License-Identifier: Apache-2.0 */
/* The subscriptions of a connection with their options: a copy of its bindings, for deliveries. */
#ifndef TOKKI_MQTT_FILTERS_H
#define TOKKI_MQTT_FILTERS_H

#include "proto/mqtt/codec/codec.h"

/* A CONNECT reads every binding of its session in one turn. */
#define MQTT_FILTERS_MAX 10000U
/* Irregular filters (mqtt_key_is_irregular) are compared with a message one by one. */
#define MQTT_IRREGULAR_MAX 100U
/* The filters of one key are compared with each of its bindings. */
#define MQTT_SPELLINGS_MAX 100U
/* A binding does not tell how its filter was spelled, so it stands for each spelling. */
#define MQTT_ANY_SPELLING 0U

struct mqtt_filter {
    struct str key;    /* heap */
    uint64_t spelling; /* the hash of the filter, because "a/b" and "a.b" have the same key */
    struct mqtt_options options;
    uint32_t slashes; /* mqtt_filter_slashes */
    bool is_irregular;
};

/* All 0: empty. Owner: the connection. Thread: its shard. Freed by: mqtt_filters_fini. */
struct mqtt_filters {
    struct mqtt_filter *all; /* sorted by key */
    uint32_t count;
    uint32_t with_id;
    uint32_t irregular;
    uint32_t with_no_local;
};

void mqtt_filters_add(struct mqtt_filters *filters, struct str key, uint64_t spelling,
                      uint32_t slashes, struct mqtt_options options);
/* To add many: append each, then sort. */
void mqtt_filters_append(struct mqtt_filters *filters, struct str key, uint32_t slashes,
                         struct mqtt_options options);
void mqtt_filters_sort(struct mqtt_filters *filters);
void mqtt_filters_remove(struct mqtt_filters *filters, struct str key, uint64_t spelling);
bool mqtt_filters_have(const struct mqtt_filters *filters, struct str key, uint64_t spelling);
bool mqtt_filters_have_prefix(const struct mqtt_filters *filters, struct str prefix);
uint32_t mqtt_filters_count_spellings(const struct mqtt_filters *filters, struct str key);
/* Does a filter with another spelling need the binding with this key and these options? */
bool mqtt_filters_others_need(const struct mqtt_filters *filters, struct str key, uint64_t spelling,
                              struct mqtt_options options);
/* NULL: there is none. The answer is valid until the next change. */
const struct mqtt_options *mqtt_filters_find(const struct mqtt_filters *filters, struct str key);
/* Returns the options of the filter with this key and spelling, or NULL. They are valid until the next change. */
const struct mqtt_options *mqtt_filters_get(const struct mqtt_filters *filters, struct str key,
                                            uint64_t spelling);
void mqtt_filters_fini(struct mqtt_filters *filters);

/* Visit the subscriptions that match the key of a topic, without a look at the others. */
typedef void mqtt_filter_visit(void *context, const struct mqtt_filter *filter);
void mqtt_filters_match(const struct mqtt_filters *filters, struct str key,
                        mqtt_filter_visit *visit, void *context);

/* Options as the arguments of a binding, in RabbitMQ's form. */
#define MQTT_OPTIONS_ROOM 128U
void mqtt_options_write(struct writer *w, const struct mqtt_options *options,
                        bool has_retain_handling);
struct mqtt_options mqtt_options_read(struct str arguments);
bool mqtt_options_equal(struct mqtt_options a, struct mqtt_options b);

#endif
