/* SPDX-License-Identifier: Apache-2.0 */
/* The list of traces, the thread and the queue of each. */
#include "admin/jobs/traces.h"

#include "admin/json/json.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "broker/control/administration.h"
#include "broker/events/trace.h"
#include "core/table.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#define RUNNING_MAX 32U
#define NAME_MAX_BYTES 200U
/* How much may wait for the disk. */
#define WAITING_MAX 50000
#define WAITING_BYTES_MAX (64 << 20)
#define BATCH_MAX 1000U
#define PAUSE_NS 100000000U

/* Owner: its thread, which frees it; others read it under the mutex. */
struct trace {
    struct trace *next; /* older */
    struct traces *traces;
    struct node *node;
    struct mandate mandate;
    json_t *order;
    char queue[48];
    uint64_t next_position; /* of the queue; a message behind it: those between were dropped */
    uint64_t missing;       /* since the last message in the file */
    bool must_stop;
    bool is_over; /* its mandate has ended, and it takes no more messages */
};

static struct str text_of(const struct trace *trace, const char *name)
{
    return json_text(json_object_get(trace->order, name));
}

bool trace_name_is_good(struct str name)
{
    for (size_t i = 0; i < name.len; i++)
        if (name.data[i] == '/' || (unsigned char)name.data[i] < ' ')
            return false;
    return name.len > 0 && name.len <= NAME_MAX_BYTES && name.data[0] != '.';
}

/* ---- the queue ---- */

static int change_queue(const struct trace *trace, struct object_change *change,
                        struct refusal *refusal)
{
    return objects_change(trace->node, NULL, text_of(trace, "vhost"), change, NULL, refusal);
}

static int open_queue(struct trace *trace, struct refusal *refusal)
{
    struct str queue = str_from_c(trace->queue);
    char bytes[128];
    struct writer w = writer_of(bytes, sizeof bytes);
    /* On another node it would outlive a crash of this one, and nobody would delete it. */
    struct object_change declare = {
        .kind = QUEUE_DECLARE, .name = queue, .is_placed = !trace->node->settings.is_witness};
    struct object_change bind = {.kind = BIND,
                                 .name = queue,
                                 .source = STR(TRACE_EXCHANGE),
                                 .routing_key = text_of(trace, "pattern")};
    int rc;

    table_put_longstr(&w, STR("x-queue-type"), STR("classic"));
    table_put_i64(&w, STR("x-max-length"), WAITING_MAX);
    table_put_i64(&w, STR("x-max-length-bytes"), WAITING_BYTES_MAX);
    declare.arguments = str_of(w.start, writer_len(&w));
    trace->next_position = 0;
    rc = change_queue(trace, &declare, refusal);
    if (rc == 0)
        rc = change_queue(trace, &bind, refusal);
    return rc == 0 ? trace_vhost(trace->node, text_of(trace, "vhost"), true) : rc;
}

static void close_queue(const struct trace *trace)
{
    struct refusal refusal;

    /* It may be gone, with its vhost or node. */
    (void)change_queue(
        trace, &(struct object_change){.kind = QUEUE_DELETE, .name = str_from_c(trace->queue)},
        &refusal);
}

/* ---- the file ---- */

/* It has what messages say: not for everybody. NULL: errno says why. */
static FILE *open_file(const struct trace *trace)
{
    char path[PATH_MAX];
    FILE *file;
    int fd;

    snprintf(path, sizeof path, "%s/%.*s.log", trace->traces->dir, STR_ARG(text_of(trace, "name")));
    if (mkdir(trace->traces->dir, 0750) != 0 && errno != EEXIST)
        return NULL;
    fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
    file = fd < 0 ? NULL : fdopen(fd, "a");
    if (file)
        setvbuf(file, NULL, _IONBF, 0); /* a message is written at once, or fails at once */
    return file;
}

static void write_message(struct trace *trace, FILE *file, const struct message_copy *copy)
{
    bool is_json = str_equals(text_of(trace, "format"), STR("json"));
    char *text = NULL;
    size_t len = 0;
    FILE *record = open_memstream(&text, &len);
    bool is_written;

    if (trace->missing > 0)
        fprintf(record, is_json ? "{\"missing\":%llu}\n" : "\n%llu messages are missing here\n",
                (unsigned long long)trace->missing);
    trace_record_write(record, is_json, copy);
    fclose(record);
    pthread_mutex_lock(&trace->traces->writing);
    is_written = file && fwrite(text, len, 1, file) == 1;
    pthread_mutex_unlock(&trace->traces->writing);
    trace->missing = is_written ? 0 : trace->missing + 1;
    free(text);
}

static void write_messages(struct trace *trace, const struct taken_messages *taken)
{
    FILE *file = open_file(trace); /* anew, for it may have been deleted */

    for (uint64_t i = 0; i < taken->count; i++) {
        uint64_t position = taken->list[i].position;
        if (position > trace->next_position)
            trace->missing += position - trace->next_position;
        trace->next_position = position + 1;
        write_message(trace, file, taken->list[i].copy);
    }
    if (file)
        fclose(file);
}

/* ---- the thread ---- */

/* Returns how many messages there were, or an error that ends the trace. */
static int write_batch(struct trace *trace)
{
    const json_t *most = json_object_get(trace->order, "max_payload_bytes");
    struct message_taking taking = {.queue = str_from_c(trace->queue),
                                    .count = BATCH_MAX,
                                    .how = TAKE_AND_REMOVE,
                                    .body_max =
                                        most ? (uint64_t)json_integer_value(most) : UINT64_MAX};
    struct taken_messages taken;
    struct refusal refusal;
    int rc;

    if (!descriptor_is_available(DESCRIPTOR_OWN))
        return 0; /* The messages wait in the queue until the file can be opened. */
    rc = messages_take(trace->node, NULL, text_of(trace, "vhost"), &taking, &taken, &refusal);
    if (rc == ERR_REFUSED) /* somebody has deleted the queue */
        return mandate_has_vhost(&trace->mandate) ? open_queue(trace, &refusal) : 0;
    if (rc == 0 && taken.count > 0) {
        rc = (int)taken.count;
        write_messages(trace, &taken);
    }
    taken_messages_free(&taken);
    return rc == -ETIMEDOUT ? 0 : rc;
}

/* Returns whether it is to stop. */
static bool pause_trace(struct trace *trace, uint64_t ns)
{
    struct traces *traces = trace->traces;
    uint64_t end = clock_mono_ns() + ns;
    bool must_stop;

    pthread_mutex_lock(&traces->mutex);
    while (!trace->must_stop && clock_mono_ns() < end)
        thread_wait_until(&traces->changed, &traces->mutex, end);
    must_stop = trace->must_stop;
    pthread_mutex_unlock(&traces->mutex);
    return must_stop;
}

static void free_trace(struct trace *trace)
{
    mandate_fini(&trace->mandate);
    json_decref(trace->order);
    mem_free(trace);
}

static void forget(struct trace *trace)
{
    struct traces *traces = trace->traces;
    struct trace **link = &traces->newest;

    pthread_mutex_lock(&traces->mutex);
    while (*link != trace)
        link = &(*link)->next;
    *link = trace->next;
    free_trace(trace);
    pthread_cond_broadcast(&traces->changed);
    pthread_mutex_unlock(&traces->mutex);
}

/* Turns tracing off if the vhost has no trace left. */
static void end_tracing(struct traces *traces, struct node *node, struct str vhost)
{
    bool has_others = false;

    pthread_mutex_lock(&traces->switching);
    pthread_mutex_lock(&traces->mutex);
    for (const struct trace *each = traces->newest; each; each = each->next)
        has_others |= !each->is_over && str_equals(text_of(each, "vhost"), vhost);
    pthread_mutex_unlock(&traces->mutex);
    if (!has_others && trace_vhost(node, vhost, false) != 0)
        log_warn("cannot turn tracing off for a vhost; run 'rabbitmqctl trace_off'", "vhost='%.*s'",
                 STR_ARG(vhost));
    pthread_mutex_unlock(&traces->switching);
}

/* Nobody has asked for this end, so the trace turns tracing off itself. */
static void end_without_mandate(struct trace *trace)
{
    pthread_mutex_lock(&trace->traces->mutex);
    trace->is_over = true;
    pthread_mutex_unlock(&trace->traces->mutex);
    if (mandate_has_vhost(&trace->mandate))
        end_tracing(trace->traces, trace->node, text_of(trace, "vhost"));
}

static void *trace_main(void *arg)
{
    struct trace *trace = arg;
    struct refusal refusal = {.text = "stopped"};
    bool must_stop = false;
    int rc = 0;

    while (!must_stop && rc >= 0) {
        must_stop = pause_trace(trace, rc > 0 ? 0 : PAUSE_NS);
        if (mandate_check(&trace->mandate, &refusal) != 0) {
            end_without_mandate(trace);
            break;
        }
        rc = write_batch(trace); /* also what came before the stop */
    }
    close_queue(trace);
    log_info("trace ended", "name='%.*s' reason=\"%s\"", STR_ARG(text_of(trace, "name")),
             rc < 0 ? err_text(rc) : refusal.text);
    forget(trace);
    return NULL;
}

/* ---- start and stop ---- */

static bool is_meant(const struct trace *trace, const struct str *vhost, const struct str *name)
{
    return (!vhost || str_equals(text_of(trace, "vhost"), *vhost)) &&
           (!name || str_equals(text_of(trace, "name"), *name));
}

/* Under the mutex. */
static struct trace *find(const struct traces *traces, const struct str *vhost,
                          const struct str *name)
{
    struct trace *trace = traces->newest;

    while (trace && !is_meant(trace, vhost, name))
        trace = trace->next;
    return trace;
}

static int check_file(const struct trace *trace)
{
    FILE *file = open_file(trace);

    if (!file)
        return -errno;
    fclose(file);
    return 0;
}

/* Its thread begins. False: the node stops, or there are too many. */
static bool run(struct traces *traces, struct trace *trace)
{
    uint32_t count = 0;
    bool runs;

    pthread_mutex_lock(&traces->mutex);
    for (const struct trace *each = traces->newest; each; each = each->next)
        count++;
    runs = !traces->is_closed && count < RUNNING_MAX &&
           thread_start_detached("trace", trace_main, trace) == 0;
    if (runs) {
        trace->next = traces->newest;
        traces->newest = trace;
    }
    pthread_mutex_unlock(&traces->mutex);
    return runs;
}

int traces_start(struct traces *traces, struct node *node, const struct caller *caller,
                 const json_t *order, struct refusal *refusal)
{
    struct trace *trace = mem_alloc_zero(sizeof *trace);
    bool runs;
    int rc;

    trace->traces = traces;
    trace->node = node;
    trace->order = json_deep_copy(order);
    mandate_init(&trace->mandate, node, caller, TAG_ADMINISTRATOR, text_of(trace, "vhost"));
    /* The name must differ from those of the other nodes of a cluster. */
    snprintf(trace->queue, sizeof trace->queue, TRACE_QUEUE_PREFIX "%016llx-%llu",
             (unsigned long long)node->run, (unsigned long long)++traces->last_id);
    rc = check_file(trace);
    pthread_mutex_lock(&traces->switching);
    if (rc == 0)
        rc = open_queue(trace, refusal);
    runs = rc == 0 && run(traces, trace);
    pthread_mutex_unlock(&traces->switching);
    if (runs)
        return 0;
    if (rc == 0)
        end_tracing(traces, node, text_of(trace, "vhost"));
    close_queue(trace);
    free_trace(trace);
    return rc == 0 ? ERR_AGAIN : rc;
}

/* Wait until none of them is left. */
static bool stop(struct traces *traces, const struct str *vhost, const struct str *name)
{
    struct trace *trace;
    bool was_there = false;

    pthread_mutex_lock(&traces->mutex);
    while ((trace = find(traces, vhost, name))) {
        trace->must_stop = was_there = true;
        pthread_cond_broadcast(&traces->changed);
        pthread_cond_wait(&traces->changed, &traces->mutex);
    }
    pthread_mutex_unlock(&traces->mutex);
    return was_there;
}

bool traces_stop(struct traces *traces, struct node *node, struct str vhost, struct str name)
{
    bool was_there = stop(traces, &vhost, &name);

    if (was_there)
        end_tracing(traces, node, vhost);
    return was_there;
}

json_t *traces_describe(struct traces *traces, const struct str *vhost, const struct str *name)
{
    json_t *list = json_array();

    pthread_mutex_lock(&traces->mutex);
    for (const struct trace *trace = traces->newest; trace; trace = trace->next) {
        json_t *row;
        if (!is_meant(trace, vhost, name) || !mandate_has_vhost(&trace->mandate))
            continue;
        row = json_deep_copy(trace->order);
        json_object_set_new(row, "queue",
                            json_pack("{s:s, s:o}", "name", trace->queue, "vhost",
                                      json_of_text(text_of(trace, "vhost"))));
        json_array_append_new(list, row);
    }
    pthread_mutex_unlock(&traces->mutex);
    return list;
}

/* ---- with the server and its node ---- */

void traces_init(struct traces *traces, const char *dir, const char *data_dir)
{
    size_t size = strlen(dir ? dir : data_dir) + sizeof "/traces";

    *traces = (struct traces){.is_closed = true, .dir = mem_alloc(size)};
    snprintf(traces->dir, size, "%s%s", dir ? dir : data_dir, dir ? "" : "/traces");
    pthread_mutex_init(&traces->mutex, NULL);
    pthread_mutex_init(&traces->writing, NULL);
    pthread_mutex_init(&traces->switching, NULL);
    pthread_cond_init(&traces->changed, NULL);
}

void traces_fini(struct traces *traces)
{
    pthread_cond_destroy(&traces->changed);
    pthread_mutex_destroy(&traces->switching);
    pthread_mutex_destroy(&traces->writing);
    pthread_mutex_destroy(&traces->mutex);
    mem_free(traces->dir);
}

void traces_open(struct traces *traces)
{
    pthread_mutex_lock(&traces->mutex);
    traces->is_closed = false;
    pthread_mutex_unlock(&traces->mutex);
}

void traces_close(struct traces *traces)
{
    pthread_mutex_lock(&traces->mutex);
    traces->is_closed = true;
    pthread_mutex_unlock(&traces->mutex);
    (void)stop(traces, NULL, NULL);
}
