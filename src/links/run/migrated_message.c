/* SPDX-License-Identifier: Apache-2.0 */
/* Most messages pass unchanged. The exceptions concern reply addresses, user ids and filter values. */
#include "links/run/migrated_message.h"

#include "base/text.h"
#include "broker/session/deliver.h"
#include "links/endpoint/amqp10_fields.h"
#include "links/run/forwarding.h"
#include "links/run/seal.h"

#define HEADER_NAMES_MAX 512U

/* Owner: the stack of migrated_message_forward. */
struct adaptation {
    struct bridge *bridge;
    struct content_props *props;
    bool has_changed;
    struct str origin; /* heap, if the message has got another one */
    char reply_to[UINT8_MAX];
};

/* ---- replies ---- */

static bool set_reply_to(struct adaptation *self, struct str first, struct str second)
{
    struct writer w = writer_of(self->reply_to, sizeof self->reply_to);

    writer_str(&w, first);
    writer_str(&w, second);
    if (w.failed)
        return false;
    self->props->reply_to = writer_text(&w);
    self->has_changed = true;
    return true;
}

static bool is_direct_address(struct str address)
{
    return reply_address_parse(address, &(struct reply_address){0});
}

struct str migrated_message_remote_address(struct str address)
{
    struct str suffix = STR(REMOTE_REPLY_SUFFIX);
    struct str bare = str_of(address.data, address.len - MIN(address.len, suffix.len));

    return is_direct_address(bare) ? bare : address;
}

static bool is_local_queue(const struct adaptation *self, struct str name)
{
    return view_find_queue(catalog_view(self->bridge->plan.vhost), name) != NULL;
}

static void adapt_incoming_request(struct adaptation *self, struct forwarding *forwarding)
{
    struct str address = self->props->reply_to;

    if (text_skip(&address, STR(FORWARDING_PROXY_PREFIX)))
        set_reply_to(self, address, STR(""));
    else if (is_direct_address(address))
        set_reply_to(self, address, STR(REMOTE_REPLY_SUFFIX));
    else if (forwarding && !str_starts_with(address, STR(REPLY_TO_PREFIX)) &&
             !is_local_queue(self, address))
        forwarding_expect_remote_caller(forwarding, self->bridge, address);
}

/* The other broker drops a reply to an address that it does not know, so the caller gets a proxy there. */
static void adapt_outgoing_request(struct adaptation *self, struct forwarding *forwarding)
{
    struct str address = self->props->reply_to;
    struct str remote = migrated_message_remote_address(address);
    bool needs_proxy =
        forwarding &&
        (is_direct_address(address) ||
         (is_local_queue(self, address) && !forwarding_is_common_queue(forwarding, address)));

    if (remote.len < address.len)
        set_reply_to(self, remote, STR(""));
    else if (needs_proxy && set_reply_to(self, STR(FORWARDING_PROXY_PREFIX), address))
        forwarding_declare_proxy(forwarding, self->bridge, self->props->reply_to);
}

/* ---- other properties ---- */

/* The other broker takes the id of another user only from an impersonator. */
static void adapt_user_id(struct adaptation *self)
{
    const struct bridge *bridge = self->bridge;
    struct str uri =
        definition_uri(bridge->plan.definition, bridge->is_reversed ? "src-uri" : "dest-uri", 0);
    char why[URI_ERROR_MAX];
    struct address address;

    if (definition_flag(bridge->plan.definition, "trust-user-id") ||
        (address_parse(uri, &address, why) == 0 &&
         str_equals(self->props->user_id, str_from_c(address.uri.user))))
        return;
    self->props->flags &= (uint16_t)~CONTENT_HAS_USER_ID;
    if (self->props->origin.len > 0)
        self->props->origin = self->origin = amqp10_fields_without_user(self->props);
    self->has_changed = true;
}

/* No broker delivers the filter value that a client of the stream protocol gave. But the message has that value
 * somewhere, because its consumers must filter too. */
static void restore_filter_value(struct adaptation *self, struct str names)
{
    const struct str header = STR("x-stream-filter-value");
    struct table_value value;
    struct table_iter iter;
    struct str name;

    if (table_find(self->props->headers, header, &value))
        return;
    table_iter_init(&iter, self->props->headers);
    while (table_next(&iter, &name, &value)) {
        if (value.tag == 'S' && str_has_word(names, name)) {
            table_put(&self->bridge->rewrite.headers, header, &value);
            self->has_changed = true;
            return;
        }
    }
}

/* Returns false if the message loses fields of AMQP 1.0. */
static bool adapt_outgoing_fields(struct adaptation *self)
{
    bool has_fields = amqp10_fields_are_in_origin(self->props);

    if (self->props->flags & CONTENT_HAS_USER_ID)
        adapt_user_id(self);
    if (!has_fields || self->bridge->amqp10_definition.len > 0)
        return true;
    self->has_changed = true;
    return amqp10_fields_save(self->props, &self->bridge->rewrite.headers);
}

/* A seal is removed even if it is not valid. */
static void remove_headers(struct adaptation *self, struct str names, bool has_added_count)
{
    char all[HEADER_NAMES_MAX];

    if (has_added_count ||
        table_find(self->props->headers, STR(SEAL_HEADER), &(struct table_value){0})) {
        struct writer w = writer_of(all, sizeof all);

        writer_str(&w, has_added_count ? STR(SEAL_HEADER " x-delivery-count") : STR(SEAL_HEADER));
        if (names.len > 0) {
            writer_str(&w, STR(" "));
            writer_str(&w, names);
        }
        names = writer_text(&w);
    }
    if (names.len > 0)
        self->has_changed |= rewrite_remove_headers(&self->bridge->rewrite, names);
}

bool migrated_message_forward(struct bridge *bridge, struct parcel *parcel, uint64_t tag,
                              const struct migration_changes *changes)
{
    struct adaptation self = {.bridge = bridge, .props = &bridge->rewrite.props};
    bool is_outgoing = bridge->mover.source->is_local;
    struct forwarding *forwarding = forwarding_find(bridge->host, bridge->plan.vhost);
    struct content_props original;
    bool is_whole;

    if (!bridge_begin_rewrite(bridge, parcel, 2 * parcel->message.properties.len))
        return true;
    original = *self.props;
    if (is_outgoing && forwarding)
        forwarding_await_bindings(forwarding, bridge);
    if (self.props->reply_to.len > 0 && str_is_utf8(self.props->reply_to))
        (is_outgoing ? adapt_outgoing_request : adapt_incoming_request)(&self, forwarding);
    remove_headers(&self, changes->unwanted_headers,
                   changes->is_from_tap && parcel->is_redelivered);
    if (changes->filter_properties.len > 0)
        restore_filter_value(&self, changes->filter_properties);
    is_whole = !is_outgoing || adapt_outgoing_fields(&self);
    if (!is_outgoing)
        seal_open(bridge, &parcel->message, original.headers);
    else if (bridge->is_reversed && bridge->amqp10_definition.len == 0)
        self.has_changed |= seal_add(bridge, &parcel->message, &original);
    if (self.has_changed)
        parcel->message.properties = rewrite_finish(&bridge->rewrite);
    str_free(self.origin);
    parcel->keeps_deaths = true;
    parcel->is_moved = true;
    mover_forward(&bridge->mover, parcel, tag);
    return is_whole;
}
