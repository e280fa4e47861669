/* SPDX-License-Identifier: Apache-2.0 */
/* An operation that ends early stays in its entry until all before it have ended. */
#include "broker/commit/pipeline.h"

#include "base/mem.h"

/* Several transactions of etcd, and about a megabyte of operations. */
#define PIPELINE_MAX 1024U

struct pipeline_entry {
    uint64_t subject_hash;
    uint32_t number;         /* counts up, and may wrap around */
    struct operation *ended; /* NULL: it is under way */
};

static struct pipeline_entry *entry_at(const struct pipeline *pipeline, uint32_t i)
{
    return RING_AT(&pipeline->entries, struct pipeline_entry, i);
}

bool pipeline_takes_more(const struct pipeline *pipeline)
{
    return pipeline->is_promised && !pipeline->has_refusal &&
           pipeline->entries.count < PIPELINE_MAX;
}

bool pipeline_declares(const struct pipeline *pipeline, enum pipeline_subject subject,
                       struct str name)
{
    uint64_t hash = str_hash_pair(name, subject);

    for (uint32_t i = pipeline->entries.count; i > 0; i--)
        if (entry_at(pipeline, i - 1)->subject_hash == hash)
            return true;
    return false;
}

void pipeline_add(struct pipeline *pipeline, struct operation *request,
                  enum pipeline_subject subject, struct str name)
{
    uint32_t count = pipeline->entries.count;

    request->pipeline = pipeline;
    request->number = count > 0 ? entry_at(pipeline, 0)->number + count : 0;
    *RING_PUSH(&pipeline->entries, struct pipeline_entry) = (struct pipeline_entry){
        .subject_hash = str_hash_pair(name, subject), .number = request->number};
    pipeline->is_promised = false;
}

void pipeline_promised(struct pipeline *pipeline)
{
    pipeline->is_promised = true;
    pipeline->moved(pipeline);
}

static void answer_in_order(struct pipeline *pipeline, struct broker_shard *here)
{
    struct operation *first;

    while (!pipeline_is_empty(pipeline) && (first = entry_at(pipeline, 0)->ended)) {
        ring_pop(&pipeline->entries);
        first->done(first, here);
        mem_free(first);
    }
}

void pipeline_ended(struct operation *operation, struct broker_shard *here)
{
    struct pipeline *pipeline = operation->pipeline;

    entry_at(pipeline, operation->number - entry_at(pipeline, 0)->number)->ended = operation;
    pipeline->has_refusal |= operation->refusal.code != 0;
    pipeline->is_promised |= !operation->was_promised; /* then it is the newest */
    answer_in_order(pipeline, here);
    if (pipeline_is_empty(pipeline)) {
        mem_free(pipeline->entries.items);
        *pipeline = (struct pipeline){.moved = pipeline->moved};
    }
    pipeline->moved(pipeline);
}
