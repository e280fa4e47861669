/* SPDX-License-Identifier: Apache-2.0 */
/* Files of definitions that the configuration names: imported at each start, before clients are
 * served. */
#ifndef TOKKI_MAIN_DEFINITIONS_FILE_H
#define TOKKI_MAIN_DEFINITIONS_FILE_H

#include "admin/definitions/definitions.h"
#include "backup/objects/patience.h"
#include "server/settings/settings.h"

/* All files, as one. Owner: who starts the node. Freed by: definitions_file_fini. */
struct definitions_file {
    json_t **documents;
    size_t count;
    struct definitions definitions;
    bool skips_unchanged;
    uint32_t size_hint;   /* A new cluster gets queues and bindings when so many nodes run. */
    bool has_queues_left; /* definitions_file_import has left them out */
    bool is_first_start;  /* The caller sets it before the import. */
};

/* Read them before the node: if they have users or vhosts, it makes no default ones. ERR_USAGE:
 * `errors` says all that is wrong. */
MUST_CHECK int definitions_file_read(const struct settings *settings, struct definitions_file *out,
                                     struct lines *errors);
/* For --check-config: on a node that starts without data, do they have the vhosts and users that they refer to? */
MUST_CHECK int definitions_file_foresee(struct definitions_file *self,
                                        const struct settings *settings, struct lines *errors);
/* Finish an import that a crash has interrupted, then import these. The node runs, and serves
 * nobody. What is wrong is in `errors`. */
MUST_CHECK int definitions_file_import(struct definitions_file *self, struct node *node,
                                       struct lines *errors);
/* Does what definitions_file_read does, and also downloads the document of definitions.https.url. */
MUST_CHECK int definitions_file_fetch(const struct settings *settings, struct patience patience,
                                      struct definitions_file *out, struct lines *errors);
/* Imports what definitions_file_import has left out. ERR_IN_USE: another import has not ended. Thread: any but a shard. */
MUST_CHECK int definitions_file_import_queues(const struct definitions_file *self,
                                              struct node *node, struct lines *errors);
/* Has a restore of a damaged backup left its definitions in the data directory? */
bool definitions_file_is_restored(const struct settings *settings);
/* Imports those, if there are any, and removes their file. The node runs, and serves nobody. */
MUST_CHECK int definitions_file_import_restored(const struct settings *settings, struct node *node,
                                                struct lines *errors);
/* `out` shares the documents, and is good for definitions_file_import_queues. */
void definitions_file_copy(const struct definitions_file *self, struct definitions_file *out);
void definitions_file_fini(struct definitions_file *self);

#endif
