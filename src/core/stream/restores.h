/* SPDX-License-Identifier: Apache-2.0 */
/* A restore into a running broker is a named publisher of a stream, so that it can go on after an interruption. */
#ifndef TOKKI_CORE_STREAM_RESTORES_H
#define TOKKI_CORE_STREAM_RESTORES_H

/* Its name begins with this. Its publishing ids begin at 1. */
#define RESTORE_PUBLISHER_PREFIX "restore-"

struct stream_queue;

/* Call this at a start, when damage may have cost the stream entries. An interrupted restore then begins anew, and skips none of them.
 * Returns false if no restore had added an entry. */
bool stream_forget_restores(struct stream_queue *stream);
/* Sets the publishing ids of all restores to 0 in the open chunk, from which later starts and other replicas learn of it. */
void stream_end_restores(struct stream_queue *stream);

#endif
