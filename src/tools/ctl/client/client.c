/* SPDX-License-Identifier: Apache-2.0 */
/* A node of this machine has a socket in its data directory. */
#include "tools/ctl/client/client.h"

#include "base/config/node_place.h"
#include "base/escape.h"
#include "cluster/net/cookie.h"
#include "tools/ctl/client/far_node.h"
#include "tools/http_call.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCAL_SOCKET "data/admin.sock"
#define LOCAL_FORMAT_FILE "data/tokkimq.format"
#define HOW_TO_START                                                                               \
    "To start a node, run 'tokkimq', or for an installed package 'systemctl start "                \
    "rabbitmq-server'."

static void fill_name(const struct invocation *invocation, char name[NODE_NAME_MAX])
{
    node_name_fill(invocation->node ? invocation->node : getenv("RABBITMQ_NODENAME"), name);
}

/* No other node stands in for an installed one that is down: it would get the commands and passwords that were meant for
 * that one. Among several users, the one who called sudo decides. */
static bool find_other_user(const char *name, struct client_place *out)
{
    const char *caller = getenv("SUDO_UID");
    uid_t user = caller ? (uid_t)strtoul(caller, NULL, 10) : 0;
    char *path = out->data_dir;

    if (geteuid() != 0 || node_is_installed(name))
        return false;
    if (user == 0 || !node_note_find_of(user, name, path, sizeof out->data_dir)) {
        if (node_note_count_users(name, &user) != 1 ||
            !node_note_find_of(user, name, path, sizeof out->data_dir))
            return false;
    }
    out->other_user = user;
    return true;
}

static bool is_same_file(const char *one_path, const char *other_path)
{
    struct stat one;
    struct stat other;

    return stat(one_path, &one) == 0 && stat(other_path, &other) == 0 &&
           one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

static bool is_local(const char *data_dir)
{
    return is_same_file(data_dir, "data");
}

/* The name may be that of another node of this machine than the one in the environment's directory. That directory still
 * counts if a node without a note runs in it, because that is the second of two nodes with one name. */
static void prefer_named_node(const char *name, struct client_place *place)
{
    char path[sizeof place->data_dir + sizeof "/admin.sock"];

    snprintf(path, sizeof path, "%s/admin.sock", place->data_dir);
    if ((access(path, F_OK) != 0 || node_note_leads_to(place->data_dir)) &&
        node_note_find(name, path, sizeof place->data_dir) && !is_same_file(path, place->data_dir))
        memcpy(place->data_dir, path, strlen(path) + 1);
}

void client_find_place(const struct invocation *invocation, struct client_place *out)
{
    const char *named = invocation->data_dir ? invocation->data_dir : getenv("TOKKI_DATA_DIR");
    bool has_local = access(LOCAL_SOCKET, F_OK) == 0;
    bool wants_local = has_local && !invocation->node;
    char name[NODE_NAME_MAX];

    out->is_trusted = true;
    out->other_user = 0;
    fill_name(invocation, name);
    if (named) {
        snprintf(out->data_dir, sizeof out->data_dir, "%s", named);
        return;
    }
    if (node_place_of_environment(name, out->data_dir, sizeof out->data_dir)) {
        if (invocation->node || getenv("RABBITMQ_NODENAME"))
            prefer_named_node(name, out);
        return;
    }
    if (!wants_local && node_note_find(name, out->data_dir, sizeof out->data_dir))
        return;
    if (!invocation->ignores_other_users && find_other_user(name, out) &&
        (!wants_local || is_local(out->data_dir)))
        return;
    out->other_user = 0;
    if (!has_local && node_place_of_system(name, out->data_dir, sizeof out->data_dir))
        return;
    snprintf(out->data_dir, sizeof out->data_dir, "data");
    if (wants_local && getenv("RABBITMQ_NODENAME"))
        prefer_named_node(name, out);
    out->is_trusted = strcmp(out->data_dir, "data") != 0;
}

bool client_become_owner(struct invocation *invocation)
{
    struct client_place place;
    struct stat note;

    client_find_place(invocation, &place);
    invocation->ignores_other_users = true; /* one may start a node before the next request */
    if (place.other_user == 0)
        return true;
    /* The user has made the note, so its group is one of his. */
    if (lstat(place.data_dir, &note) != 0 || setgroups(0, NULL) != 0 || setgid(note.st_gid) != 0 ||
        setuid(place.other_user) != 0) {
        fprintf(stderr, "Error:\ncannot become the user that runs the broker: %s\n",
                strerror(errno));
        return false;
    }
    return true;
}

/* Whoever owns the directory may be who answers there, and would get passwords. */
static bool is_owned_here(int directory)
{
    struct stat status;

    return fstat(directory, &status) == 0 && (status.st_uid == geteuid() || status.st_uid == 0);
}

/* `cause` is the errno of the look at the socket. */
static void tell_no_socket(const struct invocation *invocation, const struct client_place *place,
                           int cause, char *error, size_t cap)
{
    bool is_named = invocation->data_dir || getenv("TOKKI_DATA_DIR");
    char name[NODE_NAME_MAX];
    uid_t user;

    fill_name(invocation, name);
    if (cause == EACCES || (!place->is_trusted && node_is_forbidden(name)))
        snprintf(error, cap,
                 "only root and the user that runs the broker may use '%s': run this command with "
                 "sudo",
                 cause == EACCES ? place->data_dir : name);
    else if (cause == ENAMETOOLONG)
        snprintf(error, cap, "the path '%s' is too long for a socket", place->data_dir);
    else if (!is_named && geteuid() == 0 && node_note_count_users(name, &user) > 0)
        snprintf(error, cap,
                 "no broker runs with the data directory '%s'; one that another user runs, such as "
                 "the user %u, must be named with --data-dir\n" HOW_TO_START,
                 place->data_dir, user);
    else if (!is_named && access(LOCAL_FORMAT_FILE, F_OK) == 0 && access(LOCAL_SOCKET, F_OK) != 0 &&
             !is_local(place->data_dir))
        snprintf(error, cap,
                 "no broker runs with the data directory './data' or '%s'; name another with "
                 "--data-dir or $TOKKI_DATA_DIR\n" HOW_TO_START,
                 place->data_dir);
    else if (!is_named && invocation->node)
        snprintf(error, cap,
                 "no broker runs with the data directory '%s', or under the name '%s'; check "
                 "the name and --longnames, or use --data-dir\n" HOW_TO_START,
                 place->data_dir, name);
    else
        snprintf(error, cap,
                 "no broker runs with the data directory '%s'; name another with --data-dir or "
                 "$TOKKI_DATA_DIR\n" HOW_TO_START,
                 place->data_dir);
}

/* Returns the descriptor of the directory, which `path` needs. -1: there is no socket; `error` says so. */
static int find_socket(const struct invocation *invocation, char path[NODE_SOCKET_PATH_MAX],
                       char *error, size_t error_cap)
{
    struct client_place place;
    const char *name = place.data_dir;
    int directory;

    client_find_place(invocation, &place);
    directory = open(name, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 || faccessat(directory, "admin.sock", R_OK | W_OK, 0) != 0 ||
        !node_socket_path(directory, name, "admin.sock", path))
        tell_no_socket(invocation, &place, errno, error, error_cap);
    else if (!place.is_trusted && !is_owned_here(directory))
        snprintf(
            error, error_cap,
            "'%s' belongs to another user; pass it with --data-dir if it is the right directory",
            name);
    else
        return directory;
    if (directory >= 0)
        close(directory);
    return -1;
}

/* A header is one line. */
static void add_reason(struct http_call *call, const char *reason)
{
    char line[1000];

    snprintf(line, sizeof line, "X-Reason: %s", reason);
    for (char *at = line; *at; at++)
        if ((unsigned char)*at < ' ')
            *at = ' ';
    http_call_add_header(call, line);
}

static void take_answer(struct http_call *call, struct answer *out)
{
    out->status = call->status;
    if (call->reply_len > 1 && memcmp(call->reply, "[[", 2) == 0) {
        out->rows = call->reply;
        call->reply = NULL;
    } else if (call->reply_len > 0) {
        out->body = json_loadb(call->reply, call->reply_len, JSON_ALLOW_NUL, NULL);
    }
}

/* `node` is that of another machine, or NULL. */
static void tell_failure(const struct http_call *call, CURLcode code, const char *node,
                         struct answer *out)
{
    const char *why = code == CURLE_PEER_FAILED_VERIFICATION ? "the Erlang cookie does not match"
                                                             : http_call_error(call, code);

    out->is_late = code == CURLE_OPERATION_TIMEDOUT;
    if (node && (code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_CONNECT))
        snprintf(out->error, sizeof out->error,
                 "no node '%.300s' runs on this machine, and another one does not answer: "
                 "%s\n" HOW_TO_START,
                 node, why);
    else if (code == CURLE_COULDNT_CONNECT && call->os_error == ECONNREFUSED)
        snprintf(out->error, sizeof out->error,
                 "no broker runs with this data directory; the last one was killed or has "
                 "crashed\n" HOW_TO_START);
    else
        snprintf(out->error, sizeof out->error, "the node does not answer%s: %s",
                 out->is_late ? " in time; the operation may still take effect" : "", why);
}

static void perform(struct http_call *call, const json_t *body, bool must_be_new,
                    const char *reason, const char *node, struct answer *out)
{
    char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
    CURLcode code;

    if (must_be_new)
        http_call_add_header(call, "If-None-Match: *");
    if (reason)
        add_reason(call, reason);
    code = http_call_perform(call, str_from_c(text));
    if (code == CURLE_OK)
        take_answer(call, out);
    else
        tell_failure(call, code, node, out);
    free(text);
}

static void ask_here(const struct invocation *invocation, struct http_call *call,
                     const json_t *body, bool must_be_new, struct answer *out)
{
    char socket_path[NODE_SOCKET_PATH_MAX];
    int directory = find_socket(invocation, socket_path, out->error, sizeof out->error);

    if (directory < 0)
        return;
    curl_easy_setopt(call->curl, CURLOPT_UNIX_SOCKET_PATH, socket_path);
    perform(call, body, must_be_new, invocation->reason, NULL, out);
    close(directory);
}

static void ask_far(const struct invocation *invocation, struct http_call *call, const json_t *body,
                    bool must_be_new, struct answer *out)
{
    struct cookie cookie = {0};

    if (far_node_set_up(invocation, call->curl, &cookie, out->error, sizeof out->error))
        perform(call, body, must_be_new, invocation->reason, invocation->node, out);
    explicit_bzero(&cookie, sizeof cookie);
}

struct header_reader {
    struct answer *answer;
    bool is_silent;
};

/* Notes and warns when an answer lacks the figures of some nodes. */
static size_t on_header(const char *line, size_t size, size_t count, void *context)
{
    const struct str name = STR("X-Missing-Nodes: ");
    const struct header_reader *reader = context;
    size_t len = size * count;

    if (len <= name.len + 2 || memcmp(line, name.data, name.len) != 0)
        return len;
    reader->answer->lacks_nodes = true;
    if (!reader->is_silent)
        escape_print_line(stderr,
                          "Warning: the result lacks the data of nodes that do not respond: %.*s",
                          (int)(len - name.len - 2), line + name.len);
    return len;
}

void client_request(const struct invocation *invocation, const char *method, const char *path,
                    const json_t *body, bool must_be_new, struct answer *out)
{
    char address[FAR_ADDRESS_MAX] = "http://localhost";
    bool is_far = far_node_is_meant(invocation, address);
    struct header_reader reader = {out, invocation->is_silent};
    struct http_call call;
    char url[4096];

    *out = (struct answer){0};
    snprintf(url, sizeof url, "%s%s", address, path);
    http_call_init(&call, method, url, invocation->timeout_s);
    curl_easy_setopt(call.curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(call.curl, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(call.curl, CURLOPT_HEADERDATA, &reader);
    if (is_far)
        ask_far(invocation, &call, body, must_be_new, out);
    else
        ask_here(invocation, &call, body, must_be_new, out);
    http_call_fini(&call);
}
