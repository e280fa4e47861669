/* SPDX-License-Identifier: Apache-2.0 */
/* What concerns all replicas of a shard: other nodes, beats, proofs, and waiting for the log. */
#include "base/mem.h"
#include "cluster/replica/cache_hints.h"
#include "cluster/replica/replica_internal.h"

/* A link that has ended gets so long to come back, unless a new one fails sooner. */
#define UNSURE_MS 500U
/* Nodes notice at slightly different times that a third one has come or gone. */
#define BETTER_ECHOES (3000U / BEAT_MS)
#define SILENT_BEATS (FRESH_MS / BEAT_MS)
/* Of one turn. When a node goes, all replicas are dirty at once. */
#define LOOKS_PER_TURN 1024U

struct waiting_ack {
    lsn_t lsn;
    uint32_t node;
    struct replica_note note;
};

/* SplitMix64: a simulation must be able to repeat it. */
uint64_t host_random(struct replica_host *host)
{
    uint64_t z = host->chance += 0x9E3779B97F4A7C15ULL;

    z = (z ^ z >> 30) * 0xBF58476D1CE4E5B9ULL;
    z = (z ^ z >> 27) * 0x94D049BB133111EBULL;
    return z ^ z >> 31;
}

/* ---- other nodes ---- */

struct replica_peer *host_peer(struct replica_host *host, uint32_t node)
{
    struct replica_peer *peer;

    LIST_FOR_EACH (link, &host->peers) {
        peer = CONTAINER_OF(link, struct replica_peer, link);
        if (peer->node == node)
            return peer;
    }
    peer = mem_alloc(sizeof *peer);
    /* The first link takes longer than later ones: both nodes make their keys. */
    *peer = (struct replica_peer){.node = node, .since_ms = host_now(host) + QUIET_MS};
    list_init(&peer->waiting);
    window_init(&peer->window);
    list_push_back(&host->peers, &peer->link);
    return peer;
}

bool replica_host_misses(struct replica_host *host, uint32_t node)
{
    const struct replica_peer *peer;

    if (node == host->node)
        return false;
    peer = host_peer(host, node);
    return peer->reach == REACH_UNSURE ? host_now(host) >= peer->since_ms + UNSURE_MS
                                       : peer->reach != REACH_UP;
}

static uint32_t count_reached(const struct replica_host *host)
{
    uint32_t count = 0;

    LIST_FOR_EACH (link, &host->peers)
        count += CONTAINER_OF(link, struct replica_peer, link)->reach == REACH_UP;
    return count;
}

bool peer_is_better_connected(const struct replica_peer *peer)
{
    return peer->better_echoes >= BETTER_ECHOES;
}

/* Beats are counted instead of time, so that a pause of this node makes no other one look silent. */
bool peer_is_silent(const struct replica_peer *peer)
{
    return peer->unanswered_beats >= SILENT_BEATS;
}

static void send_beat(struct replica_host *host, struct replica_peer *peer)
{
    if (peer->reach != REACH_UP || list_is_empty(&host->all))
        return;
    peer->unanswered_beats++;
    host->events->send(host, peer->node,
                       &(struct replica_note){.kind = NOTE_BEAT, .value = host_now(host)}, NULL);
}

/* Followers send beats, too: so one that is elected can deliver at once. */
static void on_beat_timer(struct timer *timer)
{
    struct replica_host *host = CONTAINER_OF(timer, struct replica_host, beat_timer);

    if (list_is_empty(&host->all) || host->is_stopped)
        return;
    stall_watch_disk(host);
    LIST_FOR_EACH (link, &host->peers)
        send_beat(host, CONTAINER_OF(link, struct replica_peer, link));
    timer_start(&host->queues->shard->timers, timer, host_now(host) + BEAT_MS);
}

void replica_host_plan_again(struct replica_host *host)
{
    LIST_FOR_EACH (link, &host->all) {
        struct replica *replica = CONTAINER_OF(link, struct replica, link);
        if (replica->leader)
            replica->leader->must_plan = true;
        replica_mark_dirty(replica);
    }
}

/* Rule 5: with each link the leaders begin anew. */
void replica_host_set_reach(struct replica_host *host, uint32_t node, enum peer_reach reach)
{
    struct replica_peer *peer = host_peer(host, node);

    peer->reach = reach;
    peer->better_echoes = 0;
    peer->unanswered_beats = 0;
    peer->since_ms = host_now(host);
    LIST_FOR_EACH (link, &host->all) {
        const struct leader *leader = CONTAINER_OF(link, struct replica, link)->leader;
        struct feed *feed = leader ? members_feed(leader, node) : NULL;
        if (feed)
            feed_reset(feed);
    }
    replica_host_plan_again(host);
    send_beat(host, peer);
}

/* ---- notes ---- */

static void wake_stale(struct replica_host *host)
{
    struct list *link;

    while ((link = list_pop_front(&host->stale)))
        replica_mark_dirty(CONTAINER_OF(link, struct leader, stale)->replica);
}

/* The ECHO speaks for all queues: a replica that has left this leader has sent REFUSED before. */
static void on_beat(struct replica_host *host, struct replica_peer *peer,
                    const struct replica_note *note)
{
    const struct replica_note echo = {
        .kind = NOTE_ECHO, .first = count_reached(host), .value = note->value};

    peer->answered_ms = host_now(host);
    host->events->send(host, peer->node, &echo, NULL);
}

/* A time far ahead is of a BEAT from before this machine started. Another shard's clock may be a little ahead. */
static void on_echo(struct replica_host *host, struct replica_peer *peer,
                    const struct replica_note *note)
{
    if (note->value <= host_now(host) + BEAT_MS && note->value > peer->echo_ms) {
        peer->echo_ms = MIN(note->value, host_now(host));
        window_note_echo(peer, host_now(host));
    }
    peer->unanswered_beats = 0;
    peer->better_echoes = note->first > count_reached(host) ? peer->better_echoes + 1 : 0;
    if (peer_is_better_connected(peer) && peer->better_echoes % BETTER_ECHOES == 0)
        replica_host_plan_again(host);
    wake_stale(host);
}

static void on_answer(struct replica *replica, uint32_t node, const struct replica_note *note)
{
    struct feed *feed = replica->leader ? members_feed(replica->leader, node) : NULL;

    if (note->kind == NOTE_REFUSED)
        replica_accept_epoch(replica, note->epoch); /* rule 3 */
    else if (feed && note->epoch == replica->epoch &&
             (note->feed == feed->id || !OBEYS(replica, RULE_MATCHED)))
        feed_receive(feed, note);
}

void replica_host_receive(struct replica_host *host, uint32_t node, struct replica *replica,
                          const struct replica_note *note, struct message *message)
{
    struct replica_peer *peer = host_peer(host, node);
    bool takes_part = replica && !host->is_stopped && replica->queue->state != QUEUE_DELETING;
    bool is_taken = false;

    if (UNLIKELY(peer->reach == REACH_GONE))
        peer->reach = REACH_DOWN; /* it may have started again */
    if (note->kind == NOTE_BEAT)
        on_beat(host, peer, note);
    else if (note->kind == NOTE_ECHO)
        on_echo(host, peer, note);
    else if (takes_part && (note->kind == NOTE_ASK_CLAIMS || note->kind == NOTE_CLAIMED))
        consumer_claims_receive(replica, node, note);
    else if (takes_part && note_is_from_leader(note))
        is_taken = follower_receive(replica, peer, note, message);
    else if (takes_part)
        on_answer(replica, node, note);
    if (message && !is_taken)
        message_unref(host->queues->shard, &host->queues->descriptors, message);
}

/* ---- proofs ---- */

bool host_has_proof(struct replica_host *host)
{
    uint64_t now_ms = host_now(host);

    if (host->proof_asked_ms == 0 || now_ms >= host->proof_asked_ms + PROOF_MS / 3) {
        host->proof_asked_ms = now_ms;
        host->events->ask_proof(host);
    }
    return host->proof_ms != 0 && now_ms < host->proof_ms + PROOF_MS;
}

void replica_host_proved(struct replica_host *host, uint64_t asked_ms)
{
    host->proof_ms = MAX(host->proof_ms, asked_ms);
    wake_stale(host);
}

/* ---- the log ---- */

bool host_is_durable(const struct replica_host *host, lsn_t lsn)
{
    return lsn <= host->durable;
}

void host_send_when_durable(struct replica_host *host, uint32_t node,
                            const struct replica_note *ack, lsn_t lsn)
{
    if (host_is_durable(host, lsn))
        host->events->send(host, node, ack, NULL);
    else
        *RING_PUSH(&host->acks, struct waiting_ack) = (struct waiting_ack){lsn, node, *ack};
}

static void follow_log(struct replica_host *host)
{
    const struct stage *stage = host->queues->stage;
    lsn_t durable = stage_keeps(stage) ? log_durable(stage->stream) : 0;
    struct list *link;

    /* While chunks of streams pile up in memory, leaders get no answers and so send no more. */
    if (durable == host->durable || (host->queues->streams && host->queues->streams->is_behind))
        return;
    host->durable = durable;
    while (host->acks.count > 0 && RING_AT(&host->acks, struct waiting_ack, 0)->lsn <= durable) {
        const struct waiting_ack *ack = RING_AT(&host->acks, struct waiting_ack, 0);
        host->events->send(host, ack->node, &ack->note, NULL);
        ring_pop(&host->acks);
    }
    while ((link = list_pop_front(&host->syncing)))
        replica_mark_dirty(CONTAINER_OF(link, struct leader, syncing)->replica);
}

/* ---- life ---- */

void replica_host_turn(struct replica_host *host)
{
    struct list *link;

    follow_log(host);
    for (uint32_t i = 0; i < LOOKS_PER_TURN && (link = list_pop_front(&host->dirty)); i++) {
        if (!list_is_empty(&host->dirty))
            cache_hint_leader(CONTAINER_OF(host->dirty.next, struct replica, dirty));
        replica_look(CONTAINER_OF(link, struct replica, dirty));
    }
}

void host_add(struct replica_host *host, struct replica *replica)
{
    list_push_back(&host->all, &replica->link);
    if (!timer_is_running(&host->beat_timer))
        on_beat_timer(&host->beat_timer);
}

void replica_host_init(struct replica_host *host)
{
    host->started_ms = host_now(host);
    list_init(&host->peers);
    list_init(&host->all);
    list_init(&host->dirty);
    list_init(&host->syncing);
    list_init(&host->stale);
    timer_init(&host->beat_timer, on_beat_timer);
}

void replica_host_stop(struct replica_host *host)
{
    host->is_stopped = true;
    LIST_FOR_EACH (link, &host->all) {
        struct replica *replica = CONTAINER_OF(link, struct replica, link);
        if (replica->leader)
            leader_end(replica->leader);
    }
}

void replica_host_fini(struct replica_host *host)
{
    struct list *link;

    timer_stop(&host->queues->shard->timers, &host->beat_timer);
    while ((link = list_pop_front(&host->peers)))
        mem_free(CONTAINER_OF(link, struct replica_peer, link));
    mem_free(host->acks.items);
}
