/* SPDX-License-Identifier: Apache-2.0 */
/* A note lies in each directory that there is: cron has no /run/user, and containers have no other than /tmp. */
#include "base/config/node_place.h"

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

/* ---- notes ---- */

#define PLACE_COUNT 3U

/* The system's, where only root decides who may write; the user's own; and one that he can always have. */
static void fill_place(unsigned number, char *path, size_t cap)
{
    unsigned user = geteuid();

    if (number == 0)
        snprintf(path, cap, "/run/tokkimq");
    else if (number == 1)
        snprintf(path, cap, "/run/user/%u/tokkimq", user);
    else
        snprintf(path, cap, "/tmp/tokkimq-%u", user);
}

/* Strangers can make a directory in /tmp, too. */
static bool is_trusted(unsigned number, const char *path)
{
    struct stat status;

    return lstat(path, &status) == 0 && S_ISDIR(status.st_mode) &&
           (number == 0 ||
            (status.st_uid == geteuid() && (status.st_mode & (S_IWGRP | S_IWOTH)) == 0));
}

/* False: there is no such place, or the name is none for a file. */
static bool note_path(unsigned number, const char *node_name, char *path, size_t cap)
{
    char place[100];

    fill_place(number, place, sizeof place);
    return !strchr(node_name, '/') && is_trusted(number, place) &&
           snprintf(path, cap, "%s/%s", place, node_name) < (int)cap;
}

/* Does a node answer in this directory? The path of a socket has 107 bytes at most. */
static bool is_in_use(const char *data_dir)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int directory = open(data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool answers;

    snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/admin.sock", directory);
    answers = directory >= 0 && fd >= 0 &&
              connect(fd, (const struct sockaddr *)&address, sizeof address) == 0;
    if (fd >= 0)
        close(fd);
    if (directory >= 0)
        close(directory);
    return answers;
}

/* Two nodes may have one name, when somebody tries something: the first one keeps it. */
static void write_note(const char *path, const char *data_dir)
{
    char unfinished[PATH_MAX];

    if (is_in_use(path) ||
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
        fill_place(i, path, sizeof path);
        (void)mkdir(path, 0755);
        if (note_path(i, node_name, path, sizeof path))
            write_note(path, whole);
    }
    free(whole);
}

void node_note_remove(const char *node_name, const char *data_dir)
{
    char *whole = realpath(data_dir, NULL);
    char path[PATH_MAX];

    for (unsigned i = 0; whole && i < PLACE_COUNT; i++) {
        char *target = note_path(i, node_name, path, sizeof path) ? realpath(path, NULL) : NULL;
        if (target && strcmp(target, whole) == 0)
            (void)unlink(path);
        free(target);
    }
    free(whole);
}

bool node_note_find(const char *node_name, char *path, size_t cap)
{
    for (unsigned i = 0; i < PLACE_COUNT; i++)
        if (note_path(i, node_name, path, cap) && is_in_use(path))
            return true;
    return false;
}
