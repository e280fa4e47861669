/* SPDX-License-Identifier: Apache-2.0 */
/* An administrator must get in even when the node's reserve of descriptors is used up, so one is kept for that moment. */
#include "admin/http/local_socket.h"

#include "base/config/node_place.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "base/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

struct local_socket {
    local_socket_take *take;
    void *context;
    const char *name;
    pthread_t thread;
    int directory;
    int listener;
    int spare; /* closed to accept one more; -1: in use */
    /* Without a free descriptor, accept fails before it can notice the shutdown. */
    _Atomic bool is_closing;
};

static int open_spare(void)
{
    return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

static void close_open(int fd)
{
    if (fd >= 0)
        close(fd);
}

/* False: the socket was shut down. */
static bool go_on_after(struct local_socket *self, int error)
{
    const struct timespec rest = {.tv_nsec = 100 * 1000 * 1000};

    if (error == EINTR || error == ECONNABORTED)
        return true;
    if (!err_is_shortage(-error) || atomic_load(&self->is_closing))
        return false;
    if (self->spare >= 0) {
        close(self->spare);
        self->spare = -1;
    } else {
        nanosleep(&rest, NULL); /* nobody tells when a descriptor is free */
    }
    return true;
}

static void *accept_all(void *arg)
{
    struct local_socket *self = arg;

    for (;;) {
        int fd = accept4(self->listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd < 0 && !go_on_after(self, errno))
            return NULL;
        if (fd >= 0)
            self->take(self->context, fd);
        if (fd >= 0 && self->spare < 0)
            self->spare = open_spare();
    }
}

static int start(struct local_socket *self, const char *directory)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    self->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (self->directory < 0 || self->listener < 0 ||
        !node_socket_path(self->directory, directory, self->name, address.sun_path))
        return -errno;
    unlink(address.sun_path);
    /* Nobody can connect before listen, and then the mode is right. */
    if (bind(self->listener, (const struct sockaddr *)&address, sizeof address) != 0 ||
        chmod(address.sun_path, S_IRUSR | S_IWUSR) != 0 || listen(self->listener, SOMAXCONN) != 0)
        return -errno;
    return thread_start(&self->thread, "admin-socket", accept_all, self);
}

static void free_all(struct local_socket *self)
{
    close_open(self->listener);
    close_open(self->directory);
    close_open(self->spare);
    mem_free(self);
}

int local_socket_open(const char *directory, const char *name, local_socket_take *take,
                      void *context, struct local_socket **out)
{
    struct local_socket *self = mem_alloc_zero(sizeof *self);
    int rc;

    *out = NULL;
    self->take = take;
    self->context = context;
    self->name = name;
    self->spare = open_spare();
    self->directory = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    rc = start(self, directory);
    if (rc == 0)
        *out = self;
    else
        free_all(self);
    return rc;
}

void local_socket_close(struct local_socket *self)
{
    if (!self)
        return;
    unlinkat(self->directory, self->name, 0);
    atomic_store(&self->is_closing, true);
    shutdown(self->listener, SHUT_RDWR); /* wakes accept */
    pthread_join(self->thread, NULL);
    free_all(self);
}

struct str local_socket_account(int fd, char *room, size_t room_bytes)
{
    struct ucred peer;
    socklen_t len = sizeof peer;
    struct passwd *found = NULL;
    struct passwd account;
    char texts[4096];

    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0)
        return STR("");
    if (getpwuid_r(peer.uid, &account, texts, sizeof texts, &found) == 0 && found)
        (void)snprintf(room, room_bytes, "%s", found->pw_name);
    else
        (void)snprintf(room, room_bytes, "%u", (unsigned)peer.uid);
    return str_from_c(room);
}
