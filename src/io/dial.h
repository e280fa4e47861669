/* SPDX-License-Identifier: Apache-2.0 */
/* Dial: a thread finds out where another host is and connects to it, since looking up a name may take seconds. */
#ifndef TOKKI_IO_DIAL_H
#define TOKKI_IO_DIAL_H

#include "base/descriptors.h"
#include "base/str.h"

#include <stdint.h>

struct dial;
struct shard;

/* On the shard that dialled: a connected non-blocking socket (the callee's), or -errno. The dial is freed after this. */
typedef void dial_done(void *context, int fd);

/* Always answers, unless it is given up. `timeout_ms` is for each address of the host; 0: the system's.
 * NULL: there is no thread for it now. */
MUST_CHECK struct dial *dial_start(struct shard *here, struct str host, uint16_t port,
                                   uint32_t timeout_ms, enum descriptor_user user, dial_done *done,
                                   void *context);
/* `done` is not called any more. Before the shards are freed, and on the shard or when that has ended. */
void dial_give_up(struct dial *dial);

#endif
