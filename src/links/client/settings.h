/* SPDX-License-Identifier: Apache-2.0 */
/* What the configuration says about all shovels and federation links. */
#ifndef TOKKI_SRC_LINKS_SETTINGS_H
#define TOKKI_SRC_LINKS_SETTINGS_H

#include "base/str.h"
#include "io/tls_client.h"

/* Owner: the program's settings, which outlive the node. */
struct link_settings {
    struct str static_shovels; /* static_shovels.h */
    /* These two supply what an amqps:// URI does not say. */
    struct tls_client_options amqp091_tls;
    struct tls_client_options amqp10_tls;
    uint32_t exchange_check_ms; /* 0: the default */
    uint32_t least_duration_s;  /* A shorter src-delete-after-duration is raised to this. */
    bool is_predeclared;        /* the default of src-predeclared and dest-predeclared */
};

#endif
