/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of fetching share: the reader's state, a round of reads, buffers. */
#ifndef TOKKI_STORAGE_FETCH_INTERNAL_H
#define TOKKI_STORAGE_FETCH_INTERNAL_H

#include "storage/log/log_internal.h"

#include <pthread.h>

/* The most bytes that one read takes, and the gap that is read over rather than begin another. Small
 * reads run in parallel, but cloud volumes allow only one for each 16 to 40 KiB of their throughput. */
#define FETCH_READ_BYTES (1024U * 1024U)
/* The same for segments in the page cache. There large reads gain nothing, and what was read
 * should still be in the core's own cache when the records are looked at; a call costs as
 * much as copying some KiB. */
#define FETCH_CACHED_BYTES (256U * 1024U)
#define FETCH_CACHED_GAP_BYTES (8U * 1024U)
#define FETCH_GAP_BYTES (16U * 1024U)
/* The most bytes that are read for a record whose length is not known yet. */
#define FETCH_GUESS_MAX (64U * 1024U)
/* From the first to the last record of a want. */
#define FETCH_WANT_BYTES (256U * 1024U)
/* The most fetches in a round; fewer when they have many records. */
#define FETCH_ROUND 64U
#define FETCH_ROUND_RECORDS 16384U
/* Files that stay open for reading; fewer where the reserve of descriptors is small. */
#define FETCH_FILES 16U

/* ---- buffers ---- */

#define FETCH_SIZES 4U

/* Bytes that were read. Owner: everybody who holds a count; the last gives them to the pool. */
struct fetch_bytes {
    struct fetch_bytes *next; /* in the pool */
    _Atomic uint32_t count;
    uint32_t size; /* index of its size */
    uint8_t *data; /* aligned for DISK_DIRECT */
};

/* That a fetch holds such bytes. Owner: the fetch. */
struct fetch_buffer {
    struct fetch_buffer *next;
    struct fetch_bytes *bytes;
};

/* Memory for reads is kept: a megabyte from the kernel costs more than reading it. Thread: any. */
struct fetch_pool {
    pthread_mutex_t mutex;
    struct fetch_bytes *free[FETCH_SIZES];
    size_t kept; /* bytes in it */
};

/* Room for `bytes` <= FETCH_READ_BYTES + 2 blocks. The caller holds it. */
struct fetch_bytes *fetch_bytes_new(struct fetch_pool *pool, size_t bytes);
void fetch_bytes_unref(struct fetch_pool *pool, struct fetch_bytes *bytes);
/* The fetch holds them from now on, too. */
void fetch_hold(struct log_fetch *fetch, struct fetch_bytes *bytes);
void fetch_pool_init(struct fetch_pool *pool);
void fetch_pool_fini(struct fetch_pool *pool);

/* ---- a round ---- */

/* Some records of a fetch to be read: neighbours in it, of one part, one behind the other and not
 * far apart. All places are offsets in the segment. */
struct fetch_want {
    struct segment *segment;
    struct log_fetch *fetch;
    uint32_t first; /* records[first, first + count) of the fetch */
    uint32_t count;
    uint64_t start; /* header of the first one */
    uint64_t last;  /* header of the last one */
    uint64_t end;   /* read up to here at least */
    uint64_t part;  /* header of their part */
    uint64_t limit; /* end of their part */
    bool is_packed; /* the part has a directory */
    bool is_whole;  /* all of the part is read, from `start` = `part`, and must have its checksum */
    bool is_alone;  /* a read of several has failed: this one is read by itself */
};

/* Fetches whose records are all written, read together. Thread: the reader's. */
struct fetch_round {
    struct fetch_want *wants;
    size_t count;
    size_t capacity;
    size_t records; /* of all wants */
    uint32_t guess; /* bytes that a record probably has, with its header */
    uint64_t told;  /* streams that got an answer */
};

void fetch_add_want(struct fetch_round *round, const struct fetch_want *want);
/* Add the fetch, or answer it when nothing must be read. False: it waits for a part. `give_up`:
 * what has no place now is answered with this error; 0: it may wait. Thread: the reader's. */
bool fetch_resolve(struct log *log, struct log_fetch *fetch, int give_up);
/* Read and answer everything in the round. Thread: the reader's. */
void fetch_read(struct log *log);

/* What is read over in this segment rather than begin another read. */
uint32_t fetch_gap(const struct segment *segment);

/* ---- records that wait for room on the disk ---- */

/* It begins as zeros, and is valid only while log->mutex is held. */
struct unwritten_cursor {
    const struct log_part *part; /* of the last record */
    uint8_t *next_copy;          /* within bytes that the fetch holds */
    size_t room;
};

/* Answers records[i] with a copy that the fetch holds. ERR_AGAIN: its part is not submitted yet.
 * Thread: the reader's, under log->mutex, while room.lacks_file is set. */
MUST_CHECK int fetch_copy_unwritten(struct log *log, struct unwritten_cursor *cursor,
                                    struct log_fetch *fetch, uint32_t i);
/* Shows these copies to the fetch's `take`, if it has one. Call it before anything is read for the fetch. */
void fetch_take_unwritten(struct log_fetch *fetch);

/* ---- the reader ---- */

/* Owner: the log. */
struct fetcher {
    struct log_stream
        helper_stream; /* marks the fetches of fetch_for_helper; it is none of the node's */

    /* Any thread. */
    uint32_t files_max;                    /* never changes */
    _Atomic(struct log_fetch *) submitted; /* newest first */
    _Atomic bool is_sleeping;              /* the reader */
    _Atomic bool is_closed;                /* the log was stopped: who submits answers */
    _Atomic bool waits;                    /* something waits for a batch */
    _Atomic uint64_t bytes_read;
    _Atomic uint64_t bytes_asked;
    struct fetch_pool pool;

    /* Under its mutex. */
    pthread_mutex_t mutex;
    pthread_cond_t wake;
    bool has_news;
    bool is_ending;

    /* Under log->mutex. */
    uint64_t round_number;              /* segments with read_in == this are being read */
    struct segment *files[FETCH_FILES]; /* those with an open file, used last first */
    bool is_helper_answered;

    /* The reader's. */
    struct log_fetch *first; /* to be looked at, oldest first */
    struct log_fetch *last;
    struct log_fetch *waiting; /* for parts; in any order */
    struct fetch_round round;

    pthread_t thread;
    bool has_thread;
};

struct fetcher *fetcher_new(struct log *log);
void fetcher_free(struct fetcher *fetcher);
MUST_CHECK int fetch_start(struct log *log);
/* Undoes fetch_start, which may be called again. */
void fetch_end_thread(struct log *log);
/* Answer what is under way, with an error what cannot be read, and end. The writer has ended. */
void fetch_stop(struct log *log);
/* Not threaded: answer what can be answered. */
void fetch_step(struct log *log);
/* A batch was written, or the log has failed: look again at what waits. Any thread. */
void fetch_news(struct log *log);
/* fetch_news, but only if a fetch waits for a batch. Thread: the writer's. */
void fetch_written(struct log *log);
/* Read for the helper thread, and return when all is answered. It never waits for the writer. */
void fetch_for_helper(struct log *log, struct log_fetch *fetch);
/* All its records are answered: it is the asker's. Streams are told by fetch_tell. */
void fetch_answer(struct log *log, struct log_fetch *fetch);
void fetch_tell(struct log *log);

/* ---- files (under log->mutex, but the first) ---- */

/* The open file of a segment that is being read. Thread: the reader's. */
MUST_CHECK int fetch_file(struct log *log, struct segment *segment, struct disk_file **out);
/* The segment is to go away. Returns false while it is being read. */
bool fetch_release_segment(struct log *log, const struct segment *segment);

#endif
