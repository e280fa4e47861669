/* SPDX-License-Identifier: Apache-2.0 */
/* Query parameters of a URI; unknown ones are ignored, as RabbitMQ does. */
#include "links/client/address.h"

#include "base/err.h"
#include "base/text.h"
#include "core/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define TEXT(name, field)                                                                          \
    {                                                                                              \
        name, offsetof(struct address, field), 0                                                   \
    }
#define NUMBER(name, field, most)                                                                  \
    {                                                                                              \
        name, offsetof(struct address, field), most                                                \
    }

static const struct parameter {
    const char *name;
    size_t field;
    uint32_t most; /* 0: it is a text */
} parameters[] = {
    NUMBER("heartbeat", heartbeat_s, UINT16_MAX),
    NUMBER("connection_timeout", timeout_ms, INT32_MAX),
    NUMBER("frame_max", frame_max, INT32_MAX),
    NUMBER("channel_max", channel_max, UINT16_MAX),
    NUMBER("depth", depth, UINT8_MAX),
    TEXT("cacertfile", ca_file),
    TEXT("certfile", certificate_file),
    TEXT("keyfile", key_file),
    TEXT("password", key_password),
    TEXT("server_name_indication", server_name),
    TEXT("hostname", hostname),
    NUMBER("idle_time_out", idle_timeout_ms, INT32_MAX),
    NUMBER("max_frame_size", frame_max, INT32_MAX),
};

const char *address_mechanism_name(enum address_mechanism mechanism)
{
    static const char *const names[] = {"PLAIN", "AMQPLAIN", "EXTERNAL", "ANONYMOUS"};

    return names[__builtin_ctz(mechanism)];
}

struct str address_response(const struct address *address, enum address_mechanism mechanism,
                            char out[ADDRESS_RESPONSE_MAX])
{
    struct writer w = writer_of(out, ADDRESS_RESPONSE_MAX);
    const struct uri *uri = &address->uri;

    if (mechanism == MECHANISM_PLAIN)
        return uri_plain_response(uri, out);
    if (mechanism == MECHANISM_AMQPLAIN) {
        table_put_longstr(&w, STR("LOGIN"), str_from_c(uri->user));
        table_put_longstr(&w, STR("PASSWORD"), str_from_c(uri->password));
    }
    return writer_text(&w);
}

enum address_mechanism address_amqp10_mechanism(const struct address *address)
{
    if (address->mechanisms & MECHANISM_EXTERNAL)
        return MECHANISM_EXTERNAL;
    return (address->mechanisms & MECHANISM_PLAIN) && address->uri.has_user ? MECHANISM_PLAIN
                                                                            : MECHANISM_ANONYMOUS;
}

void address_convert_to_amqp091(struct address *address)
{
    struct str hostname = str_from_c(address->hostname);

    address->mechanisms =
        address->skips_sasl ? MECHANISM_ANONYMOUS : address_amqp10_mechanism(address);
    /* RabbitMQ 3 has no ANONYMOUS in AMQP 0-9-1. Its anonymous user is guest by default, so PLAIN logs in as guest. */
    if (address->mechanisms == MECHANISM_ANONYMOUS && !address->uri.has_user)
        address->fallback_mechanism = MECHANISM_PLAIN;
    if (text_skip(&hostname, STR("vhost:")))
        snprintf(address->uri.vhost, sizeof address->uri.vhost, "%.*s", STR_ARG(hostname));
    else if (hostname.len > 0)
        memcpy(address->uri.vhost, "/", 2);
}

static bool take_mechanism(struct address *address, const char *value)
{
    for (unsigned bit = MECHANISM_PLAIN; bit <= MECHANISM_ANONYMOUS; bit *= 2)
        if (strcasecmp(value, address_mechanism_name(bit)) == 0) {
            address->mechanisms |= bit;
            return true;
        }
    return false;
}

static bool take_field(struct address *address, const struct parameter *parameter,
                       const char *value)
{
    void *field = (char *)address + parameter->field;
    unsigned long long number;
    char *end;

    if (parameter->most == 0) {
        memcpy(field, value, strlen(value) + 1);
        return true;
    }
    number = strtoull(value, &end, 10);
    *(uint32_t *)field = (uint32_t)number;
    return end != value && *end == '\0' && number <= parameter->most;
}

static bool take_parameter(struct address *address, struct str name, const char *value)
{
    if (str_equals(name, STR("auth_mechanism")))
        return take_mechanism(address, value);
    if (str_equals(name, STR("sasl"))) {
        address->skips_sasl = strcmp(value, "none") == 0;
        return address->skips_sasl ||
               take_mechanism(address, strcmp(value, "anon") == 0 ? "anonymous" : value);
    }
    if (str_equals(name, STR("verify"))) {
        address->has_verify = true;
        address->trusts_anyone = strcmp(value, "verify_none") == 0;
        return address->trusts_anyone || strcmp(value, "verify_peer") == 0;
    }
    for (size_t i = 0; i < ARRAY_LEN(parameters); i++)
        if (str_equals(name, str_from_c(parameters[i].name)))
            return take_field(address, &parameters[i], value);
    return true;
}

int address_parse(struct str text, struct address *out, char why[URI_ERROR_MAX])
{
    char value[URI_PART_MAX + 1];
    struct str name;

    *out = (struct address){.heartbeat_s = 10, .timeout_ms = 60000, .depth = 10};
    if (uri_parse(text, &out->uri, why) != 0)
        return ERR_USAGE;
    while (out->uri.query.len > 0) {
        if (uri_next_parameter(&out->uri.query, &name, value, why) != 0)
            return ERR_USAGE;
        if (!take_parameter(out, name, value)) {
            snprintf(why, URI_ERROR_MAX, "bad value of the URI's parameter %.*s", STR_ARG(name));
            return ERR_USAGE;
        }
        out->has_depth |= str_equals(name, STR("depth"));
    }
    if (out->mechanisms == 0)
        out->mechanisms = MECHANISM_PLAIN | MECHANISM_AMQPLAIN;
    if (out->uri.vhost[0] == '\0') /* whoever writes amqp://host/ means the usual vhost */
        memcpy(out->uri.vhost, "/", 2);
    return 0;
}

static void default_to(char field[URI_PART_MAX + 1], const char *text)
{
    if (field[0] == '\0' && text)
        snprintf(field, URI_PART_MAX + 1, "%s", text);
}

void address_add_defaults(struct address *address, const struct tls_client_options *defaults)
{
    default_to(address->ca_file, defaults->ca_file);
    default_to(address->certificate_file, defaults->cert_file);
    default_to(address->key_file, defaults->key_file);
    default_to(address->key_password, defaults->key_password);
    default_to(address->server_name, defaults->server_name);
    address->configured_tls = *defaults;
    if (!address->has_depth && defaults->has_depth)
        address->depth = defaults->depth;
    if (!address->has_verify)
        address->trusts_anyone = defaults->trusts_anyone;
}

static const char *text_or_null(const char *text)
{
    return text[0] ? text : NULL;
}

struct tls_client_options address_tls(const struct address *address)
{
    struct tls_client_options options = address->configured_tls;

    options.ca_file = text_or_null(address->ca_file);
    options.cert_file = text_or_null(address->certificate_file);
    options.key_file = text_or_null(address->key_file);
    options.key_password = text_or_null(address->key_password);
    options.server_name = text_or_null(address->server_name);
    options.depth = address->depth;
    options.has_depth = true;
    options.trusts_anyone = address->trusts_anyone;
    return options;
}

bool address_is_http(struct str text)
{
    return str_starts_with(text, STR("http://")) || str_starts_with(text, STR("https://"));
}

void address_show(struct str text, char out[ADDRESS_SHOWN_MAX])
{
    const char *mark = text.len > 0 ? memmem(text.data, text.len, "://", 3) : NULL;
    size_t scheme_len = mark ? (size_t)(mark - text.data) + 3 : 0;
    size_t begin = scheme_len;
    size_t end = scheme_len;

    for (; mark && end < text.len && text.data[end] != '?'; end++) {
        if ((text.data[end] == '/' || text.data[end] == '#') && address_is_http(text))
            break;
        if (text.data[end] == '@')
            begin = end + 1;
    }
    /* With an unescaped '/' or '?' in the password, what looks like the host is a part of the login. */
    if (mark && memchr(text.data + end, '@', text.len - end) &&
        memchr(text.data + scheme_len, ':', end - scheme_len)) {
        snprintf(out, ADDRESS_SHOWN_MAX, "%.*s(hidden)", (int)scheme_len, text.data);
        return;
    }
    snprintf(out, ADDRESS_SHOWN_MAX, "%.*s%.*s", (int)scheme_len, mark ? text.data : "",
             (int)(end - begin), mark ? text.data + begin : "");
}
