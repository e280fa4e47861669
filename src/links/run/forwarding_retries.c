/* SPDX-License-Identifier: Apache-2.0 */
/* A nack does not name its queue, and it replaces the confirms of all the message's other queues. So each queue gets
 * the message again, unless other confirms prove that it has the message. A duplicate does less harm than a loss. */
#include "links/run/forwarding_retries.h"

#include "base/mem.h"
#include "broker/control/draft.h"
#include "broker/session/deliver.h"
#include "broker/session/outbox_confirms.h"
#include "links/run/retry_targets.h"

#define POLL_MS 100U
#define REST_MAX_MS 5000U
/* A replicated queue has this long after a nack to confirm a later message. */
#define VOUCHER_MS 10000U
/* RabbitMQ may list a queue for a moment after a nack that its deletion has caused, or nack a moment later. */
#define DEPARTURE_MS 1000U
/* A fence may have been refused or purged, so it is sent again after this time. */
#define FENCE_MS 5000U
#define JUDGED_PER_TURN 256U
/* A late message becomes one copy for each queue. No more are made while this much is unconfirmed. */
#define COPIES_BYTES_MAX (8U << 20)
/* A forwarding that is not back after this time has probably moved to another node. */
#define ORPHAN_MS 5000U

/* The bytes of the message follow it. */
struct kept_message {
    struct list link;
    uint64_t tag;
    uint64_t answered_ms;
    uint64_t answered_ns;
    bool may_be_late; /* The next count of the outbox decides. */
    bool is_late;
    struct str witnesses; /* those that have not been heard yet */
    enum mover_answer answer;
    struct retry_targets targets;
    struct message_draft draft;
};

static struct kept_message *message_of(struct list *link)
{
    return CONTAINER_OF(link, struct kept_message, link);
}

static struct shard *shard_of(const struct retries *self)
{
    return bridge_broker(self->bridge)->shard;
}

static void run_in(struct retries *self, uint32_t ms)
{
    timer_start(&shard_of(self)->timers, &self->timer, shard_of(self)->now_ms + ms);
}

void retries_wake(struct retries *self)
{
    run_in(self, 0);
}

static void move_to(struct list *list, struct kept_message *message)
{
    list_remove(&message->link);
    list_push_back(list, &message->link);
}

static void free_message(struct kept_message *message)
{
    list_remove(&message->link);
    retry_targets_clear(&message->targets);
    mem_free(message);
}

/* ---- which queues may lack the message ---- */

/* Returns true if a message may be under way whose publisher has its confirm. */
static bool is_stalled(const struct retries *self)
{
    const struct mover *mover = &self->bridge->mover;
    uint64_t now_ms = shard_of(self)->now_ms;

    return now_ms >= self->sent_after_ms + OUTBOX_PROMISE_MS ||
           (mover->pending > 0 && now_ms >= mover_oldest(mover)->promised_ms);
}

/* Deliveries from before this answer may be handed over later in the turn, so only the count before it is proof. */
static void on_outbox_counted(void *bridge, const struct end_reply *reply)
{
    struct retries *self = retries_of(bridge);

    self->has_late_messages = reply->consumer_count >= OUTBOX_LATE_CONSUMERS;
    if (self->has_late_messages)
        self->late_ms = self->asked_ms;
    else if (reply->consumer_count > 0)
        self->timely_ms = self->asked_ms;
    if (is_stalled(self) || (reply->message_count > 0 && !self->is_flowing))
        self->behind_ms = shard_of(self)->now_ms;
    self->is_flowing = false;
    if (self->bridge->mover.source->is_paused)
        return;
    self->sent_after_ms = self->counted_ms;
    self->counted_ms = self->asked_ms;
}

void retries_count_outbox(struct retries *self)
{
    if (self->bridge->mover.source->is_asking)
        return;
    self->asked_ms = shard_of(self)->now_ms;
    end_count(self->bridge->mover.source, STR(OUTBOX_QUEUE), on_outbox_counted);
}

bool retries_are_behind(const struct retries *self, const struct forwarding *forwarding)
{
    return self->has_late_messages || !list_is_empty(&self->answered) ||
           !list_is_empty(&self->owed) ||
           forwarding_snapshot(forwarding, 1)->began_ms <= self->behind_ms || is_stalled(self) ||
           shard_of(self)->now_ms < self->behind_ms + OUTBOX_PROMISE_MS;
}

/* Routing by a snapshot is slow, so a confirm is checked only if there is a reason. */
static bool has_reason_for_doubt(const struct forwarding *forwarding)
{
    for (unsigned age = 0; age < FORWARDING_SNAPSHOTS; age++)
        if (forwarding_snapshot(forwarding, age)->has_down_queue)
            return true;
    return forwarding->has_local_detour;
}

/* While the publisher has no confirm, a binding that was deleted is owed nothing. */
static bool doubts_confirm(const struct retries *self, const struct parcel *parcel)
{
    const struct forwarding *forwarding =
        forwarding_find(self->bridge->host, self->bridge->plan.vhost);
    struct retry_targets targets;
    bool has_targets;

    if (shard_of(self)->now_ms >= parcel->promised_ms)
        return true;
    if (!forwarding)
        return !self->trusts_confirms;
    if (!forwarding->remote.has_down_queue && !forwarding->has_local_detour)
        return false;
    targets = retry_targets_find(forwarding, &parcel->message, MOVER_CONFIRMED, 0, false);
    has_targets = targets.count > 0;
    retry_targets_clear(&targets);
    return has_targets;
}

/* Returns false if that needs another count. The outbox still has the message, so a later count speaks for it. */
static bool find_lateness(const struct retries *self, struct kept_message *message)
{
    if (!message->may_be_late || self->timely_ms > message->answered_ms)
        return true;
    message->is_late = self->late_ms > message->answered_ms;
    return message->is_late;
}

/* Returns false, and forgets the message's targets, while the queue for the copy does not exist. */
static bool keep_copy_if_unproven(struct forwarding *forwarding, struct kept_message *message)
{
    if (!message->is_late || retry_targets_has_bcc(&message->draft) ||
        retry_targets_are_complete(&message->targets, forwarding, &message->draft))
        return true;
    if (!forwarding_want_unproven_queue(forwarding)) {
        retry_targets_clear(&message->targets);
        return false;
    }
    retry_targets_add_here(&message->targets, STR(FORWARDING_UNPROVEN));
    log_warn_rarely("a forwarded message may have missed a queue, so a copy is kept; republish it "
                    "if it is missing",
                    "vhost='%.*s' exchange='%.*s' queue='" FORWARDING_UNPROVEN "'",
                    STR_ARG(forwarding->bridge.plan.vhost->name), STR_ARG(message->draft.exchange));
    return true;
}

/* Returns false if that needs another round. */
static bool find_targets(struct forwarding *forwarding, struct kept_message *message)
{
    unsigned newer = 0;

    while (newer < FORWARDING_SNAPSHOTS &&
           forwarding_snapshot(forwarding, newer)->began_ms > message->answered_ms)
        newer++;
    if (newer > 0 && (message->answer != MOVER_CONFIRMED || message->is_late ||
                      has_reason_for_doubt(forwarding)))
        message->targets = retry_targets_find(forwarding, &message->draft, message->answer,
                                              newer - 1, message->is_late);
    return newer > 0 && keep_copy_if_unproven(forwarding, message);
}

/* ---- evidence ---- */

static bool may_have_refused(const struct forwarding *forwarding, struct str name)
{
    for (unsigned age = 0; age < FORWARDING_SNAPSHOTS; age++) {
        const struct topology_object *queue =
            topology_find(&forwarding_snapshot(forwarding, age)->queues, name);
        if (queue && topology_queue_may_refuse(queue))
            return true;
    }
    return false;
}

static void warn_of_duplicates(const struct forwarding *forwarding,
                               const struct kept_message *message)
{
    log_warn_rarely(
        "a forwarded message is sent again, and some queues may get it twice; "
        "look for a queue of the other broker that is full, down or deleted, or for a stall",
        "vhost='%.*s' exchange='%.*s'", STR_ARG(forwarding->bridge.plan.vhost->name),
        STR_ARG(message->draft.exchange));
}

static enum testimony ask_markers(const struct retries *self, uint64_t tag)
{
    if (tag <= self->first_marked_tag)
        return TESTIMONY_NONE;
    return tag <= self->last_marked_tag ? TESTIMONY_UNBROKEN : TESTIMONY_PENDING;
}

static enum testimony ask_vouchers(const struct retries *self, const struct forwarding *forwarding,
                                   const struct kept_message *message, struct str queue)
{
    enum testimony testimony = vouchers_ask(&self->vouchers, queue, message->tag);
    bool is_overdue = forwarding->remote.began_ms > message->answered_ms + VOUCHER_MS;

    return testimony == TESTIMONY_PENDING && is_overdue ? TESTIMONY_NONE : testimony;
}

/* On a single node, a classic queue without a limit misses a message only by a crash. If that crash would also have
 * lost the message after a confirm, a confirm would promise no more than this nack. */
static enum testimony ask_departures(const struct forwarding *forwarding,
                                     const struct kept_message *message,
                                     const struct topology_object *queue)
{
    struct content_props props;

    if (forwarding->remote.nodes.count != 1 ||
        content_props_parse(message->draft.properties, &props) != 0 ||
        (queue->home.len > 0 && content_is_persistent(&props)))
        return TESTIMONY_NONE;
    if (forwarding->departure_ms + DEPARTURE_MS >= message->answered_ms)
        return TESTIMONY_UNBROKEN;
    return forwarding->remote.began_ms > message->answered_ms + DEPARTURE_MS ? TESTIMONY_NONE
                                                                             : TESTIMONY_PENDING;
}

/* A classic queue, and any queue of a TokkiMQ, may have missed the message and still confirm the next one. */
static enum testimony find_evidence(const struct retries *self, const struct forwarding *forwarding,
                                    const struct kept_message *message,
                                    const struct retry_target *target)
{
    const struct topology_object *queue = topology_find(&forwarding->remote.queues, target->queue);

    if (!queue || self->bridge->mover.destination->is_tokkimq ||
        may_have_refused(forwarding, target->queue))
        return TESTIMONY_NONE;
    if (queue->is_classic)
        return ask_departures(forwarding, message, queue);
    if (str_equals(target->queue, STR(FORWARDING_TAP)))
        return ask_markers(self, message->tag);
    return ask_vouchers(self, forwarding, message, target->queue);
}

static void weigh_evidence(struct retries *self, struct forwarding *forwarding,
                           const struct kept_message *message, struct retry_target *target)
{
    enum testimony testimony = find_evidence(self, forwarding, message, target);

    target->awaits_evidence = testimony == TESTIMONY_PENDING;
    target->is_done = testimony == TESTIMONY_UNBROKEN;
    if (testimony == TESTIMONY_PENDING)
        forwarding_hurry(forwarding);
    else if (testimony == TESTIMONY_NONE)
        warn_of_duplicates(forwarding, message);
}

static bool needs_marker(const struct retries *self, const struct retry_target *target)
{
    return target->awaits_evidence && str_equals(target->queue, STR(FORWARDING_TAP)) &&
           shard_of(self)->now_ms >= self->marker_sent_ms + POLL_MS;
}

/* The bridge may fail in here, which frees all messages. */
static void send_marker(struct retries *self)
{
    const struct parcel marker = {.message = {STR(""), STR(FORWARDING_TAP), STR("\0\0"), STR("")},
                                  .is_mandatory = true};

    self->awaits_marker = true;
    self->marker_tag = self->last_tag;
    self->marker_sent_ms = shard_of(self)->now_ms;
    mover_forward(&self->bridge->mover, &marker, MOVER_NO_TAG);
}

bool retries_send_fences(struct retries *self, struct forwarding *forwarding)
{
    const struct unbindings *unbindings = &forwarding->unbindings;
    struct mover *mover = &self->bridge->mover;
    uint64_t now_ms = shard_of(self)->now_ms;

    unbindings_update(forwarding);
    if (unbindings->deleted.count == 0 ||
        (self->fence == unbindings->last_fence &&
         (now_ms < self->fence_ms + FENCE_MS || is_stalled(self))))
        return true;
    self->fence = unbindings->last_fence;
    self->fence_ms = now_ms;
    forwarding_await_bindings(forwarding, self->bridge);
    for (unsigned i = 0; i < FENCE_PRIORITIES && mover->has_destination; i++) {
        uint8_t room[FENCE_BYTES];
        struct parcel fence =
            unbindings_make_fence(unbindings, i > 0, writer_of(room, sizeof room));

        fence.promised_ms = self->sent_after_ms + OUTBOX_PROMISE_MS;
        mover_forward(mover, &fence, MOVER_NO_TAG);
    }
    return mover->has_destination;
}

bool retries_note_message(struct retries *self, struct forwarding *forwarding,
                          struct parcel *parcel, uint64_t tag)
{
    const struct message_draft *message = &parcel->message;
    const struct mover *mover = &self->bridge->mover;

    parcel->promised_ms = parcel->is_redelivered ? 0 : self->sent_after_ms + OUTBOX_PROMISE_MS;
    self->is_flowing = !parcel->is_redelivered;
    if (!retries_send_fences(self, forwarding))
        return false;
    if (message->exchange.len == 0)
        return true;
    if (retry_targets_has_bcc(message) || (parcel->is_redelivered && self->has_late_messages &&
                                           retry_targets_are_known(forwarding, message))) {
        parcel->is_late = parcel->is_unroutable = true;
        return true;
    }
    forwarding_mirror_changes(forwarding);
    parcel->witnesses = witnesses_list(forwarding, message);
    if (mover->destination->is_tokkimq)
        return mover->has_destination;
    if (self->first_marked_tag == UINT64_MAX && !self->awaits_marker && !self->in_flight)
        send_marker(self);
    if (!mover->has_destination)
        return false;
    self->last_tag = tag;
    vouchers_note_message(&self->vouchers, forwarding, mover, message, tag);
    return true;
}

/* ---- sending again ---- */

static struct str first_stop(const struct retry_target *target)
{
    return target->way == RETRY_HERE_BY_NAME ? STR(FORWARDING_TAP) : target->queue;
}

static void write_address(struct writer *headers, const struct message_draft *draft,
                          struct str old_headers, const struct retry_target *target)
{
    struct table_value copies;

    table_put_longstr(headers, STR(RETRY_EXCHANGE_HEADER), draft->exchange);
    table_put_longstr(headers, STR(RETRY_KEY_HEADER), draft->routing_key);
    if (table_find(old_headers, STR("CC"), &copies))
        table_put(headers, STR(RETRY_COPIES_HEADER), &copies);
    if (target->way == RETRY_HERE_BY_NAME)
        table_put_longstr(headers, STR(RETRY_QUEUE_HEADER), target->queue);
    else if (target->way == RETRY_HERE_BY_ADDRESS)
        table_put_bool(headers, STR(RETRY_UNROUTED_HEADER), true);
}

/* The default exchange reaches a queue by a BCC header too, which lets the message keep its routing key. */
static void address_to(struct message_draft *draft, struct rewrite *rewrite,
                       const struct topology *remote, const struct retry_target *target)
{
    struct str old_headers = rewrite->props.headers;
    struct str queue = first_stop(target);

    rewrite_remove_headers(rewrite, STR("CC BCC " RETRY_HEADERS));
    if (str_equals(queue, STR(FORWARDING_TAP))) {
        write_address(&rewrite->headers, draft, old_headers, target);
        draft->routing_key = queue;
    } else if (topology_find(&remote->queues, draft->routing_key) ||
               str_starts_with(draft->routing_key, STR(REPLY_TO_PREFIX))) {
        draft->routing_key = queue;
    } else {
        size_t mark = table_begin_nested(&rewrite->headers, STR("BCC"), 'A');
        array_put_longstr(&rewrite->headers, queue);
        table_end(&rewrite->headers, mark);
    }
    draft->exchange = STR("");
    draft->properties = rewrite_finish(rewrite);
}

/* The bridge may fail in here, which frees the message. */
static void send_again(struct retries *self, const struct topology *remote,
                       struct kept_message *message, struct retry_target *target)
{
    struct parcel parcel = {.message = message->draft, .is_mandatory = true};

    if (!bridge_begin_rewrite(self->bridge, &parcel, 0))
        return;
    if (target->way != RETRY_BY_ADDRESS)
        address_to(&parcel.message, &self->bridge->rewrite, remote, target);
    if (target->is_sent) {
        parcel.target = target;
    } else {
        self->in_flight = target;
        self->in_flight_message = message;
    }
    mover_forward(&self->bridge->mover, &parcel, MOVER_NO_TAG);
}

static bool needs_retry(const struct topology *remote, const struct retry_target *target)
{
    return !target->is_done && !target->awaits_evidence &&
           !topology_is_down(remote, first_stop(target));
}

/* A deleted tap is declared again. */
static bool is_gone(const struct topology *remote, const struct retry_target *target)
{
    return !str_equals(first_stop(target), STR(FORWARDING_TAP)) &&
           !topology_find(&remote->queues, target->queue);
}

/* If the other broker has deleted a common queue, this broker's copy is still owed the message. */
static void note_if_gone(const struct forwarding *forwarding, struct retry_target *target)
{
    if (target->is_done || !is_gone(&forwarding->remote, target))
        return;
    if (target->way == RETRY_BY_NAME && !target->is_only_there &&
        view_find_queue(catalog_view(forwarding->bridge.plan.vhost), target->queue))
        *target = (struct retry_target){.queue = target->queue, .way = RETRY_HERE_BY_NAME};
    else
        target->is_done = true;
}

/* Returns true if it has sent something, after which the message may be freed. */
static bool serve_target(struct retries *self, struct forwarding *forwarding,
                         struct kept_message *message, struct retry_target *target)
{
    note_if_gone(forwarding, target);
    if (target->is_done || target->due_ms > shard_of(self)->now_ms)
        return false;
    if (target->awaits_evidence)
        weigh_evidence(self, forwarding, message, target);
    if (needs_marker(self, target))
        send_marker(self);
    else if (needs_retry(&forwarding->remote, target))
        send_again(self, &forwarding->remote, message, target);
    else
        return false;
    return true;
}

static void acknowledge(struct retries *self, struct kept_message *message)
{
    mover_ack_handed_over(&self->bridge->mover, &message->draft, message->tag);
    free_message(message);
}

/* Acknowledges each outbox message that has reached all its queues. Returns as soon as it sends a retry or marker. */
static void serve_oldest(struct retries *self, struct forwarding *forwarding)
{
    LIST_FOR_EACH_SAFE (link, &self->owed) {
        struct kept_message *message = message_of(link);
        bool is_done = true;

        for (uint32_t i = 0; i < message->targets.count; i++)
            if (message->targets.all[i].is_sent)
                return;
        for (uint32_t i = 0; i < message->targets.count; i++) {
            if (serve_target(self, forwarding, message, &message->targets.all[i]))
                return;
            is_done &= message->targets.all[i].is_done;
        }
        if (is_done)
            acknowledge(self, message);
        if (!self->bridge->mover.has_source)
            return;
    }
}

/* A whole backlog may be late, so its first copies do not wait for each other. */
static void send_copies(struct retries *self, const struct forwarding *forwarding,
                        struct kept_message *message)
{
    if (message->answer != MOVER_RETURNED)
        warn_of_duplicates(forwarding, message);
    for (uint32_t i = 0; self->bridge->mover.has_source && i < message->targets.count; i++) {
        struct retry_target *target = &message->targets.all[i];

        note_if_gone(forwarding, target);
        target->is_sent =
            target->way != RETRY_BY_ADDRESS && needs_retry(&forwarding->remote, target);
        if (target->is_sent)
            send_again(self, &forwarding->remote, message, target);
    }
}

/* All targets are known. `forwarding` may be NULL. */
static void begin_serving(struct retries *self, const struct forwarding *forwarding,
                          struct kept_message *message)
{
    if (message->targets.count == 0) {
        acknowledge(self, message);
        return;
    }
    move_to(&self->owed, message);
    if (message->is_late && forwarding)
        send_copies(self, forwarding, message);
}

/* ---- judging ---- */

static void judge_answers(struct retries *self, struct forwarding *forwarding)
{
    for (unsigned i = 0; i < JUDGED_PER_TURN && !list_is_empty(&self->answered); i++) {
        struct kept_message *oldest = message_of(self->answered.next);

        if (!find_lateness(self, oldest) || !find_targets(forwarding, oldest)) {
            forwarding_want_snapshot(forwarding, oldest->answered_ms + 1);
            if (self->bridge->state == BRIDGE_DRAINING)
                retries_count_outbox(self);
            return;
        }
        run_in(self, 0);
        move_to(&self->unproven, oldest);
    }
}

static void hear_witnesses(struct retries *self, struct forwarding *forwarding)
{
    while (self->required_ns == 0 && !list_is_empty(&self->unproven)) {
        struct kept_message *oldest = message_of(self->unproven.next);
        struct cursor list = cursor_of_str(oldest->witnesses);

        while (cursor_left(&list) > 0) {
            struct str queue;
            enum witness_verdict verdict =
                witnesses_ask(forwarding, &list, oldest->answered_ns, &queue);

            if (verdict == WITNESS_PENDING)
                return;
            if (verdict == WITNESS_LOST)
                retry_targets_add_here(&oldest->targets, queue);
            oldest->witnesses = str_of(queue.data + queue.len, cursor_left(&list));
        }
        if (oldest->is_late && self->bridge->mover.pending_bytes > COPIES_BYTES_MAX)
            return;
        begin_serving(self, forwarding, oldest);
    }
}

static void on_witnesses_required(void *bridge, const struct end_reply *reply)
{
    struct retries *self = retries_of(bridge);
    struct str standing = message_of(self->unproven.next)->witnesses;

    (void)reply;
    LIST_FOR_EACH (link, &self->unproven)
        if (message_of(link)->answered_ns < self->required_ns &&
            str_equals(message_of(link)->witnesses, standing))
            message_of(link)->witnesses = STR("");
    self->required_ns = 0;
    run_in(self, 0);
}

/* A stop must cause no duplicates, so a bridge whose forwarding has stopped asks for the witnesses itself. */
static void require_witnesses(struct retries *self)
{
    while (self->required_ns == 0 && !list_is_empty(&self->unproven)) {
        struct kept_message *oldest = message_of(self->unproven.next);

        if (oldest->witnesses.len == 0) {
            begin_serving(self, NULL, oldest);
            continue;
        }
        self->required_ns = clock_mono_ns();
        witnesses_require(self->bridge->mover.destination, oldest->witnesses);
        end_then(self->bridge->mover.destination, on_witnesses_required);
    }
    bridge_stop_if_drained(self->bridge);
}

static void on_timer(struct timer *timer)
{
    struct retries *self = CONTAINER_OF(timer, struct retries, timer);
    struct forwarding *forwarding = forwarding_find(self->bridge->host, self->bridge->plan.vhost);

    run_in(self, POLL_MS);
    if (!forwarding) {
        self->behind_ms = shard_of(self)->now_ms;
        require_witnesses(self);
        /* No snapshot will come, so the messages go back to the outbox for the next bridge. */
        if (self->bridge->mover.handed_over > 0 &&
            shard_of(self)->now_ms > self->forwarding_ms + ORPHAN_MS)
            end_fail(self->bridge->mover.source, "the forwarding has stopped");
        return;
    }
    self->forwarding_ms = shard_of(self)->now_ms;
    self->trusts_confirms = !has_reason_for_doubt(forwarding);
    vouchers_update(&self->vouchers, forwarding, &self->bridge->mover);
    judge_answers(self, forwarding);
    hear_witnesses(self, forwarding);
    if (!self->in_flight && !self->awaits_marker)
        serve_oldest(self, forwarding);
    bridge_stop_if_drained(self->bridge);
}

/* ---- answers ---- */

/* All retries for the queue rest together, so the oldest is tried first again. */
static void rest(struct retries *self, struct retry_target *refused)
{
    uint32_t rest_ms = MIN(2 * refused->rest_ms + POLL_MS, REST_MAX_MS);

    LIST_FOR_EACH (link, &self->owed) {
        for (uint32_t i = 0; i < message_of(link)->targets.count; i++) {
            struct retry_target *target = &message_of(link)->targets.all[i];
            if (!target->awaits_evidence && str_equals(target->queue, refused->queue))
                target->due_ms = shard_of(self)->now_ms + rest_ms;
        }
    }
    refused->rest_ms = rest_ms;
    log_warn_rarely("forwarded messages wait for a queue of the other broker that refuses them; "
                    "make room in that queue, or delete it",
                    "vhost='%.*s' queue='%.*s'", STR_ARG(self->bridge->plan.vhost->name),
                    STR_ARG(refused->queue));
}

static void await_snapshot(struct retries *self, struct kept_message *message,
                           enum mover_answer answer)
{
    message->answer = answer;
    message->answered_ms = self->behind_ms = shard_of(self)->now_ms;
    move_to(&self->answered, message);
}

/* A message with BCC was not sent, so no answer needs a later snapshot. Returns false for all other messages. */
static bool find_targets_at_once(const struct retries *self, struct kept_message *message,
                                 const struct parcel *parcel)
{
    const struct forwarding *forwarding =
        forwarding_find(self->bridge->host, self->bridge->plan.vhost);

    if (!forwarding || !retry_targets_has_bcc(&message->draft))
        return false;
    message->answer = MOVER_RETURNED;
    message->targets = retry_targets_find(forwarding, &message->draft, MOVER_RETURNED, 0,
                                          shard_of(self)->now_ms >= parcel->promised_ms);
    return true;
}

static void keep_message(struct retries *self, const struct parcel *parcel, uint64_t tag,
                         enum mover_answer answer, bool needs_snapshot)
{
    const struct message_draft *draft = &parcel->message;
    struct str witnesses = answer == MOVER_RETURNED ? STR("") : parcel->witnesses;
    struct kept_message *message = mem_alloc(sizeof *message + draft_bytes(draft) + witnesses.len);
    char *at = (char *)(message + 1);

    *message = (struct kept_message){.tag = tag,
                                     .answered_ns = clock_mono_ns(),
                                     .is_late = parcel->is_late,
                                     .draft = draft_place(draft, &at)};
    message->may_be_late = !parcel->is_late && draft->exchange.len > 0 &&
                           shard_of(self)->now_ms >= parcel->promised_ms;
    message->witnesses = str_place(witnesses, &at);
    list_push_back(&self->unproven, &message->link);
    if (needs_snapshot && !find_targets_at_once(self, message, parcel))
        await_snapshot(self, message, answer);
    if (answer != MOVER_CONFIRMED)
        vouchers_note_nack(&self->vouchers, tag);
}

static void finish_retry(struct retries *self, enum mover_answer answer)
{
    struct kept_message *message = self->in_flight_message;
    struct retry_target *target = self->in_flight;

    self->in_flight = NULL;
    if (answer == MOVER_CONFIRMED) {
        target->is_done = true;
        for (uint32_t i = 0; target->way == RETRY_BY_ADDRESS && i < message->targets.count; i++)
            message->targets.all[i].is_done |= message->targets.all[i].is_reachable;
    } else if (answer == MOVER_RETURNED && target->way == RETRY_BY_ADDRESS) {
        retry_targets_clear(&message->targets);
        await_snapshot(self, message, answer);
    } else {
        rest(self, target);
    }
}

bool retries_take_answer(struct retries *self, const struct parcel *parcel, uint64_t tag,
                         enum mover_answer answer)
{
    if (parcel->is_fence)
        return true;
    if (tag != MOVER_NO_TAG) {
        bool needs_snapshot = answer != MOVER_CONFIRMED || doubts_confirm(self, parcel);

        if (!needs_snapshot && parcel->witnesses.len == 0)
            return false;
        keep_message(self, parcel, tag, answer, needs_snapshot);
    } else if (parcel->target) {
        parcel->target->is_sent = false;
        parcel->target->is_done = answer == MOVER_CONFIRMED;
    } else if (self->awaits_marker) {
        self->awaits_marker = false;
        if (answer == MOVER_CONFIRMED) {
            self->first_marked_tag = MIN(self->first_marked_tag, self->marker_tag);
            self->last_marked_tag = self->marker_tag;
        }
    } else {
        finish_retry(self, answer);
    }
    run_in(self, 0);
    return true;
}

void retries_describe(const struct retries *self, struct writer *row)
{
    const struct retry_targets *targets;

    if (!self->bridge || list_is_empty(&self->owed))
        return;
    targets = &message_of(self->owed.next)->targets;
    for (uint32_t i = 0; i < targets->count; i++) {
        if (!targets->all[i].is_done) {
            table_put_longstr(row, STR("waits_for"), first_stop(&targets->all[i]));
            return;
        }
    }
}

void retries_start(struct retries *self, struct bridge *bridge)
{
    *self = (struct retries){.bridge = bridge, .first_marked_tag = UINT64_MAX};
    self->sent_after_ms = self->counted_ms = shard_of(self)->now_ms;
    self->behind_ms = self->forwarding_ms = shard_of(self)->now_ms;
    list_init(&self->answered);
    list_init(&self->unproven);
    list_init(&self->owed);
    timer_init(&self->timer, on_timer);
    run_in(self, POLL_MS);
}

void retries_clear(struct retries *self)
{
    if (!self->bridge)
        return;
    timer_stop(&shard_of(self)->timers, &self->timer);
    LIST_FOR_EACH_SAFE (link, &self->answered)
        free_message(message_of(link));
    LIST_FOR_EACH_SAFE (link, &self->owed)
        free_message(message_of(link));
    LIST_FOR_EACH_SAFE (link, &self->unproven)
        free_message(message_of(link));
    self->in_flight = NULL;
    vouchers_clear(&self->vouchers);
}
