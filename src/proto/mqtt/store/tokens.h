/* SPDX-License-Identifier: Apache-2.0 */
/* Tokens: how a persistent session in a cluster marks its messages of QoS 2, so that a resend gets the mark of its original. */
#ifndef TOKKI_PROTO_MQTT_STORE_TOKENS_H
#define TOKKI_PROTO_MQTT_STORE_TOKENS_H

#include "proto/mqtt/codec/id_set.h"

/* A token (mqtt_marks.qos2_token) has one of two forms. From its highest bit:
 *
 *     by id      1 | publisher 22 bits | 0                  | generation 24 bits | packet id 16 bits
 *     by order   0 | publisher 22 bits | TOKEN_BEGINS_BATCH | packet id 8 bits   | sequence number 32 bits
 *
 * A generation gives each packet id to one message only. The session's state stores the generation and its used ids before
 * any PUBREC. So a token is given twice only if its first message got no PUBREC, and then MQTT reserves the id for the
 * resend. A new generation is stored before its first use, and starts when no resend is expected or an id is used again.
 *
 * Tokens go by order while the cluster has a node before 0.12.0. A resend then gets its token only if no new message has
 * overtaken it. A batch is what one commit covers. */
#define TOKEN_BY_ID (UINT64_C(1) << 63)
#define TOKEN_BEGINS_BATCH (UINT64_C(1) << 40)
#define TOKEN_PUBLISHER_SHIFT 41
#define TOKEN_GENERATION_SHIFT 16

/* Resends may be cut into other batches. */
static inline bool tokens_equal(uint64_t a, uint64_t b)
{
    return (a | TOKEN_BEGINS_BATCH) == (b | TOKEN_BEGINS_BATCH);
}

struct token_generation {
    uint64_t base; /* The token of packet id 0. If it is 0, there is no such generation. */
    struct id_set used;
};

/* All 0: the session gives no tokens yet. Owner: who embeds it. Freed by: tokens_fini. */
struct tokens {
    uint64_t last_by_order; /* 0 while tokens go by id */
    struct token_generation current;
    struct token_generation resumed; /* The stored one when this connection began. */
};

static inline bool tokens_are_started(const struct tokens *tokens)
{
    return tokens->last_by_order != 0 || tokens->current.base != 0;
}

/* Starts a generation, unless the current one is unused. The state must be stored before the next token is given. */
void tokens_renew(struct tokens *tokens, bool may_go_by_id);
/* Returns the token for a message, or 0 if that needs tokens_renew. `is_resend` is its DUP flag. */
uint64_t tokens_next(const struct tokens *tokens, uint16_t id, bool is_resend, bool begins_batch);
/* The message has been published with the token from tokens_next. */
void tokens_note_use(struct tokens *tokens, uint16_t id);
void tokens_fini(struct tokens *tokens);

/* The current generation as bytes: base u64, then its used ids (id_set.h). */
size_t tokens_generation_size(const struct tokens *tokens);
void tokens_write_generation(const struct tokens *tokens, struct writer *w);
void tokens_read_generation(struct tokens *tokens, struct cursor *in);

#endif
