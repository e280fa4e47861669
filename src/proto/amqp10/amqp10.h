/* SPDX-License-Identifier: Apache-2.0 */
/* AMQP 1.0 as the program sees it: how connections come to it, and its settings. */
#ifndef TOKKI_SRC_PROTO_AMQP10_AMQP10_H
#define TOKKI_SRC_PROTO_AMQP10_AMQP10_H

#include "proto/module.h"

/* port_rules.settings of the ports of AMQP, and of AMQP over WebSocket. */
struct amqp10_settings {
    uint32_t sessions_max;     /* of one connection */
    uint32_t links_max;        /* of one session */
    const char *default_vhost; /* NULL: the node's */
    const char *default_user;  /* "none": ANONYMOUS is not offered */
    uint32_t packs_sections;   /* as in struct amqp10_incoming */
    bool permits_address_v1;
    bool permits_undescribed_filters;
};

/* port_rules.adopt */
void amqp10_adopt(const struct handover *handover);

extern const struct protocol_module amqp10_module;
extern const struct protocol web_amqp_protocol;

#endif
