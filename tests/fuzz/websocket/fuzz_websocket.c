/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the WebSocket transport, on top of one that plays the input in pieces. */
#include "base/err.h"
#include "base/mem.h"
#include "io/shard.h"
#include "io/transport.h"
#include "io/websocket.h"

struct player {
    struct transport transport;
    struct str input;
};

static long play(struct transport *transport, int fd, void *buffer, size_t capacity)
{
    struct str *input = &CONTAINER_OF(transport, struct player, transport)->input;
    size_t len = MIN(capacity, input->len);

    (void)fd;
    memcpy(buffer, input->data, len);
    *input = str_of(input->data + len, input->len - len);
    return len > 0 ? (long)len : ERR_EOF;
}

static ssize_t swallow(struct transport *transport, int fd, const struct iovec *runs, size_t count)
{
    (void)transport;
    (void)fd;
    return count > 0 ? (ssize_t)runs[0].iov_len : 0;
}

static const char *no_reason(const struct transport *transport)
{
    (void)transport;
    return NULL;
}

static void keep(struct transport *transport)
{
    (void)transport;
}

/* Returns a hash of the payload. */
static uint64_t run(struct str input, size_t piece, bool *is_refused)
{
    static const struct transport_ops ops = {
        .receive = play, .send = swallow, .why = no_reason, .free = keep};
    static const struct websocket_rules rules = {.path = "/ws",
                                                 .subprotocols = "v2 v1",
                                                 .origins = "http://a http://b",
                                                 .message_max_bytes = 5000,
                                                 .compresses = true,
                                                 .uses_http_auth = true};
    static struct shard shard;
    struct stream stream = {.shard = &shard};
    struct player player = {.transport.ops = &ops, .input = input};
    struct transport *websocket = websocket_transport_new(&player.transport, &rules);
    uint8_t *buffer = mem_alloc(piece);
    uint64_t hash = 1;
    long n;

    websocket->stream = &stream;
    do {
        n = websocket->ops->receive(websocket, -1, buffer, piece);
        for (long i = 0; i < n; i++)
            hash = hash * 31 + buffer[i];
        BUG_ON(websocket->ops->send(websocket, -1, NULL, 0) != 0, "control frames are not sent");
    } while (n > 0 || n == ERR_AGAIN);
    *is_refused = websocket->ops->why(websocket) != NULL;
    websocket->ops->free(websocket);
    mem_free(buffer);
    return hash;
}

/* wslay overlooks bad UTF-8 in the reason of a close frame that comes in small pieces. So one run alone may be refused,
 * but then behind all of the payload. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    bool is_refused[2];
    uint64_t whole = run(str_of(data, size), 6000, &is_refused[0]);
    uint64_t cut = run(str_of(data, size), 1 + size % 23, &is_refused[1]);

    BUG_ON(whole != cut && !(is_refused[0] && is_refused[1]), "the payload depends on the pieces");
    return 0;
}
