/* SPDX-License-Identifier: Apache-2.0 */
/* The scenario --stream: publishers and readers on the stream protocol, each a thread with a connection. */
#include "base/clock.h"
#include "base/mem.h"
#include "main/perf/client.h"
#include "main/perf/report.h"
#include "main/perf/scenario.h"
#include "main/perf/server.h"
#include "main/perf/stream_client.h"
#include "storage/stream/chunk.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

/* The defaults of RabbitMQ's Java client. */
#define WINDOW 10000U
#define CREDIT 10U
#define LOOK_US 2000U
/* An AMQP 1.0 data section, up to its length. */
#define DATA_SECTION STR("\0\x53\x75\xb0")
#define PUBLISH_HEAD_BYTES (RSP_HEADER_BYTES + 5U)

/* Thread: its own, until `is_done`; the main thread reads the atomics. */
struct actor {
    const struct options *options;
    struct stream_client client;
    pthread_t thread;
    bool is_publisher;
    int rc;
    _Atomic bool is_done;
    _Atomic uint64_t messages; /* confirmed, or received */
    _Atomic uint64_t bytes;    /* of the entries received */
};

/* ---- publishers ---- */

static size_t entry_size(const struct options *o)
{
    return RSP_ID_BYTES + 4 + DATA_SECTION.len + 4 + o->sizes[0];
}

/* `frame` has zeros where the bodies are. */
static int send_batch(struct actor *self, uint8_t *frame, uint64_t first_id, uint64_t count)
{
    uint32_t body = self->options->sizes[0];
    size_t size = PUBLISH_HEAD_BYTES + count * entry_size(self->options);
    struct writer w = writer_of(frame, size);

    rsp_put_header(&w, RSP_PUBLISH, 1, size - RSP_HEADER_BYTES);
    writer_u8(&w, 0);
    writer_u32(&w, (uint32_t)count);
    for (uint64_t i = 0; i < count; i++) {
        writer_u64(&w, first_id + i);
        writer_u32(&w, (uint32_t)DATA_SECTION.len + 4 + body);
        writer_str(&w, DATA_SECTION);
        writer_u32(&w, body);
        (void)writer_reserve(&w, body);
    }
    return socket_send_all(self->client.fd, frame, size, &self->client.why);
}

static int read_confirm(struct actor *self)
{
    struct cursor confirm;
    int rc = stream_client_read(&self->client, RSP_PUBLISH_CONFIRM, &confirm);

    (void)cursor_u8(&confirm);
    self->messages += cursor_u32(&confirm);
    return rc;
}

static int declare_publisher(struct actor *self)
{
    struct writer w = stream_client_begin(&self->client, RSP_DECLARE_PUBLISHER);

    writer_u8(&w, 0);
    rsp_put_string(&w, STR(""));
    rsp_put_string(&w, str_from_c(self->options->stream));
    return stream_client_call(&self->client, &w);
}

static int publish(struct actor *self)
{
    const struct options *o = self->options;
    uint64_t total = o->producer_messages ? o->producer_messages : UINT64_MAX;
    uint64_t window = o->confirm_window ? o->confirm_window : WINDOW;
    uint64_t batch = MIN(o->batch_size, window);
    uint8_t *frame = mem_alloc_zero(PUBLISH_HEAD_BYTES + batch * entry_size(o));
    int rc = declare_publisher(self);

    for (uint64_t sent = 0; rc == 0 && self->messages < total;) {
        uint64_t count = MIN(batch, total - sent);
        if (count == 0 || sent + count > self->messages + window) {
            rc = read_confirm(self);
        } else {
            rc = send_batch(self, frame, sent, count);
            sent += count;
        }
    }
    mem_free(frame);
    return rc;
}

/* ---- readers ---- */

static int subscribe(struct actor *self)
{
    struct writer w = stream_client_begin(&self->client, RSP_SUBSCRIBE);

    writer_u8(&w, 0);
    rsp_put_string(&w, str_from_c(self->options->stream));
    writer_u16(&w, RSP_FROM_FIRST);
    writer_u16(&w, (uint16_t)(self->options->prefetch ? self->options->prefetch : CREDIT));
    writer_u32(&w, 0);
    return stream_client_call(&self->client, &w);
}

static int read_chunk(struct actor *self, uint64_t *next_offset)
{
    struct cursor in;
    int rc = stream_client_read(&self->client, RSP_DELIVER, &in);
    const uint8_t *head = cursor_bytes(&in, 1 + CHUNK_HEADER_BYTES);
    struct chunk_header header = head ? chunk_header_read(head + 1) : (struct chunk_header){0};

    if (rc != 0)
        return rc;
    if (!head || header.entry_bytes != cursor_left(&in) || header.offset < *next_offset)
        return failure_set(&self->client.why, ERR_CORRUPT, "a chunk is malformed or out of order");
    *next_offset = header.offset + header.records;
    self->messages += header.records;
    self->bytes += header.entry_bytes;
    return 0;
}

static int give_credit(struct stream_client *c, uint16_t chunks)
{
    struct writer w = writer_of(c->request, sizeof c->request);

    rsp_put_header(&w, RSP_CREDIT, 1, 3);
    writer_u8(&w, 0);
    writer_u16(&w, chunks);
    return socket_send_all(c->fd, w.start, writer_len(&w), &c->why);
}

static int consume(struct actor *self)
{
    const struct options *o = self->options;
    uint64_t total =
        o->consumer_messages ? o->consumer_messages : o->producers * o->producer_messages;
    uint64_t next_offset = 0;
    uint16_t chunks = 0;
    int rc = subscribe(self);

    while (rc == 0 && (total == 0 || self->messages < total)) {
        rc = read_chunk(self, &next_offset);
        chunks++;
        if (rc == 0 && !stream_client_has_frame(&self->client)) {
            rc = give_credit(&self->client, chunks);
            chunks = 0;
        }
    }
    return rc;
}

/* ---- the run ---- */

static void *act(void *context)
{
    struct actor *self = context;

    self->rc = self->is_publisher ? publish(self) : consume(self);
    self->is_done = true;
    return NULL;
}

static int await_end(const struct actor *all, size_t count, uint64_t end_ns, struct failure *why)
{
    for (size_t done = 0; done < count && !scenario_is_interrupted && clock_mono_ns() < end_ns;) {
        usleep(LOOK_US);
        done = 0;
        for (const struct actor *actor = all; actor < all + count; actor++) {
            if (!actor->is_done)
                continue;
            if (actor->rc != 0)
                return failure_set(why, actor->rc, "%s", actor->client.why.text);
            done++;
        }
    }
    return 0;
}

static void report(const struct options *o, const struct actor *all, double seconds,
                   uint64_t cpu_ns)
{
    double confirmed = 0, consumed = 0, bytes = 0;

    for (const struct actor *actor = all; actor < all + o->producers + o->consumers; actor++) {
        *(actor->is_publisher ? &confirmed : &consumed) += (double)actor->messages;
        bytes += (double)actor->bytes;
    }
    const double counted = o->consumers > 0 ? consumed : confirmed;
    const struct report_field fields[] = {
        {"seconds", seconds, true},
        {"confirmed", confirmed, o->producers > 0},
        {"confirmed_per_s", confirmed / seconds, o->producers > 0},
        {"consumed_total", consumed, o->consumers > 0},
        {"consumed_per_s", consumed / seconds, o->consumers > 0},
        {"consumed_mb_per_s", bytes / 1e6 / seconds, o->consumers > 0},
        {"server_cpu_ns_per_msg", (double)cpu_ns / MAX(counted, 1.0), o->server_pid && counted > 0},
        {"server_rss_kib", (double)server_rss_kib(o->server_pid), o->server_pid != 0},
    };
    report_fields(o, fields, ARRAY_LEN(fields));
}

static int measure(const struct options *o, struct actor *all, size_t count, struct failure *why)
{
    uint64_t begin_ns = clock_mono_ns(), cpu_before = 0, cpu_after = 0;
    int rc = o->server_pid ? server_cpu_ns(o->server_pid, &cpu_before, why) : 0;
    size_t started = 0;

    while (rc == 0 && started < count &&
           pthread_create(&all[started].thread, NULL, act, &all[started]) == 0)
        started++;
    if (rc == 0 && started < count)
        rc = failure_set(why, ERR_TOO_BIG, "cannot start %zu threads", count);
    if (rc == 0)
        rc = await_end(all, count, o->duration_ns ? begin_ns + o->duration_ns : UINT64_MAX, why);
    if (rc == 0 && o->server_pid)
        rc = server_cpu_ns(o->server_pid, &cpu_after, why);
    if (rc == 0)
        report(o, all, (double)(clock_mono_ns() - begin_ns) / 1e9, cpu_after - cpu_before);
    for (size_t i = 0; i < started; i++) {
        shutdown(all[i].client.fd, SHUT_RDWR); /* its next call fails, and it ends */
        pthread_join(all[i].thread, NULL);
    }
    return rc;
}

int scenario_streams(const struct options *o, struct failure *why)
{
    size_t count = o->producers + o->consumers, opened = 0;
    struct actor *all = mem_alloc_zero(count * sizeof *all);
    int rc = 0;

    for (; opened < count && rc == 0; opened++) {
        all[opened].options = o;
        all[opened].is_publisher = opened < o->producers;
        rc = stream_client_open(&all[opened].client, o);
        *why = all[opened].client.why;
    }
    if (rc == 0)
        rc = measure(o, all, count, why);
    while (opened > 0)
        stream_client_close(&all[--opened].client);
    mem_free(all);
    return rc;
}
