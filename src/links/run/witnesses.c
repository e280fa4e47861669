/* SPDX-License-Identifier: Apache-2.0 */
/* One passive declaration of a witness serves all messages that had their answers before it. */
#include "links/run/witnesses.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "broker/session/deliver.h"
#include "broker/state/names.h"
#include "links/run/forwarding.h"

#include <stdio.h>
#include <stdlib.h>

#define NAME_PREFIX MIGRATION_NAME ".witness."
#define WITNESS_NAME_BYTES 64U
/* Another node of the other broker may list a new binding this much later. */
#define LISTING_LAG_MS 1000U

/* The name of a witness has both numbers. */
struct witness_id {
    uint64_t incarnation; /* of this broker's queue */
    uint64_t token;       /* 0: the witness was not made yet */
};

struct witness {
    struct witness_id id;
    struct str queue;   /* heap */
    uint64_t listed_ms; /* A snapshot that begins after this time must list it. */
    uint64_t asked_ns;
    uint64_t stood_ns;
    bool is_lost;
    bool is_new;
};

struct witness_request {
    struct witness_id id;
    uint64_t asked_ns; /* 0: the request binds the witness */
};

static int compare_witnesses(const void *left, const void *right)
{
    const struct witness_id *a = left;
    const struct witness_id *b = right;

    return (a->incarnation > b->incarnation) - (a->incarnation < b->incarnation);
}

static struct witness *find_for_queue(const struct witnesses *self, uint64_t incarnation)
{
    const struct witness_id id = {.incarnation = incarnation};

    if (self->count == 0)
        return NULL;
    return bsearch(&id, self->all, self->count, sizeof *self->all, compare_witnesses);
}

static struct witness *find(const struct witnesses *self, struct witness_id id)
{
    struct witness *witness = find_for_queue(self, id.incarnation);

    return witness && witness->id.token == id.token ? witness : NULL;
}

static struct str write_name(struct witness_id id, char name[WITNESS_NAME_BYTES])
{
    snprintf(name, WITNESS_NAME_BYTES, NAME_PREFIX "%llx.%llx", (unsigned long long)id.incarnation,
             (unsigned long long)id.token);
    return str_from_c(name);
}

static bool read_name(struct str name, struct witness_id *id)
{
    char text[WITNESS_NAME_BYTES];
    char *dot;

    if (!text_skip(&name, STR(NAME_PREFIX)))
        return false;
    snprintf(text, sizeof text, "%.*s", STR_ARG(name));
    id->incarnation = strtoull(text, &dot, 16);
    id->token = *dot == '.' ? strtoull(dot + 1, NULL, 16) : 0;
    return id->token != 0;
}

/* ---- requests ---- */

static struct amqp_exchange_declare declaration(struct str name, bool is_passive)
{
    return (struct amqp_exchange_declare){.exchange = name,
                                          .type = STR("fanout"),
                                          .passive = is_passive,
                                          .durable = true,
                                          .auto_delete = true,
                                          .internal = true};
}

static void on_answered(void *context, const struct end_reply *reply)
{
    struct forwarding *forwarding = forwarding_of(context);
    struct witnesses *self = &forwarding->witnesses;
    const struct witness_request request = *RING_AT(&self->requests, struct witness_request, 0);
    struct witness *witness = find(self, request.id);
    uint64_t now_ms = bridge_broker(context)->shard->now_ms;

    ring_pop(&self->requests);
    if (request.asked_ns == 0) {
        forwarding->remote_binds--;
        forwarding_note_reply(context, reply);
    }
    if (!witness)
        return;
    witness->is_lost |= reply->code != 0;
    if (request.asked_ns == 0)
        witness->listed_ms = now_ms + LISTING_LAG_MS;
    else if (witness->is_lost)
        forwarding_want_snapshot(forwarding, now_ms + 1);
    else
        witness->stood_ns = request.asked_ns;
    forwarding_wake_retries(forwarding);
}

static void ask(struct forwarding *forwarding, const struct witness *witness, uint32_t method,
                const void *args)
{
    *RING_PUSH(&forwarding->witnesses.requests, struct witness_request) =
        (struct witness_request){witness->id, witness->asked_ns};
    end_try(forwarding->bridge.mover.source, method, args, on_answered);
}

static void delete_witness(struct forwarding *forwarding, struct witness_id id)
{
    char name[WITNESS_NAME_BYTES];
    const struct amqp_exchange_delete request = {.exchange = write_name(id, name)};

    if (id.token != 0)
        end_try(forwarding->bridge.mover.source, AMQP_EXCHANGE_DELETE, &request,
                forwarding_note_reply);
}

static void make_witness(struct forwarding *forwarding, struct witness *witness)
{
    const struct witness_id id = {witness->id.incarnation, token_generate() | 1};
    char name[WITNESS_NAME_BYTES];
    const struct amqp_exchange_declare declare = declaration(write_name(id, name), false);
    const struct amqp_queue_bind bind = {.queue = witness->queue, .exchange = declare.exchange};

    delete_witness(forwarding, witness->id);
    *witness =
        (struct witness){.id = id, .queue = bind.queue, .listed_ms = UINT64_MAX, .is_new = true};
    forwarding->remote_binds++;
    end_try(forwarding->bridge.mover.source, AMQP_EXCHANGE_DECLARE, &declare,
            forwarding_note_reply);
    ask(forwarding, witness, AMQP_QUEUE_BIND, &bind);
}

/* ---- which witnesses there are ---- */

static void collect_common_queues(struct forwarding *forwarding)
{
    const struct vhost_view *view = catalog_view(forwarding->bridge.plan.vhost);
    struct witnesses *self = &forwarding->witnesses;
    const struct witnesses before = *self;
    const struct queue_record *queue;
    struct hamt_iter iter;

    self->all = mem_alloc((view->queues.count + 1) * sizeof *self->all);
    self->count = 0;
    hamt_iter_init(&iter, &view->queues);
    while (forwarding->stage < FORWARDING_DRAINS_TAP && (queue = view_next_queue(&iter))) {
        const struct witness *known = find_for_queue(&before, queue->ref.incarnation);

        if ((known || queue->bindings_to.count > 0) &&
            forwarding_is_common_queue(forwarding, queue->name))
            self->all[self->count++] =
                known ? *known
                      : (struct witness){.id.incarnation = queue->ref.incarnation,
                                         .queue = str_dup(queue->name)};
    }
    qsort(self->all, self->count, sizeof *self->all, compare_witnesses);
    for (size_t i = 0; i < before.count; i++) {
        if (!find(self, before.all[i].id)) {
            delete_witness(forwarding, before.all[i].id);
            str_free(before.all[i].queue);
        }
    }
    mem_free(before.all);
}

/* The first round takes over the witnesses of an earlier run. */
static void read_listing(struct forwarding *forwarding)
{
    const struct topology *remote = &forwarding->remote;
    struct witness_id id;

    for (uint32_t i = 0; i < remote->bindings.count; i++) {
        const struct topology_binding *binding = &remote->bindings.all[i];
        struct witness *witness = read_name(binding->source, &id)
                                      ? find_for_queue(&forwarding->witnesses, id.incarnation)
                                      : NULL;

        if (!witness || !str_equals(witness->queue, binding->destination))
            continue;
        if (witness->id.token == 0 && forwarding->rounds == 0)
            witness->id = id;
        if (witness->id.token == id.token)
            witness->listed_ms = remote->began_ms;
    }
    for (size_t i = 0; i < remote->exchanges.count; i++)
        if (read_name(remote->exchanges.all[i].name, &id) && !find(&forwarding->witnesses, id))
            delete_witness(forwarding, id);
}

void witnesses_update(struct forwarding *forwarding, bool is_listing_new)
{
    collect_common_queues(forwarding);
    if (is_listing_new)
        read_listing(forwarding);
    for (size_t i = 0; i < forwarding->witnesses.count; i++) {
        struct witness *witness = &forwarding->witnesses.all[i];

        witness->is_new = false;
        if ((witness->listed_ms < forwarding->remote.began_ms ||
             (is_listing_new && witness->is_lost)) &&
            !topology_is_down(&forwarding->remote, witness->queue))
            make_witness(forwarding, witness);
    }
    forwarding_wake_retries(forwarding);
}

bool witnesses_is_new(const struct forwarding *forwarding, struct str queue)
{
    const struct queue_record *record =
        view_find_queue(catalog_view(forwarding->bridge.plan.vhost), queue);
    const struct witness *witness =
        record ? find_for_queue(&forwarding->witnesses, record->ref.incarnation) : NULL;

    return witness && witness->is_new;
}

void witnesses_clear(struct witnesses *self)
{
    for (size_t i = 0; i < self->count; i++)
        str_free(self->all[i].queue);
    mem_free(self->all);
    mem_free(self->requests.items);
    mem_free(self->list);
    *self = (struct witnesses){0};
}

/* ---- the witnesses of a message ---- */

struct str witnesses_list(struct forwarding *forwarding, const struct message_draft *message)
{
    struct route_result *route = &bridge_broker(&forwarding->bridge)->route;
    struct witnesses *self = &forwarding->witnesses;
    struct publication publication;
    struct writer w;

    if (self->count == 0 || !forwarding_read_address(message, &publication))
        return STR("");
    forwarding_route_here(&forwarding->bridge, &publication, route);
    ARRAY_RESERVE(self->list, self->list_capacity,
                  (route->count + 1) * (sizeof(struct witness_id) + 1 + UINT8_MAX), 1);
    w = writer_of(self->list, self->list_capacity);
    for (uint32_t i = 0; i < route->count; i++) {
        const struct witness *witness = find_for_queue(self, route->queues[i].incarnation);

        if (witness) {
            writer_u64(&w, witness->id.incarnation);
            writer_u64(&w, witness->id.token);
            writer_shortstr(&w, witness->queue);
        }
    }
    return writer_text(&w);
}

static struct witness_id read_item(struct cursor *list, struct str *queue)
{
    struct witness_id id;

    id.incarnation = cursor_u64(list);
    id.token = cursor_u64(list);
    *queue = cursor_shortstr(list);
    return id;
}

enum witness_verdict witnesses_ask(struct forwarding *forwarding, struct cursor *list,
                                   uint64_t answered_ns, struct str *queue)
{
    struct witness *witness = find(&forwarding->witnesses, read_item(list, queue));

    if (witness && witness->stood_ns > answered_ns)
        return WITNESS_STANDS;
    if (!witness || witness->is_lost)
        return WITNESS_LOST;
    if (witness->asked_ns <= answered_ns) {
        char name[WITNESS_NAME_BYTES];
        const struct amqp_exchange_declare probe = declaration(write_name(witness->id, name), true);

        witness->asked_ns = clock_mono_ns();
        ask(forwarding, witness, AMQP_EXCHANGE_DECLARE, &probe);
    }
    return WITNESS_PENDING;
}

void witnesses_require(struct end *end, struct str list)
{
    for (struct cursor in = cursor_of_str(list); !end->is_closed && cursor_left(&in) > 0;) {
        char name[WITNESS_NAME_BYTES];
        struct str queue;
        const struct amqp_exchange_declare probe =
            declaration(write_name(read_item(&in, &queue), name), true);

        end_ask(end, AMQP_EXCHANGE_DECLARE, &probe, NULL);
    }
}
