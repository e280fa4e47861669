/* SPDX-License-Identifier: Apache-2.0 */
/* An end at an AMQP 1.0 server: a destination attaches at once, a source when it is asked to consume. */
#include "links/endpoint/end_amqp10.h"

#include "base/mem.h"
#include "base/percent.h"

#include <stdio.h>

static struct amqp10_end *of_client(struct amqp10_client *client)
{
    return CONTAINER_OF(client, struct amqp10_end, client);
}

/* ---- events ---- */

/* A server that refuses the link attaches it without its terminus, and says why in a detach. */
static void on_attached(struct amqp10_end *self)
{
    bool is_source = pn_link_is_receiver(self->link);

    if (pn_terminus_get_type(is_source ? pn_link_remote_source(self->link)
                                       : pn_link_remote_target(self->link)) == PN_UNSPECIFIED)
        return;
    self->end.is_stream = self->client.source_copies;
    if (!is_source)
        end_set_open(&self->end);
    else if (self->end.is_asking)
        end_answer(&self->end, &(struct end_reply){0});
}

static void note_cluster_and_vhost(struct amqp10_end *self)
{
    const struct str prefix = STR("vhost:");
    const char *hostname = pn_connection_get_hostname(self->client.driver.connection);

    snprintf(self->end.cluster_name, sizeof self->end.cluster_name, "%s",
             self->client.cluster_name);
    if (hostname && str_starts_with(str_from_c(hostname), prefix))
        snprintf(self->end.vhost, sizeof self->end.vhost, "%s", hostname + prefix.len);
}

static void on_connected(struct amqp10_end *self)
{
    struct str version = str_from_c(self->client.version);

    if (self->client.is_rabbitmq)
        note_cluster_and_vhost(self);
    if (self->client.is_rabbitmq && !self->client.is_tokkimq) {
        self->end.refuses_queue_offsets = str_starts_with(version, STR("3.13."));
        self->end.ignores_queue_offsets = str_starts_with(version, STR("4."));
    }
    self->end.is_tokkimq = self->end.reports_streams = self->client.is_tokkimq;
    self->end.is_rabbitmq = self->client.is_rabbitmq;
    self->end.owns_queue = self->is_exchange && self->end.is_rabbitmq;
    pn_session_open(pn_link_session(self->link));
}

static void on_event(struct amqp10_client *client, pn_event_t *event)
{
    struct amqp10_end *self = of_client(client);
    pn_link_t *link = pn_event_link(event);

    if (link && link != self->link)
        amqp10_client_fail(client, "the server opens a link of its own");
    else if (pn_event_type(event) == PN_CONNECTION_REMOTE_OPEN)
        on_connected(self);
    else if (pn_event_type(event) == PN_SESSION_REMOTE_OPEN && pn_link_is_receiver(self->link))
        end_set_open(&self->end);
    else if (pn_event_type(event) == PN_SESSION_REMOTE_OPEN)
        pn_link_open(self->link);
    else if (pn_event_type(event) == PN_LINK_REMOTE_OPEN)
        on_attached(self);
}

static void on_transfer(struct amqp10_client *client, struct str payload)
{
    if (pn_link_is_receiver(of_client(client)->link))
        amqp10_end_receive(of_client(client), payload);
}

static void on_idle(struct amqp10_client *client)
{
    if (pn_link_is_receiver(of_client(client)->link))
        amqp10_end_give_credit(of_client(client));
    else
        amqp10_end_update_flow(of_client(client));
}

static void on_failed(struct amqp10_client *client, const char *reason)
{
    end_fail(&of_client(client)->end, "%s", reason);
}

static void on_closed(struct amqp10_client *client)
{
    struct amqp10_end *self = of_client(client);

    self->end.owner.site->outside_ends--;
    end_fini(&self->end);
    mem_free(self->unsettled.items);
    mem_free(self->partial);
    mem_free(self);
}

/* ---- what the owner asks for ---- */

static void set_stream_offset(pn_link_t *link, struct str arguments)
{
    const struct str name = STR("rabbitmq:stream-offset-spec");
    pn_data_t *filters = pn_terminus_filter(pn_link_source(link));
    struct table_value offset;

    if (!table_find(arguments, STR("x-stream-offset"), &offset) ||
        (offset.tag != 'S' && offset.tag != 'T' && !table_tag_is_integer(offset.tag)))
        return;
    pn_data_clear(filters);
    pn_data_put_map(filters);
    pn_data_enter(filters);
    pn_data_put_symbol(filters, pn_bytes(name.len, name.data));
    pn_data_put_described(filters);
    pn_data_enter(filters);
    pn_data_put_symbol(filters, pn_bytes(name.len, name.data));
    if (offset.tag == 'S')
        pn_data_put_string(filters, pn_bytes(offset.bytes.len, offset.bytes.data));
    else if (offset.tag == 'T')
        pn_data_put_timestamp(filters, (pn_timestamp_t)(offset.timestamp * 1000));
    else
        pn_data_put_long(filters, offset.integer);
    pn_data_rewind(filters);
}

static void set_priority(pn_link_t *link, struct str arguments)
{
    const struct str name = STR("rabbitmq:priority");
    pn_data_t *properties = pn_link_properties(link);
    int64_t priority;

    if (!table_find_integer(arguments, STR("x-priority"), &priority))
        return;
    pn_data_put_map(properties);
    pn_data_enter(properties);
    pn_data_put_symbol(properties, pn_bytes(name.len, name.data));
    pn_data_put_int(properties, (int32_t)priority);
    pn_data_rewind(properties);
}

static void request(struct end *end, uint32_t method, const union amqp_args *args)
{
    struct amqp10_end *self = amqp10_end_of(end);

    if (method == AMQP_BASIC_CANCEL) {
        pn_link_close(self->link);
        amqp10_client_wake(&self->client);
        return;
    }
    if (method == AMQP_CHANNEL_FLOW) {
        amqp10_end_ping(self);
        return;
    }
    if (method == AMQP_BASIC_CONSUME) {
        if (end->gives_no_credit)
            set_priority(self->link, args->basic_consume.arguments);
        set_stream_offset(self->link, args->basic_consume.arguments);
        pn_link_open(self->link);
        amqp10_client_wake(&self->client);
        if (pn_link_state(self->link) & PN_REMOTE_ACTIVE) /* It has only waited for a prefetch. */
            end_answer(end, &(struct end_reply){0});
        return;
    }
    if (method == AMQP_BASIC_QOS)
        self->prefetch =
            args->basic_qos.prefetch_count != 0 ? args->basic_qos.prefetch_count : UINT16_MAX;
    else if (method != AMQP_CONFIRM_SELECT)
        end_fail(end, "AMQP 1.0 has no %s", amqp_method_find(method)->name);
    end_answer(end, &(struct end_reply){0});
}

static uint64_t unsent_bytes(struct end *end)
{
    return amqp10_sender_unsent_bytes(&amqp10_end_of(end)->client.sender);
}

static uint64_t spooled_bytes(struct end *end)
{
    return client_reader_spooled_bytes(&amqp10_end_of(end)->client.reader);
}

static void flush_acks(struct end *end)
{
    end_ask(end, AMQP_BASIC_CANCEL, &(struct amqp_basic_cancel){.consumer_tag = STR("")}, NULL);
}

static void pause_source(struct end *end)
{
    client_reader_pause(&amqp10_end_of(end)->client.reader, end->is_paused);
}

static void close_end(struct end *end)
{
    amqp10_client_close(&amqp10_end_of(end)->client);
}

/* A durable terminus makes RabbitMQ declare the queue of an address "/queue/NAME" durable. */
static void make_link(struct amqp10_end *self, struct str definition, bool is_source)
{
    struct str address = definition_bytes(definition, is_source ? "src-address" : "dest-address");
    pn_session_t *session = pn_session(self->client.driver.connection);
    const char *name = pn_connection_get_container(self->client.driver.connection);
    pn_terminus_t *terminus;
    char text[DEFINITION_ADDRESS_MAX + 1];

    snprintf(text, sizeof text, "%.*s", STR_ARG(definition_bytes(definition, "src-consumer-name")));
    self->link = is_source ? pn_receiver(session, text[0] ? text : name) : pn_sender(session, name);
    terminus = is_source ? pn_link_source(self->link) : pn_link_target(self->link);
    snprintf(text, sizeof text, "%.*s", STR_ARG(address));
    pn_terminus_set_address(terminus, text);
    pn_terminus_set_durability(terminus, PN_DELIVERIES);
    self->is_exchange =
        str_starts_with(address, STR("/exchange")) || str_starts_with(address, STR("/topic/"));
    self->is_presettled = definition_says(definition, "ack-mode", "no-ack") ||
                          (!is_source && definition_says(definition, "ack-mode", "on-publish"));
    pn_link_set_snd_settle_mode(self->link,
                                self->is_presettled ? PN_SND_SETTLED : PN_SND_UNSETTLED);
}

struct str end_amqp10_definition(struct str queue, bool is_source,
                                 char room[END_AMQP10_DEFINITION_MAX])
{
    char text[END_AMQP10_DEFINITION_MAX];
    struct writer address = writer_of(text, sizeof text);
    struct writer w = writer_of(room, END_AMQP10_DEFINITION_MAX);

    writer_str(&address, STR("/queues/"));
    percent_encode(&address, queue);
    table_put_longstr(&w, is_source ? STR("src-address") : STR("dest-address"),
                      writer_text(&address));
    return writer_text(&w);
}

struct end *end_open_amqp10(const struct end_owner *owner, const struct address *address,
                            struct str title, struct str definition, char why[END_ERROR_MAX])
{
    static const struct end_ops ops = {
        .request = request,
        .publish = amqp10_end_publish,
        .buffered_bytes = unsent_bytes,
        .spooled_bytes = spooled_bytes,
        .settle = amqp10_end_settle,
        .flush_acks = flush_acks,
        .drain = amqp10_end_drain,
        .pause = pause_source,
        .close = close_end,
    };
    static const struct amqp10_client_events events = {on_event, on_transfer, on_idle, on_failed,
                                                       on_closed};
    struct amqp10_end *self = mem_alloc_zero(sizeof *self);

    end_init(&self->end, &ops, owner);
    self->end.is_amqp10 = true;
    if (amqp10_client_start(&self->client, end_spool_account(&self->end), address, title, &events,
                            why) != 0) {
        mem_free(self);
        return NULL;
    }
    make_link(self, definition, owner->events->delivered != NULL);
    self->client.sender.settled = amqp10_end_take_outcome;
    self->client.sender.is_presettled = self->is_presettled;
    self->client.reader.has_only_copies = self->is_presettled || self->is_exchange;
    self->additions = amqp10_additions_of(definition);
    owner->site->outside_ends++;
    return &self->end;
}
