/* SPDX-License-Identifier: Apache-2.0 */
/* A real node without threads, its clients, and what the clients may rely on after a crash. */
#ifndef TOKKI_TESTS_PROMISE_H
#define TOKKI_TESTS_PROMISE_H

#include "../torture/shared.h"

#include "broker/session/session.h"
#include "storage/sim/chance.h"

#define QUEUES 4U
/* Workers take jobs from the queues below this number, and publish results to the others. */
#define JOB_QUEUES 2U
#define CLIENTS 7U
#define MESSAGES_MAX 4096U

/* What the clients know of one message. Sets of queues are bits. */
struct known {
    uint32_t number; /* its bytes follow from it (body.c) */
    uint8_t publisher;
    uint8_t queues;       /* that store it; 0: it is transient, or a crash has taken it */
    uint8_t delivered;    /* by these it was given to a client that must acknowledge it */
    uint8_t released;     /* here a client has let it go, in any way */
    uint8_t acknowledged; /* here by an acknowledgement that may count */
    uint8_t arrived;      /* here it stands, whatever mail is under way */
    uint8_t purged;       /* here a purge has begun since it arrived */
    uint8_t gone;         /* here that purge has taken it, and is durable */
    bool is_promised;     /* it was confirmed, or a start has found it */
    bool is_in_transaction;
    uint32_t
        results[QUEUES]; /* what a worker published before it released the message; 0: nothing */
    uint64_t syncs;      /* of the log when it was published */
};

enum role {
    ROLE_PUBLISHER,
    ROLE_CONSUMER,
    ROLE_WORKER,
    ROLE_AUDITOR, /* it reads all that a start has found */
};

struct delivery {
    uint64_t tag; /* 0: it is settled */
    uint32_t index;
    uint8_t queue;
    bool is_redelivered;
};

struct client {
    struct sim *sim;
    struct connection connection;
    struct session session;
    enum role role;
    bool uses_transactions;
    bool no_ack;
    bool starts_late;
    uint32_t result;         /* the last one of a worker */
    bool is_busy;            /* it waits for a commit */
    struct ring deliveries;  /* of struct delivery */
    struct ring unconfirmed; /* of uint32_t: indexes by the number of their publish; 0: confirmed */
    uint64_t confirmed;      /* the publishes before that ring */
};

struct machine {
    struct disk *disk; /* its log's */
    struct node *node;
    struct queue_ref queues[QUEUES];
    uint32_t operations; /* under way */
};

/* One history. */
struct sim {
    uint64_t seed;
    bool is_verbose;
    struct chance chance;
    uint32_t disk_slowness; /* the log takes a step in one of so many */
    struct machine machine;
    struct client clients[CLIENTS];
    uint8_t removers[QUEUES];         /* purges under way, and consumers without acknowledgements */
    struct known known[MESSAGES_MAX]; /* by index, from 1 on */
    uint32_t count;
};

struct promise_counts {
    uint64_t published;
    uint64_t confirmed;
    uint64_t confirmed_early; /* before any sync */
    uint64_t deferred;        /* turns that ended with a deferred message */
    uint64_t audits;
    uint64_t audits_of_bypass; /* At these crashes a stream's chunks were bypassing the log. */
    uint64_t found;
};
extern struct promise_counts promise_counts;

static inline uint32_t roll(struct sim *sim, uint32_t sides)
{
    return (uint32_t)chance_below(&sim->chance, sides);
}

/* history.c */
__attribute__((format(printf, 2, 3))) void say(const struct sim *sim, const char *format, ...);

/* machine.c */
/* Takes the disk, recovers from it and declares the queues. */
void machine_start(struct sim *sim, struct machine *machine, struct disk *disk);
/* What a power cut would leave now. The machine goes on. */
struct disk *machine_crash_copy(struct sim *sim, const struct machine *machine);
/* After its clients are closed. */
void machine_free(struct sim *sim, struct machine *machine);
struct broker_shard *machine_enter(const struct machine *machine, uint32_t shard);
void machine_turn(const struct machine *machine, uint32_t shard);
void machine_sync(const struct machine *machine);
/* Turns and syncs, until all that was begun has ended and every deferred write is durable. */
void machine_settle(struct sim *sim, struct machine *machine);
/* For a request whose end the machine waits for. */
void machine_operation_done(struct operation *operation, struct broker_shard *here);
struct vhost *machine_vhost(const struct machine *machine);
struct str queue_name_of(uint32_t queue);
/* The clock is simulated from the first call on, until clock_release. */
void clock_advance(uint64_t ns);
void clock_release(void);

/* clients.c */
void client_open(struct sim *sim, struct machine *machine, struct client *client, enum role role);
/* Only opens the session, for a client that has events of its own. */
void client_connect(struct client *client, struct machine *machine, uint32_t shard,
                    const struct session_events *events);
void client_commit(struct client *client);
void client_close(struct client *client);
void client_act(struct client *client);
/* While they rest, clients take no deliveries. */
void clients_rest(struct sim *sim, bool rest);
void client_requeue_all(struct client *client);
void purge_queue(struct sim *sim, uint8_t queue);
uint32_t client_unconfirmed(const struct client *client);

/* audit.c */
/* Starts a node on `disk`, which it takes, and compares what is there with what was promised. `found` gets the queues that
 * have each message. */
void audit(struct sim *sim, struct disk *disk, uint8_t found[MESSAGES_MAX]);

/* streams.c */
void streams_live(struct sim *sim);

#endif
