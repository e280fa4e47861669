/* SPDX-License-Identifier: Apache-2.0 */
/* Layout, big-endian:
 *
 *     file     | history u64 | a record with the state | a record for each entry |
 *     record   | CRC32C of the rest u32 | place u64 | bytes, as a longstr |           (proposal.c has the bytes)
 *
 * A new state replaces the file atomically, and entries are appended. No entry is written behind one that is missing. */
#include "cluster/metadata/metadata_journal.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/clock.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/metadata/proposal.h"
#include "storage/format/format.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define FRAMING_BYTES 16U
/* The zeros that a power cut may leave at the end must not pass for a record. */
#define CRC_SEED 0x6A726E6CU
/* A small state is not written again before so many bytes of entries have come. */
#define ENTRY_BYTES_LEAST (1U << 20)
#define RETRY_MS 10000U

/* What the thread is to write next. */
struct journal_batch {
    uint8_t *bytes;
    size_t len;
    size_t capacity;
    bool replaces_file;
};

struct metadata_journal {
    char path[PATH_MAX];
    uint64_t history;
    pthread_t thread;

    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct journal_batch waiting; /* under the mutex, as is `stops` */
    bool stops;

    /* The thread sets this after a failed write. 0: there was none since the last state. */
    _Atomic uint64_t retry_ms;

    /* The owner's. A new state is due when the entries exceed their room, which also bounds what waits for a hung disk. */
    size_t entry_bytes;
    size_t entry_room; /* 0: there is no state yet */
};

static void path_of(const char *directory, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" METADATA_JOURNAL_FILE, directory);
}

static int erase(const char *path)
{
    if (unlink(path) != 0)
        return errno == ENOENT ? 0 : -errno;
    return file_sync_parent(path);
}

int metadata_journal_erase(const char *directory)
{
    char path[PATH_MAX];

    path_of(directory, path);
    return erase(path);
}

/* ---- records ---- */

static struct writer extend(struct journal_batch *batch, size_t bytes)
{
    ARRAY_RESERVE(batch->bytes, batch->capacity, batch->len + bytes, 1024);
    batch->len += bytes;
    return writer_of(batch->bytes + batch->len - bytes, bytes);
}

static void put_record(struct journal_batch *batch, uint64_t place, struct str bytes)
{
    struct writer w = extend(batch, FRAMING_BYTES + bytes.len);
    uint8_t *crc = writer_reserve(&w, sizeof(uint32_t));

    writer_u64(&w, place);
    writer_longstr(&w, bytes);
    store_u32(crc, format_crc(CRC_SEED, crc + sizeof(uint32_t), writer_len(&w) - sizeof(uint32_t)));
}

static struct journal_batch first_batch(uint64_t history, uint64_t place, struct str state)
{
    struct journal_batch batch = {.replaces_file = true};
    struct writer w = extend(&batch, sizeof history);

    writer_u64(&w, history);
    put_record(&batch, place, state);
    return batch;
}

/* Returns false, and changes nothing, if no whole record follows. */
static bool take_record(struct cursor *in, uint64_t *place, struct str *bytes)
{
    struct cursor rest = *in;
    uint32_t crc = cursor_u32(&rest);
    struct cursor summed = rest;
    uint64_t number = cursor_u64(&rest);
    struct str content = cursor_longstr(&rest);
    struct str covered = cursor_str(&summed, cursor_left(&summed) - cursor_left(&rest));

    if (rest.failed || crc != format_crc(CRC_SEED, covered.data, covered.len))
        return false;
    *in = rest;
    *place = number;
    *bytes = content;
    return true;
}

/* ---- the thread ---- */

static bool take_batch(struct metadata_journal *self, struct journal_batch *out)
{
    pthread_mutex_lock(&self->mutex);
    while (self->waiting.len == 0 && !self->stops)
        pthread_cond_wait(&self->changed, &self->mutex);
    *out = self->waiting;
    self->waiting = (struct journal_batch){0};
    pthread_mutex_unlock(&self->mutex);
    return out->len > 0;
}

/* A file that falls behind is removed, because a forced start would drop the queues that it lacks. */
static bool write_batch(struct metadata_journal *self, const struct journal_batch *batch)
{
    struct str bytes = str_of(batch->bytes, batch->len);
    int rc = batch->replaces_file ? file_replace(self->path, bytes, S_IRUSR | S_IWUSR)
                                  : file_append(self->path, bytes);

    if (rc == 0)
        return true;
    log_warn_rarely("cannot write this node's copy of the cluster's metadata, which force_boot "
                    "needs after a crash if etcd has lost its data; check the disk",
                    "file='%s' error='%s'", self->path, err_text(rc));
    (void)erase(self->path);
    atomic_store(&self->retry_ms, clock_mono_ms() + RETRY_MS);
    return false;
}

static void *write_batches(void *context)
{
    struct metadata_journal *self = context;
    struct journal_batch batch;
    bool is_complete = false;

    while (take_batch(self, &batch)) {
        if (is_complete || batch.replaces_file)
            is_complete = write_batch(self, &batch);
        mem_free(batch.bytes);
    }
    return NULL;
}

/* ---- the owner ---- */

static void free_journal(struct metadata_journal *self)
{
    pthread_cond_destroy(&self->changed);
    pthread_mutex_destroy(&self->mutex);
    mem_free(self);
}

int metadata_journal_open(const char *directory, uint64_t history, struct metadata_journal **out)
{
    struct metadata_journal *self = mem_alloc_zero(sizeof *self);
    int rc;

    path_of(directory, self->path);
    self->history = history;
    pthread_mutex_init(&self->mutex, NULL);
    pthread_cond_init(&self->changed, NULL);
    rc = thread_start(&self->thread, "meta-journal", write_batches, self);
    if (rc == 0)
        *out = self;
    else
        free_journal(self);
    return rc;
}

void metadata_journal_close(struct metadata_journal *journal)
{
    if (!journal)
        return;
    pthread_mutex_lock(&journal->mutex);
    journal->stops = true;
    pthread_cond_signal(&journal->changed);
    pthread_mutex_unlock(&journal->mutex);
    pthread_join(journal->thread, NULL);
    free_journal(journal);
}

bool metadata_journal_needs_state(struct metadata_journal *journal)
{
    uint64_t retry_ms = atomic_load(&journal->retry_ms);

    return journal->entry_bytes >= journal->entry_room ||
           (retry_ms != 0 && clock_mono_ms() >= retry_ms);
}

void metadata_journal_begin(struct metadata_journal *journal, uint64_t place, struct str state)
{
    struct journal_batch batch = first_batch(journal->history, place, state);

    journal->entry_bytes = 0;
    journal->entry_room = MAX(state.len, ENTRY_BYTES_LEAST);
    atomic_store(&journal->retry_ms, 0);
    pthread_mutex_lock(&journal->mutex);
    mem_free(journal->waiting.bytes);
    journal->waiting = batch;
    pthread_cond_signal(&journal->changed);
    pthread_mutex_unlock(&journal->mutex);
}

void metadata_journal_add(struct metadata_journal *journal, const struct agreed_entry *entry)
{
    journal->entry_bytes += FRAMING_BYTES + entry->bytes.len;
    pthread_mutex_lock(&journal->mutex);
    put_record(&journal->waiting, entry->place, entry->bytes);
    pthread_cond_signal(&journal->changed);
    pthread_mutex_unlock(&journal->mutex);
}

/* ---- reading ---- */

static int replay(struct cursor *in, struct catalog *catalog, uint64_t *place)
{
    struct str bytes;
    int rc = take_record(in, place, &bytes) ? catalog_state_read(bytes, catalog) : ERR_CORRUPT;

    while (rc == 0 && take_record(in, place, &bytes))
        rc = proposal_apply(bytes, catalog);
    return rc;
}

static int read_content(struct str content, uint64_t history, struct journaled_metadata *out)
{
    struct cursor in = cursor_of_str(content);
    struct reclaim *reclaim;
    struct catalog *catalog;
    uint64_t seed;
    int rc;

    if (cursor_u64(&in) != history)
        return ERR_NOT_FOUND;
    BUG_ON(getrandom(&seed, sizeof seed, 0) != sizeof seed, "getrandom");
    reclaim = reclaim_new(1);
    catalog = catalog_new(reclaim, seed);
    rc = replay(&in, catalog, &out->place);
    if (rc == 0) {
        out->state = catalog_state_write(catalog);
        out->ignored_bytes = cursor_left(&in);
    }
    catalog_free(catalog);
    reclaim_free(reclaim);
    return rc;
}

int metadata_journal_read(const char *directory, uint64_t history, struct journaled_metadata *out)
{
    char path[PATH_MAX];
    struct str content;
    int rc;

    path_of(directory, path);
    rc = file_read(path, &content);
    if (rc != 0)
        return rc == -ENOENT ? ERR_NOT_FOUND : rc;
    rc = read_content(content, history, out);
    str_free(content);
    return rc;
}
