/* SPDX-License-Identifier: Apache-2.0 */
/* It follows the node's log of events. A slow collector misses some, and holds nobody up. */
#include "admin/jobs/span_export.h"
#include "admin/json/json.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "broker/events/biography.h"
#include "broker/events/biography_log.h"
#include "io/http_client.h"
#include <inttypes.h>
#include <pthread.h>
#include <time.h>
#include "admin/json/json_text.h"

#define BATCH_SPANS 512U
#define TIMEOUT_MS 10000U
#define REPLY_BYTES_MAX 65536U
#define PAUSE_NS 100000000
#define PAUSES_AFTER_FAILURE 10U
#define SPAN_KIND_INTERNAL 1
#define SPAN_KIND_SERVER 2

struct span_export {
    struct node *node;
    struct http_client *client;
    pthread_t thread;
    _Atomic bool stops;
    bool is_failing;
    uint64_t next; /* the first event that was not sent */
    char url[];
};

/* ---- spans ---- */

static json_t *scalar_of(json_t *value)
{
    return json_pack("{s:O}", json_is_boolean(value) ? "boolValue" : "stringValue", value);
}

static json_t *value_of(json_t *value)
{
    json_t *values;

    if (!json_is_array(value))
        return scalar_of(value);
    values = json_array();
    for (size_t i = 0; i < json_array_size(value); i++)
        json_array_append_new(values, scalar_of(json_array_get(value, i)));
    return json_pack("{s:{s:o}}", "arrayValue", "values", values);
}

static void add_attribute(json_t *list, const char *prefix, const char *name, json_t *value)
{
    if (value && (!json_is_string(value) || json_string_length(value) > 0))
        json_array_append_new(
            list, json_pack("{s:s+, s:o}", "key", prefix, name, "value", value_of(value)));
}

/* The message's headers stay on the node. */
static json_t *attributes_of(const json_t *event)
{
    json_t *list = json_pack("[{s:s, s:{s:s}}]", "key", "messaging.system", "value", "stringValue",
                             "rabbitmq");
    const char *name;
    json_t *value;

    add_attribute(list, "messaging.", "message.id", json_object_get(event, "message_id"));
    add_attribute(list, "messaging.", "message.conversation_id",
                  json_object_get(event, "correlation_id"));
    add_attribute(list, "messaging.", "destination.name", json_object_get(event, "queue"));
    add_attribute(list, "tokkimq.", "vhost", json_object_get(event, "vhost"));
    json_object_foreach(json_object_get(event, "details"), name, value)
    {
        add_attribute(list, "tokkimq.", name, value);
    }
    return list;
}

/* The publish is a child of the publisher's span, and the parent of all that follows. An event that is sent again has the same id. */
static json_t *span_of(const struct biography_event *from)
{
    json_t *event = json_of_table(from->table);
    json_t *name = json_object_get(event, "event");
    json_t *root = json_object_get(event, "span_id");
    bool is_root = str_equals(json_text(name), STR("published"));
    json_t *id = is_root ? json_incref(root)
                         : json_sprintf("%016" PRIx64, str_hash(from->table, from->time_us));
    json_t *parent =
        is_root ? json_object_get(json_object_get(event, "details"), "parent_span_id") : root;
    json_t *ns = json_sprintf("%" PRIu64 "000", from->time_us);
    json_t *span = json_pack("{s:O, s:o, s:O*, s:O, s:i, s:O, s:o, s:o}", "traceId",
                             json_object_get(event, "trace_id"), "spanId", id, "parentSpanId",
                             parent, "name", name, "kind",
                             is_root ? SPAN_KIND_SERVER : SPAN_KIND_INTERNAL, "startTimeUnixNano",
                             ns, "endTimeUnixNano", ns, "attributes", attributes_of(event));

    json_decref(event);
    return span;
}

/* Heap. */
static char *write_request(const struct node *node, json_t *spans)
{
    json_t *resource =
        json_pack("{s:[{s:s, s:{s:s}}, {s:s, s:{s:o}}]}", "attributes", "key", "service.name",
                  "value", "stringValue", "tokkimq", "key", "service.instance.id", "value",
                  "stringValue", json_of_text(node->settings.name));
    json_t *all = json_pack("{s:[{s:o, s:[{s:{s:s}, s:O}]}]}", "resourceSpans", "resource",
                            resource, "scopeSpans", "scope", "name", "tokkimq", "spans", spans);
    struct json_text text = {0};

    json_text_add(&text, all);
    json_decref(all);
    return json_text_end(&text);
}

/* ---- sending ---- */

/* False: they are to be sent again. */
static bool post(struct span_export *self, json_t *spans)
{
    static const char *const headers[] = {"Content-Type: application/json", NULL};
    char *body = write_request(self->node, spans);
    struct http_request request = {.url = self->url, .post = str_from_c(body), .headers = headers};
    struct http_reply reply = {.most = REPLY_BYTES_MAX};
    long status = http_client_send(self->client, &request, &reply) == 0 ? reply.status : 0;

    if (status / 100 != 2 && !self->is_failing && !self->stops)
        log_warn("cannot send spans to the OpenTelemetry collector; check its endpoint",
                 "status=%ld error=\"%s\"", status, reply.error);
    self->is_failing = status / 100 != 2;
    http_reply_fini(&reply);
    mem_free(body);
    return status != 0 && status != 429 && (status < 502 || status > 504);
}

/* Returns how many pauses follow. */
static unsigned send_batch(struct span_export *self)
{
    struct biography_event event;
    json_t *spans = json_array();
    uint64_t next = self->next;
    unsigned count = 0;

    for (; count < BATCH_SPANS && biography_log_read(biographies_of(self->node), &next, &event);
         count++) {
        json_array_append_new(spans, span_of(&event));
        str_free(event.table);
    }
    if (count > 0 && post(self, spans))
        self->next = next;
    json_decref(spans);
    return self->is_failing ? PAUSES_AFTER_FAILURE : count < BATCH_SPANS;
}

static void *export_main(void *arg)
{
    struct span_export *self = arg;

    while (!self->stops)
        for (unsigned pauses = send_batch(self); pauses > 0 && !self->stops; pauses--)
            nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    return NULL;
}

struct span_export *span_export_start(struct node *node, const char *url,
                                      const struct tls_client_options *tls)
{
    char error[HTTP_ERROR_MAX] = "cannot start a thread";
    struct span_export *self;

    if (!url)
        return NULL;
    self = mem_alloc_zero(sizeof *self + strlen(url) + 1);
    self->node = node;
    memcpy(self->url, url, strlen(url) + 1);
    if (http_client_new(&(struct http_client_settings){.total_ms = TIMEOUT_MS,
                                                       .tls = *tls,
                                                       .stops = &self->stops},
                        &self->client, error) == 0) {
        if (thread_start(&self->thread, "span-export", export_main, self) == 0)
            return self;
        http_client_free(self->client);
    }
    log_warn("OpenTelemetry export is disabled: it could not be started; remove the cause and "
             "restart the node",
             "error=\"%s\"", error);
    mem_free(self);
    return NULL;
}

void span_export_stop(struct span_export *self)
{
    if (!self)
        return;
    self->stops = true;
    pthread_join(self->thread, NULL);
    http_client_free(self->client);
    mem_free(self);
}
