/* SPDX-License-Identifier: Apache-2.0 */
/* A number is held by a duplicate of some descriptor until dup3 puts the socket there, so threads never get the same one. */
#include "base/descriptors.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shortage.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define SHARES_IN_LIMIT 32
/* An idle node has about 30 descriptors, and its stores open about as many more. */
#define SHARE_MIN 24
#define SHARE_MAX 128
/* The reserve has six shares, so clients keep a quarter even of a tiny limit. */
#define SHARES_IN_TINY_LIMIT 8
/* An HTTPS client has its socket, and a pair that leads to the HTTP library. */
#define CLIENT_DESCRIPTORS_MAX 3

/* These are the shares at each end of the numbers that a user must leave to others. */
static const struct {
    int below;
    int above;
} kept_shares[] = {
    [DESCRIPTOR_OWN] = {0, 0},
    [DESCRIPTOR_PEER] = {3, 1},
    [DESCRIPTOR_CLIENT] = {4, 2},
};

static int current_limit(void)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? (int)MIN(limit.rlim_cur, (rlim_t)INT_MAX)
                                                 : INT_MAX;
}

static int share_of(int limit)
{
    int share = MIN(MAX(limit / SHARES_IN_LIMIT, SHARE_MIN), SHARE_MAX);

    return MIN(share, limit / SHARES_IN_TINY_LIMIT);
}

uint32_t descriptor_limit(void)
{
    return (uint32_t)current_limit();
}

uint32_t descriptor_share(void)
{
    return (uint32_t)share_of(current_limit());
}

uint32_t descriptor_reserve(enum descriptor_user user)
{
    return (uint32_t)(kept_shares[user].below + kept_shares[user].above) * descriptor_share();
}

/* Returns a duplicate of `fd` with the lowest free number that `user` may have, or -errno. */
static int duplicate_for(int fd, enum descriptor_user user)
{
    int limit = current_limit();
    int share = share_of(limit);
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, kept_shares[user].below * share);

    if (copy == -1) /* EINVAL means that the limit is not above the first number. */
        return errno == EINVAL ? -EMFILE : -errno;
    if (copy < limit - kept_shares[user].above * share)
        return copy;
    close(copy);
    return -EMFILE;
}

int descriptor_assign(int fd, enum descriptor_user user)
{
    int copy;

    if (user == DESCRIPTOR_OWN)
        return fd;
    copy = duplicate_for(fd, user);
    close(fd);
    return copy;
}

bool descriptor_is_available(enum descriptor_user user)
{
    int fd = eventfd(0, EFD_CLOEXEC);

    if (fd != -1)
        fd = descriptor_assign(fd, user);
    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

bool descriptor_suffices_for_client(void)
{
    int original = eventfd(0, EFD_CLOEXEC);
    int held[CLIENT_DESCRIPTORS_MAX];
    size_t count = 0;

    if (original == -1)
        return false;
    /* The original may have one of the clients' numbers, so it must not stay. */
    held[0] = descriptor_assign(original, DESCRIPTOR_CLIENT);
    while (held[count] >= 0 && ++count < ARRAY_LEN(held))
        held[count] = duplicate_for(held[0], DESCRIPTOR_CLIENT);
    for (size_t i = 0; i < count; i++)
        close(held[i]);
    return count == ARRAY_LEN(held);
}

void descriptor_log_alarm(enum descriptor_user user, int rc)
{
    log_warn_rarely("file descriptor limit alarm set. *** New connections will not be accepted "
                    "until this alarm clears ***",
                    "reason='%s' limit=%d reserved_for_the_node=%u", err_text(rc), current_limit(),
                    descriptor_reserve(user));
}

/* Takes `held`. */
static int accept_at(int held, int listener, int flags, struct sockaddr_storage *peer)
{
    socklen_t len = sizeof *peer;
    int fd = accept4(listener, (struct sockaddr *)peer, &len, flags | SOCK_CLOEXEC);

    if (fd == -1) {
        fd = -errno;
    } else if (dup3(fd, held, O_CLOEXEC) != -1) { /* It fails if the limit has just been lowered. */
        close(fd);
        return held;
    }
    close(held);
    return fd;
}

int descriptor_accept(int listener, enum descriptor_user user, int flags,
                      struct sockaddr_storage *peer)
{
    int fd = duplicate_for(listener, user);

    *peer = (struct sockaddr_storage){0};
    if (fd >= 0)
        fd = accept_at(fd, listener, flags, peer);
    if (fd == -EAGAIN)
        return ERR_AGAIN;
    if (err_is_shortage(fd))
        descriptor_log_alarm(user, fd);
    return fd;
}
