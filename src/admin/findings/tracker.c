/* SPDX-License-Identifier: Apache-2.0 */
/* An object without a symptom has no entry here. */
#include "admin/findings/tracker.h"

#include "base/mem.h"

/* A finding that returns within this time needs a longer quiet time before it ends again. */
#define RELAPSE_S 600U
#define PATIENCE_STEP 4U
#define PATIENCE_MAX 16U
/* A new leader needs samples of its own before it sees a symptom. */
#define NEW_LEADER_S 45U
#define SURE_LEVEL_FACTOR 10U

void tracker_init(struct tracker *tracker, uint64_t now_s)
{
    *tracker = (struct tracker){.round_s = now_s};
    list_init(&tracker->active);
    list_init(&tracker->inactive);
}

static void forget(struct tracker *tracker, struct finding *finding)
{
    hash_table_remove(&tracker->by_object, &finding->link);
    str_free(finding->symptom.note);
    mem_free(finding);
}

void tracker_fini(struct tracker *tracker)
{
    struct list *link;

    while ((link = list_pop_front(&tracker->active)) || (link = list_pop_front(&tracker->inactive)))
        forget(tracker, CONTAINER_OF(link, struct finding, order));
    hash_table_fini(&tracker->by_object);
}

static bool is_same(const struct symptom *one, const struct symptom *two)
{
    return (one->rule == two->rule || (one->rule->cause_may_change && two->rule->cause_may_change &&
                                       strcmp(one->rule->kind, two->rule->kind) == 0)) &&
           str_equals(one->name, two->name) && str_equals(one->vhost, two->vhost);
}

static struct finding *find(const struct tracker *tracker, const struct symptom *symptom,
                            uint64_t hash)
{
    struct hash_link *link = NULL;

    while ((link = hash_table_find(&tracker->by_object, hash, link)))
        if (is_same(&CONTAINER_OF(link, struct finding, link)->symptom, symptom))
            return CONTAINER_OF(link, struct finding, link);
    return NULL;
}

static struct finding *find_or_add(struct tracker *tracker, const struct symptom *symptom)
{
    uint64_t hash = str_hash(symptom->name, symptom->vhost.len ? str_hash(symptom->vhost, 0) : 0);
    struct finding *finding = find(tracker, symptom, hash);
    char *text;

    if (finding)
        return finding;
    finding = mem_alloc_zero(sizeof *finding + symptom->vhost.len + symptom->name.len);
    text = finding->names;
    finding->symptom.name = str_place(symptom->name, &text);
    if (symptom->vhost.data)
        finding->symptom.vhost = str_place(symptom->vhost, &text);
    hash_table_add(&tracker->by_object, &finding->link, hash);
    list_init(&finding->order);
    list_push_back(&tracker->inactive, &finding->order);
    return finding;
}

void tracker_report(struct tracker *tracker, const struct symptom *symptom)
{
    struct finding *finding = find_or_add(tracker, symptom);
    struct symptom *kept = &finding->symptom;

    finding->is_reported = true;
    kept->rule = symptom->rule;
    kept->amount += symptom->amount;
    kept->is_excused = symptom->is_excused;
    if (finding->last_amount == 0)
        finding->last_amount = symptom->baseline;
    memcpy(kept->figures, symptom->figures, sizeof kept->figures);
    if (symptom->note.data) {
        str_free(kept->note);
        kept->note = str_dup(symptom->note);
    }
}

/* Returns whether the symptom counts in this round, and if so updates its total and rate. */
static bool take_symptom(struct finding *finding, uint64_t elapsed_s)
{
    const struct finding_rule *rule = finding->symptom.rule;
    uint64_t amount = finding->symptom.amount;
    uint64_t rise = amount - MIN(amount, finding->last_amount);

    finding->last_amount = amount;
    finding->symptom.amount = 0;
    if (rule->trigger == ON_SIGHT)
        return finding->is_reported;
    if (rule->trigger == ON_EVENTS) {
        if (finding->symptom.is_excused || rise == 0 || rise < rule->least * elapsed_s)
            return false;
        finding->total = rise + (finding->is_active || finding->has_streak ? finding->total : 0);
    } else {
        if (amount < (uint64_t)rule->least * (rise > 0 ? 1 : SURE_LEVEL_FACTOR))
            return false;
        finding->total = amount;
    }
    finding->rate = (double)rise / (double)elapsed_s;
    return true;
}

static bool has_ended_lately(const struct finding *finding, uint64_t now_s)
{
    return finding->ended_s != 0 && now_s - finding->ended_s < RELAPSE_S;
}

static bool is_covered(const struct tracker *tracker, const struct finding *finding)
{
    struct symptom growth = finding->symptom;
    const struct finding *other;

    growth.rule = &finding_rules[FINDING_GROWS_NO_CONSUMERS];
    other =
        finding->symptom.rule->yields_to_growth ? find(tracker, &growth, finding->link.hash) : NULL;
    return other && other->is_active;
}

/* The finding of a queue that has moved lasts until the new leader can have found the same. */
static uint64_t quiet_time_s(const struct finding *finding)
{
    const struct finding_rule *rule = finding->symptom.rule;
    uint64_t usual_s = (uint64_t)rule->end_s * finding->patience;

    return finding->has_moved ? MAX(usual_s, (uint64_t)rule->begin_s + NEW_LEADER_S) : usual_s;
}

static void advance(const struct tracker *tracker, struct finding *finding, bool counts,
                    uint64_t now_s)
{
    const struct finding_rule *rule = finding->symptom.rule;

    if (counts && !finding->has_streak && !finding->is_active)
        finding->since_s = now_s;
    if (counts)
        finding->seen_s = now_s;
    finding->has_streak = counts;
    if (counts && !finding->is_active && now_s - finding->since_s >= rule->begin_s &&
        !is_covered(tracker, finding)) {
        finding->is_active = true;
        finding->patience = has_ended_lately(finding, now_s)
                                ? MIN(finding->patience * PATIENCE_STEP, PATIENCE_MAX)
                                : 1;
    } else if (finding->is_active && now_s - finding->seen_s >= quiet_time_s(finding)) {
        finding->is_active = false;
        finding->ended_s = now_s;
    }
}

void tracker_end_round(struct tracker *tracker, uint64_t now_s)
{
    uint64_t elapsed_s = MAX(now_s - tracker->round_s, (uint64_t)1);
    struct list inactive;
    struct list active;
    struct list *link;

    list_init(&active);
    list_init(&inactive);
    list_take_all(&active, &tracker->active);
    list_take_all(&inactive, &tracker->inactive);
    while ((link = list_pop_front(&active)) || (link = list_pop_front(&inactive))) {
        struct finding *finding = CONTAINER_OF(link, struct finding, order);

        advance(tracker, finding, take_symptom(finding, elapsed_s), now_s);
        if (!finding->is_active && !finding->is_reported && !has_ended_lately(finding, now_s)) {
            forget(tracker, finding);
            continue;
        }
        finding->is_reported = false;
        list_push_back(finding->is_active ? &tracker->active : &tracker->inactive, link);
    }
    tracker->round_s = now_s;
}
