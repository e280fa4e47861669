/* SPDX-License-Identifier: Apache-2.0 */
/* The archive's threads take jobs, do them, and put them into inboxes. */
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "storage/stream/archive_internal.h"

#include <stdio.h>

static const struct {
    const char *thread_name;
    int (*run)(struct archive *archive, struct archive_job *job);
} kinds[ARCHIVE_JOB_KINDS] = {
    [ARCHIVE_PASS] = {"stream-copier", archive_do_pass},
    [ARCHIVE_READ] = {"stream-reader", archive_do_read},
    [ARCHIVE_REMOVAL] = {"stream-remover", archive_do_removal},
};

void archive_file_name(const struct archive_file *file, char name[DISK_NAME_MAX])
{
    snprintf(name, DISK_NAME_MAX, FILE_PREFIX "%016llx-%016llx", (unsigned long long)file->stream,
             (unsigned long long)file->number);
}

static void finish(struct archive *archive, struct archive_job *job, int rc)
{
    struct archive_inbox *inbox = job->inbox;
    struct archive_worker *worker = &archive->workers[job->kind];

    job->rc = rc;
    pthread_mutex_lock(&archive->mutex);
    atomic_store(&worker->busy_since_ms, list_is_empty(&worker->jobs) ? 0 : clock_mono_ms());
    list_push_back(&inbox->jobs, &job->link);
    atomic_store(&inbox->has_jobs, true);
    pthread_mutex_unlock(&archive->mutex);
    archive->settings.done(archive->settings.context, inbox->shard);
}

static struct list *next_job(struct archive_worker *worker)
{
    return worker->is_held && !worker->archive->is_stopping ? NULL : list_pop_front(&worker->jobs);
}

static bool work_once(struct archive_worker *worker)
{
    struct archive *archive = worker->archive;
    struct archive_job *job;
    struct list *link;

    pthread_mutex_lock(&archive->mutex);
    while (!(link = next_job(worker)) && worker->is_started && !archive->is_stopping)
        pthread_cond_wait(&worker->has_work, &archive->mutex);
    pthread_mutex_unlock(&archive->mutex);
    if (!link)
        return false;
    job = CONTAINER_OF(link, struct archive_job, link);
    finish(archive, job, archive->is_stopping ? ERR_STOPPED : kinds[job->kind].run(archive, job));
    return true;
}

static void *work(void *worker)
{
    while (work_once(worker))
        ;
    return NULL;
}

/* Without a thread the jobs stay queued: a read that failed would end its consumer. Thread: under the mutex. */
static void start_if_needed(struct archive *archive, enum archive_job_kind kind)
{
    struct archive_worker *worker = &archive->workers[kind];
    int rc;

    if (!archive->settings.is_threaded || worker->is_started || list_is_empty(&worker->jobs))
        return;
    rc = thread_start(&worker->thread, kinds[kind].thread_name, work, worker);
    worker->is_started = rc == 0;
    if (rc != 0)
        log_warn_rarely("cannot start a thread for the files of streams; its work waits. Check the "
                        "limit of processes",
                        "thread=%s error='%s'", kinds[kind].thread_name, err_text(rc));
}

void archive_submit(struct archive *archive, struct archive_job *job)
{
    struct archive_worker *worker = &archive->workers[job->kind];

    pthread_mutex_lock(&archive->mutex);
    if (atomic_load(&worker->busy_since_ms) == 0)
        atomic_store(&worker->busy_since_ms, clock_mono_ms());
    list_push_back(&worker->jobs, &job->link);
    start_if_needed(archive, job->kind);
    pthread_mutex_unlock(&archive->mutex);
    pthread_cond_signal(&worker->has_work);
}

void archive_retry_threads(struct archive *archive)
{
    pthread_mutex_lock(&archive->mutex);
    for (enum archive_job_kind kind = 0; kind < ARCHIVE_JOB_KINDS; kind++)
        start_if_needed(archive, kind);
    pthread_mutex_unlock(&archive->mutex);
}

struct archive_job *archive_take(struct archive *archive, struct archive_inbox *inbox)
{
    struct list *link;

    if (LIKELY(!atomic_load(&inbox->has_jobs)))
        return NULL;
    pthread_mutex_lock(&archive->mutex);
    link = list_pop_front(&inbox->jobs);
    atomic_store(&inbox->has_jobs, !list_is_empty(&inbox->jobs));
    pthread_mutex_unlock(&archive->mutex);
    return CONTAINER_OF(link, struct archive_job, link);
}

bool archive_step(struct archive *archive, enum archive_job_kind kind)
{
    return work_once(&archive->workers[kind]);
}

void archive_hold_removals(struct archive *archive, bool holds)
{
    struct archive_worker *worker = &archive->workers[ARCHIVE_REMOVAL];

    pthread_mutex_lock(&archive->mutex);
    worker->is_held = holds;
    pthread_mutex_unlock(&archive->mutex);
    pthread_cond_signal(&worker->has_work);
}

bool archive_lacks_room(const struct archive *archive)
{
    return clock_mono_ms() < atomic_load(&archive->lacks_room_until_ms);
}

uint64_t archive_write_wait_ms(const struct archive *archive)
{
    uint64_t since_ms = atomic_load(&archive->workers[ARCHIVE_PASS].busy_since_ms);

    return since_ms == 0 ? 0 : clock_mono_ms() - since_ms;
}

struct disk *archive_disk(const struct archive *archive)
{
    return archive->settings.disk;
}

/* ---- life ---- */

struct archive *archive_new(const struct archive_settings *settings)
{
    struct archive *archive = mem_alloc_zero(sizeof *archive);

    archive->settings = *settings;
    pthread_mutex_init(&archive->mutex, NULL);
    for (size_t i = 0; i < ARCHIVE_JOB_KINDS; i++) {
        archive->workers[i].archive = archive;
        list_init(&archive->workers[i].jobs);
        pthread_cond_init(&archive->workers[i].has_work, NULL);
    }
    return archive;
}

int archive_stop(struct archive *archive)
{
    pthread_mutex_lock(&archive->mutex);
    archive->is_stopping = true;
    pthread_mutex_unlock(&archive->mutex);
    for (size_t i = 0; i < ARCHIVE_JOB_KINDS; i++) {
        struct archive_worker *worker = &archive->workers[i];
        pthread_cond_signal(&worker->has_work);
        if (worker->is_started)
            pthread_join(worker->thread, NULL);
        else
            (void)work(worker);
        worker->is_started = false;
    }
    return archive->failure;
}

void archive_free(struct archive *archive)
{
    for (size_t i = 0; i < ARCHIVE_JOB_KINDS; i++)
        pthread_cond_destroy(&archive->workers[i].has_work);
    pthread_mutex_destroy(&archive->mutex);
    mem_free(archive->buffer);
    mem_free(archive);
}
