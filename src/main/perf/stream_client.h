/* SPDX-License-Identifier: Apache-2.0 */
/* A blocking client of the stream protocol. */
#ifndef TOKKI_MAIN_PERF_STREAM_CLIENT_H
#define TOKKI_MAIN_PERF_STREAM_CLIENT_H

#include "main/perf/options.h"
#include "proto/stream/codec.h"

/* Owner: a thread of the scenario. Freed by: stream_client_close, also after a failed open. */
struct stream_client {
    int fd;
    uint8_t *in;
    size_t capacity, in_start, in_end;
    uint8_t request[1024];
    struct failure why; /* of the last error */
};

/* Connect, log in, and create o->stream unless it is predeclared. */
MUST_CHECK int stream_client_open(struct stream_client *c, const struct options *o);
void stream_client_close(struct stream_client *c);

/* Begin a request; the caller adds its fields. */
struct writer stream_client_begin(struct stream_client *c, enum rsp_key key);
/* Send it, and wait for its answer. */
MUST_CHECK int stream_client_call(struct stream_client *c, const struct writer *request);

/* Is a whole frame received already? */
bool stream_client_has_frame(const struct stream_client *c);
/* The next frame must have this key. `fields` borrow until the next call. */
MUST_CHECK int stream_client_read(struct stream_client *c, unsigned key, struct cursor *fields);

#endif
