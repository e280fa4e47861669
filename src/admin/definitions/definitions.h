/* SPDX-License-Identifier: Apache-2.0 */
/* Definitions: all that is declared and set, as RabbitMQ's JSON has it. */
#ifndef TOKKI_ADMIN_DEFINITIONS_H
#define TOKKI_ADMIN_DEFINITIONS_H

#include "auth/user/password_rules.h"
#include "broker/control/import.h"

#include <jansson.h>

/* What was read. Owner: who reads. Freed by: definitions_fini. */
struct definitions {
    struct import import; /* the commands that make it */
    struct lines errors;  /* any of them stops the import */
    struct lines notes;   /* about what is left out, or has no effect */
    /* The importer sets this unless the node is starting, because it must start even on a full disk. */
    bool must_fit;
    bool has_users;
    bool has_vhosts;
};

/* Read `documents`, as if they were one. `vhost`: all is for that one, and what is of the node is
 * passed over; NULL: each entry names its own. `node` tells the default queue types of its vhosts, and may be NULL. */
void definitions_read(const json_t *const *documents, size_t count, const struct str *vhost,
                      const struct node_settings *settings, const struct node *node,
                      struct definitions *out);
void definitions_fini(struct definitions *definitions);

/* Add to the errors what cannot be on this node: things in a vhost or of a user that is neither
 * there nor made, and more queues than a vhost may have. Any thread that is no shard. */
void definitions_check(struct definitions *definitions, const struct node *node);

/* The same for a node that does not exist yet, and will begin with this vhost and these users. */
void definitions_check_new_node(struct definitions *definitions, struct str vhost,
                                const struct str *users, size_t user_count);

/* Check them and make them all, or none (broker/control/import.h). What is there and differs stays, and
 * gets a line in the notes. `by` is as for import_run. ERR_CORRUPT: there are errors. Else those of
 * import_run. Any thread that is no shard. */
MUST_CHECK int definitions_import(struct definitions *definitions, struct node *node,
                                  const struct identity *by);

/* False: the last import that was remembered had the same documents, so there is nothing to do. Else
 * this one will be remembered. Any thread that is no shard. */
bool definitions_have_changed(struct definitions *definitions, const struct node *node,
                              const json_t *const *documents, size_t count);

/* An export has a stream shovel's offset in this member of the shovel's entry. RabbitMQ ignores a member that it does not
 * know, but would refuse the whole file for a "shovel-offset" parameter. Exports before 0.12.0 have such parameters.
 * The member has the parameter's "name" and "value". The name keeps a renamed copy of the entry from inheriting the offset. */
#define DEFINITIONS_SHOVEL_OFFSET "stream_offset"

bool definitions_entry_is_shovel(const json_t *entry);

/* Returns whether this entry of "parameters" or "global_parameters" is or contains the offset of a shovel for which the node
 * has one. Any thread that is no shard. */
bool definitions_replace_offset(const struct node *node, const json_t *entry);
/* Appends a copy of a shovel's entry without its offset. An entry that is only an offset is left out. */
void definitions_append_without_offset(json_t *entries, json_t *entry);

/* A shovel that has moved nothing exports its start time instead of an offset. A time cannot be checked against a stream, so
 * it could skip the backlog of a shovel that has its own position here. A shovel without x-stream-offset also keeps its own
 * offset, because each import would otherwise rewind it. Returns a shallow copy of the document without the positions of
 * such shovels, which the caller owns. `vhost` is as for definitions_read. Any thread that is no shard. */
json_t *definitions_without_stale_positions(const struct node *node, const struct str *vhost,
                                            const json_t *document);

/* Only the broker makes queues and exchanges with such a name, so they are neither imported nor exported. */
static inline bool definitions_name_is_reserved(struct str name)
{
    return name.len == 0 || str_starts_with(name, STR("amq."));
}

/* Is this global parameter about the node itself? Such ones are neither imported nor exported. */
bool definitions_parameter_is_internal(struct str name);
/* The internal global parameters of import-from and export-to begin with this (tools/ctl/move/record.h). */
#define MOVE_RECORD_PREFIX "internal_move "

/* All of the node, or of a vhost of it; NULL: there is no such vhost. The caller's. Any thread that
 * is no shard. */
json_t *definitions_describe(const struct node *node, const struct str *vhost);
/* All that is published in `catalog`, as if it were the node's. The caller's. Thread: a reader of that catalog. */
json_t *definitions_describe_catalog(const struct node *node, const struct catalog *catalog);
/* Returns the definitions and retained messages of `own` that `other` lacks or has with other values, as a document for an
 * import. It has only sections that are not empty. The caller owns it. Thread: a reader of both catalogs. */
json_t *definitions_describe_difference(const struct node *node, const struct catalog *own,
                                        const struct catalog *other);

/* Replaces an Erlang module by the usual name of its queue type, and removes the key if it has null or "undefined". */
void definitions_normalize_queue_type(json_t *object, const char *key);

/* Returns a setting of the vhost as an object, which is empty if the setting or `node` is missing. An empty `vhost_name`
 * means a setting of the whole broker. The caller owns the object. */
json_t *definitions_stored_setting(const struct node *node, struct str vhost_name,
                                   enum setting_kind kind, struct str name);

#endif
