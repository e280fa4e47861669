/* SPDX-License-Identifier: Apache-2.0 */
#include "base/connect_race.h"

#include "base/clock.h"
#include "base/shortage.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* RFC 8305 recommends this delay between attempts. */
#define HEAD_START_MS 250U
#define LOOK_MS 200U
#define FOREVER UINT64_MAX

/* ---- attempts ---- */

static int begin_attempt(struct connect_race *race, const struct sockaddr *address, socklen_t len,
                         size_t host)
{
    int fd;

    if (race->attempt_count == RACE_ATTEMPTS_MAX)
        return -EMFILE;
    fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    fd = fd == -1 ? -errno : descriptor_assign(fd, race->user);
    if (fd < 0)
        return race->error = fd;
    if (connect(fd, address, len) != 0 && errno != EINPROGRESS) {
        race->error = -errno;
        close(fd);
        return race->error;
    }
    race->attempts[race->attempt_count++] = (struct race_attempt){fd, host, clock_mono_ms()};
    return 0;
}

/* Takes an attempt out of the race, and returns its socket or why it has failed. */
static int end_attempt(struct connect_race *race, uint32_t index, bool has_answer)
{
    struct race_attempt attempt = race->attempts[index];
    int error = ETIMEDOUT;
    socklen_t len = sizeof error;

    race->attempt_count--;
    memmove(race->attempts + index, race->attempts + index + 1,
            (race->attempt_count - index) * sizeof attempt);
    if (has_answer && getsockopt(attempt.fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
        error = errno;
    if (error == 0) {
        race->winner = attempt.host;
        return attempt.fd;
    }
    close(attempt.fd);
    /* A refusal says more than the silence of another address. */
    if (error != ETIMEDOUT || race->error != -ECONNREFUSED)
        race->error = -error;
    return race->error;
}

/* Waits until one attempt ends, and returns its result. -EINPROGRESS means that `until_ms` has come first. */
static int await_attempt(struct connect_race *race, uint64_t until_ms)
{
    uint64_t expiry_ms = race->timeout_ms ? race->attempts[0].began_ms + race->timeout_ms : FOREVER;
    uint64_t end_ms = MIN(until_ms, expiry_ms);
    struct pollfd sockets[RACE_ATTEMPTS_MAX];

    for (uint32_t i = 0; i < race->attempt_count; i++)
        sockets[i] = (struct pollfd){.fd = race->attempts[i].fd, .events = POLLOUT};
    for (;;) {
        uint64_t now_ms = clock_mono_ms();
        uint64_t wait_ms = end_ms > now_ms ? end_ms - now_ms : 0;

        if (race->goes_on)
            wait_ms = MIN(wait_ms, (uint64_t)LOOK_MS);
        if (poll(sockets, race->attempt_count, (int)MIN(wait_ms, (uint64_t)INT32_MAX)) == -1 &&
            errno != EINTR)
            return end_attempt(race, 0, false);
        for (uint32_t i = 0; i < race->attempt_count; i++)
            if (sockets[i].revents)
                return end_attempt(race, i, true);
        if (now_ms >= end_ms)
            return now_ms >= expiry_ms ? end_attempt(race, 0, false) : -EINPROGRESS;
        if (race->goes_on && !race->goes_on(race->context))
            return race->error = -ECANCELED;
    }
}

int race_try(struct connect_race *race, const struct sockaddr *address, socklen_t len)
{
    int rc = race->error == -ECANCELED ? -ECANCELED : begin_attempt(race, address, len, 0);

    return rc != 0 ? rc : await_attempt(race, clock_mono_ms() + HEAD_START_MS);
}

/* ---- names ---- */

static void forget_addresses(struct connect_race *race)
{
    if (race->addresses)
        freeaddrinfo(race->addresses);
    race->next = race->addresses = NULL;
}

static size_t current_host(const struct connect_race *race)
{
    return (race->first_host + race->hosts_begun - 1) % race->host_count;
}

static int look_up_next_host(struct connect_race *race)
{
    const struct addrinfo wanted = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    char port[8];

    forget_addresses(race);
    race->hosts_begun++;
    if (!descriptor_is_available(race->user)) /* The lookup opens files and sockets, too. */
        return race->error = -EMFILE;
    (void)snprintf(port, sizeof port, "%u", race->port);
    if (getaddrinfo(race->hosts[current_host(race)], port, &wanted, &found) != 0)
        return race->error = -EHOSTUNREACH;
    race->next = race->addresses = found;
    return 0;
}

static bool has_untried(const struct connect_race *race)
{
    return race->next || race->hosts_begun < race->host_count;
}

/* Begins an attempt if it can. Returns until when the attempts under way are left alone. */
static uint64_t begin_next(struct connect_race *race)
{
    while (has_untried(race)) {
        int rc;

        if (!race->next && look_up_next_host(race) != 0)
            continue;
        rc = begin_attempt(race, race->next->ai_addr, race->next->ai_addrlen, current_host(race));
        if (err_is_shortage(rc) && race->attempt_count > 0)
            break;
        race->next = race->next->ai_next;
        if (rc == 0)
            return clock_mono_ms() + HEAD_START_MS;
    }
    return FOREVER;
}

bool race_has_more(const struct connect_race *race)
{
    return race->attempt_count > 0 || has_untried(race);
}

int race_next(struct connect_race *race)
{
    while (race->error != -ECANCELED && race_has_more(race)) {
        uint64_t until_ms = begin_next(race);
        int fd = race->attempt_count > 0 ? await_attempt(race, until_ms) : -1;

        if (fd >= 0)
            return fd;
    }
    return race->error ? race->error : -EHOSTUNREACH;
}

void race_fini(struct connect_race *race)
{
    while (race->attempt_count > 0)
        close(race->attempts[--race->attempt_count].fd);
    forget_addresses(race);
}

int race_connect(const char *host, uint16_t port, uint32_t timeout_ms, enum descriptor_user user)
{
    struct connect_race race = {
        .hosts = &host, .host_count = 1, .port = port, .timeout_ms = timeout_ms, .user = user};
    int fd = race_next(&race);

    race_fini(&race);
    return fd;
}

/* ---- connected sockets ---- */

int socket_make_blocking(int fd, uint32_t timeout_ms)
{
    const struct timeval limit = {.tv_sec = timeout_ms / 1000,
                                  .tv_usec = timeout_ms % 1000 * 1000L};
    int rc;

    if (fd < 0 || (fcntl(fd, F_SETFL, 0) == 0 &&
                   setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
                   setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) == 0))
        return fd;
    rc = -errno;
    close(fd);
    return rc;
}

void socket_limit_silence(int fd, uint32_t ms)
{
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}
