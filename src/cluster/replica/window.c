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
/* A node counts as slow for so long after a late beat. On a full link, the window causes one every few seconds. */
#define SLOW_MS 20000U

static uint64_t late_ms(const struct replica_window *window)
{
    return MAX((uint64_t)FRESH_MS / 2, MIN(window->base_ms, (uint64_t)FRESH_MS) + BEAT_MS);
}

void window_init(struct replica_window *window)
{
    *window = (struct replica_window){.bytes = WINDOW_FIRST_BYTES, .base_ms = UINT64_MAX};
}

/* A delay that a smaller window does not shorten comes from the distance, or from other traffic, and is no reason to shrink
 * further. Beats that have waited behind the former window say nothing about that. */
void window_note_echo(struct replica_peer *peer, uint64_t now_ms)
{
    struct replica_window *window = &peer->window;
    uint64_t took_ms = now_ms - peer->echo_ms;

    window->base_ms = MIN(window->base_ms, took_ms);
    if (took_ms > FRESH_MS / 2)
        window->slow_until_ms = now_ms + SLOW_MS;
    if (peer->in_flight > 2 * window->bytes && window->cause_ms != 0)
        window->shrunk_ms = now_ms;
    if (peer->echo_ms < window->shrunk_ms)
        return;
    if ((peer->in_flight == 0 && peer->progress_ms < peer->echo_ms) ||
        (window->cause_ms != 0 && took_ms > window->cause_ms - window->cause_ms / 5))
        window->base_ms = took_ms;
    window->cause_ms = 0;
    if (took_ms <= late_ms(window) || peer->in_flight < window->bytes / 4)
        return;
    window->bytes =
        MAX(window->bytes * (late_ms(window) / 2) / took_ms, (uint64_t)WINDOW_MIN_BYTES);
    window->shrunk_ms = now_ms;
    window->cause_ms = took_ms;
}

/* A window that is not used up has not been tried, and so does not grow. */
void window_note_ack(struct replica_peer *peer, uint64_t bytes, uint64_t now_ms)
{
    struct replica_window *window = &peer->window;

    if (!list_is_empty(&peer->waiting) && now_ms < peer->echo_ms + late_ms(window))
        window->bytes = MIN(window->bytes + bytes / GROWTH_DIVISOR, (uint64_t)WINDOW_MAX_BYTES);
}
