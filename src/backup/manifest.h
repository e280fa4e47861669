/* SPDX-License-Identifier: Apache-2.0 */
/* A manifest: which bytes of which files make one backup of a node. README.md draws its file. */
#ifndef TOKKI_BACKUP_MANIFEST_H
#define TOKKI_BACKUP_MANIFEST_H

#include "backup/failure.h"

#include <jansson.h>

/* The format of a backup. That of the data directory in it has a number of its own. */
#define BACKUP_FORMAT 1U

/* The one piece that is no file of a data directory. */
#define BACKUP_DEFINITIONS "definitions.json"

#define RANGE_CRC_SEED UINT32_MAX

/* Names an object of a repository. */
struct object_id {
    uint64_t backup; /* the number of the backup that has written it */
    uint64_t tag;    /* random */
};

struct backup_range {
    uint64_t offset;
    uint64_t bytes;
    uint32_t crc;
    struct object_id object; /* In a repository this object has the bytes; elsewhere it is all 0. */
    uint64_t stored_bytes; /* This is the size of that object, or 0 if the manifest does not say. */
};

/* Sorted by offset, and none overlaps another, unless a function says otherwise. Freed by: mem_free of `all`. */
struct backup_ranges {
    struct backup_range *all;
    size_t count;
    size_t capacity;
};

/* Some ranges of the file `name` of a data directory. They lie at the same offsets of `file` in the backup. */
struct backup_piece {
    char name[DISK_NAME_MAX];
    char file[DISK_NAME_MAX];
    bool is_head;     /* of a stream's file, whose chunks are another piece of the same name */
    uint64_t size;    /* of `name`; what no piece has of it is zeros */
    uint64_t version; /* bytes that were copied stay right as long as this stays the same */
    uint64_t
        checked; /* the generation that has written `file`, or read all of it last; 0: unknown */
    struct backup_ranges ranges;
};

/* Owner: who reads or makes it. Freed by: manifest_fini. */
struct manifest {
    uint64_t generation; /* in its file's name; the highest in a directory was written last */
    /* An object:
     *     node directory run     texts: the node's name, its data directory's id, and which start of it
     *     cluster_name           what the node called its cluster; it is missing before 0.12.0
     *     time_ms end            when the state was pinned, and the log's sequence then
     *     lengths                queues with messages: by incarnation, what people call them and how many they have
     *     has_damage             true if the node's own disk had damaged some messages
     *     lineage                in a repository: a text that stays the same while each log continues the one before
     * and in the part of a cluster's backup:
     *     duties                 by incarnation, the deleted queues whose dead letters this node has to keep
     *     set nodes              a text that all parts have, and the names of their nodes
     *     left_out               queues that another node leads: by incarnation, what people call them
     *     epochs                 replicated queues that this node leads: by incarnation, the epoch
     *     known_epochs           replicated queues that it leaves out: the epoch that it knew after the pin */
    json_t *about;
    struct backup_piece *pieces; /* sorted by manifest_sort */
    size_t count;
    size_t capacity;
    bool was_damaged; /* its file was repaired in memory, or its copy was read */
    bool has_damaged_copy;
};

static inline uint64_t range_end(const struct backup_range *range)
{
    return range->offset + range->bytes;
}

static inline uint64_t ranges_end(const struct backup_ranges *ranges)
{
    return ranges->count > 0 ? range_end(&ranges->all[ranges->count - 1]) : 0;
}

void ranges_push(struct backup_ranges *ranges, struct backup_range range);
uint64_t ranges_bytes(const struct backup_ranges *ranges);

/* A piece without ranges, valid until the next one is added. */
struct backup_piece *manifest_add(struct manifest *manifest, const char *name, uint64_t size);
void manifest_sort(struct manifest *manifest);
/* NULL: there is none. */
struct backup_piece *manifest_find(const struct manifest *manifest, const char *name, bool is_head);
uint64_t manifest_bytes(const struct manifest *manifest);
void manifest_fini(struct manifest *manifest);

/* Is it the second file of the checkpoint? */
bool piece_is_copy(const struct backup_piece *piece);

/* Does it begin like the name of a file that a backup holds? A restore makes no others. */
bool manifest_knows_name(const char *name);

/* A text of `about`; "" when it has none. */
const char *manifest_text(const struct manifest *manifest, const char *name);
/* The member of `lengths`, `left_out` or `epochs` for a queue; NULL: there is none. */
const json_t *manifest_of_queue(const struct manifest *manifest, const char *table,
                                uint64_t incarnation);
#define QUEUE_KEY_MAX 24U
const char *manifest_queue_key(uint64_t incarnation, char key[QUEUE_KEY_MAX]);

/* The bytes of its file, which are the caller's (str_free). */
struct str manifest_write(const struct manifest *manifest);
/* Fills all but the generation. ERR_CORRUPT: it is damaged. ERR_REFUSED: it has a newer format. */
MUST_CHECK int manifest_read(struct str text, struct manifest *out, struct backup_failure *failure);

#endif
