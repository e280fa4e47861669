/* SPDX-License-Identifier: Apache-2.0 */
/* What the configuration says about all shovels and federation links. */
#ifndef TOKKI_SRC_LINKS_SETTINGS_H
#define TOKKI_SRC_LINKS_SETTINGS_H

#include "base/str.h"

/* For what an amqps:// URI does not say. NULL: not set. */
struct link_tls_defaults {
    const char *ca_file;
    const char *cert_file;
    const char *key_file;
    const char *key_password;
    const char *verify;
};

/* Owner: the program's settings, which outlive the node. */
struct link_settings {
    struct str static_shovels; /* static_shovels.h */
    struct link_tls_defaults amqp091_tls;
    struct link_tls_defaults amqp10_tls;
    uint32_t exchange_check_ms; /* 0: the default */
    bool is_predeclared;        /* the default of src-predeclared and dest-predeclared */
};

#endif
