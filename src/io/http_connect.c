/* SPDX-License-Identifier: Apache-2.0 */
/* libcurl looks up the server or its proxy, and asks for a socket for one address after the other. Each address joins the
 * race, and libcurl is told that it has failed unless some attempt connects within the head start. If libcurl runs out of
 * addresses while attempts are under way, the request starts again with the first socket that connects. */
#include "io/http_connect.h"

#include "base/clock.h"
#include "base/connect_race.h"

#include <errno.h>
#include <unistd.h>

struct sockets {
    const struct http_connect *how;
    struct connect_race race;
    int late_fd; /* This socket has connected after libcurl gave up. It is negative if there is none. */
    bool is_local; /* libcurl connects a Unix socket itself. */
};

static curl_socket_t open_socket(void *context, curlsocktype purpose, struct curl_sockaddr *address)
{
    struct sockets *sockets = context;
    int fd = sockets->late_fd;

    (void)purpose;
    sockets->is_local = address->family == AF_UNIX;
    if (sockets->is_local)
        return socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockets->late_fd = -1;
    if (fd < 0)
        fd = race_try(&sockets->race, &address->addr, address->addrlen);
    if (fd < 0)
        return CURL_SOCKET_BAD;
    race_fini(&sockets->race);
    socket_limit_silence(fd, sockets->how->silence_ms);
    return fd;
}

static int tell_state(void *context, curl_socket_t fd, curlsocktype purpose)
{
    const struct sockets *sockets = context;

    (void)fd;
    (void)purpose;
    return sockets->is_local ? CURL_SOCKOPT_OK : CURL_SOCKOPT_ALREADY_CONNECTED;
}

/* Returns what is left of `limit_ms`. For libcurl, too, 0 means no limit. */
static long time_left(uint32_t limit_ms, uint64_t spent_ms)
{
    return limit_ms == 0 ? 0L : spent_ms < limit_ms ? (long)(limit_ms - spent_ms) : 1L;
}

static CURLcode perform(CURL *handle, const struct http_connect *how, uint64_t spent_ms)
{
    how->set(handle, CURLOPT_CONNECTTIMEOUT_MS, time_left(how->connect_ms, spent_ms));
    how->set(handle, CURLOPT_TIMEOUT_MS, time_left(how->total_ms, spent_ms));
    return how->perform(handle);
}

/* The race asks this function, so that a late attempt does not outlast the request's timeouts. */
struct patience {
    const struct http_connect *how;
    uint64_t until_ms;
};

static bool is_patient(void *context)
{
    const struct patience *patience = context;
    const struct http_connect *how = patience->how;

    return clock_mono_ms() < patience->until_ms && (!how->goes_on || how->goes_on(how->context));
}

CURLcode http_connect_and_perform(CURL *handle, const struct http_connect *how, long *os_error)
{
    uint64_t began_ms = clock_mono_ms();
    uint32_t limit_ms = MIN(how->connect_ms ? how->connect_ms : UINT32_MAX,
                            how->total_ms ? how->total_ms : UINT32_MAX);
    struct patience patience = {how, began_ms + limit_ms};
    struct sockets sockets = {
        .how = how,
        .race = {.user = how->user, .goes_on = is_patient, .context = &patience},
        .late_fd = -1,
    };
    CURLcode code;

    how->set(handle, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    how->set(handle, CURLOPT_OPENSOCKETDATA, &sockets);
    how->set(handle, CURLOPT_SOCKOPTFUNCTION, tell_state);
    how->set(handle, CURLOPT_SOCKOPTDATA, &sockets);
    code = perform(handle, how, 0);
    if (code == CURLE_COULDNT_CONNECT && race_has_more(&sockets.race))
        sockets.late_fd = race_next(&sockets.race);
    if (sockets.late_fd >= 0)
        code = perform(handle, how, clock_mono_ms() - began_ms);
    if (sockets.late_fd >= 0)
        close(sockets.late_fd);
    race_fini(&sockets.race);
    *os_error = code == CURLE_COULDNT_CONNECT ? -sockets.race.error : 0;
    if (*os_error == ECANCELED)
        return clock_mono_ms() < patience.until_ms ? CURLE_ABORTED_BY_CALLBACK
                                                   : CURLE_OPERATION_TIMEDOUT;
    return *os_error == ETIMEDOUT ? CURLE_OPERATION_TIMEDOUT : code;
}
