/* SPDX-License-Identifier: Apache-2.0 */
/* A closed end stays on the list until the turn ends, so that any event may close any end. */
#include "links/endpoint/remote_connection.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/table.h"

#include <stdio.h>

/* AMQP cannot pause one channel. A shared socket is read until its paused ends hold this much. */
#define EXCESS_BYTES_MAX (64U << 20)
/* RabbitMQ sends a backlog in small packets, and each read leads to a sync of the disk. So a shared socket that is busy
 * with deliveries rests after a small read. Busy means so many content frames in one period. */
#define BUSY_FRAMES 400U
#define BUSY_PERIOD_MS 100U
#define SMALL_READ_BYTES (32U * 1024U)
#define REST_MS 8U

struct channel_slot {
    struct remote_channel *channel; /* NULL while the slot waits for channel.close-ok */
    bool is_taken;
    bool has_answered; /* RabbitMQ repeats the close for a timeout, but allows only one answer. */
};

/* Owner: its ends. Thread: their shard. Freed by: free_if_unused. */
struct remote_connection {
    struct amqp_client client;
    struct end_site *site;
    struct list link;
    struct list channels;
    struct channel_slot *slots; /* Channel 1 has the first. */
    uint32_t slot_count;
    uint32_t slot_capacity;
    uint32_t taken_slots;
    uint32_t open_ends;
    uint64_t excess_bytes;
    struct timer rest;
    uint64_t period_ends_ms;
    uint32_t period_frames;
    bool is_busy;
    bool is_shared;
    bool is_blocked;
    bool is_full;
    bool is_closed;
    bool is_rabbitmq;
    bool is_tokkimq;
    bool refuses_queue_offsets;
    bool stores_amqp10;
    char cluster_name[CLUSTER_NAME_MAX + 1];
};

static struct remote_connection *connection_of(struct amqp_client *client)
{
    return CONTAINER_OF(client, struct remote_connection, client);
}

static struct remote_channel *channel_of(struct list *link)
{
    return CONTAINER_OF(link, struct remote_channel, link);
}

/* ---- channel numbers ---- */

static bool has_free_slot(const struct remote_connection *self)
{
    uint32_t most = self->client.address.channel_max;

    return self->taken_slots < (most != 0 ? most : UINT16_MAX);
}

static void connect_channel(struct remote_connection *self, struct remote_channel *channel)
{
    struct end *end = channel->end;
    uint32_t i = 0;

    while (i < self->slot_count && self->slots[i].is_taken)
        i++;
    ARRAY_RESERVE(self->slots, self->slot_capacity, i + 1, 1);
    self->slot_count = MAX(self->slot_count, i + 1);
    self->slots[i] = (struct channel_slot){.channel = channel, .is_taken = true};
    self->taken_slots++;
    channel->number = (uint16_t)(i + 1);
    memcpy(end->cluster_name, self->cluster_name, sizeof end->cluster_name);
    end->is_rabbitmq = self->is_rabbitmq;
    end->is_tokkimq = self->is_tokkimq;
    end->refuses_queue_offsets = self->refuses_queue_offsets;
    end->stores_amqp10 = self->stores_amqp10;
    end->is_blocked = self->is_blocked;
    end->is_full = self->is_full;
    channel->events->connected(channel);
}

static void free_slot(struct remote_connection *self, struct channel_slot *slot)
{
    *slot = (struct channel_slot){0};
    self->taken_slots--;
}

/* Returns NULL after it has failed the connection. */
static struct channel_slot *find_slot(struct remote_connection *self, uint16_t number)
{
    uint32_t i = self->is_shared ? number - 1U : 0;

    if (i < self->slot_count && self->slots[i].is_taken)
        return &self->slots[i];
    amqp_client_fail(&self->client, "the server uses channel %u, which is not open", number);
    return NULL;
}

/* ---- flow control ---- */

static void set_flow(struct remote_connection *self, bool is_blocked)
{
    bool is_full = is_blocked || self->client.socket.stream.out_bytes > END_BUFFER_BYTES;

    if (is_blocked == self->is_blocked && is_full == self->is_full)
        return;
    self->is_blocked = is_blocked;
    self->is_full = is_full;
    LIST_FOR_EACH (link, &self->channels) {
        channel_of(link)->end->is_blocked = is_blocked;
        end_set_full(channel_of(link)->end, is_full);
    }
}

static void on_sent(struct amqp_client *client)
{
    set_flow(connection_of(client), connection_of(client)->is_blocked);
}

void remote_channel_update_flow(struct remote_channel *channel)
{
    on_sent(channel->client);
}

uint64_t remote_channel_unsent_bytes(const struct remote_channel *channel)
{
    return channel->client->socket.stream.out_bytes / channel->connection->open_ends;
}

static void on_rested(struct timer *timer)
{
    struct remote_connection *self = CONTAINER_OF(timer, struct remote_connection, rest);

    client_reader_rest(&self->client.reader, false);
}

static void on_received(struct amqp_client *client, size_t bytes)
{
    struct remote_connection *self = connection_of(client);
    uint64_t now_ms = client->shard->now_ms;

    if (!self->is_shared) {
        struct remote_channel *channel = channel_of(self->channels.next);
        channel->events->received(channel);
        return;
    }
    if (now_ms >= self->period_ends_ms) {
        self->is_busy = self->period_frames >= BUSY_FRAMES;
        self->period_frames = 0;
        self->period_ends_ms = now_ms + BUSY_PERIOD_MS;
    }
    if (self->is_busy && bytes < SMALL_READ_BYTES) {
        timer_start(&client->shard->timers, &self->rest, now_ms + REST_MS);
        client_reader_rest(&client->reader, true);
    }
}

void remote_channel_update_pause(struct remote_channel *channel)
{
    struct remote_connection *self = channel->connection;
    bool is_paused = channel->end->is_paused && !channel->end->is_closed;

    if (!is_paused) {
        self->excess_bytes -= channel->excess_bytes;
        channel->excess_bytes = 0;
    }
    if (self->client.state == CLIENT_OPEN)
        client_reader_pause(&self->client.reader,
                            self->is_shared ? self->excess_bytes > EXCESS_BYTES_MAX : is_paused);
}

/* ---- events of the client ---- */

/* The queues of RabbitMQ refuse x-stream-offset from 3.10 on, if not earlier. */
static bool is_at_least_3_10(struct str version)
{
    uint64_t major;
    uint64_t minor;

    return text_to_number(text_cut(&version, '.'), UINT32_MAX, &major) &&
           text_to_number(text_cut(&version, '.'), UINT32_MAX, &minor) &&
           (major > 3 || (major == 3 && minor >= 10));
}

static void on_greeted(struct amqp_client *client, struct str properties)
{
    struct remote_connection *self = connection_of(client);
    struct str text;

    if (table_find_longstr(properties, STR("cluster_name"), &text))
        snprintf(self->cluster_name, sizeof self->cluster_name, "%.*s", STR_ARG(text));
    self->is_tokkimq = table_find_longstr(properties, STR("tokkimq_version"), &text);
    self->is_rabbitmq =
        self->is_tokkimq || (table_find_longstr(properties, STR("product"), &text) &&
                             str_equals(text, STR("RabbitMQ")));
    self->stores_amqp10 =
        self->is_tokkimq || (table_find_longstr(properties, STR("version"), &text) &&
                             !str_starts_with(text, STR("3.")));
    self->refuses_queue_offsets =
        self->is_rabbitmq &&
        (self->stores_amqp10 ||
         (table_find_longstr(properties, STR("version"), &text) && is_at_least_3_10(text)));
}

/* An end that finds no free channel gets another connection when its link tries again. */
static void on_opened(struct amqp_client *client)
{
    struct remote_connection *self = connection_of(client);

    LIST_FOR_EACH (link, &self->channels) {
        struct remote_channel *channel = channel_of(link);
        if (!has_free_slot(self))
            end_fail(channel->end, "the shared connection has reached channel_max");
        else if (!channel->end->is_closed)
            connect_channel(self, channel);
    }
}

/* A connection that is not shared outlives a channel only for that channel's heir. */
static void follow_close(struct remote_connection *self, struct channel_slot *slot, uint16_t number,
                         uint32_t method)
{
    if (method == AMQP_CHANNEL_CLOSE && !slot->has_answered) {
        slot->has_answered = true;
        amqp_client_send(&self->client, number, AMQP_CHANNEL_CLOSE_OK, NULL);
    } else if (method == AMQP_CHANNEL_CLOSE_OK) {
        free_slot(self, slot);
        if (!self->is_shared)
            connect_channel(self, channel_of(self->channels.next));
    }
}

static void on_method(struct amqp_client *client, uint16_t number, uint32_t method,
                      const union amqp_args *args)
{
    struct remote_connection *self = connection_of(client);
    struct channel_slot *slot;

    if (method == AMQP_CONNECTION_BLOCKED || method == AMQP_CONNECTION_UNBLOCKED) {
        set_flow(self, method == AMQP_CONNECTION_BLOCKED);
        return;
    }
    if (!(slot = find_slot(self, number)))
        return;
    if (slot->channel)
        slot->channel->events->method(slot->channel, number, method, args);
    else
        follow_close(self, slot, number, method);
}

static void on_content(struct amqp_client *client, const struct amqp_frame *frame)
{
    struct channel_slot *slot = find_slot(connection_of(client), frame->channel);
    struct remote_channel *channel = slot ? slot->channel : NULL;

    if (!channel)
        return;
    channel->connection->period_frames++;
    if (channel->end->is_paused) {
        channel->excess_bytes += frame->payload.len;
        channel->connection->excess_bytes += frame->payload.len;
        remote_channel_update_pause(channel);
    }
    channel->events->content(channel, frame);
}

static bool is_urgent(struct amqp_client *client, uint32_t method, const union amqp_args *args)
{
    struct remote_connection *self = connection_of(client);
    struct remote_channel *channel = channel_of(self->channels.next);

    return !self->is_shared && channel->events->is_urgent(channel, method, args);
}

static void on_failed(struct amqp_client *client, const char *reason)
{
    struct remote_connection *self = connection_of(client);

    list_remove(&self->link);
    if (!self->is_shared && strcmp(reason, "INTERNAL_ERROR") == 0) {
        struct remote_channel *channel = channel_of(self->channels.next);
        channel->events->crashed(channel, reason);
        return;
    }
    LIST_FOR_EACH (link, &self->channels)
        end_fail(channel_of(link)->end, "%s", reason);
}

static void free_if_unused(struct remote_connection *self)
{
    if (!self->is_closed || !list_is_empty(&self->channels))
        return;
    self->site->outside_ends--;
    mem_free(self->slots);
    mem_free(self);
}

static void on_closed(struct amqp_client *client)
{
    timer_stop(&client->shard->timers, &connection_of(client)->rest);
    connection_of(client)->is_closed = true;
    free_if_unused(connection_of(client));
}

/* ---- joining and leaving ---- */

static struct remote_connection *find_shared(struct end_site *site, uint64_t sharing_key)
{
    LIST_FOR_EACH (link, &site->remote_connections) {
        struct remote_connection *self = CONTAINER_OF(link, struct remote_connection, link);
        if (self->client.address.sharing_key == sharing_key && has_free_slot(self))
            return self;
    }
    return NULL;
}

static struct remote_connection *open_connection(const struct end *first,
                                                 const struct address *address, struct str title,
                                                 char why[END_ERROR_MAX])
{
    static const struct amqp_client_events events = {
        .greeted = on_greeted,
        .opened = on_opened,
        .method = on_method,
        .content = on_content,
        .is_urgent = is_urgent,
        .received = on_received,
        .sent = on_sent,
        .failed = on_failed,
        .closed = on_closed,
    };
    struct remote_connection *self = mem_alloc_zero(sizeof *self);
    struct end_site *site = first->owner.site;

    self->site = site;
    self->is_shared = address->sharing_key != 0;
    timer_init(&self->rest, on_rested);
    list_init(&self->link);
    list_init(&self->channels);
    if (amqp_client_start(&self->client, end_spool_account(first), address, title, &events, why) !=
        0) {
        mem_free(self);
        return NULL;
    }
    if (self->is_shared)
        list_push_back(&site->remote_connections, &self->link);
    site->outside_ends++;
    return self;
}

static void attach(struct remote_connection *self, struct remote_channel *channel)
{
    channel->connection = self;
    channel->client = &self->client;
    list_push_back(&self->channels, &channel->link);
    self->open_ends++;
    if (self->client.state == CLIENT_OPEN)
        connect_channel(self, channel);
}

bool remote_channel_join(struct remote_channel *channel, const struct address *address,
                         struct str title, char why[END_ERROR_MAX])
{
    struct end_site *site = channel->end->owner.site;
    struct remote_connection *self = find_shared(site, address->sharing_key);

    if (!self && !(self = open_connection(channel->end, address, title, why)))
        return false;
    attach(self, channel);
    return true;
}

/* The events of a connection that is not shared go to the first channel of its list. */
void remote_channel_inherit(struct remote_channel *heir, const struct remote_channel *channel)
{
    struct remote_connection *self = channel->connection;

    heir->connection = self;
    heir->client = &self->client;
    list_push_front(&self->channels, &heir->link);
    self->open_ends++;
}

/* The crashed client keeps its address until the turn ends, and then frees its connection. */
bool remote_channel_reconnect(struct remote_channel *channel, char why[END_ERROR_MAX])
{
    const struct amqp_client *crashed = channel->client;
    struct remote_connection *self =
        open_connection(channel->end, &crashed->address, crashed->title, why);

    if (!self)
        return false;
    list_remove(&channel->link);
    channel->number = 0;
    channel->excess_bytes = 0;
    attach(self, channel);
    return true;
}

static void on_left(struct deferred *work, struct shard *shard)
{
    struct remote_channel *channel = CONTAINER_OF(work, struct remote_channel, leaving);
    struct remote_connection *self = channel->connection;

    (void)shard;
    list_remove(&channel->link);
    channel->events->left(channel);
    free_if_unused(self);
}

void remote_channel_leave(struct remote_channel *channel)
{
    const struct amqp_channel_close close = {.reply_code = AMQP_REPLY_SUCCESS};
    struct remote_connection *self = channel->connection;

    remote_channel_update_pause(channel);
    shard_defer(self->client.shard, &channel->leaving, on_left);
    if (--self->open_ends == 0) {
        list_remove(&self->link);
        amqp_client_close(&self->client);
    } else if (channel->needs_close && self->client.state == CLIENT_OPEN) {
        self->slots[channel->number - 1].channel = NULL;
        amqp_client_send(&self->client, channel->number, AMQP_CHANNEL_CLOSE, &close);
    } else if (channel->number != 0) {
        free_slot(self, &self->slots[channel->number - 1]);
    }
}
