/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the remote ends of a shovel: the input is what a server sends over a socket. */
#include "../idle_shard.h"
#include "broker/state/memory_use.h"
#include "core/table.h"
#include "io/dial.h"
#include "links/client/address.h"
#include "links/endpoint/end.h"

#include <sys/socket.h>
#include <unistd.h>
#include <zlib.h>

/* Bits of the first byte. Pieces of input follow, each behind its length. An empty piece stalls a source, or resumes it. */
enum {
    IS_SOURCE = 1,
    IS_AMQP10 = 2,
    HAS_COMMAND_CHANNEL = 4,
    IS_STREAM = 8,
    OWNS_QUEUE = 16,
    IS_NO_ACK = 32
};

/* This allows two stalls, which keeps each input fast. */
#define AHEAD_MAX_MS 12000U

static dial_done *dialled;
static struct end *end; /* NULL: closed */
static void *dial_context;

/* These two take the place of io/dial.c. */
struct dial *dial_start(struct shard *here, struct str host, uint16_t port, uint32_t timeout_ms,
                        enum descriptor_user user, dial_done *done, void *context)
{
    (void)user;
    (void)here, (void)host, (void)port, (void)timeout_ms;
    dialled = done;
    return dial_context = context;
}

void dial_give_up(struct dial *dial)
{
    (void)dial;
}

/* This replaces the function of zlib. A chunk with the checksum 0 is intact, so changes reach its entries. */
uLong crc32_z(uLong crc, const Bytef *buf, z_size_t len)
{
    (void)crc, (void)buf, (void)len;
    return 0;
}

/* ---- the owner of the end ---- */

static void on_delivered(void *context, struct parcel *parcel, uint64_t tag)
{
    const struct message_draft *message = &parcel->message;

    *(uint64_t *)context = str_hash(message->body, str_hash(message->properties, 0));
    BUG_ON(message->exchange.len > UINT8_MAX || message->routing_key.len > UINT8_MAX,
           "a name is too long");
    if (tag % 2 == 0)
        end->ops->settle(end, tag, true, QUEUE_SETTLE_ACK);
}

static void on_confirmed(void *context, uint64_t number, bool multiple, enum queue_settle_how how)
{
    (void)context, (void)number, (void)multiple, (void)how;
    BUG_ON(!end, "a closed end confirms");
}

static void on_flow(void *context)
{
    (void)context;
}

static void on_stuck(void *context, const char *reason)
{
    *(uint64_t *)context = strlen(reason);
}

static void on_failed(void *context, struct end *failed, const char *reason)
{
    BUG_ON(!end, "a closed end fails");
    on_stuck(context, reason);
    end_close(failed);
    end = NULL;
}

static void publish_some(void *context, const struct end_reply *reply)
{
    static const char several_frames[40000];
    struct parcel parcel = {.message = {STR("x"), STR("key"), STR("\0\0"), STR("")}};

    (void)context, (void)reply;
    for (int i = 0; i < 3 && end; i++) {
        parcel.message.body = i == 1 ? str_of(several_frames, sizeof several_frames) : STR("body");
        end->ops->publish(end, &parcel);
    }
}

static void open_end(struct end_site *site, uint8_t mode)
{
    static const struct end_events of_source = {
        .delivered = on_delivered, .flow = on_flow, .failed = on_failed, .stuck = on_stuck};
    static const struct end_events of_destination = {
        .confirmed = on_confirmed, .flow = on_flow, .failed = on_failed};
    static uint64_t sink;
    const struct end_owner owner = {site, mode & IS_SOURCE ? &of_source : &of_destination, &sink,
                                    NULL};
    struct address address;
    char why[END_ERROR_MAX];

    BUG_ON(address_parse(STR("amqp://u:p@host"), &address, why) != 0, "%s", why);
    address.has_command_channel = mode & HAS_COMMAND_CHANNEL;
    if ((mode & IS_STREAM) && (mode & IS_SOURCE))
        end = end_open_stream(&owner, &address, why);
    else
        end = mode & IS_AMQP10 ? end_open_amqp10(&owner, &address, STR("t"), STR(""), why)
                               : end_open_remote(&owner, &address, STR("t"), why);
    if (!(mode & IS_AMQP10))
        end_ensure(end, AMQP_QUEUE_DECLARE, &(struct amqp_queue_declare){0}, NULL);
    if (!(mode & IS_SOURCE)) {
        end_ask(end, AMQP_CONFIRM_SELECT, &(struct amqp_confirm_select){0}, publish_some);
        return;
    }
    end->owns_queue = mode & OWNS_QUEUE;
    end->urgency = end->owns_queue ? END_URGENT_ALL : END_URGENT_NOTHING;
    end_ask(end, AMQP_BASIC_QOS, &(struct amqp_basic_qos){.prefetch_count = 5}, NULL);
    end_ask(end, AMQP_BASIC_CONSUME, &(struct amqp_basic_consume){.no_ack = mode & IS_NO_ACK},
            NULL);
}

/* ---- a shard without a broker ---- */

static struct end_site *the_site(void)
{
    static struct limits limits = {.message_max_bytes = 1000, .memory_bytes = 1U << 30};
    static struct node node = {.limits = &limits};
    static struct broker_shard broker = {.node = &node};
    static struct spool_space space;
    static struct end_site site = {.broker = &broker,
                                   .spools = {.broker = &broker, .space = &space}};

    broker.shard = idle_shard();
    if (!node.shards)
        memory_use_node_init(&node);
    node.shards = broker.shard->set;
    timer_wheel_init(&broker.shard->timers, broker.shard->now_ms);
    list_init(&site.stream_connections);
    list_init(&site.remote_connections);
    return &site;
}

/* Lets enough time pass for a spool to begin, or to be replayed. */
static void toggle_stall(struct shard *shard, uint64_t *ahead_ms)
{
    end_pause(end, !end->is_paused);
    for (int i = 0; i < 3; i++) {
        *ahead_ms += 1000;
        timer_wheel_advance(&shard->timers, shard->now_ms + *ahead_ms);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct end_site *site = the_site();
    struct cursor in = cursor_of(data, size);
    uint64_t ahead_ms = 0;
    int fds[2];

    BUG_ON(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == -1, "no sockets");
    open_end(site, cursor_u8(&in));
    dialled(dial_context, fds[0]);
    while (end && !in.failed && cursor_left(&in) > 0) {
        struct str piece = cursor_shortstr(&in);
        if (piece.len == 0 && ahead_ms < AHEAD_MAX_MS && end->is_open &&
            end->owner.events->delivered)
            toggle_stall(site->broker->shard, &ahead_ms);
        (void)send(fds[1], piece.data, piece.len, MSG_NOSIGNAL);
        shard_step(site->broker->shard);
    }
    if (end)
        end_close(end);
    end = NULL;
    close(fds[1]);
    for (int turns = 0; site->outside_ends > 0; turns++) {
        BUG_ON(turns > 10, "the end is not freed");
        shard_step(site->broker->shard);
    }
    BUG_ON(site->spools.space->memory_bytes != 0, "a spool is not freed");
    return 0;
}
