/* SPDX-License-Identifier: Apache-2.0 */
/* The least that a broker must do for clients that send one message at a time: it receives and sends the same packets as a
 * broker, and keeps nothing. bench/everyday measures it as the floor of the kernel's cost. It trusts its clients.
 *
 * usage: bench-relay PORT [poll | sync]
 *
 * With "poll" it never sleeps, which gives the highest rate for a single client. With "sync" it delivers nothing, and confirms
 * each message when it has written and synced a block in the current directory. */
#include "base/cursor.h"
#include "base/mem.h"
#include "base/ring.h"
#include "io/listener.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#define METHOD(class, method) ((uint32_t)(class) << 16 | (method))
#define BUFFER_BYTES 8192U
#define FRAME_OVERHEAD 8U
#define BLOCK_BYTES 4096U

/* A publisher with one unconfirmed message, or a consumer with a prefetch of 1. */
struct peer {
    int fd;
    bool is_greeted;
    uint64_t number;        /* of its last publish or delivery */
    struct peer *publisher; /* of the message that it has to acknowledge */
    size_t content_len;     /* of its message, which waits in `content` */
    size_t input_len;
    uint8_t content[BUFFER_BYTES];
    uint8_t input[BUFFER_BYTES];
};

struct relay {
    struct ring messages;  /* of publishers whose message waits */
    struct ring consumers; /* that have room */
    int file;              /* for "sync"; otherwise -1 */
};

static void send_method(const struct peer *peer, uint16_t channel, uint32_t id,
                        struct str arguments, struct str content)
{
    uint8_t bytes[2 * BUFFER_BYTES];
    struct writer w = writer_of(bytes, sizeof bytes);

    writer_u8(&w, 1);
    writer_u16(&w, channel);
    writer_u32(&w, (uint32_t)(4 + arguments.len));
    writer_u32(&w, id);
    writer_str(&w, arguments);
    writer_u8(&w, 0xCE);
    writer_str(&w, content);
    (void)send(peer->fd, bytes, writer_len(&w), MSG_NOSIGNAL);
}

static struct peer *take(struct ring *ring)
{
    struct peer *peer = *RING_AT(ring, struct peer *, 0);

    ring_pop(ring);
    return peer;
}

static void deliver(struct relay *relay)
{
    while (relay->messages.count > 0 && relay->consumers.count > 0) {
        struct peer *consumer = take(&relay->consumers);
        uint8_t arguments[] = "\1c12345678\0\6direct\1q";
        consumer->publisher = take(&relay->messages);
        store_u64(arguments + 2, ++consumer->number);
        send_method(consumer, 1, METHOD(60, 60), str_of(arguments, sizeof arguments - 1),
                    str_of(consumer->publisher->content, consumer->publisher->content_len));
    }
}

static void confirm(const struct peer *publisher)
{
    uint8_t arguments[9] = {0};

    store_u64(arguments, publisher->number);
    send_method(publisher, 1, METHOD(60, 80), str_of(arguments, sizeof arguments), STR(""));
}

/* The block has been written before, so the file system has nothing of its own to sync. */
static void store_and_confirm(const struct relay *relay, const struct peer *publisher)
{
    alignas(BLOCK_BYTES) uint8_t block[BLOCK_BYTES];

    memcpy(block, publisher->content, sizeof block);
    if (pwrite(relay->file, block, sizeof block, 0) != sizeof block || fdatasync(relay->file) != 0)
        abort();
    confirm(publisher);
}

/* The answer to most requests is the next method of their class. */
static void answer(const struct peer *peer, uint16_t channel, uint32_t id)
{
    struct str arguments = STR("");

    if (id == METHOD(10, 31))
        return;
    if (id == METHOD(10, 11)) {
        send_method(peer, 0, METHOD(10, 30), STR("\0\1\0\2\0\0\0\0"), STR(""));
        return;
    }
    if (id == METHOD(10, 40))
        arguments = STR("\0");
    else if (id == METHOD(20, 10))
        arguments = STR("\0\0\0\0");
    else if (id == METHOD(50, 10))
        arguments = STR("\1q\0\0\0\0\0\0\0\0");
    else if (id == METHOD(60, 20) || id == METHOD(60, 30))
        arguments = STR("\1c");
    send_method(peer, channel, id + 1, arguments, STR(""));
}

static void on_frame(struct relay *relay, struct peer *peer, const uint8_t *frame, size_t size)
{
    uint32_t id = frame[0] == 1 ? load_u32(frame + 7) : 0;

    if (frame[0] == 2 || frame[0] == 3) {
        memcpy(peer->content + peer->content_len, frame, size);
        peer->content_len += size;
        if (frame[0] == 3 && relay->file != -1)
            store_and_confirm(relay, peer);
        else if (frame[0] == 3)
            *RING_PUSH(&relay->messages, struct peer *) = peer;
    } else if (id == METHOD(60, 40)) {
        peer->number++;
        peer->content_len = 0;
    } else if (id == METHOD(60, 80)) {
        confirm(peer->publisher);
    } else if (id != 0) {
        answer(peer, load_u16(frame + 1), id);
    }
    if (id == METHOD(60, 80) || id == METHOD(60, 20))
        *RING_PUSH(&relay->consumers, struct peer *) = peer;
}

/* A peer that has gone is not freed if the rings may name it. */
static void on_readable(struct relay *relay, struct peer *peer)
{
    ssize_t n = recv(peer->fd, peer->input + peer->input_len, BUFFER_BYTES - peer->input_len, 0);
    size_t at = 0;

    if (n <= 0) {
        (void)close(peer->fd);
        peer->fd = -1;
        if (relay->file != -1)
            mem_free(peer);
        return;
    }
    peer->input_len += (size_t)n;
    if (!peer->is_greeted) {
        send_method(peer, 0, METHOD(10, 10), STR("\0\11\0\0\0\0\0\0\0\5PLAIN\0\0\0\5en_US"),
                    STR(""));
        peer->is_greeted = true;
        at = peer->input_len;
    }
    while (peer->input_len - at >= FRAME_OVERHEAD &&
           peer->input_len - at >= FRAME_OVERHEAD + load_u32(peer->input + at + 3)) {
        size_t size = FRAME_OVERHEAD + load_u32(peer->input + at + 3);
        on_frame(relay, peer, peer->input + at, size);
        at += size;
    }
    peer->input_len -= at;
    memmove(peer->input, peer->input + at, peer->input_len);
    deliver(relay);
}

static void watch(int epoll_fd, int fd, struct peer *peer)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = peer};

    if (epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) != 0)
        abort();
}

static void on_acceptable(int epoll_fd, int listener)
{
    const int on = 1;
    int fd = accept(listener, NULL, NULL);
    struct peer *peer;

    if (fd < 0)
        return;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    peer = mem_alloc_zero(sizeof *peer);
    peer->fd = fd;
    watch(epoll_fd, fd, peer);
}

int main(int count, char **words)
{
    struct relay relay = {.file = -1};
    struct epoll_event events[256];
    int epoll_fd = epoll_create1(0);
    uint16_t port = count >= 2 ? (uint16_t)strtoul(words[1], NULL, 10) : 0;
    int timeout_ms = count == 3 && strcmp(words[2], "poll") == 0 ? 0 : -1;
    int listener;

    if (port == 0 || listener_open_socket("127.0.0.1", port, NULL, &listener, &port) != 0 ||
        listen(listener, 1024) != 0) {
        (void)fprintf(stderr, "usage: bench-relay PORT [poll | sync], with a port that is free\n");
        return 2;
    }
    if (count == 3 && strcmp(words[2], "sync") == 0) {
        relay.file = open(".", O_TMPFILE | O_WRONLY | O_DIRECT | O_CLOEXEC, 0600);
        if (relay.file == -1) {
            perror("bench-relay: cannot make a file in the current directory");
            return 1;
        }
    }
    watch(epoll_fd, listener, NULL);
    for (;;) {
        int ready = epoll_wait(epoll_fd, events, (int)ARRAY_LEN(events), timeout_ms);
        for (int i = 0; i < ready; i++) {
            if (events[i].data.ptr)
                on_readable(&relay, events[i].data.ptr);
            else
                on_acceptable(epoll_fd, listener);
        }
    }
}
