/* SPDX-License-Identifier: Apache-2.0 */
/* Giving tokens, and going from one generation to the next. */
#include "proto/mqtt/store/tokens.h"

#include "broker/state/names.h"

#define ONE_GENERATION (UINT64_C(1) << TOKEN_GENERATION_SHIFT)
/* A client that has used this many words of ids on its connection has no more resends, so their set need not grow. */
#define RESUMED_WORDS_MAX 16U

static void end_generation(struct token_generation *generation)
{
    id_set_fini(&generation->used);
    *generation = (struct token_generation){0};
}

static uint64_t random_base(void)
{
    return (token_generate() | TOKEN_BY_ID) & ~TOKEN_BEGINS_BATCH & ~(ONE_GENERATION - 1);
}

/* After its highest generation the session goes on as another publisher, because a subscriber may remember an old token. */
static uint64_t base_after(uint64_t base)
{
    uint64_t next = base + ONE_GENERATION;

    return base == 0 || (next & TOKEN_BEGINS_BATCH) ? random_base() : next;
}

void tokens_renew(struct tokens *tokens, bool may_go_by_id)
{
    uint64_t base = tokens->current.base;

    if (base != 0 && tokens->current.used.count == 0)
        return;
    end_generation(&tokens->current);
    if (may_go_by_id) {
        tokens->current.base = base_after(base);
        tokens->last_by_order = 0;
    } else if (tokens->last_by_order == 0) {
        tokens->last_by_order = token_generate() >> 2 | UINT64_C(1) << 62;
    }
}

static uint64_t token_after(uint64_t last, uint16_t id)
{
    return last >> TOKEN_PUBLISHER_SHIFT << TOKEN_PUBLISHER_SHIFT | (uint64_t)(id & 0xFF) << 32 |
           (uint32_t)(last + 1);
}

static bool is_free_in(const struct token_generation *generation, uint16_t id)
{
    return generation->base != 0 && !id_set_has(&generation->used, id);
}

/* Some clients set no DUP flag, so the flag only serves a resend that comes after its generation has ended. */
uint64_t tokens_next(const struct tokens *tokens, uint16_t id, bool is_resend, bool begins_batch)
{
    if (tokens->last_by_order != 0)
        return token_after(tokens->last_by_order, id) | (begins_batch ? TOKEN_BEGINS_BATCH : 0);
    if (is_resend && is_free_in(&tokens->resumed, id))
        return tokens->resumed.base | id;
    return is_free_in(&tokens->current, id) ? tokens->current.base | id : 0;
}

void tokens_note_use(struct tokens *tokens, uint16_t id)
{
    if (tokens->last_by_order != 0)
        tokens->last_by_order = token_after(tokens->last_by_order, id);
    else
        id_set_add(&tokens->current.used, id);
    if (tokens->resumed.base != 0)
        id_set_add(&tokens->resumed.used, id);
    if (tokens->resumed.used.count > RESUMED_WORDS_MAX)
        end_generation(&tokens->resumed);
}

void tokens_fini(struct tokens *tokens)
{
    end_generation(&tokens->current);
    end_generation(&tokens->resumed);
}

size_t tokens_generation_size(const struct tokens *tokens)
{
    return sizeof tokens->current.base + id_set_size(&tokens->current.used);
}

void tokens_write_generation(const struct tokens *tokens, struct writer *w)
{
    writer_u64(w, tokens->current.base);
    id_set_write(&tokens->current.used, w);
}

static void read_generation(struct token_generation *generation, struct cursor *in)
{
    generation->base = cursor_u64(in);
    id_set_read(&generation->used, in);
}

void tokens_read_generation(struct tokens *tokens, struct cursor *in)
{
    struct cursor again = *in;

    read_generation(&tokens->current, in);
    read_generation(&tokens->resumed, &again);
}
