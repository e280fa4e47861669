/* SPDX-License-Identifier: Apache-2.0 */
/* A note lies in each directory that there is: cron has no /run/user, and containers have no other than /tmp. */
#include "base/config/node_place.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <fcntl.h>
#include <unistd.h>

#define SYSTEM_DIRECTORY "/var/lib/rabbitmq"
#define SOCKET_NAME "admin.sock"

/* ---- names ---- */

static void find_own_host(char *host, size_t cap)
{
    const struct addrinfo hints = {.ai_flags = AI_CANONNAME};
    const char *is_long = getenv("RABBITMQ_USE_LONGNAME");
    struct addrinfo *found;

    if (gethostname(host, cap - 1) != 0)
        snprintf(host, cap, "localhost");
    if (!is_long || strcmp(is_long, "true") != 0) {
        host[strcspn(host, ".")] = '\0';
    } else if (!strchr(host, '.') && getaddrinfo(host, NULL, &hints, &found) == 0) {
        snprintf(host, cap, "%s", found->ai_canonname);
        freeaddrinfo(found);
    }
}

void node_name_fill(const char *name, char out[NODE_NAME_MAX])
{
    char host[200] = "";

    if (!name || name[0] == '\0')
        name = "rabbit";
    if (strchr(name, '@')) {
        snprintf(out, NODE_NAME_MAX, "%s", name);
        return;
    }
    find_own_host(host, sizeof host);
    snprintf(out, NODE_NAME_MAX, "%s@%s", name, host);
}

const char *node_name_host(const char *name)
{
    const char *at = strchr(name, '@');
    return at ? at + 1 : "localhost";
}

bool node_host_is_here(const char *host)
{
    char own[256] = "";

    if (gethostname(own, sizeof own - 1) != 0 || strcmp(host, "localhost") == 0)
        return true;
    if (strchr(host, '.') == NULL)
        own[strcspn(own, ".")] = '\0';
    return strcmp(host, own) == 0;
}

bool node_place_of_environment(const char *node_name, char *path, size_t cap)
{
    const char *directory = getenv("RABBITMQ_MNESIA_DIR");
    const char *base = getenv("RABBITMQ_MNESIA_BASE");

    if (directory && directory[0] != '\0')
        snprintf(path, cap, "%s", directory);
    else if (base && base[0] != '\0')
        snprintf(path, cap, "%s/%s", base, node_name);
    else
        return false;
    return true;
}

bool node_place_of_system(const char *node_name, char *path, size_t cap)
{
    snprintf(path, cap, SYSTEM_DIRECTORY "/mnesia/%s", node_name);
    return access(SYSTEM_DIRECTORY, W_OK) == 0;
}

static bool is_in_system_directory(const char *data_dir)
{
    char *system = realpath(SYSTEM_DIRECTORY, NULL);
    char *whole = realpath(data_dir, NULL);
    const char *parent = system && whole ? system : SYSTEM_DIRECTORY;
    const char *path = whole ? whole : data_dir;
    size_t len = strlen(parent);
    bool is_in = strncmp(path, parent, len) == 0 && (path[len] == '/' || path[len] == '\0');

    free(whole);
    free(system);
    return is_in;
}

bool node_place_is_private(const char *data_dir, bool is_named)
{
    struct stat system;
    struct stat own;

    if (is_in_system_directory(data_dir))
        return false;
    if (is_named)
        return true;
    if (stat(data_dir, &own) != 0) /* The tools prepare the first start of the installed broker. */
        return false;
    return stat(SYSTEM_DIRECTORY, &system) != 0 || system.st_uid == 0 ||
           system.st_uid != own.st_uid;
}

bool node_socket_path(int directory, const char *data_dir, const char *name,
                      char path[NODE_SOCKET_PATH_MAX])
{
    int len = access("/proc/self/fd", F_OK) == 0
                  ? snprintf(path, NODE_SOCKET_PATH_MAX, "/proc/self/fd/%d/%s", directory, name)
                  : snprintf(path, NODE_SOCKET_PATH_MAX, "%s/%s", data_dir, name);

    if (len < (int)NODE_SOCKET_PATH_MAX)
        return true;
    errno = ENAMETOOLONG;
    return false;
}

/* ---- notes ---- */

#define PLACE_COUNT 3U

/* The system's, where only root decides who may write; the user's own; and one that he can always have. */
static void fill_place(unsigned number, uid_t user, char *path, size_t cap)
{
    if (number == 0)
        snprintf(path, cap, "/run/tokkimq");
    else if (number == 1)
        snprintf(path, cap, "/run/user/%u/tokkimq", user);
    else
        snprintf(path, cap, "/tmp/tokkimq-%u", user);
}

/* Strangers can make a directory in /tmp, too. */
static bool is_trusted(unsigned number, uid_t user, const char *path)
{
    struct stat status;

    return lstat(path, &status) == 0 && S_ISDIR(status.st_mode) &&
           (number == 0 || (status.st_uid == user && (status.st_mode & (S_IWGRP | S_IWOTH)) == 0));
}

/* False: there is no such place, or the name is none for a file. */
static bool note_path(unsigned number, uid_t user, const char *node_name, char *path, size_t cap)
{
    char place[100];

    fill_place(number, user, place, sizeof place);
    return !strchr(node_name, '/') && is_trusted(number, user, place) &&
           snprintf(path, cap, "%s/%s", place, node_name) < (int)cap;
}

/* This returns 0 when a node listens in the directory, or else the errno of the attempt. It does not
 * wait for a node that is frozen. */
static int knock(const char *data_dir)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int directory = open(data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int error = 0;
    int fd;

    if (directory < 0)
        return errno;
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || !node_socket_path(directory, data_dir, SOCKET_NAME, address.sun_path) ||
        connect(fd, (const struct sockaddr *)&address, sizeof address) != 0)
        error = errno == EAGAIN ? 0 : errno;
    if (fd >= 0)
        close(fd);
    close(directory);
    return error;
}

/* The node of a directory that this user may not enter is not known to have ended. */
static bool has_ended(const char *data_dir)
{
    int error = knock(data_dir);
    return error == ENOENT || error == ENOTDIR || error == ECONNREFUSED;
}

/* Two nodes may have one name, when somebody tries something: the first one keeps it. */
static void write_note(const char *path, const char *data_dir)
{
    char unfinished[PATH_MAX];

    /* Of two nodes that start together, only one can make a new link. */
    if (symlink(data_dir, path) == 0 || !has_ended(path) ||
        snprintf(unfinished, sizeof unfinished, "%s.%d", path, (int)getpid()) >= PATH_MAX)
        return;
    (void)unlink(unfinished);
    if (symlink(data_dir, unfinished) == 0 && rename(unfinished, path) != 0)
        (void)unlink(unfinished);
}

void node_note_write(const char *node_name, const char *data_dir)
{
    char *whole = realpath(data_dir, NULL);
    char path[PATH_MAX];

    for (unsigned i = 0; whole && i < PLACE_COUNT; i++) {
        fill_place(i, geteuid(), path, sizeof path);
        (void)mkdir(path, 0755);
        if (note_path(i, geteuid(), node_name, path, sizeof path))
            write_note(path, whole);
    }
    free(whole);
}

void node_note_remove(const char *node_name, const char *data_dir)
{
    char *whole = realpath(data_dir, NULL);
    char path[PATH_MAX];

    for (unsigned i = 0; whole && i < PLACE_COUNT; i++) {
        char *target =
            note_path(i, geteuid(), node_name, path, sizeof path) ? realpath(path, NULL) : NULL;
        if (target && strcmp(target, whole) == 0)
            (void)unlink(path);
        free(target);
    }
    free(whole);
}

bool node_note_find(const char *node_name, char *path, size_t cap)
{
    for (unsigned i = 0; i < PLACE_COUNT; i++)
        if (note_path(i, geteuid(), node_name, path, cap) && knock(path) == 0)
            return true;
    return false;
}

bool node_note_leads_to(const char *data_dir)
{
    struct stat wanted;
    bool is_found = false;

    if (stat(data_dir, &wanted) != 0)
        return false;
    for (unsigned i = 0; i < PLACE_COUNT && !is_found; i++) {
        const struct dirent *entry;
        struct stat target;
        char place[100];
        DIR *notes;

        fill_place(i, geteuid(), place, sizeof place);
        notes = is_trusted(i, geteuid(), place) ? opendir(place) : NULL;
        while (notes && !is_found && (entry = readdir(notes)))
            is_found = entry->d_name[0] != '.' &&
                       fstatat(dirfd(notes), entry->d_name, &target, 0) == 0 &&
                       target.st_dev == wanted.st_dev && target.st_ino == wanted.st_ino;
        if (notes)
            closedir(notes);
    }
    return is_found;
}

/* ---- nodes of other users ---- */

/* A note can lead anywhere, so the socket says whose node it is. */
static bool is_run_by(uid_t user, const char *data_dir)
{
    char path[PATH_MAX];
    struct stat status;

    return snprintf(path, sizeof path, "%s/" SOCKET_NAME, data_dir) < (int)sizeof path &&
           lstat(path, &status) == 0 && S_ISSOCK(status.st_mode) && status.st_uid == user &&
           knock(data_dir) == 0;
}

bool node_note_find_of(uid_t user, const char *node_name, char *path, size_t cap)
{
    for (unsigned i = 1; i < PLACE_COUNT; i++)
        if (note_path(i, user, node_name, path, cap) && is_run_by(user, path))
            return true;
    return false;
}

unsigned node_note_count_users(const char *node_name, uid_t *user)
{
    static const char *const parents[] = {"/run/user", "/tmp"};
    char path[PATH_MAX];
    unsigned count = 0;

    for (size_t i = 0; i < ARRAY_LEN(parents); i++) {
        DIR *parent = opendir(parents[i]);
        const struct dirent *entry;

        while (parent && count < 2 && (entry = readdir(parent))) {
            /* A name only suggests a user. His place is checked like any other. */
            const char *dash = strchr(entry->d_name, '-');
            uid_t named = (uid_t)strtoul(dash ? dash + 1 : entry->d_name, NULL, 10);

            if (named != 0 && (count == 0 || named != *user) &&
                node_note_find_of(named, node_name, path, sizeof path)) {
                *user = named;
                count++;
            }
        }
        if (parent)
            closedir(parent);
    }
    return count;
}

bool node_is_installed(const char *node_name)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, SYSTEM_DIRECTORY "/mnesia/%s/tokkimq.format", node_name);
    return access(path, F_OK) == 0;
}

bool node_is_forbidden(const char *node_name)
{
    char path[PATH_MAX];

    if (note_path(0, geteuid(), node_name, path, sizeof path) && knock(path) == EACCES)
        return true;
    return !node_place_of_system(node_name, path, sizeof path) && knock(path) == EACCES;
}
