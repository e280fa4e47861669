/* SPDX-License-Identifier: Apache-2.0 */
/* This sizes the window: how many bytes one shard sends to one node before that must acknowledge some.
 *
 * Beats share the link with messages. On a slow link a large window would delay them beyond FRESH_MS, and no queue with a
 * replica on that node could deliver (rule 19). So the window follows the round trip of beats, which no disk delays. */
#include "cluster/replica/replica_internal.h"

#define WINDOW_MIN_BYTES (64U * 1024U)
#define WINDOW_FIRST_BYTES (512U * 1024U)
#define WINDOW_MAX_BYTES (4U * 1024U * 1024U)
/* The window grows by this part of the acknowledged bytes. It overshoots by as much until a late beat comes back. */
#define GROWTH_DIVISOR 4U

static uint64_t late_ms(const struct replica_window *window)
{
    return MAX((uint64_t)FRESH_MS / 2, MIN(window->fastest_ms, (uint64_t)FRESH_MS) + BEAT_MS);
}

void window_init(struct replica_window *window)
{
    *window = (struct replica_window){.bytes = WINDOW_FIRST_BYTES, .fastest_ms = UINT64_MAX};
}

/* Beats that were sent before the window shrank say nothing about its new size. */
void window_note_echo(struct replica_peer *peer, uint64_t now_ms)
{
    struct replica_window *window = &peer->window;
    uint64_t took_ms = now_ms - peer->echo_ms;

    window->fastest_ms = MIN(window->fastest_ms, took_ms);
    if (took_ms <= late_ms(window) || peer->in_flight == 0 || peer->echo_ms < window->shrunk_ms)
        return;
    window->bytes =
        MAX(window->bytes * (late_ms(window) / 2) / took_ms, (uint64_t)WINDOW_MIN_BYTES);
    window->shrunk_ms = now_ms;
}

/* A window that is not used up has not been tried, and so does not grow. */
void window_note_ack(struct replica_peer *peer, uint64_t bytes, uint64_t now_ms)
{
    struct replica_window *window = &peer->window;

    if (!list_is_empty(&peer->waiting) && now_ms < peer->echo_ms + late_ms(window))
        window->bytes = MIN(window->bytes + bytes / GROWTH_DIVISOR, (uint64_t)WINDOW_MAX_BYTES);
}
