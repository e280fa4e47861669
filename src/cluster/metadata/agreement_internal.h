/* SPDX-License-Identifier: Apache-2.0 */
/* What the two threads of an agreement over etcd share.
 *
 *   any thread --add, save--> waiting --writer--> etcd --watch--> reader --> events
 *
 * The writer has one request under way at a time, so what a node adds is created in its order. The reader calls all
 * events. What the reader has to know of the writer's side is atomic: when etcd has last answered, and how far the
 * sequence went. */
#ifndef TOKKI_CLUSTER_AGREEMENT_INTERNAL_H
#define TOKKI_CLUSTER_AGREEMENT_INTERNAL_H

#include "cluster/metadata/agreement_etcd.h"
#include "cluster/metadata/agreement_keys.h"
#include "base/list.h"
#include "base/ring.h"

#include <pthread.h>

/* No answer for so long: contact is lost. The writer asks once a second when it has nothing else to do. */
#define CONTACT_MS 3000U
#define RETRY_MS 100U

/* An entry that is not in etcd yet, or not known to be. */
struct added {
    struct list link;
    uint64_t number;
    size_t len;
    char bytes[];
};

/* A state to be saved. */
struct saving {
    struct saved saved; /* with the pieces that are written */
    size_t len;
    char bytes[];
};

struct agreement_etcd {
    struct agreement base;
    struct agreement_etcd_settings settings;
    struct agreement_events events;
    pthread_t reader;
    pthread_t writer;
    _Atomic bool stops;
    _Atomic bool had_state; /* etcd has had a saved state of this agreement */

    pthread_mutex_t mutex;
    pthread_cond_t changed;

    /* Under the mutex. */
    struct list waiting;   /* struct added */
    struct ring withdrawn; /* uint64_t: rising numbers of entries that the writer is to empty */
    uint64_t last_number;
    uint64_t waiting_bytes; /* also of those under way */
    struct saving *next_saving;
    struct agreement_trouble trouble; /* of the writer's last request */

    /* The writer's. */
    struct etcd *writes;
    struct list batch;     /* of the transaction under way */
    uint64_t transactions; /* that went in */
    bool has_lost;         /* etcd has lost some of them */
    struct saving *saving;

    /* The reader's. */
    struct etcd *reads;
    uint64_t place;    /* of the last event */
    uint64_t next;     /* the revision from which on there is something new */
    uint64_t heard_ms; /* when the watch has last said something */
    bool has_contact;  /* as was told */

    /* Written by the writer. */
    _Atomic uint64_t answered_ms;
    _Atomic uint64_t head;    /* the revision of the newest entries that it knows of ... */
    _Atomic uint64_t head_ms; /* ... and since when */
    _Atomic bool is_full;     /* too much is waiting */
    _Atomic bool
        is_behind; /* etcd has less than was read from it: its data came back from a copy */

    /* Written by the reader. */
    _Atomic uint64_t seen; /* the revision up to which it has read */
};

/* A shared etcd can lack all of our keys for a while, as when it starts without its volume. That counts as an outage, because
 * no node could begin again from it, and its real data may come back. `saved` is what etcd has just answered. */
static inline bool agreement_is_emptied(const struct agreement_etcd *agreement,
                                        const struct saved *saved)
{
    return agreement->settings.is_shared && saved->place == 0 && atomic_load(&agreement->had_state);
}

void *agreement_read(void *agreement);
void *agreement_write(void *agreement);

/* Do a step of what is being saved: write a piece, or after the last one name the state and clean up behind it. Errors:
 * etcd_ask. Thread: the writer. */
MUST_CHECK int agreement_save_step(struct agreement_etcd *agreement);

#endif
