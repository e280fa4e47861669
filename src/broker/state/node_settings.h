/* SPDX-License-Identifier: Apache-2.0 */
/* What a node is started with. */
#ifndef TOKKI_BROKER_NODE_SETTINGS_H
#define TOKKI_BROKER_NODE_SETTINGS_H

#include "auth/user/password_rules.h"
#include "auth/user/sasl.h"
#include "broker/state/defaults.h"
#include "core/history.h"
#include "core/limits.h"

struct agreed;
struct auth_settings;
struct disk;
struct log;

/* Of server_properties: the first frame must fit in what every client takes, 4096 bytes. */
#define SERVER_PROPERTIES_MAX 2000U

#define PROTOCOL_LABELS 16U

enum rates_mode { RATES_BASIC, RATES_DETAILED, RATES_NONE };

/* exchange/interceptors.h */
enum interceptor_mode { INTERCEPTOR_OFF, INTERCEPTOR_ADDS, INTERCEPTOR_OVERWRITES };

struct node_settings {
    uint16_t shards; /* that serve clients and have queues */
    bool
        has_links; /* and one more for links to other nodes: it may be, or become, part of a cluster */
    uint32_t spin_us;
    enum compatibility_level level; /* as configured; limits.level is the one in effect */
    struct limits limits;  /* to begin with; frame_max 0: LIMITS_DEFAULT, but for the resources */
    uint32_t shard_queues; /* limit per shard; 0: as many as its table takes. Tests set less */
    struct log *log;   /* opened, not replayed; NULL: nothing is kept. The node's from then on */
    struct log *spill; /* likewise, empty; NULL: what is not kept stays in memory */
    struct disk *stream_disk; /* borrowed; NULL: the files of streams lie beside those of the log */
    struct str name;          /* rabbit@host */
    struct agreed *agreed;    /* of its cluster, complete (agreed.h); NULL: it is in none */
    uint32_t home;            /* agreed_find_home */
    uint64_t history;         /* struct peers */
    bool is_witness;          /* struct peer_facts */
    struct str tags;          /* a table: node_tags.* of the configuration */
    struct str cluster_name;
    struct str default_queue_type;   /* "": classic */
    struct str queue_locator;        /* locator.h; "": client-local */
    bool relaxes_redeclaration;      /* A quorum queue may be declared again as a classic one. */
    struct node_defaults defaults;   /* all 0: NODE_DEFAULTS */
    struct password_rules passwords; /* of users who are added, or get a new one */
    struct sasl_settings sasl;
    struct str server_properties; /* a table: what clients are told of the server, too */
    struct str event_vhost;       /* where amq.rabbitmq.event is, if anywhere */
    bool are_events_amqp10;
    struct {
        uint32_t timestamp; /* enum interceptor_mode */
        uint32_t routing_node;
        bool sent_time;
    } interceptors;
    uint32_t rates_mode;     /* enum rates_mode */
    bool counts_pairs;       /* session/pair_counts.h */
    uint32_t rate_window_ms; /* Rates are averages over this time, and over one tick at least. */
    struct sample_retention retention[HISTORY_REACHES];
    struct sample_retention detailed_retention; /* HISTORY_MINUTES has this section and "basic". */
    /* These are patterns of the queues that the API's totals, and those of Prometheus, leave out; or NULL. */
    const char *not_in_totals;
    const char *not_in_metrics;
    bool shows_host_names; /* of clients, in place of their addresses */
    uint32_t denies_mirroring;
    const char *product_name; /* These two are NULL unless they are configured. */
    const char *product_version;
    const char *protocol_labels
        [PROTOCOL_LABELS];            /* for the label "protocol" of metrics; the rest is NULL */
    const struct str *loopback_users; /* who may connect from this machine only */
    size_t loopback_user_count;
    const struct auth_settings *backends; /* who says who users are; NULL: the catalog alone */
};

/* All shards of such a node: so many streams its log needs. */
static inline uint16_t shard_count(const struct node_settings *settings)
{
    return (uint16_t)(settings->shards + settings->has_links);
}

#endif
