/* SPDX-License-Identifier: Apache-2.0 */
/* Each hour of UTC has a file access.log.YYYY_MM_DD_HH, whose lines are in the combined log format. */
#include "admin/http/access_log.h"

#include "base/clock.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/list.h"
#include "base/log.h"
#include "base/logger/file.h"
#include "base/mem.h"
#include "base/thread.h"
#include "io/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>

/* A longer text is cut off. */
#define FIELD_MAX ((size_t)1024)
/* A line has seven texts, in which a byte takes at most four, and less than one more for the rest. */
#define LINE_BYTES ((7 * 4 + 1) * FIELD_MAX)
#define HOUR_S 3600
/* Further lines are dropped while this many bytes wait for the disk. */
#define WAITING_BYTES_MAX (4U << 20)
/* A port that closes waits this long for the last lines to be written. */
#define CLOSE_PATIENCE_NS 5000000000ULL

/* Owner: access_log.waiting, then the log's thread. */
struct waiting_line {
    struct list link;
    time_t time;
    size_t len;
    char text[];
};

struct access_log {
    struct str directory;
    pthread_t thread;

    /* These belong to the thread. */
    time_t hour; /* since 1970; that of the file */
    char path[PATH_MAX];
    struct log_file file;

    pthread_mutex_t mutex; /* guards the rest, and is never held for a write */
    pthread_cond_t changed;
    struct list waiting;
    size_t waiting_bytes;
    bool is_closed;
    bool has_ended;    /* The thread has written the last line. */
    bool is_abandoned; /* Nobody waits for the thread any more, so it frees the log. */
    char line[LINE_BYTES];
};

/* ---- files ---- */

static int open_hour(struct access_log *self, time_t now)
{
    static const struct log_rotation never = {.date = ""};
    char suffix[32];
    struct tm utc;
    int rc;

    log_file_close(&self->file);
    (void)strftime(suffix, sizeof suffix, "%Y_%m_%d_%H", gmtime_r(&now, &utc));
    if (snprintf(self->path, sizeof self->path, "%s/access.log.%s", self->directory.data, suffix) >=
        (int)sizeof self->path)
        return -ENAMETOOLONG;
    rc = log_file_open(&self->file, self->path, &never);
    if (rc == 0)
        self->hour = now / HOUR_S;
    return rc;
}

static void warn_of_lost_line(const struct access_log *self, const char *reason)
{
    log_warn_rarely("an HTTP request is missing from the access log; check the rights and the "
                    "free space of management.http_log_dir",
                    "directory='%s' reason='%s'", self->directory.data, reason);
}

static void write_line(struct access_log *self, const struct waiting_line *line)
{
    int rc = 0;

    if (line->time / HOUR_S != self->hour || self->file.fd == -1)
        rc = open_hour(self, line->time);
    if (rc == 0)
        rc = log_file_write(&self->file, line->text, line->len);
    if (rc != 0)
        warn_of_lost_line(self, err_text(rc));
}

/* ---- the thread ---- */

static void free_log(struct access_log *self)
{
    log_file_close(&self->file);
    pthread_cond_destroy(&self->changed);
    pthread_mutex_destroy(&self->mutex);
    str_free(self->directory);
    mem_free(self);
}

/* Waits for a line. Returns NULL when the log is closed and has none left. */
static struct waiting_line *take_line(struct access_log *self)
{
    struct waiting_line *line = NULL;

    pthread_mutex_lock(&self->mutex);
    while (!self->is_closed && list_is_empty(&self->waiting))
        pthread_cond_wait(&self->changed, &self->mutex);
    if (!list_is_empty(&self->waiting)) {
        line = CONTAINER_OF(list_pop_front(&self->waiting), struct waiting_line, link);
        self->waiting_bytes -= line->len;
    }
    pthread_mutex_unlock(&self->mutex);
    return line;
}

static void *write_lines(void *context)
{
    struct access_log *self = context;
    struct waiting_line *line;
    bool is_abandoned;

    while ((line = take_line(self))) {
        write_line(self, line);
        mem_free(line);
    }
    pthread_mutex_lock(&self->mutex);
    self->has_ended = true;
    is_abandoned = self->is_abandoned;
    pthread_cond_signal(&self->changed);
    pthread_mutex_unlock(&self->mutex);
    if (is_abandoned)
        free_log(self);
    return NULL;
}

int access_log_open(const char *directory, struct access_log **out)
{
    struct access_log *self = mem_alloc_zero(sizeof *self);
    int rc;

    self->directory = str_dup(str_from_c(directory));
    self->file.fd = -1;
    pthread_mutex_init(&self->mutex, NULL);
    pthread_cond_init(&self->changed, NULL);
    list_init(&self->waiting);
    rc = open_hour(self, time(NULL));
    if (rc == 0)
        rc = thread_start(&self->thread, "access-log", write_lines, self);
    *out = rc == 0 ? self : NULL;
    if (rc != 0)
        free_log(self);
    return rc;
}

void access_log_close(struct access_log *self)
{
    uint64_t until_ns = clock_mono_ns() + CLOSE_PATIENCE_NS;
    bool has_time = true;
    bool has_ended;

    if (!self)
        return;
    pthread_mutex_lock(&self->mutex);
    self->is_closed = true;
    pthread_cond_signal(&self->changed);
    while (!self->has_ended && has_time)
        has_time = thread_wait_until(&self->changed, &self->mutex, until_ns);
    has_ended = self->has_ended;
    self->is_abandoned = !has_ended;
    if (!has_ended)
        pthread_detach(self->thread);
    pthread_mutex_unlock(&self->mutex);
    if (!has_ended)
        return;
    pthread_join(self->thread, NULL);
    free_log(self);
}

/* ---- lines ---- */

/* A client must not be able to end a field or a line, or to send commands to a terminal. */
static void put_field(struct writer *w, struct str text, bool may_have_spaces)
{
    for (size_t i = 0; i < MIN(text.len, FIELD_MAX); i++) {
        uint8_t byte = (uint8_t)text.data[i];
        char escaped[8];
        if (byte >= (may_have_spaces ? ' ' : '!') && byte <= '~' && byte != '"' && byte != '\\')
            writer_u8(w, byte);
        else
            writer_bytes(w, escaped, (size_t)snprintf(escaped, sizeof escaped, "\\x%02x", byte));
    }
}

static void put_line(struct writer *w, const struct access_entry *entry, time_t now)
{
    char host[INET6_ADDRSTRLEN];
    char text[64];
    struct tm local;

    (void)address_host(&entry->peer, host);
    writer_str(w, str_from_c(host));
    writer_str(w, STR(" - "));
    put_field(w, entry->user && entry->user[0] ? str_from_c(entry->user) : STR("-"), false);
    writer_bytes(
        w, text,
        strftime(text, sizeof text, " [%d/%b/%Y:%H:%M:%S %z] \"", localtime_r(&now, &local)));
    put_field(w, str_from_c(entry->method), false);
    writer_u8(w, ' ');
    put_field(w, str_from_c(entry->prefix), false);
    put_field(w, entry->path, false);
    writer_u8(w, ' ');
    put_field(w, str_from_c(entry->version), false);
    (void)snprintf(text, sizeof text, "\" %u %zu \"", entry->status, entry->body_bytes);
    writer_str(w, str_from_c(text));
    put_field(w, str_of(entry->referrer, entry->referrer ? strcspn(entry->referrer, "?") : 0),
              true);
    writer_str(w, STR("\" \""));
    put_field(w, str_from_c(entry->agent), true);
    writer_str(w, STR("\"\n"));
}

void access_log_write(struct access_log *self, const struct access_entry *entry)
{
    struct writer w = writer_of(self->line, sizeof self->line);
    time_t now;
    bool has_room;

    pthread_mutex_lock(&self->mutex);
    now = time(NULL);
    put_line(&w, entry, now);
    has_room = self->waiting_bytes < WAITING_BYTES_MAX;
    if (has_room) {
        struct waiting_line *line = mem_alloc(sizeof *line + writer_len(&w));
        line->time = now;
        line->len = writer_len(&w);
        memcpy(line->text, self->line, line->len);
        list_push_back(&self->waiting, &line->link);
        self->waiting_bytes += line->len;
        pthread_cond_signal(&self->changed);
    }
    pthread_mutex_unlock(&self->mutex);
    if (!has_room)
        warn_of_lost_line(self, "its disk does not keep up");
}
