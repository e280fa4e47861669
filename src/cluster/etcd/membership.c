/* SPDX-License-Identifier: Apache-2.0 */
/* A member stays on etcd's list while its node is away, as long as those that run keep a majority (voters_plan.h):
 *
 *     start   with data it goes on where it was, and clears the record of its stop. Without, or if the others have removed
 *             it: take the lock - what is left of its old member goes - add it without a vote - start it -
 *             it has all data: it gets its vote - give the lock back
 *     stop    announce it - take the lock - voters that would leave the running ones without a majority go, perhaps its own, too -
 *             if it stays, record the stop - end etcd - give the lock back
 *             If all nodes that run have announced their stops, nobody goes, and etcd ends when all have recorded them
 *     crash   it stays on the list, without a record
 *
 * All members are reached at the doors of their nodes, whose URLs are also their names here. */
#include "cluster/etcd/membership_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/net/authority.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- open ---- */

/* Keep a port for the member: a socket that is bound and does not listen lets only those in who say SO_REUSEADDR, as etcd does. */
static int hold_port(int *fd, uint16_t *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int on = 1;

    *fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (*fd < 0 || setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(*fd, (const struct sockaddr *)&address, len) != 0 ||
        getsockname(*fd, (struct sockaddr *)&address, &len) != 0)
        return -errno;
    *port = ntohs(address.sin_port);
    return 0;
}

static int make_files(struct membership *self)
{
    const char *hosts[] = {self->setup.host, "127.0.0.1", "localhost", NULL};
    const char *directory = arena_print(&self->texts, "%s/etcd", self->setup.directory).data;

    self->access.authority = arena_print(&self->texts, "%s/" AUTHORITY_FILE, directory).data;
    self->access.certificate = arena_print(&self->texts, "%s/" AUTHORITY_NODE_FILE, directory).data;
    self->access.key = arena_print(&self->texts, "%s/" AUTHORITY_KEY_FILE, directory).data;
    if (mkdir(directory, S_IRWXU) != 0 && errno != EEXIST)
        return -errno;
    return authority_issue(self->setup.cookie, hosts, directory);
}

static void fill_endpoints(struct membership *self, const char *const *others)
{
    const char **endpoints = arena_take(&self->texts, ENDPOINTS_MAX * sizeof *endpoints);
    char own[MEMBER_URL_MAX];

    member_url("127.0.0.1", self->client_port, own);
    endpoints[0] = arena_copy(&self->texts, str_from_c(own)).data;
    self->access.endpoint_count = 1;
    for (size_t i = 0; others && others[i] && self->access.endpoint_count < ENDPOINTS_MAX; i++)
        endpoints[self->access.endpoint_count++] =
            arena_copy(&self->texts, str_from_c(others[i])).data;
    self->access.endpoints = endpoints;
}

void membership_free(struct membership *self)
{
    for (size_t i = 0; i < ARRAY_LEN(self->held); i++)
        if (self->held[i] >= 0)
            close(self->held[i]);
    pthread_cond_destroy(&self->changed);
    pthread_mutex_destroy(&self->mutex);
    arena_fini(&self->others_texts);
    arena_fini(&self->texts);
    explicit_bzero(self, sizeof *self); /* the cookies */
    mem_free(self);
}

static struct membership *make_membership(const struct membership_setup *setup)
{
    struct membership *self = mem_alloc_zero(sizeof *self);

    pthread_mutex_init(&self->mutex, NULL);
    pthread_cond_init(&self->changed, NULL);
    self->held[0] = self->held[1] = -1;
    self->chore = (struct chore){.name = "membership", .run = membership_look, .context = self};
    self->monitor =
        (struct chore){.name = "etcd-monitor", .run = membership_monitor, .context = self};
    self->may_begin = !setup->others || !setup->others[0];
    self->setup = *setup;
    self->cookie = *setup->cookie;
    self->setup.cookie = &self->cookie;
    self->setup.directory = arena_copy(&self->texts, str_from_c(setup->directory)).data;
    self->setup.name = arena_copy(&self->texts, str_from_c(setup->name)).data;
    self->setup.host = arena_copy(&self->texts, str_from_c(setup->host)).data;
    member_url(setup->host, setup->port, self->url);
    snprintf(self->reason, sizeof self->reason, "etcd has not found a majority of its voters");
    membership_set_others(self, setup->others);
    return self;
}

static int start_threads(struct membership *self)
{
    int rc = chore_start(&self->monitor);

    if (rc == 0 && (rc = chore_start(&self->chore)) != 0)
        chore_stop(&self->monitor);
    return rc;
}

int membership_open(const struct membership_setup *setup, struct membership **out,
                    char error[MEMBER_ERROR_MAX])
{
    struct membership *self = make_membership(setup);
    int rc = hold_port(&self->held[0], &self->client_port);

    *out = NULL;
    if (rc == 0)
        rc = hold_port(&self->held[1], &self->peer_port);
    if (rc == 0)
        rc = make_files(self);
    fill_endpoints(self, setup->others);
    if (rc == 0)
        rc = start_threads(self);
    if (rc == 0) {
        *out = self;
        return 0;
    }
    snprintf(error, MEMBER_ERROR_MAX, "cannot prepare etcd for this node: %s", err_text(rc));
    membership_free(self);
    return rc;
}

/* ---- while it runs ---- */

bool membership_wait(struct membership *self, uint32_t timeout_ms, char error[MEMBER_ERROR_MAX])
{
    uint64_t until_ns = clock_mono_ns() + (uint64_t)timeout_ms * 1000000U;
    bool is_ready;
    bool has_time = true;

    pthread_mutex_lock(&self->mutex);
    while (!self->is_ready && has_time)
        has_time = thread_wait_until(&self->changed, &self->mutex, until_ns);
    is_ready = self->is_ready;
    snprintf(error, MEMBER_ERROR_MAX, "%s", self->reason);
    pthread_mutex_unlock(&self->mutex);
    return is_ready;
}

const struct membership_access *membership_access(const struct membership *self)
{
    return &self->access;
}

void membership_set_others(struct membership *self, const char *const *others)
{
    struct arena texts = {0};
    const char **copy;
    size_t count = 0;

    while (others && others[count])
        count++;
    copy = arena_take(&texts, (count + 1) * sizeof *copy);
    for (size_t i = 0; i < count; i++)
        copy[i] = arena_copy(&texts, str_from_c(others[i])).data;
    pthread_mutex_lock(&self->mutex);
    arena_fini(&self->others_texts);
    self->others_texts = texts;
    self->others = copy;
    pthread_mutex_unlock(&self->mutex);
}

void membership_go_alone(struct membership *self, const struct cookie *cookie)
{
    pthread_mutex_lock(&self->mutex);
    self->goes_alone = true;
    self->next_cookie = *cookie;
    self->is_ready = false;
    pthread_mutex_unlock(&self->mutex);
}
