/* SPDX-License-Identifier: Apache-2.0 */
/* The client side of epmd's protocol, and the choice between registering and serving. */
#include "cluster/net/port_mapper.h"

#include "base/chore.h"
#include "base/config/node_place.h"
#include "base/connect_race.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/net/epmd_server.h"
#include "io/listener.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define EPMD_USUAL_PORT 4369U
/* So that a RabbitMQ on the same machine can still register as "rabbit", and is never taken for one of ours. */
#define NAME_PREFIX STR("tokkimq:")
#define HIDDEN_NODE 72U
#define ERLANG_VERSION 5U /* the last one that gets EPMD_REGISTERED as its answer */
#define ANSWER_MS 1000U
#define RETRY_MS 500U

struct port_mapper {
    struct chore chore;
    char address[ADDRESS_TEXT_MAX]; /* "": all */
    struct str entry;
    uint8_t entry_bytes[EPMD_MESSAGE_MAX];
    bool has_warned;
};

static uint16_t port_in(const char *variable, uint16_t otherwise)
{
    const char *text = getenv(variable);
    unsigned long port = text ? strtoul(text, NULL, 10) : 0;

    return port > 0 && port <= UINT16_MAX ? (uint16_t)port : otherwise;
}

uint16_t port_mapper_port(void)
{
    return port_in("ERL_EPMD_PORT", EPMD_USUAL_PORT);
}

/* ---- requests ---- */

/* Returns a socket that blocks, or -errno. */
static int connect_to_epmd(const char *host)
{
    return socket_make_blocking(race_connect(host, port_mapper_port(), ANSWER_MS, DESCRIPTOR_OWN),
                                ANSWER_MS);
}

/* Both answers begin with type:8 result:8 number:16. False: refused, or no such answer. */
static bool ask(int fd, enum epmd_message type, struct str body, enum epmd_message expected,
                uint16_t *number)
{
    uint8_t bytes[EPMD_MESSAGE_MAX];
    struct writer out = writer_of(bytes, sizeof bytes);
    struct cursor in;

    writer_u16(&out, (uint16_t)(1 + body.len));
    writer_u8(&out, (uint8_t)type);
    writer_str(&out, body);
    if (out.failed || send(fd, bytes, writer_len(&out), MSG_NOSIGNAL) < 0 ||
        recv(fd, bytes, 4, MSG_WAITALL) != 4)
        return false;
    in = cursor_of(bytes, 4);
    if (cursor_u8(&in) != expected || cursor_u8(&in) != 0)
        return false;
    *number = cursor_u16(&in);
    return true;
}

uint16_t port_mapper_find(const char *node_name)
{
    uint16_t port = port_in("RABBITMQ_DIST_PORT", DOOR_USUAL_PORT);
    int fd = connect_to_epmd(node_name_host(node_name));
    char name[EPMD_MESSAGE_MAX];

    if (fd < 0)
        return port;
    snprintf(name, sizeof name, "%.*s%s", STR_ARG(NAME_PREFIX), node_name);
    (void)ask(fd, EPMD_FIND, str_from_c(name), EPMD_FOUND, &port);
    close(fd);
    return port;
}

/* ---- staying registered ---- */

/* Until the other end goes away. Takes `fd`. */
static bool hold_registration(const struct port_mapper *self, int fd)
{
    struct pollfd ends[] = {{fd, POLLIN, 0}, {self->chore.stopping, POLLIN, 0}};
    uint16_t creation;
    bool is_registered = ask(fd, EPMD_REGISTER, self->entry, EPMD_REGISTERED, &creation);

    if (is_registered) {
        log_info("registered with the port mapper (epmd)", "port=%u", port_mapper_port());
        (void)poll(ends, ARRAY_LEN(ends), -1);
    }
    close(fd);
    return is_registered;
}

static bool serve(const struct port_mapper *self)
{
    uint16_t port;
    int listener;
    bool listens;

    if (listener_open_socket(self->address[0] ? self->address : NULL, port_mapper_port(), NULL,
                             &listener, &port) != 0)
        return false;
    listens = listen(listener, SOMAXCONN) == 0;
    if (listens) {
        log_info("port mapper (epmd) started", "port=%u", port);
        epmd_serve(listener, port, self->entry, self->chore.stopping);
    }
    close(listener);
    return listens;
}

static uint32_t stay_registered(void *context)
{
    struct port_mapper *self = context;
    int fd = connect_to_epmd(self->address[0] ? self->address : "127.0.0.1");
    bool has_worked = fd >= 0 ? hold_registration(self, fd) : serve(self);

    if (!has_worked && !self->has_warned)
        log_warn("cannot register with the port mapper (epmd), will retry: other machines need "
                 "RABBITMQ_DIST_PORT to find this node",
                 "port=%u", port_mapper_port());
    self->has_warned = !has_worked;
    return RETRY_MS;
}

static void write_entry(struct port_mapper *self, struct str name, uint16_t port)
{
    struct writer out = writer_of(self->entry_bytes, sizeof self->entry_bytes);

    writer_u16(&out, port);
    writer_u8(&out, HIDDEN_NODE);
    writer_u8(&out, 0); /* TCP */
    writer_u16(&out, ERLANG_VERSION);
    writer_u16(&out, ERLANG_VERSION);
    writer_u16(&out, (uint16_t)(NAME_PREFIX.len + name.len));
    writer_str(&out, NAME_PREFIX);
    writer_str(&out, name);
    writer_u16(&out, 0);
    self->entry = str_of(out.start, writer_len(&out));
}

struct port_mapper *port_mapper_start(const char *node_name, const char *address, uint16_t port)
{
    struct port_mapper *self = mem_alloc_zero(sizeof *self);
    int rc;

    self->chore = (struct chore){.name = "port-mapper", .run = stay_registered, .context = self};
    snprintf(self->address, sizeof self->address, "%s", address ? address : "");
    write_entry(self, str_from_c(node_name), port);
    rc = chore_start(&self->chore);
    if (rc == 0)
        return self;
    log_warn("cannot start the port mapper (epmd); other machines need RABBITMQ_DIST_PORT to find "
             "this node until it is restarted",
             "error='%s'", err_text(rc));
    mem_free(self);
    return NULL;
}

void port_mapper_stop(struct port_mapper *self)
{
    if (!self)
        return;
    chore_stop(&self->chore);
    mem_free(self);
}
