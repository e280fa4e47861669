/* SPDX-License-Identifier: Apache-2.0 */
/* Repeats: how a subscriber in a cluster knows a message of QoS 2 that it has had. */
#ifndef TOKKI_SRC_PROTO_MQTT_REPEATS_H
#define TOKKI_SRC_PROTO_MQTT_REPEATS_H

#include "base/cursor.h"
#include "core/message.h"

/* A resend has the token of its original (tokens.h). When a publisher's next generation or batch begins, it repeats nothing
 * of the earlier ones, so a subscriber mostly has to remember one message of each publisher. */
#define REPEATS_BATCH_MAX 256U
#define REPEATS_MAX 2048U

/* Messages that the client has received, oldest first. All 0: empty. Owner: who embeds it. Freed by: mem_free(all). */
struct repeats {
    struct received_message *all;
    uint32_t count;
};

/* Releases before 0.12.0 store the former kind of fingerprint, so it is still looked up. It is not stored any more, because
 * equal bodies with similar tokens and keys often share it. */
struct fingerprints {
    uint64_t current;
    uint64_t former;
};

/* They cover key and body, too: an AMQP worker may publish another message with the headers of the first. */
struct fingerprints repeats_fingerprints(const struct message *message, uint64_t token);
bool repeats_have(const struct repeats *repeats, struct fingerprints fingerprints);
/* The `recent` newest stay in any case: a crash may undo their acknowledgements. */
void repeats_add(struct repeats *repeats, uint64_t fingerprint, uint64_t token, uint32_t recent);

/* As bytes: count u16, then fingerprint u64 and publisher u32 of each. */
size_t repeats_size(const struct repeats *repeats);
void repeats_write(const struct repeats *repeats, struct writer *w);
void repeats_read(struct repeats *repeats, struct cursor *in);

#endif
