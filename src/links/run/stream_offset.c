/* SPDX-License-Identifier: Apache-2.0 */
/* The offset follows the oldest unconfirmed message, and is stored now and then. */
#include "links/run/stream_offset.h"

#include "base/mem.h"
#include "broker/ops/operation_setting.h"
#include "broker/state/peers.h"
#include "core/stream/requests.h"
#include "links/run/component.h"
#include "links/run/host.h"
#include "links/run/stream_probe.h"

#include <stdio.h>

#define OFFSET STR("x-stream-offset")
#define OFFSET_ENTRY_BYTES 48U
#define POSITION_BYTES_MAX (8 * OFFSET_ENTRY_BYTES)
/* This has room for about 30 clusters. A shovel that meets more names forgets its positions, and repeats messages. */
#define ELSEWHERE_BYTES_MAX 3000U
#define NAME_ROOM 256
/* A shovel with one source URI stores this instead of a hash of the cluster's name, so its offset survives a rename. */
#define ANY_CLUSTER 1
/* What was moved in this time comes again after a crash. Each store is a change of the catalog. */
#define STORE_MS 2000U
#define HANDOVER_MS 2000U
#define MARK_POLL_MS 900U
#define MARK_POLLS 10U

/* ---- the parameter ---- */

static struct str source_name(struct str definition)
{
    return definition_text(definition, "src-queue",
                           definition_text(definition, "src-address", STR("")));
}

/* An offset holds for one stream and one starting point; passwords may change. It fits a number of JSON. */
static int64_t source_hash(struct str definition)
{
    struct table_value start = {0};
    char text[ADDRESS_SHOWN_MAX];
    uint64_t hash = str_hash(source_name(definition), 0);

    address_show(definition_uri(definition, "src-uri", 0), text);
    hash = str_hash(str_from_c(text), hash);
    table_find(definition_bytes(definition, "src-consumer-args"), OFFSET, &start);
    return (int64_t)(str_hash(str_of(text, table_value_text(&start, text, sizeof text)), hash) >>
                     11);
}

/* Returns 0 if the consumer has no filter, and otherwise a hash of its arguments that is small enough for JSON. */
static int64_t filter_hash(const struct bridge *bridge)
{
    struct str arguments = definition_bytes(bridge->plan.definition, "src-consumer-args");

    if (!table_find(arguments, STR("x-stream-filter"), &(struct table_value){0}))
        return 0;
    return (int64_t)(str_hash(arguments, 0) >> 11 | 1);
}

/* Streams of two clusters can have the same incarnation number, so an offset also stores this hash of the cluster's id. */
static int64_t own_cluster_hash(const struct bridge *bridge)
{
    return (int64_t)(str_hash(node_cluster_id(bridge_broker(bridge)->node), 0) >> 11);
}

/* A static shovel has no vhost, and runs on each node that has it in its configuration. */
static struct catalog_setting parameter_of(const struct bridge *bridge, char text[NAME_ROOM])
{
    struct str node = bridge_broker(bridge)->node->settings.name;
    struct str name = bridge->plan.name;

    if (bridge->plan.vhost)
        return (struct catalog_setting){
            .kind = SETTING_PARAMETER, .name = STR(COMPONENT_SHOVEL_OFFSET), .second = name};
    if (snprintf(text, NAME_ROOM, COMPONENT_SHOVEL_OFFSET ":%.*s:%.*s", STR_ARG(node),
                 STR_ARG(name)) >= NAME_ROOM)
        snprintf(text, NAME_ROOM, COMPONENT_SHOVEL_OFFSET ":%016llx",
                 (unsigned long long)str_hash(node, bridge->id));
    return (struct catalog_setting){
        .kind = SETTING_GLOBAL_PARAMETER, .name = str_from_c(text), .second = STR("")};
}

static const struct setting *find_stored(const struct bridge *bridge)
{
    char text[NAME_ROOM];
    struct catalog_setting key = parameter_of(bridge, text);
    const struct setting_set *settings =
        bridge->plan.vhost ? catalog_view(bridge->plan.vhost)->settings
                           : catalog_settings(bridge_broker(bridge)->node->catalog);

    return settings_find(settings, key.kind, key.name, key.second);
}

uint32_t stream_offset_handover_ms(const struct node *node, const struct bridge_plan *plan)
{
    bool can_change_node = plan->vhost && plan->kind->check == shovel_check && node->agreed;

    if (can_change_node && settings_find(catalog_view(plan->vhost)->settings, SETTING_PARAMETER,
                                         STR(COMPONENT_SHOVEL_OFFSET), plan->name))
        return HANDOVER_MS;
    return 0;
}

/* import-from and export-to decide themselves whether a copy goes on, and delete the offset if it does not. */
static bool is_owned_by_move(const struct bridge *bridge)
{
    return definition_bytes(bridge->plan.definition, "migration").data &&
           shovel_is_of_move(bridge->plan.name);
}

static void read_position(struct stream_offset *offset, const struct bridge *bridge,
                          struct str value)
{
    int64_t cluster = own_cluster_hash(bridge);

    offset->next = definition_number(value, "offset", -1);
    offset->stream = definition_number(value, "cluster", cluster) == cluster
                         ? definition_number(value, "stream", 0)
                         : -1;
    offset->mark.offset = definition_number(value, "mark", -1);
    offset->mark.fingerprint = definition_number(value, "fingerprint", 0);
    offset->mark.written_ms = definition_number(value, "written", 0);
    /* An operator may have changed the offset alone. */
    if (offset->mark.offset != offset->next && offset->mark.offset != offset->next - 1)
        offset->mark.offset = -1;
    offset->has_new_filter =
        filter_hash(bridge) != 0 && filter_hash(bridge) != definition_number(value, "filter", 0);
    offset->is_imported = definition_number(value, SHOVEL_OFFSET_IMPORTED, 0) != 0;
}

static void put_position(struct writer *w, const struct stream_offset *offset,
                         const struct bridge *bridge)
{
    bool may_add_new_keys = !peers_have_older(bridge_broker(bridge)->node, PEER_VERSION_0_12);

    if (offset->next >= 0)
        table_put_i64(w, STR("offset"), offset->next);
    if (offset->stream != 0)
        table_put_i64(w, STR("stream"), offset->stream);
    if (offset->stream != 0 && may_add_new_keys)
        table_put_i64(w, STR("cluster"), own_cluster_hash(bridge));
    if (offset->mark.offset >= 0) {
        table_put_i64(w, STR("mark"), offset->mark.offset);
        table_put_i64(w, STR("fingerprint"), offset->mark.fingerprint);
    }
    if (offset->mark.offset >= 0 && offset->mark.written_ms > 0 && may_add_new_keys)
        table_put_i64(w, STR("written"), offset->mark.written_ms);
    if (offset->is_imported)
        table_put_i64(w, STR(SHOVEL_OFFSET_IMPORTED), 1);
    if (filter_hash(bridge) != 0 && !offset->has_new_filter && may_add_new_keys)
        table_put_i64(w, STR("filter"), filter_hash(bridge));
}

static void set_elsewhere(struct stream_offset *offset, struct str positions)
{
    str_free(offset->elsewhere);
    offset->elsewhere =
        str_dup(positions.len > 0 && positions.len <= ELSEWHERE_BYTES_MAX ? positions : STR(""));
}

/* Returns an empty table unless something is stored for the bridge's present source. */
static struct str stored_value(const struct bridge *bridge)
{
    const struct setting *setting = find_stored(bridge);
    struct str value = setting ? definition_bytes(setting->value, "value") : STR("");

    if (definition_number(value, "source", -1) != source_hash(bridge->plan.definition) &&
        !is_owned_by_move(bridge))
        return STR("");
    return value;
}

static void load(struct stream_offset *offset, const struct bridge *bridge)
{
    struct str value = stored_value(bridge);
    struct table_value elsewhere;

    read_position(offset, bridge, value);
    offset->stored = offset->next;
    offset->since_s = definition_number(value, "since", 0);
    offset->detected_at = definition_number(value, SHOVEL_OFFSET_DETECTED, 0);
    offset->is_proven = definition_number(value, "proven", 0) != 0;
    if (definition_find(value, "elsewhere", &elsewhere) && elsewhere.tag == 'F')
        set_elsewhere(offset, elsewhere.bytes);
}

static void on_stored(struct operation *operation, struct broker_shard *here)
{
    struct bridge_host *host = operation->context;

    (void)here;
    host->storing--;
}

/* The shovel's successor reads what it has stored last. */
static void on_stored_last(struct operation *operation, struct broker_shard *here)
{
    struct bridge_host *host = operation->context;

    on_stored(operation, here);
    host->storing_last--;
    host_wake(host);
}

static bool may_store_time(const struct stream_offset *offset, const struct bridge *bridge)
{
    return offset->since_s != 0 &&
           !peers_have_older(bridge_broker(bridge)->node, PEER_VERSION_0_12);
}

/* Without an offset or a time, this deletes the parameter. */
static void store(struct bridge *bridge, const struct stream_offset *offset, operation_step done)
{
    char name[NAME_ROOM];
    uint8_t value[2 * POSITION_BYTES_MAX + ELSEWHERE_BYTES_MAX];
    struct writer w = writer_of(value, sizeof value);
    size_t mark = table_begin_nested(&w, STR("value"), 'F');
    struct setting_change change = {
        .operation = {.done = done, .context = bridge->host},
        .vhost = bridge->plan.vhost ? bridge->plan.vhost->name : STR(""),
        .setting = parameter_of(bridge, name),
        .is_deletion = offset->next < 0 && !may_store_time(offset, bridge),
    };

    put_position(&w, offset, bridge);
    if (offset->next < 0 || (offset->detected_at != 0 && may_store_time(offset, bridge)))
        table_put_i64(&w, STR("since"), offset->since_s);
    if (offset->detected_at != 0)
        table_put_i64(&w, STR(SHOVEL_OFFSET_DETECTED), offset->detected_at);
    if (offset->is_proven)
        table_put_i64(&w, STR("proven"), 1);
    if (offset->elsewhere.len > 0)
        table_put(&w, STR("elsewhere"),
                  &(struct table_value){.tag = 'F', .bytes = offset->elsewhere});
    table_put_i64(&w, STR("source"), source_hash(bridge->plan.definition));
    table_end(&w, mark);
    if (!change.is_deletion)
        change.setting.value = writer_text(&w);
    bridge->host->storing++;
    setting_change_start(bridge_broker(bridge), &change);
}

/* ---- a stream that was deleted and declared again ---- */

/* Returns NULL unless the source is a queue of this cluster. */
static const struct queue_record *find_local_source(const struct bridge *bridge)
{
    const struct vhost_view *view = end_local_view(bridge->mover.source);

    return view ? view_find_queue(view,
                                  definition_text(bridge->plan.definition, "src-queue", STR("")))
                : NULL;
}

static void rewind_to_start(struct stream_offset *offset)
{
    offset->next = 0;
    offset->stored = -1;
    offset->mark.offset = -1;
}

/* All messages of the new stream came after those that were moved, whatever starting point the shovel has. */
static void begin_anew(struct stream_offset *offset, const struct bridge *bridge)
{
    log_warn("the source stream of a shovel was deleted and declared again, or its offset is of "
             "another stream; the shovel goes on with the first message of the new stream",
             "shovel='%.*s' old_offset=%lld", STR_ARG(bridge->plan.name), (long long)offset->next);
    rewind_to_start(offset);
}

/* A shovel restarts, because with reconnect-delay 0 it would not reconnect after a failure. A migration's link fails
 * instead, because it would forward further deliveries of the old consumer during a restart. */
static void restart_consumer(struct bridge *bridge)
{
    if (bridge->plan.kind == &shovel_kind)
        bridge_stop(bridge, BRIDGE_RESTARTS);
    else
        end_fail(bridge->mover.source, "the stream was deleted and declared again");
}

static void follow_incarnation(struct stream_offset *offset, const struct bridge *bridge)
{
    const struct queue_record *record = find_local_source(bridge);
    int64_t stream = record ? (int64_t)record->ref.incarnation : 0;

    if (stream != 0 && offset->stream != 0 && stream != offset->stream && offset->next > 0)
        begin_anew(offset, bridge);
    offset->is_same_stream = stream != 0 && stream == offset->stream && !offset->is_imported;
    offset->stream = stream;
}

/* A consumer begins with a message that it has seen. AMQP does not say which stream of a name it is, and a local stream
 * keeps its incarnation when it is restored from a backup and gets other messages. */
static int64_t first_wanted(const struct stream_offset *offset)
{
    return offset->mark.offset < 0 ? offset->next : offset->mark.offset;
}

/* It takes only what no broker changes on the way, not even after an upgrade. It fits a number of JSON. */
static int64_t fingerprint_of(const struct bridge *bridge, struct str body,
                              const struct content_props *props)
{
    int64_t hash = (int64_t)(str_hash(body, str_hash(props->message_id, props->timestamp)) >> 11);

    return bridge->amqp10_definition.len > 0 || bridge->stream_port != 0 ? -hash - 1 : hash;
}

/* Returns whether the consumer gets STREAM_MARK, which AMQP 1.0 cannot carry. */
static bool sends_mark(const struct bridge *bridge)
{
    const struct end *source = bridge->mover.source;

    return source->is_local ||
           (source->is_tokkimq && !source->is_amqp10 && bridge->plan.kind == &shovel_kind);
}

/* Returns the time at which a stream of TokkiMQ stored the message, or 0 if the stream does not tell it. The header with that time
 * is meant for the shovel alone, so this removes it from the parcel. */
static int64_t take_written_time(struct stream_offset *offset, struct parcel *parcel)
{
    struct rewrite *rewrite = &offset->rewrite;
    int64_t written_ms;

    if (!rewrite_begin(rewrite, parcel->message.properties, 0) ||
        !table_find_integer(rewrite->props.headers, STR(STREAM_WRITTEN_HEADER), &written_ms))
        return 0;
    (void)rewrite_remove_headers(rewrite, STR(STREAM_WRITTEN_HEADER));
    parcel->message.properties = rewrite_finish(rewrite);
    return written_ms;
}

/* Two messages with equal content still differ in their times. The sign tells the protocol of a fingerprint, because the
 * same message may look different in the other protocol. */
static bool is_other_message(struct stream_mark mark, struct stream_mark other)
{
    if (mark.written_ms > 0 && other.written_ms > 0 && mark.written_ms != other.written_ms)
        return true;
    return (mark.fingerprint < 0) == (other.fingerprint < 0) &&
           mark.fingerprint != other.fingerprint;
}

/* Asked for an offset beyond its end, a stream delivers a message with a lower offset (see STREAM_MARK). That is no sign of
 * another stream only if an operator has set the offset, which then has no mark. If the first message has a higher offset
 * than was asked for, retention has removed the others, and nothing can be told. */
static bool is_other_stream(const struct stream_offset *offset, struct stream_mark first)
{
    if (first.offset < 0)
        return false;
    if (first.offset == offset->mark.offset)
        return is_other_message(first, offset->mark);
    return first.offset < first_wanted(offset) &&
           (offset->mark.offset >= 0 || !offset->is_same_stream);
}

/* Returns true if only silence would show that the stream is shorter than the offset. A new filter may hide the mark, and
 * then silence shows nothing. */
static bool must_await_mark(const struct stream_offset *offset, const struct bridge *bridge)
{
    return offset->mark.offset >= 0 && !offset->has_new_filter && !offset->is_in_doubt &&
           (bridge->mover.source->is_local ? offset->is_imported
                                           : bridge->plan.kind == &shovel_kind);
}

/* A shovel resumes at a message that it has received before, and that therefore passes its x-stream-filter. If the first
 * delivery has a higher offset, either the stream is new, or retention has removed that message and all earlier ones. In both
 * cases the shovel has moved none of the messages that the stream has now. */
static bool has_filter_skipped_mark(const struct stream_offset *offset, const struct bridge *bridge,
                                    int64_t first)
{
    return !offset->is_same_stream && offset->mark.offset >= 0 && first > offset->mark.offset &&
           filter_hash(bridge) != 0 && !offset->has_new_filter;
}

/* ---- a shovel that begins at the end ---- */

static bool has_offset(struct str arguments)
{
    return table_find(arguments, OFFSET, &(struct table_value){0});
}

static bool begins_at_end(struct str arguments)
{
    return !has_offset(arguments) || definition_says(arguments, "x-stream-offset", "next") ||
           definition_says(arguments, "x-stream-offset", "last");
}

/* The source's clock may differ from ours, so the consumer asks for an age instead of a time. The source subtracts the age
 * from its clock when the request arrives. That reaches back far enough if the reply is here before `reply_by_s`. */
static void put_age(struct stream_offset *offset, struct writer *arguments)
{
    char text[24];

    offset->reply_by_s = MAX((int64_t)clock_wall_s(), offset->since_s) + 1 + offset->slack_s;
    snprintf(text, sizeof text, "%llds", (long long)(offset->reply_by_s - offset->since_s));
    table_put_longstr(arguments, OFFSET, str_from_c(text));
}

bool stream_offset_restart_if_late(struct stream_offset *offset, struct bridge *bridge)
{
    int64_t late_s = (int64_t)clock_wall_s() - offset->reply_by_s;

    if (offset->reply_by_s == 0 || late_s < 0)
        return false;
    offset->slack_s += late_s + 1;
    bridge_stop(bridge, BRIDGE_RESTARTS);
    return true;
}

/* ---- a definition without x-stream-offset ---- */

static bool is_amqp10_of_rabbitmq3(const struct end *source)
{
    return source->is_amqp10 && source->refuses_queue_offsets;
}

/* An older node would run the shovel without updating the offset, and its messages would be moved again afterwards. */
static bool may_be_stream(const struct bridge *bridge)
{
    const struct queue_record *record = find_local_source(bridge);
    const struct end *source = bridge->mover.source;

    if (source->owns_queue || peers_have_older(bridge_broker(bridge)->node, PEER_VERSION_0_12))
        return false;
    if (source->reports_streams || source->ignores_queue_offsets)
        return true;
    /* Streams refuse a no-ack consumer of AMQP 0-9-1. */
    if (bridge->mover.mode == ACK_NEVER && !source->is_amqp10)
        return false;
    if (source->is_local)
        return record && record->ref.type == QUEUE_STREAM;
    return source->refuses_queue_offsets;
}

static void change_cluster(struct stream_offset *offset, const struct bridge *bridge,
                           int64_t cluster)
{
    uint8_t positions[POSITION_BYTES_MAX + ELSEWHERE_BYTES_MAX];
    struct writer w = writer_of(positions, sizeof positions);
    char name[24];
    size_t mark;

    snprintf(name, sizeof name, "%lld", (long long)offset->detected_at);
    mark = table_begin_nested(&w, str_from_c(name), 'F');
    put_position(&w, offset, bridge);
    table_end(&w, mark);
    rewrite_keep_others(&w, offset->elsewhere);
    set_elsewhere(offset, writer_text(&w));
    snprintf(name, sizeof name, "%lld", (long long)cluster);
    read_position(offset, bridge, definition_bytes(offset->elsewhere, name));
}

/* Several URIs may lead to unrelated streams of one name, so each cluster and vhost has a position of its own. Where the
 * shovel has none yet, it goes back to its start time. When a definition changes between one URI and several, the position
 * stays, and its mark shows whether the stream is the same. */
static void follow_cluster(struct stream_offset *offset, const struct bridge *bridge)
{
    struct str definition = bridge->plan.definition;
    bool has_one_uri = str_equals(definition_uri(definition, "src-uri", 0),
                                  definition_uri(definition, "src-uri", 1));
    const struct end *source = bridge->mover.source;
    uint64_t hash =
        str_hash(str_from_c(source->cluster_name), str_hash(str_from_c(source->vhost), 0));
    int64_t cluster = has_one_uri ? ANY_CLUSTER : (int64_t)(hash >> 11 | 1);

    if (cluster != offset->detected_at && cluster != ANY_CLUSTER &&
        offset->detected_at > ANY_CLUSTER)
        change_cluster(offset, bridge, cluster);
    offset->detected_at = cluster;
}

static bool declares_stream(const struct bridge *bridge)
{
    return definition_says(definition_bytes(bridge->plan.definition, "src-queue-args"),
                           "x-queue-type", "stream");
}

/* Call this when the source has turned out to be no stream. */
static void forget(struct stream_offset *offset, struct bridge *bridge)
{
    stream_offset_fini(offset);
    *offset = (struct stream_offset){
        .next = -1, .stored = -1, .detects_streams = true, .is_refuted = offset->is_refuted};
    bridge->mover.needs_delivery = false;
    if (find_stored(bridge))
        store(bridge, offset, on_stored);
}

/* A ping over AMQP 1.0 can leave a stream consumer of RabbitMQ 3.13 without credit for good. So only the last poll pings
 * there, and the consumer is replaced whatever the result is. */
static bool is_ping_harmful(const struct end *source)
{
    return is_amqp10_of_rabbitmq3(source);
}

/* If a stream was replaced by a shorter one, RabbitMQ delivers nothing until it has reached the old offset. Answered requests
 * tell that from a silent network. A shorter stream of TokkiMQ is silent too if it is empty, if a 0.11 node serves it, or
 * if it is read over AMQP 1.0. */
static void await_mark(struct stream_offset *offset, struct bridge *bridge)
{
    uint64_t now_ms = bridge_broker(bridge)->shard->now_ms;
    struct end *source = bridge->mover.source;

    if (!timer_is_running(&bridge->timer))
        bridge_tick_in(bridge, MARK_POLL_MS / 2);
    if (source->is_asking || source->is_paused || source->partial_bytes > 0 ||
        bridge->mover.is_source_idle || now_ms < offset->next_poll_ms)
        return;
    offset->next_poll_ms = now_ms + MARK_POLL_MS;
    if (--offset->polls_left > 0) {
        if (offset->polls_left == 1 || !is_ping_harmful(source))
            end_ping(source, definition_bytes(bridge->plan.definition, "src-queue"), NULL);
    } else {
        begin_anew(offset, bridge);
        restart_consumer(bridge);
    }
}

static void begin_presumed(struct stream_offset *offset, struct bridge *bridge,
                           struct writer *arguments, struct str given)
{
    const struct end *source = bridge->mover.source;
    bool resumes = offset->next >= 0 || offset->since_s != 0;
    bool can_refuse = end_can_refuse(source, source_name(bridge->plan.definition));
    bool is_assumed = declares_stream(bridge) || is_amqp10_of_rabbitmq3(source);
    bool expects_stream = offset->is_proven || (is_assumed && !offset->is_refuted);

    if (!resumes && find_stored(bridge)) /* It is of another source. */
        store(bridge, offset, on_stored);
    bridge->mover.needs_delivery &= expects_stream;
    if (source->reports_streams)
        return;
    offset->is_probing = !resumes && !expects_stream && !offset->skips_probe &&
                         stream_probe_put(arguments, source, given);
    offset->skips_probe = false;
    offset->may_crash_server = (resumes || offset->is_probing) && !offset->is_in_doubt &&
                               !can_refuse && !source->ignores_queue_offsets;
}

static void note_proof(struct stream_offset *offset)
{
    offset->is_proven = true;
    offset->is_probing = offset->is_refuted = false;
}

/* Where queues ignore offsets, a source is a queue unless it has refused a probe, or the shovel has a position in it. */
static bool is_queue(const struct stream_offset *offset, const struct end *source)
{
    if (source->ignores_queue_offsets)
        return !offset->is_proven && offset->next < 0 && offset->since_s == 0;
    return source->reports_streams ? !source->is_stream : offset->is_refuted;
}

bool stream_offset_note_reply(struct stream_offset *offset, struct bridge *bridge,
                              const struct end_reply *reply)
{
    const struct end *source = bridge->mover.source;

    if (offset->is_probing && stream_probe_is_refused(source, reply)) {
        note_proof(offset);
        return true;
    }
    offset->is_probing = offset->may_crash_server = false;
    if (reply->code != 0 || !offset->is_presumed)
        return false;
    if (is_queue(offset, source))
        forget(offset, bridge);
    else if (source->reports_streams)
        bridge->mover.needs_delivery = offset->next < 0;
    /* No probe would show that a stream has replaced the queue, so the next connection presumes one again. */
    offset->is_refuted &= !is_amqp10_of_rabbitmq3(source);
    return false;
}

static void note_refusal(struct stream_offset *offset, struct bridge *bridge)
{
    if (offset->is_probing) {
        note_proof(offset);
    } else {
        offset->is_refuted = true;
        forget(offset, bridge);
    }
}

bool stream_offset_expects_failure(struct stream_offset *offset, struct bridge *bridge,
                                   const char *reason)
{
    if (offset->is_presumed && strstr(reason, "invalid arg 'x-stream-offset'")) {
        note_refusal(offset, bridge);
        return true;
    }
    if (!offset->is_probing)
        return false;
    if (stream_probe_has_ended_session(reason)) {
        note_proof(offset);
        return true;
    }
    offset->skips_probe = stream_probe_may_have_crashed_session(reason);
    return false;
}

/* Over AMQP 1.0, a crash of RabbitMQ 3 looks like any other lost connection, so it is no reason to forget the position. */
void stream_offset_note_failure(struct stream_offset *offset, struct bridge *bridge)
{
    bool is_amqp10 = definition_says(bridge->plan.definition, "src-protocol", "amqp10");
    bool may_have_crashed = offset->is_presumed && offset->may_crash_server;

    if (bridge->mover.has_source) /* Only the destination has failed, and the consumer stays. */
        return;
    offset->may_crash_server = false;
    if (may_have_crashed && !is_amqp10 && bridge_has_remote_crashed(bridge)) {
        note_refusal(offset, bridge);
        bridge_stop(bridge, BRIDGE_RESTARTS);
    } else if (may_have_crashed && is_amqp10 && !timer_is_running(&bridge->timer)) {
        /* With reconnect-delay 0, the shovel would otherwise stay down because its source is a queue. */
        bridge_stop(bridge, BRIDGE_RESTARTS);
    }
    offset->is_in_doubt |= may_have_crashed && is_amqp10;
}

/* ---- following the messages ---- */

bool stream_offset_is_given(struct str definition)
{
    return has_offset(definition_bytes(definition, "src-consumer-args"));
}

/* An offset alone proves nothing, because a queue that is filled from a stream delivers offsets too. */
bool stream_offset_expects_stream(const struct bridge *bridge)
{
    struct str stored = stored_value(bridge);

    return stream_offset_is_given(bridge->plan.definition) ||
           definition_number(stored, "stream", 0) != 0 ||
           definition_number(stored, "proven", 0) != 0;
}

struct str stream_offset_begin(struct stream_offset *offset, struct bridge *bridge)
{
    struct str given = definition_bytes(bridge->plan.definition, "src-consumer-args");
    size_t room = given.len + 2 * OFFSET_ENTRY_BYTES + STREAM_PROBE_BYTES_MAX;
    struct writer w;

    if (!has_offset(given) && !offset->detects_streams)
        return given;
    if (!has_offset(given) && !may_be_stream(bridge)) {
        forget(offset, bridge);
        return given;
    }
    offset->is_presumed = !has_offset(given) && !bridge->mover.source->is_local;
    offset->is_probing = false;
    /* The deletion of a refused offset may still be under way. */
    if (!offset->arguments.data && !offset->is_refuted)
        load(offset, bridge);
    if (!has_offset(given))
        follow_cluster(offset, bridge);
    follow_incarnation(offset, bridge);
    offset->delivered.offset = -1;
    offset->reply_by_s = 0;
    if (offset->asked_s == 0)
        offset->asked_s = (int64_t)clock_wall_s();
    w = writer_of(mem_alloc(room), room);
    if (offset->next >= 0 && !offset->is_in_doubt)
        table_put_i64(&w, OFFSET, first_wanted(offset));
    else if (offset->since_s != 0 && !offset->is_in_doubt)
        put_age(offset, &w);
    if (sends_mark(bridge))
        table_put_i64(&w, STR(STREAM_MARK), offset->next >= 0 ? offset->mark.offset : -1);
    offset->polls_left = must_await_mark(offset, bridge) ? MARK_POLLS : 0;
    offset->next_poll_ms = bridge_broker(bridge)->shard->now_ms + MARK_POLL_MS;
    bridge->mover.needs_delivery = offset->next < 0 && begins_at_end(given);
    if (offset->is_presumed)
        begin_presumed(offset, bridge, &w, given);
    rewrite_keep_others(&w, given);
    str_free(offset->arguments);
    offset->arguments = writer_text(&w);
    return offset->arguments;
}

int64_t stream_offset_records_to_skip(const struct stream_offset *offset, int64_t first,
                                      int64_t count)
{
    int64_t wanted = first_wanted(offset);

    return offset->delivered.offset < 0 && wanted > first && wanted - first < count ? wanted - first
                                                                                    : 0;
}

bool stream_offset_note(struct stream_offset *offset, struct bridge *bridge, struct parcel *parcel,
                        uint64_t tag)
{
    bool is_first = offset->delivered.offset < 0;
    struct stream_mark mark = offset->delivered;
    struct content_props props;

    if (!offset->arguments.data)
        return true;
    /* A no-ack consumer still delivers while it restarts. Its successor reads those messages from the stream's start. */
    if (is_first && bridge->state == BRIDGE_DRAINING && bridge->mover.mode == ACK_NEVER &&
        offset->next == 0)
        return false;
    if (offset->polls_left == 1 && is_ping_harmful(bridge->mover.source)) {
        restart_consumer(bridge);
        return false;
    }
    if (bridge->mover.needs_delivery) {
        bridge->mover.needs_delivery = false;
        mover_update_flow(&bridge->mover);
    }
    mark.written_ms = sends_mark(bridge) ? take_written_time(offset, parcel) : 0;
    if (content_props_parse(parcel->message.properties, &props) == 0 &&
        table_find_integer(props.headers, OFFSET, &mark.offset)) {
        mark.offset = MIN(mark.offset, INT64_MAX - 1);
        mark.fingerprint = fingerprint_of(bridge, parcel->message.body, &props);
    } else if (offset->is_presumed) {
        forget(offset, bridge);
        return true;
    }
    if (offset->is_in_doubt) {
        log_warn_rarely(
            "the source of a shovel delivers messages with offsets, but could not be resumed at "
            "one; if it is a stream, restart the shovel to move the messages that it has missed",
            "shovel='%.*s' offset=%lld", STR_ARG(bridge->plan.name), (long long)offset->next);
        return true;
    }
    offset->polls_left = 0;
    if (is_first && has_filter_skipped_mark(offset, bridge, mark.offset)) {
        log_warn("the source stream of a shovel no longer has the shovel's last message; the "
                 "shovel goes on with the stream's first message",
                 "shovel='%.*s' old_offset=%lld", STR_ARG(bridge->plan.name),
                 (long long)offset->next);
        rewind_to_start(offset);
        restart_consumer(bridge);
        return false;
    }
    if (is_first && is_other_stream(offset, mark)) {
        begin_anew(offset, bridge);
        restart_consumer(bridge);
        return false;
    }
    parcel->mark = offset->delivered = mark;
    /* A consumer that begins within an unreadable batch gets that batch again. */
    if (!is_first || mark.offset < 0 || mark.offset >= offset->next ||
        (mark.offset != offset->mark.offset && !parcel->is_raw_entry))
        return true;
    offset->delivered = offset->mark;
    mover_discard(&bridge->mover, tag);
    return false;
}

static void advance(struct stream_offset *offset, const struct bridge *bridge)
{
    const struct mover *mover = &bridge->mover;

    if (!offset->arguments.data || !mover->has_source || bridge->state == BRIDGE_STARTING ||
        offset->delivered.offset < 0)
        return;
    offset->mark = mover->pending > 0 ? mover_oldest(mover)->mark : offset->delivered;
    offset->next = offset->mark.offset + (mover->pending == 0);
    offset->is_imported = offset->has_new_filter = false;
}

void stream_offset_update(struct stream_offset *offset, struct bridge *bridge)
{
    uint64_t now_ms = bridge_broker(bridge)->shard->now_ms;

    advance(offset, bridge);
    if (bridge->mover.needs_delivery && bridge->state == BRIDGE_RUNNING && offset->since_s == 0) {
        offset->since_s = offset->asked_s;
        store(bridge, offset, on_stored);
    }
    if (offset->polls_left > 0 && bridge->state == BRIDGE_RUNNING)
        await_mark(offset, bridge);
    if (offset->next == offset->stored)
        return;
    if (now_ms >= offset->next_store_ms) {
        offset->next_store_ms = now_ms + STORE_MS;
        offset->stored = offset->next;
        store(bridge, offset, on_stored);
    } else if (!timer_is_running(&bridge->timer)) {
        bridge_tick_in(bridge, STORE_MS);
    }
}

static bool knows_position(const struct stream_offset *offset)
{
    return offset->arguments.data &&
           (!offset->is_presumed || offset->next >= 0 || offset->since_s != 0);
}

void stream_offset_stop(struct stream_offset *offset, struct bridge *bridge)
{
    bool is_over = (bridge->stop == BRIDGE_IS_DELETED || bridge->stop == BRIDGE_FINISHES) &&
                   !is_owned_by_move(bridge);

    advance(offset, bridge);
    offset->is_in_doubt = false;
    if (bridge->stop == BRIDGE_SWITCHES ||
        (bridge->plan.vhost && catalog_view(bridge->plan.vhost)->deleted) ||
        !(knows_position(offset) || (is_over && find_stored(bridge))))
        return;
    offset->stored = offset->next = is_over ? -1 : offset->next;
    offset->since_s = is_over ? 0 : offset->since_s;
    bridge->host->storing_last++;
    store(bridge, offset, on_stored_last);
}

void stream_offset_fini(struct stream_offset *offset)
{
    str_free(offset->arguments);
    str_free(offset->elsewhere);
    rewrite_fini(&offset->rewrite);
}
