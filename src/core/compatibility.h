/* SPDX-License-Identifier: Apache-2.0 */
/* The compatibility level chooses which release of RabbitMQ the broker behaves like. */
#ifndef TOKKI_CORE_COMPATIBILITY_H
#define TOKKI_CORE_COMPATIBILITY_H

#include <stdint.h>

/* The numbers rise with the release. Nodes state them to each other and the log has them, so they never change. */
enum compatibility_level {
    COMPATIBILITY_3_13 = 0,
    COMPATIBILITY_4_2 = 1,
    COMPATIBILITY_4_3 = 2,
    COMPATIBILITY_LEVELS,
};

/* The names are the values of tokkimq.compatibility. */
#define COMPATIBILITY_NAME_3_13 "3.13"
#define COMPATIBILITY_NAME_4_2 "4.2"
#define COMPATIBILITY_NAME_4_3 "4.3"

enum quorum_priorities {
    PRIORITIES_IGNORED,
    PRIORITIES_WEIGHTED, /* high and normal (core/queue/classic/classic_weights.c) */
    PRIORITIES_STRICT,   /* the highest goes first */
};
#define STRICT_PRIORITIES 32U
#define STRICT_PRIORITY_DEFAULT 4U

/* Not every release applies the consumer timeout to every protocol. STOMP and shovels count as AMQP 0-9-1. */
enum timed_protocol { TIMED_AMQP091, TIMED_AMQP10, TIMED_MQTT, TIMED_PROTOCOLS };

/* A quorum queue follows the level at which it was declared for as long as it exists. */
struct quorum_rules {
    uint64_t delivery_limit; /* without an argument or a policy; UINT64_MAX: there is none */
    enum quorum_priorities priorities;
    bool counts_releases;       /* a message that AMQP 1.0 releases has come back once more */
    bool limits_failures;       /* x-delivery-count and the limit leave other returns out */
    bool letters_tell_failures; /* A dead letter keeps the delivery-count of AMQP 1.0. */
    /* The first delivery of such a letter is a redelivery, and has that number as x-delivery-count. */
    bool shows_earlier_failures;
    bool purges_dead_letters; /* also those that wait for at-least-once delivery */
};

/* This is everything that differs between the levels. No code compares levels: it reads a field.
 * docs/compatibility.md has the same table. */
struct compatibility {
    const char *name;
    const char *version;        /* that clients, the API and the tools are told */
    const char *amqp10_version; /* RabbitMQ's clients of AMQP 1.0 refuse a 3.x */
    bool has_amqp10_plugin;    /* the routing key is a subject, and the reply-to /queue/Q means Q */
    bool keeps_client_deaths;  /* a dead letter continues the x-death that its publisher sent */
    bool names_classic_type;   /* a classic queue gets x-queue-type into its arguments */
    bool modified_keeps_place; /* that outcome of AMQP 1.0 sends no message to the back */
    bool classic_counts_failures;  /* for the delivery-count of AMQP 1.0 */
    bool timeout_returns_messages; /* the channel stays, and only quorum queues have a timeout */
    bool
        isolates_replies; /* A direct reply-to address counts only in the vhost of its requester. */
    bool has_consumer_timeout[TIMED_PROTOCOLS];
    /* An exchange that is not durable outlives a restart, with its bindings. */
    bool keeps_transient_exchanges;
    struct quorum_rules quorum;
    bool stores_declarers; /* The user who declared a queue is stored, and told to other nodes. */
    /* These are the defaults of keys of the configuration. */
    uint64_t message_max_bytes;
    uint32_t initial_frame_max;
    uint32_t memory_tenths; /* the high watermark, as a part of all memory */
};

const struct compatibility *compatibility_of(enum compatibility_level level);

/* Returns the level that is closest to a RabbitMQ of this version, such as "4.0.5". */
enum compatibility_level compatibility_for_version(const char *version);

/* Another node has stated this number. One of a later release counts as the highest that is known here. */
static inline enum compatibility_level compatibility_from_number(uint64_t number)
{
    return number < COMPATIBILITY_LEVELS ? (enum compatibility_level)number
                                         : COMPATIBILITY_LEVELS - 1;
}

#endif
