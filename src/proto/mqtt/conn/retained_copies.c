/* SPDX-License-Identifier: Apache-2.0 */
/* Filters wait in a line, and only the first one has its list of topics, because such a list can be large. */
#include "proto/mqtt/conn/retained_copies.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/limits/share.h"
#include "broker/ops/congestion.h"
#include "broker/ops/transaction.h"
#include "proto/mqtt/conn/conn.h"
#include "proto/mqtt/conn/retained_order.h"
#include "proto/mqtt/store/message.h"

/* So many bytes are copied in one turn. A message counts with MESSAGE_COST more than its size. */
#define SLICE_BYTES (256U * 1024U)
#define MESSAGE_COST 512U
/* However full its vhost is, a subscriber that has caught up gets this much, or one larger message. */
#define BUDGET_MIN_BYTES 4096U
/* During an alarm of the node, a connection's SUBSCRIBE packets may copy this much. */
#define ALARM_BYTES (1024U * 1024U)
/* Copies for persistent sessions outlive the connection, so those of a vhost also have a limit together. */
#define ALARM_VHOST_BYTES (8U * 1024U * 1024U)
/* This limits the memory of a connection's waiting filters and answers. */
#define LINE_MAX_BYTES (4U * 1024U * 1024U)
/* Acknowledgements drive the copying. The timer serves QoS 0, and notices the end of an alarm. */
#define POLL_MS 10U
#define SLOW_POLL_MS 250U
/* Copies that have not come from the queue within this time have probably expired or been dropped. */
#define DELIVERY_MS 1000U

/* One entry of the line is either a filter or a SUBACK. */
struct job {
    struct str text; /* This is the filter's key or the packet, on the heap. */
    uint64_t spelling;
    uint64_t backlog_end; /* See retained_order.h. */
    enum mqtt_queue kind;
    bool is_answer;
};

/* Owner: the connection. Freed by: mqtt_copies_end, which also runs when the line is empty. */
struct mqtt_copies {
    struct mqtt_conn *conn;
    struct timer timer;
    struct ring line; /* It has items of struct job. */
    size_t line_bytes;
    struct key_list keys; /* These match the first filter, if has_keys is set. */
    size_t keys_done;     /* So many bytes of that list are copied. */
    bool has_keys;
};

/* ---- the line ---- */

static void on_poll(struct timer *timer)
{
    mqtt_schedule(CONTAINER_OF(timer, struct mqtt_copies, timer)->conn);
}

static void push_job(struct mqtt_conn *conn, struct job job)
{
    if (!conn->copies) {
        conn->copies = mem_alloc_zero(sizeof *conn->copies);
        conn->copies->conn = conn;
        timer_init(&conn->copies->timer, on_poll);
    }
    *RING_PUSH(&conn->copies->line, struct job) = job;
    conn->copies->line_bytes += sizeof job + job.text.len;
}

static struct job *first_job(struct mqtt_copies *copies)
{
    return RING_AT(&copies->line, struct job, 0);
}

static void drop_first_job(struct mqtt_copies *copies)
{
    copies->line_bytes -= sizeof(struct job) + first_job(copies)->text.len;
    str_free(first_job(copies)->text);
    ring_pop(&copies->line);
    mem_free(copies->keys.data);
    copies->keys = (struct key_list){0};
    copies->keys_done = 0;
    copies->has_keys = false;
}

int mqtt_copies_check_room(const struct mqtt_conn *conn, struct refusal *refusal)
{
    if (conn->copies && conn->copies->line_bytes >= LINE_MAX_BYTES)
        return refuse(refusal, REFUSAL_RESOURCE_ERROR,
                      "too many subscriptions of this connection still wait for their retained "
                      "messages");
    return 0;
}

void mqtt_copies_add(struct mqtt_conn *conn, struct str key, uint64_t spelling,
                     enum mqtt_queue kind)
{
    push_job(conn, (struct job){.text = str_dup(key),
                                .spelling = spelling,
                                .backlog_end = mqtt_order_backlog_end(conn, kind),
                                .kind = kind});
}

void mqtt_copies_hold_answer(struct mqtt_conn *conn, struct str answer)
{
    push_job(conn, (struct job){.text = answer, .is_answer = true});
}

void mqtt_copies_end(struct mqtt_conn *conn)
{
    struct mqtt_copies *copies = conn->copies;

    while (copies->line.count > 0)
        drop_first_job(copies);
    timer_stop(&conn->client.broker->shard->timers, &copies->timer);
    mem_free(copies->line.items);
    mem_free(copies);
    conn->copies = NULL;
}

/* ---- how much may be copied ---- */

static bool has_caught_up(const struct mqtt_conn *conn)
{
    const struct mqtt_copy_pace *pace = &conn->copy_pace;
    const struct session *channel = &conn->channel;

    if (conn->client.stream.out_bytes >= CONN_OUTPUT_LOW)
        return false;
    if (channel->ledger.total > 0)
        return ledger_lowest(&channel->ledger).tag > pace->last_tag;
    return channel->next_tag >= pace->last_tag ||
           conn->client.broker->shard->now_ms >= pace->copied_ms + DELIVERY_MS;
}

/* Returns UINT64_MAX for a vhost without max-bytes. The vhost may also be full on another node only. */
static uint64_t budget_now(const struct mqtt_conn *conn)
{
    const struct share *share = share_if_limited(conn->channel.vhost);

    if (!share)
        return UINT64_MAX;
    if (flow_alarms(&conn->client.flow) & ALARMS_OF_VHOST)
        return BUDGET_MIN_BYTES;
    return MAX(share_room_for_copies(share), (uint64_t)BUDGET_MIN_BYTES);
}

bool mqtt_copies_meet_alarm(const struct mqtt_conn *conn)
{
    return (flow_alarms(&conn->client.flow) & ~ALARMS_OF_VHOST) != 0;
}

static bool is_persistent(const struct mqtt_conn *conn)
{
    return conn->session->record.expiry_s > 0;
}

/* Copies that the client has acknowledged take nothing of max-bytes any more. */
static void renew_budget(struct mqtt_conn *conn)
{
    struct mqtt_usage *usage = mqtt_usage_of(conn->shard->service, conn->channel.vhost);
    struct mqtt_copy_pace *pace = &conn->copy_pace;
    uint64_t vhost_bytes = usage->copied_in_alarm;

    if (budget_now(conn) != UINT64_MAX && !has_caught_up(conn))
        return;
    pace->budget_bytes = UINT64_MAX;
    pace->last_tag = 0;
    if (pace->alarm_bytes == 0 || mqtt_copies_meet_alarm(conn))
        return;
    if (is_persistent(conn))
        usage->copied_in_alarm = vhost_bytes - MIN(vhost_bytes, pace->alarm_bytes);
    pace->alarm_bytes = 0;
}

/* The budget follows the room at each message, because other subscribers may be copying, too. Each SUBSCRIBE makes new
 * copies, so alarms need limits of their own. */
static bool may_copy(struct mqtt_conn *conn, struct mqtt_usage *usage)
{
    struct mqtt_copy_pace *pace = &conn->copy_pace;

    pace->budget_bytes = MIN(pace->budget_bytes, budget_now(conn));
    if (flow_alarms(&conn->client.flow) == 0) {
        pace->alarm_bytes = 0;
        usage->copied_in_alarm = 0;
    }
    if (mqtt_copies_meet_alarm(conn) && (!conn->request || pace->alarm_bytes > ALARM_BYTES))
        return false;
    return pace->budget_bytes > 0 &&
           (!is_persistent(conn) || usage->copied_in_alarm <= ALARM_VHOST_BYTES);
}

static void count_copy(struct mqtt_conn *conn, struct mqtt_usage *usage, uint64_t bytes)
{
    struct mqtt_copy_pace *pace = &conn->copy_pace;

    pace->budget_bytes -= MIN(pace->budget_bytes, bytes);
    pace->copied_ms = conn->client.broker->shard->now_ms;
    conn->client.flow.may_be_congested = true;
    if (flow_alarms(&conn->client.flow) == 0)
        return;
    pace->alarm_bytes += bytes;
    if (is_persistent(conn))
        usage->copied_in_alarm += bytes;
}

/* ---- copying ---- */

static void on_found(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_copies *copies = mqtt_conn_of(operation->context)->copies;

    (void)here;
    copies->keys = CONTAINER_OF(operation, struct retained_search, operation)->found;
    copies->has_keys = true;
    client_go_on(operation->context);
}

/* The connection waits for the search, so the line stays as it is until on_found. */
static void find_keys(struct mqtt_conn *conn, struct str pattern)
{
    struct retained_search search = {.operation = client_operation(&conn->client, on_found),
                                     .index = &conn->shard->service->retained,
                                     .cursor = {.vhost = conn->channel.vhost, .pattern = pattern}};

    retained_search_start(conn->client.broker, &search);
}

static bool matches_topic(struct str pattern, struct str topic, struct str key)
{
    struct str long_key = mqtt_long_key(topic, key);
    bool matches = mqtt_key_matches(pattern, long_key.data ? long_key : key);

    str_free(long_key);
    return matches;
}

/* Copies the message that the key has now, if any, and returns its size. */
static size_t copy_message(struct mqtt_conn *conn, const struct job *job,
                           const struct queue_ref *queue, struct str key)
{
    uint64_t ttl_ms;
    struct str packed = retained_get(conn->client.broker, conn->channel.vhost, key, &ttl_ms);
    struct mqtt_message message;

    if (mqtt_message_unpack(packed, &message) && matches_topic(job->text, message.topic, key) &&
        mqtt_order_admit_copy(conn, job->kind, job->text, job->backlog_end, message.topic)) {
        struct message image = mqtt_message_image(conn->shard, &message, key,
                                                  &(struct mqtt_marks){.retained_for = job->text});
        image.expires_ms = ttl_ms > 0 ? conn->client.broker->shard->now_ms + ttl_ms : 0;
        conn->copy_pace.last_tag = MAX(conn->copy_pace.last_tag, conn->channel.next_tag) + 1;
        conn->channel.is_confirming = false;
        session_publish_to(&conn->channel, queue, 1, &image);
    }
    str_free(packed);
    return packed.len;
}

enum progress {
    PROGRESS_DONE,
    PROGRESS_WAITING, /* The connection waits for a search or a commit. */
    PROGRESS_TURN_OVER,
    PROGRESS_NO_ROOM,
};

static bool has_keys_left(const struct mqtt_copies *copies)
{
    return copies->keys_done < copies->keys.len;
}

/* The caller has found room for the first message. */
static void copy_slice(struct mqtt_conn *conn, struct mqtt_usage *usage, const struct job *job,
                       const struct queue_ref *queue)
{
    struct mqtt_copies *copies = conn->copies;
    size_t bytes = 0;

    do {
        struct cursor in =
            cursor_of(copies->keys.data + copies->keys_done, copies->keys.len - copies->keys_done);
        size_t cost = MESSAGE_COST + copy_message(conn, job, queue, cursor_shortstr(&in));

        copies->keys_done = copies->keys.len - cursor_left(&in);
        bytes += cost;
        count_copy(conn, usage, cost);
    } while (has_keys_left(copies) && bytes < SLICE_BYTES && may_copy(conn, usage));
}

/* A queue that is full refuses copies like other messages, and the loss of a queue ends the connection by itself. */
static void on_stored(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    client_go_on(operation->context);
}

/* The connection waits for the commit, so that a SUBACK behind these copies does not promise what a crash would undo. */
static void store_slice(struct mqtt_conn *conn, struct mqtt_usage *usage, const struct job *job,
                        const struct queue_ref *queue)
{
    struct barrier barrier = {.operation = client_operation(&conn->client, on_stored),
                              .session = &conn->channel};

    transaction_begin(&conn->channel);
    copy_slice(conn, usage, job, queue);
    transaction_end(&conn->channel, &barrier);
    barrier_start(conn->client.broker, &barrier);
}

static enum progress copy_for_filter(struct mqtt_conn *conn, const struct job *job)
{
    const struct queue_record *queue = mqtt_queue_find(conn->session, job->kind);
    struct mqtt_usage *usage = mqtt_usage_of(conn->shard->service, conn->channel.vhost);

    if (!queue || !mqtt_filters_have(&conn->filters, job->text, job->spelling))
        return PROGRESS_DONE;
    if (!conn->copies->has_keys) {
        find_keys(conn, job->text);
        return PROGRESS_WAITING;
    }
    if (!has_keys_left(conn->copies))
        return PROGRESS_DONE;
    if (!may_copy(conn, usage))
        return PROGRESS_NO_ROOM;
    if (is_persistent(conn) && job->kind == MQTT_QUEUE_QOS1) {
        store_slice(conn, usage, job, &queue->ref);
        return PROGRESS_WAITING;
    }
    copy_slice(conn, usage, job, &queue->ref);
    return has_keys_left(conn->copies) ? PROGRESS_TURN_OVER : PROGRESS_DONE;
}

/* After PROGRESS_DONE the connection has no line any more. */
static enum progress advance(struct mqtt_conn *conn)
{
    struct mqtt_copies *copies = conn->copies;

    renew_budget(conn);
    for (; copies->line.count > 0; drop_first_job(copies)) {
        const struct job *job = first_job(copies);
        enum progress progress;

        if (job->is_answer)
            stream_write(&conn->client.stream, job->text.data, job->text.len);
        else if ((progress = copy_for_filter(conn, job)) != PROGRESS_DONE)
            return progress;
    }
    mqtt_copies_end(conn);
    return PROGRESS_DONE;
}

int mqtt_copies_make(struct mqtt_conn *conn)
{
    enum progress progress;

    if (!conn->copies)
        return 0;
    if (conn->client.flow.stops & STOP_CONGESTION)
        return ERR_AGAIN; /* The packet comes again when the connection is unblocked. */
    progress = advance(conn);
    if (progress == PROGRESS_TURN_OVER)
        return mqtt_yield(conn);
    return progress == PROGRESS_WAITING ? ERR_AGAIN : 0;
}

void mqtt_copies_continue(struct mqtt_conn *conn)
{
    struct shard *shard = conn->client.broker->shard;
    bool is_wait_long = mqtt_copies_meet_alarm(conn) || conn->channel.ledger.total > 0 ||
                        conn->client.flow.is_output_full;

    timer_start(&shard->timers, &conn->copies->timer,
                shard->now_ms + (is_wait_long ? SLOW_POLL_MS : POLL_MS));
    if (conn->request || client_is_waiting(&conn->client) ||
        mqtt_qos2_has_transaction(conn->qos2) || connection_is_congested(&conn->client.base))
        return;
    if (advance(conn) == PROGRESS_TURN_OVER)
        mqtt_schedule(conn);
}
