/* SPDX-License-Identifier: Apache-2.0 */
/* What all backends share: questions and answers. */
#include "auth/backend/backend.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/url_secrets.h"

#include <stdarg.h>
#include <stdio.h>

/* A client that leaves sooner than this has not left because of its backend. */
#define SLOW_MS 1000U

void backend_ask(struct auth_backend *backend, const struct question *question,
                 struct answer *answer)
{
    *answer = (struct answer){0};
    if (atomic_load(&backend->stops))
        answer_set(answer, VERDICT_UNKNOWN, "the node is stopping");
    else
        backend->ops->ask(backend, question, answer);
}

void backend_note_abandoned(const struct auth_backend *backend, struct str user, uint64_t began_ms)
{
    uint64_t waited_ms = clock_mono_ms() - began_ms;

    if (waited_ms >= SLOW_MS && !atomic_load(&backend->stops))
        log_warn_rarely("a client timed out or left while it waited for a slow authentication "
                        "backend. Check the backend's server",
                        "backend=%s user='%.*s' waited_ms=%llu", backend->ops->name, STR_ARG(user),
                        (unsigned long long)waited_ms);
}

void answer_fini(struct answer *answer)
{
    if (answer->memory.data)
        explicit_bzero((void *)(uintptr_t)answer->memory.data, answer->memory.len);
    mem_free((void *)(uintptr_t)answer->memory.data);
    answer->memory = (struct str){0};
}

void answer_set(struct answer *answer, enum verdict verdict, const char *format, ...)
{
    va_list args;

    answer->verdict = verdict;
    va_start(args, format);
    (void)vsnprintf(answer->reason, sizeof answer->reason, format, args);
    va_end(args);
    url_secrets_hide_in(answer->reason, sizeof answer->reason);
}
