/* SPDX-License-Identifier: Apache-2.0 */
/* Measures the memory that one thread's JSON takes, so that an answer can be given up before it is too large.
 *
 * jansson has one allocator for the process, without a context, so the running meter is the thread's. No allocation fails.
 * Instead, code that makes much JSON of little (tables, rows, paths) stops once the meter is spent. What it has made is
 * then incomplete, and the meter's owner must discard it. */
#ifndef TOKKI_ADMIN_JSON_METER_H
#define TOKKI_ADMIN_JSON_METER_H

#include <stddef.h>
#include <stdint.h>

/* Owner: the caller of json_meter_start. Thread: that caller's. */
struct json_meter {
    uint64_t bytes;   /* in use now */
    uint64_t granted; /* beyond this, `ask` is called */
    /* Raises `granted` to at least `bytes`, or returns false. It must not make JSON. */
    bool (*ask)(struct json_meter *meter);
    bool is_spent;
};

/* Call it once, before other threads use jansson. */
void json_meter_install(void);

void json_meter_start(struct json_meter *meter);
void json_meter_stop(void);

/* Counts bytes that jansson does not allocate, such as JSON text. Returns false if the meter is spent. */
bool json_meter_add(size_t bytes);
void json_meter_spend(void);
/* False on a thread without a running meter. */
bool json_meter_is_spent(void);

#endif
