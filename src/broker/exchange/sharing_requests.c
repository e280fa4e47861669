/* SPDX-License-Identifier: Apache-2.0 */
/* A session of the broker's own publishes the records to memory queues, and its confirms are their answers. */
#include "broker/exchange/sharing.h"

#include "base/mem.h"

/* Owner: the shard's exchange_memories. Thread: the shard's. Freed by: memory_requests_free. */
struct memory_requests {
    struct session session;
    /* The request of each publish from `first` on. NULL: it has had its answer, or nobody waits for it. */
    struct ring waiting;
    uint64_t first;
};

static struct memory_request **request_at(const struct memory_requests *requests, uint64_t number)
{
    return RING_AT(&requests->waiting, struct memory_request *,
                   (uint32_t)(number - requests->first));
}

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer how)
{
    struct memory_requests *requests = CONTAINER_OF(session, struct memory_requests, session);

    for (uint64_t n = how == CONFIRM_ALL_UP_TO ? requests->first : MAX(tag, requests->first);
         n <= tag; n++) {
        struct memory_request *request = *request_at(requests, n);

        if (!request)
            continue;
        *request_at(requests, n) = NULL;
        request->is_refused |= how == CONFIRM_REFUSED;
        if (--request->unanswered == 0)
            request->answered(request, session->broker);
    }
    for (; requests->waiting.count > 0 && !*request_at(requests, requests->first);
         requests->first++)
        ring_pop(&requests->waiting);
}

static void on_full(struct session *session, uint64_t tag, struct str queue)
{
    struct memory_requests *requests = CONTAINER_OF(session, struct memory_requests, session);

    if (queue.len > 0 && tag >= requests->first && *request_at(requests, tag))
        (*request_at(requests, tag))->is_full = true;
}

static struct memory_requests *requests_of(struct broker_shard *here)
{
    static const struct session_events events = {.confirm = on_confirm, .overflowed = on_full};
    struct memory_requests *requests = memories_here(here)->requests;

    if (requests)
        return requests;
    requests = mem_alloc_zero(sizeof *requests);
    session_open(&requests->session, here, NULL, NULL, NULL, &events);
    requests->session.is_confirming = true;
    requests->first = requests->session.confirms.next;
    memories_here(here)->requests = requests;
    return requests;
}

void memory_request_send(struct broker_shard *here, const struct sharing *sharing,
                         struct memory_request *request, struct message *record)
{
    struct memory_requests *requests = requests_of(here);

    if (request && request->unanswered == 0)
        *request = (struct memory_request){.answered = request->answered,
                                           .first = requests->first + requests->waiting.count};
    if (request) {
        request->count++;
        request->unanswered++;
    }
    *RING_PUSH(&requests->waiting, struct memory_request *) = request;
    session_set_route(&requests->session, sharing->memory->vhost, &sharing->queue->ref, 1);
    session_publish(&requests->session, record);
}

void memory_request_withdraw(struct broker_shard *here, struct memory_request *request)
{
    const struct memory_requests *requests = memories_here(here)->requests;

    if (request->unanswered == 0)
        return;
    for (uint64_t n = MAX(request->first, requests->first); n < request->first + request->count;
         n++)
        *request_at(requests, n) = NULL;
    request->unanswered = 0;
    request->is_refused = true;
}

void memory_requests_free(struct broker_shard *here)
{
    struct memory_requests *requests = memories_here(here)->requests;

    if (!requests)
        return;
    session_end(&requests->session);
    mem_free(requests->waiting.items);
    mem_free(requests);
}
