/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog in a node's log is compared with the cluster's, which a restored snapshot may have taken back in time. */
#include "broker/node/recover_compare.h"

#include "base/err.h"
#include "base/log.h"
#include "broker/metadata/agreed.h"
#include "broker/policy/arguments.h"
#include "broker/policy/policy.h"
#include "core/catalog/replicated.h"
#include "core/recovery/restore.h"

#include <stdio.h>

struct comparison {
    const struct node *node;
    const struct metadata_check *check;
    const struct recovery *recovery;
    struct log_error *error;
    struct policy_cache own_policies;
    struct policy_cache agreed_policies;
    int rc;
};

static bool has_gone_back(const struct metadata_check *check, const struct applied_entry *applied)
{
    if (check->has_gone_back)
        return true;
    if (check->history == 0 || applied->history != check->history ||
        applied->place <= check->safe_place)
        return false;
    for (size_t i = 0; i < check->author_count; i++)
        if (check->authors[i].author == applied->author)
            return check->authors[i].place < applied->place;
    return true;
}

static bool has_messages(const struct recovery *recovery, uint64_t incarnation)
{
    const struct recovered_queue *first = recovery_find(recovery, incarnation);

    for (uint64_t i = 0; first && i <= first->last_lane; i++) {
        const struct recovered_queue *lane = recovery_find(recovery, incarnation | i << LANE_SHIFT);

        if (lane && (lane->count > lane->gone || lane->page_count > 0))
            return true;
    }
    return false;
}

/* The cluster's queue of that name and incarnation, or NULL. */
static const struct queue_record *find_agreed(const struct vhost *vhost,
                                              const struct catalog_queue_declare *declare)
{
    const struct queue_record *queue =
        vhost ? view_find_any_queue(catalog_working_view(vhost), declare->name) : NULL;

    return queue && queue->ref.incarnation == declare->incarnation ? queue : NULL;
}

/* Does the cluster's metadata place the queue, or a replica of it, on this node? */
static bool is_placed_here(const struct node *node, const struct vhost *vhost,
                           const struct queue_record *queue)
{
    const struct replicated_queue *replicated =
        view_find_replicated(catalog_working_view(vhost), queue->ref.incarnation);

    return replicated ? group_find(&replicated->group, node->home) != NULL
                      : queue_home(queue) == node->home;
}

/* Returns whether the cluster's metadata lets this node keep its stored messages of the declared queue.
 * A stream's entries are not counted at this point, so every stream is assumed to have some. */
static bool is_kept(const struct comparison *self, struct str vhost_name,
                    const struct catalog_queue_declare *declare)
{
    const struct node *node = self->node;
    const struct vhost *vhost = catalog_find_working_vhost(agreed_first(node->agreed), vhost_name);
    const struct queue_record *queue = find_agreed(vhost, declare);
    bool is_same = queue && declare->incarnation <= self->check->last_shared;

    if (queue_arguments_type(declare->arguments) == QUEUE_STREAM)
        return is_same;
    if (!has_messages(self->recovery, declare->incarnation))
        return true;
    return is_same && is_placed_here(node, vhost, queue);
}

static bool keeps_less(const struct queue_effective *a, const struct queue_effective *b)
{
    return a->max_length < b->max_length || a->max_bytes < b->max_bytes ||
           a->stream.max_age_ms < b->stream.max_age_ms || a->expires_ms < b->expires_ms ||
           a->delivery_limit < b->delivery_limit ||
           (!a->dead_letter_exchange.data && b->dead_letter_exchange.data);
}

/* An older policy may drop messages as soon as the queue runs, by lower limits or for lack of a dead-letter exchange. */
static bool gets_lower_limits(struct comparison *self, struct str vhost_name,
                              const struct catalog_queue_declare *declare)
{
    const struct vhost *own = catalog_find_working_vhost(self->recovery->catalog, vhost_name);
    const struct vhost *agreed =
        catalog_find_working_vhost(agreed_first(self->node->agreed), vhost_name);
    const struct queue_record *queue = find_agreed(agreed, declare);
    struct queue_effective before;
    struct queue_effective after;

    if (!queue || !(queue_arguments_type(declare->arguments) == QUEUE_STREAM
                        ? is_placed_here(self->node, agreed, queue)
                        : has_messages(self->recovery, declare->incarnation)))
        return false;
    before = policy_queue_effective(&self->own_policies, catalog_working_view(own), declare->name,
                                    declare->arguments);
    after = policy_queue_effective(&self->agreed_policies, catalog_working_view(agreed),
                                   queue->name, queue->arguments);
    return keeps_less(&after, &before);
}

static void check_kept(void *context, const struct catalog_command *command)
{
    const struct catalog_queue_declare *declare = &command->queue_declare;
    struct comparison *self = context;
    const char *danger;

    if (self->rc != 0 || command->kind != CATALOG_QUEUE_DECLARE)
        return;
    if (!is_kept(self, command->vhost, declare))
        danger = "the start would drop the messages";
    else if (gets_lower_limits(self, command->vhost, declare))
        danger = "the cluster's lower limits could drop messages";
    else
        return;
    *self->error = (struct log_error){0};
    (void)snprintf(self->error->reason, sizeof self->error->reason,
                   "%s of queue '%.*s' in vhost '%.*s'", danger, STR_ARG(declare->name),
                   STR_ARG(command->vhost));
    self->rc = ERR_EXISTS;
}

static void report_if_given_up(void *context, const struct catalog_command *command)
{
    const struct comparison *self = context;
    const struct catalog *agreed = agreed_first(self->node->agreed);
    const struct catalog_queue_declare *declare = &command->queue_declare;

    if (command->kind != CATALOG_QUEUE_DECLARE ||
        find_agreed(catalog_find_working_vhost(agreed, command->vhost), declare))
        return;
    log_warn("a queue is given up, because the metadata lacks it after force_boot; declare and "
             "bind it again if you need it",
             "vhost='%.*s' queue='%.*s'", STR_ARG(command->vhost), STR_ARG(declare->name));
}

int recover_compare_metadata(const struct node *node, const struct metadata_check *check,
                             const struct recovery *recovery, struct log_error *error)
{
    struct comparison self = {.node = node, .check = check, .recovery = recovery, .error = error};

    if (has_gone_back(check, &recovery->applied))
        catalog_emit(recovery->catalog, check_kept, &self);
    if (self.rc == 0 && check->is_after_force)
        catalog_emit(recovery->catalog, report_if_given_up, &self);
    policy_cache_fini(&self.own_policies);
    policy_cache_fini(&self.agreed_policies);
    return self.rc;
}

/* ---- after a forced start ---- */

const char *recover_find_danger(const struct node *node, const struct recovery *recovery,
                                struct str vhost_name, const struct catalog_queue_declare *declare)
{
    const struct vhost *vhost = catalog_find_working_vhost(agreed_first(node->agreed), vhost_name);
    const struct queue_record *queue = find_agreed(vhost, declare);
    struct comparison self = {.node = node, .recovery = recovery};
    bool has_lower_limits;

    if (!queue)
        return "the metadata lacks the queue";
    if (!is_placed_here(node, vhost, queue))
        return "the metadata places the queue on other nodes";
    has_lower_limits = gets_lower_limits(&self, vhost_name, declare);
    policy_cache_fini(&self.own_policies);
    policy_cache_fini(&self.agreed_policies);
    return has_lower_limits ? "the metadata gives the queue lower limits" : NULL;
}
