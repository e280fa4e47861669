/* SPDX-License-Identifier: Apache-2.0 */
/* One thread starts etcd, keeps what it says, waits for its end, and starts it again.
 *
 *     <data directory>/etcd/   data/                                        etcd's own
 *                              data.old/                                    the last quarantined data/
 *                              data.kept/                                   one that force_boot may need
 *                              authority.pem, node.pem, node-key.pem        new with each start
 *                              log, log.0, log.1
 */
#include "cluster/etcd/member.h"

#include "base/arena.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/logger/file.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/etcd/member_command.h"
#include "cluster/etcd/member_failure.h"
#include "cluster/etcd/member_wal.h"
#include "cluster/net/authority.h"
#include "cluster/util/child.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAUSE_FIRST_MS 100U
#define PAUSE_MAX_MS 10000U
/* A full disk may have room at any moment, and the cluster waits for this member. */
#define PAUSE_NO_ROOM_MS 2000U
/* Who ran for so long may start again at once. */
#define GOOD_RUN_MS 60000U
/* etcd gives its leadership away first, which takes a second when others are slow. */
#define PATIENCE_MS 10000U
/* So many exits without a good run between them are no accident. */
#define FAILURES_MAX 3U
#define MEMBER_WAL MEMBER_DATA "/member/wal"
#define QUARANTINE MEMBER_DATA ".old"
#define KEPT MEMBER_DATA ".kept"

enum {
    ENVIRONMENT_NOTICES,
    ENVIRONMENT_MACHINE,
    ENVIRONMENT_LAST, /* of setup.is_last; the others are always there */
    ENVIRONMENT_WORDS,
};

static const struct log_rotation rotation = {.size_bytes = 10U << 20, .date = "", .count = 2};

/* Owner: the caller of member_start. Freed by: member_stop. */
struct member {
    struct arena texts;
    const char *endpoint;
    const char *directory; /* the node's */
    char **command;        /* without the flags that depend on etcd's version */
    char *environment[ENVIRONMENT_WORDS + 1];
    int stopping; /* an eventfd: readable for good when the member is to end */
    int notices;  /* etcd tells there when it serves, as it would tell systemd */
    pthread_t thread;
    _Atomic enum member_state state;
    _Atomic uint64_t began_ms; /* of the process; 0: none runs */
    pthread_mutex_t mutex;
    char last_cause[MEMBER_CAUSE_MAX]; /* under the mutex */

    /* The thread's. */
    char cause[MEMBER_CAUSE_MAX]; /* the first fatal error of this run */
    const char *log_path;
    struct log_file log;
    size_t said_len;
    char said[16384]; /* what etcd wrote and the log does not have yet */
};

/* ---- what etcd says ---- */

/* Whole lines, but for one that is too long. On a full disk they are lost. */
static void keep_lines(struct member *member, bool is_end)
{
    const char *last = memrchr(member->said, '\n', member->said_len);
    size_t len = last ? (size_t)(last + 1 - member->said) : 0;

    if (is_end || (len == 0 && member->said_len == sizeof member->said))
        len = member->said_len;
    if (len == 0)
        return;
    member_find_cause(str_of(member->said, len), member->cause);
    if (log_file_is_full(&member->log, 0, len))
        (void)!log_file_rotate(&member->log, rotation.count);
    (void)!log_file_write(&member->log, member->said, len);
    member->said_len -= len;
    memmove(member->said, member->said + len, member->said_len);
}

/* False: nobody has the other end, so etcd has ended. */
static bool hear(struct member *member, int output)
{
    ssize_t n =
        read(output, member->said + member->said_len, sizeof member->said - member->said_len);

    if (n > 0)
        member->said_len += (size_t)n;
    keep_lines(member, n == 0);
    return n != 0;
}

/* Anybody on this machine could say so; then clients come too early, and try again. */
static void take_notice(struct member *member)
{
    char text[64];
    ssize_t len = recv(member->notices, text, sizeof text, MSG_DONTWAIT);

    if (len <= 0 || !str_starts_with(str_of(text, (size_t)len), STR("READY=1")))
        return;
    member->environment[ENVIRONMENT_LAST] = NULL; /* who joins from now on is to stay */
    atomic_store(&member->state, MEMBER_SERVES);
    log_info("etcd is ready", "endpoint=%s", member->endpoint);
}

/* ---- its life ---- */

/* Until the child has closed its output. */
static void watch(struct member *member, pid_t child, int output)
{
    uint64_t kill_at_ms = 0; /* 0: it may go on */
    bool is_there = true;

    while (is_there) {
        struct pollfd ready[] = {
            {.fd = output, .events = POLLIN},
            {.fd = member->notices, .events = POLLIN},
            {.fd = kill_at_ms ? -1 : member->stopping, .events = POLLIN},
        };
        if (poll(ready, ARRAY_LEN(ready), kill_at_ms ? 100 : -1) < 0)
            continue;
        if (ready[2].revents) {
            (void)kill(child, SIGTERM);
            kill_at_ms = clock_mono_ms() + PATIENCE_MS;
        }
        if (kill_at_ms && clock_mono_ms() >= kill_at_ms)
            (void)kill(child, SIGKILL);
        if (ready[1].revents)
            take_notice(member);
        if (ready[0].revents)
            is_there = hear(member, output);
    }
}

/* Returns its status as waitpid tells it, or -errno. */
static int run(struct member *member)
{
    char *command[MEMBER_WORDS_MAX];
    int ends[2];
    int status;
    pid_t child;

    /* The package may have been upgraded since the last run. */
    member_command_for(member->command,
                       member_program_version(member->command[0], member->environment), command);
    if (pipe2(ends, O_CLOEXEC) != 0)
        return -errno;
    child = child_start(command, member->environment, ends[1]);
    close(ends[1]);
    if (child > 0)
        watch(member, child, ends[0]);
    close(ends[0]);
    if (child < 0)
        return child;
    return waitpid(child, &status, 0) == child ? status : -errno;
}

static bool is_stopping_within(const struct member *member, uint64_t pause_ms)
{
    struct pollfd stopping = {.fd = member->stopping, .events = POLLIN};

    return poll(&stopping, 1, (int)pause_ms) > 0;
}

/* Nobody else ends it without an error or a signal. */
static bool is_removed(int status)
{
    return status >= 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

static void note_exit(struct member *member, int status, uint32_t failures, uint64_t pause_ms)
{
    enum member_state state = MEMBER_STARTS;
    char *cause = member->cause;

    if (failures >= FAILURES_MAX)
        state = member_blames_files(status, cause) ? MEMBER_DAMAGED : MEMBER_BLOCKED;
    if (status < 0)
        (void)snprintf(cause, MEMBER_CAUSE_MAX, "%s", err_text(status));
    else if (WIFSIGNALED(status) && cause[0] == '\0')
        (void)snprintf(cause, MEMBER_CAUSE_MAX, "signal %d", WTERMSIG(status));
    else if (cause[0] == '\0')
        (void)snprintf(cause, MEMBER_CAUSE_MAX, "exit status %d", WEXITSTATUS(status));
    pthread_mutex_lock(&member->mutex);
    memcpy(member->last_cause, cause, MEMBER_CAUSE_MAX);
    pthread_mutex_unlock(&member->mutex);
    atomic_store(&member->state, state);
    log_warn("etcd exited; restarting it. If this repeats, read etcd's log",
             "cause='%s' pause_ms=%llu log='%s'", cause, (unsigned long long)pause_ms,
             member->log_path);
}

static void *member_main(void *arg)
{
    struct member *member = arg;
    uint64_t pause_ms = PAUSE_FIRST_MS;
    uint32_t failures = 0;

    while (!is_stopping_within(member, 0)) {
        bool had_data = member_has_data(member->directory);
        int status;

        member->cause[0] = '\0';
        atomic_store(&member->began_ms, clock_mono_ms());
        status = run(member);
        if (member_running_ms(member) >= GOOD_RUN_MS) {
            pause_ms = PAUSE_FIRST_MS;
            failures = 0;
        }
        atomic_store(&member->began_ms, 0);
        if (is_stopping_within(member, 0))
            break;
        /* Restarted without its log, etcd would begin a new cluster, or forget how it voted. */
        had_data |= member_state(member) == MEMBER_SERVES;
        if (is_removed(status) || (had_data && !member_has_data(member->directory))) {
            atomic_store(&member->state, MEMBER_REMOVED);
            break;
        }
        if (member_lacked_room(member->cause))
            pause_ms = MIN(pause_ms, (uint64_t)PAUSE_NO_ROOM_MS);
        note_exit(member, status, ++failures, pause_ms);
        if (is_stopping_within(member, pause_ms))
            break;
        pause_ms = MIN(2 * pause_ms, (uint64_t)PAUSE_MAX_MS);
    }
    return NULL;
}

/* ---- start and stop ---- */

PRINTF_LIKE(3, 4)
static int complain(char error[MEMBER_ERROR_MAX], int rc, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(error, MEMBER_ERROR_MAX, format, arguments);
    va_end(arguments);
    return rc;
}

static int make_files(struct member *member, const struct member_setup *setup,
                      const char *directory, char error[MEMBER_ERROR_MAX])
{
    const char *hosts[] = {setup->host, "127.0.0.1", "localhost", NULL};
    int rc;

    if (mkdir(directory, S_IRWXU) != 0 && errno != EEXIST)
        return complain(error, -errno, "%s: %s", directory, strerror(errno));
    rc = authority_issue(setup->cookie, hosts, directory);
    if (rc != 0)
        return complain(error, rc, "cannot write etcd's certificates to %s: %s", directory,
                        err_text(rc));
    rc = log_file_open(&member->log, member->log_path, &rotation);
    return rc == 0 ? 0 : complain(error, rc, "%s: %s", member->log_path, err_text(rc));
}

/* A name that the kernel chooses and no file has. */
static int open_notices(struct member *member)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    socklen_t len = sizeof address.sun_family;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct str text;

    member->notices = fd;
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, len) != 0)
        return -errno;
    len = sizeof address;
    if (getsockname(fd, (struct sockaddr *)&address, &len) != 0)
        return -errno;
    len -= (socklen_t)offsetof(struct sockaddr_un, sun_path) + 1;
    text = arena_print(&member->texts, "NOTIFY_SOCKET=@%.*s", (int)len, address.sun_path + 1);
    member->environment[ENVIRONMENT_NOTICES] = (char *)text.data;
    return 0;
}

static int open_descriptors(struct member *member, char error[MEMBER_ERROR_MAX])
{
    int rc = open_notices(member);

    member->stopping = eventfd(0, EFD_CLOEXEC);
    if (rc == 0 && member->stopping < 0)
        rc = -errno;
    return rc == 0 ? 0
                   : complain(error, rc, "cannot open file descriptors for etcd: %s", err_text(rc));
}

static void fill_texts(struct member *member, const struct member_setup *setup,
                       const char *directory)
{
    struct arena *arena = &member->texts;
    static char arm[] = "ETCD_UNSUPPORTED_ARCH=arm64"; /* etcd 3.4 wants to hear it there */
    static char last[] = "ETCD_FORCE_NEW_CLUSTER=true";
    char url[MEMBER_URL_MAX];

    member_url("127.0.0.1", setup->client_port, url);
    member->endpoint = arena_copy(arena, str_from_c(url)).data;
    member->log_path = arena_print(arena, "%s/log", directory).data;
    member->directory = arena_copy(arena, str_from_c(setup->directory)).data;
    /* Nothing of the broker's own: ETCD_... would be options, and a proxy is not for members. */
    member->environment[ENVIRONMENT_MACHINE] = arm;
    member->environment[ENVIRONMENT_LAST] = setup->is_last ? last : NULL;
}

static int start_thread(struct member *member, char error[MEMBER_ERROR_MAX])
{
    int rc = thread_start(&member->thread, "etcd-watch", member_main, member);

    return rc == 0 ? 0 : complain(error, rc, "cannot start a thread: %s", strerror(-rc));
}

static void member_free(struct member *member)
{
    log_file_close(&member->log);
    if (member->notices >= 0)
        close(member->notices);
    if (member->stopping >= 0)
        close(member->stopping);
    pthread_mutex_destroy(&member->mutex);
    arena_fini(&member->texts);
    mem_free(member);
}

static int find_program_for(const char *name, char program[PATH_MAX], char error[MEMBER_ERROR_MAX])
{
    if (!member_find_program(program))
        return complain(error, ERR_NOT_FOUND,
                        "a cluster needs etcd, but it is neither beside tokkimq nor on the PATH: "
                        "install the package etcd-server (Debian, Ubuntu) or etcd, or put the "
                        "program etcd of a release from https://etcd.io beside tokkimq");
    if (strpbrk(name, ",="))
        return complain(error, ERR_USAGE, "a cluster's node cannot be named '%s'", name);
    return 0;
}

int member_check(const char *name, char error[MEMBER_ERROR_MAX])
{
    char program[PATH_MAX];

    return find_program_for(name, program, error);
}

/* etcd repairs a torn end of its log by itself, so the start goes on after a failure. */
static void keep_last_changes(struct member *member, const char *directory)
{
    const char *path = arena_print(&member->texts, "%s/" MEMBER_WAL, directory).data;
    int rc = member_wal_commit_all(path);

    if (rc != 0)
        log_warn("this node's etcd may lose the last change before its crash; check the queues "
                 "and policies that were changed last",
                 "path='%s' error='%s'", path, err_text(rc));
}

int member_start(const struct member_setup *setup, struct member **out,
                 char error[MEMBER_ERROR_MAX])
{
    struct member *member;
    const char *directory;
    char program[PATH_MAX];
    int rc;

    *out = NULL;
    rc = find_program_for(setup->name, program, error);
    if (rc != 0)
        return rc;
    member = mem_alloc_zero(sizeof *member);
    member->log.fd = member->notices = member->stopping = -1;
    pthread_mutex_init(&member->mutex, NULL);
    directory = arena_print(&member->texts, "%s/etcd", setup->directory).data;
    member->command = member_command(&member->texts, program, setup, directory);
    fill_texts(member, setup, directory);
    if (setup->is_last)
        keep_last_changes(member, directory);
    rc = make_files(member, setup, directory, error);
    if (rc == 0)
        rc = open_descriptors(member, error);
    if (rc == 0)
        rc = start_thread(member, error);
    if (rc == 0)
        *out = member;
    else
        member_free(member);
    return rc;
}

void member_stop(struct member *member)
{
    if (!member)
        return;
    (void)eventfd_write(member->stopping, 1);
    pthread_join(member->thread, NULL);
    member_free(member);
}

enum member_state member_state(const struct member *member)
{
    return atomic_load(&member->state);
}

void member_cause(struct member *member, char cause[MEMBER_CAUSE_MAX])
{
    pthread_mutex_lock(&member->mutex);
    memcpy(cause, member->last_cause, MEMBER_CAUSE_MAX);
    pthread_mutex_unlock(&member->mutex);
}

uint64_t member_running_ms(const struct member *member)
{
    uint64_t began_ms = atomic_load(&member->began_ms);

    return began_ms ? clock_mono_ms() - began_ms : 0;
}

/* ---- its data ---- */

static int path_of(const char *directory, const char *name, char path[PATH_MAX])
{
    return snprintf(path, PATH_MAX, "%s/etcd/%s", directory, name) < PATH_MAX ? 0 : -ENAMETOOLONG;
}

/* etcd goes by the same sign: without a file of its write-ahead log it begins anew. */
bool member_has_data(const char *directory)
{
    const struct dirent *entry;
    char path[PATH_MAX];
    bool has_log = false;
    DIR *files;

    if (path_of(directory, MEMBER_WAL, path) != 0)
        return false;
    files = opendir(path);
    if (!files)
        return errno != ENOENT && errno != ENOTDIR;
    while (!has_log && (entry = readdir(files)))
        has_log = fnmatch("*.wal", entry->d_name, 0) == 0;
    closedir(files);
    return has_log;
}

static int erase_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status;
    (void)type;
    (void)place;
    return remove(path) == 0 ? 0 : -errno;
}

static int erase_tree(const char *directory, const char *name)
{
    char path[PATH_MAX];
    int rc = path_of(directory, name, path);

    if (rc != 0)
        return rc;
    if (access(path, F_OK) != 0)
        return errno == ENOENT ? 0 : -errno;
    rc = nftw(path, erase_entry, 8, FTW_DEPTH | FTW_PHYS);
    return rc == -1 ? -errno : rc;
}

int member_erase(const char *directory)
{
    return erase_tree(directory, MEMBER_DATA);
}

int member_erase_all(const char *directory)
{
    int rc = member_erase(directory);

    if (rc == 0)
        rc = erase_tree(directory, KEPT);
    return rc == 0 ? erase_tree(directory, QUARANTINE) : rc;
}

static int move_tree(const char *directory, const char *name, const char *new_name)
{
    char from[PATH_MAX];
    char to[PATH_MAX];

    if (path_of(directory, name, from) != 0 || path_of(directory, new_name, to) != 0)
        return -ENAMETOOLONG;
    return rename(from, to) == 0 ? 0 : -errno;
}

bool member_has_kept(const char *directory)
{
    char path[PATH_MAX];

    return path_of(directory, KEPT, path) == 0 && access(path, F_OK) == 0;
}

int member_keep_quarantined(const char *directory)
{
    return member_has_kept(directory) ? 0 : move_tree(directory, QUARANTINE, KEPT);
}

int member_take_kept(const char *directory)
{
    int rc = member_quarantine(directory);

    return rc == 0 ? move_tree(directory, KEPT, MEMBER_DATA) : rc;
}

int member_release_kept(const char *directory)
{
    int rc;

    if (!member_has_kept(directory))
        return 0;
    rc = erase_tree(directory, QUARANTINE);
    return rc == 0 ? move_tree(directory, KEPT, QUARANTINE) : rc;
}

int member_quarantine(const char *directory)
{
    char from[PATH_MAX];
    char to[PATH_MAX];
    int rc;

    if (path_of(directory, MEMBER_DATA, from) != 0 || path_of(directory, QUARANTINE, to) != 0)
        return -ENAMETOOLONG;
    if (access(from, F_OK) != 0)
        return errno == ENOENT ? 0 : -errno;
    rc = erase_tree(directory, QUARANTINE);
    if (rc == 0 && rename(from, to) != 0)
        return -errno;
    if (rc == 0)
        log_warn("the old etcd data was moved aside, and may be deleted", "path='%s'", to);
    return rc;
}
