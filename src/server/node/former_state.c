/* SPDX-License-Identifier: Apache-2.0 */
/* The message store is replayed once for this, apart from the recovery, so that a failure leaves it untouched. */
#include "server/node/former_state.h"

#include "admin/definitions/definitions.h"
#include "backup/contents.h"
#include "backup/given_up.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "broker/metadata/agreed.h"
#include "cluster/etcd/roll.h"
#include "storage/format/format.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define SUMMARY_BYTES 400U

/* The summary has the size of each section, as in "users=1 bindings=20". */
static void summarize(json_t *definitions, char summary[SUMMARY_BYTES])
{
    const char *section;
    json_t *entries;

    summary[0] = '\0';
    json_object_foreach(definitions, section, entries)
    {
        size_t len = strlen(summary);

        (void)snprintf(summary + len, SUMMARY_BYTES - len, " %s=%zu", section,
                       json_array_size(entries));
    }
}

/* The checksum in the name keeps a file from replacing another one, and a repeated start writes the same file again.
 * The file has password hashes and the URIs of links, so only the broker's user may read it. */
static int write_definitions(json_t *definitions, const char *data_dir,
                             struct backup_failure *failure)
{
    char *text = json_dumps(definitions, JSON_INDENT(2));
    struct str content = str_from_c(text);
    char summary[SUMMARY_BYTES];
    char path[PATH_MAX];
    int rc = -ENAMETOOLONG;

    BUG_ON(!text, "definitions that are no JSON");
    if (snprintf(path, sizeof path, "%s/definitions-given-up-%08x.json", data_dir,
                 format_crc(UINT32_MAX, content.data, content.len)) < PATH_MAX)
        rc = file_replace(path, content, 0600);
    free(text);
    if (rc != 0)
        return backup_fail(failure, rc, "cannot write '%s': %s", path, err_text(rc));
    summarize(definitions, summary);
    log_warn(
        "this node has saved the definitions that it had at its last run, and that the cluster "
        "lacks or has with other values. If the cluster's metadata is the older one, run "
        "'rabbitmqctl import_definitions FILE', and look for deleted users that are back. If "
        "this node has only missed changes, delete the file: it has revoked passwords and "
        "permissions",
        "file='%s'%s", path, summary);
    return 0;
}

static int save_definitions(const struct node *node, struct catalog *own, const char *data_dir,
                            struct backup_failure *failure)
{
    json_t *definitions;
    int rc = 0;

    catalog_commit(own);
    definitions = definitions_describe_difference(node, own, agreed_first(node->agreed));
    if (json_object_size(definitions) > 0)
        rc = write_definitions(definitions, data_dir, failure);
    json_decref(definitions);
    return rc;
}

static int save_all(const struct node *node, const struct metadata_check *check,
                    const char *data_dir, struct backup_failure *failure)
{
    struct contents *contents;
    struct disk *disk;
    int rc = disk_open_directory(data_dir, &disk);

    if (rc != 0)
        return backup_fail(failure, rc, "%s", err_text(rc));
    if ((rc = contents_recover(disk, &contents, failure)) != 0)
        return rc;
    rc = save_definitions(node, contents->recovery.catalog, data_dir, failure);
    if (rc == 0 && check->is_after_force)
        rc = given_up_save(node, contents, data_dir, failure);
    contents_free(contents);
    return rc;
}

/* The operator removes the stamp to accept older metadata, also if there is no room, so a failure does not stop such a start. */
int former_state_save(const struct node *node, const struct metadata_check *check,
                      const char *data_dir, struct lines *errors)
{
    bool must_save = check->is_after_force || check->has_gone_back;
    bool lacks_stamp = node->agreed && check->history == 0 && !log_is_new(node->log);
    struct backup_failure failure;
    int rc = must_save || lacks_stamp ? save_all(node, check, data_dir, &failure) : 0;

    if (rc == 0)
        return 0;
    if (!must_save) {
        log_warn("this node cannot save the definitions that the cluster's metadata may lack, and "
                 "starts without them",
                 "error=\"%s\"", failure.text);
        return 0;
    }
    lines_add(errors,
              "the cluster's metadata was forced or restored, and this node cannot save the "
              "messages and definitions that it would give up: %s",
              failure.text);
    lines_add(errors,
              "they are untouched. Make room for a copy of them, and start again. To drop them "
              "instead, remove %s/" CLUSTER_STAMP_FILE,
              data_dir);
    return rc;
}
