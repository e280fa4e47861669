/* SPDX-License-Identifier: Apache-2.0 */
/* Duplicates and removals end here. Any other message goes to the classic queue, and gets its keys once that has accepted it. */
#include "core/queue/features/keyed.h"

#include "core/amqp10/exact_time.h"
#include "core/image.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/last_value.h"
#include "core/table.h"

/* ---- reading the message ---- */

/* Some client libraries send an empty value for a field that is not set. */
static bool find_value(const struct content_props *props, struct str name,
                       struct table_value *value)
{
    if (!table_find(props->headers, name, value))
        return false;
    amqp10_restore_exact_time(props->origin, name, value);
    return value->tag != 'V' && ((value->tag != 'S' && value->tag != 'x') || value->bytes.len > 0);
}

/* A binary or long id of AMQP 1.0 is in the header x-message-id. */
static bool find_id(const struct content_props *props, struct table_value *value)
{
    if (find_value(props, STR("x-deduplication-header"), value))
        return true;
    *value = (struct table_value){.tag = 'S', .bytes = props->message_id};
    return props->message_id.len > 0 ||
           (props->origin.len > 0 && find_value(props, STR("x-message-id"), value));
}

bool keyed_has_id(const struct content_props *props)
{
    return find_id(props, &(struct table_value){0});
}

static bool has_died_in(const struct queue *queue, struct str deaths)
{
    struct table_value death;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, deaths);
    while (array_next(&iter, &death))
        if (death.tag == 'F' && table_find_longstr(death.bytes, STR("queue"), &name) &&
            str_equals(name, queue->name))
            return true;
    return false;
}

/* The header x-death also marks a dead letter that a shovel or a client brings back. */
struct keyed_publish keyed_read(const struct queue *queue, const struct message *message)
{
    const struct queue_effective *effective = &queue->settings.effective;
    struct keyed_publish publish = {0};
    struct content_props props;
    struct table_value deaths;
    struct table_value value;
    bool has_died;

    if (content_props_parse(message_properties(message), &props) != 0)
        return publish;
    has_died = table_find(props.headers, STR("x-death"), &deaths) && deaths.tag == 'A';
    if (effective->deduplication_window_ms > 0 && find_id(&props, &value)) {
        publish.has_id = true;
        publish.id = message_key_of(&value, STR(""));
        publish.may_be_duplicate =
            !image_is_moved(message) && !image_is_forwarded(message) && !has_died;
    }
    if (effective->last_value_header.len > 0 &&
        find_value(&props, effective->last_value_header, &value)) {
        publish.has_last_value = true;
        publish.last_value = message_key_of(&value, effective->last_value_header);
        publish.replaces =
            !image_is_moved(message) && !(has_died && has_died_in(queue, deaths.bytes));
        publish.only_removes =
            publish.replaces && table_says_true(props.headers, STR("x-last-value-remove"));
    }
    return publish;
}

/* ---- ids ---- */

/* A transient original cannot stand in for a message that is to survive a restart. */
static const struct lane_key *find_original(struct lane *lane, const struct message_key *id,
                                            bool must_be_stored)
{
    const struct lane_key *key =
        lane->keys ? key_table_find(&lane->keys->tables[LANE_KEY_ID], id->word) : NULL;

    if (!key || (must_be_stored && !(key->flags & LANE_KEY_PERSISTENT)) ||
        lane_id_age_ms(lane, key) > lane->queue->settings.effective.deduplication_window_ms)
        return NULL;
    return key;
}

/* Returns whether the queue has seen this id, and sets `*lsn` to what the confirm of a duplicate waits for.
 *
 * The original may belong to an open transaction. A second record of its id keeps the original even if that transaction is
 * undone (lane/keys.h). In a replicated queue the first record does that, and the confirm waits for the next round. */
static bool secure_original(struct queue *queue, const struct message *message,
                            const struct message_key *id, lsn_t *lsn)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        bool must_be_stored = is_kept(lane, message) ||
                              (classic_of(queue)->stores_all && queue->ref.type == QUEUE_QUORUM);
        const struct lane_key *original = find_original(lane, id, must_be_stored);

        if (original) {
            *lsn = queue->copy ? 0 : lane_log_key(lane, original);
            return true;
        }
    }
    return false;
}

/* ---- taking the message ---- */

static void discard(struct lane *lane, const struct message *message, const char *why)
{
    if (lane_observer_of(lane))
        lane_observer_of(lane)->turned_away(lane, message, why);
    lane->queue->stats.published++;
    queue_note_change(lane->queue);
    message_unref(lane->host->shard, &lane->host->descriptors, message);
}

static lsn_t add_id(struct lane *lane, const struct message_key *id, uint8_t flags)
{
    return lane_add_key(lane, &(struct lane_key){.word = {id->word[0], id->word[1]},
                                                 .position = lane->entries.tail - 1,
                                                 .order = (int64_t)lane->host->shard->now_ms,
                                                 .kind = LANE_KEY_ID,
                                                 .flags = flags});
}

/* The id of a removal takes a position without a message, so that a repeated removal cannot hit a later value. */
static lsn_t take_removal(struct lane *lane, const struct message *message,
                          const struct keyed_publish *publish, uint8_t flags)
{
    discard(lane, message, "removal");
    last_value_remove(lane->queue, publish->last_value.word);
    if (publish->has_id) {
        entries_skip_to(&lane->entries, &lane->host->store, lane->entries.tail + 1);
        lane->has_gaps = true;
        (void)add_id(lane, &publish->id, flags);
    }
    return lane_has_log(lane) ? stage_all(lane->host->stage) : 0;
}

struct enqueue_result keyed_enqueue(struct queue *queue, const struct message *message)
{
    const struct keyed_publish publish = keyed_read(queue, message);
    uint8_t flags = message->flags & MESSAGE_PERSISTENT ? LANE_KEY_PERSISTENT : 0;
    struct lane *lane = classic_lane_for(classic_of(queue), message);
    const uint64_t position = lane->entries.tail;
    struct enqueue_result result = {0};
    struct message taken = *message;

    if (publish.may_be_duplicate && secure_original(queue, message, &publish.id, &result.lsn)) {
        discard(lane, message, "duplicate");
        return result;
    }
    if (publish.only_removes)
        return (struct enqueue_result){.lsn = take_removal(lane, message, &publish, flags)};
    if (publish.replaces && !(flags & LANE_KEY_PERSISTENT) &&
        last_value_is_persistent(queue, publish.last_value.word)) {
        taken.flags |= MESSAGE_PERSISTENT; /* or else a restart would leave neither value */
        flags |= LANE_KEY_PERSISTENT;
    }
    result = publish.replaces ? last_value_enqueue(queue, publish.last_value.word, &taken)
                              : classic_enqueue(queue, &taken);
    if (result.is_refused || lane->entries.tail == position)
        return result;
    if (publish.has_id)
        result.lsn = add_id(lane, &publish.id, flags);
    if (publish.has_last_value)
        last_value_add(lane, publish.last_value.word,
                       flags | (publish.replaces ? LANE_KEY_REPLACES : 0));
    if (result.lsn != 0)
        result.lsn = stage_all(queue->host->stage);
    return result;
}
