/* SPDX-License-Identifier: Apache-2.0 */
/* Reports what the move would run into at either broker. */
#include "tools/ctl/move/checks.h"

#include "base/size.h"
#include "core/compatibility.h"
#include "tools/ctl/move/backlogs.h"
#include "tools/ctl/move/survey.h"
#include "tools/ctl/move/vhost_defaults.h"

/* A move takes about this much in each vhost of the remote broker. */
#define MOVE_CONNECTIONS 6
#define MOVE_QUEUES 2

static const struct compatibility *level_of(const struct side *side)
{
    return compatibility_of(compatibility_for_version(side_version(side)));
}

/* Quorum queues keep the level at which they are declared, so the operator must hear of it before. */
static void check_level(struct move *move)
{
    struct move_report *report = &move->report;
    const char *version = side_version(move_remote_side(move));
    const char *needed = level_of(move_remote_side(move))->name;
    const char *level = json_string_in(move_own_side(move)->overview, "compatibility");
    bool fits = strcmp(level, needed) == 0;

    if (move->options.is_export && fits)
        report_note(
            report, PART_BROKERS, NULL,
            "The new broker is RabbitMQ %s, which matches compatibility level %s of this node",
            version, level);
    else if (move->options.is_export)
        report_warn(report, PART_BROKERS, NULL,
                    "The new broker is RabbitMQ %s, but applications have compatibility level %s "
                    "here. docs/compatibility.md lists what changes",
                    version, level);
    else if (fits || !level[0])
        report_note(report, PART_BROKERS, NULL,
                    "The old broker is RabbitMQ %s and needs compatibility level %s%s", version,
                    needed, fits ? ", which this node has" : "");
    else
        report_warn(
            report, PART_BROKERS, NULL,
            "The old broker is RabbitMQ %s and needs 'tokkimq.compatibility = %s', but level %s is "
            "in effect here. Quorum queues keep the level at which they are imported",
            version, needed, level);
}

static void check_nodes(struct move *move, const struct move_totals *totals)
{
    struct move_report *report = &move->report;
    size_t old_count = json_array_size(move->source.nodes);
    size_t new_count = json_array_size(move->target.nodes);

    if (!move->target.nodes)
        report_note(report, PART_UNSEEN, NULL,
                    "The nodes of the new broker cannot be asked, so their disk, listeners and "
                    "limits are not checked");
    else if (new_count < old_count)
        report_warn(
            report, PART_LIMITS, NULL,
            "The old broker has %zu nodes and the new one %zu, so queues may get fewer replicas",
            old_count, new_count);
    FOR_EACH_OBJECT (node, move->target.nodes) {
        long long room = object_number(node, "disk_free") - object_number(node, "disk_free_limit");
        if (object_flag(node, "mem_alarm") || object_flag(node, "disk_free_alarm"))
            report_warn(report, PART_LIMITS, node,
                        "The new broker takes no messages while these nodes have an alarm");
        else if (object_number(node, "disk_free") > 0 && room < totals->disk_bytes)
            report_warn(report, PART_LIMITS, node,
                        "The messages need about %lld MiB, which is more than these nodes have "
                        "above disk_free_limit",
                        (totals->disk_bytes >> 20) + 1);
    }
}

static bool grants_all(const json_t *permissions, const char *user, const char *vhost)
{
    FOR_EACH_OBJECT (row, permissions)
        if (object_says(row, "user", user) && object_says(row, "vhost", vhost))
            return survey_grants_all(row);
    return false;
}

/* Nothing is known of a user from another backend. An export brings our own permissions to the remote broker. */
static void check_permissions(struct move *move)
{
    const char *user = move->address.uri.user;
    json_t *granted =
        move->survey.user ? side_get(move_remote_side(move), "permissions", NULL, NULL) : NULL;
    json_t *vhosts = move->options.vhost ? json_pack("[{s:s}]", "name", move->options.vhost)
                                         : json_incref(move_defined(move, "vhosts"));

    FOR_EACH_OBJECT (vhost, granted ? vhosts : NULL) {
        const char *name = json_string_in(vhost, "name");
        if (!grants_all(granted, user, name) &&
            !grants_all(move_defined(move, "permissions"), user, name))
            report_warn(&move->report, PART_LIMITS, vhost,
                        "At the remote broker, user '%s' needs all permissions in these vhosts",
                        user);
    }
    json_decref(granted);
    json_decref(vhosts);
}

static long long count_with(const json_t *list, const char *key, const char *text)
{
    long long count = 0;

    FOR_EACH_OBJECT (object, list)
        count += object_says(object, key, text);
    return count;
}

static void check_limit(struct move *move, const char *kind, const char *name, const json_t *limits,
                        const char *key, long long needed)
{
    const json_t *limit = json_object_get(limits, key);

    if (json_is_integer(limit) && json_integer_value(limit) >= 0 &&
        json_integer_value(limit) < needed)
        report_warn(&move->report, PART_LIMITS, NULL,
                    "%s '%s' has %s %lld, but needs up to %lld during the move", kind, name, key,
                    object_number(limits, key), needed);
}

static long long bytes_in(const struct move *move, const char *vhost)
{
    long long bytes = 0;

    FOR_EACH_OBJECT (queue, move->survey.queues)
        bytes += object_says(queue, "vhost", vhost) ? object_number(queue, "message_bytes") : 0;
    return bytes;
}

static void check_vhost_limits(struct move *move, struct side *side)
{
    json_t *all = side->overview ? side_get(side, "vhost-limits", move->options.vhost, NULL) : NULL;

    FOR_EACH_OBJECT (row, all) {
        const char *vhost = json_string_in(row, "vhost");
        const json_t *limits = json_object_get(row, "value");
        check_limit(move, "Vhost", vhost, limits, "max-connections",
                    count_with(move->survey.connections, "vhost", vhost) + MOVE_CONNECTIONS);
        check_limit(move, "Vhost", vhost, limits, "max-queues",
                    count_with(move->survey.queues, "vhost", vhost) + MOVE_QUEUES);
        if (side == &move->target)
            check_limit(move, "Vhost", vhost, limits, "max-bytes", bytes_in(move, vhost));
    }
    json_decref(all);
}

static void check_user_limits(struct move *move, const struct move_totals *totals)
{
    const char *user = move->address.uri.user;
    const json_t *limits = json_object_get(move->survey.user, "limits");
    long long connections =
        MOVE_CONNECTIONS * MAX((long long)json_array_size(move_defined(move, "vhosts")), 1LL) +
        count_with(move->survey.connections, "user", user);

    check_limit(move, "User", user, limits, "max-connections", connections);
    check_limit(move, "User", user, limits, "max-channels", connections + totals->queues);
}

static uint64_t setting_or(const struct move *move, const char *key, uint64_t otherwise)
{
    uint64_t value;

    return size_parse(survey_setting(move, key), &value) == 0 ? value : otherwise;
}

static void check_setting(struct move *move, const char *key, const json_t *objects)
{
    if (json_array_size(objects) > setting_or(move, key, UINT64_MAX))
        report_warn(&move->report, PART_LIMITS, NULL, "The new broker has %s = %s, but needs %zu",
                    key, survey_setting(move, key), json_array_size(objects));
}

static void check_queues(struct move *move)
{
    const struct side *model = move->target.overview ? &move->target : &move->source;
    uint64_t message_max = setting_or(move, "max_message_size", level_of(model)->message_max_bytes);

    FOR_EACH_OBJECT (queue, move->survey.queues) {
        long long average =
            object_number(queue, "message_bytes") / MAX(object_number(queue, "messages"), 1LL);
        if (survey_why_it_stays(move, queue) || object_says(queue, "type", "stream"))
            continue;
        if ((uint64_t)average > message_max)
            report_warn(&move->report, PART_LIMITS, queue,
                        "These queues have messages above %llu bytes. Raise max_message_size at "
                        "the new broker",
                        (unsigned long long)message_max);
    }
}

void move_check_limits(struct move *move, const struct move_totals *totals)
{
    check_level(move);
    check_nodes(move, totals);
    check_permissions(move);
    check_vhost_limits(move, &move->source);
    check_vhost_limits(move, &move->target);
    check_user_limits(move, totals);
    check_setting(move, "vhost_max", move_defined(move, "vhosts"));
    check_setting(move, "cluster_queue_limit", move->survey.queues);
    check_setting(move, "cluster_exchange_limit", move_defined(move, "exchanges"));
    check_setting(move, "connection_max", move->survey.connections);
    check_queues(move);
    backlogs_check(move);
    move_check_policy_ties(move);
    vhost_defaults_announce(move);
}
