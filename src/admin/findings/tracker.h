/* SPDX-License-Identifier: Apache-2.0 */
/* The tracker turns the symptoms of each round into findings that begin and end without flapping. */
#ifndef TOKKI_ADMIN_TRACKER_H
#define TOKKI_ADMIN_TRACKER_H

#include "admin/findings/finding_rules.h"
#include "base/hash_table.h"
#include "base/list.h"

#define ROUND_S 5U

/* What one round has seen of one object. Strings without data are absent. */
struct symptom {
    const struct finding_rule *rule;
    struct str vhost;
    struct str name;
    struct str note;   /* the user of a connection, or else the last error */
    uint64_t amount;   /* a counter or level; several symptoms of one object add up */
    uint64_t baseline; /* the counter's value before, if the last round did not report it */
    double figures[RULE_FIGURES];
    bool is_excused; /* The tracker only follows the counter, so that old events never look new. */
    bool had_consumers;
};

/* Owner: the tracker. */
struct finding {
    struct hash_link link;
    struct list order;
    struct symptom symptom; /* the last one */
    bool is_active;
    bool is_reported; /* in the round that is under way */
    bool
        has_moved; /* Another node leads its queue now. The caller sets this before a round ends. */
    bool has_streak; /* The symptom has counted in each round since `since_s`. */
    uint32_t
        patience; /* how many times its rule's end_s; it rises when the finding comes back soon */
    uint64_t since_s;
    uint64_t seen_s;
    uint64_t ended_s; /* 0: it has never ended */
    uint64_t last_amount;
    uint64_t total; /* events since `since_s`, or the level */
    double rate;
    char names[];
};

/* Times are seconds of a clock that never steps. Thread: one at a time. */
struct tracker {
    struct hash_table by_object;
    struct list active; /* in the order in which they began */
    struct list inactive;
    uint64_t round_s;
};

void tracker_init(struct tracker *tracker, uint64_t now_s);
void tracker_fini(struct tracker *tracker);

/* A round reports all its symptoms, which are copied, and then ends. */
void tracker_report(struct tracker *tracker, const struct symptom *symptom);
void tracker_end_round(struct tracker *tracker, uint64_t now_s);

#endif
