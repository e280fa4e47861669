/* SPDX-License-Identifier: Apache-2.0 */
/* RFC 3164, RFC 5424 and what the C library says to /dev/log; over TCP and TLS with the length in front (RFC 6587, 3.4.1), as
 * RabbitMQ does. */
#include "base/logger/syslog.h"

#include "base/clock.h"
#include "base/connect_race.h"
#include "base/err.h"
#include "base/logger/journal.h"
#include "base/mem.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* A server that does not answer holds up the other outputs: not long, and not often. */
#define SEND_MS 1000
#define HANDSHAKE_S 3
#define RETRY_MS 5000

int log_facility_parse(struct str name, uint8_t *facility)
{
    static const struct {
        const char *name;
        uint8_t number;
    } facilities[] = {
        {"kern", 0},    {"kernel", 0},    {"user", 1},    {"mail", 2},    {"daemon", 3},
        {"auth", 4},    {"syslog", 5},    {"lpr", 6},     {"news", 7},    {"uucp", 8},
        {"cron", 9},    {"authpriv", 10}, {"ftp", 11},    {"ntp", 12},    {"audit", 13},
        {"alert", 14},  {"clock", 15},    {"local0", 16}, {"local1", 17}, {"local2", 18},
        {"local3", 19}, {"local4", 20},   {"local5", 21}, {"local6", 22}, {"local7", 23},
    };

    for (size_t i = 0; i < ARRAY_LEN(facilities); i++) {
        if (str_equals(name, str_from_c(facilities[i].name))) {
            *facility = facilities[i].number;
            return 0;
        }
    }
    return ERR_USAGE;
}

/* ---- connecting ---- */

static int connect_to(int family, const void *address, socklen_t len)
{
    const struct timeval limit = {.tv_sec = SEND_MS / 1000};
    int fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    if (fd == -1)
        return -errno;
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    if (connect(fd, address, len) == -1) {
        int rc = -errno;
        close(fd);
        return rc;
    }
    return fd;
}

static int connect_local(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    return connect_to(AF_UNIX, &address, sizeof address);
}

static int connect_remote(const struct log_syslog_setup *setup)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
    struct addrinfo *found;
    int fd = -EHOSTUNREACH;

    if (setup->transport != LOG_SYSLOG_UDP) {
        uint16_t port = (uint16_t)strtoul(setup->port, NULL, 10);
        return socket_make_blocking(race_connect(setup->host, port, SEND_MS, DESCRIPTOR_OWN),
                                    SEND_MS);
    }
    if (getaddrinfo(setup->host, setup->port, &hints, &found) != 0)
        return fd;
    for (const struct addrinfo *at = found; at && fd < 0; at = at->ai_next)
        fd = connect_to(at->ai_family, at->ai_addr, at->ai_addrlen);
    freeaddrinfo(found);
    return fd;
}

static void disconnect(struct log_syslog *syslog)
{
    SSL_free(syslog->tls);
    syslog->tls = NULL;
    if (syslog->fd >= 0)
        close(syslog->fd);
    syslog->fd = -1;
}

/* The log itself may have no other output, so the console learns why the server is not trusted. */
static int shake_hands(struct log_syslog *syslog)
{
    const struct timeval limit = {.tv_sec = HANDSHAKE_S};
    long verified;

    (void)setsockopt(syslog->fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    syslog->tls = SSL_new(syslog->tls_context);
    if (syslog->tls && SSL_set_fd(syslog->tls, syslog->fd) == 1 && SSL_connect(syslog->tls) == 1) {
        syslog->has_told_failure = false;
        return 0;
    }
    verified = syslog->tls ? SSL_get_verify_result(syslog->tls) : X509_V_OK;
    if (!syslog->has_told_failure)
        dprintf(STDERR_FILENO,
                "tokkimq: TLS with the syslog server %s failed, so it gets no log lines: %s\n",
                syslog->setup->host,
                verified == X509_V_OK ? "the handshake did not succeed"
                                      : X509_verify_cert_error_string(verified));
    syslog->has_told_failure = true;
    ERR_clear_error();
    disconnect(syslog);
    return -EPROTO;
}

static int ensure_connected(struct log_syslog *syslog)
{
    const struct log_syslog_setup *setup = syslog->setup;
    uint64_t now = clock_mono_ms();
    int fd;

    if (syslog->fd >= 0)
        return 0;
    if (now < syslog->next_try_ms)
        return -ENOTCONN;
    fd = setup->transport == LOG_SYSLOG_LOCAL || setup->transport == LOG_SYSLOG_JOURNAL
             ? connect_local(setup->host)
             : connect_remote(setup);
    syslog->next_try_ms = now + RETRY_MS;
    if (fd < 0)
        return fd;
    syslog->fd = fd;
    return setup->transport == LOG_SYSLOG_TLS ? shake_hands(syslog) : 0;
}

void log_syslog_open(struct log_syslog *syslog, const struct log_syslog_setup *setup)
{
    *syslog = (struct log_syslog){.setup = setup, .fd = -1};
    if (setup->tls && SSL_CTX_up_ref(setup->tls) == 1)
        syslog->tls_context = setup->tls;
    if (gethostname(syslog->host, sizeof syslog->host - 1) != 0 || syslog->host[0] == '\0')
        snprintf(syslog->host, sizeof syslog->host, "-");
}

void log_syslog_close(struct log_syslog *syslog)
{
    disconnect(syslog);
    SSL_CTX_free(syslog->tls_context);
    syslog->tls_context = NULL;
}

/* ---- a message ---- */

/* Levels of the log from debug to emergency are 7 to 0 here. */
static unsigned priority_of(const struct log_syslog_setup *setup, enum log_level level)
{
    return setup->facility * 8U + (unsigned)(LOG_EMERGENCY - level);
}

static int print_head(const struct log_syslog *syslog, const struct log_entry *entry, char *out,
                      size_t cap)
{
    static const char months[][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const struct log_syslog_setup *setup = syslog->setup;
    bool is_local = setup->transport == LOG_SYSLOG_LOCAL;
    time_t seconds = (time_t)(entry->time_us / 1000000);
    unsigned priority = priority_of(setup, entry->level);
    char date[32];
    struct tm tm;

    if (setup->is_rfc5424 && !is_local) {
        gmtime_r(&seconds, &tm);
        strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", &tm);
        return snprintf(out, cap, "<%u>1 %s.%06uZ %s %.48s %d %s - ", priority, date,
                        (unsigned)(entry->time_us % 1000000), syslog->host, setup->identity,
                        getpid(), log_category_name(entry->category));
    }
    localtime_r(&seconds, &tm);
    return snprintf(out, cap, "<%u>%s %2d %02d:%02d:%02d %s%s%s[%d]: ", priority, months[tm.tm_mon],
                    tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, is_local ? "" : syslog->host,
                    is_local ? "" : " ", setup->identity, getpid());
}

/* Sends all parts, which have `total` bytes, or else returns false. */
static bool send_parts(struct log_syslog *syslog, const struct msghdr *message, size_t total)
{
    char *whole;
    char *at;
    bool is_sent;

    if (!syslog->tls)
        return sendmsg(syslog->fd, message, MSG_NOSIGNAL) == (ssize_t)total;
    whole = at = mem_alloc(total);
    for (size_t i = 0; i < message->msg_iovlen; i++)
        (void)str_place(str_of(message->msg_iov[i].iov_base, message->msg_iov[i].iov_len), &at);
    is_sent = SSL_write(syslog->tls, whole, (int)total) == (int)total;
    mem_free(whole);
    return is_sent;
}

int log_syslog_send(struct log_syslog *syslog, const struct log_entry *entry, struct str text)
{
    bool is_journal = syslog->setup->transport == LOG_SYSLOG_JOURNAL;
    char head[1024];
    char length[16] = "";
    int rc = ensure_connected(syslog);
    size_t len;
    struct iovec parts[4];
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = ARRAY_LEN(parts)};

    if (rc != 0)
        return rc;
    len = is_journal ? log_journal_head(syslog->setup->fields, entry, text.len, head, sizeof head)
                     : MIN((size_t)print_head(syslog, entry, head, sizeof head), sizeof head - 1);
    if (syslog->setup->transport == LOG_SYSLOG_TCP || syslog->tls)
        snprintf(length, sizeof length, "%zu ", len + text.len);
    parts[0] = (struct iovec){length, strlen(length)};
    parts[1] = (struct iovec){head, len};
    parts[2] = (struct iovec){(void *)(uintptr_t)text.data, text.len};
    parts[3] = (struct iovec){(char[]){'\n'}, is_journal ? 1 : 0};
    errno = 0;
    /* All or nothing: behind half a message the server would read nonsense. */
    if (send_parts(syslog, &message, strlen(length) + len + text.len + parts[3].iov_len))
        return 0;
    rc = errno ? -errno : -EPIPE;
    disconnect(syslog);
    return rc;
}
