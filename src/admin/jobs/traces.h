/* SPDX-License-Identifier: Apache-2.0 */
/* Traces: what clients of a vhost publish and get, written to files. */
#ifndef TOKKI_ADMIN_TRACES_H
#define TOKKI_ADMIN_TRACES_H

#include "admin/request/mandate.h"
#include "broker/control/messages.h"

#include <jansson.h>
#include <pthread.h>
#include <stdio.h>

#define TRACE_QUEUE_PREFIX "amq.trace-"

/* A trace has a queue, which gets copies from amq.rabbitmq.trace (broker/events/trace.h), and a thread, which writes them to
 * the file. When the disk is slow the queue drops its oldest ones, and the file says how many. A trace ends with its node or its mandate.
 *
 * Owner: the server. Thread: any. Freed by: traces_fini. */
struct traces {
    pthread_mutex_t mutex;
    pthread_cond_t changed;  /* a trace is to stop, or has ended */
    pthread_mutex_t writing; /* traces of two vhosts may share a file: each writes whole messages */
    pthread_mutex_t
        switching; /* held while a trace starts, or tracing is turned off; taken before `mutex` */
    struct trace *newest;
    uint64_t last_id;
    bool is_closed; /* the node stops */
    char *dir;      /* heap */
};

/* `dir` NULL: one in the data directory. */
void traces_init(struct traces *traces, const char *dir, const char *data_dir);
void traces_fini(struct traces *traces);
/* Stop all, and wait until they have. None begins until traces_open. */
void traces_close(struct traces *traces);
void traces_open(struct traces *traces);

/* `order` is an object with vhost, name, format ("text" or "json"), pattern and perhaps max_payload_bytes. Its values were
 * checked. ERR_REFUSED: why is in `refusal`. ERR_NOT_FOUND: no such vhost. ERR_STOPPED; -errno: the file cannot be written. */
MUST_CHECK int traces_start(struct traces *traces, struct node *node, const struct caller *caller,
                            const json_t *order, struct refusal *refusal);
/* Returns when the file has all that the trace writes. False: there is none. One thread at a time, also with
 * traces_start. */
bool traces_stop(struct traces *traces, struct node *node, struct str vhost, struct str name);
/* An array of all, or of those in this vhost, or with this name (each may be NULL). The caller's. */
json_t *traces_describe(struct traces *traces, const struct str *vhost, const struct str *name);

/* May a trace, and its file, have this name? */
bool trace_name_is_good(struct str name);

/* ---- trace_record.c ---- */

void trace_record_write(FILE *to, bool is_json, const struct message_copy *copy);

#endif
