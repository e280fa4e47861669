/* SPDX-License-Identifier: Apache-2.0 */
/* What load_request.c and load_answer.c share. */
#ifndef TOKKI_CORE_QUEUE_LOAD_INTERNAL_H
#define TOKKI_CORE_QUEUE_LOAD_INTERNAL_H

#include "core/queue/lane/lane.h"

enum load_kind { LOAD_PAGE, LOAD_BODIES, LOAD_CHAIN };

/* One body of a request. The entry knows the length of its image, so the request has room for it
 * already. */
struct loaded_body {
    uint32_t offset; /* of the image in the block */
    uint32_t length; /* as the entry says */
    uint16_t names_len;
    uint8_t flags; /* of its record */
    uint8_t index; /* in the chunk */
    bool is_whole; /* the image was read, and the message is no more than that */
};

/* A large body, whose chunks must be requested next. Owner: the request. */
struct loaded_chain {
    struct loaded_chain *next;
    uint32_t record; /* index in the request */
    uint32_t count;
    uint64_t body_bytes;
    uint64_t ids[];
};

/* How often a read that fails is tried, and the pause between two tries. */
#define LOAD_TRIES 10U
#define LOAD_RETRY_MS 1000U

/* A request to the log's reader. Owner: the log until it has answered, then the host. Meanwhile the
 * reader thread writes into it what it reads (load_take_page, load_take_body). */
struct load_request {
    struct log_fetch fetch; /* first */
    struct queue_ref ref;
    uint32_t lane;
    uint64_t number; /* of the chunk */
    enum load_kind kind;
    enum load_purpose purpose;
    uint64_t budget_bytes; /* what it takes of the host's load_budget */
    uint32_t failures;     /* how often this read has failed before */
    bool is_spilled;       /* the records are the spill's */
    union {
        struct record_page_entry entries[ENTRIES_PER_CHUNK]; /* LOAD_PAGE */
        struct {                                             /* LOAD_BODIES */
            struct block *block; /* room for all images; counted by the shard, as any block */
            uint64_t block_bytes;
            uint32_t whole_count;
            struct loaded_chain *chains;
            struct loaded_body bodies[ENTRIES_PER_CHUNK];
        };
        struct {                    /* LOAD_CHAIN */
            struct message message; /* complete but for its chunks */
            uint32_t index;         /* in the chunk */
        };
    };
    struct log_fetched records[];
};

/* ---- load_request.c ---- */

struct load_request *load_new(struct lane *lane, uint64_t number, enum load_kind kind,
                              bool is_spilled, uint32_t capacity);
void load_add(struct load_request *load, uint64_t id);
/* Send the request; after a pause when `failures` is not 0. */
void load_submit(struct lane *lane, struct load_request *load);
/* Request a page that is not requested already. */
void load_page(struct lane *lane, struct entry_page *page, uint64_t number, uint32_t failures);
/* Request the bytes of these entries, all of them MESSAGE_OUT, once more. */
void load_bodies_again(struct lane *lane, struct entry_chunk *chunk,
                       const struct entry_bits *entries, uint32_t failures);
/* The same for the first time. */
void load_bodies_for(struct lane *lane, struct entry_chunk *chunk, const struct entry_bits *entries,
                     enum load_purpose purpose);
/* Request missing bytes of the chunk's first ready messages, up to `budget` bytes, one message at
 * least. Messages that are in memory count as well, so a repeated call requests no more. Returns
 * the bytes counted. */
uint64_t load_bodies(struct lane *lane, struct entry_chunk *chunk, uint64_t budget);

/* ---- load_answer.c: log_fetch.take, on the reader's thread ---- */

void load_take_page(struct log_fetch *fetch, uint32_t i);
void load_take_body(struct log_fetch *fetch, uint32_t i);

#endif
