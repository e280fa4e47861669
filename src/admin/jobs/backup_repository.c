/* SPDX-License-Identifier: Apache-2.0 */
/* The store is asked before anything is pinned, so a store that is gone costs clients nothing. */
#include "admin/jobs/backup_repository.h"

#include "admin/json/json.h"
#include "backup/lineage.h"
#include "backup/owner.h"
#include "backup/repository/ownership.h"
#include "backup/repository/prune.h"
#include "backup/standby/standby.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"

/* A member's --local backup lacks the other nodes' queues. It has another owner, so that it never passes for the cluster's. */
static int find_owner(struct node *node, const struct backup_order *order, uint64_t *out,
                      struct backup_failure *failure)
{
    if (!node->agreed || order->set)
        return owner_establish(node, out, failure);
    if (order->settings->place && strcmp(order->path, order->settings->place) == 0)
        return backup_fail(
            failure, ERR_REFUSED,
            "'%s' is for the backups of the whole cluster; name another place for --local",
            order->path);
    *out =
        str_hash(str_from_c(order->node_name), atomic_load(&node->peers.history) ^ node->home) >> 1;
    return 0;
}

/* A copied data directory has the original's owner id, so the ownership check passes it. The backup itself reports read errors. */
static int check_is_no_copy(const struct claim *claim, const struct backup_order *order,
                            struct backup_failure *failure)
{
    struct backup_index index = {0};
    struct manifest manifest = {0};
    struct backup_failure ignored;
    const struct kept_backup *newest = NULL;
    int rc = 0;

    if (lineage_is_renamed(order->data_dir, order->node_name) &&
        index_read(claim->repository, &index, &ignored) == 0 && index.owner == claim->owner)
        newest = index_newest(&index);
    if (newest && json_object_size(newest->parts) == 1 &&
        repository_get_manifest(
            claim->repository,
            kept_manifest(newest, json_object_iter_value(json_object_iter(newest->parts))),
            &manifest, &ignored) == 0)
        rc = lineage_check_writer(order->data_dir, order->node_name, &manifest, order->path,
                                  failure);
    manifest_fini(&manifest);
    index_fini(&index);
    return rc;
}

static int commit(struct claim *claim, const json_t *parts, uint64_t time_ms,
                  struct backup_failure *failure)
{
    struct kept_backup backup = {
        .number = claim->index.number, .time_ms = time_ms, .parts = json_object()};
    int rc = 0;

    for (size_t i = 0; i < json_array_size(parts) && rc == 0; i++) {
        const json_t *part = json_array_get(parts, i);

        backup.bytes += json_count(part, "bytes");
        if (json_object_set(backup.parts, json_string_in(part, "node"),
                            json_object_get(part, "manifest")) != 0)
            rc = backup_fail(failure, ERR_REFUSED,
                             "node %s has written no manifest to the repository",
                             json_string_in(part, "node"));
    }
    if (rc == 0)
        rc = claim_commit_backup(claim, &backup, failure);
    json_decref(backup.parts);
    return rc;
}

/* Pruning must not delay the next backup much, and must keep up with backups that take longer than their interval. */
static void prune(const struct claim *claim, uint64_t backup_ms, struct backup_failure *warning)
{
    uint64_t budget_ms = MAX(claim->repository->settings->interval_s * 500ULL, 4 * backup_ms);
    struct backup_failure failure;
    int rc;

    /* The backup's result must not wait long for a store that is down. */
    claim->repository->store->has_progress = false;
    rc = repository_prune(claim->repository, &claim->index, budget_ms, &failure);
    if (rc == 0 || rc == ERR_STOPPED)
        return;
    (void)backup_fail(warning, rc, "old backups cannot be removed, so the place keeps growing: %s",
                      failure.text);
    log_warn("cannot remove the objects of old backups; the next backup tries again",
             "reason=\"%s\"", failure.text);
}

int backup_into_repository(struct node *node, struct backup_order *order,
                           struct backup_progress *progress, backup_parts_fn *write_parts,
                           void *context, struct backup_failure *warning,
                           struct backup_failure *failure)
{
    struct repository repository = {.place = order->path,
                                    .settings = order->settings,
                                    .patience = patience_unless(&progress->must_stop)};
    struct claim claim = {.repository = &repository, .node_name = order->node_name};
    uint64_t began_ms = clock_mono_ms();
    uint64_t time_ms = clock_wall_ms();
    json_t *parts = json_array();
    int rc = repository_open(&repository, failure);

    if (rc == 0)
        rc = find_owner(node, order, &claim.owner, failure);
    if (rc == 0)
        rc = standby_complete_promotion(order->data_dir, &claim, failure);
    if (rc == 0 && !node->agreed)
        rc = check_is_no_copy(&claim, order, failure);
    if (rc == 0)
        rc = claim_begin_backup(&claim, failure);
    order->number = rc == 0 ? claim.index.number : 0;
    if (rc == 0)
        rc = write_parts(context, order, parts, failure);
    if (rc == 0)
        rc = commit(&claim, parts, time_ms, failure);
    /* Backups that keep failing must not fill the store either. */
    if (order->number != 0 && !progress->must_stop)
        prune(&claim, clock_mono_ms() - began_ms, warning);
    json_decref(parts);
    index_fini(&claim.index);
    repository_close(&repository);
    return rc == ERR_STOPPED ? backup_fail(failure, rc, "it was interrupted") : rc;
}
