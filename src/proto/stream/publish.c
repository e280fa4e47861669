/* SPDX-License-Identifier: Apache-2.0 */
/* Publishers, and what goes to a stream as a message: batches of entries, and offsets. */
#include "proto/stream/conn.h"

#include "base/mem.h"
#include "base/log.h"
#include "broker/limits/disk_budget.h"
#include "broker/limits/share_growth.h"
#include "broker/limits/throttle.h"
#include "core/image.h"
#include "core/stream/requests.h"

/* No view changes when an authorization backend changes its mind, so a permission is also checked this often. */
#define RECHECK_MS 5000U

/* ---- publishers ---- */

/* Two publishers of one name would drop each other's entries as duplicates. */
static bool is_taken(const struct rsp_conn *conn, const struct rsp_request *request)
{
    for (uint32_t id = 0; id < RSP_IDS && request->name.len > 0; id++) {
        const struct rsp_publisher *other = conn->publishing.publishers[id];
        if (other && str_equals(other->facts.reference, request->name) &&
            str_equals(other->facts.stream, request->stream))
            return true;
    }
    return conn->publishing.publishers[request->id] != NULL;
}

void rsp_on_declare_publisher(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct rsp_publisher publisher = {.first_seq = conn->session.confirms.next};
    enum rsp_code code = rsp_find_led(conn, PERMISSION_WRITE, request->stream, &publisher.leader);

    if ((code == RSP_OK || code == RSP_NO_STREAM) &&
        (request->name.len > RSP_REFERENCE_MAX || is_taken(conn, request)))
        code = RSP_PRECONDITION_FAILED;
    if (code == RSP_OK) {
        publisher.facts.stream = str_dup(request->stream);
        publisher.facts.reference = str_dup(request->name);
        conn->publishing.publishers[request->id] = mem_alloc(sizeof publisher);
        *conn->publishing.publishers[request->id] = publisher;
    }
    rsp_answer(conn, code);
}

void rsp_publisher_end(struct rsp_conn *conn, uint32_t id)
{
    struct rsp_publisher *publisher = conn->publishing.publishers[id];

    if (!publisher)
        return;
    conn->publishing.publishers[id] = NULL;
    rsp_unwatch_stream(conn, publisher->leader.incarnation);
    str_free(publisher->facts.stream);
    str_free(publisher->facts.reference);
    mem_free(publisher);
}

void rsp_on_delete_publisher(struct rsp_conn *conn, const struct rsp_request *request)
{
    rsp_answer(conn, conn->publishing.publishers[request->id] ? RSP_OK : RSP_NO_PUBLISHER);
    rsp_publisher_end(conn, request->id);
}

/* May the publisher of this id publish now? This ends it if its stream has another leader. */
static enum rsp_code check_publisher(struct rsp_conn *conn, uint8_t id)
{
    struct broker_shard *broker = conn->client.broker;
    struct rsp_publisher *publisher = conn->publishing.publishers[id];
    uint64_t version = broker_route_view(broker, conn->session.vhost)->version;
    enum rsp_code code;

    if (LIKELY(publisher && publisher->view_version == version && !publisher->is_lost &&
               broker->shard->now_ms < publisher->checked_ms + RECHECK_MS))
        return RSP_OK;
    if (publisher)
        rsp_review_streams(conn);
    publisher = conn->publishing.publishers[id];
    if (!publisher)
        return RSP_NO_PUBLISHER;
    code = rsp_permit(conn, PERMISSION_WRITE, "queue", publisher->facts.stream);
    if (code == RSP_OK) {
        publisher->view_version = version;
        publisher->checked_ms = broker->shard->now_ms;
    }
    return code;
}

/* ---- messages ---- */

static void send_to(struct rsp_conn *conn, struct queue_ref leader, struct message_draft draft,
                    const struct rsp_batch *batch)
{
    struct broker_shard *broker = conn->client.broker;
    struct message message;

    message = image_new(broker->shard, &broker->queues.descriptors, &draft);
    rsp_await_confirm(conn, batch);
    session_publish_to(&conn->session, &leader, 1, &message);
    conn->session.route->published =
        0; /* a batch is no message of an exchange, and has no message size */
}

static struct str name_predecessor(const struct rsp_publisher *publisher, struct writer *w)
{
    if (publisher->facts.reference.len == 0 || publisher->facts.published == 0)
        return NO_PROPERTIES;
    content_props_write(
        w, &(struct content_props){.flags = CONTENT_HAS_CORRELATION_ID,
                                   .correlation_id = str_of(publisher->last_id, RSP_ID_BYTES)});
    return writer_text(w);
}

static void publish_batch(struct rsp_conn *conn, const struct rsp_request *request,
                          const struct rsp_batch *batch)
{
    struct rsp_publisher *publisher = conn->publishing.publishers[request->id];
    uint8_t properties[16];
    struct writer w = writer_of(properties, sizeof properties);
    const struct message_draft draft = {
        .properties = name_predecessor(publisher, &w),
        .exchange = request->version == 1 ? STR(STREAM_BATCH) : STR(STREAM_BATCH_FILTERED),
        .routing_key = publisher->facts.reference,
        .body = request->batch.bytes,
    };

    memcpy(publisher->last_id, batch->ids + (size_t)(batch->entries - 1) * RSP_ID_BYTES,
           RSP_ID_BYTES);
    publisher->facts.published += batch->entries;
    conn->publishing.published += batch->records;
    conn->client.flow.has_published = true;
    send_to(conn, publisher->leader, draft, batch);
    if (throttle_count_batch(&conn->session, batch->records))
        conn->client.broker->work += CONN_WORK_MAX; /* ends the parse */
}

/* Readers trust the private annotations of a stored entry, so a client must not store any. */
static COLD void publish_public_part(struct rsp_conn *conn, const struct rsp_request *request,
                                     const struct rsp_batch *batch)
{
    struct writer w = writer_of(mem_alloc(request->batch.bytes.len), request->batch.bytes.len);
    struct rsp_request cleaned = *request;

    rsp_batch_write_public(&w, request);
    cleaned.batch.bytes = writer_text(&w);
    publish_batch(conn, &cleaned, batch);
    mem_free(w.start);
}

/* False: the batch is refused, or its frame is repeated later. The stream may have replicas on any node. */
static COLD bool take_room(struct rsp_conn *conn, struct rsp_batch *batch, uint64_t bytes)
{
    const struct disk_need need = {.bytes = bytes, .is_remote = true};
    struct refusal refusal;
    enum disk_verdict verdict =
        disk_budget_take(conn->client.broker->node, need, "batch", &refusal);

    if (verdict == DISK_REFUSED) {
        client_log(&conn->client, LOG_WARN, "%s", refusal.text);
        rsp_refuse_batch(conn, batch, RSP_PRECONDITION_FAILED);
    } else if (verdict != DISK_GRANTED) {
        conn->client.flow.has_published = true;
        conn->client.awaits_resume = true;
        conn->current.must_repeat = true;
    }
    return verdict == DISK_GRANTED;
}

HOT void rsp_on_publish(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct rsp_batch batch = {.entries = request->batch.count, .publisher = request->id};
    enum rsp_code code = check_publisher(conn, request->id);
    struct rsp_batch_facts facts;

    if (batch.entries == 0)
        return;
    batch.ids = mem_alloc((size_t)batch.entries * RSP_ID_BYTES);
    if (!rsp_batch_read(request, batch.ids, &facts)) {
        rsp_fail(conn, RSP_UNKNOWN_FRAME, "malformed entries in a publish frame");
    } else if (code != RSP_OK) {
        rsp_refuse_batch(conn, &batch, code);
    } else if (facts.plain_bytes_max > conn->settings->plain_batch_max_bytes) {
        rsp_refuse_batch(conn, &batch, RSP_PRECONDITION_FAILED);
    } else if (LIKELY(request->batch.bytes.len <= DISK_BUDGET_SMALL_BYTES) ||
               take_room(conn, &batch, request->batch.bytes.len)) {
        batch.records = facts.records;
        if (UNLIKELY(facts.has_private_annotations))
            publish_public_part(conn, request, &batch);
        else
            publish_batch(conn, request, &batch);
        return;
    }
    mem_free(batch.ids);
}

/* It has no answer. An alarm does not stop it, since that would stop the consumer, too. */
void rsp_on_store_offset(struct rsp_conn *conn, const struct rsp_request *request)
{
    uint8_t offset[8] = {0};
    const struct message_draft draft = {.exchange = STR(STREAM_OFFSET),
                                        .routing_key = request->name,
                                        .properties = NO_PROPERTIES,
                                        .body = str_of(offset, sizeof offset)};
    struct queue_ref leader;

    if (request->name.len == 0 || request->name.len > RSP_REFERENCE_MAX) {
        client_log(&conn->client, LOG_WARN,
                   "an offset is not stored: its name must have 1 to %u bytes", RSP_REFERENCE_MAX);
        return;
    }
    if (rsp_find(conn, PERMISSION_READ, request->stream, &leader) != RSP_OK)
        return;
    rsp_watch_stream(conn, request->stream, leader.incarnation);
    if (!share_lets_offset_pass(conn->session.vhost, request->stream, request->name))
        return;
    store_u64(offset, request->offset);
    conn->client.flow.may_be_congested = true;
    send_to(conn, leader, draft, &(struct rsp_batch){0});
}
