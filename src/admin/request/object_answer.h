/* SPDX-License-Identifier: Apache-2.0 */
/* Changes of queues, exchanges and bindings over HTTP: made as the caller, answered as RabbitMQ does. */
#ifndef TOKKI_ADMIN_OBJECT_ANSWER_H
#define TOKKI_ADMIN_OBJECT_ANSWER_H

#include "admin/request/request.h"

/* In paths the default exchange is called amq.default. */
struct str exchange_of_path(struct str name);

/* Does the vhost names[0] have a queue, or else an exchange, that is called names[1]? */
bool object_is_there(const struct request *request, bool is_queue);
/* The same for any name. */
bool object_exists(const struct request *request, struct str name, bool is_queue);

/* As in AMQP 0-9-1, a declaration or a binding drops the line breaks from a name. Definitions can bring objects that have
 * them, so the name of an existing object stays as it is. So does a name from the local tools, which restore such objects.
 * This changes names[index], which the audit log shows, and returns it. */
struct str object_name_meant(struct request *request, size_t index, bool is_queue);

/* The body's "arguments" as a table; the caller's (heap). False: they are none, and the request is refused. */
bool object_arguments_read(struct request *request, struct str *out);
/* The body's `name`: true, false, "true" or "false"; missing: false. False: it is neither, and the request is refused. */
bool object_flag_read(struct request *request, const char *name, bool *out);

/* Make the change in the vhost names[0]. False: it was refused, and so is the request. `dropped` may be NULL. */
bool object_change_make(struct request *request, const struct object_change *change,
                        uint64_t *dropped);
/* The vhost names[0], or something in it, has refused with `rc` (not 0) of broker/control/administration.h. */
void object_refuse(struct request *request, int rc, const struct refusal *refusal);

#endif
