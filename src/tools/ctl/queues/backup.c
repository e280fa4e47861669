/* SPDX-License-Identifier: Apache-2.0 */
/* The commands backup, verify-backup and restore. */
#include "tools/ctl/queues/backup.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "backup/reading.h"
#include "backup/restore.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/escape.h"
#include "base/size.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/client/far_node.h"
#include "tools/ctl/format/rows.h"

#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LOOK_NS 100000000
#define PROGRESS_MS 2000U
#define MB 1e6

int backup_complain(int rc, const struct backup_failure *failure)
{
    print_error(failure->text);
    return rc == ERR_CORRUPT || rc == ERR_REFUSED || rc == ERR_NOT_FOUND ? EXIT_DATA
                                                                         : EXIT_UNAVAILABLE;
}

static bool shows_remarks(const struct invocation *invocation)
{
    return is_for_people(invocation) && !invocation->is_quiet;
}

static void print_json_line(const json_t *json)
{
    json_print(stdout, json, JSON_COMPACT);
    putchar('\n');
}

/* ---- backup ---- */

/* The broker writes the backup as its own user, who may not be able to make the directory. */
static void make_directory_for_broker(const struct invocation *invocation, const char *path)
{
    struct client_place place;
    struct stat data;

    client_find_place(invocation, &place);
    if (geteuid() == 0 && stat(place.data_dir, &data) == 0 && data.st_uid != 0 &&
        mkdir(path, 0700) == 0 && lchown(path, data.st_uid, data.st_gid) != 0)
        (void)rmdir(path);
}

/* NULL: stderr says what is wrong. */
static json_t *backup_order(const struct invocation *invocation, bool is_here)
{
    const char *rate = invocation_option(invocation, "rate");
    const char *given = invocation->arguments[0];
    char here[PATH_MAX] = "";
    uint64_t bytes = 0;
    json_t *path;

    if (rate && (size_parse(rate, &bytes) != 0 || bytes > INT64_MAX)) {
        print_error("--rate must be a number of bytes per second, such as 50MB");
        return NULL;
    }
    if (given[0] != '/' && (given[0] == '\0' || !is_here || !getcwd(here, sizeof here))) {
        print_error("the directory must be an absolute path on the node's machine");
        return NULL;
    }
    path = json_sprintf("%s%s%s", here, here[0] ? "/" : "", given);
    if (!path) {
        print_error("the directory's path must be UTF-8");
        return NULL;
    }
    return json_pack("{s:o, s:I, s:b}", "path", path, "rate", (json_int_t)bytes, "local",
                     invocation->only && strcmp(invocation->only, "local") == 0);
}

static void print_progress(const json_t *backup)
{
    double total = (double)json_count(backup, "bytes");
    double done = (double)json_count(backup, "bytes_done");

    if (total > 0)
        printf("%.0f of %.0f MB (%.0f %%)\n", done / MB, total / MB, 100 * done / total);
    (void)fflush(stdout);
}

/* Takes `backup`. Returns how it has ended; NULL: that is unknown. One of `signals` interrupts it. */
static json_t *follow(const struct invocation *invocation, json_t *backup, const sigset_t *signals)
{
    uint64_t progress_ms = clock_mono_ms() + PROGRESS_MS;
    char stop[100];

    (void)snprintf(stop, sizeof stop, "/api/backup?id=%s", json_string_in(backup, "id"));
    while (strcmp(json_string_in(backup, "state"), "running") == 0) {
        struct answer answer;
        bool is_same;

        if (sigtimedwait(signals, NULL, &(struct timespec){.tv_nsec = LOOK_NS}) > 0) {
            (void)sigprocmask(SIG_UNBLOCK, signals, NULL); /* a second one ends the tool */
            client_request(invocation, "DELETE", stop, NULL, false, &answer);
            json_decref(answer.body);
        }
        client_request(invocation, "GET", "/api/backup", NULL, false, &answer);
        is_same = json_equal(json_object_get(backup, "id"), json_object_get(answer.body, "id"));
        json_decref(backup);
        backup = answer.body;
        if (!is_same) {
            json_decref(backup);
            return NULL;
        }
        if (shows_remarks(invocation) && clock_mono_ms() >= progress_ms) {
            print_progress(backup);
            progress_ms = clock_mono_ms() + PROGRESS_MS;
        }
    }
    return backup;
}

static void warn_of_older_node(const json_t *node)
{
    escape_print_line(
        stderr,
        "Warning: node %.*s runs TokkiMQ 0.9.0, so the parts are of different moments, "
        "and a message that was moving between nodes may be missing. Upgrade it",
        STR_ARG(json_text(node)));
}

/* A node of 0.9.0 that leads the backup makes no such list, and lets no node pause. */
static void warn_of_older_nodes(const json_t *backup)
{
    const json_t *older = json_object_get(backup, "older_nodes");

    if (!older)
        warn_of_older_node(json_object_get(backup, "node"));
    for (size_t i = 0; i < json_array_size(older); i++)
        warn_of_older_node(json_array_get(older, i));
}

static int tell_end(const struct invocation *invocation, const json_t *backup)
{
    size_t nodes = json_array_size(json_object_get(backup, "nodes"));
    struct backup_failure failure;

    if (!backup) {
        print_error("the node has stopped responding. The directory holds the previous backup or "
                    "the new one: verify-backup shows which");
        return EXIT_UNAVAILABLE;
    }
    if (strcmp(json_string_in(backup, "state"), "done") != 0) {
        (void)backup_fail(&failure, 0, "no backup was made, and a previous one is unchanged: %s",
                          json_string_in(backup, "reason"));
        print_error(failure.text);
        return EXIT_UNAVAILABLE;
    }
    if (nodes > 1)
        warn_of_older_nodes(backup);
    if (invocation->format == FORMAT_JSON)
        print_json_line(backup);
    if (shows_remarks(invocation))
        printf("Backup complete: %.1f MB, of which %.1f MB were copied now.\n",
               (double)json_count(backup, "bytes") / MB,
               (double)json_count(backup, "bytes_copied") / MB);
    if (shows_remarks(invocation) && nodes > 1)
        printf(
            "Each of the %zu nodes has written its part into that directory on its own machine.\n",
            nodes);
    return EXIT_SUCCESS;
}

int run_backup(struct invocation *invocation, const struct command *command)
{
    char address[FAR_ADDRESS_MAX];
    bool is_here = !far_node_is_meant(invocation, address);
    json_t *order = backup_order(invocation, is_here);
    json_t *backup = NULL;
    sigset_t signals;
    int code = order ? begin_command(invocation, command) : EXIT_USAGE;

    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &signals, NULL);
    if (code == EXIT_SUCCESS && is_here)
        make_directory_for_broker(invocation, json_string_in(order, "path"));
    if (code == EXIT_SUCCESS)
        code = ask_path(invocation, command, command->method, command->path, order, &backup);
    if (code == EXIT_SUCCESS) {
        backup = follow(invocation, backup, &signals);
        code = tell_end(invocation, backup);
    }
    json_decref(backup);
    json_decref(order);
    return code;
}

/* ---- verify-backup ---- */

/* The name is the one that `restore --queue` matches. */
static json_t *row_of(const struct backup_part *part, const struct contents *contents,
                      const struct stored_queue *queue)
{
    return json_pack("{s:s, s:o, s:o, s:s, s:I}", "node", manifest_text(part->manifest, "node"),
                     "vhost", json_of_text(queue->vhost), "name",
                     json_of_text(stored_queue_name(queue)), "type",
                     queue_name_is_hidden(queue->name) ? "delayed" : queue_type_name(queue->type),
                     "messages", (json_int_t)contents_messages(contents, queue));
}

static void print_part(const struct backup_part *part)
{
    const struct manifest *manifest = part->manifest;
    const struct backup_piece *definitions = manifest_find(manifest, BACKUP_DEFINITIONS, false);
    time_t second = (time_t)(json_count(manifest->about, "time_ms") / 1000);
    char when[40] = "";
    struct tm tm;

    if (gmtime_r(&second, &tm))
        (void)strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S UTC", &tm);
    escape_print_line(stdout, "Node %s at %s, TokkiMQ %s, %.1f MB", manifest_text(manifest, "node"),
                      when, manifest_text(manifest, "program"),
                      (double)manifest_bytes(manifest) / MB);
    if (definitions)
        escape_print_line(stdout, "Definitions: %s/%s", part->directory->path, definitions->file);
}

static int verify_part(const struct backup *backup, const struct backup_part *part, json_t *rows,
                       struct backup_failure *failure)
{
    struct contents *contents = NULL;
    int rc = backup_check_files(part, failure);

    if (rc == 0)
        rc = backup_contents(part, &contents, failure);
    for (size_t i = 0; rc == 0 && i < contents->count; i++) {
        if (!backup_holds(backup, part, contents->queues[i].incarnation))
            continue;
        rc = read_queue(contents, &contents->queues[i], failure);
        if (rc != 0)
            (void)backup_fail_within(failure, rc, "the node's data was damaged before the backup");
        json_array_append_new(rows, row_of(part, contents, &contents->queues[i]));
    }
    contents_free(contents);
    return rc;
}

int verify_backup(struct invocation *invocation, const struct command *command)
{
    struct backup_failure failure;
    struct columns columns = {0};
    struct backup backup;
    json_t *rows = json_array();
    int rc;

    print_remark(invocation, command->banner);
    rc = backup_open(invocation->arguments[0], &backup, &failure);
    for (size_t i = 0; i < backup.count && rc == 0; i++) {
        if (shows_remarks(invocation))
            print_part(&backup.parts[i]);
        rc = verify_part(&backup, &backup.parts[i], rows, &failure);
    }
    if (rc == 0) {
        columns_read(backup.is_of_cluster ? "vhost name type messages node"
                                          : "vhost name type messages",
                     &columns);
        rows_print(rows, &columns, invocation, !invocation->is_silent);
        print_remark(invocation, "The backup is intact.");
    }
    json_decref(rows);
    backup_close(&backup);
    return rc == 0 ? EXIT_SUCCESS : backup_complain(rc, &failure);
}

/* ---- restore ---- */

static int restore_directory(const struct invocation *invocation, const struct backup *backup,
                             const struct backup_part *part)
{
    struct backup_progress progress = {0};
    struct backup_failure failure;
    struct contents *contents = NULL;
    struct client_place place;
    int rc = backup_contents(part, &contents, &failure);
    int file_rc;

    client_find_place(invocation, &place);
    if (rc == 0)
        rc = backup_restore(backup, part, contents, place.data_dir, &progress, &failure);
    else if ((file_rc = backup_check_files(part, &failure)) != 0)
        rc = file_rc; /* it names the damaged file */
    contents_free(contents);
    if (rc != 0)
        return backup_complain(rc, &failure);
    if (invocation->format == FORMAT_JSON) {
        json_t *result = json_pack("{s:s, s:o}", "result", "ok", "data_dir",
                                   json_of_text(str_from_c(place.data_dir)));

        print_json_line(result);
        json_decref(result);
    }
    if (shows_remarks(invocation)) {
        print_part(part);
        escape_print_line(stdout,
                          "Restored into \"%s\". A broker that starts there is in no cluster.",
                          place.data_dir);
    }
    return EXIT_SUCCESS;
}

static const struct backup_part *find_part(const struct backup *backup, const char *node)
{
    char name[NODE_NAME_MAX];

    node_name_fill(node, name);
    for (size_t i = 0; i < backup->count; i++)
        if (strcmp(manifest_text(backup->parts[i].manifest, "node"), name) == 0)
            return &backup->parts[i];
    return NULL;
}

static int refuse_choice(const struct backup *backup, const char *problem)
{
    fprintf(stderr, "Error:\n%s. Its nodes are:\n", problem);
    for (size_t i = 0; i < backup->count; i++)
        escape_print_line(stderr, "%s", manifest_text(backup->parts[i].manifest, "node"));
    return EXIT_USAGE;
}

static int restore_open(struct invocation *invocation, const struct command *command,
                        const struct backup *backup)
{
    const char *node = invocation_option(invocation, "from-node");
    const struct backup_part *part = node ? find_part(backup, node) : NULL;

    if (node && !part)
        return refuse_choice(backup, "the backup has no such node");
    if (invocation_option(invocation, "queue"))
        return restore_queues(invocation, command, backup, part);
    if (!part && backup->count > 1)
        return refuse_choice(backup,
                             "this is the backup of a cluster. Bring its messages into a "
                             "running broker with --queue, or make the data directory of one "
                             "node with --from-node");
    print_remark(invocation, command->banner);
    return restore_directory(invocation, backup, part ? part : &backup->parts[0]);
}

int restore_backup(struct invocation *invocation, const struct command *command)
{
    bool is_online = invocation_option(invocation, "queue") != NULL;
    struct backup_failure failure;
    struct backup backup;
    int code;
    int rc;

    if (!is_online && invocation->has_vhost)
        return refuse_usage(invocation, command, "a virtual host can be chosen only with --queue.");
    if (!is_online && far_node_refuses(invocation))
        return EXIT_UNAVAILABLE;
    rc = backup_open(invocation->arguments[0], &backup, &failure);
    if (rc != 0)
        return backup_complain(rc, &failure);
    code = restore_open(invocation, command, &backup);
    backup_close(&backup);
    return code;
}
