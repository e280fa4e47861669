/* SPDX-License-Identifier: Apache-2.0 */
/* The address of a webhook is its credential, so it is never logged. */
#include "admin/findings/webhook.h"

#include "admin/json/json.h"
#include "base/cursor.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/http_client.h"

#include <stdlib.h>

#define OUTBOX_MAX 500U
#define REQUEST_MS 5000U
#define SENDING_MS 2000U
#define PAUSE_FIRST_MS 2000U
#define PAUSE_MAX_MS 60000U
#define REPLY_BYTES_MAX (1U << 20)
#define TEXT_MAX 8000U

struct webhook {
    struct http_client *client;
    const _Atomic bool *stops;
    uint32_t pause_ms; /* 0: the last message was accepted */
    uint64_t retry_ms;
    char url[];
};

struct webhook *webhook_new(const char *url, const struct tls_client_options *tls,
                            const _Atomic bool *stops)
{
    const struct http_client_settings settings = {
        .total_ms = REQUEST_MS, .tls = *tls, .stops = stops};
    struct webhook *webhook = mem_alloc_zero(sizeof *webhook + strlen(url) + 1);
    char error[HTTP_ERROR_MAX];

    memcpy(webhook->url, url, strlen(url) + 1);
    webhook->stops = stops;
    if (http_client_new(&settings, &webhook->client, error) == 0)
        return webhook;
    log_warn("the alert webhook is disabled; remove the cause and restart the node", "error=\"%s\"",
             error);
    mem_free(webhook);
    return NULL;
}

void webhook_free(struct webhook *webhook)
{
    if (webhook)
        http_client_free(webhook->client);
    mem_free(webhook);
}

/* Clients choose the names in the text, and Slack would read <...> as a link or a mention. */
static json_t *escape_markup(struct str text)
{
    char escaped[TEXT_MAX];
    struct writer w = writer_of(escaped, sizeof escaped);

    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] == '<')
            writer_str(&w, STR("&lt;"));
        else if (text.data[i] == '&')
            writer_str(&w, STR("&amp;"));
        else
            writer_u8(&w, (uint8_t)text.data[i]);
    return json_of_text(writer_text(&w));
}

void webhook_add(json_t *outbox, const struct node *node, json_t *entry, bool has_begun)
{
    const char *vhost = json_string_in(entry, "vhost");
    struct reclaim_pin pin;
    json_t *cluster;
    json_t *text;

    reclaim_pin(node->reclaim, &pin);
    cluster = json_of_text(node_cluster_name(node));
    reclaim_unpin(node->reclaim, &pin);
    text = json_sprintf("[%s] %s%s%s: %s%s%s",
                        has_begun ? json_string_in(entry, "severity") : "resolved",
                        json_string_value(cluster), vhost[0] ? ", vhost " : "", vhost,
                        json_string_in(entry, "text"), has_begun ? "\n" : "",
                        has_begun ? json_string_in(entry, "advice") : "");
    if (json_array_size(outbox) >= OUTBOX_MAX)
        json_array_remove(outbox, 0);
    json_array_append_new(
        outbox, json_pack("{s:o, s:s, s:o, s:O}", "text", escape_markup(json_text(text)), "event",
                          has_begun ? "began" : "ended", "cluster", cluster, "finding", entry));
    json_decref(text);
}

/* Returns false if the message is to be sent again. One that is refused for its content would block all others. */
static bool post(const struct webhook *webhook, const json_t *message)
{
    static const char *const headers[] = {"Content-Type: application/json", NULL};
    char *body = json_dumps(message, JSON_COMPACT);
    const struct http_request request = {
        .url = webhook->url, .post = str_from_c(body), .headers = headers};
    struct http_reply reply = {.most = REPLY_BYTES_MAX};
    long status = http_client_send(webhook->client, &request, &reply) == 0 ? reply.status : 0;
    bool is_refused = status == 400 || status == 413 || status == 422;

    if (status / 100 != 2 && (is_refused || webhook->pause_ms == 0) && !*webhook->stops)
        log_warn("cannot send an alert to the webhook; check tokkimq.alert_webhook_url",
                 "status=%ld error=\"%s\" retry=%s", status, reply.error,
                 is_refused ? "no" : "yes");
    http_reply_fini(&reply);
    free(body);
    return status / 100 == 2 || is_refused;
}

void webhook_send(struct webhook *webhook, json_t *outbox)
{
    uint64_t began_ms = clock_mono_ms();

    while (json_array_size(outbox) > 0 && began_ms >= webhook->retry_ms &&
           clock_mono_ms() - began_ms < SENDING_MS) {
        if (post(webhook, json_array_get(outbox, 0))) {
            json_array_remove(outbox, 0);
            webhook->pause_ms = 0;
        } else {
            webhook->pause_ms =
                webhook->pause_ms ? MIN(2 * webhook->pause_ms, PAUSE_MAX_MS) : PAUSE_FIRST_MS;
            webhook->retry_ms = clock_mono_ms() + webhook->pause_ms;
        }
    }
}
