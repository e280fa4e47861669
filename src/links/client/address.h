/* SPDX-License-Identifier: Apache-2.0 */
/* Address: where an end of a bridge is and how to log in there, read from a URI with RabbitMQ's parameters. */
#ifndef TOKKI_LINKS_ADDRESS_H
#define TOKKI_LINKS_ADDRESS_H

#include "links/client/settings.h"
#include "proto/amqp091/uri.h"

#define ADDRESS_SHOWN_MAX 300U

enum address_mechanism {
    MECHANISM_PLAIN = 1,
    MECHANISM_AMQPLAIN = 2,
    MECHANISM_EXTERNAL = 4,
    MECHANISM_ANONYMOUS = 8
};

/* Owner: whoever embeds it; nothing to free. An empty text is not set. */
struct address {
    struct uri uri;
    uint32_t heartbeat_s;
    uint32_t timeout_ms; /* to connect, and again to log in */
    uint32_t frame_max;
    uint32_t channel_max;
    uint32_t depth;      /* of the server's certificate chain */
    unsigned mechanisms; /* enum address_mechanism */
    enum address_mechanism
        fallback_mechanism; /* It is used if none of those is offered, or is 0. */
    bool trusts_anyone;     /* verify=verify_none */
    bool has_verify;
    bool has_depth;
    bool
        has_command_channel; /* set by the bridge: a second channel, for exchanges and their bindings */
    bool acts_for_author; /* set by the bridge: the URI names no user, but `uri.user` counts */
    uint64_t sharing_key; /* Ends of a shard with the same key share connections, unless it is 0. */
    char ca_file[URI_PART_MAX + 1];
    char certificate_file[URI_PART_MAX + 1];
    char key_file[URI_PART_MAX + 1];
    char key_password[URI_PART_MAX + 1];
    char server_name[URI_PART_MAX + 1];
    struct tls_client_options configured_tls; /* for all options that a URI cannot set */
    /* AMQP 1.0 only. */
    char hostname[URI_PART_MAX + 1]; /* in the open frame */
    uint32_t idle_timeout_ms;        /* 0: as `heartbeat_s` says */
    bool skips_sasl;
};

/* ERR_USAGE fills `why`, without any part of `text`. */
MUST_CHECK int address_parse(struct str text, struct address *out, char why[URI_ERROR_MAX]);

void address_add_defaults(struct address *address, const struct tls_client_options *defaults);
/* The result points into `address`, and to the strings of its defaults. */
struct tls_client_options address_tls(const struct address *address);

/* A URI without a host means this broker. */
static inline bool address_is_local(const struct address *address)
{
    return !address->uri.has_address && !address->uri.is_tls;
}

/* Such a URI has no password, so it rests on the permissions of whoever wrote it. */
static inline bool address_enters_other_vhost(const struct address *address, struct str own)
{
    return address_is_local(address) && !str_equals(str_from_c(address->uri.vhost), own);
}

/* "PLAIN" */
const char *address_mechanism_name(enum address_mechanism mechanism);
enum address_mechanism address_amqp10_mechanism(const struct address *address);
/* Changes an address that was written for AMQP 1.0, so that AMQP 0-9-1 logs in to the same vhost as the same user. */
void address_convert_to_amqp091(struct address *address);
/* The credentials for SASL. */
#define ADDRESS_RESPONSE_MAX (2U * URI_PART_MAX + 64U)
struct str address_response(const struct address *address, enum address_mechanism mechanism,
                            char out[ADDRESS_RESPONSE_MAX]);

bool address_is_http(struct str text);

/* The URI without its secrets: user, password, query, and the path of a webhook. */
void address_show(struct str text, char out[ADDRESS_SHOWN_MAX]);

#endif
