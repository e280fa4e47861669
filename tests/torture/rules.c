/* SPDX-License-Identifier: Apache-2.0 */
/* Rules of queues: time to live, length, how often a message may come back; and the dead letters that follow. */
#include "torture.h"

#include "core/queue/classic/dead_hand_over.h"

/* ---- rules ---- */

static struct sim_rules random_rules(struct sim *sim)
{
    struct sim_rules rules = {.delivery_limit = QUEUE_NO_LIMIT,
                              .effective = QUEUE_EFFECTIVE_DEFAULTS};
    struct queue_effective *effective = &rules.effective;

    if (hits(sim, 1, 3))
        effective->ttl_ms = hits(sim, 1, 4) ? 0 : roll(sim, 3000);
    if (hits(sim, 1, 2))
        effective->max_length = roll(sim, hits(sim, 1, 2) ? 5 : 200);
    if (hits(sim, 1, 6))
        effective->max_bytes = roll(sim, 40000);
    if (hits(sim, 1, 3))
        rules.delivery_limit = roll(sim, 4);
    effective->overflow = (enum queue_overflow)roll(sim, 3);
    if (hits(sim, 2, 3))
        effective->dead_letter_exchange = STR("");
    effective->dead_letters_on_delete = hits(sim, 2, 3);
    rules.dead_to = (uint8_t)roll(sim, SIM_QUEUES);
    effective->is_paused = hits(sim, 1, 10);
    effective->is_traced = hits(sim, 1, 4);
    if (hits(sim, 1, 4))
        effective->group_header = STR("k");
    if (hits(sim, 1, 6))
        effective->fair_header = STR("k");
    if (hits(sim, 1, 6))
        effective->rate_header = STR("k");
    if (hits(sim, 1, 4))
        effective->rate_limit = 1 + roll(sim, 500);
    if (hits(sim, 1, 3))
        effective->history = hits(sim, 1, 2) ? (struct retention){.ms = roll(sim, 3000)}
                                             : (struct retention){.bytes = roll(sim, 30000)};
    return rules;
}

static void say_rules(const struct sim *sim, uint8_t name)
{
    const struct queue_effective *rules = &sim->rules[name].effective;

    say(sim,
        "queue %u has rules: ttl %lld, length %lld, bytes %lld, overflow %d, returns %lld, %s %u",
        name, (long long)rules->ttl_ms, (long long)rules->max_length, (long long)rules->max_bytes,
        rules->overflow, (long long)sim->rules[name].delivery_limit,
        rules->dead_letter_exchange.data ? "dead letters to" : "none to", sim->rules[name].dead_to);
}

/* As arguments do, they outlive the node; as policies, some are others after a start. */
void rules_choose(struct sim *sim)
{
    bool is_first = sim->lives == 0;
    bool has_rules = is_first ? sim->style == STYLE_MIXED && hits(sim, 1, 2) : sim->has_rules;

    sim->has_rules = has_rules;
    for (uint8_t name = 0; name < SIM_QUEUES; name++) {
        if (is_first)
            sim->rules[name] = (struct sim_rules){.delivery_limit = QUEUE_NO_LIMIT,
                                                  .effective = QUEUE_EFFECTIVE_DEFAULTS};
        if (has_rules && hits(sim, 1, is_first ? 2 : 8))
            sim->rules[name] = random_rules(sim);
        keys_choose(sim, name, &sim->rules[name].effective);
        if (has_rules)
            say_rules(sim, name);
    }
}

/* A policy changes, and is kept from the next dispatch on. */
static void change_rules(struct sim *sim)
{
    struct sim_queue *queue = &sim->queues[roll(sim, SIM_QUEUES)];

    if (!queue->queue)
        return;
    sim->rules[queue->name] = random_rules(sim);
    keys_choose(sim, queue->name, &sim->rules[queue->name].effective);
    say_rules(sim, queue->name);
    shard_current = shard_of(sim, queue)->shard;
    for (size_t i = 0; i < queue->count; i++)
        queue->messages[i].owns_group &= sim->rules[queue->name].effective.group_header.len > 0;
    memset(queue->rated, 0, sizeof queue->rated);
    queue_set_effective(queue->queue, &sim->rules[queue->name].effective);
    operation_dispatch(sim, queue);
}

bool rules_keep_letters(const struct sim_queue *queue)
{
    return queue->queue->settings.effective.dead_letter_exchange.data != NULL;
}

uint64_t rules_expiry(const struct sim_queue *queue, uint64_t expires_ms)
{
    uint64_t ttl_ms = queue->queue->settings.effective.ttl_ms;
    uint64_t limit = queue->sim->now_ms + ttl_ms;

    if (ttl_ms != QUEUE_NO_TTL && (expires_ms == 0 || expires_ms > limit))
        expires_ms = limit;
    /* A message whose time has passed on its way counts as one with a TTL of 0. */
    if (expires_ms != 0)
        return MAX(expires_ms, queue->sim->now_ms + holds_back(&queue->queue->settings.effective));
    return 0;
}

/* ---- length ---- */

static bool has_limit(const struct queue_effective *rules)
{
    return rules->max_length != QUEUE_NO_LIMIT || rules->max_bytes != QUEUE_NO_LIMIT;
}

bool rules_may_cut(const struct sim_queue *queue)
{
    const struct queue_effective *rules = &queue->queue->settings.effective;
    return rules->overflow == OVERFLOW_DROP_HEAD && has_limit(rules);
}

/* A queue reads the pages of a start, or of a time without a limit of bytes, for the sizes of their messages. */
static bool awaits_sizes(const struct sim_queue *queue)
{
    for (size_t i = 0; i < queue->count; i++) {
        const struct entry_page *page = page_at(queue->queue, queue->messages[i].position);

        if (page && page->sizing != PAGE_SIZES_KNOWN)
            return true;
    }
    return false;
}

static uint64_t true_ready_bytes(const struct sim_queue *queue)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < queue->count; i++)
        if (queue_state_at(queue->queue, queue->messages[i].position) == MESSAGE_READY)
            bytes += body_bytes(queue->messages[i].number);
    return bytes;
}

static bool is_over(const struct sim_queue *queue, uint64_t more, uint64_t more_bytes)
{
    const struct queue_effective *rules = &queue->queue->settings.effective;
    struct queue_counts counts = queue_count(queue->queue);

    return counts.ready + more > rules->max_length ||
           counts.ready_bytes + more_bytes > rules->max_bytes;
}

void rules_look_at_length(const struct sim *sim, const struct sim_queue *queue)
{
    const struct queue_effective *rules = &queue->queue->settings.effective;
    const struct queue_counts counts = queue_count(queue->queue);
    const bool counts_bytes = rules->max_bytes != QUEUE_NO_LIMIT;
    const bool is_waiting = counts_bytes && awaits_sizes(queue);

    CHECK(sim, !is_waiting || queue->queue->host->loads > 0 || sim->is_unreadable,
          "queue %u does not read the sizes that it lacks", queue->name);
    CHECK(sim, !counts_bytes || is_waiting || counts.ready_bytes == true_ready_bytes(queue),
          "queue %u only estimates the bytes for its limit", queue->name);
    CHECK(sim,
          !rules_may_cut(queue) || !is_over(queue, 0, 0) ||
              (is_waiting && counts.ready <= rules->max_length),
          "queue %u is longer than it may be: %llu messages", queue->name,
          (unsigned long long)counts.ready);
}

static void die_at_once(struct sim *sim, const struct sim_queue *queue, struct live_message *live,
                        enum queue_death reason)
{
    live->is_dead = true;
    live->deaths = 1U << reason;
    model_note_dead(&sim->model, queue->queue->ref.incarnation, live->position);
}

/* As in RabbitMQ, a classic queue that could never hold an expired message names its length limit. */
static enum queue_death death_on_arrival(const struct sim_queue *queue,
                                         const struct live_message *live)
{
    const struct queue_effective *rules = &queue->queue->settings.effective;
    bool fits = rules->max_length > 0 && body_bytes(live->number) <= rules->max_bytes;

    return fits || queue->queue->ref.type != QUEUE_CLASSIC ? DEATH_EXPIRED : DEATH_MAXLEN;
}

/* What became of a message as it came. `live` is the note of it, which says whether somebody has it already. */
void rules_enqueued(struct sim *sim, struct sim_queue *queue, struct live_message *live,
                    bool is_refused)
{
    enum queue_overflow overflow = queue->queue->settings.effective.overflow;
    bool is_late = live->expires_ms != 0 && live->expires_ms <= sim->now_ms;
    bool is_given = live->is_unacked || live->must_go;

    if (is_refused) {
        CHECK(sim, overflow != OVERFLOW_DROP_HEAD && is_over(queue, 1, body_bytes(live->number)),
              "queue %u refuses message %u, and has room", queue->name, live->number);
        torture_counts.refused++;
        live->must_go = !rules_keep_letters(queue) || overflow != OVERFLOW_REJECT_PUBLISH_DLX;
        if (!live->must_go)
            die_at_once(sim, queue, live, DEATH_MAXLEN);
        return;
    }
    if (is_late && !is_given && rules_keep_letters(queue))
        die_at_once(sim, queue, live, death_on_arrival(queue, live));
    CHECK(sim, is_late || overflow == OVERFLOW_DROP_HEAD || !is_over(queue, 0, 0),
          "queue %u takes message %u, and has no room", queue->name, live->number);
}

/* ---- dead letters ---- */

static struct sim_queue *find_queue(struct sim *sim, const struct queue *queue)
{
    for (int i = 0; i < SIM_QUEUES; i++)
        if (sim->queues[i].queue == queue)
            return &sim->queues[i];
    torture_fail(sim, "a dead letter of a queue that is gone");
}

/* The copy goes to another queue, or to the same. The original stays until it has come there. The copy has a body of its
 * own, as image_readdress makes it: no checkpoint knows of a new reference to an old one. */
static void publish_letter(struct queue *queue, struct message *message, uint64_t position,
                           enum queue_death reason)
{
    struct sim_shard *at = CONTAINER_OF(queue->host, struct sim_shard, host);
    struct sim *sim = at->sim;
    struct sim_queue *from = find_queue(sim, queue);
    struct sim_queue *to = &sim->queues[sim->rules[from->name].dead_to];
    struct live_message live = *queue_message(from, position);
    struct sim_letter *letter = &sim->letters[sim->letter_count++];

    CHECK(sim, live.is_dead && (live.deaths >> reason & 1),
          "queue %u gives up message %u for reason %d", from->name, live.number, reason);
    body_check(sim, message, live.number);
    torture_counts.letters[reason]++;
    say(sim, "message %u of queue %u is dead, reason %d", live.number, from->name, reason);
    *letter = (struct sim_letter){
        .incarnation = queue->ref.incarnation, .position = position, .from = from->name};
    if (to->queue && to->count < sim->messages_max) {
        struct message copy =
            body_make(&at->host, live.number, (message->flags & MESSAGE_PERSISTENT) != 0);
        publish_to(sim, at->shard->id, &to, 1, copy, live.number, 0);
    }
    letter->last_mail = sim->last_mail;
}

void on_dead_letter(struct queue *queue, struct message *message, uint64_t position,
                    enum queue_death reason)
{
    if (reason == DEATH_QUEUE_DELETED)
        last_letters_take(CONTAINER_OF(queue->host, struct sim_shard, host)->sim, message,
                          position);
    else
        publish_letter(queue, message, position, reason);
}

static void settle_letter(struct sim *sim, const struct sim_letter *letter)
{
    struct sim_queue *queue = &sim->queues[letter->from];

    if (queue->queue && queue->queue->ref.incarnation == letter->incarnation)
        settle_here(sim, queue, letter->position, 1, QUEUE_SETTLE_DEAD, (struct consumer_ref){0});
}

static void settle_some(struct sim *sim)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < sim->letter_count; i++) {
        struct sim_letter letter = sim->letters[i];
        if (mail_is_delivered(sim, letter.last_mail) && hits(sim, 1, 2))
            settle_letter(sim, &letter);
        else
            sim->letters[kept++] = letter;
    }
    sim->letter_count = kept;
}

void rules_go_on(struct sim *sim)
{
    uint16_t shard = (uint16_t)roll(sim, sim->shard_count);
    uint32_t room = SIM_LETTERS - sim->letter_count;

    if (!sim->has_rules)
        return;
    if (hits(sim, 1, 60))
        change_rules(sim);
    if (hits(sim, 1, 3))
        settle_some(sim);
    last_letters_go_on(sim);
    shard_current = sim->shards[shard].shard;
    if (room > 0 && hits(sim, 1, 2))
        (void)dead_hand_over(&sim->shards[shard].host, 1 + (uint32_t)roll(sim, room));
}
