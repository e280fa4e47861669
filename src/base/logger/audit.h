/* SPDX-License-Identifier: Apache-2.0 */
/* The audit log: who did what, as one JSON line for each action. */
#ifndef TOKKI_BASE_LOGGER_AUDIT_H
#define TOKKI_BASE_LOGGER_AUDIT_H

#include "base/str.h"

/* A record goes to the outputs of the category LOG_AUDIT, and the newest records also stay in memory for searches. Like the
 * rest of the logger, they belong to the process, so they outlast a node that an administrator stops and starts. */

#define AUDIT_DETAILS_MAX 5U

enum audit_outcome {
    AUDIT_DONE,
    AUDIT_REFUSED, /* wrong credentials, or no permission */
    AUDIT_FAILED,
    AUDIT_UNKNOWN, /* the broker could not finish or gave up waiting; the action may have taken effect */
};

struct audit_detail {
    const char *name; /* a constant word; NULL ends the list */
    struct str value;
};

/* All texts are borrowed and may hold any bytes. None may be a secret or a part of a message. */
struct audit_record {
    struct str node;
    struct str user;
    const char *address; /* the client's host, or "" */
    const char *via;     /* "HTTP", "tool" or a protocol */
    const char *action;  /* "queue.delete" */
    struct str vhost;
    struct str object;
    struct audit_detail details[AUDIT_DETAILS_MAX];
    enum audit_outcome outcome;
    bool
        is_of_client; /* tenants can cause many records, so theirs have their own part of the memory */
};

/* Never waits for an output. A refusal or failure that repeats a recent one is only counted. Thread: any. */
void audit_write(const struct audit_record *record);

/* Returns the records in memory, one on each line, in no particular order. The caller frees them with str_free.
 * Thread: any. */
MUST_CHECK struct str audit_copy_recent(void);

/* For the logger: writes the counts of repeats that are due at `now_ms` (monotonic). Returns true if it has to be called
 * again later. */
bool audit_write_counts(uint64_t now_ms);

#endif
