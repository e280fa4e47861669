/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ cannot word some refusals, and then ends the connection with a bare INTERNAL_ERROR instead.
 *
 * In 3.13 that happens to each refusal with a character beyond Latin-1, which may also be in the vhost's name. In 4.2 it
 * happens only if such a text exceeds 255 bytes. Links expect many refusals, as when they look for a queue before they
 * declare it. So the end takes such a crash for the usual refusal of its request. */
#ifndef TOKKI_LINKS_ENDPOINT_SILENT_REFUSAL_H
#define TOKKI_LINKS_ENDPOINT_SILENT_REFUSAL_H

#include "links/endpoint/end.h"

struct silent_refusal {
    int code; /* It is 0 if a crash during the request must have another cause. */
    char text[END_ERROR_MAX];
};

/* Notes what a crash would mean while this request is under way. */
void silent_refusal_expect(struct silent_refusal *refusal, const struct end *end, uint32_t method,
                           const union amqp_args *args);

#endif
