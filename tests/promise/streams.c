/* SPDX-License-Identifier: Apache-2.0 */
/* Lives of a node with streams, whose load is at times so heavy that chunks bypass the log (core/stream/bypass.c). */
#include "promise.h"

#include "base/mem.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/transaction.h"
#include "core/image.h"
#include "core/stream/stream.h"
#include "core/table.h"
#include "storage/sim/disk_memory.h"

#include <errno.h>

#define LIVES 3U
#define STEPS 600U
#define STREAMS 2U
#define ENTRIES_MAX (LIVES * STEPS + 1U)
/* One entry of this size is a heavy load. */
#define HEAVY_BYTES 800000U
#define SEGMENT_BYTES 900000
/* Retention shortens this stream, and keeps at least its last segment. */
#define SHORT_STREAM 1U
#define PUBLISHER STR("writer")
#define DATA_SECTION STR("\0\x53\x75\xb0")

enum entry_kind { ENTRY_LOST, ENTRY_OF_BATCH, ENTRY_OF_MESSAGE, ENTRY_OF_TRANSACTION };

struct known_entry {
    enum entry_kind kind;
    uint32_t stream;
    uint32_t bytes;
    bool is_promised; /* It was confirmed or delivered, or a start has found it. */
};

/* An entry's number is its publishing id, and its body follows from that number. */
struct known_entries {
    struct known_entry all[ENTRIES_MAX];
    uint32_t count;
};

/* It reads both streams from their beginning. */
struct stream_client {
    struct client base;
    struct machine *machine;
    struct known_entries *entries;
    struct queue_ref streams[STREAMS];
    uint32_t first[STREAMS]; /* These are the numbers of the entries that it has got. */
    uint32_t last[STREAMS];
    bool has_got[ENTRIES_MAX];
};

static struct str name_of(uint32_t stream)
{
    return stream == SHORT_STREAM ? STR("short") : STR("long");
}

static const struct stream_queue *find_stream(const struct stream_client *client, uint32_t stream)
{
    struct queue_ref ref = client->streams[stream];

    return stream_of(queue_find(&client->machine->node->brokers[ref.shard]->queues, ref));
}

/* ---- what the node tells ---- */

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    struct stream_client *client = CONTAINER_OF(session, struct stream_client, base.session);

    CHECK(client->base.sim, answer != CONFIRM_REFUSED, "publish %llu is refused", U(tag));
    for (uint64_t i = answer == CONFIRM_ONE ? tag - 1 : 0; i < tag; i++) {
        uint32_t *number = RING_AT(&client->base.unconfirmed, uint32_t, i);

        client->entries->all[*number].is_promised = true;
        client->base.confirmed += *number != 0;
        *number = 0;
    }
}

static void on_deliver(struct subscription *subscription, struct message *message, uint64_t tag)
{
    struct stream_client *client =
        CONTAINER_OF(subscription->session, struct stream_client, base.session);
    const struct sim *sim = client->base.sim;
    uint32_t stream = str_equals(subscription->tag, name_of(SHORT_STREAM));
    uint8_t *body = mem_alloc(message->body_bytes);
    uint32_t number = load_u32(body_copy(message, body).data);
    struct known_entry *entry = &client->entries->all[number % ENTRIES_MAX];

    (void)tag;
    CHECK(sim, number > client->last[stream] && entry->stream == stream,
          "stream %u has entry %u behind entry %u", stream, number, client->last[stream]);
    CHECK(sim, entry->kind != ENTRY_LOST, "entry %u is back, though a start had not found it",
          number);
    CHECK(sim,
          message->body_bytes == entry->bytes && body[4] == (uint8_t)number &&
              memcmp(body + 4, body + 5, entry->bytes - 5) == 0,
          "entry %u is damaged", number);
    mem_free(body);
    if (client->first[stream] == 0)
        client->first[stream] = number;
    client->last[stream] = number;
    client->has_got[number] = true;
    entry->is_promised |= client->base.role != ROLE_AUDITOR;
}

static void on_cancelled(struct subscription *subscription)
{
    torture_fail(CONTAINER_OF(subscription->session, struct client, session)->sim,
                 "stream '%.*s' cannot be read", STR_ARG(subscription->tag));
}

/* ---- what clients do ---- */

static void declare(struct stream_client *client, uint32_t stream)
{
    struct machine *machine = client->machine;
    uint8_t arguments[128];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct queue_declare request = {
        .operation = {.done = machine_operation_done, .context = machine},
        .vhost = machine_vhost(machine),
        .name = name_of(stream),
        .durable = true};

    table_put_longstr(&w, STR("x-queue-type"), STR("stream"));
    table_put_i32(&w, STR("x-stream-max-segment-size-bytes"), SEGMENT_BYTES);
    if (stream == SHORT_STREAM)
        table_put_i32(&w, STR("x-max-length-bytes"), SEGMENT_BYTES);
    request.arguments = writer_text(&w);
    machine->operations++;
    queue_declare_start(machine_enter(machine, 0), &request);
    machine_settle(client->base.sim, machine);
    client->streams[stream] = view_find_queue(catalog_view(request.vhost), request.name)->ref;
}

static void subscribe(struct stream_client *client, uint32_t stream)
{
    uint8_t arguments[64];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct consume request = {
        .operation = {.done = machine_operation_done, .context = client->machine},
        .session = &client->base.session,
        .queue_name = name_of(stream),
        .tag = name_of(stream),
        .prefetch = ENTRIES_MAX};

    table_put_longstr(&w, STR("x-stream-offset"), STR("first"));
    request.arguments = writer_text(&w);
    client->machine->operations++;
    consume_start(machine_enter(client->machine, client->base.session.ref.shard), &request);
}

static void begin(struct stream_client *client)
{
    static const struct session_events events = {
        .deliver = on_deliver, .confirm = on_confirm, .cancelled = on_cancelled};
    struct machine *machine = client->machine;

    client_connect(&client->base, machine, roll(client->base.sim, machine->node->shards->count),
                   &events);
    client->base.session.is_confirming = true;
    for (uint32_t stream = 0; stream < STREAMS; stream++) {
        declare(client, stream);
        subscribe(client, stream);
    }
}

static struct message make_message(struct broker_shard *here, const struct known_entry *entry,
                                   uint32_t number)
{
    struct writer w = writer_of(mem_alloc(entry->bytes + 20), entry->bytes + 20);
    struct message_draft draft = {
        .exchange = STR(""), .routing_key = PUBLISHER, .properties = NO_PROPERTIES};
    struct message message;

    memset(w.start, (uint8_t)number, entry->bytes + 20);
    if (entry->kind == ENTRY_OF_BATCH) {
        draft.exchange = STR(STREAM_BATCH);
        writer_u64(&w, number);
        writer_u32(&w, (uint32_t)DATA_SECTION.len + 4 + entry->bytes);
        writer_str(&w, DATA_SECTION);
        writer_u32(&w, entry->bytes);
    }
    writer_u32(&w, number);
    (void)writer_reserve(&w, entry->bytes - 4);
    draft.body = writer_text(&w);
    message = image_new(here->shard, &here->queues.descriptors, &draft);
    mem_free(w.start);
    return message;
}

static void publish(struct stream_client *client, struct session *session, enum entry_kind kind)
{
    struct sim *sim = client->base.sim;
    uint32_t number = ++client->entries->count;
    struct known_entry *entry = &client->entries->all[number];
    struct message message;

    entry->kind = kind;
    entry->stream = roll(sim, STREAMS);
    entry->bytes = roll(sim, 25) == 0 ? HEAVY_BYTES : 8 + roll(sim, 5000);
    say(sim, "entry %u of kind %d and %u bytes goes to stream %u", number, (int)kind, entry->bytes,
        entry->stream);
    if (session->is_confirming)
        *RING_PUSH(&client->base.unconfirmed, uint32_t) = number;
    message = make_message(machine_enter(client->machine, session->ref.shard), entry, number);
    session_publish_to(session, &client->streams[entry->stream], 1, &message);
}

/* ---- after a crash ---- */

static void read_to_end(struct stream_client *client)
{
    uint32_t before;

    do {
        before = client->last[0] + client->last[1];
        machine_settle(client->base.sim, client->machine);
    } while (client->last[0] + client->last[1] > before);
}

static void check_stream(const struct stream_client *auditor, uint32_t stream)
{
    const struct sim *sim = auditor->base.sim;
    uint64_t id =
        stream_facts_of(find_stream(auditor, stream), PUBLISHER).tracked[TRACKED_SEQUENCE];
    uint64_t last_batch = 0;

    for (uint32_t number = 1; number <= auditor->entries->count; number++) {
        const struct known_entry *entry = &auditor->entries->all[number];
        bool is_trimmed = stream == SHORT_STREAM && number < auditor->first[stream];

        if (entry->stream != stream || entry->kind == ENTRY_LOST)
            continue;
        if (auditor->has_got[number] || is_trimmed) {
            last_batch = entry->kind == ENTRY_OF_BATCH ? number : last_batch;
            continue;
        }
        CHECK(sim, !entry->is_promised,
              "stream %u has lost entry %u, which was confirmed or delivered", stream, number);
        CHECK(sim, number > auditor->last[stream] || entry->kind == ENTRY_OF_TRANSACTION,
              "stream %u has entry %u, and lacks entry %u before it", stream, auditor->last[stream],
              number);
    }
    CHECK(sim, id == last_batch, "stream %u has the publishing id %llu, but its last batch is %llu",
          stream, U(id), U(last_batch));
}

/* Takes `disk`. Unless `next` is NULL, it gets what holds for a life that begins on that disk. */
static void audit_streams(struct sim *sim, struct known_entries *entries, struct disk *disk,
                          struct known_entries *next)
{
    struct machine machine;
    struct stream_client auditor = {
        .base = {.sim = sim, .role = ROLE_AUDITOR}, .machine = &machine, .entries = entries};

    say(sim, "audit");
    machine_start(sim, &machine, disk);
    begin(&auditor);
    read_to_end(&auditor);
    for (uint32_t stream = 0; stream < STREAMS; stream++)
        check_stream(&auditor, stream);
    client_close(&auditor.base);
    machine_free(sim, &machine);
    promise_counts.audits++;
    if (!next)
        return;
    *next = *entries;
    for (uint32_t number = 1; number <= next->count; number++) {
        struct known_entry *entry = &next->all[number];

        entry->is_promised = auditor.has_got[number];
        if (!entry->is_promised && number > auditor.first[entry->stream])
            entry->kind = ENTRY_LOST;
    }
}

/* ---- lives ---- */

/* A pass that fails leaves bytes that are not synced, as a crash in its middle does. */
static void step_copier(struct sim *sim)
{
    bool fails = roll(sim, 25) == 0;

    say(sim, fails ? "the copier finds the disk full" : "the copier works");
    if (fails)
        disk_memory_fail(sim->machine.disk, DISK_CALL_WRITE, roll(sim, 4), -ENOSPC,
                         DISK_FAULT_ONCE);
    (void)archive_step(sim->machine.node->archive, ARCHIVE_PASS);
    disk_memory_fail(sim->machine.disk, 0, 0, 0, DISK_FAULT_ONCE);
}

static void step(struct sim *sim, struct stream_client *client, struct client *committer)
{
    struct machine *machine = &sim->machine;
    uint32_t what = roll(sim, 200);

    /* The long steps end the patience with the copier, and the wait after its failure. */
    clock_advance(roll(sim, 100) == 0 ? UINT64_C(2000000000) : 100000);
    if (what < 90) {
        machine_turn(machine, roll(sim, machine->node->shards->count));
    } else if (what < 130) {
        publish(client, &client->base.session, what < 92 ? ENTRY_OF_MESSAGE : ENTRY_OF_BATCH);
    } else if (what < 155) {
        say(sim, "sync");
        machine_sync(machine);
    } else if (what < 175) {
        step_copier(sim);
    } else if (what < 195) {
        (void)archive_step(machine->node->archive, what < 190 ? ARCHIVE_READ : ARCHIVE_REMOVAL);
    } else if (what < 199) {
        atomic_store(&machine->node->wants_checkpoint, true);
    } else if (!committer->is_busy) {
        (void)machine_enter(machine, committer->session.ref.shard);
        transaction_begin(&committer->session);
        publish(client, &committer->session, ENTRY_OF_TRANSACTION);
        client_commit(committer);
    }
}

static bool is_bypassing(const struct stream_client *client)
{
    for (uint32_t stream = 0; stream < STREAMS; stream++) {
        const struct tape *tape = &find_stream(client, stream)->tape;

        if (tape->unlogged_bytes > 0 || tape->filed.count > 0)
            return true;
    }
    return false;
}

/* Returns the disk that a power cut or a kill has left. */
static struct disk *live(struct sim *sim, struct known_entries *entries, struct disk *disk)
{
    struct machine *machine = &sim->machine;
    struct stream_client client = {.base.sim = sim, .machine = machine, .entries = entries};
    struct client committer = {.sim = sim};
    struct known_entries next;

    machine_start(sim, machine, disk);
    begin(&client);
    /* Both clients are on one shard, so their entries arrive in the order of their numbers. */
    client_connect(&committer, machine, client.base.session.ref.shard, client.base.session.events);
    for (uint32_t i = 0; i < STEPS; i++) {
        step(sim, &client, &committer);
        if (roll(sim, is_bypassing(&client) ? 40 : 200) == 0) {
            promise_counts.audits_of_bypass += is_bypassing(&client);
            audit_streams(sim, entries, machine_crash_copy(sim, machine), NULL);
        }
    }
    disk = roll(sim, 3) == 0 ? disk_memory_clone(machine->disk) : machine_crash_copy(sim, machine);
    audit_streams(sim, entries, disk_memory_clone(disk), &next);
    read_to_end(&client);
    CHECK(sim, client.base.confirmed == client.base.unconfirmed.count, "a stream owes a confirm");
    client_close(&client.base);
    client_close(&committer);
    machine_free(sim, machine);
    *entries = next;
    return disk;
}

void streams_live(struct sim *sim)
{
    struct known_entries entries = {0};
    struct disk *disk = disk_memory_new();

    for (uint32_t life = 0; life < LIVES; life++)
        disk = live(sim, &entries, disk);
    disk_free(disk);
}
