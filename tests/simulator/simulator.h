/* SPDX-License-Identifier: Apache-2.0 */
/* A cluster of real nodes in one thread, with a simulated clock, network, etcd and disks. README.md explains it. */
#ifndef TOKKI_SIMULATOR_H
#define TOKKI_SIMULATOR_H

#include "base/ring.h"
#include "broker/metadata/agreed.h"
#include "broker/session/session.h"
#include "storage/sim/chance.h"

#define MACHINES 4U
#define QUEUES 24U
#define MESSAGES 512U
#define SUBSCRIBERS 24U

/* ---- etcd ---- */

/* The one order of all entries, and the newest saved state. Entry i has the place i + 1. */
struct store {
    struct ring entries; /* struct agreed_entry; their bytes are heap */
    struct str state;    /* heap */
    uint64_t state_place;
    bool is_away;
};

/* A node's connection to the store. Freed by: agreement_close. */
struct seat {
    struct agreement agreement;
    struct agreement_events events;
    struct store *store;
    struct ring unsent; /* struct agreed_entry */
    uint64_t author;
    uint64_t numbers;
    uint64_t place; /* of the last entry that the node got */
    bool has_contact;
};

/* Takes `state`. */
void store_save(struct store *store, uint64_t place, struct str state);
void store_init(struct store *store, struct str state);
void store_fini(struct store *store);
struct seat *seat_open(struct store *store, uint64_t author, const struct agreement_events *events);
void seat_set_contact(struct seat *seat, bool has_contact);
/* With contact, so many entries at most go to the store, and so many come from it. */
void seat_carry(struct seat *seat, uint64_t sends, uint64_t receives);

/* ---- machines ---- */

/* Its index is its node's home, and its port. */
struct machine {
    struct world *world;
    uint32_t index;
    char name[16];
    bool is_member;    /* its join was answered */
    bool is_isolated;  /* from all machines and from the store */
    bool is_displaced; /* It has noticed that it was forgotten. */
    struct disk *disk;
    struct node *node; /* NULL: it is down */
    struct seat *seat;

    uint64_t started_ms;

    /* Its one client. */
    struct session session;
    bool has_session;
    uint32_t unanswered;        /* requests */
    uint32_t unconfirmed;       /* publishes */
    uint32_t published;         /* by this session */
    uint32_t numbers[MESSAGES]; /* of these messages */
};

/* The catalog of a cluster that has only this machine; heap. */
struct str machine_first_state(const struct machine *machine);
/* The setting that makes it a member; its value is heap. */
struct catalog_setting machine_setting(const struct machine *machine);
/* Nothing happens if the store is out of reach, or does not know the machine. */
void machine_start(struct machine *machine);
/* A turn of each shard. */
void machine_step(struct machine *machine, bool syncs);
/* A power cut: the disk loses a random part of what was not synced. */
void machine_crash(struct machine *machine);
/* This thread goes on as that shard. */
struct broker_shard *machine_enter(struct machine *machine, uint16_t shard);

/* ---- the network ---- */

struct network {
    struct list dials;
    struct list pipes;
    bool is_cut[MACHINES][MACHINES]; /* from, to */
};

/* Answer dials and carry bytes: all of them when the world is calm, else some. */
void network_step(struct world *world);
/* All its connections break, and the bytes on their way are lost. */
void network_reset(struct machine *machine);

/* ---- what clients were told ---- */

struct queue_model {
    char name[8];
    uint32_t homes;    /* bit i: it was seen on machine i */
    uint32_t in_doubt; /* declares that were not answered with success */
    bool is_declared;
    bool is_bound;
    bool may_be_deleted;
    bool is_deleted;
    bool may_return; /* a declare in doubt may follow its deletion */
    uint32_t
        next[MACHINES]; /* while it is drained: the lowest number that may follow, by publisher */
};

struct message_model {
    struct queue_model *queue;
    uint32_t publisher;
    bool is_answered;
    bool is_confirmed;
    bool is_received;
};

/* A connection with one ephemeral queue. Bit i of a mask stands for binding i of ephemeral.c. */
struct subscriber {
    struct machine *machine; /* NULL: it has not begun */
    struct connection connection;
    char name[16];
    bool is_busy;
    bool is_leaving;
    bool has_left;
    bool is_ended;    /* the other nodes have deleted its queue during an outage */
    uint32_t binding; /* of its last request */
    uint32_t bound;
    uint32_t bound_directly; /* without the agreement */
    uint64_t direct_ms;      /* when the last of these was answered */
    uint32_t in_doubt;       /* a request was refused, and may still take effect */
};

struct model {
    struct subscriber subscribers[SUBSCRIBERS];
    struct connection mqtt_subscriber;
    struct session mqtt_publisher;
    struct queue_model queues[QUEUES];
    struct message_model messages[MESSAGES];
    uint32_t message_count;
    uint32_t forgotten; /* bit i: machine i, and its queues with it */
};

/* This thread goes on as the shard of the machine's clients. */
struct broker_shard *client_enter(struct machine *machine);
struct machine *machine_of(const struct broker_shard *here);
struct vhost *client_vhost(const struct machine *machine);
/* Begins a request, whose `done` calls client_take_answer. */
struct operation client_ask(struct machine *machine, operation_step done, void *context);
/* False: it was refused, or the machine has crashed before. */
bool client_take_answer(const struct operation *operation, const struct broker_shard *here);
void client_open(struct machine *machine);
void client_close(struct machine *machine);
void client_declare(struct machine *machine, struct queue_model *queue);
void client_bind(struct machine *machine, struct queue_model *queue);
void client_delete(struct machine *machine, struct queue_model *queue);
void client_publish(struct machine *machine, struct queue_model *queue);
void client_drain(struct machine *machine, struct queue_model *queue);
void client_join(struct machine *machine, struct machine *other);
void client_forget(struct machine *machine, struct machine *other);
/* In the machine's catalog; NULL: it is not there. */
const struct queue_record *client_find(const struct machine *machine,
                                       const struct queue_model *queue);

/* The subscriber makes a request. If it has not begun yet, it connects to `machine`. */
void subscribers_work(struct machine *machine, struct subscriber *self);
/* Closes the connections that are to end and wait for no answer. */
void subscribers_leave(struct machine *machine);
/* It has the bindings that were answered before it started, once it has a set of their home from anybody. */
void subscribers_check_starts(const struct machine *machine);
void subscribers_verify(const struct machine *machine);

/* ---- a history ---- */

/* Over all histories: shows that the interesting things have happened. */
struct totals {
    unsigned long answered, refused, confirmed, nacked, crashes, joins, forgets;
    unsigned long ephemeral_binds, promoted, copies_checked, ended_in_absence;
};

/* Owner: history_run. */
struct world {
    struct chance chance;
    uint64_t now_ms;
    bool is_calm;  /* nothing is delayed */
    bool is_quick; /* ticks are short, so that answers of other nodes come before a timeout */
    struct store store;
    struct network network;
    struct machine machines[MACHINES];
    struct model model;
    struct totals *totals;
};

/* For the functions that stand in for the system's, which have no context. */
extern struct world *current_world;

/* Aborts when a promise is broken. */
void history_run(uint64_t seed, struct totals *totals);
/* Time passes, and everything takes a step. */
void world_tick(struct world *world);
/* After world_verify: one long fault, which the caller ends. */
void outage_play(struct world *world);
void outage_await_answer(const struct machine *machine);
/* These two run just before and just after `victim` falls silent for `other`. */
void mqtt_outage_prepare(struct machine *victim);
void mqtt_outage_check(struct machine *victim, struct machine *other);
/* After all faults have ended. */
void world_verify(struct world *world);

static inline uint32_t world_roll(struct world *world, uint32_t sides)
{
    return (uint32_t)chance_below(&world->chance, sides);
}

static inline bool machine_reaches_store(const struct machine *machine)
{
    return !machine->is_isolated && !machine->world->store.is_away;
}

static inline bool machine_is_forgotten(const struct machine *machine)
{
    return (machine->world->model.forgotten >> machine->index & 1) != 0;
}

/* Declares the function that the linker calls in place of `name` (meson.build). */
#define STAND_IN(name) typeof(name) __wrap_##name

#endif
