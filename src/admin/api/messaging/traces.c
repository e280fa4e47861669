/* SPDX-License-Identifier: Apache-2.0 */
/* Traces are started and stopped, and their files listed, read and deleted. */
#include "admin/api/routes.h"
#include "admin/jobs/traces.h"

#include "admin/request/object_answer.h"
#include "base/err.h"
#include "base/mem.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- traces ---- */

static void get_traces(struct request *request)
{
    request_answer(request, traces_describe(request->traces, NULL, NULL));
}

static void get_traces_of_vhost(struct request *request)
{
    request_answer(request, traces_describe(request->traces, &request->names[0], NULL));
}

static void get_trace(struct request *request)
{
    request_answer_first(request,
                         traces_describe(request->traces, &request->names[0], &request->names[1]));
}

/* The caller's; NULL: the request is refused. */
static json_t *read_order(struct request *request)
{
    const json_t *most = json_object_get(request->body, "max_payload_bytes");
    struct str format;
    struct str pattern;
    json_t *order;

    if (!request_text(request, "format", &format) || !request_text(request, "pattern", &pattern))
        return NULL;
    if (!trace_name_is_good(request->names[1]))
        request_refuse(request, REQUEST_BAD, "invalid trace name");
    else if (most && (!json_is_integer(most) || json_integer_value(most) < 0))
        request_refuse(request, REQUEST_BAD, "max_payload_bytes not integer");
    else if (!str_equals(format, STR("json")) && !str_equals(format, STR("text")))
        request_refuse(request, REQUEST_BAD, "format not json or text");
    else if (pattern.len > UINT8_MAX)
        request_refuse(request, REQUEST_BAD, "'pattern' is longer than 255 bytes");
    if (request->status != 0)
        return NULL;
    order = json_pack("{s:o, s:o, s:o, s:o}", "vhost", json_of_text(request->names[0]), "name",
                      json_of_text(request->names[1]), "format", json_of_text(format), "pattern",
                      json_of_text(pattern));
    if (most)
        json_object_set_new(order, "max_payload_bytes", json_integer(json_integer_value(most)));
    return order;
}

static bool is_running(const struct request *request)
{
    json_t *rows = traces_describe(request->traces, &request->names[0], &request->names[1]);
    bool is_there = json_array_size(rows) > 0;

    json_decref(rows);
    return is_there;
}

/* One that is there is replaced. */
static void put_trace(struct request *request)
{
    struct refusal refusal = {0};
    json_t *order;
    bool was_there;
    int rc;

    if (!request_finds_vhost(request, request->names[0]))
        return;
    if (request->must_be_new && is_running(request)) {
        request_end(request, ERR_EXISTS);
        return;
    }
    order = read_order(request);
    if (!order)
        return;
    was_there = traces_stop(request->traces, request->node, request->names[0], request->names[1]);
    rc = traces_start(request->traces, request->node, &request->caller, order, &refusal);
    json_decref(order);
    if (rc == ERR_REFUSED)
        object_refuse(request, rc, &refusal);
    else if (rc == ERR_AGAIN)
        request_refuse(
            request, REQUEST_UNAVAILABLE,
            "Cannot start the trace: there are too many traces, or the node is stopping");
    else if (rc < 0 && rc > ERR_AGAIN && rc != -ETIMEDOUT) /* the system's */
        request_refuse(request, REQUEST_BAD, "The trace cannot be written: %s", err_text(rc));
    else
        request_end_put(request, rc, was_there);
}

static void delete_trace(struct request *request)
{
    bool was_there =
        traces_stop(request->traces, request->node, request->names[0], request->names[1]);
    request_end(request, was_there ? 0 : ERR_NOT_FOUND);
}

/* ---- files ---- */

/* False: there is no such file. */
static bool find_file(const struct traces *traces, struct str name, char path[PATH_MAX],
                      struct stat *status)
{
    if (!trace_name_is_good(name))
        return false;
    snprintf(path, PATH_MAX, "%s/%.*s", traces->dir, STR_ARG(name));
    return lstat(path, status) == 0 && S_ISREG(status->st_mode);
}

static void get_trace_files(struct request *request)
{
    json_t *list = json_array();
    DIR *dir = opendir(request->traces->dir);
    const struct dirent *entry;
    char path[PATH_MAX];
    struct stat status;

    while (dir && (entry = readdir(dir)))
        if (find_file(request->traces, str_from_c(entry->d_name), path, &status))
            json_array_append_new(list, json_pack("{s:o, s:I}", "name",
                                                  json_of_text(str_from_c(entry->d_name)), "size",
                                                  (json_int_t)status.st_size));
    if (dir)
        closedir(dir);
    request_answer(request, list);
}

/* Owner: the request. */
struct file_answer {
    struct answer_source source;
    FILE *file;
};

static size_t read_file(struct answer_source *source, char *out, size_t max)
{
    return fread(out, 1, max, CONTAINER_OF(source, struct file_answer, source)->file);
}

static void free_file(struct answer_source *source)
{
    struct file_answer *answer = CONTAINER_OF(source, struct file_answer, source);

    fclose(answer->file);
    mem_free(answer);
}

static void get_trace_file(struct request *request)
{
    struct file_answer *answer;
    char path[PATH_MAX];
    struct stat status;
    FILE *file =
        find_file(request->traces, request->names[0], path, &status) ? fopen(path, "re") : NULL;

    if (!file) {
        request_refuse(request, REQUEST_NOT_FOUND, "Object Not Found");
        return;
    }
    answer = mem_alloc_zero(sizeof *answer);
    answer->source = (struct answer_source){read_file, free_file};
    answer->file = file;
    request_answer_source(request, "text/plain", &answer->source);
}

static void delete_trace_file(struct request *request)
{
    char path[PATH_MAX];
    struct stat status;

    if (find_file(request->traces, request->names[0], path, &status) && unlink(path) == 0)
        request_end(request, 0);
    else
        request_refuse(request, REQUEST_NOT_FOUND, "Object Not Found");
}

/* ---- routes ---- */

static const struct admin_operation trace_operations[] = {
    /* A node comes first: "node" may be a vhost, too. */
    ROUTE("GET", "/api/traces", get_traces, FOR_ADMINISTRATORS,
          .help = "list traces, which write messages to files"),
    ROUTE("GET", "/api/traces/node/*", get_traces, FOR_ADMINISTRATORS, .is_of_node = true),
    ROUTE("GET", "/api/traces/node/*/*", get_traces_of_vhost, FOR_ADMINISTRATORS, .vhost = 2,
          .is_of_node = true),
    ROUTE("GET", "/api/traces/node/*/*/*", get_trace, FOR_ADMINISTRATORS, .vhost = 2,
          .is_of_node = true),
    ROUTE("PUT", "/api/traces/node/*/*/*", put_trace, FOR_ADMINISTRATORS, .is_of_node = true),
    ROUTE("DELETE", "/api/traces/node/*/*/*", delete_trace, FOR_ADMINISTRATORS, .is_of_node = true),
    ROUTE("GET", "/api/traces/*", get_traces_of_vhost, FOR_ADMINISTRATORS,
          .help = "list the traces of a virtual host", .vhost = 1),
    ROUTE("GET", "/api/traces/*/*", get_trace, FOR_ADMINISTRATORS, .help = "one trace", .vhost = 1),
    ROUTE("PUT", "/api/traces/*/*", put_trace, FOR_ADMINISTRATORS,
          .help =
              "start a trace: {\"format\": \"text\", \"pattern\": \"#\", \"max_payload_bytes\": "
              "1000}"),
    ROUTE("DELETE", "/api/traces/*/*", delete_trace, FOR_ADMINISTRATORS,
          .help = "stop a trace; its file is kept"),
    ROUTE("GET", "/api/trace-files", get_trace_files, FOR_ADMINISTRATORS,
          .help = "list trace files", .rows = ROWS_ARE_PUBLIC),
    ROUTE("GET", "/api/trace-files/node/*", get_trace_files, FOR_ADMINISTRATORS,
          .rows = ROWS_ARE_PUBLIC, .is_of_node = true),
    ROUTE("GET", "/api/trace-files/node/*/*", get_trace_file, FOR_ADMINISTRATORS,
          .is_of_node = true),
    ROUTE("DELETE", "/api/trace-files/node/*/*", delete_trace_file, FOR_ADMINISTRATORS,
          .is_of_node = true),
    ROUTE("GET", "/api/trace-files/*", get_trace_file, FOR_ADMINISTRATORS,
          .help = "download a trace file"),
    ROUTE("DELETE", "/api/trace-files/*", delete_trace_file, FOR_ADMINISTRATORS,
          .help = "delete a trace file"),
};
const struct route_table trace_routes = ROUTE_TABLE(trace_operations);
