/* SPDX-License-Identifier: Apache-2.0 */
/* The blocks are plain ones of malloc, so they may be older than the meter, or be freed by another thread. */
#include "admin/json/json_meter.h"

#include <jansson.h>
#include <malloc.h>
#include <stdlib.h>

static thread_local struct json_meter *running;

bool json_meter_add(size_t bytes)
{
    if (!running)
        return true;
    running->bytes += bytes;
    if (running->bytes > running->granted && !running->is_spent)
        running->is_spent = !running->ask(running);
    return !running->is_spent;
}

static void *allocate(size_t bytes)
{
    void *block = malloc(bytes);

    if (running)
        (void)json_meter_add(malloc_usable_size(block));
    return block;
}

static void release(void *block)
{
    if (running) {
        size_t bytes = malloc_usable_size(block);
        running->bytes = running->bytes > bytes ? running->bytes - bytes : 0;
    }
    free(block);
}

void json_meter_install(void)
{
    json_set_alloc_funcs(allocate, release);
}

void json_meter_start(struct json_meter *meter)
{
    running = meter;
}

void json_meter_stop(void)
{
    running = NULL;
}

void json_meter_spend(void)
{
    if (running)
        running->is_spent = true;
}

bool json_meter_is_spent(void)
{
    return running && running->is_spent;
}
