/* SPDX-License-Identifier: Apache-2.0 */
/* Agreement: one sequence of entries, the same on all nodes. Each node adds entries, and gets everybody's in the same order. */
#ifndef TOKKI_CLUSTER_AGREEMENT_H
#define TOKKI_CLUSTER_AGREEMENT_H

#include "base/attr.h"
#include "base/str.h"

#include <stdint.h>

#define AGREED_ENTRY_MAX (1U << 20)

/* Borrowed for the call. */
struct agreed_entry {
    uint64_t place; /* rises from entry to entry, with gaps */
    uint64_t
        author; /* the node that added it, as it named itself; another number after each start */
    uint64_t number; /* among the author's entries: what agreement_add returned */
    struct str bytes;
};

/* All on the agreement's thread, one after the other. */
struct agreement_events {
    void *context;
    /* Forget what was, and begin from this state, which somebody saved at `place`. The first event; and again when this node
     * was away for so long that entries are gone. Place 0: nobody has saved one, and there is nothing yet. */
    void (*restored)(void *context, uint64_t place, struct str state);
    /* The next entry behind that. */
    void (*agreed)(void *context, const struct agreed_entry *entry);
    /* False: no majority answers, and what is added waits. */
    void (*contact)(void *context, bool has_contact);
};

struct agreement;

#define AGREEMENT_ERROR_MAX 256U

/* Why the last attempt to reach the store failed. */
struct agreement_trouble {
    bool is_refusal;    /* the store has answered, and `text` says why it takes nothing */
    bool is_emptied;    /* the refusal is that the store has nothing of this agreement any more */
    bool has_gone_back; /* the store has lost entries; this stays true */
    char text[AGREEMENT_ERROR_MAX];
};

struct agreement_ops {
    uint64_t (*add)(struct agreement *agreement, struct str bytes);
    void (*save)(struct agreement *agreement, uint64_t place, struct str state);
    void (*close)(struct agreement *agreement);
    void (*trouble)(struct agreement *agreement, struct agreement_trouble *out); /* may be NULL */
    void (*withdraw)(struct agreement *agreement, uint64_t number);              /* likewise */
};

/* Each implementation's struct begins with it. Owner: the node. Freed by: agreement_close. */
struct agreement {
    const struct agreement_ops *ops;
    /* All nodes run a version that reads packed entries (agreement_keys.h). The owner sets it, from any thread. */
    _Atomic bool may_pack;
};

/* Add an entry, which comes back by `agreed`, once, here as on all other nodes; entries of one node keep their order. Returns its
 * number. Never waits. Thread: any. After a crash or agreement_close it may have been added, or not. */
static inline uint64_t agreement_add(struct agreement *agreement, struct str bytes)
{
    return agreement->ops->add(agreement, bytes);
}

/* The entry comes back without its bytes, unless the store has it already or a request with it still gets through. Numbers must
 * rise from call to call. Never waits. Thread: any. */
static inline void agreement_withdraw(struct agreement *agreement, uint64_t number)
{
    if (agreement->ops->withdraw)
        agreement->ops->withdraw(agreement, number);
}

/* Keep `state`, which holds all entries up to `place`: older ones can go. Any node may do it, several at once, too. Never
 * waits. Thread: any. */
static inline void agreement_save(struct agreement *agreement, uint64_t place, struct str state)
{
    agreement->ops->save(agreement, place, state);
}

/* The text is empty if the last attempt succeeded. Thread: any. */
static inline void agreement_trouble(struct agreement *agreement, struct agreement_trouble *out)
{
    *out = (struct agreement_trouble){0};
    if (agreement->ops->trouble)
        agreement->ops->trouble(agreement, out);
}

/* No event comes after this. Waits for the agreement's thread, so not on it. NULL is fine. */
static inline void agreement_close(struct agreement *agreement)
{
    if (agreement)
        agreement->ops->close(agreement);
}

#endif
