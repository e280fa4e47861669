/* SPDX-License-Identifier: Apache-2.0 */
/* Recovery: records become models (core/recovery), the models become queues on shards. */
#include "broker/node/recover.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/limits/share.h"
#include "broker/metadata/agreed.h"
#include "broker/policy/arguments.h"
#include "broker/remote/replicas.h"
#include "broker/state/peers.h"
#include "broker/metadata/slots.h"
#include "broker/node/life.h"
#include "broker/node/recover_compare.h"
#include "core/queue/features/last_value.h"
#include "core/recovery/doubt.h"
#include "core/recovery/dropped_write.h"
#include "core/recovery/mend.h"
#include "core/recovery/restore.h"
#include "core/stream/stream.h"
#include "storage/log/report.h"

#include <stdio.h>
#include "broker/ops/undo.h"

#define AWAIT_POLL_NS 100000L

struct recover {
    struct node *node;
    struct recovery recovery;
    struct log_error *error;
    uint64_t messages;
    int rc;
};

/* ---- the catalog, and a queue for each record in it ---- */

/* Another version may have accepted an argument that this one refuses. The catalog keeps it, and
 * the queue works without it. The policies are there before the queues. */
static void read_arguments(struct recover *recover, struct str vhost,
                           const struct catalog_queue_declare *declare,
                           struct queue_settings *settings)
{
    const struct node *node = recover->node;
    const struct vhost_view *view;
    struct argument_check check;
    struct refusal refusal;

    arguments_check_begin(&check, declare->name, vhost, declare->arguments);
    while (arguments_check_next(&check, &refusal) != 0)
        log_warn("a stored argument of a queue is kept, but has no effect in this version; to be "
                 "rid of it, replace the queue by one without it",
                 "reason=\"%s\"", refusal.text);
    arguments_apply(declare->arguments, settings);
    view = catalog_working_view(catalog_find_working_vhost(node->catalog, vhost));
    settings->effective = policy_queue_effective(&node->brokers[CATALOG_SHARD]->policies, view,
                                                 declare->name, declare->arguments);
}

static int make_queue(struct recover *recover, struct str vhost,
                      const struct catalog_queue_declare *declare, struct queue_ref ref)
{
    struct broker_shard *broker = recover->node->brokers[ref.shard];
    struct queue_settings settings = {.level = declare->level, .alterations = declare->alterations};
    struct queue *queue;
    int rc;

    read_arguments(recover, vhost, declare, &settings);
    settings.durable = true;
    settings.auto_delete = declare->auto_delete;
    queue = queue_new(&broker->queues, ref, vhost, declare->name, &settings);
    queue_table_set(broker->queues.table, ref.slot, queue);
    shard_current = broker->shard;
    rc = restore_queue(queue, &recover->recovery, recover->node->log, recover->error);
    recover->messages += queue_count(queue).ready + queue_count(queue).delayed;
    if (declare->awaits_group)
        queue->state = QUEUE_FOLLOWING; /* until its shard has given it a replica */
    return rc;
}

/* The node had more shards when they were declared. */
static int refuse_full(struct recover *recover)
{
    const struct node *node = recover->node;
    uint64_t room = (uint64_t)slot_limit(node) * node->settings.shards;

    *recover->error = (struct log_error){0};
    snprintf(recover->error->reason, sizeof recover->error->reason,
             "it has more than the %llu queues that this number of shards (%u) supports; nothing "
             "was changed. Start with more shards (--shards)",
             (unsigned long long)room, node->settings.shards);
    return ERR_TOO_BIG;
}

/* It was here, and not durable: the cluster hears of its end when this node can tell (queues_forget_lost). */
static void keep_lost_queue(struct recover *recover, struct catalog_command *command)
{
    struct catalog_result result;

    command->queue_declare.shard = CATALOG_SHARD;
    command->queue_declare.slot = LOST_SLOT;
    catalog_apply(recover->node->catalog, command, &result);
}

static void apply_declare(struct recover *recover, struct catalog_command *command)
{
    struct node *node = recover->node;
    struct catalog_queue_declare *declare = &command->queue_declare;
    struct catalog_result result;

    if (declare->home != node->home) {
        declare->shard = node_link_shard(node);
        declare->slot = peer_of(node, declare->home);
        catalog_apply(node->catalog, command, &result);
        return;
    }
    if (!declare->durable) {
        keep_lost_queue(recover, command);
        return;
    }

    declare->shard = node_place_queue(node, declare->name);
    if (slot_take(node, declare->shard, &declare->slot) != 0) {
        recover->rc = refuse_full(recover);
        return;
    }
    catalog_apply(node->catalog, command, &result);
    BUG_ON(result.status != CATALOG_DONE, "a queue is twice in the catalog");
    recover->rc = make_queue(recover, command->vhost, declare, result.queue->ref);
}

/* The copy of the last leader was made with the queue. */
static void apply_group(struct recover *recover, const struct catalog_command *command)
{
    struct queue *copy = replicas_apply_group(recover->node->brokers[CATALOG_SHARD], command);

    if (!copy)
        return;
    shard_current = copy->host->shard;
    recover->rc = restore_queue(copy, &recover->recovery, recover->node->log, recover->error);
}

/* What was decided before is applied, not proposed. */
static void apply_emitted(void *context, const struct catalog_command *command)
{
    struct recover *recover = context;
    struct catalog_command copy = *command;
    struct catalog_result result;

    if (recover->rc != 0)
        return;
    if (command->kind == CATALOG_QUEUE_DECLARE)
        apply_declare(recover, &copy);
    else if (command->kind == CATALOG_QUEUE_GROUP)
        apply_group(recover, command);
    else
        catalog_apply(recover->node->catalog, command, &result);
}

/* The cluster may have deleted the setting's vhost, and given its name to another one. */
static void apply_if_local(void *context, const struct catalog_command *command)
{
    struct recover *recover = context;
    struct catalog_command copy = *command;

    if (!catalog_command_is_local(command))
        return;
    copy.vhost_incarnation =
        catalog_find_working_vhost(recover->recovery.catalog, command->vhost)->incarnation;
    apply_emitted(recover, &copy);
}

/* ---- all of it ---- */

/* Record `id` was refused: 0 when that is reported and the rest can be taken. */
static int complain(struct recover *recover, uint64_t id)
{
    struct log *log = recover->node->log;

    log_locate(log, id, recover->error);
    if (recover->error->file[0] == '\0')
        snprintf(recover->error->file, sizeof recover->error->file, "the checkpoint");
    snprintf(recover->error->reason, sizeof recover->error->reason, "%s", recover->recovery.reason);
    if (!log_recovers(log))
        return ERR_CORRUPT;
    log_report(log, recover->error);
    return 0;
}

/* ERR_NOT_FOUND: no queue (more) is to be complained of. */
static int check_queues(struct recover *recover)
{
    uint64_t id = 0;

    if (recovery_check(&recover->recovery, &id) == 0)
        return ERR_NOT_FOUND;
    return complain(recover, id);
}

/* With --recover the report has the reason of each record. */
static int take_record(void *context, uint64_t id, const struct record_header *header,
                       const uint8_t *payload)
{
    struct recover *recover = context;
    int rc = recovery_record(&recover->recovery, id, header, payload);

    return rc == ERR_CORRUPT && recover->recovery.recovers ? complain(recover, id) : rc;
}

static int replay(struct recover *recover)
{
    int rc = log_replay(recover->node->log, take_record, recover, recover->error);

    if ((rc == ERR_CORRUPT || rc == ERR_REFUSED) && recover->recovery.reason[0] != '\0')
        snprintf(recover->error->reason, sizeof recover->error->reason, "%s",
                 recover->recovery.reason);
    recovery_finish(&recover->recovery);
    while (rc == 0)
        rc = check_queues(recover);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Numbers of things that the cluster has are its own; what this node had before it came is forgotten.
 * An exchange that the log has stays there, also at a lower compatibility level. A cluster has its transient exchanges in etcd. */
static void restore_catalog(struct recover *recover)
{
    struct node *node = recover->node;
    const struct recovery *recovery = &recover->recovery;
    const struct catalog *agreed = node->agreed ? agreed_first(node->agreed) : NULL;

    catalog_set_replaying(node->catalog, true);
    catalog_store_all_exchanges(node->catalog, !agreed);
    if (agreed)
        catalog_emit_all(agreed, apply_emitted, recover);
    catalog_emit(recovery->catalog, agreed ? apply_if_local : apply_emitted, recover);
    catalog_set_replaying(node->catalog, false);
    catalog_store_all_exchanges(node->catalog,
                                !agreed && node_compatibility(node)->keeps_transient_exchanges);
    catalog_reserve_incarnations(
        node->catalog,
        agreed ? catalog_last_incarnation(agreed)
               : MAX(recovery->last_incarnation, catalog_last_incarnation(recovery->catalog)));
    atomic_store(&node->last_transaction, recovery->last_transaction);
    catalog_commit(node->catalog);
    peers_number(node); /* before links come up: locators and answers count on what these report */
}

static void follow_limits(struct node *node)
{
    const struct vhost *vhost;
    struct hamt_iter iter;

    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        share_follow_limit(node, vhost);
}

/* x-expires counts from the end of the recovery, however long that took. */
static void attach_queues(struct node *node)
{
    follow_limits(node);
    for (uint16_t i = 0; i < node->shards->count; i++) {
        struct broker_shard *broker = node->brokers[i];
        uint32_t slots = atomic_load(&node->slots[i].used);
        shard_current = broker->shard;
        shard_read_clock(broker->shard);
        for (uint32_t slot = 0; slot < slots; slot++) {
            struct queue *queue = queue_table_get(broker->queues.table, slot);
            if (!queue)
                continue;
            restore_flag_deliveries(queue, node->log);
            queue_attach(queue);
        }
    }
}

/* This step writes records, so it must wait until the recovery can no longer fail. */
static void drop_outdated_values(struct node *node)
{
    for (uint16_t i = 0; i < node->shards->count; i++) {
        shard_current = node->brokers[i]->shard;
        for (uint32_t slot = 0; slot < atomic_load(&node->slots[i].used); slot++) {
            struct queue *queue = queue_table_get(node->brokers[i]->queues.table, slot);

            if (queue)
                last_values_recover(queue);
        }
    }
    shard_current = NULL;
}

/* A crash must be known as one, also if the disk stalls from now on: the message store ends with an orderly stop, and
 * deliveries do not wait for it. Any record will do, and this one changes nothing. node_await_recovery waits for it. */
static void log_start_of_node(const struct recover *recover)
{
    struct stage *stage = &recover->node->brokers[CATALOG_SHARD]->stage;

    (void)stage_undo(stage, recover->recovery.last_transaction);
    (void)stage_submit(stage, true);
}

/* The offsets of a stream would also count what it has lost. */
static uint64_t count_kept(const struct queue *queue)
{
    const struct stream_queue *stream = stream_of(queue);

    return stream ? stream->recovered_messages
                  : queue_count(queue).ready + queue_count(queue).delayed;
}

/* What a destroyed record held last for a queue leaves no trace, so the operator gets each length to compare. */
static void report_queues(const struct node *node)
{
    if (log_has_lost_end(node->log))
        log_report_line(node->log, "%s",
                        "The end of the message store is lost. Any queue may have had messages "
                        "there, and their number is unknown.");
    log_report_line(
        node->log, "%s",
        log_has_dropped(node->log)
            ? "If records are missing above, a queue may also lack its newest messages, "
              "and acknowledged ones may be back. The queues now have:"
            : "No message was lost. The queues have:");
    for (uint16_t i = 0; i < node->shards->count; i++)
        for (uint32_t slot = 0; slot < atomic_load(&node->slots[i].used); slot++) {
            const struct queue *queue = queue_table_get(node->brokers[i]->queues.table, slot);

            if (queue)
                log_report_line(node->log, "%s: %llu messages", mend_title_of(queue).text,
                                (unsigned long long)count_kept(queue));
        }
}

static void report_dropped_write(struct recover *recover)
{
    const struct node *node = recover->node;

    recovery_count_dropped(&recover->recovery, node->log);
    for (uint16_t i = 0; i < node->shards->count; i++)
        for (uint32_t slot = 0; slot < atomic_load(&node->slots[i].used); slot++) {
            const struct queue *queue = queue_table_get(node->brokers[i]->queues.table, slot);
            const struct recovered_queue *model =
                queue ? recovery_find(&recover->recovery, queue->ref.incarnation) : NULL;

            if (model && model->dropped > 0)
                log_warn("messages are dropped with the incomplete last write of the message "
                         "store. They were not confirmed, unless the disk has damaged that write",
                         "of=\"%s\" messages=%llu", mend_title_of(queue).text,
                         (unsigned long long)model->dropped);
        }
}

/* A lost record leaves no trace either if it deleted a user or took a permission away. */
static void report_definitions(const struct node *node)
{
    static const char warning[] =
        "changes to users, passwords, permissions and other definitions may be undone, so deleted "
        "users may be back. Check them";
    time_t seconds = (time_t)(log_whole_until_ms(node->log) / 1000);
    char since[40] = "the node's first start";
    struct tm utc;

    if (seconds != 0 && gmtime_r(&seconds, &utc))
        (void)strftime(since, sizeof since, "%Y-%m-%d %H:%M:%S UTC", &utc);
    log_report_line(node->log, "Since %s, %s.", since, warning);
    log_warn(warning, "since=\"%s\"", since);
}

static bool has_users(const struct node *node)
{
    return catalog_working_settings(node->catalog)->kinds[SETTING_USER].entries.count > 0;
}

/* Damage must not open the node to a well-known password. The tools on the node's machine need no user. */
static void add_defaults(struct node *node)
{
    static const char way_on[] =
        "no user is left, and the default user is not added again, so no client can log in. Run "
        "'rabbitmqctl import_definitions FILE', or 'rabbitmqctl add_user' and 'set_permissions'";
    bool has_lost = log_has_dropped(node->log);

    node_add_defaults(node, has_lost);
    if (!has_lost || has_users(node) || node->settings.defaults.has_users)
        return;
    log_report_line(node->log, "%s", way_on);
    log_warn(way_on, "%s", "");
}

int node_recover_checked(struct node *node, const struct metadata_check *check,
                         struct log_error *error)
{
    struct recover recover = {.node = node, .error = error};
    uint64_t began = clock_mono_ms();
    bool lacks_records;
    int rc;

    recovery_init(&recover.recovery);
    recover.recovery.recovers = log_recovers(node->log);
    recover.recovery.adopts = !node->agreed; /* else the cluster knows the queue */
    recovery_salvage_from(&recover.recovery, node->log);
    rc = replay(&recover);
    /* What is dropped later, such as a file of a stream, holds no definitions. */
    lacks_records = log_has_dropped(node->log);
    if (rc == 0)
        rc = recover_compare_metadata(node, check, &recover.recovery, error);
    if (rc == 0) {
        restore_catalog(&recover);
        rc = recover.rc;
        attach_queues(node);
        if (rc == 0)
            rc = undo_restore(node, &recover.recovery, error);
        memories_restore(node, &recover.recovery);
    }
    if (rc == 0 && lacks_records && !node->agreed)
        report_definitions(node);
    if (rc == 0 && log_report_name(node->log))
        report_queues(node);
    if (rc == 0)
        report_dropped_write(&recover);
    shard_current = NULL;
    if (rc == 0) {
        recovery_log_undone(&recover.recovery, &node->brokers[CATALOG_SHARD]->stage);
        if (log_was_clean(node->log) && recover.messages > 0)
            log_start_of_node(&recover);
        drop_outdated_values(node);
        node_begin_journal(node);
        if (!node->agreed)
            add_defaults(node);
    }
    if (rc == 0 && node->agreed) {
        agreed_attach(node->agreed, node);
        atomic_store(&node->wants_checkpoint,
                     true); /* the log knows nothing of what others have changed */
    }
    if (rc == 0 && recover.messages > 0)
        log_info("messages recovered", "count=%llu ms=%llu clean=%d",
                 (unsigned long long)recover.messages,
                 (unsigned long long)(clock_mono_ms() - began), log_was_clean(node->log));
    recovery_free(&recover.recovery);
    return rc;
}

int node_recover(struct node *node, struct log_error *error)
{
    return node_recover_checked(node, &(struct metadata_check){0}, error);
}

void node_await_recovery(struct node *node)
{
    struct stage *stage = &node->brokers[CATALOG_SHARD]->stage;
    lsn_t lsn = stage_all(stage);

    (void)stage_submit(stage, true);
    while (log_durable(stage->stream) < lsn && log_failure(node->log) == 0 &&
           !(node_alarms(node) & ALARM_DISK))
        (void)nanosleep(&(struct timespec){.tv_nsec = AWAIT_POLL_NS}, NULL);
}
