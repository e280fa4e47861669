/* SPDX-License-Identifier: Apache-2.0 */
/* One mutex guards the ports and their numbers, and is never held while a file is read. */
#include "admin/http/open_ports.h"

#include <stdio.h>

void open_ports_init(struct open_ports *self)
{
    *self = (struct open_ports){0};
    pthread_mutex_init(&self->mutex, NULL);
    pthread_mutex_init(&self->reading, NULL);
}

void open_ports_fini(struct open_ports *self)
{
    for (uint32_t i = 0; i < HTTP_ROLES; i++)
        open_ports_close(self, i);
    pthread_mutex_destroy(&self->reading);
    pthread_mutex_destroy(&self->mutex);
}

int open_ports_open_tools(struct open_ports *self, const struct http_events *events,
                          const char *data_dir, const char *name)
{
    int rc;

    pthread_mutex_lock(&self->mutex);
    rc = http_port_open_tools(events, data_dir, name, &self->by_role[HTTP_TOOLS]);
    pthread_mutex_unlock(&self->mutex);
    return rc;
}

/* The caller holds the mutex. */
static void note_numbers(struct http_numbers *numbers, const struct http_port *port,
                         const char *address, const char *tls_address)
{
    numbers->plain = http_port_number(port);
    numbers->tls = http_port_tls_number(port);
    (void)snprintf(numbers->address, sizeof numbers->address, "%s", address ? address : "");
    (void)snprintf(numbers->tls_address, sizeof numbers->tls_address, "%s",
                   tls_address ? tls_address : "");
}

void open_ports_open_remote(struct open_ports *self, const char *address, uint16_t port,
                            struct tls_context *tls)
{
    pthread_mutex_lock(&self->mutex);
    http_port_open_far_tools(self->by_role[HTTP_TOOLS], port, tls);
    note_numbers(&self->numbers[HTTP_TOOLS], self->by_role[HTTP_TOOLS], NULL, address);
    pthread_mutex_unlock(&self->mutex);
}

int open_ports_open(struct open_ports *self, const struct http_events *events, enum http_role role,
                    const struct http_place *place, const struct http_policy *policy)
{
    bool is_second = role == HTTP_MANAGEMENT && self->by_role[role];
    struct http_port *port = NULL;
    int rc = http_port_open(events, role, place, policy, &port);

    pthread_mutex_lock(&self->mutex);
    *(is_second ? &self->second : &self->by_role[role]) = port;
    if (port)
        note_numbers(is_second ? &self->second_numbers : &self->numbers[role], port, place->address,
                     place->tls_address);
    pthread_mutex_unlock(&self->mutex);
    return rc;
}

struct http_numbers open_ports_numbers(struct open_ports *self, enum http_role role)
{
    struct http_numbers numbers = {0};

    pthread_mutex_lock(&self->mutex);
    if (self->by_role[role])
        numbers = self->numbers[role];
    pthread_mutex_unlock(&self->mutex);
    return numbers;
}

struct http_numbers open_ports_second_numbers(struct open_ports *self)
{
    struct http_numbers numbers = {0};

    pthread_mutex_lock(&self->mutex);
    if (self->second)
        numbers = self->second_numbers;
    pthread_mutex_unlock(&self->mutex);
    return numbers;
}

bool open_ports_certificates(struct open_ports *self, enum http_role role, uint16_t number,
                             struct arena *arena, struct tls_certificates *out)
{
    struct tls_context *tls;
    struct http_port *port;

    pthread_mutex_lock(&self->reading);
    pthread_mutex_lock(&self->mutex);
    port = self->by_role[role];
    if (role == HTTP_MANAGEMENT && self->second && self->second_numbers.tls == number)
        port = self->second;
    tls = port ? http_port_tls(port) : NULL;
    pthread_mutex_unlock(&self->mutex);
    if (tls)
        tls_certificates_read(tls, arena, out);
    pthread_mutex_unlock(&self->reading);
    return tls != NULL;
}

void open_ports_refresh(struct open_ports *self)
{
    const struct http_port *ports[HTTP_ROLES + 1];

    pthread_mutex_lock(&self->reading);
    pthread_mutex_lock(&self->mutex);
    for (uint32_t i = 0; i < HTTP_ROLES; i++)
        ports[i] = self->by_role[i];
    ports[HTTP_ROLES] = self->second;
    pthread_mutex_unlock(&self->mutex);
    for (size_t i = 0; i < ARRAY_LEN(ports); i++)
        if (ports[i])
            http_port_refresh(ports[i]);
    pthread_mutex_unlock(&self->reading);
}

void open_ports_close(struct open_ports *self, enum http_role role)
{
    struct http_port *second = NULL;
    struct http_port *port;

    pthread_mutex_lock(&self->reading);
    pthread_mutex_lock(&self->mutex);
    port = self->by_role[role];
    self->by_role[role] = NULL;
    if (role == HTTP_MANAGEMENT) {
        second = self->second;
        self->second = NULL;
    }
    pthread_mutex_unlock(&self->mutex);
    pthread_mutex_unlock(&self->reading);
    http_port_close(port);
    http_port_close(second);
}
