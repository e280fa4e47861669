/* SPDX-License-Identifier: Apache-2.0 */
/* From the oldest to the newest, the frames are in `loaded`, in the file, and in `chunks`. A spool has at most one job at
 * a worker, which then owns `file`, `record` and `result`. */
#include "links/client/frame_spool.h"

#include "auth/backend/workers.h"
#include "base/array.h"
#include "base/err.h"
#include "broker/limits/share.h"
#include "broker/state/memory_use.h"
#include "io/call.h"
#include "links/client/spool_file.h"

/* Frames are gathered into chunks of about this size. Each disk write or read moves one chunk. */
#define CHUNK_BYTES (256U * 1024U)
/* Even during a memory alarm, the spools of a node may have this much on its way to the disk. */
#define NODE_BUFFER_BYTES (4U << 20)
/* Spools use memory only below 3/4 of the watermark, and take at most 1/4 of it. */
#define MEMORY_PART 4U
/* The spools of a vhost may take its max-bytes once more, or this much if that is less. */
#define VHOST_LEAST_BYTES ((uint64_t)64 << 20)
/* The message store reserves its files ahead, so spools keep this distance from the disk alarm. */
#define DISK_MARGIN_BYTES ((uint64_t)64 << 20)
/* Freeing this little would end a disk alarm only for a moment. */
#define NEGLIGIBLE_BYTES ((uint64_t)16 << 20)
/* A failed write is retried after this time. A job that takes longer means a frozen disk. */
#define DISK_PATIENCE_MS 1000U

struct chunk {
    struct list link;
    char *data;
    size_t len;
    size_t capacity;
    bool is_sealed; /* The chunk is full, or a worker may be reading `data`. */
};

enum spool_job { JOB_NONE, JOB_WRITE, JOB_READ };

/* Owner: a client_reader, until it calls frame_spool_free. The struct outlives that call while a worker still uses its
 * file. Freed by: close_file. */
struct frame_spool {
    struct spool_site *site;
    struct share *share;
    void (*changed)(void *context); /* It is NULL after frame_spool_free. */
    void *context;
    struct str loaded;
    struct list chunks;
    uint64_t bytes;
    uint64_t chunk_bytes;
    int read_error;
    bool has_write_failed;

    enum spool_job job;
    uint64_t job_began_ms;
    struct work work;
    struct call call;
    struct spool_file file;
    struct str record;
    int result;
};

static uint64_t now_ms(const struct frame_spool *self)
{
    return self->site->broker->shard->now_ms;
}

static void set_bytes(struct frame_spool *self, uint64_t bytes)
{
    if (self->share)
        self->share->spooled_bytes += bytes - self->bytes;
    self->bytes = bytes;
}

/* ---- chunks ---- */

static struct chunk *chunk_of(struct list *link)
{
    return CONTAINER_OF(link, struct chunk, link);
}

/* The caller frees the result with str_free. */
static struct str remove_chunk(struct frame_spool *self, struct list *link)
{
    struct str frames = str_of(chunk_of(link)->data, chunk_of(link)->len);

    list_remove(link);
    mem_free(chunk_of(link));
    self->chunk_bytes -= frames.len;
    self->site->space->memory_bytes -= frames.len;
    return frames;
}

static struct chunk *open_chunk(struct frame_spool *self)
{
    if (list_is_empty(&self->chunks) || chunk_of(self->chunks.prev)->is_sealed) {
        struct chunk *chunk = mem_alloc_zero(sizeof *chunk);
        list_push_back(&self->chunks, &chunk->link);
    }
    return chunk_of(self->chunks.prev);
}

void frame_spool_add(struct frame_spool *spool, struct str frame)
{
    struct chunk *last = open_chunk(spool);

    ARRAY_RESERVE(last->data, last->capacity, last->len + frame.len, 1);
    memcpy(last->data + last->len, frame.data, frame.len);
    last->len += frame.len;
    last->is_sealed = last->len >= CHUNK_BYTES;
    if (last->is_sealed)
        last->data = mem_resize(last->data, last->len);
    spool->chunk_bytes += frame.len;
    spool->site->space->memory_bytes += frame.len;
    set_bytes(spool, spool->bytes + frame.len);
}

/* ---- jobs ---- */

static void on_job_done(struct call *call, struct shard *here)
{
    struct frame_spool *self = CONTAINER_OF(call, struct frame_spool, call);

    (void)here;
    call_end(call, 0);
    if (self->job == JOB_READ) {
        self->read_error = self->result;
        self->loaded = self->record;
    } else {
        self->has_write_failed = self->result != 0;
        if (self->result == 0)
            str_free(remove_chunk(self, self->chunks.next));
    }
    self->job = JOB_NONE;
    self->site->jobs--;
    if (self->changed)
        self->changed(self->context);
    else
        frame_spool_free(self);
}

/* This runs on a worker. */
static void run_job(struct work *work)
{
    struct frame_spool *self = CONTAINER_OF(work, struct frame_spool, work);
    const struct broker_shard *broker = self->site->broker;
    uint64_t limit_bytes = MIN(node_limits(broker->node)->disk_free_bytes, (uint64_t)INT64_MAX);

    if (self->job == JOB_READ)
        self->result = spool_file_pop(&self->file, &self->record);
    else
        self->result = spool_file_push(&self->file, self->record, limit_bytes + DISK_MARGIN_BYTES);
    call_start(&self->call, broker->shard, on_job_done);
}

static void start_job(struct frame_spool *self, enum spool_job job, struct str record)
{
    self->job = job;
    self->job_began_ms = now_ms(self);
    self->record = record;
    self->site->jobs++;
    workers_put(self->site->workers, &self->work);
}

static bool has_disk(struct spool_site *site)
{
    if (!site->workers && site->space->directory)
        site->workers = workers_new((struct workers_limits){.most = 1, .share = 1});
    return site->workers != NULL;
}

void frame_spool_flush(struct frame_spool *spool)
{
    struct chunk *first;

    if (spool->job != JOB_NONE || list_is_empty(&spool->chunks) ||
        (spool->has_write_failed && now_ms(spool) < spool->job_began_ms + DISK_PATIENCE_MS))
        return;
    if (!has_disk(spool->site)) {
        spool->has_write_failed = true;
        return;
    }
    first = chunk_of(spool->chunks.next);
    first->is_sealed = true;
    start_job(spool, JOB_WRITE, str_of(first->data, first->len));
}

int frame_spool_take(struct frame_spool *spool, struct str *frames)
{
    if (spool->read_error != 0)
        return spool->read_error;
    if (spool->loaded.data) {
        *frames = spool->loaded;
        spool->loaded = (struct str){0};
    } else if (spool->job != JOB_NONE) {
        return ERR_AGAIN;
    } else if (spool->bytes > spool->chunk_bytes) {
        start_job(spool, JOB_READ, (struct str){0});
        return ERR_AGAIN;
    } else {
        *frames = remove_chunk(spool, spool->chunks.next);
    }
    set_bytes(spool, spool->bytes - frames->len);
    return 0;
}

/* ---- limits ---- */

uint64_t frame_spool_bytes(const struct frame_spool *spool)
{
    return spool->bytes;
}

static bool has_spare_memory(const struct spool_site *site)
{
    const struct node *node = site->broker->node;
    uint64_t watermark = node_limits(node)->memory_bytes;

    return site->space->memory_bytes < watermark / MEMORY_PART &&
           node_memory_used(node) < watermark - watermark / MEMORY_PART;
}

bool frame_spool_has_room(const struct frame_spool *spool)
{
    const struct share *share = spool->share;
    uint64_t vhost_bytes = share ? share->limit_bytes : SHARE_NO_LIMIT;
    bool is_frozen =
        spool->job != JOB_NONE && now_ms(spool) >= spool->job_began_ms + DISK_PATIENCE_MS;

    if (share && share->spooled_bytes >= MAX(vhost_bytes, VHOST_LEAST_BYTES))
        return false;
    if (spool->has_write_failed || is_frozen)
        return has_spare_memory(spool->site);
    return spool->chunk_bytes < CHUNK_BYTES &&
           (spool->site->space->memory_bytes < NODE_BUFFER_BYTES || has_spare_memory(spool->site));
}

bool frame_spool_causes_alarm(const struct frame_spool *spool)
{
    const struct node *node = spool->site->broker->node;
    uint64_t file_bytes = spool->site->space->disk_bytes;

    return (node_alarms(node) & ALARMS_OF_DISK) &&
           spool->bytes > spool->chunk_bytes + spool->loaded.len && file_bytes > NEGLIGIBLE_BYTES &&
           node->disk_free_bytes + file_bytes > node_limits(node)->disk_free_bytes;
}

/* ---- beginning and end ---- */

struct frame_spool *frame_spool_new(struct spool_account account, void (*changed)(void *context),
                                    void *context)
{
    struct frame_spool *self = mem_alloc_zero(sizeof *self);
    struct spool_space *space = account.site->space;

    self->site = account.site;
    self->share = account.share;
    self->changed = changed;
    self->context = context;
    self->work.run = run_job;
    self->call.ended = call_ignore_end;
    list_init(&self->chunks);
    spool_file_init(&self->file, space->directory, &space->disk_bytes);
    return self;
}

static void close_file(struct work *work)
{
    struct frame_spool *self = CONTAINER_OF(work, struct frame_spool, work);

    spool_file_close(&self->file);
    mem_free(self);
}

void frame_spool_free(struct frame_spool *spool)
{
    spool->changed = NULL;
    if (spool->job != JOB_NONE)
        return;
    set_bytes(spool, 0);
    str_free(spool->loaded);
    LIST_FOR_EACH_SAFE (link, &spool->chunks)
        str_free(remove_chunk(spool, link));
    spool->work.run = close_file;
    if (spool->file.fd >= 0)
        workers_put(spool->site->workers, &spool->work);
    else
        close_file(&spool->work);
}

void spool_site_fini(struct spool_site *site)
{
    if (site->workers)
        workers_stop(site->workers);
    workers_free(site->workers);
}
