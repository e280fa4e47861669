/* SPDX-License-Identifier: Apache-2.0 */
/* The log of HTTP requests (management.http_log_dir), with RabbitMQ's file names and format. */
#ifndef TOKKI_ADMIN_ACCESS_LOG_H
#define TOKKI_ADMIN_ACCESS_LOG_H

#include "base/str.h"

#include <sys/socket.h>

/* Several logs may share a directory, because each line is appended by one write.
 * A thread of its own writes the lines, so that no request waits for a disk.
 * Owner: a port. Thread: any. Freed by: access_log_close. */
struct access_log;

/* All texts come from the client, and may be NULL. */
struct access_entry {
    struct sockaddr_storage peer;
    const char *user;
    const char *method;
    const char *prefix; /* of the path */
    struct str path;    /* without the query, which may hold secrets */
    const char *version;
    unsigned status;
    size_t body_bytes; /* 0 for an answer that is made while it is sent */
    const char *referrer;
    const char *agent;
};

/* Missing directories are made. Errors: -errno. */
MUST_CHECK int access_log_open(const char *directory, struct access_log **out);
/* Waits a few seconds at most for the last lines to be written. NULL is fine. */
void access_log_close(struct access_log *self);

/* A line that cannot be written costs a warning, and the request is answered all the same. */
void access_log_write(struct access_log *self, const struct access_entry *entry);

#endif
