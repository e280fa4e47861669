/* SPDX-License-Identifier: Apache-2.0 */
/* Where a node of this machine has its data: by the environment, or by a note that the running node leaves. */
#ifndef TOKKI_BASE_CONFIG_NODE_PLACE_H
#define TOKKI_BASE_CONFIG_NODE_PLACE_H

#include "base/attr.h"

#include <stddef.h>
#include <sys/types.h>

#define NODE_NAME_MAX 300U

/* "rabbit@host" for "rabbit", NULL or ""; the host is this machine, by its short name unless $RABBITMQ_USE_LONGNAME is "true". */
void node_name_fill(const char *name, char out[NODE_NAME_MAX]);

/* The part behind the @ of a filled name. */
const char *node_name_host(const char *name);

/* Is it this machine, by its short or long name? */
bool node_host_is_here(const char *host);

/* $RABBITMQ_MNESIA_DIR, or the directory of this node in $RABBITMQ_MNESIA_BASE. False: neither is set. */
bool node_place_of_environment(const char *node_name, char *path, size_t cap);

/* The node's directory in RabbitMQ's, where a package has made it and this user may write there. */
bool node_place_of_system(const char *node_name, char *path, size_t cap);

/* Whether a data directory belongs to another broker than the one that is installed on the machine.
 * The installed one has its data in RabbitMQ's directory, or elsewhere as the user who owns that.
 * `is_named` says that --data-dir or $TOKKI_DATA_DIR gave the path: then the user does not count. */
bool node_place_is_private(const char *data_dir, bool is_named);

/* The path of a socket has 107 bytes at most. */
#define NODE_SOCKET_PATH_MAX 108U

/* A path for the socket `name` in `data_dir`, of which `directory` is an open descriptor. It leads through that descriptor
 * where /proc is mounted, so that it is short. False, with ENAMETOOLONG in errno: it does not fit. */
MUST_CHECK bool node_socket_path(int directory, const char *data_dir, const char *name,
                                 char path[NODE_SOCKET_PATH_MAX]);

/* Notes are links to data directories by the names of nodes, in directories where only root or the user himself can
 * write: who reads one trusts it with passwords. */
void node_note_write(const char *node_name, const char *data_dir);
/* Only if it is still about this directory. */
void node_note_remove(const char *node_name, const char *data_dir);
/* The path of the note, which leads to the data directory. */
bool node_note_find(const char *node_name, char *path, size_t cap);
/* Returns whether the note of any name leads to this directory. */
bool node_note_leads_to(const char *data_dir);
/* The same as node_note_find for root, with the notes of `user` and a node that he runs himself. */
bool node_note_find_of(uid_t user, const char *node_name, char *path, size_t cap);
/* For root: how many other users run a node of this name, counted up to 2. `*user` is one of them. */
unsigned node_note_count_users(const char *node_name, uid_t *user);

/* Whether the installed broker has data for a node of this name. */
bool node_is_installed(const char *node_name);
/* Whether this user may not look at the installed node, or at one that root runs. */
bool node_is_forbidden(const char *node_name);

#endif
