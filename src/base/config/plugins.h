/* SPDX-License-Identifier: Apache-2.0 */
/* The plugins of RabbitMQ, and the file that says which are enabled. */
#ifndef TOKKI_BASE_CONFIG_PLUGINS_H
#define TOKKI_BASE_CONFIG_PLUGINS_H

#include "base/config/config_items.h"
#include "base/lines.h"

struct plugin {
    const char *name;
    const char *needs;   /* other plugins, with a space between */
    const char *feature; /* what this version lacks for it; NULL: it works */
    const char *description;
};

extern const struct plugin plugins[];
extern const size_t plugin_count; /* at most 64 */

/* Bit i stands for plugins[i]. */
typedef uint64_t plugin_set;

/* 0: there is no such plugin. */
plugin_set plugin_of(struct str name);
/* With all that these need. */
plugin_set plugins_with_needs(plugin_set set);
/* With all that need one of these. */
plugin_set plugins_with_dependents(plugin_set set);
/* Those that open a port or an exchange. The features of all others work whether or not they are enabled. */
plugin_set plugins_that_switch(void);
/* Those whose feature is there. */
plugin_set plugins_that_work(plugin_set set);
/* Is the plugin unknown, or is its feature missing? */
bool plugin_is_lacking(struct str name);

/* The file that changes of a node's plugins go to. It is $RABBITMQ_ENABLED_PLUGINS_FILE, or
 * /etc/rabbitmq/enabled_plugins if that is there or can be made and the data directory is not a
 * private one (node_place_is_private, which explains `is_named`). Otherwise it is in the data
 * directory. */
struct str plugins_find_file(struct arena *arena, const char *data_dir, bool is_named);
/* The file that is read for `path`. Until a data directory has a file, the machine's file counts. */
const char *plugins_source(const char *path);
/* This reads the source of `path` with plugins_read_source. */
MUST_CHECK int plugins_read(const char *path, plugin_set *out, struct config_error *error);
/* A list of names as an Erlang term: "[rabbitmq_management,rabbitmq_mqtt]." No file: those that everybody wants, management and Prometheus. Unknown names are passed over.
 * -errno or ERR_USAGE: `error` says why. */
MUST_CHECK int plugins_read_source(const char *path, plugin_set *out, struct config_error *error);
/* Adds a line for each lacking plugin that plugins_read would find. The errors are the same. */
MUST_CHECK int plugins_name_lacking(const char *path, struct lines *names,
                                    struct config_error *error);
/* Replace the file. -errno. */
MUST_CHECK int plugins_write(const char *path, plugin_set set);

#endif
