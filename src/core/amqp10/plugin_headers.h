/* SPDX-License-Identifier: Apache-2.0 */
/* The AMQP 1.0 plugin of RabbitMQ 3 keeps a publisher's sections in headers. Messages that were moved here still have them. */
#ifndef TOKKI_CORE_AMQP10_PLUGIN_HEADERS_H
#define TOKKI_CORE_AMQP10_PLUGIN_HEADERS_H

#include "core/amqp10/sections.h"
#include "core/content.h"

#define PLUGIN_HEADER_PREFIX STR("x-amqp-1.0-")

/* Each is one valid, encoded section that is borrowed from the headers, or is empty. */
struct plugin_sections {
    struct str annotations;
    struct str properties;
    struct str application_properties;
    struct str footer;
};

/* Any publisher can set these headers. So properties are ignored if they name another user-id than `props`, which the
 * broker has checked. */
struct plugin_sections plugin_sections_find(const struct content_props *props);

/* Adds those headers to a table that does not have them yet. */
void plugin_sections_write(struct writer *headers, const struct amqp10_sections *sections);

#endif
