/* SPDX-License-Identifier: Apache-2.0 */
/* Starting threads, and timed waits on their condition variables. */
#ifndef TOKKI_BASE_THREAD_H
#define TOKKI_BASE_THREAD_H

#include "base/attr.h"

#include <pthread.h>
#include <stdint.h>

/* Starts `run(arg)` on a thread that the caller must join. `top -H` shows the first 15 bytes of
 * `name`. The thread blocks every signal except those of a crash, because signals are for the main
 * thread. Returns 0 or -errno. */
MUST_CHECK int thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *arg);

/* The same for a thread that nobody joins. It may have ended before this function returns. */
MUST_CHECK int thread_start_detached(const char *name, void *(*run)(void *), void *arg);

/* Returns false if the thread has not ended after `wait_ms`. The caller then still has to join or detach it. */
bool thread_join_within(pthread_t thread, uint32_t wait_ms);

/* Waits like pthread_cond_wait, but returns false once clock_mono_ns() reaches `deadline_ns`.
 * `condition` needs no attributes, and a step of the wall clock does not affect the wait. */
bool thread_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t deadline_ns);

#endif
