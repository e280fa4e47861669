/* SPDX-License-Identifier: Apache-2.0 */
/* Connections, sessions and links as listings show them, with RabbitMQ's names. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "core/amqp10/fields.h"

/* Of a session or link, without its name and address. */
#define ROW_BYTES 1024U
/* A filter is listed with at most so many bytes for each of its own. */
#define FILTER_GROWTH 24U

void amqp10_describe(const struct client *client, struct connection_description *out)
{
    const struct amqp10_conn *conn = CONTAINER_OF(client, const struct amqp10_conn, client);

    out->protocol = client->base.port->protocol == &web_amqp_protocol ? "Web AMQP 1-0" : "AMQP 1-0";
    out->client_properties = conn->properties;
    out->details = conn->details;
    out->heartbeat_s = conn->heartbeat_s;
    out->frame_max = conn->frame_max;
    out->channel_max = conn->settings->sessions_max;
    out->memory_bytes = sizeof *conn + conn->properties.len + conn->details.len;
    if (client->state == CLIENT_OPEN && conn->blockade.since_ms != 0) {
        out->state = "blocked";
        out->blocked_ms = conn->blockade.since_ms;
    }
}

/* Listings count channels from 1. */
void amqp10_describe_session(const struct session *core, struct session_description *out)
{
    *out = (struct session_description){
        .number = CONTAINER_OF(core, const struct amqp10_session, core)->channel + 1U};
}

static void put_field(struct writer *w, struct str name, const struct amqp10_value *value)
{
    writer_shortstr(w, name);
    amqp10_to_field(w, value);
}

static void put_filter_entries(struct writer *w, const struct amqp10_value *map)
{
    struct amqp10_items items = amqp10_items_of(map);
    size_t mark = table_begin_nested(w, STR("value"), 'A');
    struct amqp10_value key;
    struct amqp10_value value;

    while (amqp10_next_pair(&items, &key, &value)) {
        size_t entry = array_begin_nested(w, 'F');
        put_field(w, STR("key"), &key);
        put_field(w, STR("value"), &value);
        table_end(w, entry);
    }
    table_end(w, mark);
}

static void put_filters(struct writer *w, struct str set)
{
    struct amqp10_value value = amqp10_decode(set);
    struct amqp10_items items = amqp10_items_of(&value);
    size_t mark = table_begin_nested(w, STR("filter"), 'A');
    struct amqp10_value name;

    while (amqp10_next_pair(&items, &name, &value)) {
        struct amqp10_value descriptor = amqp10_decode(value.descriptor);
        size_t entry = array_begin_nested(w, 'F');
        put_field(w, STR("name"), &name);
        put_field(w, STR("descriptor"), descriptor.type < AMQP10_LIST ? &descriptor : &name);
        if (value.type == AMQP10_TIMESTAMP)
            value.type = AMQP10_LONG; /* a timestamp in a table has only seconds */
        if (value.type == AMQP10_MAP)
            put_filter_entries(w, &value);
        else
            put_field(w, STR("value"), &value);
        table_end(w, entry);
    }
    table_end(w, mark);
}

static size_t room_for(const struct amqp10_link *link)
{
    size_t filter_bytes = link->is_outgoing ? link->out.filter.in_effect.len : 0;

    return ROW_BYTES + link->name.len + link->address_text.len + FILTER_GROWTH * filter_bytes;
}

static void put_link(struct writer *w, const struct amqp10_link *link)
{
    static const struct str modes[] = {STR("unsettled"), STR("settled"), STR("mixed")};
    const struct table_value address = {.tag = link->address_text.data ? 'S' : 'V',
                                        .bytes = link->address_text};
    size_t mark = array_begin_nested(w, 'F');

    table_put_i64(w, STR("handle"), link->handle);
    table_put_longstr(w, STR("link_name"), link->name);
    table_put(w, link->is_outgoing ? STR("source_address") : STR("target_address"), &address);
    table_put_i64(w, STR("delivery_count"), link->delivery_count);
    table_put_i64(w, STR("credit"), link->credit);
    if (link->message_max > INT64_MAX)
        table_put_longstr(w, STR("max_message_size"), STR("unlimited"));
    else
        table_put_i64(w, STR("max_message_size"), (int64_t)link->message_max);
    if (link->is_outgoing) {
        table_put_longstr(w, STR("queue_name"),
                          link->out.subscription ? link->out.subscription->queue_name : STR(""));
        table_put_bool(w, STR("send_settled"), link->mode == SEND_SETTLED);
        put_filters(w, link->out.filter.in_effect);
    } else {
        table_put_longstr(w, STR("snd_settle_mode"), modes[link->mode]);
        table_put_i64(w, STR("unconfirmed_messages"), link->in.unconfirmed);
    }
    table_end(w, mark);
}

static void put_links(struct writer *w, const struct amqp10_session *session, bool are_outgoing)
{
    size_t mark =
        table_begin_nested(w, are_outgoing ? STR("outgoing_links") : STR("incoming_links"), 'A');

    LIST_FOR_EACH (at, &session->links) {
        const struct amqp10_link *link = LINK_OF(at, in_session);
        if (link->is_outgoing == are_outgoing && amqp10_link_is_up(link))
            put_link(w, link);
    }
    table_end(w, mark);
}

struct str amqp10_describe_links(const struct session *core)
{
    const struct amqp10_session *session = CONTAINER_OF(core, const struct amqp10_session, core);
    size_t room = ROW_BYTES;
    struct writer w;

    LIST_FOR_EACH (at, &session->links)
        room += room_for(LINK_OF(at, in_session));
    w = writer_of(mem_alloc(room), room);
    table_put_longstr(&w, STR("user"), identity_name(core->identity));
    table_put_longstr(&w, STR("vhost"), core->vhost->name);
    table_put_i64(&w, STR("channel_number"), session->channel);
    table_put_i64(&w, STR("handle_max"), session->conn->settings->links_max - 1);
    table_put_i64(&w, STR("next_incoming_id"), session->next_incoming);
    table_put_i64(&w, STR("incoming_window"), SESSION_WINDOW);
    table_put_i64(&w, STR("next_outgoing_id"), session->next_outgoing);
    table_put_i64(&w, STR("remote_incoming_window"), session->window);
    table_put_i64(&w, STR("remote_outgoing_window"), session->remote_outgoing_window);
    table_put_i64(&w, STR("outgoing_unsettled_deliveries"), (int64_t)core->ledger.total);
    put_links(&w, session, false);
    put_links(&w, session, true);
    return writer_text(&w);
}
