/* SPDX-License-Identifier: Apache-2.0 */
/* A client moves to another shard before it logs in. */
#include "proto/client_internal.h"

#include "base/mem.h"
#include "broker/node/connections.h"
#include "broker/session/mail.h"
#include "io/transport.h"

/* What a client takes along beside itself. */
struct luggage {
    struct client *client;
    int fd;
    struct transport *transport; /* or NULL */
    uint8_t *input;
    uint32_t input_len;
    uint64_t login_due_ms;
};

void client_move(struct client *client, uint16_t shard)
{
    client->is_moving = true;
    client->move_to = shard;
    client_schedule(client);
}

static void arrive(struct broker_shard *there, void *moving)
{
    struct luggage *luggage = moving;
    struct client *client = luggage->client;
    int rc = stream_attach(&client->stream, there->shard, luggage->fd, luggage->transport);

    client->broker = there;
    there->other_bytes += client->backlog.end;
    input_attach(&client->input, there->shard, luggage->input, luggage->input_len);
    timer_start(&there->shard->timers, &client->timer, luggage->login_due_ms);
    mem_free(luggage);
    broker_add_connection(there, &client->base);
    if (rc != 0)
        client_drop(client);
    client_schedule(client);
}

void client_move_now(struct client *client)
{
    struct broker_shard *here = client->broker;
    struct luggage *luggage;

    client->is_moving = false;
    /* This turn's send is over, and a handshake alone does not fill a socket. */
    if (client->stream.fd == -1 || stream_holds_output(&client->stream)) {
        client_close_for(client, LOG_ERROR, "the client does not read during its handshake");
        return;
    }
    luggage = mem_alloc(sizeof *luggage);
    *luggage = (struct luggage){.client = client, .login_due_ms = client->timer.due_ms};
    luggage->input = input_detach(&client->input, here->shard, &luggage->input_len);
    luggage->fd = stream_detach(&client->stream, &luggage->transport);
    here->other_bytes -= client->backlog.end;
    timer_stop(&here->shard->timers, &client->timer);
    broker_lend_connection(here, &client->base);
    broker_move(here, client->move_to, luggage, arrive);
}
