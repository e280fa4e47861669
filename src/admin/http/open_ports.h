/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP ports that are open, one for each role. Requests look at them while others open and close them. */
#ifndef TOKKI_ADMIN_OPEN_PORTS_H
#define TOKKI_ADMIN_OPEN_PORTS_H

#include "admin/http/http.h"
#include "io/tls_certificates.h"

#include <pthread.h>

/* Owner: the server. Thread: any, but only one at a time opens and closes ports. */
struct open_ports {
    /* The mutex is not held while a port closes: that waits for requests, and each request takes it. */
    pthread_mutex_t mutex;
    /* This one keeps the ports open while their certificates are read, which may hang. It is taken first. */
    pthread_mutex_t reading;
    struct http_port *by_role[HTTP_ROLES]; /* NULL: closed */
    struct http_numbers numbers[HTTP_ROLES];
    /* The management API may have a second port of the same kind. It closes with the first. */
    struct http_port *second;
    struct http_numbers second_numbers;
};

void open_ports_init(struct open_ports *self);
/* Closes all ports. */
void open_ports_fini(struct open_ports *self);

/* These two return 0 or -errno. To open HTTP_MANAGEMENT while it is open adds its second port. */
MUST_CHECK int open_ports_open_tools(struct open_ports *self, const struct http_events *events,
                                     const char *data_dir, const char *name);
MUST_CHECK int open_ports_open(struct open_ports *self, const struct http_events *events,
                               enum http_role role, const struct http_place *place,
                               const struct http_policy *policy);
/* The port of the tools serves other machines, too (http_port_open_far_tools). */
void open_ports_open_remote(struct open_ports *self, const char *address, uint16_t port,
                            struct tls_context *tls);
/* Waits for the requests that are being served there. */
void open_ports_close(struct open_ports *self, enum http_role role);

/* The numbers of a closed port are 0. */
struct http_numbers open_ports_numbers(struct open_ports *self, enum http_role role);
struct http_numbers open_ports_second_numbers(struct open_ports *self);
/* Reads the certificates of the role's TLS port with this number. False means that it has no such port. */
bool open_ports_certificates(struct open_ports *self, enum http_role role, uint16_t number,
                             struct arena *arena, struct tls_certificates *out);
/* Reads the certificates again whose files have changed. */
void open_ports_refresh(struct open_ports *self);

#endif
