/* SPDX-License-Identifier: Apache-2.0 */
/* Reports during a memory alarm how much the bridges of a shard hold (broker/limits/link_memory.h). */
#ifndef TOKKI_LINKS_RUN_MEMORY_SURVEY_H
#define TOKKI_LINKS_RUN_MEMORY_SURVEY_H

#include "broker/limits/alarm.h"
#include "broker/state/broker_shard.h"

struct bridge_host;

/* Owner: a bridge host. Thread: its shard. After the start, either the watcher waits or the timer runs. */
struct memory_survey {
    struct alarm_watcher watcher;
    struct timer timer;
    uint64_t alarm_number; /* This is the last memory alarm that was seen, ... */
    uint64_t seen_ms;      /* ... and when it was first seen. */
};

void memory_survey_init(struct bridge_host *host);
/* It is safe to call this again. */
void memory_survey_start(struct bridge_host *host);
void memory_survey_stop(struct bridge_host *host);

#endif
