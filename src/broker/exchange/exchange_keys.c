/* SPDX-License-Identifier: Apache-2.0 */
/* x-message-deduplication exchanges: the last keys, in memory, in the log and after a start. */
#include "broker/exchange/exchange_memory_internal.h"

#include "base/mem.h"
#include "base/seq_ring.h"
#include "core/queue/index/header_key.h"
#include "core/recovery/recovery.h"
#include "core/recovery/state.h"
#include "core/table.h"

/* Keys that count as one item of a checkpoint. */
#define KEYS_PER_ITEM 8U
/* A sweep begins so long after the first key has expired, so that steady traffic causes at most one sweep in this time. */
#define SWEEP_DELAY_MS 1000U
/* A client may ask for a longer time to live than a timer can wait. */
#define SWEEP_WAIT_MAX_MS UINT64_C(86400000)
#define SWEPT_CHUNKS_PER_TURN 16U

/* A number, or a text of digits, as the plugin takes them. 0: there is none. */
static uint64_t read_number(struct str table, struct str name)
{
    struct table_value value;
    uint64_t number = 0;

    if (!table_find(table, name, &value))
        return 0;
    if (table_tag_is_integer(value.tag))
        return value.integer > 0 ? (uint64_t)value.integer : 0;
    if (value.tag == 'S')
        for (size_t i = 0; i < value.bytes.len && value.bytes.data[i] >= '0' &&
                           value.bytes.data[i] <= '9' && number < UINT32_MAX;
             i++)
            number = number * 10 + (uint64_t)(value.bytes.data[i] - '0');
    return number;
}

uint64_t memory_wall_ms(const struct broker_shard *here)
{
    return stage_wall_ms(&here->stage, here->shard->now_ms);
}

static void make_room(struct exchange_memory *memory, uint64_t size)
{
    while (memory->next - memory->oldest >= MAX(size, 1U)) {
        message_keys_forget(memory->keys, memory->oldest++);
        if (memory->oldest % ENTRIES_PER_CHUNK == 0)
            memory->keys = message_keys_drop(memory->keys, memory->oldest / ENTRIES_PER_CHUNK - 1);
    }
}

/* The message's own time counts more than the exchange's. */
static uint64_t expiry_of(const struct broker_shard *here, const struct exchange *exchange,
                          const struct message *message)
{
    struct content_props props;
    struct table_value value;
    int64_t own;
    uint64_t ttl = 0;

    if (content_props_parse(message_properties(message), &props) == 0 &&
        table_find(props.headers, STR("x-cache-ttl"), &value) &&
        table_value_to_integer(&value, &own) && own > 0)
        ttl = (uint64_t)own;
    if (ttl == 0)
        ttl = read_number(exchange->arguments, STR("x-cache-ttl"));
    return ttl == 0 ? 0 : memory_wall_ms(here) + ttl;
}

void memory_count_keys(struct broker_shard *here, struct exchange_memory *memory)
{
    uint64_t bytes = message_keys_bytes(memory->keys) + memory->refused.bytes;

    here->queues.store.returns_bytes += bytes - memory->counted_bytes;
    memory->counted_bytes = bytes;
    memory_count_share(here, memory);
}

bool memory_read_key(const struct broker_shard *here, const struct exchange *exchange,
                     const struct message *message, struct message_key *key)
{
    if (!message_key_read(message, key))
        return false;
    key->expires_ms = expiry_of(here, exchange, message);
    return true;
}

bool memory_find_key(const struct broker_shard *here, const struct exchange_memory *memory,
                     const struct message_key *key, uint64_t *position)
{
    uint64_t expires_ms;

    if (!message_keys_find(memory->keys, key, position))
        return false;
    expires_ms = message_keys_at(memory->keys, *position)->expires_ms;
    return expires_ms == 0 || expires_ms > memory_wall_ms(here);
}

uint64_t memory_key_limit(const struct exchange_memory *memory, const struct exchange *exchange)
{
    return MAX(MIN(read_number(exchange->arguments, STR("x-cache-size")), memory->most), 1U);
}

uint64_t memory_add_key(struct broker_shard *here, struct exchange_memory *memory, uint64_t limit,
                        const struct message_key *key)
{
    make_room(memory, limit);
    memory->keys = message_keys_set(memory->keys, memory->next, key);
    if (key->expires_ms != 0)
        memory_sweep_after(memory, key->expires_ms);
    memory_count_keys(here, memory);
    return memory->next++;
}

bool memory_has_key(struct broker_shard *here, struct exchange_memory *memory,
                    const struct exchange *exchange, const struct message *message,
                    uint64_t *position)
{
    struct message_key key;

    *position = NO_POSITION;
    if (!message_key_read(message, &key))
        return false;
    if (memory_find_key(here, memory, &key, position))
        return true;
    key.expires_ms = expiry_of(here, exchange, message);
    *position = memory_add_key(here, memory, memory_key_limit(memory, exchange), &key);
    return false;
}

void memory_forget_keys(struct broker_shard *here, struct exchange_memory *memory, uint64_t end)
{
    make_room(memory, memory->next - end + 1);
    if (memory->oldest == memory->next) {
        message_keys_free(memory->keys);
        memory->keys = NULL;
    }
    memory_count_keys(here, memory);
}

/* ---- expiry ---- */

static void schedule_sweep(struct key_sweep *sweep)
{
    struct shard *shard = sweep->here->shard;
    const uint64_t wall_ms = memory_wall_ms(sweep->here);
    const uint64_t wait_ms = MIN(MAX(sweep->earliest_ms, wall_ms) - wall_ms, SWEEP_WAIT_MAX_MS);

    if (sweep->earliest_ms != UINT64_MAX && !sweep->is_running)
        timer_start(&shard->timers, &sweep->timer, shard->now_ms + wait_ms + SWEEP_DELAY_MS);
}

void memory_sweep_after(struct exchange_memory *memory, uint64_t expires_ms)
{
    if (LIKELY(expires_ms >= memory->sweep.earliest_ms))
        return;
    memory->sweep.earliest_ms = expires_ms;
    schedule_sweep(&memory->sweep);
}

/* Returns false if chunks are left for a later turn. */
static bool sweep_chunks(struct exchange_memory *memory)
{
    struct key_sweep *sweep = &memory->sweep;
    const struct keyed_chunk *chunk;

    for (uint32_t i = 0; (chunk = message_keys_next(memory->keys, sweep->chunk)); i++) {
        if (i == SWEPT_CHUNKS_PER_TURN)
            return false;
        sweep->chunk = chunk->number + 1;
        memory->keys = message_keys_expire(memory->keys, chunk->number, memory_wall_ms(sweep->here),
                                           &sweep->earliest_ms);
    }
    chunk = message_keys_next(memory->keys, 0);
    memory->oldest = MAX(memory->oldest, chunk ? chunk->number * ENTRIES_PER_CHUNK : memory->next);
    return true;
}

/* Each message may set the TTL of its deduplication key, so keys do not expire in order, and a sweep visits all of them. */
static void on_sweep_timer(struct timer *timer)
{
    struct exchange_memory *memory = CONTAINER_OF(timer, struct exchange_memory, sweep.timer);
    struct key_sweep *sweep = &memory->sweep;
    struct broker_shard *here = sweep->here;

    if (!sweep->is_running) {
        sweep->earliest_ms = UINT64_MAX;
        sweep->chunk = 0;
    }
    sweep->is_running =
        !sweep_chunks(memory) || !refused_keys_expire(here, &memory->refused, &sweep->earliest_ms);
    memory_count_keys(here, memory);
    if (sweep->is_running)
        timer_start(&here->shard->timers, timer, here->shard->now_ms + 1);
    else
        schedule_sweep(sweep);
}

void memory_sweep_init(struct broker_shard *here, struct exchange_memory *memory)
{
    memory->sweep = (struct key_sweep){.here = here, .earliest_ms = UINT64_MAX};
    timer_init(&memory->sweep.timer, on_sweep_timer);
}

/* The next sweep finds out when the keys expire. */
static void sweep_soon(struct exchange_memory *memory)
{
    memory_sweep_after(memory, 0);
}

static void step_keys(const struct exchange_memory *memory, int64_t step_ms)
{
    for (const struct keyed_chunk *chunk =
             message_keys_next(memory->keys, memory->restored / ENTRIES_PER_CHUNK);
         chunk; chunk = message_keys_next(memory->keys, chunk->number + 1))
        for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
            if (chunk->keys[i].expires_ms != 0)
                chunk->keys[i].expires_ms += (uint64_t)step_ms;
}

void memories_step_clock(struct broker_shard *here, int64_t step_ms)
{
    if (!memories_here(here))
        return;
    LIST_FOR_EACH (link, &memories_here(here)->all) {
        struct exchange_memory *memory = CONTAINER_OF(link, struct exchange_memory, link);

        step_keys(memory, step_ms);
        if (timer_is_running(&memory->sweep.timer))
            sweep_soon(memory);
    }
}

/* ---- publishes under way ---- */

static uint64_t *publish_at(const struct unanswered *unanswered, uint64_t position)
{
    return SEQ_RING_AT(unanswered->publishes, unanswered->capacity, position);
}

static struct relayed *find_unanswered(const struct exchange_memories *memories, uint64_t publish)
{
    struct relayed *one = publish < memories->first ? NULL : relayed_at(memories, publish);
    return one && !one->is_answered ? one : NULL;
}

struct relayed *memory_find_publish(const struct exchange_memories *memories,
                                    const struct exchange_memory *memory, uint64_t position)
{
    const struct unanswered *unanswered = &memory->unanswered;

    if (position < unanswered->first || position >= unanswered->first + unanswered->count)
        return NULL;
    return find_unanswered(memories, *publish_at(unanswered, position));
}

void memory_note_publish(const struct exchange_memories *memories, struct exchange_memory *memory,
                         uint64_t position, uint64_t publish)
{
    struct unanswered *unanswered = &memory->unanswered;

    while (unanswered->count > 0 &&
           !find_unanswered(memories, *publish_at(unanswered, unanswered->first))) {
        unanswered->first++;
        unanswered->count--;
    }
    if (unanswered->count == 0)
        unanswered->first = position;
    SEQ_RING_MAKE_ROOM(unanswered->publishes, unanswered->capacity, unanswered->first,
                       unanswered->count, 64);
    *publish_at(unanswered, position) = publish;
    unanswered->count++;
}

/* ---- the log ---- */

lsn_t memory_log_key(struct broker_shard *here, const struct exchange_memory *memory,
                     uint64_t position)
{
    const struct message_key *key = message_keys_at(memory->keys, position);

    if (!memory->is_durable || !stage_keeps(&here->stage) || !key || key->word[0] == 0)
        return 0;
    (void)stage_key(&here->stage, memory->incarnation, position, key);
    return stage_all(&here->stage);
}

/* Those of messages that their queues have not answered for. */
static struct entry_bits unsafe_keys(const struct exchange_memories *memories,
                                     const struct exchange_memory *memory, uint64_t number)
{
    struct entry_bits bits = {0};

    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        if (memory_find_publish(memories, memory, number * ENTRIES_PER_CHUNK + i))
            bits_set(&bits, i);
    return bits;
}

/* The durable one with keys that has the lowest incarnation from `from` on. */
static struct exchange_memory *next_memory(const struct exchange_memories *memories, uint64_t from)
{
    struct exchange_memory *next = NULL;

    LIST_FOR_EACH (link, &memories->all) {
        struct exchange_memory *memory = CONTAINER_OF(link, struct exchange_memory, link);
        if (memory->is_durable && memory->keys && memory->incarnation >= from &&
            (!next || memory->incarnation < next->incarnation))
            next = memory;
    }
    return next;
}

bool memories_write(struct log_gather *gather, struct broker_shard *here, struct memory_walk *walk,
                    uint64_t max_items)
{
    struct exchange_memory *memory;
    uint64_t written = 0;

    if (!memories_here(here))
        return true;
    memories_forget_deleted(here);
    while ((memory = next_memory(memories_here(here), walk->incarnation))) {
        const struct keyed_chunk *chunk;
        if (memory->incarnation > walk->incarnation)
            *walk = (struct memory_walk){.incarnation = memory->incarnation};
        while ((chunk = message_keys_next(memory->keys, walk->chunk))) {
            struct entry_bits unsafe = unsafe_keys(memories_here(here), memory, chunk->number);
            if (written >= max_items)
                return false;
            state_write_keys(gather, memory->incarnation, chunk, &unsafe);
            written += ENTRIES_PER_CHUNK / KEYS_PER_ITEM;
            walk->chunk = chunk->number + 1;
        }
        *walk = (struct memory_walk){.incarnation = memory->incarnation + 1};
    }
    return true;
}

/* ---- after a start ---- */

static void restore(struct broker_shard *here, struct vhost *vhost, const struct exchange *exchange,
                    const struct message_keys *keys)
{
    struct exchange_memory *memory = memory_new(here, vhost, exchange);
    const struct keyed_chunk *chunk = message_keys_next(keys, 0);

    memory->oldest = chunk->number * ENTRIES_PER_CHUNK;
    for (; chunk; chunk = message_keys_next(keys, chunk->number + 1)) {
        for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
            if (chunk->keys[i].word[0] != 0)
                memory->keys = message_keys_set(memory->keys, chunk->number * ENTRIES_PER_CHUNK + i,
                                                &chunk->keys[i]);
        memory->next = (chunk->number + 1) * ENTRIES_PER_CHUNK;
    }
    memory->restored = memory->next;
    make_room(memory, read_number(exchange->arguments, STR("x-cache-size")) + ENTRIES_PER_CHUNK);
    memory_count_keys(here, memory);
    sweep_soon(memory);
}

void memories_restore(struct node *node, const struct recovery *recovery)
{
    const struct exchange *exchange;
    struct hamt_iter exchanges;
    struct hamt_iter vhosts;
    struct vhost *vhost;

    hamt_iter_init(&vhosts, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&vhosts))) {
        hamt_iter_init(&exchanges, &catalog_view(vhost)->exchanges);
        while ((exchange = view_next_exchange(&exchanges))) {
            const struct recovered_queue *model =
                exchange->type == EXCHANGE_DEDUPLICATION
                    ? recovery_find(recovery, exchange->incarnation)
                    : NULL;
            struct broker_shard *here = node->brokers[memory_shard(node, exchange->incarnation)];
            shard_current = here->shard;
            if (model && model->keys)
                restore(here, vhost, exchange, model->keys);
        }
    }
}
