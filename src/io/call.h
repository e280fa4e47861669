/* SPDX-License-Identifier: Apache-2.0 */
/* Calls: how any thread has work done on a shard, and learns of its end. */
#ifndef TOKKI_IO_CALL_H
#define TOKKI_IO_CALL_H

#include "base/attr.h"

#include <stdatomic.h>
#include <stdint.h>

struct call;
struct shard;
struct shard_set;

typedef void call_step(struct call *call, struct shard *here);

/* A call is at one place at a time: it waits for a shard's next turn, a step of it runs there, or it is held by
 * what a step has started (an operation, say), which will end it or let it go on.
 *
 *     call_start --> waits --> step --> call_end --> `ended`, or call_wait returns
 *                      ^        |
 *                      '--------'  call_go_on: on another shard, or here in the next turn
 *
 * The shards do not end before the calls that they have taken. So a step always finds every shard at work;
 * one that goes on for long looks at shard->stopping. Calls that come later end with ERR_STOPPED at once.
 *
 * Embed it in what holds question and answer. Owner: the caller before the start and after the end; in between
 * whoever has it. Thread: one at a time. Freed by: its owner. */
struct call {
    /* Takes the call after its end. On any thread, a shard's or that of call_start, so it must be short. Of a call
     * that somebody waits for: only when he has given up. */
    void (*ended)(struct call *call);
    int status; /* of the end */

    /* call.c's. */
    struct call *next;
    call_step *step;
    struct shard_set *shards;
    _Atomic(struct call_waiter *) waiter;
    _Atomic bool is_given_up;
};

/* Have `step` run on `to`. Only `ended` is set. Any thread. */
void call_start(struct call *call, struct shard *to, call_step *step);
/* The same, and wait for the end: returns its status, the caller has the call again. -ETIMEDOUT: after `timeout_ms`
 * it has not ended, and is no longer the caller's; never with CALL_WAITS_ALWAYS. Any thread that is no shard. */
#define CALL_WAITS_ALWAYS UINT32_MAX
MUST_CHECK int call_wait(struct call *call, struct shard *to, call_step *step, uint32_t timeout_ms);

/* This is the `ended` of a call whose step does all that is needed. */
void call_ignore_end(struct call *call);

/* ---- for steps, and for what they have started ---- */

/* Run `step` in the next turn of `to`. */
void call_go_on(struct call *call, struct shard *to, call_step *step);
/* `status`: 0 or an error, but not -ETIMEDOUT. */
void call_end(struct call *call, int status);

/* Nobody waits any more: a long call may end early. */
static inline bool call_is_given_up(const struct call *call)
{
    return atomic_load_explicit(&call->is_given_up, memory_order_relaxed);
}

/* All calls of a turn together get 200 us. One that finds that they are over goes on in the next turn. */
bool call_has_time(const struct shard *here);

/* Keep the shards from ending, as a call does, for work that no connection waits for. calls_hold needs something else
 * that keeps them now, such as a connection; calls_try_hold does not, and is false when the node stops. */
void calls_hold(struct shard *here);
MUST_CHECK bool calls_try_hold(struct shard *here);
/* On any shard. */
void calls_release(struct shard *here);

/* The turn's part: run what waits. */
void calls_run(struct shard *shard);

#endif
