/* SPDX-License-Identifier: Apache-2.0 */
/* What all ends share: the queue of requests, and the rule that a closed end is silent. */
#include "links/endpoint/end.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>

#define NO_METHOD 0U
/* A method must fit in one frame. */
#define REQUEST_BYTES_MAX (128U * 1024U)

enum request_mode { REQUEST_MUST_WORK, REQUEST_MAY_FAIL, REQUEST_PASSIVE_FIRST };

struct end_request {
    struct list link;
    enum request_mode mode;
    end_replied *then;
    size_t len;
    uint8_t method[]; /* as on the wire */
};

void end_init(struct end *end, const struct end_ops *ops, const struct end_owner *owner)
{
    *end = (struct end){.ops = ops, .owner = *owner};
    list_init(&end->requests);
}

void end_fini(struct end *end)
{
    LIST_FOR_EACH_SAFE (link, &end->requests)
        mem_free(CONTAINER_OF(link, struct end_request, link));
}

void end_close(struct end *end)
{
    if (end->is_closed)
        return;
    end->is_closed = true;
    end->ops->close(end);
}

struct end *end_open_heir(struct end *end, const struct end_owner *owner)
{
    struct end *heir = end->ops->open_heir(end, owner);

    memcpy(heir->own_queue, end->own_queue, sizeof heir->own_queue);
    return heir;
}

void end_fail(struct end *end, const char *format, ...)
{
    char reason[END_ERROR_MAX];
    va_list args;

    if (end->is_closed)
        return;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    end->has_failed = true;
    end->owner.events->failed(end->owner.context, end, reason);
}

void end_set_full(struct end *end, bool is_full)
{
    if (end->is_full == is_full || end->is_closed)
        return;
    end->is_full = is_full;
    end->owner.events->flow(end->owner.context);
}

void end_set_stuck(struct end *end, const char *reason)
{
    if (end->is_stuck || end->is_closed)
        return;
    end->is_stuck = true;
    end->owner.events->stuck(end->owner.context, reason);
}

void end_log_drop(const struct parcel *parcel, const char *reason)
{
    const struct message_draft message =
        parcel ? parcel->message
               : (struct message_draft){.exchange = STR(""), .routing_key = STR("")};

    log_warn_rarely("a no-ack link drops a message that it cannot carry; with the ack mode "
                    "on-confirm it would stay at the source",
                    "exchange='%.*s' routing_key='%.*s' reason='%s'", STR_ARG(message.exchange),
                    STR_ARG(message.routing_key), reason);
}

void end_refuse(struct end *end, const struct parcel *parcel, const char *reason)
{
    if (end->has_no_acks)
        end_log_drop(parcel, reason);
    else
        end_set_stuck(end, reason);
}

bool end_admits(struct end *end, const struct parcel *parcel, uint64_t body_bytes)
{
    uint64_t most = node_limits(end->owner.site->broker->node)->message_max_bytes;
    char reason[END_ERROR_MAX];

    if (body_bytes > most) {
        snprintf(reason, sizeof reason, "message size %llu is larger than max_message_size %llu",
                 (unsigned long long)body_bytes, (unsigned long long)most);
        end_refuse(end, parcel, reason);
    }
    return body_bytes <= most && !end->is_stuck;
}

const struct vhost_view *end_local_view(const struct end *end)
{
    const struct vhost *vhost = NULL;

    if (end->is_local)
        vhost = catalog_find_vhost(end->owner.site->broker->node->catalog, str_from_c(end->vhost));
    return vhost ? catalog_view(vhost) : NULL;
}

bool end_can_refuse(const struct end *end, struct str queue)
{
    return end->is_local || end->is_tokkimq ||
           (text_is_ascii(queue) && text_is_ascii(str_from_c(end->vhost)));
}

/* ---- requests ---- */

static struct end_request *first_request(const struct end *end)
{
    return CONTAINER_OF(end->requests.next, struct end_request, link);
}

static void start_request(struct end *end, const struct end_request *request)
{
    struct cursor in = cursor_of(request->method, request->len);
    uint32_t method = cursor_u32(&in);
    union amqp_args args;

    end->is_asking = true;
    if (method == NO_METHOD) {
        end_answer(end, &(struct end_reply){0});
        return;
    }
    if (amqp_method_decode(amqp_method_find(method), &in, &args) != 0) {
        end_fail(end, "a name in %s is not UTF-8", amqp_method_find(method)->name);
        return;
    }
    if (method == AMQP_BASIC_CONSUME)
        end->has_no_acks = args.basic_consume.no_ack;
    if (request->mode == REQUEST_PASSIVE_FIRST && method == AMQP_QUEUE_DECLARE)
        args.queue_declare.passive = true;
    else if (request->mode == REQUEST_PASSIVE_FIRST)
        args.exchange_declare.passive = true;
    end->ops->request(end, method, &args);
}

/* A loop, not a recursion: thousands of requests in a row may be answered at once. */
static void start_requests(struct end *end)
{
    if (end->is_starting_requests)
        return;
    end->is_starting_requests = true;
    while (end->is_open && !end->is_closed && !end->is_asking && !list_is_empty(&end->requests))
        start_request(end, first_request(end));
    end->is_starting_requests = false;
}

void end_set_open(struct end *end)
{
    end->is_open = true;
    start_requests(end);
}

void end_answer(struct end *end, const struct end_reply *reply)
{
    struct end_request *request = first_request(end);

    end->is_asking = false;
    end->answers++;
    if (end->is_closed)
        return;
    if (reply->code == AMQP_NOT_FOUND && request->mode == REQUEST_PASSIVE_FIRST) {
        request->mode = REQUEST_MUST_WORK;
    } else if (reply->code != 0 && request->mode != REQUEST_MAY_FAIL) {
        end_fail(end, "%.*s", STR_ARG(reply->text));
    } else {
        list_remove(&request->link);
        if (request->then)
            request->then(end->owner.context, reply);
        mem_free(request);
    }
    start_requests(end);
}

/* NULL: a name or the whole is too long. */
static struct end_request *request_new(uint32_t method, const void *args)
{
    for (size_t room = 256; room <= REQUEST_BYTES_MAX; room *= 2) {
        struct end_request *request = mem_alloc(sizeof *request + room);
        struct writer w = writer_of(request->method, room);
        if (method == NO_METHOD)
            writer_u32(&w, method);
        else
            amqp_method_encode(method, args, &w);
        request->len = writer_len(&w);
        if (!w.failed)
            return request;
        mem_free(request);
    }
    return NULL;
}

static void add_request(struct end *end, uint32_t method, const void *args, end_replied *then,
                        enum request_mode mode)
{
    struct end_request *request = request_new(method, args);

    if (!request) {
        end_fail(end, "a name or the arguments of %s are too long", amqp_method_find(method)->name);
        return;
    }
    request->mode = mode;
    request->then = then;
    list_push_back(&end->requests, &request->link);
    start_requests(end);
}

void end_ask(struct end *end, uint32_t method, const void *args, end_replied *then)
{
    add_request(end, method, args, then, REQUEST_MUST_WORK);
}

void end_try(struct end *end, uint32_t method, const void *args, end_replied *then)
{
    add_request(end, method, args, then, REQUEST_MAY_FAIL);
}

void end_ensure(struct end *end, uint32_t method, const void *args, end_replied *then)
{
    add_request(end, method, args, then, REQUEST_PASSIVE_FIRST);
}

void end_count(struct end *end, struct str queue, end_replied *then)
{
    end_ask(end, AMQP_QUEUE_DECLARE, &(struct amqp_queue_declare){.queue = queue, .passive = true},
            then);
}

void end_ping(struct end *end, struct str queue, end_replied *then)
{
    if (end->is_amqp10)
        end_ask(end, AMQP_CHANNEL_FLOW, &(struct amqp_channel_flow){.active = true}, then);
    else
        end_count(end, queue, then);
}

void end_then(struct end *end, end_replied *then)
{
    add_request(end, NO_METHOD, NULL, then, REQUEST_MUST_WORK);
}

void end_flush_acks(struct end *end, end_replied *then)
{
    if (end->ops->flush_acks)
        end->ops->flush_acks(end);
    end_then(end, then);
}
