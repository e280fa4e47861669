/* SPDX-License-Identifier: Apache-2.0 */
/* What the broker can find: each kind and cause of a finding, with its timing and its words. */
#ifndef TOKKI_ADMIN_FINDING_RULES_H
#define TOKKI_ADMIN_FINDING_RULES_H

#include "base/str.h"

#define RULE_FIGURES 3U

/* Findings are listed in this order: what has stopped or is lost comes before what is only at risk. */
enum finding_type {
    FINDING_NO_MAJORITY,
    FINDING_NODE_DOWN,
    FINDING_MEMORY_ALARM,
    FINDING_DISK_ALARM,
    FINDING_UNAVAILABLE,
    FINDING_STUCK_UNREADABLE,
    FINDING_CERTIFICATE_EXPIRED,
    FINDING_CERTIFICATE_EARLY,
    FINDING_CRL_EXPIRED,
    FINDING_VHOST_BYTES,
    FINDING_SHOVEL_DOWN,
    FINDING_FEDERATION_DOWN,
    FINDING_DROPS_BY_LENGTH,
    FINDING_DROPS_BY_DELIVERY_LIMIT,
    FINDING_DROPS_DEAD_LETTERS,
    FINDING_DROPS_BY_TTL,
    FINDING_DROPS_REFUSED,
    FINDING_DROPS_REJECTED,
    FINDING_REPLICA_DOWN,
    FINDING_REPLICA_BEHIND,
    FINDING_REPLICA_MISSING,
    FINDING_BACKUP_REFUSED,
    FINDING_BACKUP_OVERDUE,
    FINDING_MEMORY_FORECAST,
    FINDING_DISK_FORECAST,
    FINDING_VHOST_CONNECTIONS,
    FINDING_VHOST_QUEUES,
    FINDING_REQUEUE_LOOP,
    FINDING_GROWS_NO_CONSUMERS,
    FINDING_GROWS_NO_ACKS,
    FINDING_GROWS_SLOW_CONSUMERS,
    FINDING_GROWS_SLOW_NETWORK,
    FINDING_GROWS_STOPPED,
    FINDING_GROWS_PAUSED,
    FINDING_GROWS_RATE_LIMIT,
    FINDING_STUCK,
    FINDING_STUCK_UNACKED,
    FINDING_STUCK_CONSUMER,
    FINDING_STUCK_PAUSED,
    FINDING_STUCK_LETTERS,
    FINDING_STUCK_PUBLISHERS,
    FINDING_TOO_LONG,
    FINDING_TOO_OLD,
    FINDING_TOO_FEW_CONSUMERS,
    FINDING_UNROUTABLE_DROPPED,
    FINDING_UNROUTABLE_RETURNED,
    FINDING_CERTIFICATE_EXPIRING,
    FINDING_CRL_EXPIRING,
    FINDING_CHURN,
    FINDING_CHANNEL_LEAK,
    FINDING_EXCLUSIVE_LEAK,
    FINDING_SERVER_NAMED_LEAK,
    FINDING_NO_CONSUMER,
    FINDING_TYPES,
};

enum finding_object {
    ABOUT_CLUSTER,
    ABOUT_NODE,
    ABOUT_CERTIFICATE,
    ABOUT_VHOST,
    ABOUT_QUEUE,
    ABOUT_EXCHANGE,
    ABOUT_LINK,
    ABOUT_USER,
    ABOUT_CONNECTION
};

/* When a symptom counts in a round (tracker.h). The last two have the evidence "total" and "rate". */
enum finding_trigger {
    ON_SIGHT,  /* whenever it is reported */
    ON_EVENTS, /* when its counter rises, by at least `least` each second */
    ON_GROWTH, /* when its level rises and is at least `least`, or is ten times that */
};

struct finding_rule {
    const char *kind;
    const char *cause; /* NULL: the kind has only one */
    enum finding_object object;
    enum finding_trigger trigger;
    uint32_t least;
    uint32_t begin_s; /* The symptom must last so long before the finding begins ... */
    uint32_t end_s;   /* ... and be absent so long before it ends. */
    bool is_critical;
    bool cause_may_change; /* The finding goes on when another cause of its kind takes over. */
    bool
        yields_to_growth; /* It does not begin while the queue is found to grow, which has the same cause. */
    bool is_seen_by_all; /* Each node finds it by itself, so nodes do not exchange it. */
    bool is_public;      /* It concerns every client, so it needs no monitoring tag. */
    const char *figures[RULE_FIGURES]; /* the names of its evidence */
    /* Templates, in which {...} names a member of the finding or of its evidence. ui/lib/ko.js translates them. */
    const char *title;
    const char *title_of_many;
    const char *detail;
    const char *advice;
};

extern const struct finding_rule finding_rules[FINDING_TYPES];

/* `cause` is "" for none. Returns NULL for what only a later release knows. */
const struct finding_rule *finding_rule_find(const char *kind, const char *cause);
const char *finding_object_name(enum finding_object object);

static inline const char *finding_severity(const struct finding_rule *rule)
{
    return rule->is_critical ? "critical" : "warning";
}

#endif
