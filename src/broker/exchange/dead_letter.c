/* SPDX-License-Identifier: Apache-2.0 */
/* Publishing dead letters, and settling the originals when these are safe. */
#include "broker/exchange/dead_letter.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/seq_ring.h"
#include "broker/exchange/delayed.h"
#include "broker/exchange/letter_form.h"
#include "broker/exchange/letter_pace.h"
#include "broker/exchange/overdue.h"
#include "broker/exchange/serial_letters.h"
#include "broker/limits/meter.h"
#include "broker/limits/share_growth.h"
#include "broker/remote/failover.h"
#include "broker/remote/replicas.h"
#include "broker/session/deliver.h"
#include "broker/session/far.h"
#include "broker/session/session.h"
#include "broker/state/drops.h"
#include "broker/state/service.h"
#include "core/amqp10/death_times.h"
#include "core/image.h"
#include "core/image_limits.h"
#include "core/queue/classic/dead_hand_over.h"
#include "core/queue/features/last_letters.h"

/* Of a turn. A letter takes a microsecond, but a millisecond when thousands of queues get it. */
#define SLICE_NS 1000000U
#define LETTERS_PER_LOOK 4U
/* So many may wait for their confirms: each has an entry in two queues. */
#define WAITING_MAX 65536U
/* A letter takes about so much more disk space than its original has bytes: its x-death, and its records. */
#define LETTER_OVERHEAD_BYTES 512U

/* Then letters that no queue took are tried again. */
#define AGAIN_MS 2000U
/* So long after the node's start, letters wait for its links to the nodes of their targets. */
#define LINKS_AWAITED_MS 30000U

/* After a letter whose routing took a millisecond or more, the shard does other work for so many times as long. */
#define PAUSE_FACTOR 9U

/* Queues with costly letters go on one at a time, so that their number does not multiply what the shard spends on them. */
struct rota {
    struct list queues;
    struct timer timer;
    struct shard *shard;
};

/* Where the original is. */
struct origin {
    struct queue_ref queue;
    uint64_t position;
    enum queue_death reason;
    bool is_settled;
    bool is_for_later;   /* only delayed exchanges get it, which refuse only while a node is down */
    uint64_t conditions; /* of its way through an exchange that remembers; 0 if it passes none */
    struct overdue *overdue; /* of a delayed message; else NULL */
    struct takers takers;    /* They are freed when the origin leaves the ring. */
    bool has_met_full_queue;
    bool has_several_targets;
    bool is_last_target;  /* With `only_target`: no other one lacks the letter. */
    uint64_t only_target; /* serial_letters_choose has named it, or this is 0. */
    uint64_t paced_bytes; /* what its copies may take on the disk; 0 once it is answered */
};

/* Owner: the shard. Thread: the shard's. Freed by: dead_letters_free. */
struct dead_letters {
    struct session session;  /* publishes them, and gets the confirms */
    struct letter_form form; /* the last one's; its targets are in the session's route */
    struct origin *origins;  /* a ring: those of publishes `first` to `first` + `count` - 1 */
    uint64_t first;
    uint32_t count;
    uint32_t capacity;   /* power of two */
    struct list put_off; /* queues whose dead letters nobody takes now */
    struct list
        unroutable; /* queues with dead letters that had no target; their other ones go on */
    struct timer again;
    struct list leaderless; /* queues that wait while much is held for targets without a leader */
    struct rota costly;     /* their last letter has gone on */
    struct rota stuck;      /* their last letter could not */
    uint32_t copies_behind_memories; /* of the last route that was computed */
    struct overdues overdues;
    struct letter_pace pace;
};

/* Owner: the broker_shard. Thread: its shard. */
struct dead_letter_service {
    struct dead_letters *letters; /* NULL: there were none */
    bool told_behind;             /* this shard's bit in node->shards_behind */
    uint64_t told_changes;        /* host->dead_behind_changes, as the shares have it */
    uint64_t links_until_ms;      /* It is 0 before the first turn. */
};

/* Owner: the node. Thread: any shard. */
struct node_letters {
    _Atomic uint64_t shards_behind; /* as in struct share, for all vhosts together */
};

static struct dead_letter_service *service_of(const struct broker_shard *here)
{
    return here->services[SERVICE_DEAD_LETTERS];
}

static struct origin *origin_at(const struct dead_letters *letters, uint64_t number)
{
    return SEQ_RING_AT(letters->origins, letters->capacity, number);
}

static void add_origin(struct dead_letters *letters, const struct origin *origin)
{
    SEQ_RING_MAKE_ROOM(letters->origins, letters->capacity, letters->first, letters->count, 64);
    letter_pace_note_sent(&letters->pace, letters->first + letters->count, origin->paced_bytes);
    *origin_at(letters, letters->first + letters->count++) = *origin;
}

/* ---- safe ---- */

static void settle(struct broker_shard *here, const struct origin *first, uint64_t count)
{
    struct queue *queue = queue_find_for_letters(&here->queues, first->queue);

    if (queue && count > 0)
        queue_settle(queue, first->position, count, QUEUE_SETTLE_DEAD, NULL);
}

/* The one target of a serial letter has taken it. Returns whether the letter goes on to another one. */
static COLD bool passes_on(struct broker_shard *here, const struct origin *origin)
{
    struct queue *queue = queue_find_for_letters(&here->queues, origin->queue);

    if (!queue)
        return false;
    if (origin->is_last_target) {
        serial_letters_end(queue, origin->position);
        return false;
    }
    serial_letters_note_taken(queue, origin->position, origin->only_target);
    serial_letters_note_takers(queue, origin->position, &origin->takers);
    dead_hand_back(queue, origin->position, origin->reason);
    return true;
}

/* Settle the originals of publishes [from, to], neighbours together. */
static void settle_range(struct dead_letters *letters, uint64_t from, uint64_t to)
{
    struct origin run = {0};
    uint64_t count = 0;

    for (uint64_t n = from; n <= to; n++) {
        struct origin *origin = origin_at(letters, n);
        letter_pace_note_answered(&letters->pace, n, origin->paced_bytes);
        origin->paced_bytes = 0;
        if (origin->is_settled)
            continue;
        origin->is_settled = true;
        if (UNLIKELY(origin->overdue != NULL) &&
            overdue_keep(&letters->overdues, origin->overdue, OVERDUE_TAKEN))
            continue;
        if (UNLIKELY(origin->only_target != 0) && passes_on(letters->session.broker, origin))
            continue;
        if (count > 0 && queue_ref_equals(run.queue, origin->queue) &&
            run.position + count == origin->position) {
            count++;
            continue;
        }
        settle(letters->session.broker, &run, count);
        run = *origin;
        count = 1;
    }
    settle(letters->session.broker, &run, count);
}

/* ---- costly letters ---- */

static void rota_wait(struct rota *rota, uint64_t pause_ms)
{
    timer_stop(&rota->shard->timers, &rota->timer);
    timer_start(&rota->shard->timers, &rota->timer, clock_mono_ms() + pause_ms);
}

/* The next one follows soon, unless this one has a costly letter again. */
static void on_rota_timer(struct timer *timer)
{
    struct rota *rota = CONTAINER_OF(timer, struct rota, timer);

    if (list_is_empty(&rota->queues))
        return;
    dead_resume_first(&rota->queues);
    rota_wait(rota, PAUSE_FACTOR);
}

static void rota_init(struct rota *rota, struct shard *shard)
{
    list_init(&rota->queues);
    timer_init(&rota->timer, on_rota_timer);
    rota->shard = shard;
}

static COLD void pause_after(struct dead_letters *letters, struct queue *queue, uint64_t steps)
{
    if (queue->dead->is_put_off)
        return;
    dead_pause(queue, &letters->costly.queues);
    rota_wait(&letters->costly, PAUSE_FACTOR * steps / ROUTE_STEPS_PER_MS);
}

/* A limit of this broker is no reason to lose a message, whatever the queue's dead-letter strategy is. */
static COLD void keep_stuck(struct dead_letters *letters, struct queue *queue,
                            const struct origin *origin, const char *cause)
{
    struct str exchange = queue->settings.effective.dead_letter_exchange;

    log_warn_rarely("a dead letter or a delayed message cannot go on, so it is kept and retried; "
                    "remove the cause, or delete its queue or delayed exchange",
                    "queue='%.*s' exchange='%.*s' vhost='%.*s' cause=\"%s\"", STR_ARG(queue->name),
                    STR_ARG(exchange), STR_ARG(queue->vhost), cause);
    dead_put_off(queue, origin->position, origin->reason, &letters->stuck.queues);
    rota_wait(&letters->stuck, AGAIN_MS);
}

/* ---- not taken ---- */

/* A queue that ends takes no more messages, so its overflow does not matter. */
static bool must_arrive(const struct queue *queue, enum queue_death death)
{
    const struct queue_effective *effective = &queue->settings.effective;

    return effective->dead_letter_exchange.data &&
           effective->dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE &&
           (effective->overflow == OVERFLOW_REJECT_PUBLISH || death_is_of_queue(death));
}

/* Each target of such a letter gets it once if that can be helped, however often another one refuses it. */
static bool may_go_serially(const struct queue *queue, enum queue_death death)
{
    return death != DEATH_DUE && (must_arrive(queue, death) || death_is_of_queue(death));
}

static void note_drop(const struct broker_shard *here, struct queue *queue, enum queue_death death,
                      enum drop_reason reason)
{
    queue->stats.lost_letters += queue->settings.effective.dead_letter_exchange.data != NULL;
    if (death == DEATH_DUE)
        drops_note(here->node, DROP_DELAYED_UNDELIVERABLE, queue->vhost,
                   queue->settings.effective.dead_letter_exchange);
    else if (death == DEATH_DELIVERY_LIMIT && !queue->settings.effective.dead_letter_exchange.data)
        drops_note(here->node, DROP_DELIVERY_LIMIT, queue->vhost, queue->name);
    else
        drops_note(here->node, reason, queue->vhost, queue->name);
}

static void plan_retry(struct dead_letters *letters)
{
    struct shard *shard = letters->session.broker->shard;

    if (!timer_is_running(&letters->again))
        timer_start(&shard->timers, &letters->again, shard->now_ms + AGAIN_MS);
}

static void try_later(struct dead_letters *letters, struct queue *queue,
                      const struct origin *origin)
{
    dead_put_off(queue, origin->position, origin->reason, &letters->put_off);
    plan_retry(letters);
}

static void keep_unroutable(struct dead_letters *letters, struct queue *queue,
                            const struct origin *origin, uint64_t bytes)
{
    if (!dead_retry_later(queue, origin->position, origin->reason, bytes, &letters->unroutable))
        dead_pause(queue, &letters->put_off);
    plan_retry(letters);
}

static bool awaits_route(const struct queue *queue, enum queue_death death)
{
    return must_arrive(queue, death) ||
           (death_is_of_queue(death) && last_letters_await_route(queue));
}

static void on_unroutable(struct dead_letters *letters, struct queue *queue,
                          const struct origin *origin, uint64_t bytes, bool has_cycle)
{
    if (must_arrive(queue, origin->reason)) {
        log_warn_rarely(
            "a dead letter has no queue to go to, or would go round a cycle, so it is kept "
            "and retried; check the queue's dead-letter exchange and its bindings",
            "queue='%.*s' vhost='%.*s' cycle=%s", STR_ARG(queue->name), STR_ARG(queue->vhost),
            has_cycle ? "yes" : "no");
        keep_unroutable(letters, queue, origin, bytes);
    } else if (death_is_of_queue(origin->reason) && !has_cycle && last_letters_await_route(queue)) {
        log_warn_rarely("the messages of a deleted queue reach no queue, and are dropped when the "
                        "undo window ends; create its dead-letter exchange, and bind a queue to it",
                        "queue='%.*s' exchange='%.*s' vhost='%.*s'", STR_ARG(queue->name),
                        STR_ARG(queue->settings.effective.dead_letter_exchange),
                        STR_ARG(queue->vhost));
        keep_unroutable(letters, queue, origin, bytes);
    } else {
        note_drop(letters->session.broker, queue, origin->reason,
                  has_cycle ? DROP_DEAD_LETTER_CYCLE : DROP_DEAD_LETTER_UNROUTABLE);
        queue_settle(queue, origin->position, 1, QUEUE_SETTLE_DEAD, NULL);
    }
}

static void on_again(struct timer *timer)
{
    struct dead_letters *letters = CONTAINER_OF(timer, struct dead_letters, again);

    dead_retry_all(&letters->unroutable);
    dead_resume(&letters->put_off);
}

static uint64_t current_version(struct broker_shard *here, const struct queue *queue)
{
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);

    return vhost ? broker_route_view(here, vhost)->version : 0;
}

/* An exchange that remembers routes a letter later, and refuses it if its way has become too costly by then. That depends
 * on the vhost's bindings and limits, so this returns a number that changes with them. It is never 0.
 * Another shard may change them at any moment. A letter must not note newer ones than its way was checked under, or it
 * would be dropped when they refuse it. So `version` is that of the view that routed it, or an older one. */
static uint64_t conditions_of(const struct broker_shard *here, const struct queue *queue,
                              uint64_t version)
{
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    const struct share *share = vhost ? share_if_limited(vhost) : NULL;
    const uint64_t conditions[] = {version, share ? share_allowance(share) : 0};

    return str_hash(str_of(conditions, sizeof conditions), 0) | 1;
}

/* A node that stops refuses all letters that wait for other nodes. Their originals must stay for the next start. After a
 * failover the target's next leader takes them. Under changed conditions the next try finds out whether one must be kept. */
static void on_refused(struct dead_letters *letters, struct origin *origin)
{
    struct broker_shard *here = letters->session.broker;
    struct queue *queue = queue_find_for_letters(&here->queues, origin->queue);

    if (!queue)
        return;
    if (origin->overdue) {
        origin->is_settled = overdue_keep(&letters->overdues, origin->overdue, OVERDUE_REFUSED);
        origin->overdue = NULL;
        if (origin->is_settled)
            return;
    }
    /* A whole queue must not be lost because a target's node is down, or not linked yet after a start. */
    if (!must_arrive(queue, origin->reason) &&
        (!death_is_of_queue(origin->reason) || origin->has_met_full_queue) &&
        !origin->is_for_later && !replicas_are_failing_over(here) &&
        !atomic_load(&here->shard->stop_requested) &&
        (origin->conditions == 0 ||
         origin->conditions == conditions_of(here, queue, current_version(here, queue)))) {
        note_drop(here, queue, origin->reason, DROP_DEAD_LETTER_REFUSED);
        return;
    }
    if (may_go_serially(queue, origin->reason) &&
        (origin->has_several_targets || origin->only_target != 0 || origin->takers.count > 0)) {
        serial_letters_note_refusal(queue, origin->only_target);
        serial_letters_note_takers(queue, origin->position, &origin->takers);
    }
    origin->is_settled = true;
    try_later(letters, queue, origin);
}

/* ---- the session ---- */

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    struct dead_letters *letters = CONTAINER_OF(session, struct dead_letters, session);

    if (answer == CONFIRM_REFUSED)
        on_refused(letters, origin_at(letters, tag));
    settle_range(letters, answer == CONFIRM_ALL_UP_TO ? letters->first : tag, tag);
    while (letters->count > 0 && origin_at(letters, letters->first)->is_settled) {
        if (UNLIKELY(origin_at(letters, letters->first)->takers.count > 0))
            takers_fini(&origin_at(letters, letters->first)->takers);
        letters->first++;
        letters->count--;
    }
}

static void on_overflowed(struct session *session, uint64_t tag, struct str queue)
{
    struct dead_letters *letters = CONTAINER_OF(session, struct dead_letters, session);
    struct origin *origin = tag >= letters->first ? origin_at(letters, tag) : NULL;

    if (queue.len == 0 || !origin || origin->is_settled)
        return;
    origin->has_met_full_queue = true;
    if (origin->overdue)
        overdue_note_full(&letters->overdues, origin->overdue, queue);
}

static void on_taken(struct session *session, uint64_t tag, const struct takers *takers)
{
    struct dead_letters *letters = CONTAINER_OF(session, struct dead_letters, session);
    struct origin *origin = tag >= letters->first ? origin_at(letters, tag) : NULL;

    if (!origin || origin->is_settled)
        return;
    if (origin->overdue)
        overdue_note_takers(origin->overdue, takers);
    else
        takers_add(&origin->takers, takers->ids, takers->count);
}

static const struct session_events events = {
    .confirm = on_confirm, .overflowed = on_overflowed, .taken = on_taken};

static struct dead_letters *letters_of(struct broker_shard *here)
{
    struct dead_letters *letters = service_of(here)->letters;

    if (letters)
        return letters;
    letters = mem_alloc_zero(sizeof *letters);
    session_open(&letters->session, here, NULL, NULL, NULL, &events);
    letters->session.is_confirming = true;
    letters->first = letters->session.confirms.next;
    list_init(&letters->put_off);
    list_init(&letters->unroutable);
    list_init(&letters->leaderless);
    timer_init(&letters->again, on_again);
    rota_init(&letters->costly, here->shard);
    rota_init(&letters->stuck, here->shard);
    overdues_init(&letters->overdues, here);
    letter_pace_init(&letters->pace, here);
    service_of(here)->letters = letters;
    return letters;
}

void dead_letters_node_init(struct node *node)
{
    node_service_new(node, SERVICE_DEAD_LETTERS, sizeof(struct node_letters));
}

void dead_letters_init(struct broker_shard *here)
{
    shard_service_new(here, SERVICE_DEAD_LETTERS, sizeof(struct dead_letter_service));
}

void dead_letters_free(struct broker_shard *here)
{
    struct dead_letters *letters = service_of(here)->letters;

    if (!letters)
        return;
    timer_stop(&here->shard->timers, &letters->again);
    timer_stop(&here->shard->timers, &letters->costly.timer);
    timer_stop(&here->shard->timers, &letters->stuck.timer);
    session_end(&letters->session);
    for (uint64_t n = letters->first; n < letters->first + letters->count; n++) {
        struct origin *origin = origin_at(letters, n);

        if (!origin->is_settled && origin->overdue)
            overdue_free(origin->overdue);
        takers_fini(&origin->takers);
    }
    overdues_fini(&letters->overdues);
    letter_pace_fini(&letters->pace);
    letter_form_fini(&letters->form);
    mem_free(letters->origins);
    mem_free(letters);
    service_of(here)->letters = NULL;
}

/* ---- publishing ---- */

/* Only x-opt-deaths has milliseconds. RabbitMQ 3.13 has it only in streams, so most letters of that level
 * need not pay for the hidden header. */
static bool keeps_times(struct broker_shard *here, const struct publication *letter)
{
    return (letter->props.origin.len > 0 || service_of(here)->letters->form.has_stream ||
            !node_compatibility(here->node)->has_amqp10_plugin) &&
           here->queues.events->allow_hidden_headers(&here->queues);
}

static void readdress_with_times(struct broker_shard *here, const struct publication *letter,
                                 struct message *copy)
{
    struct content_props props = letter->props;
    size_t room = props.hidden.len + DEATH_TIMES_BYTES;
    struct writer hidden = writer_of(mem_alloc(room), room);

    death_times_write(&hidden, &props, stage_wall_ms(&here->stage, here->shard->now_ms));
    props.hidden = writer_text(&hidden);
    image_readdress(here->shard, &here->queues.descriptors, copy, letter->exchange,
                    letter->routing_key, &props);
    mem_free(hidden.start);
}

static void send_letter(struct broker_shard *here, const struct publication *letter, bool is_new,
                        struct message *message, enum queue_death reason)
{
    const bool is_due = reason == DEATH_DUE;
    struct dead_letters *letters = service_of(here)->letters;
    struct session *session = &letters->session;
    struct message copy = message_reference(here->shard, message);

    if (!is_due && keeps_times(here, letter))
        readdress_with_times(here, letter, &copy);
    else
        image_readdress(here->shard, &here->queues.descriptors, &copy, letter->exchange,
                        letter->routing_key, &letter->props);
    image_set_own_deaths(&copy, is_due ? image_own_deaths(message) : letters->form.own_deaths);
    /* The letters of a deleted queue are not in the order of their age, so none may replace a last value. */
    if (is_due ? image_is_moved(message) : death_is_of_queue(reason))
        image_mark_moved(&copy);
    else if (is_due && image_is_forwarded(message))
        image_mark_forwarded(&copy);
    copy.expires_ms = 0;
    copy.state = MESSAGE_READY;
    copy.flags &= (uint8_t) ~(MESSAGE_REDELIVERED | MESSAGE_PERSISTENT);
    if (content_is_persistent(&letter->props))
        copy.flags |= MESSAGE_PERSISTENT;
    if (is_new)
        session_set_route(session, letter->delay_ms != 0 ? letters->form.vhost : NULL,
                          here->route.queues, here->route.count);
    publication_send_along(session, letter, &copy, &letters->form.itinerary);
}

/* What is published, and to how many targets. `*headers`: heap, or NULL. */
static uint32_t write_letter(struct dead_letters *letters, const struct queue *queue,
                             const struct message *message, enum queue_death reason,
                             struct publication *letter, bool *is_new, uint8_t **headers)
{
    struct broker_shard *here = letters->session.broker;

    *headers = NULL;
    here->route.steps = 0; /* the form may know the targets already */
    if (LIKELY(reason != DEATH_DUE)) {
        *is_new = letter_form_fill(&letters->form, queue, message, reason, letter);
        if (LIKELY(!letters->form.reaches_no_queue) || !awaits_route(queue, reason))
            return letters->form.target_count;
        letters->form.queue = 0; /* the session has not got the form's route */
        return 0;
    }
    letters->form.queue = 0; /* the session's route is not the form's any more */
    letters->form.version = current_version(here, queue);
    itinerary_fini(&letters->form.itinerary);
    *is_new = true;
    *headers = delayed_route(here, queue, message, letter, &letters->form.is_too_costly);
    return here->route.count;
}

struct letter_queues {
    const struct queue_ref *list;
    uint32_t count;
};

/* A direct reply address is a target too, but is not among these. The list may then be NULL.
 * The letter must have a target, or the session may have no route. */
static struct letter_queues queues_of_letter(const struct dead_letters *letters, bool is_new)
{
    const struct route_result *found = &letters->session.broker->route;
    const struct route_cache *known = letters->session.route;

    return is_new ? (struct letter_queues){found->queues, found->count}
                  : (struct letter_queues){known->targets, known->count};
}

static bool is_only_for_later(const struct route_result *route)
{
    for (uint32_t i = 0; i < route->count; i++)
        if (route->queues[i].slot != DELAY_SLOT)
            return false;
    return true;
}

/* The log could not keep the letter. Only a release before 0.12.0 has admitted a message that is so large. */
static bool has_outgrown(const struct letter_form *form, const struct message *message)
{
    return message->length - form->old_headers.len + form->headers.len > IMAGE_DEAD_LETTER_MAX;
}

/* A letter for one queue only moves. One for several makes the vhost grow, in a loop or a chain without end. Returns why it
 * has to wait, or NULL. */
static const char *check_share(struct dead_letters *letters, const struct queue *queue,
                               const struct message *message, struct letter_queues to)
{
    struct broker_shard *here = letters->session.broker;
    const struct vhost *vhost;
    uint64_t further;

    if (letter_pace_may_fill_disk(&letters->pace, queue, to.list, to.count))
        return "the vhost is far beyond max-bytes, and the disk is nearly full";
    /* An exchange that remembers may keep the letter, and passes it on. */
    further = to.count == 0 ? 0 : to.count - 1 + (to.list[0].slot == MEMORY_SLOT);
    vhost = further > 0 ? catalog_find_vhost(here->node->catalog, queue->vhost) : NULL;
    if (!vhost)
        return NULL;
    if (!share_copies_fit(vhost, message,
                          MAX(route_count_copies(here->node, to.list, to.count),
                              letters->copies_behind_memories)))
        return COPIES_DO_NOT_FIT;
    if (!share_lets_pass(vhost, further * entry_bytes(message)) &&
        share_is_full_without(vhost, meter_bytes(queue), meter_replica_bytes(queue)))
        return "copies of dead letters have taken the vhost far beyond max-bytes";
    return NULL;
}

/* Returns why the letter cannot go to its targets now, or NULL. */
static const char *find_obstacle(struct dead_letters *letters, const struct queue *queue,
                                 const struct message *message, enum queue_death reason,
                                 bool is_new)
{
    const struct letter_queues to = queues_of_letter(letters, is_new);

    if (!letter_pace_take_room(&letters->pace, queue->vhost, message, to.list, to.count))
        return "the disk has no room for it";
    if (reason != DEATH_DUE && UNLIKELY(has_outgrown(&letters->form, message)))
        return "its properties leave no room for x-death";
    return UNLIKELY(queue->gauge != NULL) ? check_share(letters, queue, message, to) : NULL;
}

/* Messages that have expired while the node was down die in its first turns, when it has no link yet. */
static bool awaits_link(const struct dead_letters *letters, bool is_new)
{
    const struct broker_shard *here = letters->session.broker;
    struct letter_queues to;

    if (LIKELY(here->shard->now_ms >= service_of(here)->links_until_ms))
        return false;
    to = queues_of_letter(letters, is_new);
    for (uint32_t i = 0; i < to.count; i++)
        if (far_is_unlinked(here->node, to.list[i]))
            return true;
    return false;
}

static bool turns_serial(const struct dead_letters *letters, struct queue *queue,
                         enum queue_death reason, bool is_new)
{
    const struct letter_queues to = queues_of_letter(letters, is_new);

    return UNLIKELY(may_go_serially(queue, reason)) &&
           serial_letters_expect_refusal(queue, letters->session.broker->node, to.list, to.count);
}

/* Reduces here->route to the next target of a serial letter. Returns the number of targets, which is 0 if all have it. */
static COLD uint32_t choose_one_target(struct dead_letters *letters, struct queue *queue,
                                       struct origin *origin)
{
    struct route_result *route = &letters->session.broker->route;

    letters->form.queue = 0; /* the session's route will not be the form's */
    origin->is_last_target =
        serial_letters_choose(queue, origin->position, route, &origin->only_target);
    return route->count;
}

/* The letter is about to pass exchanges that remember. Its route is computed anew each time, and so is its itinerary. */
static COLD void plan_itinerary(struct itinerary *itinerary, struct queue *queue,
                                const struct origin *origin)
{
    if (origin->overdue) {
        itinerary->must_arrive = true;
        itinerary->reports_takers = true;
        overdue_exclude_takers(origin->overdue, itinerary);
    } else if (awaits_route(queue, origin->reason)) {
        const bool has_arrived = serial_letters_exclude_takers(queue, origin->position, itinerary);

        itinerary->must_arrive = true;
        itinerary->reports_takers = must_arrive(queue, origin->reason);
        itinerary->needs_queue =
            !has_arrived && (origin->only_target == 0 || origin->is_last_target);
    }
}

void dead_letter_publish(struct queue *queue, struct message *message, uint64_t position,
                         enum queue_death reason)
{
    struct broker_shard *here = CONTAINER_OF(queue->host, struct broker_shard, queues);
    struct dead_letters *letters = letters_of(here);
    struct origin origin = {.queue = queue->ref, .position = position, .reason = reason};
    struct publication letter;
    uint8_t *headers;
    bool is_serial = reason != DEATH_DUE && UNLIKELY(serial_letters_are_on(queue));
    bool is_new;
    uint32_t targets;
    bool has_cycle;
    uint64_t steps;
    const char *obstacle;

    if (is_serial)
        letters->form.queue = 0; /* It needs all targets in here->route. */
    targets = write_letter(letters, queue, message, reason, &letter, &is_new, &headers);
    has_cycle = reason != DEATH_DUE && letters->form.has_cycle;
    steps = here->route.steps;
    obstacle = letters->form.is_too_costly ? ROUTE_TOO_COSTLY : NULL;
    if (is_new)
        letters->copies_behind_memories = here->route.copies_behind_memories;
    if (UNLIKELY(letters->copies_behind_memories > 0))
        origin.conditions = conditions_of(here, queue, letters->form.version);
    if (!obstacle && targets > 0)
        obstacle = find_obstacle(letters, queue, message, reason, is_new);
    if (UNLIKELY(reason == DEATH_DUE) && !obstacle) {
        origin.overdue = overdue_choose_targets(&letters->overdues, queue, position);
        targets = here->route.count;
    } else if (is_serial && !obstacle && targets > 0 && !letter.has_replies) {
        targets = choose_one_target(letters, queue, &origin);
    }
    if (UNLIKELY(obstacle != NULL)) {
        letters->form.queue = 0; /* the session has not got the form's route */
        keep_stuck(letters, queue, &origin, obstacle);
    } else if (targets > 0 && !origin.overdue && awaits_link(letters, is_new)) {
        letters->form.queue = 0;
        targets = 0;
        try_later(letters, queue, &origin);
        dead_keep_order(queue);
    } else if (targets > 1 && !is_serial && turns_serial(letters, queue, reason, is_new)) {
        letters->form.queue = 0;
        targets = 0;
        dead_hand_back(queue, position, reason);
        dead_keep_order(queue);
    } else if (targets > 0) {
        if (has_cycle)
            note_drop(here, queue, reason, DROP_DEAD_LETTER_CYCLE);
        origin.has_several_targets = targets > 1;
        origin.is_for_later = letter.delay_ms != 0 && is_only_for_later(&here->route);
        origin.paced_bytes = (uint64_t)targets * (entry_bytes(message) + LETTER_OVERHEAD_BYTES);
        if (is_new && UNLIKELY(here->route.memories != 0))
            plan_itinerary(&letters->form.itinerary, queue, &origin);
        add_origin(letters, &origin);
        send_letter(here, &letter, is_new, message, reason);
    } else if (origin.overdue) {
        (void)overdue_keep(&letters->overdues, origin.overdue,
                           OVERDUE_TAKEN); /* all its queues are unavailable or full */
    } else if (origin.is_last_target) {
        /* Those that lacked it are not bound any more. */
        serial_letters_end(queue, position);
        queue_settle(queue, position, 1, QUEUE_SETTLE_DEAD, NULL);
    } else {
        on_unroutable(letters, queue, &origin, entry_bytes(message), has_cycle);
    }
    if (targets > 0 && !obstacle && UNLIKELY(letters->session.route->is_leaderless) &&
        failover_holds_much(here))
        dead_pause(queue, &letters->leaderless);
    if (UNLIKELY(steps > ROUTE_STEPS_PER_MS))
        pause_after(letters, queue, steps);
    mem_free(headers);
}

/* A shard that is to stop sends no more of them, or the end would wait for all. They die again after the next start. */
static bool has_letters_to_send(const struct broker_shard *here)
{
    return !list_is_empty(&here->queues.dead) &&
           !atomic_load_explicit(&here->shard->stop_requested, memory_order_relaxed);
}

bool dead_letters_are_due(const struct broker_shard *here)
{
    const struct dead_letters *letters;

    if (LIKELY(!has_letters_to_send(here)) || atomic_load(&here->node->awaits_definitions))
        return false;
    letters = service_of(here)->letters;
    return !letters || (letters->count < WAITING_MAX && letter_pace_allows(&letters->pace) &&
                        !session_fills_links(&letters->session));
}

/* A link from another node has no vhost, and waits for the queues of all. */
static bool are_letters_behind(const struct session *session)
{
    const struct broker_shard *here = session->broker;
    uint64_t shards = session->touched | 1ULL << here->shard->id;
    const struct share *share = session->vhost ? session->vhost->share : NULL;
    const struct node_letters *all = here->node->services[SERVICE_DEAD_LETTERS];

    if (session->vhost)
        return share && (share->shards_behind & shards) != 0;
    return (all->shards_behind & shards) != 0;
}

bool dead_letters_are_behind(const struct session *session)
{
    const struct broker_shard *here = session->broker;

    return here->queues.queues_behind > 0 || are_letters_behind(session) ||
           (atomic_load_explicit(&here->node->shards_behind, memory_order_relaxed) &
            session->touched) != 0;
}

static COLD void tell_vhosts(struct broker_shard *here)
{
    struct node_letters *all = here->node->services[SERVICE_DEAD_LETTERS];
    uint64_t bit = 1ULL << here->shard->id;

    service_of(here)->told_changes = here->queues.dead_behind_changes;
    all->shards_behind &= ~bit;
    for (struct share *share = shares_first(here->node); share; share = share->next)
        if (share->shards_behind & bit)
            share->shards_behind &= ~bit;
    LIST_FOR_EACH (link, &here->queues.dead_behind) {
        const struct queue *queue = CONTAINER_OF(link, struct dead_queue, behind)->queue;
        const struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
        all->shards_behind |= bit;
        if (vhost)
            share_of(here->node, vhost)->shards_behind |= bit;
    }
}

/* Publishers on other shards look at it when they have published, and every 20 ms while they wait. */
static void tell_shards(struct broker_shard *here)
{
    uint64_t bit = 1ULL << here->shard->id;
    bool is_behind = here->queues.queues_behind > 0;

    if (UNLIKELY(here->queues.dead_behind_changes != service_of(here)->told_changes))
        tell_vhosts(here);
    if (LIKELY(is_behind == service_of(here)->told_behind))
        return;
    service_of(here)->told_behind = is_behind;
    if (is_behind)
        atomic_fetch_or(&here->node->shards_behind, bit);
    else
        atomic_fetch_and(&here->node->shards_behind, ~bit);
}

/* The shard has a turn every few milliseconds while it holds publishes, so no timer is needed. */
static void resume_after_failover(struct broker_shard *here)
{
    struct dead_letters *letters = service_of(here)->letters;

    if (letters && UNLIKELY(!list_is_empty(&letters->leaderless)) && !failover_holds_much(here))
        dead_resume(&letters->leaderless);
}

void dead_letters_send(struct broker_shard *here)
{
    struct letter_pace *pace;
    uint64_t until_ns;
    uint32_t step;

    if (UNLIKELY(service_of(here)->links_until_ms == 0))
        service_of(here)->links_until_ms = here->shard->now_ms + LINKS_AWAITED_MS;
    resume_after_failover(here);
    tell_shards(here);
    if (LIKELY(!has_letters_to_send(here)))
        return;
    pace = &letters_of(here)->pace;
    letter_pace_update(pace);
    if (!dead_letters_are_due(here))
        return;
    step = pace->is_tight ? 1 : LETTERS_PER_LOOK;
    /* A reject frees prefetch for the next message, which a letter that returns to its priority queue must not overtake. */
    broker_dispatch(here);
    until_ns = clock_mono_ns() + SLICE_NS;
    while (dead_letters_are_due(here) && dead_hand_over(&here->queues, step) == step &&
           clock_mono_ns() < until_ns)
        ;
    dead_take_turns(&here->queues);
    tell_shards(here);
}
