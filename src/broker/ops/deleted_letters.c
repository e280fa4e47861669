/* SPDX-License-Identifier: Apache-2.0 */
/* The description of the remains says where the letters go, because the policy that said so may change. */
#include "broker/ops/deleted_letters.h"

#include "base/mem.h"
#include "broker/state/broker_shard.h"
#include "core/queue/features/last_letters.h"
#include "core/queue/features/remains.h"
#include "core/table.h"

/* These are in a description, beside the entries of undo_describe. */
#define EXCHANGE STR("dead_letter_exchange")
#define KEY STR("dead_letter_key")
#define MUST_ARRIVE STR("at_least_once")
#define HAS_EXPIRED STR("expired")
#define CANNOT_BE_UNDONE STR("final")
/* They take so much, without the texts in them. */
#define FIXED_BYTES 256U

/* Earlier dead letters keep their reasons and are sent once, unless none of them is confirmed for so long. */
#define EARLIER_LETTERS_MS 5000U

/* Owner: its queue. Freed by: queue_free. */
struct deleted_letters {
    struct queue_extension extension;
    const struct vhost *vhost; /* The catalog keeps the handle of a deleted one. */
    bool has_given_up;
    uint64_t earlier_letters; /* so many were left at the last look */
    uint64_t patient_until_ms;
};

static void letters_free(struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, letters_free);

    queue_remove_extension(queue, extension);
    mem_free(CONTAINER_OF(extension, struct deleted_letters, extension));
}

/* Returns false if the queue's vhost is gone. A later vhost of the same name must not get the messages. */
static bool letters_new(struct queue *queue)
{
    const struct vhost *vhost =
        catalog_find_vhost(broker_of(queue->host->shard)->node->catalog, queue->vhost);
    struct deleted_letters *letters;

    if (!vhost || vhost->incarnation >= queue->ref.incarnation)
        return false;
    letters = mem_alloc_zero(sizeof *letters);
    letters->vhost = vhost;
    queue_add_extension(queue, &letters->extension, letters_free);
    queue->sends_last_letters = true;
    return true;
}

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

bool deleted_letters_begin(struct queue *queue, struct str description)
{
    struct queue_effective *effective = &queue->settings.effective;
    struct str exchange = cut_name(effective->dead_letter_exchange);
    struct str key = cut_name(effective->dead_letter_key);
    size_t bytes =
        FIXED_BYTES + description.len + queue->vhost.len + queue->name.len + exchange.len + key.len;
    struct writer w;

    if (last_letters_count(queue) == 0 || !letters_new(queue))
        return false;
    w = writer_of(mem_alloc(bytes), bytes);
    if (description.len > 0) {
        writer_str(&w, description);
    } else {
        describe_queue(&w, queue);
        effective->undo_window_ms = 0;
    }
    table_put_longstr(&w, EXCHANGE, exchange);
    if (key.data)
        table_put_longstr(&w, KEY, key);
    table_put_bool(&w, MUST_ARRIVE, effective->dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE);
    table_put_bool(&w, HAS_EXPIRED, queue->has_expired);
    remains_begin(queue, writer_text(&w));
    mem_free(w.start);
    return true;
}

void deleted_letters_restore(struct queue *queue)
{
    struct str description = remains_of(queue)->description;
    struct queue_effective effective = queue->settings.effective;

    if (!table_find_longstr(description, EXCHANGE, &effective.dead_letter_exchange) ||
        !letters_new(queue))
        return;
    if (!table_find_longstr(description, KEY, &effective.dead_letter_key))
        effective.dead_letter_key = (struct str){0};
    if (table_is_true(description, MUST_ARRIVE))
        effective.dead_letter_strategy = DEAD_LETTERS_AT_LEAST_ONCE;
    effective.dead_letters_on_delete = true;
    if (table_is_true(description, CANNOT_BE_UNDONE))
        effective.undo_window_ms = 0;
    queue->has_expired = table_is_true(description, HAS_EXPIRED);
    queue_set_effective(queue, &effective);
}

static bool awaits_earlier_letters(struct deleted_letters *letters, const struct queue *queue)
{
    uint64_t now_ms = queue->host->shard->now_ms;
    uint64_t left = queue_count(queue).dead;

    if (left != letters->earlier_letters)
        letters->patient_until_ms = now_ms + EARLIER_LETTERS_MS;
    letters->earlier_letters = left;
    return left > 0 && now_ms < letters->patient_until_ms;
}

bool deleted_letters_go_on(struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, letters_free);
    struct deleted_letters *letters =
        extension ? CONTAINER_OF(extension, struct deleted_letters, extension) : NULL;

    if (!letters || catalog_view(letters->vhost)->deleted)
        return false;
    if (!letters->has_given_up && !awaits_earlier_letters(letters, queue)) {
        letters->has_given_up = true;
        last_letters_give_up_all(queue);
    }
    return last_letters_count(queue) > 0;
}
