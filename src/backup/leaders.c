/* SPDX-License-Identifier: Apache-2.0 */
/* A leader's log has all that was confirmed. If it has led in one epoch before and after the pin, it led at the pin. */
#include "backup/leaders.h"

#include "core/catalog/replicated.h"

#include <stdio.h>

/* In a sample, in place of an epoch. */
#define ONLY_COPY (-1)
#define LED_ELSEWHERE (-2) /* minus the epoch, if the queue has one */

static json_int_t role_of(const struct node *node, const struct vhost_view *view,
                          const struct queue_record *queue)
{
    const struct replicated_queue *replicated = view_find_replicated(view, queue->ref.incarnation);

    if (!replicated)
        return queue_home(queue) == node->home ? ONLY_COPY : LED_ELSEWHERE;
    if (replicated->group.leader != node->home || replicated->group.leader_run != node->run)
        return LED_ELSEWHERE - (json_int_t)replicated->group.epoch;
    return replicated->group.epoch;
}

static void sample_vhost(const struct node *node, const struct vhost_view *view, json_t *sample)
{
    const struct queue_record *queue;
    char key[QUEUE_KEY_MAX];
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->queues);
    while ((queue = (const struct queue_record *)hamt_iter_next(&iter))) /* hidden ones, too */
        if (queue->durable)
            json_object_set_new(sample, manifest_queue_key(queue->ref.incarnation, key),
                                json_integer(role_of(node, view, queue)));
}

json_t *leaders_sample(const struct node *node)
{
    json_t *sample = json_object();
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        sample_vhost(node, catalog_view(vhost), sample);
    reclaim_unpin(node->reclaim, &pin);
    return sample;
}

bool leaders_have_changed(const struct node *node, json_t *sample)
{
    json_t *now = leaders_sample(node);
    bool has_changed = false;
    const char *key;
    json_t *role;

    json_object_foreach(sample, key, role)
    {
        const json_t *later = json_object_get(now, key);

        has_changed |= later && !json_equal(role, later);
    }
    json_decref(now);
    return has_changed;
}

/* A sample that lacks the queue says nothing against this node. */
static json_int_t role_in(const json_t *sample, const char *key)
{
    const json_t *role = json_object_get(sample, key);

    return role ? json_integer_value(role) : ONLY_COPY;
}

void leaders_choose(const json_t *before, const json_t *after, const struct contents *contents,
                    struct manifest *manifest)
{
    json_t *left_out = json_object();
    json_t *epochs = json_object();
    json_t *known = json_object();
    char key[QUEUE_KEY_MAX];

    for (size_t i = 0; i < contents->count; i++) {
        json_int_t first =
            role_in(before, manifest_queue_key(contents->queues[i].incarnation, key));
        json_int_t last = role_in(after, key);

        if (first <= LED_ELSEWHERE || last <= LED_ELSEWHERE ||
            (first != last && first != ONLY_COPY && last != ONLY_COPY))
            json_object_set_new(left_out, key, stored_queue_title(&contents->queues[i]));
        else if (MAX(first, last) != ONLY_COPY)
            json_object_set_new(epochs, key, json_integer(MAX(first, last)));
        if (last != ONLY_COPY && json_object_get(left_out, key))
            json_object_set_new(known, key, json_integer(last < 0 ? LED_ELSEWHERE - last : last));
    }
    json_object_set_new(manifest->about, "left_out", left_out);
    json_object_set_new(manifest->about, "epochs", epochs);
    json_object_set_new(manifest->about, "known_epochs", known);
}

json_t *leaders_claims(const struct manifest *manifest)
{
    const json_t *about = manifest->about;

    return json_pack("{s:O*, s:O*, s:O*}", "left_out", json_object_get(about, "left_out"), "epochs",
                     json_object_get(about, "epochs"), "known_epochs",
                     json_object_get(about, "known_epochs"));
}

/* ---- all parts together ---- */

static const json_t *table_at(const json_t *claims, size_t i, const char *table)
{
    return json_object_get(json_array_get(claims, i), table);
}

static bool is_left_out_by_all(const json_t *claims, const char *key)
{
    for (size_t i = 0; i < json_array_size(claims); i++)
        if (!json_object_get(table_at(claims, i, "left_out"), key))
            return false;
    return true;
}

/* Below 0: no part has an epoch for the queue in that table. */
static json_int_t highest_epoch(const json_t *claims, const char *table, const char *key)
{
    json_int_t highest = -1;

    for (size_t i = 0; i < json_array_size(claims); i++) {
        const json_t *epoch = json_object_get(table_at(claims, i, table), key);

        if (epoch)
            highest = MAX(highest, json_integer_value(epoch));
    }
    return highest;
}

/* A leader may not have heard yet that it was replaced, and lacks what its successor has confirmed. */
static bool is_from_old_leader(const json_t *claims, const char *key)
{
    json_int_t epoch = highest_epoch(claims, "epochs", key);

    return epoch >= 0 && epoch < highest_epoch(claims, "known_epochs", key);
}

const char *leaders_find_missing(const json_t *claims)
{
    /* Version 0.9.0 knows no epochs of other leaders. Readers must accept what its coordinator has accepted. */
    bool has_epochs = true;
    const char *key;
    json_t *name;

    for (size_t i = 0; i < json_array_size(claims); i++)
        has_epochs &= table_at(claims, i, "known_epochs") != NULL;
    for (size_t i = 0; i < json_array_size(claims); i++)
        json_object_foreach(json_object_get(json_array_get(claims, i), "left_out"), key, name)
        {
            if (is_left_out_by_all(claims, key) || (has_epochs && is_from_old_leader(claims, key)))
                return json_is_string(name) ? json_string_value(name) : key;
        }
    return NULL;
}
