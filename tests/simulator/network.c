/* SPDX-License-Identifier: Apache-2.0 */
/* Connections between machines. As with TCP, bytes keep their order, and are lost only together with their connection.
 *
 *     node ==== socket pair ==== pipe ==== socket pair ==== node                                                      */
#include "simulator.h"

#include "base/mem.h"
#include "io/dial.h"
#include "proto/peer/peers.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

STAND_IN(dial_start);
STAND_IN(dial_give_up);

struct dial {
    struct list link;
    struct machine *from;
    struct machine *to;
    dial_done *done;
    void *context;
};

struct pipe {
    struct list link;
    struct machine *machines[2];
    int fds[2];
};

static bool can_reach(const struct machine *from, const struct machine *to)
{
    return !from->is_isolated && !to->is_isolated &&
           !from->world->network.is_cut[from->index][to->index];
}

/* ---- pipes ---- */

/* Returns the machine's socket. */
static int pipe_attach(struct pipe *pipe, unsigned side, struct machine *machine)
{
    int pair[2];

    BUG_ON(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == -1, "errno %d", errno);
    pipe->machines[side] = machine;
    pipe->fds[side] = pair[0];
    return pair[1];
}

static void pipe_free(struct pipe *pipe)
{
    list_remove(&pipe->link);
    close(pipe->fds[0]);
    close(pipe->fds[1]);
    mem_free(pipe);
}

/* False: one side has closed it. */
static bool pipe_carry(struct world *world, const struct pipe *pipe, unsigned side)
{
    char bytes[4096];
    size_t most =
        world->is_calm || world_roll(world, 4) > 0 ? sizeof bytes : 1 + world_roll(world, 40);
    ssize_t n;

    if (!can_reach(pipe->machines[side], pipe->machines[!side]) ||
        (!world->is_calm && world_roll(world, 3) == 0))
        return true;
    n = recv(pipe->fds[side], bytes, most, 0);
    if (n <= 0)
        return n == -1 && errno == EAGAIN;
    return send(pipe->fds[!side], bytes, (size_t)n, 0) == n;
}

void network_reset(struct machine *machine)
{
    LIST_FOR_EACH_SAFE (link, &machine->world->network.pipes) {
        struct pipe *pipe = CONTAINER_OF(link, struct pipe, link);
        if (pipe->machines[0] == machine || pipe->machines[1] == machine)
            pipe_free(pipe);
    }
}

/* ---- dials ---- */

struct dial *__wrap_dial_start(struct shard *here, struct str host, uint16_t port,
                               uint32_t timeout_ms, enum descriptor_user user, dial_done *done,
                               void *context)
{
    struct machine *machines = current_world->machines;
    struct dial *dial = mem_alloc(sizeof *dial);

    (void)timeout_ms;
    (void)user;
    (void)host;
    *dial = (struct dial){.from = &machines[broker_of(here)->node->home],
                          .to = &machines[port],
                          .done = done,
                          .context = context};
    list_push_back(&current_world->network.dials, &dial->link);
    return dial;
}

void __wrap_dial_give_up(struct dial *dial)
{
    list_remove(&dial->link);
    mem_free(dial);
}

static int dial_connect(struct network *network, const struct dial *dial)
{
    struct pipe *pipe;

    if (!can_reach(dial->from, dial->to) || !can_reach(dial->to, dial->from))
        return -ETIMEDOUT;
    if (!dial->to->node)
        return -ECONNREFUSED;
    pipe = mem_alloc(sizeof *pipe);
    list_push_back(&network->pipes, &pipe->link);
    peer_accept(dial->to->node, pipe_attach(pipe, 1, dial->to));
    return pipe_attach(pipe, 0, dial->from);
}

void network_step(struct world *world)
{
    struct list *first;

    while ((first = list_pop_front(&world->network.dials))) {
        struct dial *dial = CONTAINER_OF(first, struct dial, link);
        int fd = dial_connect(&world->network, dial);
        (void)machine_enter(dial->from, node_link_shard(dial->from->node));
        dial->done(dial->context, fd);
        mem_free(dial);
    }
    LIST_FOR_EACH_SAFE (link, &world->network.pipes) {
        struct pipe *pipe = CONTAINER_OF(link, struct pipe, link);
        if (!pipe_carry(world, pipe, 0) || !pipe_carry(world, pipe, 1))
            pipe_free(pipe);
    }
}
