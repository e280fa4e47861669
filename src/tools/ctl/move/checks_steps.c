/* SPDX-License-Identifier: Apache-2.0 */
/* The steps never repeat the URI, which has a password. */
#include "tools/ctl/move/checks.h"

#include "base/config/plugins.h"
#include "core/compatibility.h"
#include "tools/ctl/move/link_handover.h"
#include "tools/ctl/move/shovels.h"

static void list_preparation(struct move *move)
{
    struct move_report *report = &move->report;
    const json_t *enabled =
        json_object_get(json_array_get(move->source.nodes, 0), "enabled_plugins");
    const char *names = "";

    if (report->warnings > 0)
        report_note(report, PART_STEPS, NULL, "Resolve or accept each point that needs attention");
    if (!move->options.is_export)
        report_note(report, PART_STEPS, NULL,
                    "Copy the configuration files, set 'tokkimq.compatibility = %s', run 'tokkimq "
                    "--check-config', and start the nodes",
                    compatibility_of(compatibility_for_version(side_version(&move->source)))->name);
    FOR_EACH_OBJECT (plugin, enabled)
        if ((plugins_with_needs(plugin_of(json_text(plugin))) & plugins_that_switch()) &&
            !plugin_is_lacking(json_text(plugin)) &&
            !side_has_plugin(&move->target, json_string_value(plugin)))
            names =
                arena_print(&move->source.arena, "%s %s", names, json_string_value(plugin)).data;
    if (names[0])
        report_note(report, PART_STEPS, NULL, "At the new broker, run: rabbitmq-plugins enable%s",
                    names);
}

/* Returns the option for the first run. No listing shows to which queues a client of AMQP 1.0 publishes. */
static const char *list_mixed_queues(struct move *move)
{
    bool needs_option = false;

    FOR_EACH_OBJECT (queue, move->survey.queues) {
        needs_option |= shovels_check_each_message(move, queue);
        if (!move_needs_mixed(move, queue))
            continue;
        needs_option |= move->survey.has_amqp10_client;
        report_note(&move->report, PART_STEPS, queue,
                    "If any of these queues get messages of both AMQP 1.0 and another protocol, "
                    "match their names with --mixed PATTERN in the next step");
    }
    return needs_option ? " --mixed PATTERN" : "";
}

static void list_link_steps(struct move *move, const char *run)
{
    struct move_report *report = &move->report;
    bool pauses = false;

    FOR_EACH_OBJECT (link, move->survey.links) {
        if (!link_handover_reads_exchange(move, link))
            continue;
        pauses = true;
        report_note(
            report, PART_STEPS, link,
            "Pause the publishers of the exchanges that these links read. Wait until "
            "amq.migration.outbox, tokkimq.migration.tap and the links' own queues are empty");
    }
    FOR_EACH_OBJECT (link, move->survey.links)
        report_note(report, PART_STEPS, link,
                    "Run: %s --no-definitions --no-messages --with-links. When these shovels and "
                    "upstreams run at the new broker, delete them at the old one, with rabbitmqctl "
                    "clear_parameter",
                    run);
    if (pauses)
        report_note(report, PART_STEPS, NULL, "Resume the publishers");
}

void move_list_steps(struct move *move)
{
    struct move_report *report = &move->report;
    struct arena *arena = &move->source.arena;
    const char *vhost =
        move->options.vhost ? arena_print(arena, " -p '%s'", move->options.vhost).data : "";
    const char *run =
        arena_print(arena, "tokkictl %s URI --management URL%s", move->options.command, vhost).data;
    bool has_streams = objects_first(move->survey.queues, "type", "stream") != NULL;
    const char *mixed;

    list_preparation(move);
    mixed = list_mixed_queues(move);
    report_note(report, PART_STEPS, NULL, "Before any application moves, run: %s --follow%s%s", run,
                mixed, side_speaks(&move->source, "mqtt") ? " --retained FILE" : "");
    if (has_streams)
        report_note(report, PART_STEPS, NULL,
                    "Move the consumers of streams before their publishers. While a consumer is "
                    "stopped, copy its offset: %s --follow --no-definitions",
                    run);
    report_note(report, PART_STEPS, NULL,
                "Move the applications one at a time. Where the order in a queue matters, move its "
                "consumers first, and its publishers when the old queue is empty");
    list_link_steps(move, run);
    report_note(report, PART_STEPS, NULL,
                "When the old broker has no clients, move the rest and read the account: %s "
                "--no-definitions",
                run);
    if (has_streams)
        report_note(report, PART_STEPS, NULL, "End the copying of streams: tokkictl %s%s --stop",
                    move->options.command, vhost);
}
