/* SPDX-License-Identifier: Apache-2.0 */
/* One request is under way at a time. If anything fails, queues lose their witnesses, which risks only duplicates. */
#include "links/run/witnesses.h"

#include "base/mem.h"
#include "broker/state/names.h"
#include "links/run/forwarding.h"
#include "links/run/host.h"

#include <stdio.h>
#include <stdlib.h>

#define POLL_MS 500U
#define HOLD_MS 10000U
/* RabbitMQ 3 and 4 write a message at most 200 ms after the queue has taken it. */
#define WRITE_MS 1000U
#define RETRY_MS 30000U
/* A queue tries its other consumers first, and federation fetches nothing for a negative priority. */
#define PRIORITY (-2000)
#define PROBE_TAG MIGRATION_NAME ".probe"
#define ARGUMENTS_BYTES 128U

/* A count on the publishing channel shows that the messages have reached the queue's process, but it overtakes them
 * there. A new consumer overtakes nothing. So one shows that the queue has taken the messages, and a later one that
 * it has served its timer for writing. */
enum witness_question { QUESTION_NONE, QUESTION_ARRIVED, QUESTION_TAKEN, QUESTION_WRITTEN };

struct witness {
    struct str queue; /* heap */
    bool is_wanted;
    bool is_left_alone;
    enum witness_question question;
    uint64_t earliest_ms; /* for the next attempt to consume */
    uint64_t since_tag;   /* It was there before all later deliveries were published. */
    uint64_t asked_ms;
    uint64_t taken_ms;
    uint64_t written_ms; /* The queue has written what was published before this time. */
    char consumer_tag[sizeof MIGRATION_NAME + 32]; /* empty if there is no consumer */
};

static uint64_t now_ms(const struct witnesses *self)
{
    return bridge_broker(self->bridge)->shard->now_ms;
}

static void run_in(struct witnesses *self, uint32_t ms)
{
    timer_start(&bridge_broker(self->bridge)->shard->timers, &self->timer, now_ms(self) + ms);
}

/* ---- the list ---- */

static int compare_with_name(const void *name, const void *witness)
{
    return str_compare(*(const struct str *)name, ((const struct witness *)witness)->queue);
}

static struct witness *find(const struct witnesses *self, struct str queue)
{
    if (self->count == 0)
        return NULL;
    return bsearch(&queue, self->all, self->count, sizeof *self->all, compare_with_name);
}

static void free_list(struct witnesses *self)
{
    for (size_t i = 0; i < self->count; i++)
        str_free(self->all[i].queue);
    mem_free(self->all);
}

/* A consumer keeps its queue from expiring. For a common queue, the shovel does that anyway. */
static bool needs_witness(const struct forwarding *forwarding, struct str name)
{
    const struct topology_object *queue = topology_find(&forwarding->remote.queues, name);

    return queue->is_lasting && queue->is_classic && !queue->is_down &&
           !queue->has_single_consumer && !queue->is_auto_delete && !queue->is_mirrored &&
           (!queue->expires || forwarding_is_common_queue(forwarding, name));
}

static void follow_snapshot(struct witnesses *self, const struct forwarding *forwarding)
{
    const struct topology *remote = &forwarding->remote;
    struct witness *all = mem_alloc_zero((remote->queues.count + 1) * sizeof *all);

    for (size_t i = 0; i < remote->queues.count; i++) {
        const struct witness *known = find(self, remote->queues.all[i].name);
        if (known)
            all[i] = *known;
        all[i].queue = str_dup(remote->queues.all[i].name);
        all[i].is_wanted = false;
    }
    free_list(self);
    self->all = all;
    self->count = remote->queues.count;
    self->snapshot_ms = remote->began_ms;
    for (uint32_t i = 0; i < remote->bindings.count; i++) {
        struct witness *witness = find(self, remote->bindings.all[i].destination);
        if (witness && !remote->bindings.all[i].is_to_exchange)
            witness->is_wanted = needs_witness(forwarding, witness->queue);
    }
}

/* ---- the channel ---- */

static void close_channel(struct witnesses *self)
{
    if (self->end)
        end_close(self->end);
    self->end = NULL;
    self->is_ready = self->is_prefetch_used = false;
    for (size_t i = 0; i < self->count; i++)
        self->all[i].consumer_tag[0] = '\0';
}

static void give_up(void *context, const char *reason)
{
    struct witnesses *self = context;

    log_warn("the other broker's classic queues cannot be watched, so a nack may repeat a "
             "forwarded message in them; move subscribers before their publishers",
             "vhost='%.*s' error='%s'", STR_ARG(self->bridge->plan.vhost->name), reason);
    self->is_unsupported = true;
    close_channel(self);
    run_in(self, 0);
}

static void on_failed(void *context, struct end *end, const char *reason)
{
    struct witnesses *self = context;

    (void)end;
    if (self->is_ready)
        close_channel(self);
    else
        give_up(self, reason);
}

static void on_flow(void *context)
{
    (void)context;
}

static void on_cancelled(void *context, struct str consumer_tag)
{
    struct witnesses *self = context;

    for (size_t i = 0; i < self->count; i++) {
        if (str_equals(str_from_c(self->all[i].consumer_tag), consumer_tag)) {
            self->all[i].consumer_tag[0] = '\0';
            self->all[i].earliest_ms = now_ms(self) + POLL_MS;
        }
    }
}

static void on_ready(void *context, const struct end_reply *reply)
{
    struct witnesses *self = context;

    (void)reply;
    self->is_ready = true;
    run_in(self, 0);
}

static void consume_own_queue(struct witnesses *self, struct end *end, struct str consumer_tag)
{
    const struct amqp_basic_consume request = {.queue = str_from_c(self->own_queue),
                                               .consumer_tag = consumer_tag};

    end_ask(end, AMQP_BASIC_CONSUME, &request, NULL);
}

/* A second consumer of the own queue tests the limit, before any application's queue depends on it. */
static void on_delivered(void *context, struct parcel *parcel, uint64_t tag)
{
    struct witnesses *self = context;
    struct end *end = self->end;

    (void)parcel;
    (void)tag;
    if (self->is_prefetch_used) {
        give_up(self, "it does not permit global QoS");
        return;
    }
    self->is_prefetch_used = true;
    consume_own_queue(self, end, STR(MIGRATION_NAME ".test"));
    end_count(end, str_from_c(self->own_queue), on_ready);
}

static void on_declared(void *context, const struct end_reply *reply)
{
    struct witnesses *self = context;
    struct end *end = self->end;
    const struct parcel empty = forwarding_empty_message(str_from_c(self->own_queue));

    (void)reply;
    end->ops->publish(end, &empty);
    end->ops->publish(end, &empty);
    consume_own_queue(self, end, STR(MIGRATION_NAME));
}

static void open_channel(struct witnesses *self)
{
    static const struct end_events events = {.delivered = on_delivered,
                                             .cancelled = on_cancelled,
                                             .flow = on_flow,
                                             .failed = on_failed,
                                             .stuck = give_up};
    const struct end_owner owner = {&self->bridge->host->site, &events, self};
    struct amqp_queue_declare declare = {.exclusive = true, .auto_delete = true};
    uint8_t arguments[ARGUMENTS_BYTES];
    struct writer w = writer_of(arguments, sizeof arguments);
    char why[END_ERROR_MAX];
    struct end *end = bridge_open_beside_destination(self->bridge, &owner, why);

    if (!end) {
        give_up(self, why);
        return;
    }
    self->end = end;
    snprintf(self->own_queue, sizeof self->own_queue, MIGRATION_NAME ".witnesses.%llx",
             (unsigned long long)token_generate());
    table_put_longstr(&w, STR("x-queue-type"), STR("classic"));
    table_put_i32(&w, STR("x-consumer-timeout"), INT32_MAX);
    declare.queue = str_from_c(self->own_queue);
    declare.arguments = writer_text(&w);
    end_ask(end, AMQP_BASIC_QOS, &(struct amqp_basic_qos){.prefetch_count = 1, .global = true},
            NULL);
    end_ask(end, AMQP_QUEUE_DECLARE, &declare, on_declared);
}

/* ---- requests ---- */

/* RabbitMQ has answered our basic.consume, and closes the channel if it refuses. After ACCESS_REFUSED we never try
 * again, because our consumer would lock out the queue's exclusive consumer when that reconnects. */
static void on_placed(void *context, const struct end_reply *reply)
{
    struct witnesses *self = context;
    struct witness *witness = &self->all[self->current];

    witness->since_tag = self->hold_ends_ms != 0 ? 0 : self->last_tag;
    if (reply->code != 0) {
        witness->earliest_ms =
            reply->code == AMQP_ACCESS_REFUSED ? UINT64_MAX : now_ms(self) + RETRY_MS;
        close_channel(self);
    }
    run_in(self, 0);
}

static void consume(struct end *end, struct str queue, struct str consumer_tag, end_replied *then)
{
    uint8_t arguments[ARGUMENTS_BYTES];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct amqp_basic_consume request = {.queue = queue, .consumer_tag = consumer_tag};

    table_put_i32(&w, STR("x-priority"), PRIORITY);
    table_put_bool(&w, STR("x-cancel-on-ha-failover"), true);
    request.arguments = writer_text(&w);
    end_try(end, AMQP_BASIC_CONSUME, &request, then);
}

static void place(struct witnesses *self, struct witness *witness)
{
    witness->since_tag = UINT64_MAX;
    witness->question = QUESTION_NONE;
    snprintf(witness->consumer_tag, sizeof witness->consumer_tag, MIGRATION_NAME ".witness.%llu",
             (unsigned long long)++self->serial);
    consume(self->end, witness->queue, str_from_c(witness->consumer_tag), on_placed);
}

static void on_removed(void *context, const struct end_reply *reply)
{
    struct witnesses *self = context;

    (void)reply;
    self->all[self->current].consumer_tag[0] = '\0';
    run_in(self, 0);
}

static void on_counted(void *context, const struct end_reply *reply)
{
    const struct bridge *bridge = context;
    struct witnesses *self = forwarding_witnesses(bridge->host, bridge->plan.vhost);

    (void)reply;
    if (!self || !self->awaits_count)
        return;
    self->awaits_count = false;
    self->all[self->current].question = QUESTION_TAKEN;
    run_in(self, 0);
}

static void count_behind_messages(struct witnesses *self, struct witness *witness)
{
    witness->asked_ms = now_ms(self);
    self->awaits_count = true;
    end_count(self->bridge->mover.destination, witness->queue, on_counted);
}

/* If a restarted queue has answered the probe, the witness was cancelled before this reply. */
static void on_probe_removed(void *context, const struct end_reply *reply)
{
    struct witnesses *self = context;
    struct witness *witness = &self->all[self->current];

    (void)reply;
    if (witness->question == QUESTION_TAKEN) {
        witness->taken_ms = now_ms(self);
        witness->question = QUESTION_WRITTEN;
    } else {
        witness->written_ms = witness->asked_ms;
        witness->question = QUESTION_NONE;
    }
    run_in(self, 0);
}

static void on_probed(void *context, const struct end_reply *reply)
{
    struct witnesses *self = context;
    const struct amqp_basic_cancel cancel = {.consumer_tag = STR(PROBE_TAG)};

    if (reply->code == 0)
        end_ask(self->end, AMQP_BASIC_CANCEL, &cancel, on_probe_removed);
    else
        close_channel(self);
}

static bool is_question_due(const struct witnesses *self, const struct witness *witness)
{
    if (witness->question == QUESTION_WRITTEN)
        return now_ms(self) >= witness->taken_ms + WRITE_MS;
    return witness->question != QUESTION_NONE;
}

/* A queue that is gone would close the channel, so only a snapshot after a cancellation may want it again. */
static bool needs_request(const struct witnesses *self, const struct witness *witness)
{
    if (witness->consumer_tag[0])
        return is_question_due(self, witness) || witness->is_left_alone;
    return witness->is_wanted && !witness->is_left_alone &&
           witness->earliest_ms <= self->snapshot_ms;
}

static void send_request(struct witnesses *self, struct witness *witness)
{
    const struct amqp_basic_cancel cancel = {.consumer_tag = str_from_c(witness->consumer_tag)};

    if (!self->end)
        open_channel(self);
    else if (!witness->consumer_tag[0])
        place(self, witness);
    else if (witness->is_left_alone)
        end_ask(self->end, AMQP_BASIC_CANCEL, &cancel, on_removed);
    else if (witness->question == QUESTION_ARRIVED)
        count_behind_messages(self, witness);
    else
        consume(self->end, witness->queue, STR(PROBE_TAG), on_probed);
}

/* Returns false if there is nothing to do. */
static bool work(struct witnesses *self)
{
    const struct forwarding *forwarding =
        forwarding_find(self->bridge->host, self->bridge->plan.vhost);

    if (self->awaits_count || (self->end && (!self->is_ready || self->end->is_asking)))
        return true;
    if (forwarding && forwarding->remote.began_ms != self->snapshot_ms)
        follow_snapshot(self, forwarding);
    for (size_t i = 0; i < self->count && !self->is_unsupported; i++) {
        self->current = (self->current + 1) % self->count;
        if (needs_request(self, &self->all[self->current])) {
            send_request(self, &self->all[self->current]);
            return true;
        }
    }
    return false;
}

static void on_timer(struct timer *timer)
{
    struct witnesses *self = CONTAINER_OF(timer, struct witnesses, timer);
    bool is_busy;

    run_in(self, POLL_MS);
    is_busy = work(self);
    if (self->hold_ends_ms == 0 || (is_busy && now_ms(self) < self->hold_ends_ms))
        return;
    self->hold_ends_ms = 0;
    self->bridge->mover.holds--;
    mover_update_flow(&self->bridge->mover);
}

/* ---- for the owner ---- */

void witnesses_note_message(struct witnesses *self, struct bridge *bridge, uint64_t tag)
{
    self->last_tag = tag;
    if (self->bridge || bridge->mover.destination->is_local)
        return;
    self->bridge = bridge;
    self->hold_ends_ms = now_ms(self) + HOLD_MS;
    bridge->mover.holds++;
    timer_init(&self->timer, on_timer);
    run_in(self, 0);
}

enum testimony witnesses_ask(struct witnesses *self, struct str queue, uint64_t tag,
                             uint64_t until_ms)
{
    struct witness *witness = find(self, queue);

    if (!witness || !witness->consumer_tag[0] || tag <= witness->since_tag)
        return TESTIMONY_NONE;
    if (witness->written_ms >= until_ms)
        return TESTIMONY_UNBROKEN;
    if (witness->question == QUESTION_NONE) {
        witness->question = QUESTION_ARRIVED;
        run_in(self, 0);
    }
    return TESTIMONY_PENDING;
}

bool witnesses_watch(const struct witnesses *self, struct str queue)
{
    const struct witness *witness = find(self, queue);

    return witness && witness->consumer_tag[0];
}

void witnesses_leave_alone(struct witnesses *self, struct str queue, bool is_left_alone)
{
    struct witness *witness = find(self, queue);

    if (!witness || witness->is_left_alone == is_left_alone)
        return;
    witness->is_left_alone = is_left_alone;
    run_in(self, 0);
}

void witnesses_clear(struct witnesses *self)
{
    if (self->bridge) {
        timer_stop(&bridge_broker(self->bridge)->shard->timers, &self->timer);
        self->bridge->mover.holds -= self->hold_ends_ms != 0;
        close_channel(self);
        free_list(self);
    }
    *self = (struct witnesses){0};
}
