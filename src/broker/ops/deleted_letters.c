/* SPDX-License-Identifier: Apache-2.0 */
/* The description of the remains says where the letters go, because the policy that said so may change. */
#include "broker/ops/deleted_letters.h"

#include "base/mem.h"
#include "broker/ops/letter_duties.h"
#include "broker/state/broker_shard.h"
#include "cluster/replica/replica.h"
#include "core/queue/features/last_letters.h"
#include "core/queue/features/remains.h"
#include "core/table.h"

/* These are in a description, beside the entries of undo_describe. */
#define KEY STR("dead_letter_key")
#define MUST_ARRIVE STR("at_least_once")
#define HAS_EXPIRED STR("expired")
#define CANNOT_BE_UNDONE STR("final")
/* The catalog takes such a duty although its queue is gone (core/catalog/settings.c). */
#define IS_LATE STR("late")
/* They take so much, without the texts in them. */
#define FIXED_BYTES 256U

/* Earlier dead letters keep their reasons and are sent once, unless none of them is confirmed for so long. */
#define EARLIER_LETTERS_MS 5000U
/* A node that stands by waits so long for the nodes before it, because after a start it has no links yet. */
#define TAKE_OVER_MS 3000U

/* Owner: its queue. Freed by: queue_free. */
struct deleted_letters {
    struct queue_extension extension;
    const struct vhost *vhost; /* The catalog keeps the handle of a deleted one. */
    bool stands_by;            /* it keeps the messages only as long as it has a duty */
    bool has_all;              /* no other node has a confirmed message that this one lacks */
    bool lacks_duty;           /* the queue was deleted before this node was in its cluster */
    bool has_asked_for_duty;
    bool has_given_up;
    bool has_ended_duty;
    uint64_t earlier_letters; /* so many were left at the last look */
    uint64_t patient_until_ms;
    uint64_t take_over_ms; /* when it stops standing by; 0: another node sends */
};

static void letters_free(struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, letters_free);

    queue_remove_extension(queue, extension);
    mem_free(CONTAINER_OF(extension, struct deleted_letters, extension));
}

static struct deleted_letters *letters_of(const struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, letters_free);

    return extension ? CONTAINER_OF(extension, struct deleted_letters, extension) : NULL;
}

static struct deleted_letters *letters_new(struct queue *queue, const struct vhost *vhost)
{
    struct deleted_letters *letters = mem_alloc_zero(sizeof *letters);

    letters->vhost = vhost;
    queue_add_extension(queue, &letters->extension, letters_free);
    queue->sends_last_letters = true;
    return letters;
}

/* Returns NULL if the queue's vhost is gone. A later vhost of the same name must not get the messages. */
static const struct vhost *find_vhost(const struct queue *queue)
{
    const struct vhost *vhost =
        catalog_find_vhost(broker_of(queue->host->shard)->node->catalog, queue->vhost);

    return vhost && vhost->incarnation < queue->ref.incarnation ? vhost : NULL;
}

static struct letter_duties duties_of(const struct queue *queue, const struct vhost *vhost)
{
    struct broker_shard *here = broker_of(queue->host->shard);

    return (struct letter_duties){here->node, vhost, broker_view(here, vhost),
                                  queue->ref.incarnation & ~REMAINS_BIT};
}

/* ---- descriptions ---- */

/* A start needs only what makes the same lanes. */
static void describe_queue(struct writer *w, const struct queue *queue)
{
    uint8_t bytes[32];
    struct writer arguments = writer_of(bytes, sizeof bytes);

    table_put_i32(&arguments, STR("x-max-priority"), queue->settings.max_priority);
    table_put_longstr(w, STR("vhost"), queue->vhost);
    table_put_longstr(w, STR("name"), queue->name);
    table_put_longstr(w, STR("arguments"), writer_text(&arguments));
    table_put_i32(w, STR("level"), queue->settings.level);
    table_put_bool(w, CANNOT_BE_UNDONE, true);
}

/* A policy may give a text of any length, but the description must fit into a record. What was too long stays so. */
static struct str cut_name(struct str name)
{
    return str_of(name.data, MIN(name.len, (size_t)UINT8_MAX + 1));
}

/* Returns a description on the heap. `for_undo` is that of undo_describe, or empty. */
static struct str describe(const struct queue *queue, struct str for_undo, bool stands_by)
{
    const struct queue_effective *effective = &queue->settings.effective;
    struct str exchange = cut_name(effective->dead_letter_exchange);
    struct str key = cut_name(effective->dead_letter_key);
    size_t bytes =
        FIXED_BYTES + for_undo.len + queue->vhost.len + queue->name.len + exchange.len + key.len;
    struct writer w = writer_of(mem_alloc(bytes), bytes);

    if (for_undo.len > 0)
        writer_str(&w, for_undo);
    else
        describe_queue(&w, queue);
    table_put_longstr(&w, DUTY_EXCHANGE, exchange);
    if (key.data)
        table_put_longstr(&w, KEY, key);
    table_put_bool(&w, MUST_ARRIVE, effective->dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE);
    table_put_bool(&w, HAS_EXPIRED, queue->has_expired);
    table_put_bool(&w, IS_LATE, letters_of(queue)->has_asked_for_duty);
    table_put_bool(&w, DUTY_STANDS_BY, stands_by); /* store_takeover needs it last. */
    return writer_text(&w);
}

static bool describes_letters(struct str description)
{
    struct str exchange;

    return table_find_longstr(description, DUTY_EXCHANGE, &exchange);
}

static void follow_description(struct queue *queue, struct str description)
{
    struct queue_effective effective = queue->settings.effective;

    if (!table_find_longstr(description, DUTY_EXCHANGE, &effective.dead_letter_exchange))
        return;
    if (!table_find_longstr(description, KEY, &effective.dead_letter_key))
        effective.dead_letter_key = (struct str){0};
    if (table_is_true(description, MUST_ARRIVE))
        effective.dead_letter_strategy = DEAD_LETTERS_AT_LEAST_ONCE;
    effective.dead_letters_on_delete = true;
    queue->has_expired = table_is_true(description, HAS_EXPIRED);
    queue_set_effective(queue, &effective);
}

/* ---- the beginning ---- */

static bool has_all(const struct queue *queue, struct deletion_role role)
{
    return queue->copy ? replica_has_all(replica_of(queue), role.synced_copy)
                       : queue->state == QUEUE_LIVE;
}

static void give_duty(const struct letter_duties *duties, const struct queue *queue, uint32_t home)
{
    struct str description = describe(queue, STR(""), home != duties->node->home);

    letter_duty_give(duties, home, description);
    str_free(description);
}

/* A durable queue without replicas needs a duty too, because the cluster may have the deletion before this node's
 * disk has the record of the remains. */
static void give_duties(const struct letter_duties *duties, const struct queue *queue)
{
    const struct replica *replica = replica_of(queue);

    if ((!replica && !queue->settings.durable) || !letter_duties_are_possible(duties->node))
        return;
    give_duty(duties, queue, duties->node->home);
    for (uint32_t i = 0; replica && i < replica->group.count; i++) {
        const struct group_member *member = &replica->group.members[i];

        if (member->copy != 0 && member->node != duties->node->home)
            give_duty(duties, queue, member->node);
    }
}

/* Returns whether this node sends letters without waiting for another one. */
static bool sends_first(const struct queue *queue, struct deletion_role role)
{
    if (role.decides && !has_all(queue, role))
        return last_letters_are_wanted(queue);
    return (role.decides || role.leads) && last_letters_count(queue) > 0;
}

/* Without a duty the leader has sent all letters, but a follower may get the deletion before their settlements.
 * It must not keep those messages for undo. */
static bool has_sent_messages(const struct queue *queue, struct deletion_role role)
{
    return queue->copy && !role.decides && last_letters_count(queue) > 0;
}

bool deleted_letters_begin(struct queue *queue, struct str description, struct deletion_role role)
{
    const struct vhost *vhost = find_vhost(queue);
    bool is_first = sends_first(queue, role);
    struct deleted_letters *letters;
    struct letter_duties duties;
    struct str duty;

    if (!vhost)
        return false;
    duties = duties_of(queue, vhost);
    duty = role.decides ? STR("") : letter_duty_find(&duties);
    if (!is_first && duty.len == 0 && (description.len == 0 || !has_sent_messages(queue, role)))
        return false;
    letters = letters_new(queue, vhost);
    letters->stands_by = !is_first && (duty.len == 0 || table_is_true(duty, DUTY_STANDS_BY));
    letters->has_all = has_all(queue, role);
    letters->lacks_duty = queue->settings.durable && !duties.node->agreed;
    if (role.decides)
        give_duties(&duties, queue);
    else
        follow_description(queue, duty);
    if (description.len == 0)
        queue->settings.effective.undo_window_ms = 0;
    description = describe(queue, description, letters->stands_by);
    remains_begin(queue, description);
    str_free(description);
    return true;
}

/* After a start `has_all` is false: transient messages are gone, and the disk may be damaged or an older one. */
void deleted_letters_restore(struct queue *queue)
{
    struct str description = remains_of(queue)->description;
    const struct vhost *vhost = find_vhost(queue);
    struct letter_duties duties;

    if (!vhost)
        return;
    duties = duties_of(queue, vhost);
    if (!describes_letters(
            description)) /* It may be that of a deletion which a crash has stopped. */
        description = letter_duty_find(&duties);
    if (description.len == 0)
        return;
    letters_new(queue, vhost)->stands_by =
        table_is_true(description, DUTY_STANDS_BY) && duties.node->agreed;
    letters_of(queue)->lacks_duty = !letters_of(queue)->stands_by;
    if (table_is_true(description, CANNOT_BE_UNDONE))
        queue->settings.effective.undo_window_ms = 0;
    follow_description(queue, description);
}

/* ---- sending ---- */

static bool awaits_earlier_letters(struct deleted_letters *letters, const struct queue *queue)
{
    uint64_t now_ms = queue->host->shard->now_ms;
    uint64_t left = queue_count(queue).dead;

    if (left != letters->earlier_letters)
        letters->patient_until_ms = now_ms + EARLIER_LETTERS_MS;
    letters->earlier_letters = left;
    return left > 0 && now_ms < letters->patient_until_ms;
}

static bool awaits_other_node(struct deleted_letters *letters, const struct letter_duties *duties,
                              uint64_t now_ms)
{
    if (!letters->stands_by)
        return false;
    if (letter_duties_have_earlier(duties))
        letters->take_over_ms = 0;
    else if (letters->take_over_ms == 0)
        letters->take_over_ms = now_ms + TAKE_OVER_MS;
    return letters->take_over_ms == 0 || now_ms < letters->take_over_ms;
}

/* If the node crashes before the cluster has this, its next start finds the duty again. */
static void end_duty(struct deleted_letters *letters, const struct letter_duties *duties)
{
    if (letters->has_all)
        letter_duties_end_all(duties);
    else
        letter_duty_end(duties, duties->node->home);
    letters->has_ended_duty = true;
}

/* A restored or promoted node has no duty, so it would drop a spare copy at its first start in a new cluster. */
static void store_takeover(struct queue *queue)
{
    struct str old = remains_of(queue)->description;
    struct writer w;

    if (!table_is_true(old, DUTY_STANDS_BY))
        return;
    w = writer_of(mem_alloc(old.len), old.len);
    writer_str(&w, str_of(old.data, old.len - 1));
    writer_u8(&w, 0);
    remains_describe(queue, writer_text(&w));
}

/* Only a duty tells a cluster's backup that it needs this node. Returns whether one is on its way. */
static bool awaits_duty(struct deleted_letters *letters, const struct letter_duties *duties,
                        const struct queue *queue)
{
    letters->lacks_duty = letters->lacks_duty && !letter_duty_find(duties).data;
    if (letters->lacks_duty && !letters->has_asked_for_duty && last_letters_count(queue) > 0 &&
        letter_duties_are_possible(duties->node)) {
        letters->has_asked_for_duty = true;
        give_duty(duties, queue, duties->node->home);
    }
    return letters->lacks_duty && letters->has_asked_for_duty;
}

bool deleted_letters_go_on(struct queue *queue)
{
    struct deleted_letters *letters = letters_of(queue);
    struct letter_duties duties;

    if (!letters || letters->has_ended_duty || catalog_view(letters->vhost)->deleted)
        return false;
    duties = duties_of(queue, letters->vhost);
    if (!letters->stands_by)
        store_takeover(queue);
    if (letters->stands_by && !letter_duty_find(&duties).data) {
        letters->has_ended_duty = true;
        return false;
    }
    if (!letters->has_given_up &&
        !awaits_other_node(letters, &duties, queue->host->shard->now_ms) &&
        !awaits_earlier_letters(letters, queue)) {
        letters->has_given_up = true;
        last_letters_give_up_all(queue);
    }
    if (awaits_duty(letters, &duties, queue) || last_letters_count(queue) > 0)
        return true;
    end_duty(letters, &duties);
    return false;
}

/* ---- operators ---- */

uint64_t deleted_letters_count(const struct queue *queue)
{
    const struct deleted_letters *letters = letters_of(queue);
    struct letter_duties duties;

    if (!letters)
        return 0;
    duties = duties_of(queue, letters->vhost);
    if (letters->stands_by && (!letter_duty_find(&duties).data ||
                               (!letters->has_given_up && letter_duties_have_earlier(&duties))))
        return 0;
    return last_letters_count(queue);
}

void deleted_letters_discard(const struct queue *queue)
{
    const struct deleted_letters *letters = letters_of(queue);
    struct letter_duties duties;

    if (!letters)
        return;
    duties = duties_of(queue, letters->vhost);
    letter_duties_end_all(&duties);
}
