/* SPDX-License-Identifier: Apache-2.0 */
/* An end at an HTTP server: a worker thread posts one message after the other, and a 2xx is the confirm. */
#include "auth/backend/workers.h"
#include "base/arena.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/control/draft.h"
#include "broker/state/names.h"
#include "links/client/address.h"
#include "links/client/webhook.h"
#include "links/endpoint/definition.h"
#include "links/endpoint/end.h"

#include <stdio.h>

/* Of one shard; they start when they are needed. So many servers may hang before others have to wait. */
#define WORKERS_MAX 64U
#define WORKERS_OF_VHOST_MAX 32U
#define TIMEOUT_S 30
#define RETRY_FIRST_MS 100U
#define RETRY_MAX_MS 30000U
#define NO_DESCRIPTOR_MS 1000U

struct post {
    struct list link;
    struct message_draft message;
    size_t bytes;
    char id[GENERATED_NAME_MAX];
    char texts[];
};

/* Owner: see struct end. Thread: its shard. Freed by: the timer, when it is closed and no worker has it. */
struct http_end {
    struct end end;
    struct list posts; /* oldest first */
    uint64_t bytes;    /* of these */
    uint64_t done;     /* posts before these */
    uint32_t attempts; /* of the first */
    uint32_t max_attempts;
    bool is_confirming;
    bool is_posting;
    struct timer timer;
    char trouble[HTTP_ERROR_MAX];
    struct arena texts;
    _Atomic bool stops;
    /* The worker's while `is_posting`. */
    struct work work;
    struct call call;
    struct http_client_settings settings;
    struct http_client *client;
    struct webhook webhook;
    bool has_worked;
    bool lacks_descriptor; /* The failure is not the receiver's, so it costs no attempt. */
    char why[HTTP_ERROR_MAX];
};

static struct http_end *http_end_of(struct end *end)
{
    return CONTAINER_OF(end, struct http_end, end);
}

static struct post *first_post(const struct http_end *self)
{
    return CONTAINER_OF(self->posts.next, struct post, link);
}

static void start_timer(struct http_end *self, uint64_t ms)
{
    struct shard *shard = end_shard(&self->end);

    timer_start(&shard->timers, &self->timer, shard->now_ms + ms);
}

static void post_next(struct http_end *self)
{
    if (self->is_posting || timer_is_running(&self->timer) || list_is_empty(&self->posts))
        return;
    self->is_posting = true;
    self->webhook.message = &first_post(self)->message;
    self->webhook.id = str_from_c(first_post(self)->id);
    workers_put(self->end.owner.site->http_workers, &self->work);
}

static void finish_post(struct http_end *self)
{
    struct post *post = first_post(self);

    list_remove(&post->link);
    self->bytes -= post->bytes;
    self->attempts = 0;
    mem_free(post);
    if (self->is_confirming)
        end_confirm(&self->end, ++self->done, false,
                    self->has_worked ? QUEUE_SETTLE_ACK : QUEUE_SETTLE_REJECT);
    end_set_full(&self->end, self->bytes > END_BUFFER_BYTES);
    post_next(self);
}

static void note_result(struct http_end *self)
{
    char url[ADDRESS_SHOWN_MAX];

    if (!self->has_worked && !self->end.trouble) {
        address_show(str_from_c(self->webhook.url), url);
        log_warn("webhook request failed; check the receiver. The request is retried if attempts "
                 "are left",
                 "url='%s' error='%s'", url, self->why);
    }
    memcpy(self->trouble, self->why, sizeof self->trouble);
    self->end.trouble = self->has_worked ? NULL : self->trouble;
}

static void on_posted(struct call *call, struct shard *here)
{
    struct http_end *self = CONTAINER_OF(call, struct http_end, call);

    (void)here;
    call_end(call, 0);
    self->is_posting = false;
    if (self->end.is_closed) {
        start_timer(self, 1);
        return;
    }
    note_result(self);
    if (self->lacks_descriptor)
        start_timer(self, NO_DESCRIPTOR_MS);
    else if (self->has_worked || ++self->attempts == self->max_attempts)
        finish_post(self);
    else
        start_timer(self, MIN(RETRY_FIRST_MS << MIN(self->attempts - 1, 16U), RETRY_MAX_MS));
}

/* On a worker, which also loads the HTTP library. */
static void post_first(struct work *work)
{
    struct http_end *self = CONTAINER_OF(work, struct http_end, work);
    /* The library opens descriptors of its own for a new client. */
    bool may_post = self->client || descriptor_is_available(DESCRIPTOR_CLIENT);

    self->has_worked =
        may_post &&
        (self->client || http_client_new(&self->settings, &self->client, self->why) == 0) &&
        webhook_post(self->client, &self->webhook, self->why);
    self->lacks_descriptor =
        !may_post || (!self->has_worked && !descriptor_is_available(DESCRIPTOR_CLIENT));
    if (self->lacks_descriptor)
        snprintf(self->why, sizeof self->why, "this node has too many open files");
    self->call.ended = call_ignore_end;
    call_start(&self->call, end_shard(&self->end), on_posted);
}

static void free_end(struct http_end *self)
{
    self->end.owner.site->outside_ends--;
    LIST_FOR_EACH_SAFE (link, &self->posts)
        mem_free(CONTAINER_OF(link, struct post, link));
    http_client_free(self->client);
    arena_fini(&self->texts);
    end_fini(&self->end);
    mem_free(self);
}

static void on_timer(struct timer *timer)
{
    struct http_end *self = CONTAINER_OF(timer, struct http_end, timer);

    if (!self->end.is_closed)
        post_next(self);
    else if (!self->is_posting)
        free_end(self);
}

/* ---- what the owner asks for ---- */

static void http_request(struct end *end, uint32_t method, const union amqp_args *args)
{
    (void)args;
    if (method != AMQP_CONFIRM_SELECT) {
        end_fail(end, "an HTTP destination has no %s", amqp_method_find(method)->name);
        return;
    }
    http_end_of(end)->is_confirming = true;
    end_answer(end, &(struct end_reply){0});
}

static void http_publish(struct end *end, const struct parcel *parcel)
{
    struct http_end *self = http_end_of(end);
    size_t bytes = sizeof(struct post) + draft_bytes(&parcel->message);
    struct post *post = mem_alloc(bytes);
    char *at = post->texts;

    *post = (struct post){.bytes = bytes};
    post->message = draft_place(&parcel->message, &at);
    (void)name_generate(STR("msg_"), post->id);
    list_push_back(&self->posts, &post->link);
    self->bytes += bytes;
    end_set_full(end, self->bytes > END_BUFFER_BYTES);
    post_next(self);
}

static void http_close(struct end *end)
{
    atomic_store(&http_end_of(end)->stops, true);
    start_timer(http_end_of(end), 1);
}

static void read_definition(struct http_end *self, struct str url, struct str definition)
{
    struct str ca_file = definition_bytes(definition, "dest-cacertfile");

    self->webhook.url = arena_copy(&self->texts, url).data;
    self->webhook.secret =
        arena_copy(&self->texts, definition_text(definition, "dest-secret", STR("")));
    self->max_attempts = (uint32_t)definition_number(definition, "dest-max-attempts", 0);
    self->settings.total_ms =
        (uint32_t)definition_number(definition, "dest-timeout", TIMEOUT_S) * 1000;
    self->settings.tls.ca_file = ca_file.len > 0 ? arena_copy(&self->texts, ca_file).data : NULL;
    self->settings.is_client = true;
    self->settings.stops = &self->stops;
}

struct workers *end_site_http_workers(struct end_site *site)
{
    const struct workers_limits limits = {.most = WORKERS_MAX, .share = WORKERS_OF_VHOST_MAX};

    if (!site->http_workers)
        site->http_workers = workers_new(limits);
    return site->http_workers;
}

struct end *end_open_http(const struct end_owner *owner, struct str vhost, struct str url,
                          struct str definition, char why[END_ERROR_MAX])
{
    static const struct end_ops ops = {
        .request = http_request, .publish = http_publish, .close = http_close};
    struct end_site *site = owner->site;
    struct http_end *self;

    if (!end_site_http_workers(site)) {
        snprintf(why, END_ERROR_MAX, "cannot start a thread");
        return NULL;
    }
    self = mem_alloc_zero(sizeof *self);
    end_init(&self->end, &ops, owner);
    list_init(&self->posts);
    timer_init(&self->timer, on_timer);
    self->work.run = post_first;
    self->work.owner = str_hash(vhost, 0);
    read_definition(self, url, definition);
    site->outside_ends++;
    end_set_open(&self->end);
    return &self->end;
}
