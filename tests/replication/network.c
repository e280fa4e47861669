/* SPDX-License-Identifier: Apache-2.0 */
/* Links as TCP has them: late, held up or ended, but in order. A leader's notes go over its own link, and the answers come back on it. */
#include "sim.h"

#include "base/mem.h"
#include "core/image.h"

/* A link that is silent for so long is given up. */
#define TIMEOUT_MS 5000U
#define DIAL_MS 100U
#define SLOW_MESSAGE_MS 150U

struct packet {
    uint64_t due_ms;
    struct replica_note note;
    uint32_t number; /* of its message; 0: none */
    bool is_persistent;
    uint64_t ttl_ms;
    struct str body; /* of a note of a stream, or annotations */
};

static bool is_held(const struct sim *sim, const struct wire *wire)
{
    return sim->now_ms < wire->held_until_ms;
}

/* ---- notes ---- */

/* In one history of eight, the links into one node pass only a few messages a second. */
static uint64_t pass_slowly(const struct sim *sim, struct wire *wire, uint32_t to)
{
    if (sim->seed % 8 != 5 || sim->scenario || sim->is_calm ||
        to != sim->seed / 8 % sim->node_count)
        return 0;
    wire->busy_until_ms = MAX(wire->busy_until_ms, sim->now_ms) + SLOW_MESSAGE_MS;
    return wire->busy_until_ms;
}

void network_send(struct replica_host *host, uint32_t to, const struct replica_note *note,
                  struct message *message)
{
    struct sim *sim = node_of(host)->sim;
    bool is_forth = note_is_from_leader(note);
    struct sim_link *link = is_forth ? &sim->links[host->node][to] : &sim->links[to][host->node];
    struct packet packet = {.due_ms = sim_soon(sim), .note = *note, .ttl_ms = QUEUE_NO_TTL};

    if (message && (sim->queues[note->queue - 1].is_stream || note->kind == NOTE_ANNOTATE)) {
        packet.body =
            body_copy(message, *RING_PUSH(&sim->bodies, void *) = mem_alloc(message->body_bytes));
    } else if (message) {
        packet.number = body_number(sim, message);
        body_check(sim, message, packet.number);
        packet.is_persistent = message->flags & MESSAGE_PERSISTENT;
        if (message->expires_ms != 0)
            packet.ttl_ms = message->expires_ms - MIN(message->expires_ms, shard_current->now_ms);
    }
    if (link->is_open && message)
        packet.due_ms = MAX(packet.due_ms, pass_slowly(sim, &link->forth, to));
    if (link->is_open)
        *RING_PUSH(is_forth ? &link->forth.packets : &link->back.packets, struct packet) = packet;
}

void network_end_slowness(const struct sim *sim, struct wire *wire)
{
    for (uint32_t i = 0; i < wire->packets.count && wire->busy_until_ms > sim->now_ms; i++)
        RING_AT(&wire->packets, struct packet, i)->due_ms = sim->now_ms;
    wire->busy_until_ms = 0;
}

void network_cut_short(struct wire *wire)
{
    for (uint32_t i = 0; i < wire->packets.count; i++)
        if (RING_AT(&wire->packets, struct packet, i)->note.lane != 0)
            wire->packets.count = i;
}

static void say_packet(const struct sim_node *node, uint32_t from, const struct packet *packet)
{
    static const char *const kinds[NOTE_KINDS] = {[NOTE_HELLO] = "HELLO",
                                                  [NOTE_CUT] = "CUT",
                                                  [NOTE_ADD] = "ADD",
                                                  [NOTE_DROP] = "DROP",
                                                  [NOTE_RETURN] = "RETURN",
                                                  [NOTE_HOLD] = "HOLD",
                                                  [NOTE_MARK] = "MARK",
                                                  [NOTE_SEAL] = "SEAL",
                                                  [NOTE_SPAN] = "SPAN",
                                                  [NOTE_HAS] = "HAS",
                                                  [NOTE_STATE] = "STATE",
                                                  [NOTE_ACK] = "ACK",
                                                  [NOTE_REFUSED] = "REFUSED",
                                                  [NOTE_ANNOTATE] = "ANNOTATE",
                                                  [NOTE_SENDER] = "SENDER",
                                                  [NOTE_NUMBERS] = "NUMBERS",
                                                  [NOTE_PASS] = "PASS",
                                                  [NOTE_KEY] = "KEY",
                                                  [NOTE_PASS_ID] = "PASS_ID",
                                                  [NOTE_ROUNDS] = "ROUNDS",
                                                  [NOTE_COMMITTED] = "COMMITTED",
                                                  [NOTE_FORGET] = "FORGET",
                                                  [NOTE_GAP] = "GAP",
                                                  [NOTE_RESCUE] = "RESCUE",
                                                  [NOTE_RESIGN] = "RESIGN",
                                                  [NOTE_UNWITNESSED] = "UNWITNESSED",
                                                  [NOTE_ASK_CLAIMS] = "ASK_CLAIMS",
                                                  [NOTE_CLAIMED] = "CLAIMED",
                                                  [NOTE_UNDELIVERED] = "UNDELIVERED"};
    const struct replica_note *note = &packet->note;

    if (kinds[note->kind])
        say(node->sim,
            "q%llu   n%u>n%u %s epoch %u feed %u lane %u [%llu, %llu) value %llx flags %u m%u",
            U(note->queue - 1), from, node->id, kinds[note->kind], note->epoch, note->feed,
            note->lane, U(note->first), U(note->end), U(note->value), note->flags,
            packet->number & ~NUMBER_BITS);
}

static void receive(struct sim_node *node, uint32_t from, const struct packet *packet)
{
    struct queue *queue = packet->note.queue ? node->copies[packet->note.queue - 1].queue : NULL;
    struct message message = {0};

    say_packet(node, from, packet);
    if (packet->number != 0)
        message = body_make(&node->queues, packet->number, packet->is_persistent);
    if (packet->body.data)
        message =
            image_new(shard_current, &node->queues.descriptors,
                      &(struct message_draft){.properties = NO_PROPERTIES, .body = packet->body});
    if (packet->ttl_ms != QUEUE_NO_TTL)
        message.expires_ms = shard_current->now_ms + packet->ttl_ms;
    replica_host_receive(&node->replicas, from, queue ? replica_of(queue) : NULL, &packet->note,
                         note_has_message(&packet->note) ? &message : NULL);
}

static void read_wire(struct sim_node *node, uint32_t from, struct wire *wire)
{
    while (wire->packets.count > 0 && !is_held(node->sim, wire)) {
        const struct packet *packet = RING_AT(&wire->packets, struct packet, 0);
        if (packet->due_ms > node->sim->now_ms)
            return;
        receive(node, from, packet);
        ring_pop(&wire->packets);
        if (!node->sim->is_calm && one_in(node->sim, 50))
            (void)stage_submit(&node->stage, true); /* a part of the log may end anywhere */
    }
}

/* ---- links ---- */

/* What would a new connection find? */
static enum peer_reach probe(const struct sim_link *link, const struct sim_node *to)
{
    const struct sim *sim = to->sim;

    if (is_held(sim, &link->forth) || is_held(sim, &link->back) || to->is_silent ||
        sim->now_ms < link->blocked_until_ms)
        return REACH_DOWN;
    if (!to->log)
        return REACH_GONE;
    return node_is(to, NODE_PAUSED) ? REACH_DOWN : REACH_UP;
}

static void set_reach(struct sim_node *node, uint32_t to, enum peer_reach reach)
{
    static const char *const texts[] = {"unsure", "up", "down", "gone"};
    struct sim_link *link = &node->sim->links[node->id][to];

    link->dial_ms = sim_soon(node->sim) + (reach == REACH_UNSURE ? 0 : DIAL_MS);
    if (reach == link->reach)
        return;
    say(node->sim, "n%u finds n%u %s", node->id, to, texts[reach]);
    link->reach = reach;
    link->is_open = reach == REACH_UP;
    link->heard_ms = node->sim->now_ms;
    link->back.packets.count = 0;
    link->forth.busy_until_ms = 0;
    if (link->is_open)
        link->forth.packets.count = 0; /* rule 5; until now they could still arrive */
    replica_host_set_reach(&node->replicas, to, reach);
}

/* A script decides by itself how long notes are held up. */
static bool has_ended(const struct sim *sim, struct sim_link *link, enum peer_reach found)
{
    if (sim->now_ms < link->blocked_until_ms)
        return true;
    if (found == REACH_DOWN)
        return sim->now_ms >= link->heard_ms + TIMEOUT_MS && !(sim->scenario && link->is_open);
    link->heard_ms = sim->now_ms;
    return !link->is_open;
}

void network_turn(struct sim_node *node)
{
    struct sim *sim = node->sim;

    for (uint32_t i = 0; i < sim->node_count; i++) {
        struct sim_link *link = &sim->links[node->id][i];
        enum peer_reach found = probe(link, &sim->nodes[i]);
        if (i == node->id)
            continue;
        read_wire(node, i, &sim->links[i][node->id].forth);
        read_wire(node, i, &link->back);
        if (link->reach == REACH_UP && has_ended(sim, link, found))
            set_reach(node, i, REACH_UNSURE);
        else if (link->reach != REACH_UP && sim->now_ms >= link->dial_ms)
            set_reach(node, i, found);
    }
}

/* What it has sent may still arrive. */
void network_drop_node(struct sim_node *node)
{
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        struct sim_link *own = &node->sim->links[node->id][i];
        struct sim_link *other = &node->sim->links[i][node->id];
        own->is_open = other->is_open = false;
        own->back.packets.count = other->forth.packets.count = 0;
        own->reach = REACH_UNSURE;
    }
}
