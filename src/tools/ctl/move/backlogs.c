/* SPDX-License-Identifier: Apache-2.0 */
/* A queue confirms a message that its limit drops, so the limits of both brokers are compared beforehand. */
#include "tools/ctl/move/backlogs.h"

#include "links/run/listed_limits.h"
#include "tools/ctl/move/checks.h"
#include "tools/ctl/move/shovels.h"
#include "tools/ctl/move/survey.h"

#include <stdlib.h>
#include <unistd.h>

/* ---- the limits of a queue ---- */

/* The policies of one broker, by vhost and name (objects.h). Freed by: policies_fini. */
struct policy_indexes {
    json_t *of_users;
    json_t *of_operators;
};

static struct policy_indexes read_policies(const struct move *move, struct side *side)
{
    const char *vhost = move->options.vhost;
    json_t *users = side->overview ? survey_policies(move, side) : NULL;
    json_t *operators = side->overview ? side_get(side, "operator-policies", vhost, NULL) : NULL;
    struct policy_indexes policies = {objects_index(users), objects_index(operators)};

    json_decref(users);
    json_decref(operators);
    return policies;
}

static void add_imported_policies(const struct move *move, struct policy_indexes *policies)
{
    FOR_EACH_OBJECT (policy, move_defined(move, "policies"))
        objects_put(policies->of_users, policy);
    FOR_EACH_OBJECT (parameter, move_defined(move, "parameters"))
        if (object_says(parameter, "component", "operator_policy"))
            objects_put(policies->of_operators, parameter);
}

static void policies_fini(struct policy_indexes *policies)
{
    json_decref(policies->of_users);
    json_decref(policies->of_operators);
}

/* Returns the definition of the policy that the queue is expected to get, or NULL. */
static const json_t *choose_policy(const json_t *index, const json_t *queue)
{
    json_t *of_vhost = json_object_get(index, json_string_in(queue, "vhost"));
    const json_t *best = NULL;
    const char *name;
    json_t *row;

    json_object_foreach(of_vhost, name, row)
    {
        const json_t *policy = json_object_get(row, "value") ? json_object_get(row, "value") : row;
        best = listed_policy_prefer(best, policy, queue);
    }
    return json_object_get(best, "definition");
}

/* The broker's own choice of policies counts if the queue's row is current and shows it. */
static struct listed_limits limits_of(const json_t *queue, const struct policy_indexes *policies,
                                      bool is_current)
{
    const json_t *effective = json_object_get(queue, "effective_policy_definition");

    if (is_current && effective)
        return listed_limits_of(queue, effective, NULL);
    return listed_limits_of(queue, choose_policy(policies->of_users, queue),
                            choose_policy(policies->of_operators, queue));
}

/* ---- backlogs that the target would drop ---- */

/* They are in the order of their weight. */
enum backlog_risk {
    RISK_NONE,
    RISK_FITS,
    RISK_LOOSER,
    RISK_STRICTER,
    RISK_REFUSED,
    RISK_DROPPED,
    RISK_UNREADABLE
};

#define UNREADABLE_REASON                                                                          \
    "with delivery-limit 0, RabbitMQ 4 drops an AMQP 1.0 message that it fails to convert. Raise " \
    "that limit, or drain and delete the queue there"

struct backlog_verdict {
    enum backlog_risk risk;
    const char *key;
    long long limit;
    struct listed_limits remote;
};

struct backlog_check {
    struct move *move;
    struct policy_indexes of_source;
    struct policy_indexes of_target;
};

/* A queue without statistics may have any length. Unacknowledged messages may exceed the source's own limit. */
static bool exceeds(const json_t *queue, const json_t *present, const char *count, long long before,
                    long long after)
{
    long long backlog =
        json_object_get(queue, count) ? MIN(object_number(queue, count), before) : before;

    return backlog > 0 && backlog > after - object_number(present, count);
}

static long long count_ready(const json_t *queue)
{
    return object_number(queue, "messages") - object_number(queue, "messages_unacknowledged");
}

/* RabbitMQ gives a message its TTL when it arrives, so a later policy spares the backlog. That shows if the backlog has
 * outlived a TTL that is shorter than the interval of the rates, in which nothing was published. */
static bool is_older_than_ttl(const struct move *move, const json_t *queue,
                              const struct listed_limits *after)
{
    const json_t *publishes =
        json_object_get(json_object_get(queue, "message_stats"), "publish_details");

    return !side_is_tokkimq(&move->source) && count_ready(queue) > 0 &&
           after->most[LISTED_TTL] < RABBITMQ_RATE_INTERVAL_MS && !after->dead_letter_exchange &&
           !object_argument(queue, "x-message-ttl") &&
           json_number_value(json_object_get(publishes, "rate")) == 0;
}

/* No length at the time of the check makes a stricter limit safe, because clients may still publish. Under equal
 * limits, a followed queue drops no more than one broker would. */
static enum backlog_risk judge_rule(const struct move *move, const json_t *queue,
                                    const json_t *present, const struct listed_limits *before,
                                    const struct listed_limits *after, enum listed_rule rule)
{
    bool will_follow =
        (move->options.follows || move->options.is_dry_run) && listed_rule_acts_during_move(rule);
    bool is_followed = move->options.follows && objects_find(move->survey.shovels, queue, "name");
    bool has_length_limit =
        listed_rules[rule].count && after->most[rule] != LISTED_UNLIMITED && !is_followed;

    if (listed_limits_drop_above(after, rule) < listed_limits_drop_above(before, rule))
        return will_follow || exceeds(queue, NULL, "messages", LISTED_UNLIMITED, 0) ? RISK_DROPPED
                                                                                    : RISK_STRICTER;
    if (rule == LISTED_TTL && is_older_than_ttl(move, queue, after))
        return RISK_DROPPED;
    /* A queue that refuses keeps a backlog above a lowered limit, and RabbitMQ's quorum queues take one message too many. */
    if (has_length_limit && rule == LISTED_LENGTH && listed_limits_refuse(after, rule) &&
        count_ready(queue) > after->most[rule])
        return RISK_REFUSED;
    if (has_length_limit &&
        exceeds(queue, present, listed_rules[rule].count, before->most[rule], after->most[rule]))
        return listed_limits_refuse(after, rule) ? RISK_REFUSED : RISK_DROPPED;
    if (will_follow &&
        listed_limits_drop_above(after, rule) > listed_limits_drop_above(before, rule))
        return RISK_LOOSER;
    return has_length_limit && !listed_limits_refuse(after, rule) ? RISK_FITS : RISK_NONE;
}

/* `present` is the queue at the target, or NULL. */
static struct backlog_verdict judge_backlog(const struct backlog_check *check, const json_t *queue,
                                            const json_t *present, bool is_current)
{
    const struct move *move = check->move;
    struct listed_limits before = limits_of(queue, &check->of_source, true);
    struct listed_limits after =
        limits_of(present ? present : queue, &check->of_target, present && is_current);
    struct backlog_verdict worst = {
        .risk = RISK_NONE, .key = "", .remote = move->options.is_export ? after : before};

    if (survey_why_it_stays(move, queue) || object_says(queue, "type", "stream"))
        return worst;
    for (enum listed_rule i = 0; i < LISTED_RULES; i++) {
        enum backlog_risk risk = judge_rule(move, queue, present, &before, &after, i);
        if (risk > worst.risk)
            worst =
                (struct backlog_verdict){risk, listed_rules[i].key, after.most[i], worst.remote};
    }
    /* The listed length does not count, because it lags behind. */
    if (before.delivers_once && !objects_find(move->protected_queues, queue, "name") &&
        (move->survey.has_amqp10_client || shovels_check_each_message(move, queue)) &&
        object_says(queue, "type", "quorum") && !side_is_tokkimq(&move->source) &&
        side_stores_amqp10(&move->source))
        worst.risk = RISK_UNREADABLE;
    return worst;
}

/* The source keeps the messages of a stream, so a warning is enough. */
static void check_retention(const struct backlog_check *check, const json_t *stream)
{
    const json_t *copy = objects_find(check->move->survey.target_queues, stream, "name");
    struct listed_limits before = limits_of(stream, &check->of_source, false);
    struct listed_limits after = limits_of(copy ? copy : stream, &check->of_target, false);
    bool may_keep_less = after.max_age && !json_equal(after.max_age, before.max_age);

    if (may_keep_less || after.most[LISTED_BYTES] < before.most[LISTED_BYTES])
        report_warn(&check->move->report, PART_LIMITS, stream,
                    "These streams have another retention at the new broker, so their copies may "
                    "keep fewer messages");
}

/* An export reads at the remote broker only with --follow. */
static void check_last_deliveries(const struct backlog_check *check)
{
    struct move *move = check->move;
    const struct move_options *options = &move->options;
    bool reads_remote =
        options->with_messages && (!options->is_export || options->follows || options->is_dry_run);
    bool has_default = side_is_at_least(move_remote_side(move), 4, 0);
    const struct policy_indexes *policies =
        options->is_export ? &check->of_target : &check->of_source;
    json_t *limited = json_array();

    FOR_EACH_OBJECT (queue, reads_remote ? move->survey.queues : NULL) {
        struct listed_limits limits;

        if (!object_says(queue, "type", "quorum") || survey_why_it_stays(move, queue))
            continue;
        limits = limits_of(queue, policies, !options->is_export);
        if (!limits.has_delivery_limit && (limits.lifts_delivery_limit || !has_default))
            continue;
        json_object_set(queue, REMOTE_DEAD_LETTER_EXCHANGE, limits.dead_letter_exchange);
        json_object_set_new(queue, REMOTE_LIMIT_IS_DEFAULT,
                            json_boolean(!limits.has_delivery_limit));
        json_array_append(limited, queue);
    }
    move_check_dropped(move, limited, policies->of_users);
    json_decref(limited);
}

void backlogs_check(struct move *move)
{
    struct backlog_check check = {move, read_policies(move, &move->source),
                                  read_policies(move, &move->target)};

    if (move->options.with_definitions)
        add_imported_policies(move, &check.of_target);
    if (move->options.follows || move->options.is_dry_run)
        move_check_own_policies(
            move, (move->options.is_export ? check.of_target : check.of_source).of_operators);
    check_last_deliveries(&check);
    FOR_EACH_OBJECT (queue, move->survey.queues) {
        struct backlog_verdict verdict =
            judge_backlog(&check, queue, objects_find(move->survey.target_queues, queue, "name"),
                          !move->options.with_definitions);
        if (object_says(queue, "type", "stream"))
            check_retention(&check, queue);
        else if (verdict.risk == RISK_UNREADABLE)
            report_warn(&move->report, PART_STAYS, queue,
                        "The messages of these queues stay: " UNREADABLE_REASON);
        else if (verdict.risk == RISK_DROPPED)
            report_warn(
                &move->report, PART_LIMITS, queue,
                "With %s %lld, the new broker could drop the backlog of these queues, which "
                "then stays at the old broker. Raise that limit first",
                verdict.key, verdict.limit);
        else if (verdict.risk == RISK_REFUSED)
            report_warn(&move->report, PART_LIMITS, queue,
                        "These queues would exceed their length limit at the new broker, which "
                        "then refuses messages");
        else if (verdict.risk == RISK_STRICTER)
            report_warn(&move->report, PART_LIMITS, queue,
                        "With %s %lld, the new broker may drop later messages of these queues that "
                        "the old one would keep",
                        verdict.key, verdict.limit);
        else if (verdict.risk == RISK_LOOSER)
            report_warn(&move->report, PART_LIMITS, queue,
                        "The old broker has a stricter %s for these queues, so --follow sends no "
                        "backlog back to it. Move their consumers first",
                        verdict.key);
    }
    policies_fini(&check.of_source);
    policies_fini(&check.of_target);
}

bool backlogs_policy_would_drop(const struct move *move, const json_t *row)
{
    const json_t *policy = json_object_get(row, "value") ? json_object_get(row, "value") : row;
    const json_t *keys = survey_policy_keys(row);
    json_t *queues = json_object_get(move->survey.target_queues, json_string_in(row, "vhost"));
    const char *name;
    json_t *queue;

    json_object_foreach(queues, name, queue)
    {
        for (enum listed_rule i = 0; i < LISTED_RULES; i++) {
            const char *count = listed_rules[i].count ? listed_rules[i].count : "messages";
            long long room = listed_rules[i].count ? object_number(keys, listed_rules[i].key) : 0;

            if (json_object_get(keys, listed_rules[i].key) &&
                exceeds(queue, NULL, count, LISTED_UNLIMITED, room) &&
                listed_policy_prefer(NULL, policy, queue))
                return true;
        }
    }
    return false;
}

/* Judges `queues` by a new listing of the target. */
static int judge_backlogs(const struct backlog_check *check, const json_t *queues, json_t *found,
                          bool *has_limits)
{
    json_t *listed = survey_queues(check->move, &check->move->target);
    json_t *index;

    if (!listed)
        return side_complain(&check->move->target, "read the queues of");
    index = objects_index(listed);
    FOR_EACH_OBJECT (queue, queues) {
        const json_t *present = objects_find(index, queue, "name");
        struct backlog_verdict verdict = judge_backlog(check, queue, present, true);

        *has_limits = *has_limits || verdict.risk != RISK_NONE ||
                      judge_backlog(check, queue, present, false).risk != RISK_NONE;
        json_object_set_new(queue, REMOTE_LIMITS, listed_limits_for_shovel(&verdict.remote));
        json_object_del(queue, "why");
        if (verdict.risk == RISK_UNREADABLE)
            json_object_set_new(queue, "why", json_string(UNREADABLE_REASON));
        if (verdict.risk == RISK_DROPPED)
            json_object_set_new(
                queue, "why",
                json_sprintf("with %s %lld, the new broker could drop messages. Raise "
                             "that limit, and run the command again",
                             verdict.key, verdict.limit));
        objects_put(found, queue);
    }
    json_decref(index);
    json_decref(listed);
    return EXIT_SUCCESS;
}

/* Listings lag behind, so the command waits for new ones if any queue has a limit that matters. */
int backlogs_judge(struct move *move, json_t *found)
{
    struct backlog_check check = {move, read_policies(move, &move->source),
                                  read_policies(move, &move->target)};
    bool has_limits = false;
    int code = judge_backlogs(&check, move->survey.queues, found, &has_limits);

    if (code == EXIT_SUCCESS && has_limits) {
        json_t *queues;

        sleep((side_is_tokkimq(move_remote_side(move)) ? TOKKIMQ_STATISTICS_MS
                                                       : RABBITMQ_STATISTICS_MS) /
              1000);
        queues = survey_queues(move, &move->source);
        code = queues ? judge_backlogs(&check, queues, found, &has_limits)
                      : side_complain(&move->source, "read the queues of");
        json_decref(queues);
    }
    policies_fini(&check.of_source);
    policies_fini(&check.of_target);
    return code;
}
