/* SPDX-License-Identifier: Apache-2.0 */
/* The attach frame that accepts a link. It repeats the client's terms, except those that the broker decides. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "base/text.h"
#include "core/amqp10/codes.h"

/* All but the client's own bytes and the address. */
#define FIXED_BYTES 1024U
#define OUTCOMES STR("amqp:accepted:list amqp:rejected:list amqp:released:list amqp:modified:list")
#define STREAM_CAPABILITIES STR("AMQP_FILTEX_PROP_V1_0 AMQP_FILTEX_SQL_V1_0")

static void repeat(struct writer *w, const struct amqp10_value *field)
{
    if (field->type == AMQP10_NULL)
        amqp10_put_null(w);
    else
        writer_str(w, field->encoded);
}

static void put_symbols(struct writer *w, struct str words)
{
    size_t mark = amqp10_begin_array(w, AMQP10_SYMBOL);
    uint32_t count = 0;

    for (; words.len > 0; count++)
        writer_longstr(w, text_cut(&words, ' '));
    amqp10_end(w, mark, count);
}

/* ---- the broker's terminus ---- */

static void put_dynamic_node_properties(struct writer *w)
{
    size_t mark = amqp10_begin(w, AMQP10_MAP);

    amqp10_put_symbol(w, STR("lifetime-policy"));
    writer_u8(w, CODE_DESCRIBED);
    amqp10_put_symbol(w, STR("amqp:delete-on-close:list"));
    writer_u8(w, CODE_LIST0);
    amqp10_put_symbol(w, STR("supported-dist-modes"));
    put_symbols(w, STR("move"));
    amqp10_end(w, mark, 4);
}

/* Writes the fields that a source and a target share. A queue that ends with its link is not durable, whatever the client
 * has asked for. */
static void put_node(struct writer *w, const struct amqp10_link *link, const struct fields *asked)
{
    if (asked->at[TERMINUS_DYNAMIC].number) {
        amqp10_put_string(w, link->address_text);
        amqp10_put_number(w, AMQP10_UINT, 0);
        amqp10_put_symbol(w, STR("link-detach"));
        amqp10_put_number(w, AMQP10_UINT, 0);
        amqp10_put_boolean(w, true);
        put_dynamic_node_properties(w);
        return;
    }
    for (unsigned field = TERMINUS_ADDRESS; field <= TERMINUS_NODE_PROPERTIES; field++) {
        if (field == TERMINUS_DURABLE && link->own_queue.data)
            amqp10_put_number(w, AMQP10_UINT, 0);
        else
            repeat(w, &asked->at[field]);
    }
}

static void put_source_terms(struct writer *w, const struct amqp10_link *link,
                             const struct fields *asked)
{
    amqp10_put_symbol(w, link->out.is_stream ? STR("copy") : STR("move"));
    if (link->out.filter.in_effect.len > 0)
        writer_str(w, link->out.filter.in_effect);
    else
        amqp10_put_null(w);
    amqp10_put_descriptor(w, OUTCOME_RELEASED);
    writer_u8(w, CODE_LIST0);
    if (asked->at[SOURCE_OUTCOMES].type == AMQP10_NULL)
        put_symbols(w, OUTCOMES);
    else
        repeat(w, &asked->at[SOURCE_OUTCOMES]);
}

static void put_own_terminus(struct writer *w, const struct amqp10_link *link,
                             const struct fields *asked)
{
    unsigned capabilities = link->is_outgoing ? SOURCE_CAPABILITIES : TARGET_CAPABILITIES;
    size_t mark = fields_begin(w, asked->kind);

    put_node(w, link, asked);
    if (link->is_outgoing)
        put_source_terms(w, link, asked);
    if (asked->at[TERMINUS_DYNAMIC].number)
        put_symbols(w, link->node == NODE_REPLIES ? STR(VOLATILE_QUEUE) : STR("temporary-queue"));
    else
        repeat(w, &asked->at[capabilities]);
    amqp10_end(w, mark, capabilities + 1);
}

/* ---- the frame ---- */

/* Some clients take a missing terminus for a refusal, even if it is their own. */
static void put_client_terminus(struct writer *w, const struct amqp10_value *sent,
                                enum composite kind)
{
    if (sent->type == AMQP10_LIST)
        repeat(w, sent);
    else
        amqp10_end(w, fields_begin(w, kind), 0);
}

static void put_properties(struct writer *w, const struct amqp10_link *link)
{
    if (link->node != NODE_MANAGEMENT) {
        amqp10_put_null(w);
        return;
    }
    size_t mark = amqp10_begin(w, AMQP10_MAP);
    amqp10_put_symbol(w, STR("paired"));
    amqp10_put_boolean(w, true);
    amqp10_end(w, mark, 2);
}

/* Writes the fields behind the target. */
static void put_link_terms(struct writer *w, const struct amqp10_link *link,
                           const struct frame *attach)
{
    amqp10_put_null(w); /* unsettled */
    amqp10_put_null(w); /* incomplete-unsettled */
    if (link->is_outgoing) {
        amqp10_put_number(w, AMQP10_UINT, link->delivery_count);
        repeat(w, &attach->fields.at[ATTACH_MESSAGE_MAX]);
    } else {
        amqp10_put_null(w);
        amqp10_put_number(w, AMQP10_ULONG, link->message_max);
    }
    if (link->is_outgoing && link->out.is_stream)
        put_symbols(w, STREAM_CAPABILITIES);
    else
        amqp10_put_null(w);
    amqp10_put_null(w); /* desired-capabilities */
    put_properties(w, link);
}

void amqp10_answer_attach(const struct amqp10_link *link, const struct frame *attach,
                          const struct fields *terminus)
{
    size_t room = FIXED_BYTES + attach->size + link->address_text.len;
    struct writer w = writer_of(mem_alloc(room), room);

    frame_begin(&w, AMQP10_ATTACH, link->session->own_channel);
    repeat(&w, &attach->fields.at[ATTACH_NAME]);
    amqp10_put_number(&w, AMQP10_UINT, link->own_handle);
    amqp10_put_boolean(&w, !link->is_outgoing);
    amqp10_put_number(&w, AMQP10_UBYTE, link->mode);
    amqp10_put_number(&w, AMQP10_UBYTE,
                      link->is_outgoing && frame_number(attach, ATTACH_RECEIVE_MODE) == 1);
    if (!link->is_outgoing)
        put_client_terminus(&w, &attach->fields.at[ATTACH_SOURCE], TERMINUS_SOURCE);
    put_own_terminus(&w, link, terminus);
    if (link->is_outgoing)
        put_client_terminus(&w, &attach->fields.at[ATTACH_TARGET], TERMINUS_TARGET);
    put_link_terms(&w, link, attach);
    if (amqp10_session_is_up(link->session))
        amqp10_write(link->conn, frame_end(&w, ATTACH_PROPERTIES + 1));
    mem_free(w.start);
}
