/* SPDX-License-Identifier: Apache-2.0 */
/* The listeners' certificates are read again on a thread of their own, because the main thread must go on taking signals
 * while their directory hangs. */
#ifndef TOKKI_SERVER_CERTIFICATE_WATCH_H
#define TOKKI_SERVER_CERTIFICATE_WATCH_H

#include "base/stop_guard.h"

struct admin_server;
struct node;

/* A zeroed one is idle. Owner: the program. Thread: main. */
struct certificate_watch {
    bool has_thread;
    pthread_t thread;
    struct node *node; /* The thread reads these two, which may be NULL. */
    struct admin_server *admin;
};

/* Reads the files that have changed. It waits only a few seconds for that, and starts no second thread beside one that hangs. */
void certificate_watch_refresh(struct certificate_watch *watch, struct node *node,
                               struct admin_server *admin);
/* Call it before the node or the server is freed. */
void certificate_watch_stop(struct certificate_watch *watch, struct stop_guard *guard);

#endif
