/* SPDX-License-Identifier: Apache-2.0 */
/* Reading and writing frames is the same at both ends of a link. */
#include "proto/peer/link.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/state/peers.h"
#include "io/shard.h"
#include "io/tls.h"
#include "io/transport.h"
#include "proto/peer/links_internal.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

/* A node says something each second; after this silence it is down. */
#define BEAT_MS 1000U
#define SILENCE_MS 5000U

/* Of the socket. The kernel would let them grow to megabytes, and places for consumers wait behind the publishes in there. */
#define BUFFER_BYTES (256 * 1024)

/* At once: so the smallest messages do not overflow a mailbox. */
#define READ_BYTES (128U * 1024U)

/* ---- the end ---- */

void link_pieces_free(struct shard *shard, struct link_pieces *pieces)
{
    for (uint32_t i = 0; i < pieces->chunk_count; i++)
        block_unref(shard, pieces->chunks[i].block, 1);
    if (pieces->image)
        block_unref(shard, pieces->image, 1);
    mem_free(pieces->chunks);
    *pieces = (struct link_pieces){0};
}

void link_close(struct peer_link *link, const char *why)
{
    const struct link_end *end = link->end;
    const struct transport *transport = link->stream.transport;
    const char *reason = transport ? transport->ops->why(transport) : NULL;

    if (!end)
        return;
    link->was_turned_away = tls_is_protocol_refused(&link->stream);
    if (link->was_turned_away)
        log_debug("inter-node connection refused: the remote node is stopped", "%s", "");
    else if (reason)
        log_warn_rarely(
            "inter-node connection failed; check the network and that the cookies match",
            "error='%s'", reason);
    else if (why && !link->is_greeted) /* strangers must not fill the log */
        log_warn_rarely(
            "inter-node connection failed; check the network and that the cookies match",
            "error='%s'", why);
    else if (why)
        log_info("inter-node connection closed", "reason='%s'", why);
    link->end = NULL;
    stream_shutdown(&link->stream);
    stream_close(&link->stream);
    link_pieces_free(link->stream.shard, &link->pieces);
    if (!link->is_parsing)
        input_fini(&link->input, link->stream.shard);
    end->lost(link);
}

/* ---- input ---- */

static enum link_progress greet(struct peer_link *link, enum peer_frame type, struct cursor *in)
{
    struct peer_hello hello;

    if (type != PEER_HELLO || peer_hello_read(in, &hello) != 0 ||
        hello.highest < PEER_VERSION_LOWEST || hello.lowest > PEER_VERSION_HIGHEST)
        return LINK_BROKEN;
    if (hello.has_history && hello.history != atomic_load(&link->links->node->peers.history)) {
        log_warn_rarely(
            "SPLIT CLUSTER: refusing to connect to a node of another cluster generation",
            "node='%.*s' see='rabbitmqctl cluster_status'", STR_ARG(hello.name));
        return LINK_BROKEN;
    }
    link->is_greeted = true;
    link->version = (uint16_t)MIN((unsigned)hello.highest, PEER_VERSION_HIGHEST);
    link->start = hello.start;
    link->home = hello.home;
    return link->end->greeted(link, &hello);
}

static enum link_progress take_beat(const struct peer_link *link, struct cursor *in)
{
    struct peer_note note;

    if (peer_note_read(in, &note) == 0 && note.number != 0)
        peer_set_clock(link->links->node, link->home,
                       &(struct peer_time){.run = link->start,
                                           .mono_ms = (uint64_t)note.consumer << 32 | note.count,
                                           .wall_ms = note.number});
    return LINK_TAKEN;
}

static enum link_progress take_frame(struct peer_link *link, enum peer_frame type,
                                     struct cursor *in)
{
    if (UNLIKELY(!link->is_greeted))
        return greet(link, type, in);
    if (type == PEER_BEAT)
        return take_beat(link, in);
    if (type == PEER_PIECE)
        return link_add_piece(link, in);
    return link->end->frame(link, type, in);
}

/* Handle what is there frame by frame. */
static HOT void parse(struct peer_link *link)
{
    struct input *input = &link->input;
    enum link_progress progress = LINK_TAKEN;

    while (progress == LINK_TAKEN && input->end - input->start >= PEER_FRAME_HEADER) {
        const uint8_t *frame = input->block->data + input->start;
        uint32_t length = load_u32(frame);
        struct cursor in;
        if (length == 0 || length > PEER_FRAME_MAX) {
            progress = LINK_BROKEN;
            break;
        }
        if (input->end - input->start < length + 4)
            break;
        in = cursor_of(frame + PEER_FRAME_HEADER, length - 1);
        progress = take_frame(link, (enum peer_frame)frame[4], &in);
        if (progress == LINK_TAKEN)
            input->start += length + 4;
    }
    link->is_waiting = progress == LINK_WAITS;
    link->is_broken = progress == LINK_BROKEN;
}

static void take_input(struct peer_link *link)
{
    struct shard *shard = link->stream.shard;

    link->is_parsing = true;
    parse(link);
    link->is_parsing = false;
    if (!link->end) { /* closed meanwhile */
        input_fini(&link->input, shard);
        return;
    }
    if (link->is_broken) {
        link_close(link, "the remote node sent an invalid frame");
        return;
    }
    input_settle(&link->input, shard);
    if (link->is_waiting && !link->stream.is_paused)
        stream_pause(&link->stream);
}

void link_go_on(struct peer_link *link)
{
    if (!link->end)
        return;
    if (link->stream.is_paused)
        stream_resume(&link->stream);
    input_resume(&link->input, link->stream.shard);
    take_input(link);
}

static void send_hello(struct peer_link *link)
{
    const struct node *node = link->links->node;
    const struct peer_hello hello = {
        .lowest = PEER_VERSION_LOWEST,
        .highest = PEER_VERSION_HIGHEST,
        .start = link->links->node->run,
        .home = node->home,
        .name = node->settings.name,
        .history = atomic_load(&node->peers.history),
    };
    struct writer w = writer_of(stream_reserve(&link->stream, 512), 512);

    peer_hello_write(&w, &hello);
    BUG_ON(w.failed, "the node's name has %zu bytes", node->settings.name.len);
    stream_commit(&link->stream, writer_len(&w));
}

static void on_readable(struct stream *stream)
{
    struct peer_link *link = CONTAINER_OF(stream, struct peer_link, stream);
    long n = input_fill(&link->input, stream, READ_BYTES);

    /* What is written before the handshake is over would have the shard try to send it again and again. */
    if (UNLIKELY(!link->has_said_hello) && tls_is_ready(stream)) {
        link->has_said_hello = true;
        send_hello(link);
    }
    if (n == ERR_AGAIN) {
        input_settle(&link->input, stream->shard);
        return;
    }
    if (n < 0) {
        link_close(link, "the other side has closed the connection");
        return;
    }
    /* What the other node was told before it sent this must be true here. */
    shard_read_mail(stream->shard);
    if (link->end)
        take_input(link);
}

static void on_sent(struct stream *stream)
{
    links_look_at_output(CONTAINER_OF(stream, struct peer_link, stream)->links);
}

static void on_failed(struct stream *stream, int error)
{
    link_close(CONTAINER_OF(stream, struct peer_link, stream), err_text(error));
}

static const struct stream_events stream_events = {
    .readable = on_readable,
    .sent = on_sent,
    .failed = on_failed,
};

/* ---- the beginning ---- */

static void set_options(int fd)
{
    int on = 1;
    int silence_ms = SILENCE_MS;
    int buffer = BUFFER_BYTES;

    /* Without them a link works as well, but notices later that it does not. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof silence_ms);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof buffer);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof buffer);
}

int link_open(struct peer_link *link, struct peer_links *links, int fd, struct transport *transport,
              const struct link_end *end)
{
    int rc;

    set_options(fd);
    *link = (struct peer_link){.links = links};
    rc = stream_open(&link->stream, links->here->shard, fd, &stream_events);
    if (rc != 0) {
        transport->ops->free(transport);
        return rc;
    }
    link->end = end;
    stream_set_transport(&link->stream, transport);
    on_readable(&link->stream); /* who has dialled begins the handshake */
    return 0;
}

/* ---- signs of life ---- */

bool link_is_silent(const struct peer_link *link)
{
    return link->links->here->shard->now_ms - link->stream.last_received_ms > SILENCE_MS - BEAT_MS;
}

static void send_beat(struct peer_link *link)
{
    uint64_t mono_ms = clock_mono_ms();

    link_send_note(link, PEER_BEAT,
                   &(struct peer_note){.consumer = (uint32_t)(mono_ms >> 32),
                                       .count = (uint32_t)mono_ms,
                                       .number = clock_wall_ms()});
}

void link_look(struct peer_link *link)
{
    uint64_t now_ms;

    if (!link->end)
        return;
    now_ms = link->stream.shard->now_ms;
    if (now_ms - link->stream.last_received_ms > SILENCE_MS && !link->stream.is_paused)
        link_close(link, "the remote node does not answer");
    else if (link->is_greeted && link->stream.out_bytes == 0)
        send_beat(link);
}

void link_send_note(struct peer_link *link, enum peer_frame type, const struct peer_note *note)
{
    struct writer w;

    if (!link->end)
        return;
    w = writer_of(stream_reserve(&link->stream, PEER_NOTE_BYTES), PEER_NOTE_BYTES);
    peer_note_write(&w, type, note);
    stream_commit(&link->stream, PEER_NOTE_BYTES);
}
